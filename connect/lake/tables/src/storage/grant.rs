//! What a catalog says about the storage of one table, and the variables that follow from it.

use super::{
    Location, Service,
    properties::{self, has_s3_endpoint, with_address, with_encryption, with_keys},
};
use klamm_bucket::Options;
use klamm_connect_core::Properties;
use serde_json::Value;
use std::cmp::Reverse;

/// Keys that name no expiry may still have one. Those of AWS last at least 15 minutes.
const RENEWAL_MAX_MS: i64 = 600_000;
/// With a clock that is ahead of the catalog's, all keys seem to have expired.
const RENEWAL_MIN_MS: i64 = 1000;

#[derive(Default)]
pub struct Grant {
    config: Properties,
    /// With the prefixes of their locations, the longest first.
    credentials: Vec<(String, Properties)>,
    pub renewal_ms: i64,
}

/// The keys and addresses that do not come from a catalog.
#[derive(Clone, Default, PartialEq)]
pub struct Own {
    pub variables: Options,
    /// The connector's settings below `table.catalog.`.
    pub properties: Properties,
}

impl Grant {
    /// `config` is that of the whole catalog, and `table` the answer to `loadTable`.
    pub fn new(mut config: Properties, table: &Value, now_ms: i64) -> Self {
        config.extend(properties::of_json(&table["config"]));
        let listed = table["storage-credentials"].as_array().into_iter().flatten();
        let mut credentials: Vec<(String, Properties)> = listed
            .filter_map(|one| Some((one["prefix"].as_str()?.to_owned(), properties::of_json(&one["config"]))))
            .collect();
        credentials.sort_by_key(|(prefix, _)| Reverse(prefix.len()));

        // The second half of their life is for an upload that has begun, and for an outage of the catalog.
        let all = credentials.iter().map(|(_, credential)| credential).chain([&config]);
        let life_ms = all.filter_map(properties::expiry_ms).min().unwrap_or(i64::MAX).saturating_sub(now_ms);
        Self { config, credentials, renewal_ms: now_ms + (life_ms / 2).clamp(RENEWAL_MIN_MS, RENEWAL_MAX_MS) }
    }

    /// The catalog's keys for a location, if it has any. The connector's address wins over the catalog's, which may
    /// be one of another network.
    pub fn vended_options(&self, own: &Own, location: &Location<'_>) -> Option<Options> {
        let matching = self.credentials.iter().filter(|(prefix, _)| location.has_prefix(prefix));
        matching.map(|(_, credential)| credential).chain([&self.config]).find_map(|credential| {
            let options = with_keys(&own.variables, credential, location)?;
            let all = self.config.iter().chain(credential).chain(&own.properties);
            let all: Properties = all.map(|(name, value)| (name.clone(), value.clone())).collect();
            Some(with_encryption(with_address(options, &all, location), &all))
        })
    }

    /// The worker's keys. Google and Azure take bearer tokens, so no property chooses where those of the worker go.
    pub fn own_options(&self, own: &Own, location: &Location<'_>) -> Options {
        let given = with_keys(&own.variables, &own.properties, location);
        if given.is_none() && location.service != Service::S3 {
            return own.variables.clone();
        }

        let mut options = given.unwrap_or_else(|| own.variables.clone());
        if location.service == Service::S3 && !has_s3_endpoint(&options) {
            options = with_address(options, &self.config, location);
        }
        options = with_address(options, &own.properties, location);
        with_encryption(with_encryption(options, &self.config), &own.properties)
    }

    pub fn allows_deletion(&self, own: &Own) -> bool {
        let mut flags =
            [&self.config, &own.properties].into_iter().filter_map(|all| all.get("s3.delete-enabled"));
        !flags.any(|flag| flag.eq_ignore_ascii_case("false"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn keys(id: &str) -> Value {
        json!({"s3.access-key-id": id, "s3.secret-access-key": "secret"})
    }

    #[test]
    fn the_longest_prefix_has_the_keys() {
        let mut table = json!({"config": keys("config"), "storage-credentials": [
            {"prefix": "s3://lake", "config": keys("bucket")},
            {"prefix": "s3://lake/t/", "config": keys("table")},
            {"prefix": "gs", "config": {"gcs.oauth2.token": "google"}},
            {"prefix": "abfss", "config": {"adls.sas-token.a.dfs.core.windows.net": "host", "adls.sas-token.b": "b"}},
        ]});
        table["config"]["s3.session-token"] = json!("of other keys");
        let grant = Grant::new(Properties::new(), &table, 0);
        let own = Own { variables: Options::default().with("AWS_SESSION_TOKEN", "own"), ..Own::default() };

        for (url, variable, expected) in [
            ("s3a://lake/t/a", "AWS_ACCESS_KEY_ID", Some("table")),
            ("s3://lake/t", "AWS_ACCESS_KEY_ID", Some("table")),
            ("s3://lake/t/a", "AWS_SESSION_TOKEN", None),
            ("s3://lake/t2/a", "AWS_ACCESS_KEY_ID", Some("bucket")),
            ("s3://other/a", "AWS_ACCESS_KEY_ID", Some("config")),
            ("gs://lake/t/a", "GOOGLE_BEARER_TOKEN", Some("google")),
            ("abfss://c@a.dfs.core.windows.net/t", "AZURE_STORAGE_SAS_TOKEN", Some("host")),
            ("abfss://c@b.dfs.core.windows.net/t", "AZURE_STORAGE_SAS_TOKEN", Some("b")),
            ("abfss://c@ab.dfs.core.windows.net/t", "AZURE_STORAGE_SAS_TOKEN", None),
        ] {
            let options = grant.vended_options(&own, &Location::new(url)).unwrap_or_default();
            assert_eq!(options.get(variable), expected, "{url}");
        }
    }

    #[test]
    fn a_catalog_does_not_redirect_the_keys_of_the_worker() {
        let there = "http://127.0.0.1:2";
        let config =
            json!({"s3.endpoint": there, "gcs.service.host": there, "adls.connection-string.a": there});
        let grant = Grant::new(Properties::new(), &json!({"config": config}), 0);
        let variables = Options::default().with("AWS_ENDPOINT_URL", "http://127.0.0.1:1");
        let own = Own { variables, ..Own::default() };

        for url in ["s3://lake/t", "gs://lake/t", "abfss://c@a.dfs.core.windows.net/t"] {
            assert_eq!(grant.own_options(&own, &Location::new(url)), own.variables);
        }
    }

    #[test]
    fn keys_are_renewed_after_half_of_their_life() {
        for (name, time, expected) in [
            ("s3.session-token-expires-at-ms", "70000", 40_000),
            ("adls.sas-token-expires-at-ms.a.dfs.core.windows.net", "70000", 40_000),
            ("gcs.oauth2.token-expires-at", "5", 11_000),
            ("other", "70000", 610_000),
        ] {
            assert_eq!(
                Grant::new(Properties::new(), &json!({"config": {name: time}}), 10_000).renewal_ms,
                expected
            );
        }
    }
}

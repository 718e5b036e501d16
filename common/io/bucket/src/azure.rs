//! Hadoop's URLs of Azure, the variables of Azure's command line, and deletion with a shared access signature.

use crate::Options;
use klamm_http::{
    Method,
    client::{Client, Url},
};
use klamm_world::ObjectError;

const ACCOUNT: &str = "AZURE_STORAGE_ACCOUNT_NAME";
const KEY: &str = "AZURE_STORAGE_ACCOUNT_KEY";
const SIGNATURE: &str = "AZURE_STORAGE_SAS_TOKEN";
const ENDPOINTS: [&str; 2] = ["AZURE_STORAGE_ENDPOINT", "AZURE_ENDPOINT"];

/// A URL may come from a table's metadata, so it cannot send the keys to any other domain.
const DOMAINS: [&str; 4] =
    ["core.windows.net", "core.chinacloudapi.cn", "core.usgovcloudapi.net", "fabric.microsoft.com"];

/// With one of these, the user has chosen an identity.
const CREDENTIALS: [&str; 9] = [
    KEY,
    SIGNATURE,
    "AZURE_STORAGE_ACCESS_KEY",
    "AZURE_STORAGE_MASTER_KEY",
    "AZURE_STORAGE_SAS_KEY",
    "AZURE_STORAGE_TOKEN",
    "AZURE_STORAGE_CLIENT_ID",
    "AZURE_CLIENT_ID",
    "AZURE_CREDENTIAL_TYPE",
];

/// Adds what the variables of Azure's command line say and the others lack, unless they are for another account.
pub fn complete(mut options: Options) -> Options {
    let given = options.clone();
    let part = |name: &str| {
        let parts = given.get("AZURE_STORAGE_CONNECTION_STRING")?.split(';');
        let mut pairs = parts.filter_map(|part| part.trim().split_once('='));
        pairs.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    };

    let named = part("AccountName")
        .or_else(|| part("BlobEndpoint")?.strip_prefix("https://")?.split('.').next())
        .or(given.get("AZURE_STORAGE_ACCOUNT"));
    let account = given.get(ACCOUNT).or(named).unwrap_or_default();
    if named.is_some_and(|named| named != account) {
        return options;
    }

    if !given.has_any(&ENDPOINTS) {
        let in_domain = part("EndpointSuffix").map(|domain| format!("https://{account}.blob.{domain}"));
        options =
            options.with(ENDPOINTS[0], part("BlobEndpoint").or(in_domain.as_deref()).unwrap_or_default());
    }
    if !given.has_any(&CREDENTIALS) {
        options = options
            .with(KEY, part("AccountKey").or(given.get("AZURE_STORAGE_KEY")).unwrap_or_default())
            .with(SIGNATURE, part("SharedAccessSignature").unwrap_or_default());
    }
    options.with(ACCOUNT, account)
}

/// Turns `CONTAINER@ACCOUNT.dfs.core.windows.net/PREFIX` into `CONTAINER/PREFIX` and the options for that account.
pub fn split_account(place: &str, options: &Options) -> Option<(String, Options)> {
    let (authority, prefix) = place.split_once('/').unwrap_or((place, ""));
    let Some((container, host)) = authority.split_once('@') else {
        return Some((place.to_owned(), options.clone()));
    };
    let (account, domain) = host.split_once(".dfs.").or(host.split_once(".blob."))?;
    if !DOMAINS.contains(&domain) || !account.chars().all(|c| c.is_ascii_alphanumeric() || c == '-') {
        return None;
    }

    // An endpoint is that of one account.
    let mut options = options.clone();
    if !options.has_any(&ENDPOINTS) || options.get(ACCOUNT).is_some_and(|own| own != account) {
        options = options.without(&ENDPOINTS).with(ENDPOINTS[0], format!("https://{account}.blob.{domain}"));
    }
    Some((format!("{container}/{prefix}"), options.with(ACCOUNT, account)))
}

/// object_store deletes with a batch request to the container, which a signature for one directory does not cover.
pub struct SignedDeleter {
    client: Client,
    /// With the signature as its query.
    container: Url,
}

impl SignedDeleter {
    /// Returns `None` unless the options choose a shared access signature.
    pub fn new(client: &Client, container: &str, options: &Options) -> Option<Self> {
        options.get("AZURE_CREDENTIAL_TYPE").filter(|kind| *kind == "sas_token")?;
        let usual = format!("https://{}.blob.core.windows.net", options.get(ACCOUNT)?);
        let endpoint = ENDPOINTS.iter().find_map(|name| options.get(name)).unwrap_or(&usual);
        let signature = object_store::azure::split_sas(options.get(SIGNATURE)?).ok()?;

        let mut url = Url::parse_with_params(endpoint, signature).ok()?;
        url.path_segments_mut().ok()?.pop_if_empty().push(container);
        Some(Self { client: client.clone(), container: url })
    }

    /// `shown` names the store in errors.
    pub async fn delete(&self, shown: &str, blob: &str) -> Result<(), ObjectError> {
        let mut url = self.container.clone();
        url.path_segments_mut().expect("`new` has added a segment").extend(blob.split('/'));

        let reply = self.client.send(self.client.request(Method::DELETE, url.as_str())).await;
        let status = reply.map_err(|cause| ObjectError::Unavailable(format!("{shown}: {cause}")))?.status;
        match status.as_u16() {
            200..300 | 404 => Ok(()),
            408 | 429 | 500.. => Err(ObjectError::Unavailable(format!(
                "{shown}: the object storage is busy or down ({status})"
            ))),
            _ => Err(ObjectError::Refused(format!(
                "{shown}: the object storage refuses the deletion ({status})"
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_chooses_the_account() {
        let own = Options::default().with(ACCOUNT, "own").with(ENDPOINTS[0], "http://127.0.0.1:1/own");
        for (host, endpoint) in [
            ("own.dfs.core.windows.net", Some("http://127.0.0.1:1/own")),
            ("other.dfs.core.windows.net", Some("https://other.blob.core.windows.net")),
            ("other.blob.core.chinacloudapi.cn", Some("https://other.blob.core.chinacloudapi.cn")),
            ("other.dfs.example.invalid", None),
            ("example.invalid#.dfs.core.windows.net", None),
        ] {
            let found = split_account(&format!("lake@{host}/a/b"), &own);
            assert_eq!(found.as_ref().and_then(|(_, options)| options.get(ENDPOINTS[0])), endpoint);
            assert!(found.is_none_or(|(place, _)| place == "lake/a/b"));
        }
    }

    #[test]
    fn the_variables_of_the_command_line_replace_no_other() {
        let text =
            ("AZURE_STORAGE_CONNECTION_STRING", "AccountName=own;AccountKey=a==;BlobEndpoint=http://e");
        for (pairs, expected) in [
            (vec![text], ["own", "a==", "http://e"]),
            (vec![text, (ACCOUNT, "other")], ["other", "", ""]),
            (vec![text, ("AZURE_CLIENT_ID", "pod")], ["own", "", "http://e"]),
            (vec![("AZURE_STORAGE_ACCOUNT", "own"), ("AZURE_STORAGE_KEY", "b")], ["own", "b", ""]),
        ] {
            let options =
                complete(pairs.iter().fold(Options::default(), |all, (name, value)| all.with(name, value)));
            assert_eq!(
                [ACCOUNT, KEY, ENDPOINTS[0]].map(|name| options.get(name).unwrap_or_default()),
                expected
            );
        }
    }
}

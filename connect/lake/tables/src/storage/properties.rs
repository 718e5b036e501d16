//! From the properties of Iceberg's `FileIO` to the variables of a bucket.

use super::{Location, Service};
use klamm_bucket::Options;
use klamm_connect_core::Properties;
use klamm_http::client::Url;
use serde_json::Value;

const S3_ENDPOINTS: [&str; 3] = ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT"];
const VIRTUAL_HOSTS: &str = "AWS_VIRTUAL_HOSTED_STYLE_REQUEST";

/// The texts of a JSON object that are not empty.
pub fn of_json(object: &Value) -> Properties {
    let entries = object.as_object().into_iter().flatten();
    let texts = entries.filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())));
    texts.filter(|(_, text)| !text.is_empty()).collect()
}

/// The time at which the first of the keys expires.
pub fn expiry_ms(properties: &Properties) -> Option<i64> {
    // s3.session-token-expires-at-ms, adls.sas-token-expires-at-ms.HOST, gcs.oauth2.token-expires-at, and Polaris' own
    let times =
        properties.iter().filter(|(name, _)| name.contains("expires-at") || *name == "expiration-time");
    times.filter_map(|(_, time)| time.parse().ok()).min()
}

/// Returns true if the variables name an identity. Without one, a client asks the cloud for that of the machine.
pub fn has_identity(options: &Options, service: Service) -> bool {
    options.has_any(match service {
        Service::S3 if options.has_profile() => return true,
        Service::S3 => &[
            "AWS_ACCESS_KEY_ID",
            "AWS_WEB_IDENTITY_TOKEN_FILE",
            "AWS_CONTAINER_CREDENTIALS_FULL_URI",
            "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
        ],
        Service::Google => &[
            "GOOGLE_APPLICATION_CREDENTIALS",
            "GOOGLE_SERVICE_ACCOUNT",
            "GOOGLE_SERVICE_ACCOUNT_KEY",
            "GOOGLE_SERVICE_ACCOUNT_PATH",
            "GOOGLE_BEARER_TOKEN",
        ],
        Service::Azure => &[
            "AZURE_STORAGE_ACCOUNT_KEY",
            "AZURE_STORAGE_ACCESS_KEY",
            "AZURE_STORAGE_SAS_TOKEN",
            "AZURE_STORAGE_TOKEN",
            "AZURE_CLIENT_ID",
        ],
        Service::Folder | Service::Other => &[],
    })
}

/// Replaces the keys of AWS with those in the properties that begin with `prefix`, if there are any.
pub fn with_aws_keys(options: &Options, properties: &Properties, prefix: &str) -> Option<Options> {
    let get = |name: &str| properties.get(&format!("{prefix}.{name}")).map(String::as_str);
    Some(
        options
            .clone()
            .without(&["AWS_SESSION_TOKEN", "AWS_TOKEN", "AWS_SKIP_SIGNATURE"])
            .with("AWS_ACCESS_KEY_ID", get("access-key-id")?)
            .with("AWS_SECRET_ACCESS_KEY", get("secret-access-key")?)
            .with("AWS_SESSION_TOKEN", get("session-token").unwrap_or_default()),
    )
}

/// Replaces the keys with those that the properties have for this location, if there are any.
pub fn with_keys(options: &Options, properties: &Properties, location: &Location<'_>) -> Option<Options> {
    match location.service {
        Service::S3 => with_aws_keys(options, properties, "s3"),
        Service::Google => Some(
            options
                .clone()
                .without(&["GOOGLE_SKIP_SIGNATURE"])
                .with("GOOGLE_BEARER_TOKEN", properties.get("gcs.oauth2.token")?),
        ),
        Service::Azure => {
            let kinds = [
                ("sas_token", "AZURE_STORAGE_SAS_TOKEN", of_account(properties, "adls.sas-token", location)),
                (
                    "access_key",
                    "AZURE_STORAGE_ACCOUNT_KEY",
                    properties.get("adls.auth.shared-key.account.key"),
                ),
                ("bearer_token", "AZURE_STORAGE_TOKEN", properties.get("adls.token")),
            ];
            kinds.into_iter().find_map(|(kind, variable, value)| {
                let options = options.clone().without(&["AZURE_STORAGE_MASTER_KEY", "AZURE_SKIP_SIGNATURE"]);
                Some(options.with("AZURE_CREDENTIAL_TYPE", kind).with(variable, value?))
            })
        }
        Service::Folder | Service::Other => None,
    }
}

/// Returns the host of an Azure account, and its name.
fn account<'a>(location: &Location<'a>) -> (&'a str, &'a str) {
    let host = location.bucket.split_once('@').map_or("", |(_, host)| host);
    (host, host.split('.').next().unwrap_or_default())
}

/// Versions of Iceberg differ in what follows the name: the host, the account, or nothing.
fn of_account<'a>(properties: &'a Properties, name: &str, location: &Location<'_>) -> Option<&'a String> {
    let (host, account) = account(location);
    let ends = [host, &host.replace(".blob.", ".dfs."), &host.replace(".dfs.", ".blob."), account];
    ends.iter().find_map(|end| properties.get(&format!("{name}.{end}"))).or(properties.get(name))
}

/// Replaces the address of the store with that in the properties, if there is one.
pub fn with_address(mut options: Options, properties: &Properties, location: &Location<'_>) -> Options {
    let get = |name: &str| properties.get(name).map_or("", String::as_str);
    match location.service {
        Service::S3 => {
            let endpoint = get("s3.endpoint");
            if !endpoint.is_empty() {
                let is_virtual = get("s3.path-style-access").eq_ignore_ascii_case("false");
                let of_bucket = virtual_host(endpoint, location.bucket).filter(|_| is_virtual);
                options = options
                    .without(&S3_ENDPOINTS)
                    .with(VIRTUAL_HOSTS, of_bucket.is_some().to_string())
                    .with(S3_ENDPOINTS[0], of_bucket.as_deref().unwrap_or(endpoint));
            }
            options.with("AWS_REGION", get("client.region")).with("AWS_REGION", get("s3.region"))
        }
        Service::Google => options.with("GOOGLE_BASE_URL", get("gcs.service.host").trim_end_matches('/')),
        Service::Azure => {
            // Java's client takes a URL here, and Python's a connection string of Azure.
            let text = of_account(properties, "adls.connection-string", location).map_or("", String::as_str);
            let mut parts = text.split(';').map(|part| part.trim_start_matches("BlobEndpoint="));
            match parts.find(|part| part.starts_with("http")) {
                Some(endpoint) => options
                    .with("AZURE_STORAGE_ENDPOINT", endpoint.replace(".dfs.", ".blob."))
                    .with("AZURE_STORAGE_ACCOUNT_NAME", account(location).1),
                None => options,
            }
        }
        Service::Folder | Service::Other => options,
    }
}

pub fn has_s3_endpoint(options: &Options) -> bool {
    options.has_any(&S3_ENDPOINTS) || options.has_profile()
}

fn virtual_host(endpoint: &str, bucket: &str) -> Option<String> {
    let mut url = Url::parse(endpoint).ok()?;
    url.set_host(Some(&format!("{bucket}.{}", url.domain()?))).ok()?;
    Some(url.as_str().trim_end_matches('/').to_owned())
}

/// Adds the server-side encryption of S3. An unknown type stays, so that the store refuses it by name.
pub fn with_encryption(options: Options, properties: &Properties) -> Options {
    let kind = properties.get("s3.sse.type").map_or("none", String::as_str).to_ascii_lowercase();
    let key = properties.get("s3.sse.key").map_or("", String::as_str);
    let (kind, options) = match kind.as_str() {
        "none" => return options,
        "s3" => ("AES256", options),
        "kms" => ("aws:kms", options.with("AWS_SSE_KMS_KEY_ID", key)),
        "dsse-kms" => ("aws:kms:dsse", options.with("AWS_SSE_KMS_KEY_ID", key)),
        "custom" => ("sse-c", options.with("AWS_SSE_CUSTOMER_KEY_BASE64", key)),
        unknown => (unknown, options),
    };
    options.with("AWS_SERVER_SIDE_ENCRYPTION", kind)
}

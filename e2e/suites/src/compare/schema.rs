//! The APIs that two brokers can be asked.

use anyhow::{Context, Result};
use klamm_schema::{Kind, Message, Versions};
use serde_json::Value;

/// An API with its messages, and the versions in which requests are sent.
#[derive(Clone, Debug)]
pub struct Api {
    /// Name without `Request`, such as `ListOffsets`.
    pub name: String,
    pub key: i16,
    pub versions: Versions,
    pub request: Message,
    pub response: Message,
}

/// Returns all APIs of the schema.
pub fn apis(messages: &[Message]) -> Vec<Api> {
    let requests = messages.iter().filter(|message| message.kind == Kind::Request);
    let api = |request: &Message| {
        let name = request.name.strip_suffix("Request")?.to_owned();
        let response = messages.iter().find(|message| message.name == format!("{name}Response"))?.clone();
        Some(Api { name, key: request.key?, versions: request.versions, request: request.clone(), response })
    };
    requests.filter_map(api).collect()
}

pub fn find<'a>(apis: &'a [Api], name: &str) -> Result<&'a Api> {
    apis.iter().find(|api| api.name == name).with_context(|| format!("there is no API {name}"))
}

/// Limits the APIs to the versions in an answer to ApiVersions.
pub fn limit(apis: Vec<Api>, served: &Value) -> Vec<Api> {
    let served = served["ApiKeys"].as_array().cloned().unwrap_or_default();
    let number = |value: &Value| value.as_i64().unwrap_or(-1) as i16;
    let limited = |mut api: Api| {
        let theirs = served.iter().find(|theirs| number(&theirs["ApiKey"]) == api.key)?;
        let theirs = Versions { from: number(&theirs["MinVersion"]), to: number(&theirs["MaxVersion"]) };
        api.versions = api.versions.clip(theirs)?;
        Some(api)
    };
    apis.into_iter().filter_map(limited).collect()
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use crate::compare::{decode::decode, encode::encode};
    use klamm_schema::{Type, samples};
    use klamm_tools::schema::read_schema;
    use serde_json::json;

    pub fn all_apis() -> Vec<Api> {
        apis(&read_schema().unwrap())
    }

    #[test]
    fn only_shared_versions_remain() {
        let served = json!({ "ApiKeys": [{ "ApiKey": 1, "MinVersion": 0, "MaxVersion": 6 }] });
        let limited = limit(all_apis(), &served);
        let versions: Vec<_> =
            limited.iter().map(|api| (api.name.as_str(), api.versions.from, api.versions.to)).collect();
        assert_eq!(versions, [("Fetch", 4, 6)]);
    }

    #[test]
    fn every_message_survives_as_json() {
        let has_records = |message: &Message| {
            message.structures.iter().flat_map(|one| &one.fields).any(|field| field.kind == Type::Records)
        };
        let mut messages = read_schema().unwrap();
        messages.retain(|message| !has_records(message));
        samples(&messages, 5, |message, version, bytes| {
            let body = decode(message, version, &bytes).unwrap();
            assert_eq!(encode(message, version, &body).unwrap(), bytes, "{} {version}: {body}", message.name);
        });
    }
}

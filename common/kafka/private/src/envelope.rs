//! The envelope of DescribeConfigs.

use crate::{Failure, Outcome};
use klamm_protocol::{
    DescribeConfigsRequest, DescribeConfigsResponse, ErrorCode,
    describe_configs_request::DescribeConfigsResource,
    describe_configs_response::{DescribeConfigsResourceResult as Entry, DescribeConfigsResult},
};
use klamm_types::Str;

/// Tells a request from an ordinary use of its carrier.
#[derive(Clone, Copy, Debug)]
pub enum Key {
    /// A setting among the defaults of all brokers. A `*` stands for the request in JSON.
    Setting(&'static str),
    TopicSetting(&'static str),
    /// Kafka's own resource types are powers of two.
    ResourceType(i8),
}

impl Key {
    pub const fn resource_type(self) -> i8 {
        match self {
            Self::Setting(_) => 4,
            Self::TopicSetting(_) => 2,
            Self::ResourceType(number) => number,
        }
    }

    pub(crate) const fn setting(self) -> &'static str {
        match self {
            Self::Setting(name) | Self::TopicSetting(name) => name,
            Self::ResourceType(_) => "",
        }
    }

    pub(crate) fn request(self, name: &str, keys: impl IntoIterator<Item = Str>) -> DescribeConfigsRequest {
        let resource = DescribeConfigsResource {
            resource_type: self.resource_type(),
            resource_name: name.into(),
            configuration_keys: Some(keys.into_iter().collect()),
        };
        DescribeConfigsRequest { resources: vec![resource], ..Default::default() }
    }

    /// Returns the name and the keys of the only resource, if it has this type.
    pub(crate) fn open(self, request: &DescribeConfigsRequest) -> Option<(&str, &[Str])> {
        let [only] = &request.resources[..] else { return None };
        let keys = only.configuration_keys.as_deref().unwrap_or_default();
        (only.resource_type == self.resource_type()).then_some((only.resource_name.as_str(), keys))
    }

    /// Returns the keys that follow this setting.
    pub(crate) fn arguments(self, request: &DescribeConfigsRequest) -> Option<&[Str]> {
        let ("", [first, rest @ ..]) = self.open(request)? else { return None };
        (first.as_str() == self.setting()).then_some(rest)
    }

    pub(crate) fn response(self, name: &str, entries: Outcome<Vec<Entry>>) -> DescribeConfigsResponse {
        let mut result = DescribeConfigsResult {
            resource_type: self.resource_type(),
            resource_name: name.into(),
            ..Default::default()
        };
        match entries {
            Ok(entries) => result.configs = entries,
            Err(Failure::Unsupported) if matches!(self, Self::Setting(_)) => {}
            Err(failure) => (result.error_code, result.error_message) = write_error(failure),
        }
        DescribeConfigsResponse { results: vec![result], ..Default::default() }
    }

    /// Returns the only result. Brokers leave out a setting that they do not know.
    pub(crate) fn result(self, mut response: DescribeConfigsResponse) -> Outcome<DescribeConfigsResult> {
        let result = response.results.pop().ok_or(Failure::Malformed)?;
        self.check(result.error_code, result.error_message.as_ref())?;

        if matches!(self, Self::Setting(_)) && result.configs.is_empty() {
            return Err(Failure::Unsupported);
        }
        Ok(result)
    }

    pub(crate) fn check(self, code: i16, message: Option<&Str>) -> Outcome<()> {
        match (self, ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError)) {
            (_, ErrorCode::None) => Ok(()),
            (Self::ResourceType(_), ErrorCode::InvalidRequest)
            | (Self::TopicSetting(_), ErrorCode::InvalidConfig) => Err(Failure::Unsupported),
            (_, code) => Err(Failure::Refused(code, message.cloned())),
        }
    }
}

pub(crate) fn write_error(failure: Failure) -> (i16, Option<Str>) {
    let (code, message) = failure.into_parts();
    (code.code(), message)
}

pub(crate) fn entry(name: &str, value: Option<String>) -> Entry {
    Entry { name: name.into(), value: value.map(Str::from), ..Default::default() }
}

pub(crate) fn read_only_entry(name: &str, value: Option<String>) -> Entry {
    Entry { read_only: true, ..entry(name, value) }
}

pub(crate) fn values(entries: &[Entry]) -> impl Iterator<Item = &str> {
    entries.iter().filter_map(|entry| entry.value.as_deref())
}

pub(crate) fn pairs(entries: &[Entry]) -> impl Iterator<Item = (&str, &str)> {
    entries.iter().filter_map(|entry| Some((entry.name.as_str(), entry.value.as_deref()?)))
}

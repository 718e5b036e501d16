//! Holds and restores. Their carriers are forwarded to the active controller.

use super::parse_pair;
use crate::{
    CarrierResponse, ChangeHold, Declared, Failure, ListHolds, Outcome, PrivateRequest, RestoreOutcome,
    RestoreTopic, envelope::write_error,
};
use klamm_protocol::{
    CreateTopicsRequest, CreateTopicsResponse, ErrorCode, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse, Refused,
    create_topics_request::{CreatableTopic, CreatableTopicConfig},
    create_topics_response::{CreatableTopicConfigs, CreatableTopicResult},
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    incremental_alter_configs_response::AlterConfigsResourceResponse,
};
use klamm_types::{Str, TopicId, Wall};

const HOLD: i8 = ListHolds::KEY.resource_type();

const TIME: &str = "klamm.restore.time";
const OFFSETS: &str = "klamm.restore.offsets";
const WARNING: &str = "klamm.restore.warning";

const RESTORE_SETTINGS: [&str; 7] = [
    RestoreTopic::KEY.setting(),
    TIME,
    "klamm.restore.id",
    "klamm.restore.replace",
    "klamm.restore.accept.loss",
    OFFSETS,
    "klamm.restore.token",
];

/// The resource has no settings. The message of the response has a line `NAME MILLISECONDS` for each hold.
impl PrivateRequest for ListHolds {
    type Carrier = IncrementalAlterConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        hold_request(Str::default(), Vec::new())
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        hold_resource(carrier)?.configs.is_empty().then_some(Ok(Self))
    }

    fn write_response(carrier: &Self::Carrier, outcome: Outcome<Self::Response>) -> CarrierResponse<Self> {
        let (error_code, error_message) = outcome.map_or_else(write_error, |holds| {
            let lines: Vec<_> = holds.iter().map(|(name, time)| format!("{name} {}", time.0)).collect();
            (0, Some(lines.join("\n").into()))
        });
        let resource_name = hold_resource(carrier).map(|one| one.resource_name.clone()).unwrap_or_default();
        let only =
            AlterConfigsResourceResponse { error_code, error_message, resource_type: HOLD, resource_name };
        IncrementalAlterConfigsResponse { responses: vec![only], ..Default::default() }
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Self::Response> {
        let only = response.responses.first().ok_or(Failure::Malformed)?;
        Self::KEY.check(only.error_code, only.error_message.as_ref())?;

        let holds = only.error_message.as_deref().unwrap_or_default().lines().map(|line| {
            let (name, millis) = parse_pair::<String, i64>(line, ' ')?;
            Some((Str::from(name), Wall(millis)))
        });
        holds.collect::<Option<_>>().ok_or(Failure::Malformed)
    }

    fn denied() -> Outcome<Self::Response> {
        Err(Refused::new(ErrorCode::ClusterAuthorizationFailed, "this needs Describe on the cluster").into())
    }
}

/// The resource is named after the hold, and has the setting `hold` or `release`.
impl PrivateRequest for ChangeHold {
    type Carrier = IncrementalAlterConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        let (name, action, value) = match self {
            Self::Hold { name, time } => (name, "hold", time.clone()),
            Self::Release { name } => (name, "release", None),
        };
        hold_request(name.clone(), vec![AlterableConfig { name: action.into(), value, ..Default::default() }])
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        let resource = hold_resource(carrier)?;
        let name = resource.resource_name.detached();
        Some(match &resource.configs[..] {
            [] => return None,
            [only] if only.name == "hold" => Ok(Self::Hold { name, time: only.value.clone() }),
            [only] if only.name == "release" => Ok(Self::Release { name }),
            _ => {
                Err(Refused::new(ErrorCode::InvalidConfig, "the only setting must be hold or release").into())
            }
        })
    }

    fn write_response(carrier: &Self::Carrier, outcome: Outcome<Self::Response>) -> CarrierResponse<Self> {
        ListHolds::write_response(carrier, outcome)
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Self::Response> {
        ListHolds::read_response(response)
    }

    fn denied() -> Outcome<Self::Response> {
        Err(Refused::new(ErrorCode::ClusterAuthorizationFailed, "this needs Alter on the cluster").into())
    }
}

fn hold_request(resource_name: Str, configs: Vec<AlterableConfig>) -> IncrementalAlterConfigsRequest {
    let resources = vec![AlterConfigsResource { resource_type: HOLD, resource_name, configs }];
    IncrementalAlterConfigsRequest { resources, validate_only: false }
}

fn hold_resource(request: &IncrementalAlterConfigsRequest) -> Option<&AlterConfigsResource> {
    let [only] = &request.resources[..] else { return None };
    (only.resource_type == HOLD && !request.validate_only).then_some(only)
}

/// The only topic has nothing but these settings. The check of an ordinary topic refuses them as unknown.
impl PrivateRequest for RestoreTopic {
    type Carrier = CreateTopicsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        let Self { former, time, id, replace, accept_loss, offsets, token, .. } = self;
        let settings =
            RESTORE_SETTINGS.into_iter().zip([former, time, id, replace, accept_loss, offsets, token]);
        let configs =
            settings.map(|(name, value)| CreatableTopicConfig { name: name.into(), value: value.clone() });

        let topics = vec![CreatableTopic {
            name: self.name.clone(),
            num_partitions: -1,
            replication_factor: -1,
            configs: configs.filter(|one| one.value.is_some()).collect(),
            ..Default::default()
        }];
        CreateTopicsRequest { topics, timeout_ms: self.timeout_ms, validate_only: self.validate_only }
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        let [topic] = &carrier.topics[..] else { return None };
        let values = RESTORE_SETTINGS
            .map(|name| topic.configs.iter().find(|one| one.name == name)?.value.as_ref().map(Str::detached));
        let has_shape =
            topic.num_partitions != -1 || topic.replication_factor != -1 || !topic.assignments.is_empty();
        if has_shape || values[0].is_none() || values.iter().flatten().count() != topic.configs.len() {
            return None;
        }

        let [former, time, id, replace, accept_loss, offsets, token] = values;
        let CreateTopicsRequest { timeout_ms, validate_only, .. } = *carrier;
        let name = topic.name.detached();
        Some(Ok(Self {
            name,
            former,
            time,
            id,
            replace,
            accept_loss,
            offsets,
            token,
            timeout_ms,
            validate_only,
        }))
    }

    fn write_response(carrier: &Self::Carrier, outcome: Outcome<Self::Response>) -> CarrierResponse<Self> {
        let entry = |(name, value): (&str, String)| CreatableTopicConfigs {
            name: name.into(),
            value: Some(value.into()),
            read_only: true,
            ..Default::default()
        };
        let name = carrier.topics.first().map(|topic| topic.name.clone()).unwrap_or_default();

        let mut result = CreatableTopicResult { name, ..Default::default() };
        match outcome {
            Ok(done) => {
                let facts = [(TIME, format!("@{}", done.time.0)), (OFFSETS, done.has_offsets.to_string())];
                let warnings = done.warnings.into_iter().map(|warning| (WARNING, warning));
                result.configs = Some(facts.into_iter().chain(warnings).map(entry).collect());
                result.topic_id = done.id.0;
                result.num_partitions = done.partitions;
            }
            Err(failure) => (result.error_code, result.error_message) = write_error(failure),
        }
        CreateTopicsResponse { topics: vec![result], ..Default::default() }
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Self::Response> {
        let result = response.topics.first().ok_or(Failure::Malformed)?;
        Self::KEY.check(result.error_code, result.error_message.as_ref())?;

        let values = |name: &'static str| {
            let named = result.configs.iter().flatten().filter(move |one| one.name == name);
            named.filter_map(|one| one.value.as_deref())
        };
        let time = values(TIME).find_map(|text| text.strip_prefix('@')?.parse().ok());
        Ok(RestoreOutcome {
            id: TopicId(result.topic_id),
            partitions: result.num_partitions,
            time: Wall(time.ok_or(Failure::Malformed)?),
            has_offsets: values(OFFSETS).any(|value| value == "true"),
            warnings: values(WARNING).map(str::to_owned).collect(),
        })
    }
}

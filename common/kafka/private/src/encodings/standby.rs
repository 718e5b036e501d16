//! The requests of a standby that do not fit the usual encoding: one is larger than 32 KiB, and one is forwarded.

use crate::{
    AwaitPromotion, CarrierResponse, ChangeStandby, Declared, Failure, Outcome, PrivateRequest,
    StandbyAction, StandbyPoll,
    envelope::{entry, values, write_error},
    json::split,
};
use klamm_protocol::{
    DescribeConfigsRequest, ErrorCode, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
    Refused,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    incremental_alter_configs_response::AlterConfigsResourceResponse,
};
use klamm_types::Str;

const CHANGE: i8 = ChangeStandby::KEY.resource_type();

/// The operation of the settings that are no topics, and their names.
const OPTION: i8 = 2;
const FORCE: &str = "force";
const TO: &str = "to";
const CONDITION: &str = "if";

/// The keys of the request, and the values of the response, are consecutive pieces of one text.
impl PrivateRequest for StandbyPoll {
    type Carrier = DescribeConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        Self::KEY.request("", split(&self.0).into_iter().map(Str::from))
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        let (_, pieces) = Self::KEY.open(carrier)?;
        Some(Ok(Self(pieces.iter().map(Str::as_str).collect())))
    }

    fn write_response(_: &Self::Carrier, outcome: Outcome<String>) -> CarrierResponse<Self> {
        let entries = |text: String| split(&text).into_iter().map(|piece| entry("", Some(piece))).collect();
        Self::KEY.response("", outcome.map(entries))
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<String> {
        Ok(values(&Self::KEY.result(response)?.configs).collect())
    }
}

/// The resource is named after the action, and has a setting for each topic and each option. The message of the
/// response has a line for each thing that the action waits for.
impl PrivateRequest for ChangeStandby {
    type Carrier = IncrementalAlterConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        let config = |topic: &Str| AlterableConfig { name: topic.clone(), ..Default::default() };
        let option =
            |name: &str, value| AlterableConfig { name: name.into(), config_operation: OPTION, value };

        let mut configs = Vec::from_iter(self.topics.iter().map(config));
        configs.extend(self.is_forced.then(|| option(FORCE, None)));
        configs.extend(self.to.clone().map(|to| option(TO, Some(to))));
        configs.extend(self.condition.clone().map(|version| option(CONDITION, Some(version))));

        let resource =
            AlterConfigsResource { resource_type: CHANGE, resource_name: self.action.name().into(), configs };
        IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false }
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        read_change(carrier).filter(|_| !carrier.validate_only)
    }

    fn write_response(carrier: &Self::Carrier, outcome: Outcome<Vec<String>>) -> CarrierResponse<Self> {
        let (error_code, error_message) =
            outcome.map_or_else(write_error, |lines| (0, Some(lines.join("\n").into())));
        let resource_name =
            carrier.resources.first().map(|one| one.resource_name.clone()).unwrap_or_default();

        let only =
            AlterConfigsResourceResponse { error_code, error_message, resource_type: CHANGE, resource_name };
        IncrementalAlterConfigsResponse { responses: vec![only], ..Default::default() }
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Vec<String>> {
        let only = response.responses.first().ok_or(Failure::Malformed)?;
        Self::KEY.check(only.error_code, only.error_message.as_ref())?;

        Ok(only.error_message.as_deref().unwrap_or_default().lines().map(str::to_owned).collect())
    }

    fn denied() -> Outcome<Self::Response> {
        Err(Refused::new(ErrorCode::ClusterAuthorizationFailed, "this needs Alter on the cluster").into())
    }
}

fn read_change(carrier: &IncrementalAlterConfigsRequest) -> Option<Outcome<ChangeStandby>> {
    let [only] = &carrier.resources[..] else { return None };
    if only.resource_type != CHANGE {
        return None;
    }

    let (options, topics): (Vec<_>, Vec<_>) =
        only.configs.iter().partition(|one| one.config_operation == OPTION);
    let topics = topics.iter().map(|config| config.name.detached()).collect();
    let is_forced = options.iter().any(|one| one.name == FORCE);
    let value = |name: &str| options.iter().find(|one| one.name == name)?.value.as_ref().map(Str::detached);
    let (to, condition) = (value(TO), value(CONDITION));

    let action = StandbyAction::ALL.into_iter().find(|action| only.resource_name == action.name());
    Some(
        action
            .map(|action| ChangeStandby { action, topics, is_forced, to, condition })
            .ok_or(Failure::Unsupported),
    )
}

/// A promotion that is only validated.
impl PrivateRequest for AwaitPromotion {
    type Carrier = IncrementalAlterConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        IncrementalAlterConfigsRequest { validate_only: true, ..self.0.to_carrier() }
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        let change = read_change(carrier)?.ok()?;
        (carrier.validate_only && change.action == StandbyAction::Promote).then_some(Ok(Self(change)))
    }

    fn write_response(carrier: &Self::Carrier, outcome: Outcome<Vec<String>>) -> CarrierResponse<Self> {
        ChangeStandby::write_response(carrier, outcome)
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Vec<String>> {
        ChangeStandby::read_response(response)
    }

    fn denied() -> Outcome<Self::Response> {
        ChangeStandby::denied()
    }
}

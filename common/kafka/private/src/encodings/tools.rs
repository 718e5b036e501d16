//! Requests of the command line, the console and Connect.

use super::groups_format;
use crate::{
    CarrierResponse, Declared, Failure, GroupReports, Lineages, Migration, MigrationState, Outcome,
    PrivateRequest, TopicLineage,
    envelope::{entry, pairs, read_only_entry, values},
    json::to_json,
};
use klamm_protocol::{DescribeConfigsRequest, DescribeConfigsResponse, ErrorCode, Refused};
use klamm_settings::migration::{MIGRATION, Program, Stage};
use klamm_trace::{TraceQuery, TraceReport};
use klamm_types::{BrokerId, Lineage, Str};
use std::{collections::BTreeMap, iter::once};

/// The name of the resource is the query in JSON.
impl PrivateRequest for TraceQuery {
    type Carrier = DescribeConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        Self::KEY.request(&to_json(self), [])
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        let (name, _) = Self::KEY.open(carrier)?;
        Some(Self::decode(name).map_err(|reason| Refused::new(ErrorCode::InvalidRequest, reason).into()))
    }

    fn write_response(carrier: &Self::Carrier, outcome: Outcome<Self::Response>) -> CarrierResponse<Self> {
        let (name, _) = Self::KEY.open(carrier).unwrap_or_default();
        let entries =
            outcome.map(|report| report.encode().into_iter().map(|part| entry("", Some(part))).collect());
        Self::KEY.response(name, entries)
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Self::Response> {
        TraceReport::decode(values(&Self::KEY.result(response)?.configs)).ok_or(Failure::Malformed)
    }

    fn denied() -> Outcome<Self::Response> {
        let message = "traces need the permission Describe on the cluster";
        Err(Refused::new(ErrorCode::ClusterAuthorizationFailed, message).into())
    }
}

/// A second key names the group.
impl PrivateRequest for GroupReports {
    type Carrier = DescribeConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        Self::KEY.request("", once(Str::from(Self::KEY.setting())).chain(self.0.clone()))
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        Some(Ok(Self(Self::KEY.arguments(carrier)?.first().cloned())))
    }

    fn write_response(_: &Self::Carrier, outcome: Outcome<Self::Response>) -> CarrierResponse<Self> {
        Self::KEY.response("", outcome.map(|reports| groups_format().write(Self::KEY.setting(), reports)))
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Self::Response> {
        groups_format().read(Self::KEY, response)
    }
}

/// The response has the program of each node under its id, and the stage under the key.
impl PrivateRequest for Migration {
    type Carrier = DescribeConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        DescribeConfigsRequest { include_synonyms: true, ..Self::KEY.request("", [Str::from(MIGRATION)]) }
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        Self::KEY.arguments(carrier)?.is_empty().then_some(Ok(Self))
    }

    fn write_response(_: &Self::Carrier, outcome: Outcome<Self::Response>) -> CarrierResponse<Self> {
        let entries = outcome.map(|MigrationState { stage, programs }| {
            let nodes = programs.iter().map(|(id, one)| read_only_entry(&id.to_string(), Some(one.encode())));
            nodes.chain([read_only_entry(MIGRATION, stage.map(|stage| stage.name().to_owned()))]).collect()
        });
        Self::KEY.response("", entries)
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Self::Response> {
        let mut state = MigrationState::default();
        for (name, value) in pairs(&Self::KEY.result(response)?.configs) {
            match name {
                MIGRATION => state.stage = Stage::of_name(value),
                id => state.programs.extend(id.parse().ok().map(BrokerId).zip(Program::decode(value))),
            }
        }
        Ok(state)
    }
}

/// Each topic is a resource. Its result begins with the topic's id under the key, which other brokers leave out.
impl PrivateRequest for Lineages {
    type Carrier = DescribeConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        let resources =
            self.0.iter().flat_map(|name| Self::KEY.request(name, [Str::from(Lineage::KEY)]).resources);
        DescribeConfigsRequest { resources: resources.collect(), ..Default::default() }
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        let names = carrier.resources.iter().map(|one| {
            let has_key = matches!(one.configuration_keys.as_deref(), Some([key]) if key == Lineage::KEY);
            (has_key && one.resource_type == Self::KEY.resource_type()).then(|| one.resource_name.clone())
        });
        names.collect::<Option<Vec<_>>>().filter(|names| !names.is_empty()).map(|names| Ok(Self(names)))
    }

    fn write_response(_: &Self::Carrier, outcome: Outcome<Self::Response>) -> CarrierResponse<Self> {
        let mut response = DescribeConfigsResponse::default();
        for (name, topic) in outcome.unwrap_or_default() {
            let mut entries = vec![read_only_entry(Lineage::KEY, topic.id)];
            entries.extend(topic.settings.into_iter().map(|(key, value)| read_only_entry(&key, Some(value))));
            response.results.extend(Self::KEY.response(&name, Ok(entries)).results);
        }
        response
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Self::Response> {
        let mut topics = BTreeMap::new();
        for result in response.results {
            let (first, rest) = result.configs.split_first().ok_or(Failure::Unsupported)?;
            let id = first.value.as_ref().map(ToString::to_string);
            let settings = pairs(rest).map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
            topics.insert(result.resource_name, TopicLineage { id, settings });
        }
        Ok(topics)
    }
}

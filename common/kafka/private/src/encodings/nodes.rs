//! Requests between nodes.

use super::parse_pair;
use crate::{
    BackupPoll, CarrierResponse, CollectOrders, CompactedEnd, CompactedEnds, Declared, Failure,
    GroupsRestored, HandOverOrder, Outcome, PrivateRequest, RegistryCall, RegistryReply,
    envelope::{entry, pairs},
};
use base64::{Engine, prelude::BASE64_STANDARD};
use klamm_protocol::{DescribeConfigsRequest, DescribeConfigsResponse};
use klamm_types::{BrokerId, Bytes, LeaderEpoch, Offset, PartitionIndex, Str, TopicId, TopicIdPartition};
use std::{collections::BTreeMap, iter::once};

/// Its Base64 has 32,000 characters, and a string of the protocol at most 32,767.
const PIECE_BYTES: usize = 24_000;

/// Each further key is `TOPIC_ID:PARTITION`. The response repeats the first key, and has the value
/// `OFFSET PARTITION_EPOCH` for each log. A backup adds `TOPIC_ID:PARTITION:backup` = `OFFSET LEADER_EPOCH`.
impl PrivateRequest for CompactedEnds {
    type Carrier = DescribeConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        let ids = self.0.iter().map(|id| Str::from(format_id(*id)));
        Self::KEY.request("", once(Str::from(Self::KEY.setting())).chain(ids))
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        Some(Ok(Self(Self::KEY.arguments(carrier)?.iter().filter_map(|key| parse_id(key)).collect())))
    }

    fn write_response(_: &Self::Carrier, outcome: Outcome<Self::Response>) -> CarrierResponse<Self> {
        let mut entries = vec![entry(Self::KEY.setting(), None)];
        for end in outcome.iter().flatten() {
            let key = format_id(end.id);
            if let Some((offset, epoch)) = end.backup {
                entries.push(entry(&format!("{key}:backup"), Some(format!("{offset} {epoch}"))));
            }
            entries.push(entry(&key, Some(format!("{} {}", end.offset, end.partition_epoch))));
        }
        Self::KEY.response("", outcome.map(|_| entries))
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Self::Response> {
        let entries = Self::KEY.result(response)?.configs;
        let values: BTreeMap<&str, &str> = pairs(&entries).collect();
        let read = |key: &str| parse_pair::<i64, i32>(values.get(key)?, ' ');

        let ends = pairs(&entries).filter_map(|(key, _)| {
            let (offset, partition_epoch) = read(key)?;
            let backup = read(&format!("{key}:backup")).map(|(end, epoch)| (Offset(end), LeaderEpoch(epoch)));
            Some(CompactedEnd { id: parse_id(key)?, offset: Offset(offset), partition_epoch, backup })
        });
        Ok(ends.collect())
    }

    fn denied() -> Outcome<Self::Response> {
        Ok(Vec::new()) // after an error the caller would rely on the ISR
    }
}

/// The resource is named after the sender, and its keys are the tickets. The response has a result for each order,
/// named after its ticket, with an entry `TOPIC` = `PARTITION:EPOCH` for each partition.
impl PrivateRequest for CollectOrders {
    type Carrier = DescribeConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        Self::KEY.request(&self.sender.to_string(), self.done.clone())
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        let (name, keys) = Self::KEY.open(carrier)?;
        let request = name.parse().ok().map(|id| Self { sender: BrokerId(id), done: keys.to_vec() });
        Some(request.ok_or(Failure::Malformed))
    }

    fn write_response(_: &Self::Carrier, outcome: Outcome<Self::Response>) -> CarrierResponse<Self> {
        let mut response = DescribeConfigsResponse::default();
        for HandOverOrder { ticket, partitions } in outcome.unwrap_or_default() {
            let entries =
                partitions.iter().map(|(topic, index, epoch)| entry(topic, Some(format!("{index}:{epoch}"))));
            response.results.extend(Self::KEY.response(&ticket, Ok(entries.collect())).results);
        }
        response
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Self::Response> {
        let mut orders = Vec::new();
        for result in response.results {
            Self::KEY.check(result.error_code, result.error_message.as_ref())?;

            let mut partitions = Vec::new();
            for one in result.configs {
                let (index, epoch) = one.value.as_deref().and_then(parse_epoch).ok_or(Failure::Malformed)?;
                partitions.push((one.name, index, epoch));
            }
            orders.push(HandOverOrder { ticket: result.resource_name, partitions });
        }
        Ok(orders)
    }
}

/// The resource is named `TOPIC_ID:BROKER`, and each key `PARTITION:EPOCH`. The response is empty.
impl PrivateRequest for GroupsRestored {
    type Carrier = DescribeConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        let keys = self.done.iter().map(|(index, epoch)| Str::from(format!("{index}:{epoch}")));
        Self::KEY.request(&format!("{}:{}", self.topic, self.sender), keys)
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        let (name, keys) = Self::KEY.open(carrier)?;
        let done = keys.iter().filter_map(|key| parse_epoch(key)).collect();
        let ids = parse_pair(name, ':').ok_or(Failure::Malformed);
        Some(ids.map(|(topic, sender)| Self { topic: TopicId(topic), sender: BrokerId(sender), done }))
    }

    fn write_response(_: &Self::Carrier, _: Outcome<Self::Response>) -> CarrierResponse<Self> {
        DescribeConfigsResponse::default()
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Self::Response> {
        response
            .results
            .iter()
            .try_for_each(|one| Self::KEY.check(one.error_code, one.error_message.as_ref()))
    }
}

/// The keys have the poll, and the name of the result has the notice, both in Base64.
impl PrivateRequest for BackupPoll {
    type Carrier = DescribeConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        Self::KEY.request("", split(&self.0))
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        let (_, keys) = Self::KEY.open(carrier)?;
        Some(join(keys.iter()).map(Self))
    }

    fn write_response(_: &Self::Carrier, outcome: Outcome<Self::Response>) -> CarrierResponse<Self> {
        let name = BASE64_STANDARD.encode(outcome.as_deref().unwrap_or_default());
        Self::KEY.response(&name, outcome.map(|_| Vec::new()))
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Self::Response> {
        join(once(&Self::KEY.result(response)?.resource_name))
    }
}

/// The name of the resource is the request line or the status. The keys have the body in Base64.
impl PrivateRequest for RegistryCall {
    type Carrier = DescribeConfigsRequest;

    fn to_carrier(&self) -> Self::Carrier {
        Self::KEY.request(&format!("{} {}", self.method, self.target), split(&self.body))
    }

    fn from_carrier(carrier: &Self::Carrier) -> Option<Outcome<Self>> {
        let (name, keys) = Self::KEY.open(carrier)?;
        let line = parse_pair::<String, String>(name, ' ').ok_or(Failure::Malformed);
        Some(line.and_then(|(method, target)| Ok(Self { method, target, body: join(keys.iter())? })))
    }

    fn write_response(_: &Self::Carrier, outcome: Outcome<Self::Response>) -> CarrierResponse<Self> {
        let name = outcome.as_ref().map(|reply| reply.status.to_string()).unwrap_or_default();
        let entries = outcome.map(|reply| split(&reply.body).map(|piece| entry(&piece, None)).collect());
        Self::KEY.response(&name, entries)
    }

    fn read_response(response: CarrierResponse<Self>) -> Outcome<Self::Response> {
        let result = Self::KEY.result(response)?;
        let status = result.resource_name.parse().map_err(|_| Failure::Malformed)?;
        Ok(RegistryReply { status, body: join(result.configs.iter().map(|one| &one.name))? })
    }

    fn denied() -> Outcome<Self::Response> {
        let message = "The request needs the permission ClusterAction on the cluster.";
        Ok(RegistryReply {
            status: 403,
            body: format!(r#"{{"error_code":40301,"message":"{message}"}}"#).into(),
        })
    }
}

fn format_id(id: TopicIdPartition) -> String {
    format!("{}:{}", id.topic, id.partition)
}

fn parse_id(key: &str) -> Option<TopicIdPartition> {
    let (topic, partition) = parse_pair(key, ':')?;
    Some(TopicIdPartition { topic: TopicId(topic), partition: PartitionIndex(partition) })
}

fn parse_epoch(text: &str) -> Option<(PartitionIndex, LeaderEpoch)> {
    parse_pair(text, ':').map(|(index, epoch)| (PartitionIndex(index), LeaderEpoch(epoch)))
}

fn split(bytes: &[u8]) -> impl Iterator<Item = Str> {
    bytes.chunks(PIECE_BYTES).map(|piece| BASE64_STANDARD.encode(piece).into())
}

fn join<'a>(pieces: impl Iterator<Item = &'a Str>) -> Outcome<Bytes> {
    let mut bytes = Vec::new();
    for piece in pieces {
        BASE64_STANDARD.decode_vec(piece.as_str(), &mut bytes).map_err(|_| Failure::Malformed)?;
    }
    Ok(bytes.into())
}

//! docs/reference/protocol.md: the APIs that a broker serves, and the other messages of the schema.
//!
//! This is a generator of its own, because it needs a compiled broker, and the broker needs the generated codec.

use anyhow::Result;
use klamm_schema::{Kind, Message};

use super::Generated;
use crate::shell;

const HEAD: &str =
    "<!-- Generated from the served APIs and the schema by `cargo xtask gen protocol-page`. -->
# Protocol

## APIs

A broker serves these versions of Kafka's APIs on its listeners for clients and brokers, and on its controller
listeners. Any other request closes the connection, except that another version of ApiVersions gets an error.

- InitProducerId refuses transactional producers while `transaction.version` is 0.

The last two columns are the [limits of one request](#limits-of-one-request).

| Key | API | Client listeners | Controller listeners | Elements | MiB |
|--:|---|---|---|--:|--:|
";

const DATA_HEAD: &str = "
## Limits of one request

- *Elements* are those of all arrays of a request together: topics, partitions, replicas, settings. An element counts
  once more for each 256 bytes of the longest name that it belongs to, because responses and records repeat that name.
- *MiB* is the size of the body. `socket.request.max.bytes` applies to all APIs.
- A string has at most 32,767 bytes, as in Kafka.

A larger request closes the connection, and the broker's log names the API and the limit.

A request that changes the metadata is refused as a whole beyond these limits. None is lower than in Kafka.

| Request | Limit | Error |
|---|---|---|
| CreateTopics | 10,000 partitions; 10,000 topics and settings together | `POLICY_VIOLATION` |
| CreatePartitions | 10,000 new partitions; 10,000 topics | `POLICY_VIOLATION` |
| DeleteTopics, AlterUserScramCredentials | 10,000 topics or credentials | `POLICY_VIOLATION` |
| AlterConfigs, IncrementalAlterConfigs, AlterClientQuotas, CreateAcls | 10,000 changed settings, quotas or ACLs | `POLICY_VIOLATION` |
| AlterPartitionReassignments, ElectLeaders with named partitions | 10,000 changed partitions | `POLICY_VIOLATION` |
| DeleteAcls | 10,000 deleted ACLs | `INVALID_REQUEST` |

With `POLICY_VIOLATION`, only the limits of new partitions apply to the operator.

The filters of one DeleteAcls request select at most 100,000 ACLs together, and need at most 10 million comparisons
that select nothing. A filter is compared only with the ACLs that have its name, principal and host.

One Metadata request creates at most 1,000 topics and 10,000 partitions; the client's next request creates more. They
count for the client's `controller_mutation_rate`.

Metadata, DescribeConfigs, DescribeGroups, DescribeProducers and OffsetFetch answer once for a topic, resource, group or
partition that a request names several times.

## Records and other data

Klamm can encode and decode these messages. *Flexible from* is the first version with tagged fields (KIP-482).

| Message | Used in | Type | Versions | Flexible from |
|---|---|--:|---|---|
";

pub fn generate() -> Result<Generated> {
    let page = [HEAD, &shell::run_example("served_apis")?, DATA_HEAD, &data(&super::read_schema()?)].concat();
    Ok(Generated { files: vec![("docs/reference/protocol.md".into(), page)], folder: None })
}

fn data(messages: &[Message]) -> String {
    let mut page = String::new();
    let mut others: Vec<_> = messages.iter().filter_map(|message| Some((place(message)?, message))).collect();
    others.sort_by_key(|(place, message)| (*place, message.key));
    for (place, message) in others {
        let key = message.key.map_or("–".to_owned(), |key| key.to_string());
        page += &format!(
            "| {} | {place} | {key} | {} | {} |\n",
            message.name,
            message.versions,
            flexible(message)
        );
    }
    page
}

fn flexible(message: &Message) -> String {
    message.flexible.map_or("–".to_owned(), |from| from.to_string())
}

fn place(message: &Message) -> Option<&'static str> {
    let is_transaction = message.name.starts_with("TransactionLog");
    let is_share_state = ["ShareSnapshot", "ShareUpdate"].iter().any(|name| message.name.starts_with(name));
    Some(match message.kind {
        Kind::Request | Kind::Response => return None,
        Kind::Header => "header",
        Kind::Data => "data",
        Kind::Metadata => "`__cluster_metadata`",
        Kind::CoordinatorKey if is_transaction => "`__transaction_state`, key",
        Kind::CoordinatorValue if is_transaction => "`__transaction_state`, value",
        Kind::CoordinatorKey if is_share_state => "`__share_group_state`, key",
        Kind::CoordinatorValue if is_share_state => "`__share_group_state`, value",
        Kind::CoordinatorKey => "`__consumer_offsets`, key",
        Kind::CoordinatorValue => "`__consumer_offsets`, value",
    })
}

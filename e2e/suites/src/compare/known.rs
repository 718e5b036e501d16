//! Differences that are intended or known, each with its reason. docs/reference/beside-kafka.md describes those that users notice.

use super::difference::Difference;
use super::request::Request;
use serde_json::Value;

struct Known {
    /// Name of the API; empty for all.
    api: &'static str,
    /// End of the path of the value.
    path: &'static str,
    /// Condition on the request, Kafka's value and Klamm's value.
    applies: fn(&Request, &Value, &Value) -> bool,
    #[expect(dead_code, reason = "it is for readers of this list")]
    reason: &'static str,
}

const KNOWN: &[Known] = &[
    Known {
        api: "",
        path: "Message",
        applies: |_, _, _| true,
        reason: "Klamm may add advice; messages.rs compares the beginnings for ordinary mistakes",
    },
    Known {
        api: "",
        path: "Configs[]",
        applies: |_, _, klamm| {
            klamm["Name"]
                .as_str()
                .is_some_and(|name| name.starts_with("klamm.") || name.starts_with("confluent."))
        },
        reason: "settings that only Klamm has",
    },
    Known {
        api: "DescribeConfigs",
        path: "Synonyms[]",
        applies: |_, kafka, _| kafka.is_null(),
        reason: "Kafka does not say that a value comes from a setting with another unit, such as log.retention.hours",
    },
    Known {
        api: "",
        path: "HeartbeatIntervalMs",
        applies: |_, kafka, klamm| {
            klamm.as_i64().zip(kafka.as_i64()).is_some_and(|(klamm, kafka)| (100..kafka).contains(&klamm))
        },
        reason: "Klamm shortens the interval after a change of the group (ADR 39)",
    },
    Known {
        api: "DescribeConfigs",
        path: "Documentation",
        applies: |request, _, _| request.body["Resources"][0]["ResourceType"] == LOGGERS,
        reason: "null and an empty text mean the same",
    },
    Known {
        api: "ApiVersions",
        path: "FinalizedFeatures[]",
        applies: |_, _, klamm| klamm["Name"] == "kraft.version",
        reason: "static voters only name the first ones of Klamm's dynamic quorum",
    },
    Known {
        api: "ApiVersions",
        path: "Features[]",
        applies: |_, _, klamm| klamm["Name"] == "klamm.durability.version",
        reason: "a feature that only Klamm has",
    },
    Known {
        api: "ApiVersions",
        path: "SupportedFeatures[].MinVersion",
        applies: |_, kafka, klamm| *kafka == 7 && *klamm == 19,
        reason: "Klamm's metadata.version begins with 3.7",
    },
    Known {
        api: "CreateDelegationToken",
        path: "",
        applies: |_, kafka, klamm| (kafka == "User" || kafka == "ANONYMOUS") && klamm == "",
        reason: "Kafka's refusal repeats the principal, which clients do not read",
    },
    Known {
        api: "Fetch",
        path: "AbortedTransactions",
        applies: |_, kafka, klamm| kafka.is_null() && klamm.as_array().is_some_and(Vec::is_empty),
        reason: "null and an empty list mean the same, and errors have neither",
    },
    Known {
        api: "Produce",
        path: "LogStartOffset",
        applies: |_, _, klamm| *klamm == -1,
        reason: "some of Kafka's errors have it; clients use it only with UNKNOWN_PRODUCER_ID",
    },
    Known {
        api: "Produce",
        path: "LogAppendTimeMs",
        applies: |_, kafka, klamm| *klamm == -1 && kafka.as_str().is_some_and(|time| time.starts_with("now")),
        reason: "for a duplicate, Kafka returns the producer's own timestamp as if the topic had LogAppendTime",
    },
    Known {
        api: "ListOffsets",
        path: "",
        applies: |request, _, klamm| *klamm == -1 && request.body.to_string().contains("\"Timestamp\":-3"),
        reason: "Kafka may find the greatest timestamp in records that DeleteRecords has deleted",
    },
    Known {
        api: "ElectLeaders",
        path: "ReplicaElectionResults[]",
        applies: |_, kafka, klamm| {
            klamm.is_null() && kafka["PartitionResult"].as_array().is_some_and(Vec::is_empty)
        },
        reason: "Kafka also lists topics for which it did nothing",
    },
    Known {
        api: "ListGroups",
        path: "Groups[]",
        applies: |_, kafka, klamm| kafka["ProtocolType"] == "" && klamm.is_null(),
        reason: UNUSED_GROUP,
    },
    Known {
        api: "DescribeGroups",
        path: "ErrorCode",
        applies: |_, kafka, klamm| *kafka == 0 && *klamm == GROUP_ID_NOT_FOUND,
        reason: UNUSED_GROUP,
    },
    Known {
        api: "DescribeGroups",
        path: "GroupState",
        applies: |_, kafka, klamm| kafka == "Empty" && klamm == "Dead",
        reason: UNUSED_GROUP,
    },
    Known {
        api: "DescribeGroups",
        path: "AuthorizedOperations",
        applies: |_, _, klamm| *klamm == i32::MIN,
        reason: UNUSED_GROUP,
    },
    Known {
        api: "OffsetDelete",
        path: "ErrorCode",
        applies: |_, kafka, klamm| *kafka == 0 && *klamm == GROUP_ID_NOT_FOUND,
        reason: UNUSED_GROUP,
    },
    Known {
        api: "OffsetDelete",
        path: "Topics[]",
        applies: |_, _, klamm| klamm.is_null(),
        reason: UNUSED_GROUP,
    },
    Known {
        api: "DeleteGroups",
        path: "ErrorCode",
        applies: |_, kafka, klamm| *kafka == 0 && *klamm == GROUP_ID_NOT_FOUND,
        reason: UNUSED_GROUP,
    },
    Known {
        api: "EndTxn",
        path: "ErrorCode",
        applies: |request, kafka, klamm| request.body["Committed"] == true && *kafka == 48 && *klamm == 90,
        reason: "Kafka 4.4.0 still returns INVALID_TXN_STATE for a commit after an abort (KAFKA-20785)",
    },
];

const UNUSED_GROUP: &str =
    "Kafka keeps a group without members and offsets for some minutes, Klamm forgets it at once";

/// The type of the resource.
const LOGGERS: i32 = 8;

const GROUP_ID_NOT_FOUND: i32 = 69;

/// Returns true if Kafka failed to handle the request. Klamm names the fault of the request in place of that.
pub fn is_internal_error(kafka: &Value) -> bool {
    match kafka {
        Value::Object(fields) => {
            fields.get("ErrorCode").is_some_and(|code| *code == -1) || fields.values().any(is_internal_error)
        }
        Value::Array(values) => values.iter().any(is_internal_error),
        _ => false,
    }
}

/// Returns true if the difference is in the list.
pub fn is_known(request: &Request, difference: &Difference) -> bool {
    KNOWN.iter().any(|known| {
        (known.api.is_empty() || known.api == request.api)
            && difference.path.ends_with(known.path)
            && (known.applies)(request, &difference.kafka, &difference.klamm)
    })
}

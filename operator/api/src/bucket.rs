//! The bucket of a Cluster, and the backup in it.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// A location in object storage.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Bucket {
    /// Address with an optional prefix, such as s3://acme/orders. It begins with s3://, gs://, az:// or file://. A
    /// directory must be a volume that all pods share.
    #[schemars(length(min = 1, max = 1024))]
    pub url: String,
    /// Secret with object storage environment variables, such as AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL. Default: the
    /// environment and the identity of the pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretRef>,
    /// Time for which the backup keeps restore points, and with them what was deleted since. Default: 24h, or ten
    /// minutes in a bucket that a version without restore points has claimed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16), regex(pattern = "^([0-9]+(ms|s|m|h))+$"))]
    pub history: Option<String>,
}

/// A location in object storage through which records pass.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReplicationBucket {
    /// Address with an optional prefix, such as s3://acme-transit/orders. The bucket must be in the region of the
    /// brokers, and without versioning.
    #[schemars(length(min = 1, max = 1024))]
    pub url: String,
    /// Secret with object storage environment variables, such as AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL. Default: the
    /// environment and the identity of the pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretRef>,
}

/// A backup, and a moment in it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestoreSource {
    /// Address of the bucket, as in `spec.bucket.url` of the Cluster that has written it.
    #[schemars(length(min = 1, max = 1024))]
    pub url: String,
    /// Secret with object storage environment variables, such as AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL. Default: the
    /// environment and the identity of the pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretRef>,
    /// The Cluster gets the last restore point before this time, such as 2027-01-31T09:30:00Z. Default: the latest.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub time: Option<String>,
    /// Restores although the restore point is stale, or some of its partitions are behind the others. Without it the
    /// restore waits, and the condition Restoring names them. Default: false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accept_loss: Option<bool>,
}

/// Reference to a Secret in the same namespace.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
pub struct SecretRef {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

/// State of the backup in `spec.bucket`. The brokers' metrics have the exact values.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackupStatus {
    /// Age of the oldest broker's backup, rounded up to 15 seconds, and above a minute to minutes. It is absent while a
    /// broker has made no backup, or while none answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub age_seconds: Option<i64>,
    /// Size of the partitions' records in the bucket. It follows changes of more than a sixteenth, and lacks the
    /// records of the last `klamm.bucket.archive.interval.ms`.
    pub bytes: i64,
    /// Time of the first restore point, rounded up to a second.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub earliest_time: Option<Time>,
    /// Time of a restore point that is at most a minute before the last one, rounded up to a second.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latest_time: Option<Time>,
}

/// Progress of the running restores of the cluster and of its topics. The brokers' metrics have the exact values.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestoreProgress {
    /// Size of the records that are copied.
    pub total_bytes: i64,
    /// Size of those that are not copied yet. It follows changes of more than a hundredth of the total.
    pub remaining_bytes: i64,
    /// Estimate from the rate of the last minute, rounded up to minutes. It is absent while a broker copies nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remaining_seconds: Option<i64>,
}

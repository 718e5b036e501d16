//! Settings of object storage: tiered storage, backup, restore and replication.

use super::super::{
    ConfigDef, Kind,
    ValidValues::{Any, Between, From, OneOf},
    definition::{flag, int, long, text, unset},
    topic::TRANSPORTS,
};

pub(super) const BUCKET: &[ConfigDef] = &[
    flag(
        "klamm.backup.enable",
        "true",
        "Keeps a backup of all topics, settings and users in klamm.bucket.url. With false the bucket has only the \
         tiered topics.",
    ),
    unset(
        "klamm.backup.history.ms",
        Kind::Long,
        From(0),
        "Time for which the bucket keeps restore points, and with them what was deleted since. The default is a day. \
         A bucket that a version without restore points has claimed keeps klamm.bucket.archive.interval.ms.",
    ),
    long(
        "klamm.backup.interval.ms",
        "10000",
        From(100),
        "Interval at which the cluster takes a restore point. Each broker then uploads its new records in one object.",
    ),
    long(
        "klamm.bucket.archive.interval.ms",
        "600000",
        From(100),
        "Longest time until new records are in an object of their own partition. It is also the shortest \
         history.",
    ),
    long(
        "klamm.bucket.cache.bytes",
        "67108864",
        From(65536),
        "Memory for records and indexes that were read from the bucket.",
    ),
    unset(
        "klamm.bucket.credentials.dir",
        Kind::String,
        Any,
        "Directory with a file for each object storage variable, such as AWS_ACCESS_KEY_ID. They replace those of the \
         environment, and are read again when the object storage refuses a request.",
    ),
    int(
        "klamm.bucket.object.bytes",
        "16777216",
        Between(4096, 268_435_456),
        "Target size of a partition's objects. Journal objects have twice this size. Objects under way use up to 11 \
         to 32 times as much memory, depending on klamm.memory.budget.bytes.",
    ),
    long(
        "klamm.bucket.scrub.bytes",
        "4294967296",
        From(0),
        "Bytes that each broker downloads per scrub interval to verify checksums. With 0 the scrub only looks for \
         missing, truncated and archived objects.",
    ),
    unset(
        "klamm.bucket.scrub.interval.ms",
        Kind::Long,
        From(100),
        "Interval at which each leader checks its partition's objects, and uploads missing or damaged ones again. The \
         default is 144 times klamm.bucket.archive.interval.ms, which is a day.",
    ),
    unset(
        "klamm.bucket.takeover",
        Kind::String,
        Any,
        "Lets the cluster write to a bucket that does not match its metadata. The error names the value, which works \
         once. Stop any other cluster that uses the bucket first.",
    ),
    unset(
        "klamm.bucket.url",
        Kind::String,
        Any,
        "Bucket for the backup and for tiered storage: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, \
         az://CONTAINER/PREFIX, or a directory that all brokers share. All nodes need the same.",
    ),
    unset(
        "klamm.replication.bucket.credentials.dir",
        Kind::String,
        Any,
        "As klamm.bucket.credentials.dir, for klamm.replication.bucket.url.",
    ),
    int(
        "klamm.replication.bucket.min.bytes",
        "524288",
        From(1),
        "Size of the records in a follower's fetch response from which they pass through the replication bucket. \
         For smaller ones the requests would cost more than the traffic.",
    ),
    unset(
        "klamm.replication.bucket.url",
        Kind::String,
        Any,
        "Bucket through which topics with klamm.replication.transport=bucket reach followers in other racks, in \
         the form of klamm.bucket.url. It must be in the brokers' region and without versioning. All brokers need \
         the same.",
    ),
    text(
        crate::TRANSPORT,
        "direct",
        OneOf(TRANSPORTS),
        "Default of the topic setting klamm.replication.transport. Internal topics are always replicated directly.",
    )
    .cluster_wide(),
    flag(
        "klamm.restore.accept.loss",
        "false",
        "Accepts a restore point that is stale, or in which some partitions are behind the others. Without it the \
         restore waits, and its error names them.",
    ),
    flag(
        "klamm.restore.accept.open",
        "false",
        "Restores a backup although this node has less authentication or authorization than its source had.",
    ),
    flag(
        "klamm.restore.accept.revoked",
        "false",
        "Restores the users, passwords, delegation tokens and ACLs of the restore point. Without it, a restore repeats \
         the revocations that the source has made since.",
    ),
    unset(
        "klamm.restore.credentials.dir",
        Kind::String,
        Any,
        "Like klamm.bucket.credentials.dir, for klamm.restore.url.",
    ),
    flag(
        "klamm.restore.partial",
        "false",
        "Restores all that the bucket has in place of a restore point. Partitions then end at different moments, and \
         may lack records.",
    ),
    unset(
        "klamm.restore.time",
        Kind::String,
        Any,
        "Restores the last restore point before this time, such as 2027-01-31T09:30:00Z. The default is the latest.",
    ),
    unset(
        "klamm.restore.url",
        Kind::String,
        Any,
        "Bucket with the backup from which a new cluster is restored. It is only read. All nodes need the same.",
    ),
    flag(
        "remote.log.storage.system.enable",
        "false",
        "With true the broker does not start without klamm.bucket.url. That setting alone turns tiered storage on.",
    ),
];

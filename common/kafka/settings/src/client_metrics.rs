//! Settings of a subscription to the metrics of clients (KIP-714).

use super::{
    ConfigDef,
    ValidValues::{Any, Between},
    definition::{int, list},
};

pub const CLIENT_METRICS: &[ConfigDef] = &[
    int(
        "interval.ms",
        "300000",
        Between(100, 3_600_000),
        "Time between two pushes of a client. The shortest one of its subscriptions applies.",
    )
    .group(&[]),
    list(
        "match",
        "",
        Any,
        "SELECTOR=PATTERN pairs that a client must all match. Without any, all clients do.",
    )
    .group(&[]),
    list("metrics", "", Any, "Prefixes of the names of the metrics, or * for all.").group(&[]),
];

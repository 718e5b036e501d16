//! The encoded metrics.

use super::*;
use crate::lag::messages::{GroupLags, TopicLag};
use klamm_partition::LogSize;
use klamm_types::{PartitionIndex, TopicPartition};

/// Encodes the metrics of a broker with one topic, one listener and one coordinator.
fn encode(metrics: &Metrics) -> String {
    let lag = TopicLag {
        group: "a\"b\n".into(),
        topic: "t".into(),
        messages: 4,
        age: Duration::from_millis(1500),
        expired: 2,
    };
    let lags = GroupLags { topics: vec![lag], omitted: 0 };
    let mut orders = klamm_evidence::TopicTraffic::default();
    orders.cross_rack.follower = 5;
    let traffic = BTreeMap::from([("orders".to_owned(), orders)]);
    metrics.compaction.set_held_back([klamm_types::BrokerId(2)].into_iter());
    metrics.machine.set_free_bytes("/data".as_ref(), 9);
    metrics.machine.record_sync("/data".as_ref(), Duration::ZERO);
    let mut advice = klamm_advice::monitor(&Default::default(), |_| true);
    advice.failing_groups.push(("stalled-group", "g".into()));
    advice.failing_topics.push(klamm_advice::FailingTopic {
        check: "idle-topic",
        severity: klamm_advice::Severity::Warning,
        topic: "orders".into(),
        cause: "idle",
        subject: klamm_advice::Subject::Cluster,
    });
    metrics.set_checks(&advice);
    metrics.health.set_certificate_expiry("SSL", Some(1));

    let mut snapshot = Snapshot { traffic, lags, ..Snapshot::default() };
    let name = TopicPartition { topic: "orders".into(), partition: PartitionIndex(0) };
    snapshot.logs.sizes.push(LogSize { name, directory: "/data".into(), bytes: 7, offsets: 1 });
    snapshot.report.listeners.push(("PLAINTEXT".into(), Arc::default()));
    snapshot.connections.push(klamm_evidence::ConnectionUse { open: 9, limit: 10, ..Default::default() });
    let idle =
        klamm_evidence::IdleTopic { idle_millis: Some(1), limit_millis: Some(2), ..Default::default() };
    snapshot.idle_topics.push(idle);
    snapshot.coordinators.groups.push(Default::default());
    metrics.render(&snapshot)
}

#[test]
fn encoded_metrics_match_their_definitions() {
    let metrics = Metrics::new([ApiKey::Produce].into_iter());
    let text = encode(&metrics);
    for Definition { name, kind, labels, help, .. } in &metrics.definitions() {
        let family = name.trim_end_matches("_total");
        assert!(text.contains(&format!("# HELP {family} {help}.\n")), "{family}\n{text}");
        assert!(text.contains(&format!("# TYPE {family} {kind}\n")), "{family} {kind}\n{text}");
        let sample = if *kind == "histogram" { format!("{name}_count") } else { name.clone() };
        let label = labels.first().map_or(" ".to_owned(), |label| format!("{{{label}=\""));
        assert!(text.contains(&format!("\n{sample}{label}")), "{sample}{label}\n{text}");
    }
    assert_eq!(text.matches("# TYPE").count(), metrics.definitions().len());
}

#[test]
fn group_metrics_are_encoded() {
    let metrics = Metrics::new(std::iter::empty());
    metrics.groups.add(klamm_group::Tally { rebalances: 1, replacements: 0, commits: 2, removals: 3 });
    let text = encode(&metrics);
    for line in [
        "klamm_group_coordinators{state=\"failed\"} 1",
        "klamm_group_coordinators{state=\"active\"} 0",
        "klamm_group_count{state=\"Stable\"} 0",
        "klamm_group_rebalances_total 1",
        "klamm_group_offset_commits_total 2",
        "klamm_group_offset_removals_total 3",
        r#"klamm_group_lag_messages{group="a\"b\n",topic="t"} 4"#,
        r#"klamm_group_lag_seconds{group="a\"b\n",topic="t"} 1.5"#,
    ] {
        assert!(text.contains(&format!("\n{line}\n")), "{line}\n{text}");
    }
}

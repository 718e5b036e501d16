//! Repairs and steps of retention.

use super::*;
use klamm_types::{Mono, Now};
use std::time::Duration;

const HOUR_MS: i64 = 3_600_000;

#[test]
fn a_repair_replaces_only_what_it_must() {
    let check = |lost: Range<i64>, local_start, has_gaps, expected: Range<i64>| {
        let mut head = head(50, &[(0, 0), (3, 45)]);
        let epochs = head.epochs.clone();
        let log = LogView { local_start: Offset(local_start), ..log(50, LogConfig::default()) };
        let object = ObjectName::Records(LeaderEpoch(9), 1);

        let mut agenda = Agenda::default();
        agenda.plan_repair(Offset(lost.start)..Offset(lost.end), &log);
        while agenda.rewritten.is_empty() {
            let Range { start, end } = agenda.rewrite_range(&head, &log);
            agenda.add_rewritten(&[(Extent { object, start, end, ..head.extents[0] }, has_gaps)]);
        }
        head.replace(agenda.rewrite_range(&head, &log).start, &agenda.rewritten, &epochs);

        let head = Head::decode(head.encode()).unwrap();
        let new = head.extents.iter().find(|extent| extent.object == object).unwrap();
        assert_eq!(new.start.0..new.end.0, expected);
        assert_eq!((head.covered(), head.epochs), (Offset(0)..Offset(50), epochs));
    };

    check(0..10, 0, false, 0..10);
    check(12..28, 0, false, 10..30);
    check(10..20, 15, false, 15..20);
    check(40..50, 0, false, 40..50);
    check(10..20, 0, true, 0..50);
}

#[test]
fn retention_takes_large_steps() {
    // 100 objects of 16 MiB, one for each hour
    let check = |retention_hours: i64, retention_mib: i64, hour: i64, expected: Option<i64>| {
        let mut head = head(1000, &[(0, 0)]);
        for (index, extent) in (0..).zip(&mut head.extents) {
            extent.bytes = 16 << 20;
            extent.max_timestamp = Wall(index * HOUR_MS);
        }

        let retention_ms = (retention_hours * HOUR_MS).max(-1);
        let retention_bytes = (retention_mib << 20).max(-1);
        let mut config = LogConfig { retention_ms, retention_bytes, ..LogConfig::default() };
        config.tiering.is_enabled = true;
        let log = LogView { local_start: head.end, ..log(1000, config) };

        let limits = Limits { has_backup: true, object_bytes: 16 << 20, interval: Duration::from_secs(600) };
        let now = Now { mono: Mono(0), wall: Wall(hour * HOUR_MS + 1) };
        let action = Agenda::default().next_action(Some(&head), &log, &limits, now);
        assert_eq!(action, expected.map(|start| Action::RaiseLogStart(Offset(start))));
    };

    check(168, -1, 173, None);
    check(168, -1, 174, Some(70));
    check(16, -1, 17, None);
    check(16, -1, 18, Some(30));
    check(-1, 1500, 0, None);
    check(-1, 1400, 0, Some(120));
}

#[test]
fn a_backfill_in_the_bucket_expires_by_its_append() {
    let head = head(1000, &[(0, 0)]);
    let retention_from = klamm_log::RetentionFrom::Append;
    let mut config = LogConfig { retention_ms: HOUR_MS, retention_from, ..LogConfig::default() };
    config.tiering.is_enabled = true;
    let mut log = LogView { local_start: head.end, ..log(1000, config) };
    log.late_appends.record(Offset(505), Wall(0), Wall(100 * HOUR_MS));

    let limits = Limits { has_backup: true, object_bytes: 16 << 20, interval: Duration::from_secs(600) };
    for (hour, start) in [(101, 500), (102, 1000)] {
        let now = Now { mono: Mono(0), wall: Wall(hour * HOUR_MS) };
        let action = Agenda::default().next_action(Some(&head), &log, &limits, now);
        assert_eq!(action, Some(Action::RaiseLogStart(Offset(start))));
    }
}

//! Starts, offsets and health.

use super::{
    Pipeline, config,
    server::{KEYLESS, Statement},
    text_at,
};
use crate::alterations::report_dropped_partition;
use klamm_connect_api::{DriftKind, Error, Position, SnapshotEvent, SourceTask};
use klamm_connect_core::Record;
use serde_json::json;

fn column(records: &[Record], path: &str) -> String {
    Vec::from_iter(records.iter().map(|record| text_at(record, path))).join(" ")
}

impl Pipeline {
    fn with_rows() -> Self {
        let pipeline = Self::default();
        pipeline.server.fill("a", 0..4);
        pipeline.server.fill("b", 4..6);
        pipeline
    }

    async fn run(&self, settings: &str, polls: usize) -> Vec<Record> {
        self.poll(&mut self.start(settings).await.unwrap(), polls).await
    }

    fn offset(&self) -> Position {
        self.offsets.0.lock().values().next().unwrap().clone()
    }

    fn set_offset(&self, offset: serde_json::Value) {
        let [partition, offset] =
            [json!({"server": "db"}), offset].map(|one| one.as_object().unwrap().clone());
        self.offsets.0.lock().insert(partition, offset);
    }

    fn notices(&self) -> Vec<String> {
        self.remarks.read().notices.into_keys().collect()
    }
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_resumes_and_tells_debezium_whether_it_has_ended() {
    let pipeline = Pipeline::with_rows();

    assert_eq!(column(&pipeline.run("", 3).await, "source.snapshot"), "first true true");
    assert_eq!(pipeline.offset()["snapshot"], "INITIAL");

    let rest = pipeline.run("", 9).await;
    assert_eq!(column(&rest, "source.snapshot"), "last_in_data_collection first_in_data_collection last");
    assert!(!pipeline.offset().contains_key("snapshot"));

    assert_eq!(pipeline.run("", 9).await.len(), 0);
    assert_eq!(pipeline.run("snapshot.mode=always", 9).await.len(), 6);

    pipeline.offsets.0.lock().clear();
    assert_eq!(column(&pipeline.run("snapshot.include.collection.list=s.B", 9).await, "after.id"), "4 5");

    pipeline.offsets.0.lock().clear();
    assert_eq!(pipeline.run("snapshot.mode=no_data", 9).await.len(), 0);
}

#[tokio::test(start_paused = true)]
async fn an_offset_of_debezium_gets_only_the_missing_snapshots() {
    for (offset, rows) in [
        (json!({"lsn": 6}), 0),
        (json!({"lsn": 6, "snapshot": "INITIAL", "snapshot_completed": true}), 0),
        (json!({"lsn": 6, "snapshot": true, "last_snapshot_record": true}), 0),
        (json!({"lsn": 6, "snapshot": "INITIAL", "snapshot_completed": false}), 4),
    ] {
        let pipeline = Pipeline::with_rows();
        pipeline.set_offset(offset);

        assert_eq!(pipeline.run("table.whitelist=s.a", 9).await.len(), rows);
        assert_eq!(column(&pipeline.run("", 9).await, "after.id"), "4 5");
    }
}

#[tokio::test(start_paused = true)]
async fn an_altered_offset_does_not_get_the_old_table_definitions() {
    let pipeline = Pipeline::with_rows();
    pipeline.run("", 9).await;
    pipeline.server.fill("a", 6..8);

    let mut offset = pipeline.offset();
    offset["lsn"] = 7.into();
    pipeline.set_offset(offset.into());

    assert_eq!(column(&pipeline.run("", 9).await, "after.id"), "7");
    assert_eq!(pipeline.server.0.lock().resumed_state, None);
}

#[tokio::test(start_paused = true)]
async fn a_lost_position_stops_the_task_unless_a_snapshot_is_allowed() {
    let pipeline = Pipeline::with_rows();
    pipeline.set_offset(json!({"lsn": 2}));
    pipeline.server.0.lock().purged = 3;

    assert!(matches!(pipeline.start("").await, Err(Error::Fatal(cause)) if cause.contains("2 is purged")));

    let mut task = pipeline.start("snapshot.mode=when_needed").await.unwrap();
    assert_eq!(pipeline.poll(&mut task, 9).await.len(), 6);
    assert!(matches!(task.take_snapshot_events()[0], SnapshotEvent::Began { has_missed_deletes: true, .. }));
}

fn snapshot_events(task: &mut impl SourceTask) -> String {
    let words = task.take_snapshot_events().into_iter().map(|event| match event {
        SnapshotEvent::Began { table, is_same_database: true, .. } => format!("began {}", table.name),
        SnapshotEvent::Began { table, .. } => format!("doubted {}", table.name),
        SnapshotEvent::Ended { table, .. } => format!("ended {table}"),
        SnapshotEvent::Abandoned { table } => format!("abandoned {table}"),
    });
    Vec::from_iter(words).join(", ")
}

#[tokio::test(start_paused = true)]
async fn a_requested_resync_resumes_in_any_snapshot_mode() {
    let pipeline = Pipeline::with_rows();

    for (polls, rows, events) in [(3, "0 1 2", "began s.a"), (9, "3", "ended s.a"), (9, "", "")] {
        let mut task = pipeline.start("snapshot.mode=no_data").await.unwrap();
        task.resync("s.a", "one");

        assert_eq!(column(&pipeline.poll(&mut task, polls).await, "after.id"), rows);
        assert_eq!(snapshot_events(&mut task), events);
    }
}

#[tokio::test(start_paused = true)]
async fn each_repeated_snapshot_is_a_resync_and_an_outbox_gets_none() {
    const OUTBOX: &str = "transforms=o transforms.o.type=EventRouter";
    let elsewhere = format!("{OUTBOX} transforms.o.predicate=p predicates.p.pattern=db.s.b");
    let pipeline = Pipeline::with_rows();

    for (settings, identity, rows, events) in [
        ("", "", 4, ""),
        ("snapshot.mode=always", "", 4, "began s.a, ended s.a"),
        ("", "replaced", 4, "doubted s.a, ended s.a"),
        (OUTBOX, "returned", 0, ""),
        (&elsewhere, "altered", 4, "doubted s.a, ended s.a"),
        ("", "reset", 4, "doubted s.a, ended s.a"),
    ] {
        pipeline.server.0.lock().identity = identity.into();
        pipeline.offsets.0.lock().retain(|_, _| identity != "reset");
        let mut task = pipeline.start(&format!("table.include.list=s.a {settings}")).await.unwrap();

        assert_eq!(pipeline.poll(&mut task, 9).await.len(), rows, "{settings} {identity}");
        assert_eq!(snapshot_events(&mut task), events, "{settings} {identity}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_truncate_is_repaired_unless_the_user_skips_it() {
    for (skipped, kinds, events) in
        [("", &[DriftKind::Removal][..], "began s.a"), ("skipped.operations=t", &[], "doubted s.a")]
    {
        let settings = format!("table.include.list=s.a {skipped}");
        let pipeline = Pipeline::with_rows();
        pipeline.run(settings.trim(), 9).await;
        pipeline.server.run("a", Statement::Truncate);
        pipeline.run(settings.trim(), 9).await;
        assert_eq!(Vec::from_iter(pipeline.remarks.take_drifts().iter().map(|drift| drift.kind)), kinds);

        let mut task = pipeline.start("table.include.list=s.a snapshot.mode=always").await.unwrap();
        assert_eq!(snapshot_events(&mut task), events);
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_first_resync_of_a_former_archive_needs_consent() {
    const SETTINGS: &str = "table.include.list=s.a";
    let doubted = "doubted s.a, ended s.a";
    let began = "began s.a, ended s.a";

    // A table that was never truncated is no former archive.
    for (archive, first) in [
        ("skipped.operations=d", doubted),
        ("klamm.ignore.dropped.partitions=true", doubted),
        ("skipped.operations=t", began),
    ] {
        let pipeline = Pipeline::with_rows();
        pipeline.run(&format!("{SETTINGS} {archive}"), 9).await;
        pipeline.run(SETTINGS, 9).await;

        for events in [first, began] {
            let mut task = pipeline.start(&format!("{SETTINGS} snapshot.mode=always")).await.unwrap();
            pipeline.poll(&mut task, 9).await;
            assert_eq!(snapshot_events(&mut task), events, "{archive}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_resync_after_a_dropped_partition_needs_consent_and_tells_other_consumers() {
    const SETTINGS: &str = "table.include.list=s.a";
    let pipeline = Pipeline::with_rows();
    pipeline.run(SETTINGS, 9).await;

    report_dropped_partition(&config(SETTINGS), &pipeline.remarks, "s.a", "it was dropped");
    pipeline.server.0.lock().identity = "attached".into();

    let events = pipeline.start(SETTINGS).await.unwrap().take_snapshot_events();
    assert!(matches!(
        &events[0],
        SnapshotEvent::Began { is_same_database: false, has_missed_deletes: true, cause, .. }
            if cause.contains("klamm.ignore.dropped.partitions")
    ));
}

#[tokio::test(start_paused = true)]
async fn a_failing_heartbeat_query_is_reported() {
    let pipeline = Pipeline::default();
    pipeline.run("heartbeat.interval.ms=100 heartbeat.action.query=VACUUM", 9).await;

    assert_eq!(pipeline.notices(), ["heartbeat"]);
}

#[tokio::test(start_paused = true)]
async fn a_table_without_a_key_repeats_no_row_and_loses_no_delete() {
    let pipeline = Pipeline::default();
    let mut task = pipeline.start("").await.unwrap();
    pipeline.server.fill(KEYLESS, 0..4);

    assert_eq!(column(&pipeline.poll(&mut task, 2).await, "op"), "r r r");
    pipeline.server.fill(KEYLESS, 4..5);
    assert_eq!(column(&pipeline.poll(&mut task, 9).await, "op"), "r c");

    pipeline.offsets.0.lock().clear();
    pipeline.run("", 2).await;
    pipeline.server.run(KEYLESS, Statement::Delete(0));
    assert_eq!(column(&pipeline.run("", 9).await, "op"), "r r r r d -");
}

#[tokio::test(start_paused = true)]
async fn a_blocked_snapshot_and_a_stalled_stream_are_reported_until_they_end() {
    let pipeline = Pipeline::with_rows();
    let mut task = pipeline.start("klamm.retained.warning.bytes=2").await.unwrap();

    pipeline.server.0.lock().is_locked = true;
    pipeline.poll(&mut task, 200).await;
    assert_eq!(pipeline.notices(), ["snapshot"]);

    pipeline.server.0.lock().is_stalled = true;
    pipeline.server.fill("a", 6..9);
    pipeline.poll(&mut task, 200).await;
    assert_eq!(pipeline.notices(), ["lag", "retained log", "snapshot"]);

    pipeline.server.0.lock().is_locked = false;
    pipeline.server.0.lock().is_stalled = false;
    pipeline.poll(&mut task, 40).await;
    assert!(pipeline.notices().is_empty());
}

#[tokio::test(start_paused = true)]
async fn changes_of_other_tables_advance_the_slot() {
    let pipeline = Pipeline::default();
    let mut task = pipeline.start("table.include.list=s.a").await.unwrap();
    pipeline.poll(&mut task, 5).await;
    pipeline.server.fill("b", 0..3);

    assert!(pipeline.poll(&mut task, 5).await.is_empty());
    assert_eq!(pipeline.server.0.lock().confirmed, 3);
}

#[tokio::test(start_paused = true)]
async fn a_truncate_is_skipped_silently_only_on_request() {
    for (settings, ops, incidents) in
        [("", "", 1), ("skipped.operations=t", "", 0), ("skipped.operations=none", "t", 0)]
    {
        let pipeline = Pipeline::with_rows();
        pipeline.run(settings, 9).await;
        pipeline.server.run("a", Statement::Truncate);

        assert_eq!(column(&pipeline.run(settings, 3).await, "op"), ops);
        assert_eq!(pipeline.remarks.read().damage.incidents.len(), incidents);
    }
}

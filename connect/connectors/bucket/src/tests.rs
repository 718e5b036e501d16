//! Tasks against a bucket in memory that fails, loses answers and applies writes late.

use crate::{config::Config, location::Service, task::BucketTask};
use bytes::Bytes;
use klamm_connect_api::{
    Bookmark, Error, Gap, Log, LogId, Logs, Offsets, Origin, SinkRecord, SinkTask, Start, Stored,
    TopicPartition,
};
use klamm_connect_core::{Data, Field, Kind, Record, Schema, Settings, Struct, Value};
use klamm_world::{ListedObject, Object, ObjectError, ObjectFuture, ObjectVersion, Objects, When};
use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{Arc, Mutex},
};

#[derive(Default)]
struct State {
    objects: BTreeMap<String, Bytes>,
    late: Vec<(String, Bytes, When)>,
    is_faulty: bool,
    random: u64,
    now: i64,
}

#[derive(Default)]
struct Memory(Mutex<State>);

fn version(bytes: &Bytes) -> ObjectVersion {
    ObjectVersion { tag: Some(format!("{bytes:?}")), generation: None }
}

impl State {
    fn below(&mut self, limit: u64) -> u64 {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % limit
    }

    fn apply(&mut self, (key, bytes, when): (String, Bytes, When)) -> Result<ObjectVersion, ObjectError> {
        let stored = self.objects.get(&key).map(version);
        if when != When::Always && when != stored.map_or(When::Absent, When::Unchanged) {
            return Err(ObjectError::Conflict);
        }
        self.objects.insert(key, bytes.clone());
        Ok(version(&bytes))
    }
}

impl Objects for Memory {
    fn get<'a>(&'a self, key: &'a str, _: Option<Range<u64>>) -> ObjectFuture<'a, Object> {
        let bytes = self.0.lock().unwrap().objects.get(key).cloned().ok_or(ObjectError::NotFound);
        Box::pin(async {
            bytes.map(|bytes| Object { size: bytes.len() as u64, version: version(&bytes), bytes })
        })
    }

    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>, when: When) -> ObjectFuture<'a, ObjectVersion> {
        let (mut state, write) = (self.0.lock().unwrap(), (key.to_owned(), parts.concat().into(), when));
        let lost = Err(ObjectError::Unavailable("lost".to_owned()));
        let result = match if state.is_faulty { state.below(9) } else { 9 } {
            0 => lost,
            1 => state.apply(write).and(lost),
            2 => {
                state.late.push(write);
                lost
            }
            _ => state.apply(write),
        };
        Box::pin(async { result })
    }

    fn list<'a>(&'a self, _: &'a str) -> ObjectFuture<'a, Vec<ListedObject>> {
        let listed = |key: &String| ListedObject { key: key.clone(), size: 0, modified_ms: 0 };
        let all = self.0.lock().unwrap().objects.keys().map(listed).collect();
        Box::pin(async { Ok(all) })
    }

    fn folders<'a>(&'a self, _: &'a str) -> ObjectFuture<'a, Vec<String>> {
        panic!("a task lists no directories")
    }

    fn delete<'a>(&'a self, _: &'a str) -> ObjectFuture<'a, ()> {
        panic!("a task deletes nothing")
    }

    fn url(&self) -> &str {
        "memory"
    }
}

impl Memory {
    fn files(&self) -> Vec<(String, String)> {
        let state = self.0.lock().unwrap();
        let files = state.objects.iter().filter(|(key, _)| !key.ends_with(".plan"));
        files.map(|(key, bytes)| (key.clone(), String::from_utf8_lossy(bytes).into_owned())).collect()
    }
}

fn partition() -> TopicPartition {
    ("t".into(), 0)
}

fn logs(topic_id: &str) -> Logs {
    let id = LogId { cluster: "cluster".into(), topic: topic_id.into(), generation: Some(0) };
    [(partition(), Log { id: id.into(), ..Log::default() })].into()
}

fn unopened(bucket: &Arc<Memory>, pairs: &[(&str, &str)]) -> BucketTask {
    let pairs = [("format.class", "JsonFormat"), ("flush.size", "1")].iter().chain(pairs);
    let settings = Settings(pairs.map(|(name, value)| (name.to_string(), value.to_string())).collect());
    let (config, clock) =
        (Config::new(Service::Any, &settings).map_err(|p| format!("{p:?}")).unwrap(), bucket.clone());
    let clock = Box::new(move || clock.0.lock().unwrap().now);
    BucketTask::new(
        config,
        bucket.clone(),
        "c",
        klamm_connect_api::MemoryBudget::default().buffers.join(),
        klamm_connect_api::Remarks::default(),
        clock,
    )
}

async fn task(bucket: &Arc<Memory>, pairs: &[(&str, &str)]) -> BucketTask {
    let mut task = unopened(bucket, pairs);
    task.open(&logs("id")).await.unwrap();
    task
}

fn record(offset: i64, value: Data) -> SinkRecord {
    // 2026-12-31T23:30:00Z
    let record = Record { topic: "t".into(), timestamp: Some(1_798_759_800_000), value, ..Record::default() };
    SinkRecord {
        record,
        origin: Origin { partition: partition(), offset, leader_epoch: Some(3), ..Origin::default() },
    }
}

fn event(offset: i64, kind: &str) -> SinkRecord {
    let text = |text: &str| Value::String(text.to_owned());
    record(
        offset,
        Data::schemaless(Value::Map(vec![(text("n"), Value::Int64(offset)), (text("kind"), text(kind))])),
    )
}

async fn committable(task: &mut BucketTask, consumed: i64) -> i64 {
    task.committable(&Offsets::from([(partition(), consumed)])).await.unwrap()[&partition()]
}

/// Two tasks believe that they have the partition, and are killed at random.
async fn run_with_faults(seed: u64, pairs: &[(&str, &str)]) -> Vec<i64> {
    let bucket = Arc::new(Memory(Mutex::new(State { random: seed, is_faulty: true, ..State::default() })));
    let below = |limit| bucket.0.lock().unwrap().below(limit) as i64;
    let records = |range: Range<i64>| {
        range.map(|n| event(n, ["a", "b", "c"][(n * n % 7 % 3) as usize])).collect::<Vec<_>>()
    };
    let (mut committed, mut tasks) = (0, [None, None]);
    for _ in 0..120 {
        let slot = &mut tasks[below(2) as usize];
        let (mut running, range) = match slot.take().filter(|_| below(8) > 0) {
            Some(running) => running,
            None => (task(&bucket, pairs).await, committed..committed),
        };
        let step = below(400);
        bucket.0.lock().unwrap().now += step;
        match running.put(&records(range.clone())).await {
            Ok(rejected) => {
                assert_eq!(rejected, []);
                if below(3) == 0 {
                    committed = committable(&mut running, range.end).await;
                }
                *slot = Some((running, range.end..(range.end + below(9)).min(100)));
            }
            Err(Error::Retriable(_)) => *slot = Some((running, range)),
            Err(error) => assert!(matches!(error, Error::Restart(_)), "{error}"),
        }
        let mut state = bucket.0.lock().unwrap();
        if let Some(write) = (state.below(4) == 0).then(|| state.late.pop()).flatten() {
            state.apply(write).ok();
        }
    }
    bucket.0.lock().unwrap().is_faulty = false;
    let mut last = task(&bucket, &[pairs, &[("flush.size", "1")]].concat()).await;
    last.put(&records(committed..100)).await.unwrap();
    assert_eq!(committable(&mut last, 100).await, 100);
    let late = std::mem::take(&mut bucket.0.lock().unwrap().late);
    late.into_iter().for_each(|write| drop(bucket.0.lock().unwrap().apply(write)));
    let lines: String = bucket.files().into_iter().map(|file| file.1).collect();
    lines
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap()["n"].as_i64().unwrap())
        .collect()
}

#[tokio::test]
async fn each_record_is_written_once_whatever_fails() {
    let by_clock =
        [("partitioner.class", "TimeBased"), ("partition.duration.ms", "1000"), ("path.format", "mm/ss")];
    let settings: [&[_]; 4] = [
        &[("flush.size", "7")],
        &[
            ("flush.size", "50"),
            ("partitioner.class", "Field"),
            ("partition.field.name", "kind"),
            ("klamm.buffer.bytes", "6500"),
        ],
        &[("flush.size", "50"), ("rotate.schedule.interval.ms", "1000")],
        &[&by_clock[..], &[("flush.size", "11"), ("rotate.interval.ms", "1500")]].concat(),
    ];
    for (seed, pairs) in (0..200).zip(settings.iter().cycle()) {
        let mut written = run_with_faults(seed, pairs).await;
        written.sort_unstable();
        assert_eq!(written, (0..100).collect::<Vec<_>>(), "seed {seed}");
    }
}

#[tokio::test]
async fn objects_have_confluents_names() {
    let time = |class| {
        [("partitioner.class", class), ("timestamp.extractor", "Record"), ("timezone", "Asia/Kolkata")]
    };
    let cases: [(&[_], _); 6] = [
        (&[], "topics/t/partition=0/t+0+0000000005.json"),
        (&[("topics.dir", ""), ("compression.type", "gzip")], "t/partition=0/t+0+0000000005.json.gz"),
        (&time("DailyPartitioner"), "topics/t/year=2027/month=01/day=01/t+0+0000000005.json"),
        (&time("HourlyPartitioner"), "topics/t/year=2027/month=01/day=01/hour=05/t+0+0000000005.json"),
        (
            &[("partitioner.class", "FieldPartitioner"), ("partition.field.name", "kind,n")],
            "topics/t/kind=%2F..%2F..%2Fx%0A/n=5/t+0+0000000005.json",
        ),
        (&[("file.delim", "-"), ("filename.offset.zero.pad.width", "0")], "topics/t/partition=0/t-0-5.json"),
    ];
    for (pairs, name) in cases {
        let bucket = Arc::default();
        task(&bucket, pairs).await.put(&[event(5, "/../../x\n")]).await.unwrap();
        assert_eq!(bucket.files()[0].0, name);
    }
}

#[tokio::test]
async fn another_schema_begins_an_object_unless_it_is_projected() {
    let versioned = |offset, version: i32| {
        let field =
            |n| Field { name: format!("f{n}"), schema: Schema::of(Kind::Int32).optional(true).shared() };
        let schema =
            Schema { version: Some(version), ..Schema::of(Kind::Struct((0..version).map(field).collect())) }
                .shared();
        let values = (0..version).map(Value::Int32).collect();
        record(offset, Data::new(&schema, Value::Struct(Struct { schema: schema.clone(), values })))
    };
    let (old, new, filled) = ("{\"f0\":0}\n", "{\"f0\":0,\"f1\":1}\n", "{\"f0\":0,\"f1\":null}\n");
    for (compatibility, expected) in [
        ("NONE", vec![old.to_owned(), new.to_owned(), old.to_owned()]),
        ("BACKWARD", vec![old.to_owned(), [new, filled].concat()]),
        ("FORWARD", vec![old.repeat(3)]),
    ] {
        let bucket = Arc::default();
        let pairs = [
            ("flush.size", "9"),
            ("schema.compatibility", compatibility),
            ("rotate.schedule.interval.ms", "10"),
        ];
        let mut task = task(&bucket, &pairs).await;
        task.put(&[versioned(0, 1), versioned(1, 2), versioned(2, 1)]).await.unwrap();
        bucket.0.lock().unwrap().now = 10;
        task.put(&[]).await.unwrap();
        assert_eq!(bucket.files().into_iter().map(|file| file.1).collect::<Vec<_>>(), expected);
    }
}

#[tokio::test]
async fn a_record_that_has_failed_a_task_is_not_skipped_by_the_next() {
    let (bucket, records) = (Arc::default(), [record(0, Data::default()), event(1, "a"), event(2, "a")]);
    for _ in 0..2 {
        let mut task = task(&bucket, &[]).await;
        assert_eq!(task.put(&records).await.unwrap()[0].index, 0);
        task.close(&[partition()]).await.unwrap();
        assert_eq!(committable(&mut task, 3).await, 1);
    }
    assert_eq!(bucket.files(), []);
}

#[tokio::test]
async fn a_topic_that_was_created_again_replaces_nothing() {
    let bucket = Arc::default();
    task(&bucket, &[]).await.put(&[event(0, "a")]).await.unwrap();
    let refused = unopened(&bucket, &[]).open(&logs("other")).await;
    assert!(matches!(refused, Err(Error::Restart(cause)) if cause.contains("earlier topic")));
}

#[tokio::test]
async fn a_restore_forks_the_plan_of_the_topic_that_it_replaces() {
    let log = |generation: i64, end: Option<i64>| -> Logs {
        let original = LogId::clone(&logs("id")[&partition()].id);
        let id = LogId { topic: generation.to_string(), generation: Some(generation), ..original.clone() };
        let ancestors = Vec::from_iter(end.map(|end| (original, end)));
        [(partition(), Log { id: id.into(), ancestors, leader_epoch: 0 })].into()
    };

    // The replaced topic is a restore to a later time, one to an earlier time, or a recreated topic.
    for (first, second, new_objects) in [(Some(2), 1, 2), (Some(1), 2, 2), (None, 2, 3)] {
        let bucket = Arc::default();
        for (logs, value) in [(log(7, first), "old"), (log(8, Some(second)), "new")] {
            let mut task = unopened(&bucket, &[]);
            task.open(&logs).await.unwrap();
            task.put(&[0, 1, 2].map(|offset| event(offset, value))).await.unwrap();
        }

        let files = bucket.files();
        let count = |value| files.iter().filter(|file| file.1.contains(value)).count();
        assert_eq!((count("old"), count("new")), (3, new_objects));
        assert!(unopened(&bucket, &[]).open(&log(7, first)).await.is_err());
    }
}

#[tokio::test]
async fn the_records_after_a_fork_replace_nothing() {
    let bucket = Arc::default();
    task(&bucket, &[]).await.put(&[0, 1, 2].map(|offset| event(offset, "old"))).await.unwrap();
    let at = |offset| Bookmark { log: logs("id")[&partition()].id.clone(), offset, leader_epoch: Some(3) };
    let starts = |gap| [(partition(), Start { at: at(1), gap: Some(gap) })].into();

    let mut forked = unopened(&bucket, &[]);
    assert_eq!(forked.open(&logs("id")).await.unwrap()[&partition()], Stored::End(at(3)));
    assert!(matches!(forked.resume(&starts(Gap::Rewound { from: 3 })).await, Err(Error::Fatal(_))));
    forked.resume(&starts(Gap::Forked { from: 3 })).await.unwrap();
    forked.put(&[event(0, "old"), event(1, "new")]).await.unwrap();
    task(&bucket, &[]).await.put(&[1, 2, 3].map(|offset| event(offset, "new"))).await.unwrap();

    let files = bucket.files();
    let names = |kind| {
        let own = files.iter().filter(|file| file.1.contains(kind));
        Vec::from_iter(own.map(|file| file.0.rsplit("+000000000").next().unwrap()))
    };
    assert_eq!(names("old"), ["0.json", "1.json", "2.json"]);
    assert_eq!(names("new"), ["1.fork1.json", "2.fork1.json", "3.json"]);
}

#[tokio::test]
async fn the_records_of_a_finished_plan_are_not_held() {
    let bucket = Arc::default();
    let records = [0, 1, 2].map(|offset| event(offset, "a"));
    task(&bucket, &[("flush.size", "3")]).await.put(&records).await.unwrap();

    let mut repeating = task(&bucket, &[]).await;
    repeating.put(&records[..2]).await.unwrap();
    assert_eq!(committable(&mut repeating, 2).await, 2);
}

#[tokio::test]
async fn a_stored_plan_is_followed_also_after_a_change_of_the_format() {
    let plan = r#"{"topic_id":"id","end":4,"runs":[[1,0],[2,1],[3,0]],
        "files":[{"stem":"a","extensions":[".json"]},{"stem":"b","extensions":[".avro"]}]}"#;
    let objects = [("topics/_klamm/c/t+0.plan", plan), ("b.avro", "old")]
        .map(|(key, text)| (key.to_owned(), text.into()));
    let bucket = Arc::new(Memory(Mutex::new(State { objects: objects.into(), ..State::default() })));
    task(&bucket, &[]).await.put(&[0, 1, 2, 3].map(|offset| event(offset, ""))).await.unwrap();
    let a = "{\"n\":1,\"kind\":\"\"}\n{\"n\":3,\"kind\":\"\"}\n";
    assert_eq!(
        bucket.files(),
        [("a.json", a), ("b.avro", "old")].map(|(key, text)| (key.to_owned(), text.to_owned()))
    );
}

//! The requests of a commit, the time that it waits for them, and the bytes that it copies.

use super::*;
use crate::upkeep::Upkeep;
use klamm_connect_commits::COLD_VERSIONS;
use std::ops::Range;
use tokio::time::Instant;

const LATENCY_MS: u64 = 40;

/// The requests, and those of them that followed one another.
type Cost = [u64; 2];

/// No version expires, and only the first commit sweeps.
fn far_table(format: &str, mode: &str) -> (Arc<Memory>, Arc<Config>) {
    let memory = Arc::new(Memory::default());
    memory.inner().latency_ms = Some(LATENCY_MS);

    let mut config = config(&memory, format, mode.trim_end_matches(" with vectors"));
    let settings = Arc::make_mut(&mut config);
    settings.retention_ms = Some(3_600_000);
    settings.deletion_vectors = mode.ends_with("vectors");
    (memory, config)
}

async fn measure<T>(memory: &Memory, work: impl Future<Output = T>) -> Cost {
    let before = memory.inner().requests;
    let began = Instant::now();
    work.await;

    [memory.inner().requests - before, began.elapsed().as_millis() as u64 / LATENCY_MS]
}

async fn write(writer: &mut Writer, keys: Range<u64>, value: impl Fn(u64) -> String) {
    for key in keys {
        let (value, key) = (value(key), key.to_string());
        let offset = writer.progress.offsets[&0];
        let envelope = Envelope { offset, key: Some(key.as_bytes()), ..Envelope::default() };
        push(writer, &envelope, Some(value.as_bytes())).await.unwrap();
    }
    writer.commit().await.unwrap();
}

/// A commit with a row for each partition, the start of a task, and a sweep that finds a file for each.
async fn costs(format: &str, mode: &str, partitions: u64) -> [Cost; 3] {
    let (memory, config) = far_table(format, mode);
    let value = |key| format!(r#"{{"region":"r{}"}}"#, key % partitions);
    let mut writer = open(&config).await.unwrap();
    write(&mut writer, 0..3 * partitions, value).await;

    let commit = measure(&memory, write(&mut writer, 0..partitions, value)).await;
    let start = measure(&memory, async { open(&config).await.unwrap() }).await;

    let table = &writer.table.format;
    let orphan = |_| (format!("tables/t/{}{}.parquet", table.folder(), table.mark().new_uuid()), "".into());
    let orphans: BTreeMap<_, _> = (0..partitions).map(orphan).collect();
    memory.inner().objects.extend(orphans.clone());
    writer.table.upkeep = Upkeep::new(config.retention_ms, config.erasure_ms);
    let sweep = measure(&memory, write(&mut writer, 0..0, value)).await;

    assert!(orphans.keys().all(|key| !memory.inner().objects.contains_key(key)));
    let first = if mode == "append" { 0 } else { partitions };
    assert_eq!(stored_offsets(&config, "t").await, Vec::from_iter(first as i64..4 * partitions as i64));
    [commit, start, sweep]
}

fn is_within(found: Cost, known: Cost) -> bool {
    (0..2).all(|part| 5 * found[part] < 6 * known[part])
}

#[tokio::test(start_paused = true)]
async fn the_requests_for_many_partitions_are_few_and_overlap() {
    let mut failures = Vec::new();
    for (format, mode, known) in [
        ("Iceberg", "upsert", [[211, 17], [315, 23], [116, 16]]),
        ("Iceberg", "append", [[109, 13], [14, 12], [115, 16]]),
        ("Delta", "upsert", [[304, 16], [210, 15], [109, 13]]),
        ("Delta", "upsert with vectors", [[105, 9], [310, 19], [109, 13]]),
        ("Delta", "append", [[104, 8], [10, 8], [107, 11]]),
        ("Hudi", "append", [[509, 29], [10, 9], [110, 14]]),
    ] {
        let few = costs(format, mode, 10).await;
        let many = costs(format, mode, 100).await;

        println!("{format}, {mode}: {few:?} for 10 partitions, {many:?} for 100");
        let is_linear =
            many.as_flattened().iter().zip(few.as_flattened()).all(|(many, few)| *many <= 12 * few);
        if !is_linear || !(0..3).all(|phase| is_within(many[phase], known[phase])) {
            failures.push(format!("{format}, {mode}: {few:?} for 10 partitions, {many:?} for 100"));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[tokio::test(start_paused = true)]
async fn the_partitions_are_merged_side_by_side() {
    let (memory, config) = far_table("Iceberg", "upsert");
    let value = |key| format!(r#"{{"region":"r{}"}}"#, key % 20);
    let mut writer = open(&config).await.unwrap();
    for commit in 0..7 {
        write(&mut writer, 20 * commit..20 * (commit + 1), value).await;
    }

    let cost = measure(&memory, write(&mut writer, 140..160, value)).await;
    assert_eq!(writer.table.state().files.len(), 20);
    println!("{cost:?}");
    assert!(is_within(cost, [226, 26]), "{cost:?}");
}

/// A thousand letters, which a file stores in about 500 bytes.
fn wide_value(key: u64) -> String {
    let mut chance = memory::Inner::default();
    chance.seed = key;
    let words: Vec<String> = (0..140).map(|_| format!("{:07x}", chance.below(1 << 28))).collect();
    format!(r#"{{"region":"north","text":"{}"}}"#, words.concat())
}

async fn written_bytes(memory: &Memory, writer: &mut Writer, keys: Range<u64>) -> usize {
    memory.inner().written_bytes = 0;
    write(writer, keys, wide_value).await;
    memory.inner().written_bytes
}

#[tokio::test(start_paused = true)]
async fn updates_of_recent_rows_cost_the_same_in_a_larger_delta_table() {
    const ROWS: u64 = 2200;
    let (memory, config) = far_table("Delta", "upsert");
    let mut writer = open(&config).await.unwrap();

    let mut costs = Vec::new();
    for commit in 1..=8 {
        write(&mut writer, (commit - 1) * ROWS..commit * ROWS, wide_value).await;
        costs.push(written_bytes(&memory, &mut writer, commit * ROWS - 10..commit * ROWS).await);
    }
    assert!(costs.iter().all(|bytes| 5 * bytes < 6 * costs[0]), "{costs:?}");

    // The files that no longer change become a large one.
    for _ in 0..COLD_VERSIONS {
        write(&mut writer, 0..0, wide_value).await;
    }
    let state = writer.table.state();
    assert!(state.files.iter().any(|file| file.rows > 7 * ROWS), "{:?}", state.files);
    assert_eq!(state.rows(), 8 * ROWS);
}

#[tokio::test(start_paused = true)]
async fn a_copy_separates_the_changed_rows_from_the_others() {
    const ROWS: u64 = 16_000;
    for format in ["Delta", "Iceberg"] {
        let (memory, mut config) = far_table(format, "upsert");
        Arc::make_mut(&mut config).position_deletes = false;
        let mut writer = open(&config).await.unwrap();
        let whole = written_bytes(&memory, &mut writer, 0..ROWS).await;

        let newest = written_bytes(&memory, &mut writer, ROWS - 10..ROWS).await;
        let first = written_bytes(&memory, &mut writer, 5000..5010).await;
        let second = written_bytes(&memory, &mut writer, 4900..4910).await;
        assert!(
            3 * newest < whole && 2 * first > whole && 6 * second < whole,
            "{:?}",
            [whole, newest, first, second]
        );

        // The index has the new places, from memory and from the files.
        write(&mut writer, 4000..4001, wide_value).await;
        write(&mut open(&config).await.unwrap(), 9000..9001, wide_value).await;
        let replaced = [4000..4001, 4900..4910, 5000..5010, 9000..9001, 15_990..16_000];
        let wanted = (0..16_032).filter(|offset| replaced.iter().all(|keys| !keys.contains(offset)));
        assert_eq!(stored_offsets(&config, "t").await, Vec::from_iter(wanted), "{format}");
    }
}

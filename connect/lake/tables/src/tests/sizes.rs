//! The bytes that commits write. `KLAMM_TABLE_SIZES=1` and `--nocapture` give the figures of the manual.

use super::*;

fn is_full() -> bool {
    std::env::var_os("KLAMM_TABLE_SIZES").is_some()
}

/// No version expires.
async fn writer(format: &str, mode: &str, deletion_vectors: bool) -> (Arc<Memory>, Writer) {
    let memory = Arc::new(Memory::default());
    let mut config = config(&memory, format, mode);
    let settings = Arc::make_mut(&mut config);
    settings.terms.clear();
    settings.retention_ms = Some(3_600_000);
    settings.deletion_vectors = deletion_vectors;

    (memory, open(&config).await.unwrap())
}

fn take_written(memory: &Memory) -> usize {
    std::mem::take(&mut memory.inner().written_bytes)
}

#[tokio::test(start_paused = true)]
async fn the_history_does_not_repeat_the_offsets_of_all_partitions() {
    for (format, commits) in [("Iceberg", 360), ("Delta", 1000), ("Hudi", 1000)] {
        let (memory, mut writer) = writer(format, "append", false).await;
        writer.progress.follow_topic("AAAAAAAAAAAAAAAAAAAAAA");
        (0..100).for_each(|partition| writer.progress.continue_at(partition, 1_000_000, Some(3)));

        for commit in 1..=if is_full() { commits } else { 20 } {
            add(&mut writer, r#"{"id":1}"#).await;
            writer.commit().await.unwrap();

            if commit % 10 == 0 {
                let mean = take_written(&memory) / 10;
                println!("{format}: {mean} bytes for each commit up to number {commit}");
                let snapshots = if format == "Iceberg" { 750 * commit } else { 0 };
                assert!(mean < 50_000 + snapshots, "{format}: {mean}");
            }
        }
    }
}

async fn bytes_of_updates(format: &str, deletion_vectors: bool) -> usize {
    let keys = if is_full() { 100_000 } else { 3000 };
    let (memory, mut writer) = writer(format, "upsert", deletion_vectors).await;

    for offset in 0..keys + 160 {
        let chance = memory.inner().below(1 << 30).cast_signed();
        let key = format!("key-{}", if offset < keys { offset } else { chance % keys });
        let envelope = Envelope { offset, key: Some(key.as_bytes()), ..Envelope::default() };
        let value = format!(r#"{{"balance":{chance},"name":"{:x}"}}"#, chance * chance);
        push(&mut writer, &envelope, Some(value.as_bytes())).await.unwrap();

        if offset + 1 >= keys && (offset + 1) % 20 == 0 {
            writer.commit().await.unwrap();
        }
        if offset + 1 == keys {
            take_written(&memory);
        }
    }
    assert_eq!(writer.table.state().rows(), keys.cast_unsigned());
    take_written(&memory)
}

#[tokio::test(start_paused = true)]
async fn deletion_vectors_make_updates_as_cheap_as_in_iceberg() {
    let iceberg = bytes_of_updates("Iceberg", false).await;
    let vectors = bytes_of_updates("Delta", true).await;
    let copies = bytes_of_updates("Delta", false).await;

    println!("8 commits of 20 updates: Iceberg {iceberg}, Delta with vectors {vectors}, without {copies}");
    assert!(vectors <= 2 * iceberg && 2 * iceberg < copies);
}

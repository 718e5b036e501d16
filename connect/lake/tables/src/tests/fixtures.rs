//! Tables that an earlier version has written. `KLAMM_NEW_FIXTURES=1` writes those that are missing.

use super::*;
use std::{fs, path::Path};

/// The objects of a fixture are in one file: each has a line with its size and key, and then its bytes.
async fn check(format: &str, mode: &str) {
    let path =
        Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("fixtures/{}-1.objects", format.to_lowercase()));
    let memory = Arc::new(Memory::default());
    let config = config(&memory, format, mode);
    if std::env::var_os("KLAMM_NEW_FIXTURES").is_some() && !path.exists() {
        let mut writer = open(&config).await.unwrap();
        commit_until(&mut writer, 6).await.unwrap();
        commit_until(&mut writer, 17).await.unwrap();
        let objects = std::mem::take(&mut memory.inner().objects);
        let entries = objects
            .iter()
            .map(|(key, bytes)| [format!("{} {key}\n", bytes.len()).as_bytes(), bytes].concat());
        fs::write(&path, entries.collect::<Vec<_>>().concat()).unwrap();
    }
    let mut rest = bytes::Bytes::from(fs::read(path).unwrap());
    while let Some(end) = rest.iter().position(|byte| *byte == b'\n') {
        let line = rest.split_to(end + 1);
        let (size, key) = str::from_utf8(&line).unwrap().trim_end().split_once(' ').unwrap();
        memory.inner().objects.insert(key.to_owned(), rest.split_to(size.parse().unwrap()));
    }
    assert_eq!(stored(&config).await, expected(&config, 17));
    let mut writer = open(&config).await.unwrap();
    let old = writer.table.state().files.clone();
    for end in (18..=60).step_by(3) {
        commit_until(&mut writer, end).await.unwrap();
    }
    assert_eq!(stored(&config).await, expected(&config, 60));

    // These files lack the mark of their table, and still go when they are replaced.
    let is_gone = |key: &str| !memory.inner().objects.contains_key(&format!("tables/t/{key}"));
    assert!(old.iter().any(|file| is_gone(&file.key)), "{format}");
}

#[tokio::test(start_paused = true)]
async fn stored_tables_are_continued() {
    check("Iceberg", "upsert").await;
    check("Delta", "upsert").await;
    check("Hudi", "append").await;
}

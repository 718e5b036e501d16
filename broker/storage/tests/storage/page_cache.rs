//! Reads that are not in the page cache. The log returns the range, and the caller loads it outside of the log
//! thread.

use crate::common::{memory::MemoryDisk, *};
use klamm_storage::{Limit, LogDir};
use klamm_types::{FileSlice, Offset};
use klamm_world::{Disk, World};
use std::{path::Path, sync::Arc};

fn length(slice: Option<FileSlice>) -> u32 {
    slice.map_or(0, |slice| slice.length)
}

#[tokio::test]
async fn uncached_range_returns_what_to_load() {
    let (disk, folder) = (MemoryDisk::default(), Path::new("/data"));
    let world = World { disk: Arc::new(disk.clone()), ..klamm_world::real::world() };
    disk.create_directory(folder).expect("made");
    format(&disk, folder);
    let dir = LogDir::open(Arc::clone(&world.disk), folder).expect("formatted");
    let config = klamm_storage::LogConfig { segment_bytes: 4 << 20, ..small_segments() };
    let mut log = dir.create_log(&name(0), topic(), Arc::new(config), now(0)).expect("created");
    for _ in 0..1200 {
        append(&mut log, batch(1, 4000, 0)).expect("appended");
    }
    flush(&mut log);
    assert_eq!(length(log.uncached_range(Offset(500), 1 << 20).expect("works")), 0, "it was just written");

    disk.forget();
    assert_eq!(
        length(log.uncached_range(Offset(1199), 1 << 20).expect("works")),
        0,
        "the log remembers the last batches"
    );
    let index = log.uncached_range(Offset(500), 1 << 20).expect("works").expect("nothing is cached");
    assert!(index.length < 64 << 10, "{} bytes are too many for an index of 1,000 batches", index.length);
    world.warm([index]).await;
    let near = log.uncached_range(Offset(500), 1 << 20).expect("works").expect("the records are not cached");
    assert_eq!(near.length, 1 << 20);
    world.warm([near]).await;
    assert_eq!(length(log.uncached_range(Offset(500), 1 << 20).expect("works")), 0);
    let read = log.read(Offset(500), Limit::End, 1 << 20, true).expect("in range").records.expect("records");
    assert!(read.file.is_cached(read.position, 900 << 10), "the loaded range is the one that is read");
    assert_eq!(
        length(log.uncached_range(Offset(5000), 1).expect("works")),
        0,
        "the read itself reports that"
    );
}

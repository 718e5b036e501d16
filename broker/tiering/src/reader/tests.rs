use super::*;
use crate::{
    READ_AHEAD_BLOCKS,
    store::memory::{self, Memory, ROUND_TRIP},
};
use futures::future::join_all;
use klamm_archive::{Content, ObjectBuilder, ObjectName};
use klamm_records::{BatchBuilder, Compression};
use klamm_types::{LeaderEpoch, PartitionIndex, TopicId, Uuid};
use tokio::time::{Instant, sleep};

const CACHE_BYTES: usize = 64 << 20;

#[derive(Clone, Copy)]
struct Shape {
    objects: i64,
    /// In each object, with one record each.
    batches: i64,
    record_bytes: usize,
}

const LARGE: Shape = Shape { objects: 4, batches: 32, record_bytes: 500_000 };

/// Returns a reader for each of some equal partitions.
fn upload(partitions: i32, shape: Shape) -> (Arc<Memory>, Vec<Reader>) {
    let (memory, store) = memory::open();
    let id = |index| TopicIdPartition { topic: TopicId(Uuid([1; 16])), partition: PartitionIndex(index) };
    let ids: Vec<_> = (0..partitions).map(id).collect();

    let mut head = Head::empty(Offset(0), Offset(0));
    for number in 0..shape.objects {
        let mut content = Content::new(head.end);
        for _ in 0..shape.batches {
            let mut batch = BatchBuilder::new(content.end, Compression::None);
            batch.push(Wall(1), None, Some(&vec![0; shape.record_bytes]), &[]);
            assert!(content.add(batch.build().bytes(), &[], Offset(i64::MAX)));
        }
        let name = ObjectName::Records(LeaderEpoch(0), number as u64);
        let mut object = ObjectBuilder::new(name, 1 << 20);
        head.append(object.add(content, Bytes::new(), Wall(1)), &Default::default());
        let bytes = Bytes::from(object.finish().concat());
        memory.state.lock().objects.extend(ids.iter().map(|id| (name.key(*id), bytes.clone())));
    }
    memory.state.lock().objects.extend(ids.iter().map(|id| (names::head(*id), head.encode())));

    let cache = Cache::new(store.world.clone(), CACHE_BYTES);
    let store = Arc::new(store);
    let reader = |id| Reader { id, store: Arc::clone(&store), source: None, cache: Arc::clone(&cache) };
    (memory, ids.into_iter().map(reader).collect())
}

/// Reads the first records one by one, and returns their size.
async fn consume(reader: &Reader, records: i64, pause: Duration) -> usize {
    let end = reader.head().await.unwrap().end;
    let mut bytes = 0;
    for offset in (0..records).map(Offset) {
        let selection = reader.read(offset..end, 1).await.unwrap();
        assert_eq!(selection.next, offset.plus(1));
        bytes += selection.records.len();

        reader.read_ahead(selection.next..end, READ_AHEAD_BLOCKS);
        sleep(pause).await;
    }
    bytes
}

#[tokio::test(start_paused = true)]
async fn readers_of_different_speeds_download_each_block_once() {
    let (memory, readers) = upload(8, LARGE);
    let consumers = readers.iter().zip([300, 100, 2000, 100, 10, 100, 50, 500]).zip(0..);
    let consumers = consumers.map(async |((reader, pause_ms), position)| {
        sleep(Duration::from_secs(2 * position)).await;
        consume(reader, 128, Duration::from_millis(pause_ms)).await
    });

    let read: usize = join_all(consumers).await.into_iter().sum();
    let sent = memory.state.lock().sent_bytes;
    assert!(sent < read + read / 20, "{sent} bytes for {read}");
}

#[tokio::test(start_paused = true)]
async fn a_look_at_one_record_loads_little_and_a_long_read_waits_little() {
    let (memory, readers) = upload(2, LARGE);
    consume(&readers[0], 1, Duration::from_secs(1)).await;
    assert!(memory.state.lock().sent_bytes < 3 << 20);

    let began = Instant::now();
    consume(&readers[1], 128, Duration::ZERO).await;
    assert!(began.elapsed() < 16 * ROUND_TRIP, "{:?} for 64 blocks", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn the_objects_of_a_slow_partition_are_loaded_side_by_side() {
    for (record_bytes, gets_per_object) in [(500, 1), (70_000, 2)] {
        let (memory, readers) = upload(1, Shape { objects: 288, batches: 1, record_bytes });
        let began = Instant::now();
        consume(&readers[0], 288, Duration::ZERO).await;

        assert_eq!(memory.state.lock().calls, 1 + 288 * gets_per_object);
        assert!(began.elapsed() < 25 * ROUND_TRIP, "{:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_small_object_is_refused_until_it_is_mended() {
    let (memory, readers) = upload(1, Shape { objects: 1, batches: 1, record_bytes: 500 });
    let key = ObjectName::Records(LeaderEpoch(0), 0).key(readers[0].id);
    let whole = memory.state.lock().objects[&key].clone();
    let mut flipped = whole.to_vec();
    flipped[100] ^= 1;

    for damaged in [whole.slice(..100), flipped.into()] {
        memory.state.lock().objects.insert(key.clone(), damaged);
        let result = readers[0].read(Offset(0)..Offset(1), 1).await;
        assert!(matches!(result, Err(BucketError::Damaged { .. })), "{result:?}");
        sleep(Duration::from_secs(1)).await;
    }
    memory.state.lock().objects.insert(key, whole);
    assert!(consume(&readers[0], 1, Duration::ZERO).await > 500);
}

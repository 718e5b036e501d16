use super::*;
use crate::{
    READ_AHEAD_BLOCKS,
    budget::{Budget, NO_DEADLINE, Purpose},
    download::Download,
    store::memory::{self, Fault, Memory, ROUND_TRIP},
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

    let cache = Cache::new(store.world.clone(), CACHE_BYTES, Budget::new(store.world.clone(), 16 << 20, 0));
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

#[tokio::test(start_paused = true)]
async fn a_consumer_of_a_far_store_gets_many_times_the_rate_of_a_request() {
    let (memory, readers) = upload(2, Shape { objects: 10, ..LARGE });
    memory.make_far(1);
    let time_of = async |reader, records| {
        let began = Instant::now();
        consume(reader, records, Duration::ZERO).await;
        began.elapsed()
    };

    let whole = time_of(&readers[0], 320).await;
    assert_eq!(memory.state.lock().calls, 1 + 10 + 160);
    let first_half = time_of(&readers[1], 160).await;
    assert!(80e6 / (whole - first_half).as_secs_f64() > 500e6, "{whole:?}, {first_half:?}");
}

/// Objects and rates are smaller by this factor than the real ones, so the times are the same.
const SCALE: usize = 64;
const SCALED: Shape = Shape { objects: 100, batches: 4, record_bytes: (4 << 20) / SCALE - 200 };
const SCALED_OBJECT_BYTES: usize = (16 << 20) / SCALE;

async fn start_download(reader: &Reader, budget: &Arc<Budget>, is_retry: bool) -> Download {
    let account = budget.account(Purpose::Download, is_retry);
    Download::new(reader.clone(), reader.head().await.unwrap(), account, NO_DEADLINE)
}

/// Returns the offset that it has reached, and its error.
async fn read_from(download: &mut Download, mut next: Offset) -> (Offset, Option<BucketError>) {
    while next < download.head.end {
        let selection = match download.read(next..download.head.end).await {
            Ok(selection) => selection,
            Err(error) => return (next, Some(error)),
        };
        for batch in klamm_records::Batches::new(selection.records) {
            assert_eq!(batch.unwrap().header().base_offset, next);
            next = next.plus(1);
        }
    }
    (next, None)
}

#[tokio::test(start_paused = true)]
async fn downloads_take_one_request_for_each_object_and_few_waits() {
    for (partitions, objects, millis_max) in [(1, 24, 590), (1, 240, 2750), (10, 24, 2750), (100, 24, 24_000)]
    {
        let (memory, readers) = upload(partitions, Shape { objects, ..SCALED });
        memory.make_far(SCALE);
        let budget = Budget::new(readers[0].store.world.clone(), SCALED_OBJECT_BYTES, usize::MAX);

        let began = Instant::now();
        let downloads = readers.iter().map(async |reader| {
            let (end, error) = read_from(&mut start_download(reader, &budget, false).await, Offset(0)).await;
            assert_eq!(end.0, 4 * objects, "{error:?}");
        });
        join_all(downloads).await;

        assert_eq!(memory.state.lock().calls as i64, i64::from(partitions) * (1 + objects));
        assert!(began.elapsed().as_millis() <= millis_max, "{partitions} partitions: {:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_download_that_nobody_reads_stays_within_the_budget_and_gives_it_back() {
    let (memory, readers) = upload(1, SCALED);
    let budget = Budget::new(readers[0].store.world.clone(), SCALED_OBJECT_BYTES, 0);

    for _ in 0..2 {
        let mut download = start_download(&readers[0], &budget, false).await;
        memory.state.lock().sent_bytes = 0;
        download.read(Offset(0)..Offset(400)).await.unwrap();
        sleep(Duration::from_secs(60)).await;

        // the object that was read, four shared ones, and one of the reserve
        assert_eq!(memory.state.lock().sent_bytes.div_ceil(SCALED_OBJECT_BYTES), 6);
    }
}

#[tokio::test(start_paused = true)]
async fn a_download_ends_before_a_lost_object_and_its_retry_costs_one_request() {
    let (memory, readers) = upload(1, SCALED);
    let budget = Budget::new(readers[0].store.world.clone(), SCALED_OBJECT_BYTES, usize::MAX);
    let key = ObjectName::Records(LeaderEpoch(0), 7).key(readers[0].id);
    let whole = memory.state.lock().objects.remove(&key).unwrap();
    let attempt = async |from, is_retry| {
        sleep(Duration::from_secs(1)).await;
        memory.state.lock().calls = 0;
        read_from(&mut start_download(&readers[0], &budget, is_retry).await, Offset(from)).await
    };

    readers[0].head().await.unwrap();
    memory.state.lock().faults.extend([Fault::Busy, Fault::Hang, Fault::Busy]);
    assert!(matches!(attempt(0, false).await, (Offset(28), Some(BucketError::Missing(_)))));
    assert!(matches!(attempt(28, true).await, (Offset(28), Some(BucketError::Missing(_)))));
    assert_eq!(memory.state.lock().calls, 1);

    let mut flipped = whole.to_vec();
    flipped[100] ^= 1;
    memory.state.lock().objects.insert(key.clone(), flipped.into());
    assert!(matches!(attempt(0, false).await, (Offset(28), Some(BucketError::Damaged { .. }))));

    memory.state.lock().objects.insert(key, whole);
    assert!(matches!(attempt(28, true).await, (Offset(400), None)));
}

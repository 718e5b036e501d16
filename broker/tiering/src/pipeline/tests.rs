use super::*;
use crate::{
    budget::{Budget, NO_DEADLINE, Purpose},
    error::BucketError,
    store::{
        Store,
        memory::{self, Fault, Memory},
    },
};
use futures::future::join_all;
use klamm_types::{Bytes, Mutant};
use klamm_world::When;
use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// Objects and rates are smaller by this factor than the real ones, so the times are the same.
const SCALE: usize = 64;

struct Broker {
    memory: Arc<Memory>,
    store: Store,
    budget: Arc<Budget>,
    object: Bytes,
    under_way: AtomicUsize,
    most_under_way: AtomicUsize,
}

impl Broker {
    fn with_memory_for(objects: usize) -> Self {
        Self::new(objects, SCALE)
    }

    fn new(objects: usize, scale: usize) -> Self {
        let object = Bytes::from(vec![0; (16 << 20) / scale]);
        let (memory, store) = memory::open();
        memory.make_far(scale);
        let budget = Budget::new(store.world.clone(), object.len(), objects * object.len());
        Self { memory, store, budget, object, under_way: 0.into(), most_under_way: 0.into() }
    }

    /// Returns the numbers of the objects that count.
    async fn upload(&self, account: Account, objects: usize, until: Mono) -> (Vec<usize>, Result<()>) {
        let mut puts = Pipeline::new(account, until);
        for number in 0..objects {
            let Some(mut room) = puts.room(self.object.len()).await else { break };
            puts.push(async move {
                self.most_under_way.fetch_max(self.under_way.fetch_add(1, Relaxed) + 1, Relaxed);
                let key = number.to_string();
                let result = room.time(self.store.put(&key, vec![self.object.clone()], When::Always)).await;
                self.memory.state.lock().objects.entry(key).and_modify(|copy| *copy = Bytes::new());

                self.under_way.fetch_sub(1, Relaxed);
                result.map(|_| number)
            });
        }
        puts.finish().await
    }

    async fn time_upload(&self, purpose: Purpose, objects: usize) -> Duration {
        let began = Instant::now();
        let (stored, result) = self.upload(self.budget.account(purpose, false), objects, NO_DEADLINE).await;
        assert!(stored.into_iter().eq(0..objects), "{result:?}");
        began.elapsed()
    }
}

#[tokio::test(start_paused = true)]
async fn uploads_take_one_request_for_each_object_and_few_waits() {
    for (partitions, objects, millis_max) in [(1, 24, 540), (1, 240, 2700), (10, 24, 2700), (100, 24, 24_000)]
    {
        let broker = Broker::with_memory_for(32);
        let times = join_all((0..partitions).map(|_| broker.time_upload(Purpose::Upload, objects))).await;

        assert_eq!(broker.memory.state.lock().calls, partitions * objects);
        assert!(times.iter().all(|time| time.as_millis() <= millis_max), "{times:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn all_transfers_together_stay_within_the_budget() {
    for (wanted, granted) in [(0, 11), (16, 16), (1000, 32)] {
        let broker = Broker::with_memory_for(wanted);
        let purposes = [Purpose::Journal, Purpose::Upload, Purpose::Download, Purpose::Copy];
        join_all(purposes.repeat(4).into_iter().map(|purpose| broker.time_upload(purpose, 20))).await;

        assert_eq!(broker.most_under_way.load(Relaxed), granted);
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_objects_before_a_failure_count() {
    let stored_with = async |mutant| {
        Mutant::enable(mutant);
        let broker = Broker::with_memory_for(32);
        let first = broker.upload(broker.budget.account(Purpose::Upload, false), 100, NO_DEADLINE);
        let hang = async {
            sleep(Duration::from_millis(300)).await;
            broker.memory.state.lock().faults.push_back(Fault::Hang);
        };
        let ((stored, result), ()) = tokio::join!(first, hang);

        assert!(matches!(result, Err(BucketError::Unavailable(_))));
        assert_eq!(broker.memory.state.lock().objects.len(), 13 + UNCONFIRMED_OBJECTS_MAX - 1);
        stored
    };

    let stored = stored_with(None).await;
    assert!(stored.iter().copied().eq(0..stored.len()) && stored.len() == 13, "{stored:?}");
    if cfg!(debug_assertions) {
        assert_ne!(stored_with(Some(mutants::CountObjectsAfterFailure)).await, stored);
    }
}

#[tokio::test(start_paused = true)]
async fn a_retry_sends_one_request_until_that_succeeds() {
    let broker = Broker::with_memory_for(32);
    let retry = || broker.upload(broker.budget.account(Purpose::Upload, true), 20, NO_DEADLINE);

    broker.memory.state.lock().faults.push_back(Fault::Hang);
    assert!(retry().await.0.is_empty());
    assert_eq!(broker.memory.state.lock().calls, 1);

    let began = Instant::now();
    assert_eq!(retry().await.0.len(), 20);
    assert!(began.elapsed() < Duration::from_secs(1));
}

#[tokio::test(start_paused = true)]
async fn no_object_but_the_first_begins_after_the_deadline() {
    let broker = Broker::with_memory_for(0);
    let upload = |until| broker.upload(broker.budget.account(Purpose::Upload, false), 100, until);

    assert_eq!(upload(Mono(0).plus(Duration::from_millis(300))).await.0.len(), 10);
    assert_eq!(upload(Mono(0)).await.0, [0]);
}

#[tokio::test(start_paused = true)]
async fn transfers_that_hang_delay_no_other_purpose() {
    for (hanging, other) in [(Purpose::Copy, Purpose::Upload), (Purpose::Upload, Purpose::Journal)] {
        let broker = Broker::with_memory_for(32);
        broker.memory.state.lock().faults.extend([Fault::Hang; 14]);
        let stuck = (0..20).map(|_| broker.upload(broker.budget.account(hanging, false), 100, NO_DEADLINE));
        let quiet = async {
            sleep(Duration::from_secs(1)).await;
            broker.time_upload(other, 1).await
        };

        tokio::select! {
            _ = join_all(stuck) => unreachable!("they wait for ten seconds"),
            time = quiet => assert!(time < Duration::from_millis(250), "{time:?}"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn many_copies_leave_an_upload_its_share() {
    let broker = Broker::with_memory_for(32);
    let copies = join_all((0..16).map(|_| broker.time_upload(Purpose::Copy, 30)));
    let (_, time) = tokio::join!(copies, broker.time_upload(Purpose::Upload, 100));

    assert!(time < Duration::from_millis(2500), "{time:?}");
}

/// One object alone takes a second on this link, and 27 s beside all that the budget has memory for.
#[tokio::test(start_paused = true)]
async fn a_busy_partition_leaves_the_journal_room_on_a_slow_link() {
    let broker = Broker::new(32, 1);
    broker.memory.state.lock().bytes_per_second = Some(16 << 20);
    let journals = async {
        sleep(Duration::from_secs(15)).await;
        let mut slowest = Duration::ZERO;
        for _ in 0..6 {
            slowest = slowest.max(broker.time_upload(Purpose::Journal, 1).await);
        }
        slowest
    };

    let (busy, slowest) = tokio::join!(broker.time_upload(Purpose::Upload, 60), journals);
    assert!(slowest < Duration::from_secs(10), "{slowest:?}");
    assert!(busy < Duration::from_secs(75), "{busy:?}");
}

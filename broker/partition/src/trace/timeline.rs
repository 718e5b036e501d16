//! The times at which the batches of one request pass from stage to stage.

use klamm_trace::Stage;
use klamm_types::{Mono, Now, Wall};
use klamm_world::Clock;
use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

/// The default of `delivery.timeout.ms`. An older timestamp is the time of some event, and not that of the send.
const CLIENT_MAX: Duration = Duration::from_secs(120);

/// The events of a batch on its log thread.
#[derive(Clone, Copy, Debug)]
pub enum Milestone {
    WriteStart,
    WriteEnd,
    /// The leader reads for an in-sync follower that lacks the batch. The last such read delivers it to the slowest follower.
    FollowerRead,
    /// The batch is acknowledged or refused.
    Completion,
}

#[derive(Default)]
struct Milestones {
    write_start: OnceLock<Mono>,
    write_end: OnceLock<Mono>,
    last_read: AtomicU64,
    completion: OnceLock<Mono>,
}

pub struct Timeline {
    clock: Arc<dyn Clock>,
    /// The time of the request's first byte.
    pub start: Now,
    last_byte: Mono,
    batches: Vec<Milestones>,
}

impl Timeline {
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>, first_byte: Mono, last_byte: Mono, batches: usize) -> Self {
        let now = clock.now();
        let wall = Wall(now.wall.0 - now.mono.since(first_byte).as_millis() as i64);
        let batches = (0..batches).map(|_| Milestones::default()).collect();
        Self { clock, start: Now { mono: first_byte, wall }, last_byte, batches }
    }

    pub fn mark(&self, slot: usize, milestone: Milestone) {
        let (batch, now) = (&self.batches[slot], self.clock.now().mono);
        let time = match milestone {
            _ if batch.completion.get().is_some() => return,
            Milestone::FollowerRead => return batch.last_read.store(now.0, Relaxed),
            Milestone::WriteStart => &batch.write_start,
            Milestone::WriteEnd => &batch.write_end,
            Milestone::Completion => &batch.completion,
        };
        time.get_or_init(|| now);
    }

    /// The duration of each stage of a batch that is answered now. `created` is the timestamp of its first record.
    #[must_use]
    pub fn durations(&self, slot: usize, created: Wall) -> [Duration; Stage::ALL.len()] {
        let (batch, answer) = (&self.batches[slot], self.clock.now().mono);
        // A batch that has failed spent the rest of its time in the stage that it did not finish.
        let completion = *batch.completion.get().unwrap_or(&answer);
        let write_end = *batch.write_end.get().unwrap_or(&completion);
        let write_start = *batch.write_start.get().unwrap_or(&write_end);
        let last_read = Mono(batch.last_read.load(Relaxed)).max(write_end);
        let age = Duration::from_millis(self.start.wall.0.saturating_sub(created.0).max(0) as u64);
        [
            if age <= CLIENT_MAX { age } else { Duration::ZERO },
            self.last_byte.since(self.start.mono),
            write_start.since(self.last_byte),
            write_end.since(write_start),
            last_read.since(write_end),
            completion.since(last_read),
            answer.since(completion),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::{Milestone::*, *};
    use klamm_world::BoxFuture;

    struct ManualClock(AtomicU64);

    impl Clock for ManualClock {
        fn now(&self) -> Now {
            let millis = self.0.load(Relaxed);
            Now { mono: Mono(millis * 1_000_000), wall: Wall(millis as i64) }
        }

        fn sleep_until(&self, _: Mono) -> BoxFuture<'static, ()> {
            Box::pin(std::future::pending())
        }
    }

    /// The request arrives from 10 to 12 ms, and is answered at 100 ms.
    fn check(created: i64, milestones: &[(Milestone, u64)], expected: [u64; 7]) {
        let clock = Arc::new(ManualClock(12.into()));
        let timeline = Timeline::new(clock.clone(), Mono(10_000_000), Mono(12_000_000), 1);
        for (milestone, millis) in milestones {
            clock.0.store(*millis, Relaxed);
            timeline.mark(0, *milestone);
        }
        clock.0.store(100, Relaxed);
        assert_eq!(timeline.durations(0, Wall(created)), expected.map(Duration::from_millis));
    }

    #[test]
    fn each_wait_belongs_to_one_stage() {
        let (start, end) = ((WriteStart, 15), (WriteEnd, 19));
        check(
            9,
            &[start, end, (FollowerRead, 20), (FollowerRead, 24), (Completion, 30)],
            [1, 2, 3, 4, 5, 6, 70],
        );
        check(9, &[start, end, (Completion, 30), (FollowerRead, 40)], [1, 2, 3, 4, 0, 11, 70]);
        check(9, &[start, end], [1, 2, 3, 4, 0, 81, 0]);
    }

    #[test]
    fn implausible_timestamps_are_ignored() {
        for created in [11, -200_000, i64::MIN, i64::MAX] {
            check(created, &[(Completion, 30)], [0, 2, 18, 0, 0, 0, 70]);
        }
    }
}

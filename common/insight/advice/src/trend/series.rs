//! The lag of a group over time, and its direction.

use super::{LAG_MIN, WAIT_MIN, WAIT_OF_WARNING};
use klamm_evidence::{LagSample, Pace};
use std::{collections::VecDeque, time::Duration};

/// The least distance between the points of each tier. They cover two minutes, half an hour and five hours.
const SPACINGS: [Duration; 3] = [Duration::from_secs(4), Duration::from_secs(60), Duration::from_secs(600)];
const TIER_POINTS: usize = 32;

const SHORT_WINDOW: Duration = Duration::from_secs(120);

/// It shows a deficit that is too small for the short window.
const LONG_WINDOW: Duration = Duration::from_secs(1200);

/// The default of `auto.commit.interval.ms`.
const COMMIT_INTERVAL: Duration = Duration::from_secs(5);

/// The direction comes from the two totals. Unlike the lag, they do not jump with a rewind or a new subscription.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Point {
    pub millis: u64,
    pub lag: Option<i64>,
    pub produced: i64,
    pub consumed: i64,
}

impl Point {
    fn at(&self) -> Duration {
        Duration::from_millis(self.millis)
    }

    fn deficit(&self) -> i64 {
        self.produced - self.consumed
    }
}

/// The partitions that a group reads now.
pub(super) struct Workload {
    /// The time from which it has had consumers.
    pub since: Duration,
    pub lag: i64,
    pub wait: Duration,
    pub commit_pause: Duration,
    /// The pause that lasts now. The next commit may cover all records that have arrived in it.
    pub idle: Duration,
}

/// A point that leaves one tier moves to the next, unless that has one nearby.
#[derive(Debug, Default)]
pub(super) struct Series([VecDeque<Point>; SPACINGS.len()]);

impl Series {
    pub const HEAP_BYTES_MAX: usize = SPACINGS.len() * TIER_POINTS * size_of::<Point>();

    pub fn push(&mut self, mut point: Point) {
        for (tier, spacing) in self.0.iter_mut().zip(SPACINGS) {
            if tier.back().is_some_and(|last| point.at() - last.at() < spacing) {
                return;
            }

            let oldest = if tier.len() == TIER_POINTS { tier.pop_front() } else { None };
            tier.push_back(point);

            let Some(oldest) = oldest else { return };
            point = oldest;
        }
    }

    /// Oldest first.
    fn points(&self) -> impl Iterator<Item = &Point> {
        self.0.iter().rev().flatten()
    }

    pub fn samples(&self, now: Duration) -> Vec<LagSample> {
        let mut previous = None;
        let sample = |point: &Point| LagSample {
            age: now.saturating_sub(point.at()),
            lag: point.lag,
            consumed: previous.replace(point.consumed).map_or(0, |before| point.consumed - before),
        };
        self.points().map(sample).collect()
    }

    pub fn pace(&self, workload: &Workload) -> Pace {
        if workload.lag < LAG_MIN {
            return Pace::KeepingUp;
        }

        let since = workload.since.as_millis() as u64;
        let points: Vec<Point> = self.points().filter(|point| point.millis >= since).copied().collect();
        let [.., _, last] = points[..] else { return Pace::Unknown };
        let window = |length: Duration| {
            let first = points.partition_point(|point| last.at() - point.at() > length);
            &points[first.min(points.len() - 2)..]
        };

        // A group that keeps up also has a lag between two commits. A backlog is older than that, or much larger.
        let recent = window(SHORT_WINDOW.max(2 * workload.commit_pause));
        let length = last.at() - recent[0].at();
        let consumed = last.consumed - recent[0].consumed;
        let has_backlog = workload.wait >= WAIT_MIN.min(length) + workload.commit_pause
            || consumed > 0
                && takes_at_least(WAIT_OF_WARNING + workload.commit_pause, workload.lag, consumed, length);

        match catching_up(recent, workload) {
            Some(pace) if has_backlog => pace,
            Some(_) => Pace::KeepingUp,
            None => falling_behind(window(SHORT_WINDOW), workload)
                .or_else(|| falling_behind(window(LONG_WINDOW), workload))
                .unwrap_or(if has_backlog { Pace::Behind } else { Pace::KeepingUp }),
        }
    }
}

/// Returns the change of the backlog, or 0 if the records that arrive between two commits explain it.
fn growth(from: &Point, to: &Point, workload: &Workload) -> i64 {
    let share = (COMMIT_INTERVAL + workload.commit_pause).div_duration_f64(to.at() - from.at());
    let noise = ((to.produced - from.produced) as f64 * share) as i64;
    let change = to.deficit() - from.deficit();

    if change.abs() > noise.max(LAG_MIN) { change } else { 0 }
}

/// Measures from the peak, so that the burst that has caused a backlog does not hide the recovery.
fn catching_up(points: &[Point], workload: &Workload) -> Option<Pace> {
    let (last, earlier) = points.split_last()?;
    let peak = earlier.iter().max_by_key(|point| point.deficit())?;
    let gained = Some(-growth(peak, last, workload)).filter(|gained| *gained > 0)?;

    let seconds = (last.at() - peak.at()).as_secs_f64() * workload.lag as f64 / gained as f64;
    Some(Pace::CatchingUp { time_left: Duration::from_secs(seconds.ceil() as u64) })
}

/// The backlog must grow in both halves of the window, which one burst cannot cause.
fn falling_behind(points: &[Point], workload: &Workload) -> Option<Pace> {
    let first = points.first()?;
    let last = points.last()?;
    let window = last.at() - first.at();
    let middle = points[1..points.len() - 1].iter().find(|point| point.at() >= first.at() + window / 2);

    let grows = |from: &Point, to: &Point| to.consumed > from.consumed && growth(from, to, workload) > 0;
    let is_growing = middle.map_or(grows(first, last), |middle| grows(first, middle) && grows(middle, last));

    let produced = last.produced - first.produced;
    let consumed = last.consumed - first.consumed;
    let pause = workload.commit_pause.max(workload.idle);
    let is_late = takes_at_least(WAIT_MIN + pause, workload.lag, produced, window);
    (is_growing && is_late).then_some(Pace::FallingBehind { window, produced, consumed, lag: workload.lag })
}

/// Returns true if `lag` records take at least `time`, at a rate of `records` in each `window`.
pub(super) fn takes_at_least(time: Duration, lag: i64, records: i64, window: Duration) -> bool {
    lag as f64 >= records as f64 * time.div_duration_f64(window)
}

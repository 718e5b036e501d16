//! Merges the partitions of a topic into one page of records, ordered by time.
//!
//! The next page continues at one offset for each partition, so a page must hold an unbroken run of each. Producers
//! set the timestamps, and they need not rise with the offsets. The time that orders a record is therefore the
//! greatest one of its partition so far. That time never falls with the offset, so the first records in this order
//! are a prefix of each partition, and the last ones a suffix.
//!
//! The newest records are read in windows that move towards the start, and each window is read forwards. The times in
//! an older window are capped at the first one of the newer window, which keeps the rule across windows.

use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    time: i64,
    pub offset: i64,
    pub partition: i32,
}

#[derive(Clone, Copy)]
struct Times {
    cap: i64,
    first: Option<i64>,
    last: i64,
}

const UNREAD: Times = Times { cap: i64::MAX, first: None, last: i64::MIN };

pub struct Top<R> {
    size: usize,
    keeps_newest: bool,
    rows: BTreeMap<Place, R>,
    times: BTreeMap<i32, Times>,
}

impl<R> Top<R> {
    pub fn new(size: usize, keeps_newest: bool) -> Self {
        Self { size, keeps_newest, rows: BTreeMap::new(), times: BTreeMap::new() }
    }

    /// Takes the next record of a partition's window, and returns its place if it belongs on the page so far.
    pub fn offer(&mut self, partition: i32, offset: i64, timestamp: i64) -> Option<Place> {
        let times = self.times.entry(partition).or_insert(UNREAD);
        times.last = times.last.max(timestamp).min(times.cap);
        times.first.get_or_insert(times.last);
        Some(Place { time: times.last, offset, partition }).filter(|place| self.admits(place))
    }

    pub fn insert(&mut self, place: Place, row: R) {
        self.rows.insert(place, row);
        if self.rows.len() > self.size {
            let _ = if self.keeps_newest { self.rows.pop_first() } else { self.rows.pop_last() };
        }
    }

    /// Begins a window that ends before the offset `end`. Returns false if none of its records can reach the page.
    pub fn open_window(&mut self, partition: i32, end: i64) -> bool {
        let times = self.times.entry(partition).or_insert(UNREAD);
        *times = Times { cap: times.first.unwrap_or(times.cap), ..UNREAD };
        let best = Place { time: times.cap, offset: end - 1, partition };
        self.admits(&best)
    }

    fn admits(&self, place: &Place) -> bool {
        self.rows.len() < self.size
            || match self.keeps_newest {
                true => self.rows.first_key_value().is_some_and(|(worst, _)| place > worst),
                false => self.rows.last_key_value().is_some_and(|(worst, _)| place < worst),
            }
    }

    /// Returns the rows in the order of the page.
    pub fn into_rows(self) -> Vec<(Place, R)> {
        if self.keeps_newest {
            self.rows.into_iter().rev().collect()
        } else {
            self.rows.into_iter().collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Pages through three partitions with unordered timestamps, and expects each record once.
    fn check(keeps_newest: bool, seed: i64) {
        const END: i64 = 20;
        let timestamp = |partition: i32, offset: i64| (offset * seed + i64::from(partition) * 7).pow(2) % 23;
        let (mut cursor, mut seen) = ([if keeps_newest { END } else { 0 }; 3], Vec::new());
        for _ in 0..12 {
            let mut top = Top::new(5, keeps_newest);
            for partition in 0..3 {
                let read = |top: &mut Top<()>, offsets: std::ops::Range<i64>| {
                    for offset in offsets {
                        if let Some(place) = top.offer(partition, offset, timestamp(partition, offset)) {
                            top.insert(place, ());
                        }
                    }
                };
                let mut at = cursor[partition as usize];
                while keeps_newest && at > 0 && top.open_window(partition, at) {
                    read(&mut top, (at - 3).max(0)..at);
                    at -= 3;
                }
                if !keeps_newest {
                    read(&mut top, at..END);
                }
            }
            for (place, ()) in top.into_rows() {
                cursor[place.partition as usize] = place.offset + i64::from(!keeps_newest);
                seen.push((place.partition, place.offset));
            }
        }
        seen.sort_unstable();
        let all: Vec<_> = (0..3).flat_map(|partition| (0..END).map(move |at| (partition, at))).collect();
        assert_eq!(seen, all, "newest: {keeps_newest}, seed {seed}");
    }

    #[test]
    fn pages_show_each_record_once() {
        (0..23).for_each(|seed| [true, false].into_iter().for_each(|newest| check(newest, seed)));
    }
}

//! The rows behind the cursor among which another can still commit (docs/internals/polling.md).

use super::cursor::{Cursor, Mode};
use klamm_connect_api::Position;
use std::{
    collections::{BTreeSet, HashMap},
    fmt::Write,
};

/// An overlap with more rows is full. The limit keeps an offset below the size of a record.
pub const MOST_ROWS: usize = 10_000;

/// The entry of an offset: the floor, the rows and the cursor, as `time,id,print,repetitions`. The time and the id are
/// differences to the item before.
const ENTRY: &str = "klamm_overlap";

/// A time and an id, in the order of a scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place(pub i64, pub i128);

impl Place {
    pub const FIRST: Self = Self(i64::MIN, i128::MIN);

    pub fn of(mode: Mode, cursor: Cursor) -> Self {
        match cursor {
            Cursor { time: Some(time), id: None } if mode == Mode::Timestamp => Self::after(time),
            Cursor { time, id } => Self(time.unwrap_or(i64::MIN), id.unwrap_or(i128::MIN)),
        }
    }

    /// Behind all rows of this time.
    pub fn after(time: i64) -> Self {
        Self(time, i128::MAX)
    }

    pub fn cursor(self) -> Cursor {
        let id = Some(self.1).filter(|id| ![i128::MIN, i128::MAX].contains(id));
        Cursor { time: Some(self.0).filter(|time| *time != i64::MIN), id }
    }
}

/// The number tells the rows of one place apart. It is 0 where the place does.
pub type RowKey = (Place, u32);

/// Gives the rows of one statement their keys.
#[derive(Default)]
pub struct RowKeys {
    place: Option<Place>,
    counts: HashMap<u32, u32>,
    /// The keys of the last row's place so far.
    pub count: usize,
}

impl RowKeys {
    /// Equal rows with a print get different keys.
    pub fn next(&mut self, place: Place, print: Option<u32>) -> RowKey {
        if self.place.replace(place) != Some(place) {
            self.counts.clear();
            self.count = 0;
        }

        self.count = if print.is_some() { self.count + 1 } else { 1 };
        let Some(print) = print.filter(|_| !self.is_exhausted()) else { return (place, 0) };

        let equals = self.counts.entry(print).or_default();
        *equals += 1;
        (place, print.wrapping_add(*equals))
    }

    /// The place has more rows than an overlap remembers.
    pub fn is_exhausted(&self) -> bool {
        self.count > MOST_ROWS + 1
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Overlap {
    mode: Mode,
    /// No poll looks at the rows up to here again.
    pub floor: Place,
    pub cursor: Cursor,
    /// The rows above the floor that have been sent.
    sent: BTreeSet<RowKey>,
}

impl Overlap {
    pub fn at(mode: Mode, cursor: Cursor) -> Self {
        Self { mode, floor: Place::of(mode, cursor), cursor, sent: BTreeSet::new() }
    }

    /// An entry that ends at another cursor is from before somebody has edited the offset.
    pub fn of_offset(mode: Mode, cursor: Cursor, offset: Option<&Position>) -> Self {
        let empty = Self::at(mode, cursor);
        match offset.and_then(|offset| decode(offset.get(ENTRY)?.as_str()?)).as_deref() {
            Some([(floor, _), sent @ .., (end, _)]) if *end == empty.end() => {
                Self { floor: *floor, sent: sent.iter().copied().collect(), ..empty }
            }
            _ => empty,
        }
    }

    pub fn write(&self, offset: &mut Position) {
        if self.is_empty() {
            return;
        }

        let sent = self.sent.range(..=(self.end(), u32::MAX)).copied();
        let mut last = Place(0, 0);
        let steps =
            [(self.floor, 0)].into_iter().chain(sent).chain([(self.end(), 0)]).map(|(place, print)| {
                let from = std::mem::replace(&mut last, place);
                (place.0.wrapping_sub(from.0), place.1.wrapping_sub(from.1), print)
            });

        let mut text = String::new();
        for run in steps.collect::<Vec<_>>().chunk_by(PartialEq::eq) {
            let (time, id, print) = run[0];
            write!(text, "{time},{id},{print},{} ", run.len()).expect("a string takes any text");
        }
        offset.insert(ENTRY.to_owned(), text.trim_end().into());
    }

    /// The place of the cursor.
    pub fn end(&self) -> Place {
        Place::of(self.mode, self.cursor)
    }

    pub fn is_empty(&self) -> bool {
        self.floor >= self.end()
    }

    pub fn len(&self) -> usize {
        self.sent.len()
    }

    /// The floor that would leave [`MOST_ROWS`], if there are more.
    pub fn excess(&self) -> Option<Place> {
        self.sent.iter().nth(self.sent.len().checked_sub(MOST_ROWS + 1)?).map(|(place, _)| *place)
    }

    /// A poll lets it grow beyond [`MOST_ROWS`] for a while, so that it need not raise the floor for each row.
    pub fn is_overfull(&self) -> bool {
        self.sent.len() > MOST_ROWS + MOST_ROWS / 10
    }

    /// The place has so many rows that not all are remembered. None of them counts as late.
    pub fn is_saturated(&self, place: Place) -> bool {
        self.sent.len() > MOST_ROWS && self.has_sent_as_many(place, usize::MAX)
    }

    /// MySQL sorts `2020-02-00` among the times, but such a row has no place.
    pub fn is_below(&self, place: Place) -> bool {
        place <= self.floor || (self.mode.has_time() && place.0 == i64::MIN)
    }

    pub fn has_sent(&self, key: RowKey) -> bool {
        self.is_below(key.0) || self.sent.contains(&key)
    }

    /// True if so many rows of a place have been sent, or more than an overlap remembers.
    pub fn has_sent_as_many(&self, place: Place, count: usize) -> bool {
        let mut sent = self.sent.range((place, 0)..=(place, u32::MAX));
        self.is_below(place) || sent.nth(count.min(MOST_ROWS + 1) - 1).is_some()
    }

    pub fn add(&mut self, key: RowKey) {
        // No row fits between two consecutive ids, and a counter begins at 1.
        let follows =
            |floor: Place, id: i128| floor.1.checked_add(1) == Some(id) || (floor == Place::FIRST && id == 1);

        self.sent.extend((!self.is_below(key.0)).then_some(key));
        while self.mode == Mode::Incrementing
            && let Some(&(first, _)) = self.sent.first().filter(|(first, _)| follows(self.floor, first.1))
        {
            self.raise(first);
        }
    }

    pub fn raise(&mut self, floor: Place) {
        debug_assert!(self.floor <= floor, "rows below the floor would be sent again");

        self.floor = floor;
        while self.sent.first().is_some_and(|(place, _)| *place <= floor) {
            self.sent.pop_first();
        }
    }

    /// The rows after `cursor` count as new.
    pub fn rewind(&mut self, cursor: Cursor) {
        self.cursor = cursor;

        let end = self.end();
        self.floor = self.floor.min(end);
        self.sent.retain(|(place, _)| *place <= end);
    }
}

fn decode(text: &str) -> Option<Vec<RowKey>> {
    let mut keys = Vec::new();
    let mut place = Place(0, 0);

    for run in text.split(' ') {
        let [time, id, print, count] = run.split(',').collect::<Vec<_>>()[..] else { return None };
        let count =
            count.parse().ok().filter(|count| *count <= (10 * MOST_ROWS).saturating_sub(keys.len()))?;

        for _ in 0..count {
            place = Place(place.0.wrapping_add(time.parse().ok()?), place.1.wrapping_add(id.parse().ok()?));
            keys.push((place, print.parse().ok()?));
        }
    }
    Some(keys)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored(overlap: &Overlap) -> Position {
        let mut offset = Position::new();
        overlap.write(&mut offset);
        offset
    }

    /// Ids commit in any order, and each poll is that of a new task.
    #[test]
    fn each_id_is_sent_once_and_consecutive_ones_leave_no_overlap() {
        let mode = Mode::Incrementing;
        for step in [1, 3, 7, 50, 100] {
            let mut overlap = Overlap::at(mode, Cursor::default());
            let mut committed = BTreeSet::new();

            for id in (1..101).map(|number| number * step % 101) {
                committed.insert(id);
                let key = |id: &i128| (Place(i64::MIN, *id), 0);
                assert_eq!(Vec::from_iter(committed.iter().filter(|id| !overlap.has_sent(key(id)))), [&id]);

                overlap.cursor.id = committed.last().copied();
                overlap.add(key(&id));
                overlap = Overlap::of_offset(mode, overlap.cursor, Some(&stored(&overlap)));
            }
            assert_eq!(stored(&overlap), Position::new());
        }
    }

    #[test]
    fn equal_rows_are_counted_and_an_edited_offset_has_no_overlap() {
        let mode = Mode::Timestamp;
        let at = |time| Cursor { time: Some(time), id: None };
        let mut overlap = Overlap::at(mode, Cursor::default());
        let mut keys = RowKeys::default();
        for time in [-5, 7, 7] {
            overlap.add(keys.next(Place::after(time), Some(u32::MAX)));
            overlap.cursor = at(time);
        }
        assert!(overlap.has_sent_as_many(Place::after(7), 2));
        assert!(!overlap.has_sent(keys.next(Place::after(7), Some(u32::MAX))));

        let offset = stored(&overlap);
        assert_eq!(Overlap::of_offset(mode, at(7), Some(&offset)), overlap);
        assert_eq!(Overlap::of_offset(mode, at(9), Some(&offset)), Overlap::at(mode, at(9)));
    }
}

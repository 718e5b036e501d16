//! Chooses how many rows a comparison hashes or reads next. It narrows a range that differs down to a few rows, and
//! hashes next to nothing if all rows differ, as they do if the two ends print a type differently.

use klamm_connect_api::ranges::KeyRange;

const HASHED_MAX: usize = 10_240;
const NARROWING: usize = 8;
const ROWS_MIN: usize = 160;
const READ_MAX: usize = 40_960;

pub struct Stride {
    pub hashed: usize,
    /// The rest of the last range that has differed.
    suspect: usize,
    read: usize,
}

impl Default for Stride {
    fn default() -> Self {
        Self { hashed: ROWS_MIN, suspect: 0, read: ROWS_MIN }
    }
}

impl Stride {
    pub fn pass_equal(&mut self) {
        self.read = ROWS_MIN;
        self.suspect = self.suspect.saturating_sub(self.hashed);
        if self.suspect == 0 {
            self.hashed = HASHED_MAX.min(self.hashed * NARROWING);
        }
    }

    /// Takes a range that differs. Returns the number of rows to read, or 0 if a part of it is to be hashed first.
    pub fn narrow(&mut self, rows: usize) -> usize {
        if rows > ROWS_MIN {
            self.suspect = rows;
            self.hashed = ROWS_MIN.max(self.hashed / NARROWING);
            return 0;
        }

        (self.hashed, self.suspect) = (ROWS_MIN, 0);
        let next = READ_MAX.min(self.read * 4);
        std::mem::replace(&mut self.read, next)
    }
}

/// Returns all other keys.
pub fn ranges_between(equal_ranges: &[KeyRange]) -> Vec<KeyRange> {
    let mut ranges = Vec::new();
    let mut after = None;
    for equal in equal_ranges {
        if equal.after != after {
            assert!(equal.after.is_some(), "only the first range begins with the table");
            ranges.push(KeyRange { after, last: equal.after.clone() });
        }
        after = equal.last.clone();
    }

    let has_rest = after.is_some() || equal_ranges.is_empty();
    ranges.extend(has_rest.then_some(KeyRange { after, last: None }));
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the numbers of hashed and of read rows among a million.
    fn cost(has_wrong: impl Fn(std::ops::Range<usize>) -> bool) -> (usize, usize) {
        let (mut stride, mut at, mut hashed, mut read) = (Stride::default(), 0, 0, 0);
        while at < 1_000_000 {
            let rows = stride.hashed;
            hashed += rows;
            if has_wrong(at..at + rows) {
                let rows = stride.narrow(rows);
                (at, read) = (at + rows, read + rows);
            } else {
                stride.pass_equal();
                at += rows;
            }
        }
        (hashed, read)
    }

    #[test]
    fn each_key_is_hashed_or_scanned() {
        let parse = |text: &str| {
            let bound = |key: &str| Some(key.to_owned()).filter(|key| !key.is_empty());
            let bounds = text.split_whitespace().filter_map(|range| range.split_once(".."));
            Vec::from_iter(bounds.map(|(after, last)| KeyRange { after: bound(after), last: bound(last) }))
        };

        for (equal, others) in
            [("", ".."), ("..", ""), ("..2 2..", ""), ("2..4 4..5 7..8", "..2 5..7 8.."), ("..2 3..", "2..3")]
        {
            assert_eq!(ranges_between(&parse(equal)), parse(others), "{equal}");
        }
    }

    #[test]
    fn the_work_follows_the_differences() {
        let (hashed, read) = cost(|range| [7, 500_000, 987_654].iter().any(|row| range.contains(row)));
        assert!(hashed < 1_050_000 && read == 3 * ROWS_MIN, "{hashed} {read}");
        assert!(cost(|_| true).0 < 10_000);
    }
}

//! Compares a copy with its source while both change.
//!
//! 1. Both ends hash a key range if they can. Otherwise, or if the hashes differ, the copy compares its rows. A row
//!    that differs is only a suspect.
//! 2. Once the source has published what was read, and the sink has committed that, suspects are compared again.
//! 3. One that still differs is wrong, unless the topic has a newer record for it. That record takes its place, and
//!    step 2 is repeated. A polling source skips versions of a row, so it must also still have the same row.
//! 4. The rows that neither the source nor a record since the start has confirmed are extra.

use super::{
    BATCH_ROWS, Doubt, PATIENCE, POLL_INTERVAL, SAMPLE_KEYS, Scope, Site, SourceRows, await_sink, between,
    census::{Census, Surplus},
    offset_of, read_ends, shorten,
    stride::{Stride, ranges_between},
};
use crate::bugs::Bug;
use klamm_connect_api::{
    Depth, Error, Lookup, Offsets, Result, SinkRecord,
    ranges::{KeyFilter, KeyRange},
};
use klamm_connect_client::{Difference, DifferenceKind, Verification, VerifyState};
use klamm_connect_core::evolution::{PATCH_HEADER, escape, text_header};
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::{Instant, sleep};

const SUSPECT_BYTES_MAX: usize = 16 << 20;
const ROUNDS: usize = 2;
/// New rows can push a suspect into a later key range. A deleted one is in none, so the search needs an end.
const REREAD_RANGES_MAX: usize = 8;
/// Further differences are counted without step 2, which would take hours for a column that is wrong in all rows.
const RECHECKED_MAX: u64 = 10_000;

/// By key, each with the record that the copy should have.
pub type Findings = BTreeMap<String, (Difference, SinkRecord)>;

pub struct Comparison<'a> {
    pub site: &'a mut dyn Site,
    pub source: &'a mut dyn SourceRows,
    ignored: &'a [String],
    depth: Depth,
    pub census: Census<'a>,
    /// The ends of the topics before the present suspects were read.
    pub mark: Offsets,
    is_polling: bool,
    /// The start of the key range of each present suspect.
    ranges: BTreeMap<String, Option<String>>,
    cursor: Option<String>,
    pub is_at_end: bool,
    /// `None` if all rows are read, as when an end has been unable to hash.
    stride: Option<Stride>,
    /// The rows to read before the next hash.
    unhashed: usize,
    hashed_key: Option<String>,
    /// Those whose hashes are equal, in their order.
    equal_ranges: Vec<KeyRange>,
    /// The keys whose findings a newer record has narrowed, until a repair takes them.
    pub narrowed: BTreeSet<String>,
    pub report: Verification,
}

/// The `ignored` columns may differ.
pub async fn verify(
    site: &mut dyn Site,
    source: &mut dyn SourceRows,
    scope: &Scope,
    ignored: &[String],
) -> Result<Verification> {
    let mut comparison = Comparison::begin(site, source, scope, ignored, Depth::Exact).await?;
    while !comparison.is_at_end {
        let suspects = comparison.find_suspects().await?;
        comparison.recheck(suspects).await?;
    }

    let surplus = comparison.find_extra_rows().await?;
    if surplus.rows > 0 {
        let mut doubts = comparison.census.doubts(&surplus);
        doubts.extend((comparison.report.rows == 0 && !scope.may_be_empty).then_some(Doubt::EmptyTable));
        comparison.report.reasons =
            doubts.iter().filter(|one| one.is_grave()).map(Doubt::to_string).collect();
    }
    if !scope.is_archive() || surplus.archived < surplus.rows {
        comparison.list_extra_rows(surplus);
    }

    let report = comparison.report;
    let state = if report.differences.is_empty() { VerifyState::Equal } else { VerifyState::Different };
    Ok(Verification { state, ..report })
}

impl<'a> Comparison<'a> {
    pub async fn begin(
        site: &'a mut dyn Site,
        source: &'a mut dyn SourceRows,
        scope: &'a Scope,
        ignored: &'a [String],
        depth: Depth,
    ) -> Result<Self> {
        let mark = read_ends(site).await?;

        Ok(Self {
            site,
            source,
            ignored,
            depth,
            census: Census::new(scope, mark.clone()),
            mark,
            is_polling: scope.doubts.contains(&Doubt::Polling),
            ranges: BTreeMap::new(),
            cursor: None,
            is_at_end: false,
            stride: (!scope.may_lack_claims).then(Stride::default),
            unhashed: 0,
            hashed_key: None,
            equal_ranges: Vec::new(),
            narrowed: BTreeSet::new(),
            report: Verification::default(),
        })
    }

    /// Step 1, until the table ends or the suspects fill their memory.
    pub async fn find_suspects(&mut self) -> Result<Vec<SinkRecord>> {
        self.ranges.clear();
        self.narrowed.clear();
        let mut suspects = Vec::new();
        let mut bytes = 0;

        while !self.is_at_end && bytes < SUSPECT_BYTES_MAX {
            if self.unhashed == 0 {
                self.unhashed = self.compare_hashes().await?;
                continue;
            }

            let page = self.source.read_range(self.cursor.as_deref(), self.unhashed).await?;
            self.report.rows += page.rows.len() as u64;
            self.unhashed = self.unhashed.saturating_sub(page.rows.len());

            for (key, (difference, record)) in self.compare(page.rows, false).await? {
                if self.depth == Depth::Exact && self.report.missing + self.report.changed >= RECHECKED_MAX {
                    self.count(difference);
                } else {
                    bytes += record.record.memory();
                    suspects.push(record);
                    self.ranges.insert(key, self.cursor.clone());
                }
            }
            self.move_to(page.next);
        }
        Ok(suspects)
    }

    /// Passes the next range if it is equal. Returns the number of rows to read before the next hash.
    async fn compare_hashes(&mut self) -> Result<usize> {
        let Some(stride) = &mut self.stride else { return Ok(usize::MAX) };

        let theirs = self.source.hash(self.cursor.as_deref(), stride.hashed).await?;
        let own = match &theirs {
            Some(theirs) => self.site.hash(theirs).await?,
            None => None,
        };
        match theirs.zip(own) {
            None => self.stride = None,
            Some((theirs, own)) if theirs.hash == own => {
                stride.pass_equal();
                self.report.rows += theirs.rows;
                self.hashed_key = Some(theirs.key);
                self.equal_ranges.push(theirs.range);
                self.move_to(theirs.next);
            }
            // Rows that arrive during the hash must not keep a range from being read.
            Some((theirs, _)) => return Ok(stride.narrow(stride.hashed.min(theirs.rows as usize))),
        }
        Ok(0)
    }

    fn move_to(&mut self, next: Option<String>) {
        self.is_at_end = next.is_none();
        self.cursor = next;
    }

    /// Returns the ranges whose rows were read. The others have no extra rows, and their rows are not confirmed.
    pub fn read_ranges(&self) -> Vec<KeyRange> {
        if Bug::SweepHashedRanges.is_active() {
            return vec![KeyRange::default()];
        }

        ranges_between(&self.equal_ranges)
    }

    /// With `takes_all`, it also returns the rows that are equal.
    pub async fn compare(&mut self, records: Vec<SinkRecord>, takes_all: bool) -> Result<Findings> {
        let mut lookups = Vec::with_capacity(records.len());
        for batch in records.chunks(BATCH_ROWS) {
            lookups.extend(self.site.look_up(batch, self.depth).await?);
        }

        let mut differences = Findings::new();
        for (lookup, record) in lookups.into_iter().zip(records) {
            let (key, row, mut columns) = match lookup {
                Lookup::Upsert { key, row, differing, .. } => (key, row, differing),
                Lookup::Unreadable(cause) => {
                    return Err(Error::Fatal(format!("the sink rejects a row: {cause}")));
                }
                _ => {
                    return Err(Error::Fatal(
                        "the sink does not take the source's records as rows".to_owned(),
                    ));
                }
            };
            columns.retain(|column| !self.ignored.iter().any(|name| name.eq_ignore_ascii_case(column)));
            row.iter().for_each(|row| self.census.confirm(row));

            let kind = if row.is_some() { DifferenceKind::Changed } else { DifferenceKind::Missing };
            if row.is_none() || !columns.is_empty() || takes_all {
                differences.insert(key.clone(), (Difference { kind, key, columns }, record));
            }
        }
        self.census.check_memory()?;
        Ok(differences)
    }

    pub async fn recheck(&mut self, mut suspects: Vec<SinkRecord>) -> Result<()> {
        for _ in 0..ROUNDS {
            if suspects.is_empty() {
                break;
            }
            await_changes(self.site, self.source).await?;

            let mut wrong = self.compare(suspects, false).await?;
            suspects = self.excuse_changed(&mut wrong).await?;
            if self.is_polling {
                wrong = self.keep_unchanged(wrong).await?;
            }
            wrong.into_values().for_each(|(difference, _)| self.count(difference));
        }

        self.report.busy += suspects.len() as u64;
        Ok(())
    }

    async fn keep_unchanged(&mut self, mut wrong: Findings) -> Result<Findings> {
        let ranges = BTreeSet::from_iter(wrong.keys().filter_map(|key| self.ranges.get(key).cloned()));
        let count = wrong.len();

        let mut unchanged = Findings::new();
        for range in ranges {
            let mut cursor = range.clone();
            for _ in 0..REREAD_RANGES_MAX {
                let page = self.source.read_range(cursor.as_deref(), usize::MAX).await?;
                for (key, (difference, now)) in self.compare(page.rows, false).await? {
                    if wrong.remove(&key).is_some_and(|(_, then)| then.record.value == now.record.value) {
                        unchanged.insert(key, (difference, now));
                    }
                }

                cursor = page.next;
                if cursor.is_none() || wrong.keys().all(|key| self.ranges.get(key) != Some(&range)) {
                    break;
                }
            }
        }

        self.report.busy += (count - unchanged.len()) as u64;
        Ok(unchanged)
    }

    /// Removes the keys that have had a record since the mark, and returns the last record of those that still exist.
    /// A key stays if all its records leave out a large value that differs. It is then wrong in those columns alone.
    pub async fn excuse_changed(&mut self, wrong: &mut Findings) -> Result<Vec<SinkRecord>> {
        let ends = read_ends(self.site).await?;
        self.site.seek(between(&self.mark, &ends), None);
        let from = std::mem::replace(&mut self.mark, ends);
        if wrong.is_empty() || Bug::BlameChangedRow.is_active() {
            return Ok(Vec::new());
        }

        let mut newer = BTreeMap::new();
        while let Some(batch) = self.site.read().await? {
            let lookups = self.site.look_up(&batch.records, Depth::Keys).await?;
            for (lookup, record) in lookups.into_iter().zip(batch.records) {
                match lookup {
                    Lookup::Upsert { key, unavailable, .. }
                        if wrong.contains_key(&key) || newer.contains_key(&key) =>
                    {
                        match wrong.get_mut(&key).and_then(|finding| narrow(finding, unavailable)) {
                            Some(has_changed) => self.narrowed.extend(has_changed.then_some(key)),
                            None => {
                                wrong.remove(&key);
                                newer.insert(key, Some(record));
                            }
                        }
                    }
                    Lookup::Delete { key, .. } if wrong.contains_key(&key) || newer.contains_key(&key) => {
                        wrong.remove(&key);
                        newer.insert(key, None);
                    }
                    Lookup::Truncate => {
                        return Err(Error::Fatal("the table was truncated meanwhile".to_owned()));
                    }
                    _ => {}
                }
            }
        }

        // A record that nobody has seen may be the newer one.
        let is_unread =
            |(partition, span): (&_, &std::ops::Range<i64>)| span.start > offset_of(&from, partition);
        if self.site.bounds().await?.iter().any(is_unread) {
            return Err(Error::Retriable("records of the topic have expired meanwhile".to_owned()));
        }

        Ok(newer.into_values().flatten().collect())
    }

    /// The wait lets the deletes arrive that the source has had before it was read.
    pub async fn find_extra_rows(&mut self) -> Result<Surplus> {
        let ranges = self.read_ranges();
        if !ranges.is_empty() {
            await_changes(self.site, self.source).await?;
        }
        self.census.filter = self.hashed_key.clone().and_then(|key| KeyFilter::new(key, &ranges));
        let surplus = self.census.sweep(self.site, &ranges, &[]).await?;

        self.report.extra = surplus.rows;
        self.report.foreign = surplus.foreign;
        Ok(surplus)
    }

    pub fn list_extra_rows(&mut self, surplus: Surplus) {
        let extra = |key| Difference { kind: DifferenceKind::Extra, key, columns: Vec::new() };
        self.report.differences.extend(surplus.sample.into_iter().map(extra));
    }

    pub fn count(&mut self, mut difference: Difference) {
        let Verification { missing, changed, differences, .. } = &mut self.report;
        let count = if difference.kind == DifferenceKind::Missing { missing } else { changed };

        *count += 1;
        if *count <= SAMPLE_KEYS as u64 {
            difference.key = shorten(&difference.key);
            difference.columns.truncate(SAMPLE_KEYS);
            differences.push(difference);
        }
    }
}

/// Limits a finding and its record to the columns that a newer record has left out. Returns `None` if no column
/// remains, and otherwise whether that has changed the record.
fn narrow((found, row): &mut (Difference, SinkRecord), mut unavailable: Vec<String>) -> Option<bool> {
    let is_missing = found.kind == DifferenceKind::Missing;
    unavailable
        .retain(|field| is_missing || found.columns.iter().any(|column| column.eq_ignore_ascii_case(field)));
    if unavailable.is_empty() {
        return None;
    }

    let patch = text_header(PATCH_HEADER, unavailable.iter().map(|field| escape(field, "")));
    let has_changed = !row.record.headers.contains(&patch);
    row.record.headers.retain(|header| header.name != PATCH_HEADER);
    row.record.headers.push(patch);

    (found.kind, found.columns) = (DifferenceKind::Changed, unavailable);
    Some(has_changed)
}

/// Returns once the sink has committed each change that the last read of the source has seen.
pub async fn await_changes(site: &mut dyn Site, source: &mut dyn SourceRows) -> Result<()> {
    let began = Instant::now();
    while !source.is_published().await? {
        if began.elapsed() >= PATIENCE {
            return Err(Error::Retriable(
                "the source connector has not caught up with its database".to_owned(),
            ));
        }
        sleep(POLL_INTERVAL).await;
    }
    await_sink(site, 0).await
}

//! Compares a copy with its source while both change.
//!
//! 1. The copy compares each key range of the source. A row that differs is only a suspect.
//! 2. Once the source has published what was read, and the sink has committed that, suspects are compared again.
//! 3. One that still differs is wrong, unless the topic has a newer record for it. That record takes its place, and
//!    step 2 is repeated. A polling source skips versions of a row, so it must also still have the same row.
//! 4. The rows that neither the source nor a record since the start has confirmed are extra.

use super::{
    BATCH_ROWS, Doubt, PATIENCE, POLL_INTERVAL, SAMPLE_KEYS, Scope, Site, SourceRows, await_sink, between,
    census::Census, read_ends, shorten,
};
use crate::bugs::Bug;
use klamm_connect_api::{Depth, Error, Lookup, Offsets, Result, SinkRecord};
use klamm_connect_client::{Difference, DifferenceKind, Verification, VerifyState};
use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
};
use tokio::time::{Instant, sleep};

const SUSPECT_BYTES_MAX: usize = 8 << 20;
const ROUNDS: usize = 2;
/// New rows can push a suspect into a later key range. A deleted one is in none, so the search needs an end.
const REREAD_RANGES_MAX: usize = 8;
/// Further differences are counted without step 2, which would take hours for a column that is wrong in all rows.
const RECHECKED_MAX: u64 = 10_000;

/// By key, each with the record that the copy should have.
type Findings = BTreeMap<String, (Difference, SinkRecord)>;

struct Comparison<'a> {
    site: &'a mut dyn Site,
    source: &'a mut dyn SourceRows,
    ignored: &'a [String],
    census: Census<'a>,
    /// The ends of the topics before the present suspects were read.
    mark: Offsets,
    is_polling: bool,
    is_archive: bool,
    /// The start of the key range of each present suspect.
    ranges: BTreeMap<String, Option<String>>,
    report: Verification,
}

/// The `ignored` columns may differ.
pub async fn verify(
    site: &mut dyn Site,
    source: &mut dyn SourceRows,
    scope: &Scope,
    ignored: &[String],
) -> Result<Verification> {
    let mark = read_ends(site).await?;
    let census = Census::new(scope, mark.clone());
    let mut comparison = Comparison {
        site,
        source,
        ignored,
        census,
        mark,
        is_polling: scope.doubts.contains(&Doubt::Polling),
        is_archive: scope.doubts.iter().any(|doubt| matches!(doubt, Doubt::Archive(_))),
        ranges: BTreeMap::new(),
        report: Verification::default(),
    };

    comparison.compare_table().await?;
    comparison.find_extra_rows().await?;

    let report = comparison.report;
    let state = if report.differences.is_empty() { VerifyState::Equal } else { VerifyState::Different };
    Ok(Verification { state, ..report })
}

impl Comparison<'_> {
    async fn compare_table(&mut self) -> Result<()> {
        let mut suspects = Vec::new();
        let mut bytes = 0;
        let mut cursor: Option<String> = None;

        loop {
            let page = self.source.read_range(cursor.as_deref()).await?;
            self.report.rows += page.rows.len() as u64;
            for (key, (difference, record)) in self.compare(page.rows).await? {
                if self.report.missing + self.report.changed >= RECHECKED_MAX {
                    self.count(difference);
                } else {
                    bytes += record.record.memory();
                    suspects.push(record);
                    self.ranges.insert(key, cursor.clone());
                }
            }

            cursor = page.next;
            if cursor.is_none() {
                return self.recheck(suspects).await;
            }
            if bytes >= SUSPECT_BYTES_MAX {
                self.recheck(take(&mut suspects)).await?;
                bytes = 0;
            }
        }
    }

    async fn compare(&mut self, records: Vec<SinkRecord>) -> Result<Findings> {
        let mut lookups = Vec::with_capacity(records.len());
        for batch in records.chunks(BATCH_ROWS) {
            lookups.extend(self.site.look_up(batch, Depth::Values).await?);
        }

        let mut differences = Findings::new();
        for (lookup, record) in lookups.into_iter().zip(records) {
            let (key, row, mut columns) = match lookup {
                Lookup::Upsert { key, row, differing } => (key, row, differing),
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
            if row.is_none() || !columns.is_empty() {
                differences.insert(key.clone(), (Difference { kind, key, columns }, record));
            }
        }
        self.census.check_memory()?;
        Ok(differences)
    }

    async fn recheck(&mut self, mut suspects: Vec<SinkRecord>) -> Result<()> {
        for _ in 0..ROUNDS {
            if suspects.is_empty() {
                break;
            }
            self.await_changes().await?;

            let mut wrong = self.compare(suspects).await?;
            suspects = self.excuse_changed(&mut wrong).await?;
            if self.is_polling {
                wrong = self.keep_unchanged(wrong).await?;
            }
            wrong.into_values().for_each(|(difference, _)| self.count(difference));
        }

        self.report.busy += suspects.len() as u64;
        self.ranges.clear();
        Ok(())
    }

    async fn keep_unchanged(&mut self, mut wrong: Findings) -> Result<Findings> {
        let ranges = BTreeSet::from_iter(wrong.keys().filter_map(|key| self.ranges.get(key).cloned()));
        let count = wrong.len();

        let mut unchanged = Findings::new();
        for range in ranges {
            let mut cursor = range.clone();
            for _ in 0..REREAD_RANGES_MAX {
                let page = self.source.read_range(cursor.as_deref()).await?;
                for (key, (difference, now)) in self.compare(page.rows).await? {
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
    async fn excuse_changed(&mut self, wrong: &mut Findings) -> Result<Vec<SinkRecord>> {
        let ends = read_ends(self.site).await?;
        self.site.seek(between(&self.mark, &ends));
        self.mark = ends;
        if wrong.is_empty() || Bug::BlameChangedRow.is_active() {
            return Ok(Vec::new());
        }

        let mut newer = BTreeMap::new();
        while let Some(batch) = self.site.read().await? {
            let lookups = self.site.look_up(&batch.records, Depth::Keys).await?;
            for (lookup, record) in lookups.into_iter().zip(batch.records) {
                match lookup {
                    Lookup::Upsert { key, .. } if wrong.contains_key(&key) => {
                        drop(newer.insert(key, Some(record)))
                    }
                    Lookup::Delete { key, .. } if wrong.contains_key(&key) => drop(newer.insert(key, None)),
                    Lookup::Truncate => {
                        return Err(Error::Fatal("the table was truncated meanwhile".to_owned()));
                    }
                    _ => {}
                }
            }
        }

        wrong.retain(|key, _| !newer.contains_key(key));
        Ok(newer.into_values().flatten().collect())
    }

    async fn await_changes(&mut self) -> Result<()> {
        let began = Instant::now();
        while !self.source.is_published().await? {
            if began.elapsed() >= PATIENCE {
                return Err(Error::Retriable(
                    "the source connector has not caught up with its database".to_owned(),
                ));
            }
            sleep(POLL_INTERVAL).await;
        }
        await_sink(self.site, 0).await
    }

    /// The wait lets the deletes arrive that the source has had before it was read.
    async fn find_extra_rows(&mut self) -> Result<()> {
        self.await_changes().await?;
        let surplus = self.census.sweep(self.site, &[]).await?;

        self.report.extra = surplus.rows;
        self.report.foreign = surplus.foreign;
        if surplus.rows > 0 {
            let mut doubts = self.census.doubts(&surplus);
            doubts.extend((self.report.rows == 0).then_some(Doubt::EmptyTable));
            self.report.reasons =
                doubts.iter().filter(|one| one.is_grave()).map(ToString::to_string).collect();
            self.report.warning = doubts
                .iter()
                .find(|one| **one == Doubt::UnknownRows)
                .map(|doubt| format!("check that no application has added the extra rows, because {doubt}"));
        }
        if self.is_archive && surplus.archived == surplus.rows {
            return Ok(());
        }

        let extra = |key| Difference { kind: DifferenceKind::Extra, key, columns: Vec::new() };
        self.report.differences.extend(surplus.sample.into_iter().map(extra));
        Ok(())
    }

    fn count(&mut self, mut difference: Difference) {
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

//! Finds the rows of a copy that no record since a given point has written, while the sink goes on writing.
//!
//! 1. A record that the sink has committed is looked up once. Its row is confirmed, or else a later record has deleted
//!    it, and only a still later one can bring it back.
//! 2. A record that is not committed may get its row at any time, so it is looked up again in each round.
//! 3. The unconfirmed rows of a scan are locked before such a round. Whatever has written one of them was in the topic
//!    by then. So a row that is still unconfirmed has had no record, and cannot get one before it is released.

use super::{
    Author, BATCH_ROWS, Doubt, POLL_INTERVAL, SAMPLE_KEYS, Scope, Site, Spans, await_sink, between,
    fingerprints::Fingerprints, history::History, offset_of, read_ends, shorten,
};
use crate::bugs::Bug;
use klamm_connect_api::{
    ClaimStore, Depth, Error, Lookup, Offsets, Result, RowId, SinkRecord, StoredRow,
    ranges::{KeyFilter, KeyRange},
};
use klamm_connect_core::Value;
use std::collections::BTreeSet;
use tokio::time::sleep;

/// A lock can lose against a writer, as in a deadlock.
const LOCK_ATTEMPTS: u32 = 8;

pub struct Census<'a> {
    scope: &'a Scope,
    from: Offsets,
    /// The committed records before it have been looked up.
    position: Offsets,
    confirmed: Fingerprints,
    /// The keys of committed records that have neither a row nor a later delete.
    missing: Fingerprints,
    has_truncate: bool,
    /// The place of a record whose row is unknown.
    unreadable: Option<String>,
    /// The records that write a row and may be the source's.
    pub upserts: u64,

    /// The other rows are known to be equal, so their history does not matter.
    pub filter: Option<KeyFilter>,
    has_read_history: bool,
    is_shared: bool,
    history: History,
    /// The key hashes of the unconfirmed rows that the source has had.
    claimed: Fingerprints,
    /// The source has a claim, for whatever row.
    has_claims: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stretch {
    History,
    Committed,
    Uncommitted,
}

/// The unconfirmed rows of one scan.
#[derive(Default)]
pub struct Surplus {
    /// Without the foreign ones.
    pub rows: u64,
    pub foreign: u64,
    pub deleted: u64,
    pub sample: Vec<String>,
    /// Those of `rows` whose delete is in the topic.
    pub archived: u64,
    has_unknown: bool,
    has_former: bool,
}

/// The rest of a scan.
pub struct Scan<'a> {
    ranges: &'a [KeyRange],
    cursor: Option<String>,
}

impl<'a> Scan<'a> {
    pub fn new(ranges: &'a [KeyRange]) -> Self {
        Self { ranges, cursor: None }
    }

    pub async fn next(&mut self, site: &mut dyn Site) -> Result<Option<Vec<StoredRow>>> {
        let [range, later @ ..] = self.ranges else { return Ok(None) };
        let page = site.scan(range, self.cursor.as_deref()).await?;

        self.cursor = page.next;
        if self.cursor.is_none() {
            self.ranges = later;
        }
        Ok(Some(page.rows))
    }
}

/// ExtractNewRecordState can rewrite a delete to a row with this mark.
fn is_soft_delete(SinkRecord { record, .. }: &SinkRecord) -> bool {
    matches!(record.value.value.field("__deleted"), Some(Value::String(mark)) if mark == "true")
}

impl<'a> Census<'a> {
    pub fn new(scope: &'a Scope, from: Offsets) -> Self {
        Self {
            scope,
            position: from.clone(),
            from,
            confirmed: Fingerprints::default(),
            missing: Fingerprints::default(),
            has_truncate: false,
            unreadable: None,
            upserts: 0,
            filter: None,
            has_read_history: false,
            is_shared: scope.doubts.contains(&Doubt::OtherWriters),
            history: History::default(),
            claimed: Fingerprints::default(),
            has_claims: false,
        }
    }

    pub fn confirm(&mut self, row: &RowId) {
        self.confirmed.insert(row);
    }

    pub fn check_memory(&self) -> Result<()> {
        self.check_rows(0)
    }

    fn check_rows(&self, further: usize) -> Result<()> {
        let rows = self.confirmed.count() + self.missing.count() + self.claimed.count();
        if rows + self.history.count() + further > self.scope.rows_max {
            let most = self.scope.rows_max;
            return Err(Error::Fatal(format!("the worker's memory limit allows only {most} rows")));
        }
        Ok(())
    }

    /// Fails if a live row may be unconfirmed. It must follow [`Census::follow`].
    pub fn check_complete(&self) -> Result<()> {
        if let Some(place) = &self.unreadable {
            return Err(Error::Fatal(format!("the sink cannot read the record at {place}")));
        }

        // A truncate has no order among the records of other partitions, so it may explain any missing row.
        match self.missing.count() {
            count if count == 0 || self.has_truncate => Ok(()),
            count => {
                Err(Error::Fatal(format!("the copy lacks {count} of the rows that the source has sent")))
            }
        }
    }

    pub fn doubts(&self, surplus: &Surplus) -> Vec<Doubt> {
        let mut doubts = self.scope.doubts.clone();
        if self.is_shared && !doubts.contains(&Doubt::OtherWriters) {
            doubts.push(Doubt::OtherWriters);
        }
        if surplus.has_unknown {
            doubts.push(Doubt::UnknownRows);
            let needs_claims = self.scope.claims != ClaimStore::Needless && !self.scope.is_archive();
            doubts.extend((needs_claims && !self.has_claims).then_some(Doubt::NoClaims));
        }
        doubts.extend(surplus.has_former.then_some(Doubt::FormerWriter));
        doubts.extend((surplus.archived > 0).then_some(Doubt::ArchivedRows));
        doubts
    }

    /// Step 1.
    pub async fn advance(&mut self, site: &mut dyn Site, committed: &Offsets) -> Result<()> {
        let spans = between(&self.position, committed);
        self.read(site, spans.clone(), Stretch::Committed).await?;

        self.position.extend(spans.into_iter().map(|(partition, span)| (partition, span.end)));
        Ok(())
    }

    /// Steps 1 and 2.
    pub async fn follow(&mut self, site: &mut dyn Site) -> Result<()> {
        let committed = site.committed().await?;
        self.advance(site, &committed).await?;

        let ends = read_ends(site).await?;
        self.read(site, between(&self.position, &ends), Stretch::Uncommitted).await?;
        if Bug::LookUpUncommittedOnce.is_active() {
            self.position = ends;
        }
        Ok(())
    }

    async fn read(&mut self, site: &mut dyn Site, spans: Spans, stretch: Stretch) -> Result<()> {
        if spans.is_empty() {
            return Ok(());
        }

        site.seek(spans, self.filter.clone().filter(|_| stretch == Stretch::History));
        while let Some(batch) = site.read().await? {
            let lookups = site.look_up(&batch.records, Depth::Keys).await?;
            let mut unreadable = batch.rejected;

            for ((lookup, author), record) in lookups.into_iter().zip(batch.authors).zip(&batch.records) {
                if matches!(lookup, Lookup::Unreadable(_)) && author != Author::Other {
                    let (topic, partition) = &record.origin.partition;
                    unreadable = Some(format!("offset {} of {topic}-{partition}", record.origin.offset));
                }
                self.note(record, lookup, author, stretch);
            }
            if stretch == Stretch::Committed && self.unreadable.is_none() {
                self.unreadable = unreadable;
            }
            self.check_memory()?;
        }

        for (partition, span) in site.bounds().await? {
            let has_expired = span.start > offset_of(&self.position, &partition);
            if has_expired && partition.0 == self.scope.topic && !Bug::IgnoreExpiry.is_active() {
                return Err(Error::Fatal(format!("the records of {} have expired too soon", partition.0)));
            }
        }
        Ok(())
    }

    fn note(&mut self, record: &SinkRecord, lookup: Lookup, author: Author, stretch: Stretch) {
        let confirms = stretch != Stretch::History && author != Author::Other;
        self.upserts += u64::from(confirms && matches!(lookup, Lookup::Upsert { .. }));

        match lookup {
            Lookup::Upsert { row: Some(row), .. } if confirms => self.confirmed.insert(&row),
            Lookup::Upsert { row: Some(row), .. } if self.confirmed.contains(&row) => {}
            Lookup::Upsert { key, row: Some(row), .. } => {
                self.is_shared |= author == Author::Other;
                self.history.note_write(&row, &key, author);
                if is_soft_delete(record) {
                    self.history.note_delete(&row, &key);
                }
            }
            Lookup::Delete { key, row: Some(row) }
                if stretch == Stretch::History && !self.confirmed.contains(&row) =>
            {
                self.history.note_delete(&row, &key);
            }
            _ if stretch == Stretch::History => {}
            Lookup::Upsert { key, .. } if confirms && stretch == Stretch::Committed => {
                self.missing.insert(&key)
            }
            Lookup::Delete { key, .. } => self.missing.remove(&key),
            Lookup::Truncate => self.has_truncate = true,
            Lookup::Upsert { .. } | Lookup::Ignored | Lookup::Unreadable(_) => {}
        }
    }

    fn is_foreign(&self, row: &StoredRow) -> bool {
        self.history.has_written(Author::Other, &row.id)
            || (row.writer.is_some() && row.writer != self.scope.writer && !self.is_former(row))
    }

    fn is_former(&self, row: &StoredRow) -> bool {
        let has_written = |author| self.history.has_written(author, &row.id);
        match &row.writer {
            Some(writer) => self.scope.former_writers.contains(writer),
            None => has_written(Author::Former) && !has_written(Author::Source),
        }
    }

    /// In a table that others are known to write to, not even consent makes an unknown row the source's.
    fn author_of(&self, row: &StoredRow) -> Author {
        // A record is no proof: a repair may have deleted its row, and another writer has the key now. In a copy
        // without claims, it only makes the row one that consent can delete.
        let has_record =
            self.scope.claims != ClaimStore::Open && self.history.has_written(Author::Source, &row.id);

        if self.is_foreign(row) {
            Author::Other
        } else if self.is_former(row) {
            Author::Former
        } else if row.writer.is_some()
            || (has_record && self.scope.claims == ClaimStore::Needless)
            || row.key_hashes.iter().any(|hash| self.claimed.contains(hash))
            || Bug::ClaimAllRows.is_active()
        {
            Author::Source
        } else if self.is_shared && !has_record {
            Author::Other
        } else {
            Author::Unknown
        }
    }

    /// Scans the ranges, and deletes the unconfirmed rows of the `doomed` authors. One without any must come first.
    pub async fn sweep(
        &mut self,
        site: &mut dyn Site,
        ranges: &[KeyRange],
        doomed: &[Author],
    ) -> Result<Surplus> {
        debug_assert!(!doomed.contains(&Author::Other));
        let mut surplus = Surplus::default();
        let mut candidates = Vec::new();
        let mut scan = Scan::new(ranges);

        while let Some(rows) = scan.next(site).await? {
            let (confirmed, rows): (Vec<_>, _) =
                rows.into_iter().partition(|row| self.confirmed.contains(&row.id));
            let key_hashes =
                Vec::from_iter(confirmed.iter().filter_map(|row| row.key_hashes.first().copied()));
            if self.scope.may_lack_claims && doomed.is_empty() && !key_hashes.is_empty() {
                site.claim(key_hashes).await?;
            }

            for row in rows {
                if self.is_foreign(&row) {
                    self.is_shared = true;
                    surplus.foreign += 1;
                } else {
                    candidates.push(row);
                }
            }

            while candidates.len() >= BATCH_ROWS || (scan.ranges.is_empty() && !candidates.is_empty()) {
                let batch = Vec::from_iter(candidates.drain(..candidates.len().min(BATCH_ROWS)));
                let mut rows = self.examine(site, batch, doomed).await?;

                if doomed.is_empty() && !self.has_read_history && rows.iter().any(|row| row.writer.is_none())
                {
                    if self.scope.claims == ClaimStore::Open {
                        self.read_claims(site, ranges).await?;
                    }
                    self.read(site, between(&Offsets::new(), &self.from), Stretch::History).await?;
                    self.has_read_history = true;
                    // The history finds no author for a row that a record has deleted meanwhile.
                    rows = self.examine(site, rows, doomed).await?;
                }
                self.tally(&rows, doomed, &mut surplus);
            }
        }
        Ok(surplus)
    }

    /// Keeps only the claims of unconfirmed rows, which are usually few.
    async fn read_claims(&mut self, site: &mut dyn Site, ranges: &[KeyRange]) -> Result<()> {
        let mut unconfirmed = Fingerprints::default();
        let mut scan = Scan::new(ranges);
        while let Some(rows) = scan.next(site).await? {
            let rows = rows.iter().filter(|row| !self.confirmed.contains(&row.id));
            rows.flat_map(|row| &row.key_hashes).for_each(|hash| unconfirmed.insert(hash));
            self.check_rows(unconfirmed.count())?;
        }

        let mut cursor = None;
        loop {
            let page = site.read_claims(cursor.as_deref()).await?;
            page.key_hashes
                .iter()
                .filter(|hash| unconfirmed.contains(hash))
                .for_each(|hash| self.claimed.insert(hash));
            self.has_claims |= !page.key_hashes.is_empty();
            cursor = page.next;
            if cursor.is_none() {
                return self.check_memory();
            }
        }
    }

    fn tally(&self, rows: &[StoredRow], doomed: &[Author], surplus: &mut Surplus) {
        for row in rows {
            let author = self.author_of(row);
            if author == Author::Other {
                surplus.foreign += 1;
                continue;
            }

            surplus.rows += 1;
            surplus.deleted += u64::from(doomed.contains(&author));
            surplus.has_unknown |= author == Author::Unknown;
            surplus.has_former |= author == Author::Former;
            surplus.archived += u64::from(self.history.is_archived(&row.id));
            if surplus.sample.len() < SAMPLE_KEYS {
                surplus.sample.push(shorten(&row.key));
            }
        }
    }

    /// Returns those of the rows that are truly unconfirmed.
    async fn examine(
        &mut self,
        site: &mut dyn Site,
        mut rows: Vec<StoredRow>,
        doomed: &[Author],
    ) -> Result<Vec<StoredRow>> {
        let mut attempts = 1;
        loop {
            // This leaves little to read while the rows are locked.
            await_sink(site, BATCH_ROWS as i64).await?;
            self.follow(site).await?;
            rows.retain(|row| !self.confirmed.contains(&row.id));
            if rows.is_empty() {
                return Ok(rows);
            }

            match self.examine_locked(site, &mut rows, doomed).await {
                Err(Error::Retriable(_)) if attempts < LOCK_ATTEMPTS => sleep(POLL_INTERVAL * attempts).await,
                outcome => return outcome.map(|()| rows),
            }
            attempts += 1;
        }
    }

    /// Step 3.
    async fn examine_locked(
        &mut self,
        site: &mut dyn Site,
        rows: &mut Vec<StoredRow>,
        doomed: &[Author],
    ) -> Result<()> {
        let ids = Vec::from_iter(rows.iter().map(|row| row.id.clone()));
        let locked = BTreeSet::from_iter(site.lock(&ids).await?);

        let mut proof = if Bug::DeleteWithoutLastLook.is_active() { Ok(()) } else { self.follow(site).await };
        if !doomed.is_empty() {
            proof = proof.and_then(|()| self.check_complete());
        }
        rows.retain(|row| locked.contains(&row.id) && !self.confirmed.contains(&row.id));

        let deleted = rows.iter().filter(|row| proof.is_ok() && doomed.contains(&self.author_of(row)));
        let deleted = Vec::from_iter(deleted.map(|row| row.id.clone()));
        proof.and(site.delete(&deleted).await)
    }
}

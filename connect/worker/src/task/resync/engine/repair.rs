//! Writes the rows in which a copy differs from its source, and deletes its extra rows. It keeps no state, so it can be
//! repeated after a kill at any point.
//!
//! 1. The sink commits all changes from before the repair, so that no older record can follow its writes.
//! 2. A [comparison](super::verify) finds the rows that are still wrong once the sink has caught up with their read.
//! 3. They are staged, which keeps other tasks from their keys. Whatever has written one of them was in the topic by
//!    then. So they are committed only if the topic has no record for them since before their read, and any later
//!    record overwrites them.

use super::{
    Consent, Doubt, Scope, Site, SourceRows, await_sink,
    consent::{doomed, hold},
    verify::{Comparison, Findings, await_changes},
};
use crate::bugs::Bug;
use klamm_connect_api::{Depth, Error, Result, SinkRecord};
use klamm_connect_client::{CopyState, DifferenceKind, Verification, VerifyState};

pub struct Mandate {
    /// `None` if nobody has asked for the repair.
    pub consent: Option<Consent>,
    /// The table may have a schema that no record has shown to the sink.
    pub follows_schema: bool,
    /// False if that is all.
    pub compares: bool,
    /// A refused row fails the repair, so that it is repeated. The row may need one of another table.
    pub is_repeated: bool,
}

struct Repair<'a> {
    comparison: Comparison<'a>,
    scope: &'a Scope,
    consent: Option<Consent>,
    /// Why it writes nothing.
    obstacle: Option<Doubt>,
    refusal: Option<String>,
}

/// Also returns the doubts for which rows have stayed as they are.
pub async fn repair(
    site: &mut dyn Site,
    source: &mut dyn SourceRows,
    scope: &Scope,
    ignored: &[String],
    mandate: &Mandate,
) -> Result<(Verification, Vec<Doubt>)> {
    source.read_range(None, 1).await?;
    if !Bug::RepairBeforeOlderRecords.is_active() {
        await_changes(site, source).await?;
    }

    let comparison = Comparison::begin(site, source, scope, ignored, Depth::Values).await?;
    let mut repair = Repair { comparison, scope, consent: mandate.consent, obstacle: None, refusal: None };
    if mandate.follows_schema {
        repair.show_schema().await?;
    }
    if !mandate.compares {
        return Ok(Default::default());
    }
    while !repair.comparison.is_at_end {
        let suspects = repair.comparison.find_suspects().await?;
        repair.mend(suspects).await?;
    }
    repair.end(mandate.is_repeated).await
}

impl Repair<'_> {
    /// Writes the first row, because a sink alters its table only for a record, and that can change all rows.
    async fn show_schema(&mut self) -> Result<()> {
        let mut rows = self.comparison.source.read_range(None, 1).await?.rows;
        rows.truncate(1);
        await_changes(self.comparison.site, self.comparison.source).await?;

        if !rows.is_empty() && self.may_write().await? {
            let first = self.comparison.compare(rows, true).await?;
            self.write(first).await?;
        }
        // The comparison finds a refused row again.
        if self.refusal.take().is_some() {
            self.comparison.report = Verification::default();
        }
        Ok(())
    }

    async fn may_write(&mut self) -> Result<bool> {
        if self.consent.is_none() && self.obstacle.is_none() {
            // Then the copy's row may be the newer one.
            let doubts = self.comparison.source.review().await?.doubts;
            let mut all = doubts.iter().chain(&self.scope.doubts);
            self.obstacle = all.find(|doubt| matches!(doubt, Doubt::Rewound | Doubt::OtherWriters)).cloned();
        }
        Ok(self.obstacle.is_none())
    }

    async fn mend(&mut self, suspects: Vec<SinkRecord>) -> Result<()> {
        if suspects.is_empty() {
            return Ok(());
        }
        await_changes(self.comparison.site, self.comparison.source).await?;

        let wrong = self.comparison.compare(suspects, false).await?;
        if wrong.is_empty() || self.may_write().await? {
            return self.write(wrong).await;
        }
        self.comparison.recheck(wrong.into_values().map(|(_, record)| record).collect()).await
    }

    /// Step 3. A row that has a newer record is left to that, except for the large values that it leaves out.
    async fn write(&mut self, mut wrong: Findings) -> Result<()> {
        let comparison = &mut self.comparison;
        let mut size = wrong.len();

        loop {
            comparison.excuse_changed(&mut wrong).await?;
            if wrong.is_empty() {
                return Ok(());
            }

            // A large value needs the row that the newer record writes.
            let ready = wrong.keys().filter(|key| !comparison.narrowed.contains(*key));
            let keys = Vec::from_iter(ready.take(size).cloned());
            if keys.is_empty() {
                await_sink(comparison.site, 0).await?;
                comparison.narrowed.clear();
                continue;
            }

            comparison.site.stage(keys.iter().map(|key| wrong[key].1.clone()).collect()).await?;

            let mut looked = Ok(());
            if !Bug::WriteWithoutLastLook.is_active() {
                looked = comparison.excuse_changed(&mut wrong).await.map(drop);
            }
            let is_safe = looked.is_ok()
                && keys.iter().all(|key| wrong.contains_key(key) && !comparison.narrowed.contains(key));
            let finished = comparison.site.finish(is_safe).await;
            let refusals = looked.and(finished)?;

            // Among fewer rows, it is less likely that one changes.
            if !is_safe {
                size = keys.len().div_ceil(2);
                continue;
            }
            size = size.saturating_mul(2);

            let (mut found, records): (Vec<_>, _) = keys.iter().filter_map(|key| wrong.remove(key)).unzip();
            // The row that shows the schema may have been equal.
            found.retain(|one| one.kind == DifferenceKind::Missing || !one.columns.is_empty());
            comparison.report.written += found.len().saturating_sub(refusals.len()) as u64;
            found.into_iter().for_each(|one| comparison.count(one));
            self.refusal = self.refusal.take().or(refusals.into_iter().next().map(|cause| cause.0));

            // This confirms the new rows, which would otherwise be extra.
            comparison.compare(records, false).await?;
        }
    }

    async fn end(mut self, is_repeated: bool) -> Result<(Verification, Vec<Doubt>)> {
        let comparison = &mut self.comparison;
        let surplus = comparison.find_extra_rows().await?;
        let mut doubts = Vec::new();
        let mut held = None;

        if surplus.rows > 0 {
            let standing = comparison.source.review().await?;
            doubts = comparison.census.doubts(&surplus);
            doubts.extend(standing.doubts.into_iter().filter(|doubt| !self.scope.doubts.contains(doubt)));
            doubts
                .extend((comparison.report.rows == 0 && !standing.may_be_empty).then_some(Doubt::EmptyTable));
            doubts.extend((doubts.is_empty() && !standing.explains_extra_rows).then_some(Doubt::Unexplained));
            held = hold(&doubts, self.consent);

            if held.is_none() {
                let ranges = comparison.read_ranges();
                let swept = comparison.census.sweep(comparison.site, &ranges, doomed(self.consent)).await?;
                (comparison.report.extra, comparison.report.deleted) = (swept.rows, swept.deleted);
                doubts.clear();
            }
            comparison.list_extra_rows(surplus);
        }

        let mut report = self.comparison.report;
        // An extra row may have had the unique value of a refused one.
        if let Some(refusal) = self.refusal.as_ref().filter(|_| is_repeated || report.deleted > 0) {
            return Err(Error::Retriable(format!("the copy has refused a row: {refusal}")));
        }

        doubts.extend(self.obstacle.filter(|doubt| report.left() > 0 && !doubts.contains(doubt)));
        report.reasons = doubts.iter().map(Doubt::to_string).collect();
        report.reasons.extend(self.refusal.map(|refusal| format!("the copy has refused a row: {refusal}")));

        let archived = if held == Some(CopyState::Kept) { report.extra } else { 0 };
        report.state = if report.left() == archived { VerifyState::Repaired } else { VerifyState::Different };
        Ok((report, doubts))
    }
}

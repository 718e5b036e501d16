//! Table maintenance: compaction, and the erasure of deleted rows (docs/internals/tables.md).
//!
//! A deleted row leaves the bucket in three steps:
//!
//! 1. A file with deleted rows is rewritten once it is older than `table.erasure.ms`. It was written before the
//!    deletion, so no row waits longer than that, and no file is rewritten more often.
//! 2. The versions that have the old file expire.
//! 3. A [sweep](crate::sweep) deletes it.
//!
//! Each step needs a commit as its fence. An idle table makes commits without rows until nothing is left to do.

use crate::{
    error::{Failure, Result},
    formats::{Change, File, Partition, Positions},
    now_ms,
    output::{Group, Work},
    rows::Dialect,
    sweep::{self, Survey},
    table::{ATTEMPTS, Table, random},
};
use klamm_connect_api::Remarks;
use klamm_connect_commits::{COLD_VERSIONS, Candidate, FILE_BYTES, HOT_FILE_BYTES};
use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

const LONGEST_SWEEP_INTERVAL_MS: i64 = 600_000;
const SHORTEST_IDLE_MS: i64 = 5000;
const READER_GRACE_MS: i64 = 60_000;
/// New records wait for a merge, so it takes only this many overdue files.
const OVERDUE_PER_MERGE: usize = 32;
const SMALLEST_FILE_BYTES: u64 = 1 << 20;
/// A file is in memory until it is complete.
const LARGEST_FILE_BYTES: u64 = 128 << 20;
/// About 200 KB of metadata. Fewer do no harm, and the user of a hosted catalog cannot upgrade it.
const STALE_COLUMNS_MAX: usize = 3000;

pub struct Upkeep {
    /// `None` leaves merges and deletions to others.
    sweep_interval_ms: Option<i64>,
    erasure_ms: i64,
    next_sweep_ms: i64,
    /// The last time that the task has committed, or has looked at the idle table.
    active_ms: i64,
    swept_version: Option<i64>,
    /// The time at which each file with deleted rows is due, by its name.
    deadlines: HashMap<String, i64>,
    /// The files that cannot be rewritten, with the causes.
    refused: HashMap<String, String>,
    /// For copy-on-write, the version in which the task has first seen each file, by its name.
    first_seen: HashMap<String, i64>,
}

impl Upkeep {
    pub fn new(retention_ms: Option<i64>, erasure_ms: i64) -> Self {
        Self {
            sweep_interval_ms: retention_ms.map(|retention| LONGEST_SWEEP_INTERVAL_MS.min(retention / 2)),
            erasure_ms,
            next_sweep_ms: 0,
            active_ms: now_ms(),
            swept_version: None,
            deadlines: HashMap::new(),
            refused: HashMap::new(),
            first_seen: HashMap::new(),
        }
    }

    /// The time between two looks at an idle table, or `None` without maintenance.
    pub fn idle_interval_ms(&self) -> Option<i64> {
        self.sweep_interval_ms.map(|interval_ms| interval_ms.max(SHORTEST_IDLE_MS))
    }

    /// Keeps the replaced files for a while, because a reader still needs them.
    pub fn postpone_sweep(&mut self) {
        self.next_sweep_ms = self.next_sweep_ms.max(now_ms() + READER_GRACE_MS);
    }

    /// Makes [`Table::needs_upkeep`] look at the table without waiting.
    pub fn become_idle(&mut self) {
        self.active_ms = 0;
    }
}

impl Table {
    /// The size at which a merge ends a file.
    pub fn file_bytes(&self) -> u64 {
        let demanded = self.state().demands.file_bytes();
        let largest = (self.memory.work_bytes() as u64 / 2).clamp(FILE_BYTES, LARGEST_FILE_BYTES);
        demanded.map_or(FILE_BYTES, |bytes| bytes.clamp(SMALLEST_FILE_BYTES, largest))
    }

    fn is_maintained(&self) -> bool {
        self.upkeep.sweep_interval_ms.is_some() && self.state().demands.maintenance_pause().is_none()
    }

    pub fn is_sweep_due(&self) -> bool {
        self.is_maintained() && now_ms() >= self.upkeep.next_sweep_ms
    }

    /// Follows each commit. `survey` was made before it.
    pub async fn clean_up(&mut self, survey: Option<Survey>) -> Result<()> {
        self.upkeep.active_ms = now_ms();
        let Some(survey) = survey else { return Ok(()) };

        if self.format.collects_garbage() && self.is_maintained() {
            let mut needed = self.format.expire().await?;
            let progress = &self.state().progress;
            needed.insert(self.rejected_key(progress.rejected));
            needed.extend(progress.tombstones.iter().map(|commit| self.tombstones_key(*commit)));
            sweep::delete(&*self.format, &survey, &needed).await?;
        }

        let state = self.format.state();
        let deadline = |file: &Arc<File>| {
            let written_ms = survey.written_ms(&file.key).filter(|_| state.deleted_rows(file) > 0)?;
            Some((file.name.clone(), written_ms.saturating_add(self.upkeep.erasure_ms)))
        };
        self.upkeep.deadlines = state.files.iter().filter_map(deadline).collect();
        self.upkeep.swept_version = Some(state.version);
        self.upkeep.next_sweep_ms = now_ms() + self.upkeep.sweep_interval_ms.unwrap_or(0);
        Ok(())
    }

    /// Returns true if a task without waiting rows must commit. It must then do so before it takes another record,
    /// because the table may be at a newer version.
    pub async fn needs_upkeep(&mut self) -> Result<bool> {
        let Some(interval_ms) = self.upkeep.idle_interval_ms() else { return Ok(false) };
        if self.state().progress.commit == 0 {
            return Ok(false);
        }
        if self.overdue_files().any(|file| self.obstacle(file).is_none()) {
            return Ok(true);
        }

        let is_idle = now_ms() - self.upkeep.active_ms >= interval_ms;
        if !is_idle || self.format.dialect() == Dialect::Hudi {
            return Ok(false);
        }
        self.upkeep.active_ms = now_ms();

        if self.catch_up().await? {
            return Ok(true);
        }
        let is_swept = self.upkeep.swept_version == Some(self.state().version);
        Ok(self.is_maintained() && (!is_swept || self.format.holds_expired_rows()))
    }

    /// The files that must be rewritten, whatever their size.
    fn overdue_files(&self) -> impl Iterator<Item = &Arc<File>> {
        let now_ms = now_ms();

        self.state().files.iter().filter(move |file| {
            let is_late = self.upkeep.deadlines.get(&file.name).is_some_and(|deadline| *deadline <= now_ms);
            is_late || self.format.misleads_readers(file)
        })
    }

    /// Returns the reason for which no merge takes the file.
    fn obstacle(&self, file: &File) -> Option<String> {
        if self.upkeep.sweep_interval_ms.is_none() {
            return Some("table.maintenance.enable is false".to_owned());
        }
        if let Some(pause) = self.state().demands.maintenance_pause() {
            return Some(format!("maintenance is {pause}"));
        }
        if !self.state().is_rewritable {
            return Some("the table has equality deletes, or files that are not Parquet".to_owned());
        }
        if !self.format.store().has(&file.key) {
            return Some("they are outside the table's location".to_owned());
        }
        self.upkeep.refused.get(&file.name).cloned()
    }

    /// Shows what maintenance cannot do.
    pub fn remark_upkeep(&self, remarks: &Remarks) {
        let state = self.state();
        let location = self.format.store().location();
        let show = |subject: &str, problem: Option<String>, remedy: &str| {
            // A task has a table and its errors table.
            let subject = format!("{subject} of {}", self.evolution.table);
            match problem {
                Some(problem) => remarks.notify(&subject, format!("{location}: {problem}"), remedy),
                None => remarks.withdraw(&subject),
            }
        };

        let is_imported =
            |file: &&Arc<File>| state.deleted_rows(file) > 0 && !self.format.store().has(&file.key);
        let imported = state.files.iter().filter(is_imported).filter(|_| self.is_maintained());
        let obstacle = self.overdue_files().chain(imported).find_map(|file| self.obstacle(file));
        let (harm, remedy) = match self.format.dialect() {
            Dialect::Hudi => {
                ("Spark's filters miss some partitions", "Enable the maintenance, which moves them.")
            }
            _ => (
                "deleted rows stay in their data files",
                "Remove the cause, or compact the table with another engine.",
            ),
        };
        show("overdue files", obstacle.map(|cause| format!("{harm}, because {cause}")), remedy);

        let pause = state.demands.maintenance_pause().map(|pause| format!("maintenance is {pause}"));
        show("maintenance pause", pause, "Unset the property when the other engine has finished.");

        let stale = format!(
            "the catalog refuses `remove-schemas`, so each commit repeats {} columns of unused schemas",
            state.stale_columns
        );
        let remedy = "Upgrade the catalog and restart the task. Or set another table.name, and make objects with \
                      arbitrary names maps, as in table.column.types=labels:map.";
        if state.stale_columns > 0 {
            remarks.state_fact("unused schemas", &stale);
        }
        show("unused schemas", (state.stale_columns > STALE_COLUMNS_MAX).then_some(stale), remedy);

        if let Some(demanded) = &state.demands.file_size {
            let size = format!("{} bytes (the table asks for {demanded})", self.file_bytes());
            self.evolution.remarks.state_fact("target file size", size);
        }
    }

    pub fn candidate(&self, file: &File) -> Candidate {
        Candidate { bytes: file.bytes, rows: file.rows, deleted_rows: self.state().deleted_rows(file) }
    }

    fn note_new_files(&mut self) {
        let known = std::mem::take(&mut self.upkeep.first_seen);
        let state = self.format.state();

        if self.copies_on_write(state.progress.upserts) {
            let seen = |name: &String| (name.clone(), known.get(name).copied().unwrap_or(state.version));
            self.upkeep.first_seen = state.files.iter().map(|file| seen(&file.name)).collect();
        }
    }

    /// Returns groups of files of one partition. Each group is rewritten together.
    fn plan_merge(&self) -> Vec<Vec<Arc<File>>> {
        let state = self.state();
        let is_free = |file: &&Arc<File>| self.obstacle(file).is_none();

        // Hot files stay among themselves and small, because the next change is likely to copy them.
        let first_seen = |file: &File| self.upkeep.first_seen.get(&file.name).copied();
        let is_hot = |file: &File| first_seen(file).is_some_and(|seen| state.version - seen < COLD_VERSIONS);
        let mut partitions: HashMap<(&Partition, bool), Vec<&Arc<File>>> = HashMap::new();
        if self.format.dialect() != Dialect::Hudi {
            for file in state.files.iter().filter(is_free) {
                partitions.entry((&file.partition, is_hot(file))).or_default().push(file);
            }
        }

        let mut groups: Vec<Vec<Arc<File>>> = Vec::new();
        for ((_, are_hot), mut files) in partitions {
            // Rows of the same age stay together.
            files.sort_by_key(|file| first_seen(file));
            let candidates: Vec<_> = files.iter().map(|file| self.candidate(file)).collect();
            let bytes = if are_hot { self.file_bytes().min(HOT_FILE_BYTES) } else { self.file_bytes() };
            let chosen = klamm_connect_commits::merge(&candidates, bytes);
            groups.push(chosen.into_iter().map(|index| files[index].clone()).collect());
        }
        groups.retain(|group| !group.is_empty());

        let taken: HashSet<String> = groups.iter().flatten().map(|file| file.name.clone()).collect();
        let overdue = self.overdue_files().filter(is_free).filter(|file| !taken.contains(&file.name));
        let mut bytes = 0;
        for file in overdue.take(OVERDUE_PER_MERGE) {
            groups.push(vec![file.clone()]);
            bytes += file.bytes;
            if bytes >= self.file_bytes() {
                break;
            }
        }
        groups
    }

    /// Rewrites small and overdue files in a commit of its own, which readers of changes skip.
    pub async fn merge(&mut self) -> Result<()> {
        self.note_new_files();
        let schema = self.state().schema.clone();
        let has_keys = self.state().progress.upserts;
        let work = &Work { schema: &schema, migration: None, deleted: &Positions::new(), has_keys };

        let table = &*self;
        let write = |group: Group| async move {
            let sources = group.sources.clone();
            match table.write(work, group).await {
                Ok((files, _)) => Ok(Ok((files, sources))),
                Err(Failure::Unrewritable { file, cause }) => Ok(Err((file, cause))),
                Err(failure) => Err(failure),
            }
        };
        let groups = self.plan_merge().into_iter().map(Group::of_files).collect();
        let outcomes = self.format.store().overlap(groups, Group::bytes, write).await?;

        let mut added = Vec::new();
        let mut removed = Vec::new();
        for outcome in outcomes {
            match outcome {
                Ok((files, sources)) => {
                    added.extend(files);
                    removed.extend(sources);
                }
                Err((file, cause)) => drop(self.upkeep.refused.insert(file, cause)),
            }
        }
        if removed.is_empty() {
            return Ok(());
        }

        let progress = self.state().progress.successor(random());
        let spec = self.spec(&schema)?;
        let change = Change {
            progress,
            schema,
            memo: None,
            spec,
            added,
            removed,
            deleted: Positions::new(),
            is_merge: true,
        };

        // Another program may have deleted rows of these files, so the merge yields to each of its commits.
        let base = self.base();
        let version = self.state().version;
        let mut attempts = 0..ATTEMPTS;
        while self.must_send(&base, &change, attempts.next()).await? && self.state().version == version {
            self.format.offer(&change).await?;
        }
        Ok(())
    }
}

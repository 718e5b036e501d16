//! Hudi: table version 6, copy on write, without meta fields.
//!
//! Hudi names its commits by time, so they never collide and cannot fence a writer. A commit is therefore decided in a
//! log of our own, and then published: its files get their names, and the timeline gets its instant. Until then the
//! files are below `.hoodie`, because some readers list the folders and never look at the timeline.

mod folders;
mod timeline;

use super::{Change, File, Format, Partition, State};
use crate::{
    error::{Failure, Result},
    partitions::Term,
    rows::Dialect,
    store::{Store, marked_uuid},
};
use async_trait::async_trait;
use folders::{Spelling, hudi_folder};
use iceberg::spec::{PartitionSpec, Schema, SchemaRef};
use klamm_connect_commits::Progress;
use parquet::arrow::ArrowWriter;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    sync::Arc,
};

const LOG: &str = ".hoodie/.klamm";
/// Replaced files stay for this many commits, as with Hudi's cleaner.
const KEPT_COMMITS: i64 = 10;
const KEPT_INSTANTS: usize = 30;

pub struct Hudi {
    store: Store,
    name: String,
    entry: Option<Entry>,
    /// The keys in `.hoodie`.
    listed: BTreeSet<String>,
    has_checked_properties: bool,
    state: State,
}

/// A commit in our log. It describes the whole table.
#[derive(Serialize, Deserialize)]
struct Entry {
    time_ms: i64,
    progress: BTreeMap<String, i64>,
    schema: Schema,
    partition_columns: Vec<String>,
    slices: Vec<Slice>,
    /// The keys of replaced files, with the commit that has replaced them.
    replaced: Vec<(String, i64)>,
}

/// The current file of a file group.
#[derive(Clone, Serialize, Deserialize)]
struct Slice {
    group: String,
    instant: String,
    partition: Vec<(String, Option<String>)>,
    #[serde(default, rename = "escapes_only_ascii")]
    spelling: Spelling,
    bytes: u64,
    rows: u64,
    /// Only in the commit that has written it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    staged: Option<Staged>,
}

#[derive(Clone, Serialize, Deserialize)]
struct Staged {
    key: String,
    previous_instant: Option<String>,
    previous_rows: u64,
}

fn entry_key(version: i64) -> String {
    format!("{LOG}/{version:020}.json")
}

impl Hudi {
    pub fn new(store: Store, name: &str) -> Result<Self> {
        Ok(Self {
            store,
            name: name.to_owned(),
            entry: None,
            listed: BTreeSet::new(),
            has_checked_properties: false,
            state: State::absent()?,
        })
    }

    fn versions(&self) -> impl Iterator<Item = i64> {
        self.listed
            .iter()
            .filter_map(|key| key.strip_prefix(LOG)?.strip_prefix('/')?.strip_suffix(".json")?.parse().ok())
    }

    /// A file group cannot change its folder. It ends with a file without rows, in the commit that gives them to a new
    /// group. A `replacecommit` would double them for readers that ignore the timeline.
    async fn empty_group(&self, previous: Slice, schema: &Schema, time_ms: i64) -> Result<Slice> {
        let arrow = Arc::new(iceberg::arrow::schema_to_arrow_schema(schema)?);
        let file = ArrowWriter::try_new(Vec::new(), arrow, None)?.into_inner()?;
        let bytes = file.len() as u64;

        let key = format!("{}{}.parquet", self.folder(), self.mark().new_uuid());
        self.store.put(&key, file).await?;

        let staged = Staged { key, previous_instant: Some(previous.instant), previous_rows: previous.rows };
        Ok(Slice { instant: timeline::instant(time_ms)?, bytes, rows: 0, staged: Some(staged), ..previous })
    }

    /// The completed instants in order, with their actions.
    fn instants(&self) -> Vec<(&str, &str)> {
        let names = self.listed.iter().filter_map(|key| key.strip_prefix(".hoodie/")?.split_once('.'));
        names.filter(|(time, action)| time.parse::<u64>().is_ok() && action.ends_with("commit")).collect()
    }
}

#[async_trait]
impl Format for Hudi {
    fn dialect(&self) -> Dialect {
        Dialect::Hudi
    }

    fn store(&self) -> &Store {
        &self.store
    }

    fn folder(&self) -> &'static str {
        ".hoodie/.temp/klamm/"
    }

    fn state(&self) -> &State {
        &self.state
    }

    async fn refresh(&mut self) -> Result<()> {
        self.listed = self.store.list(".hoodie").await?.into_iter().map(|object| object.key).collect();
        let version = self.versions().max().unwrap_or(State::ABSENT);
        if version < self.state.version {
            return Err(Failure::Restart(format!("the table at {} was dropped", self.store.location())));
        }
        if version != self.state.version {
            let entry: Entry = serde_json::from_slice(&self.store.get(&entry_key(version)).await?)?;
            let file = |slice: &Slice| {
                let partition = Partition { texts: slice.partition.clone(), ..Partition::default() };
                Arc::new(File {
                    name: slice.group.clone(),
                    key: slice.key(),
                    bytes: slice.bytes,
                    rows: slice.rows,
                    partition,
                })
            };
            self.state = State {
                version,
                progress: Progress::decode(&entry.progress),
                schema: Arc::new(entry.schema.clone()),
                last_column_id: entry.schema.highest_field_id(),
                files: entry.slices.iter().filter(|slice| slice.rows > 0).map(file).collect(),
                ..State::absent()?
            };
            self.entry = Some(entry);
        }
        Ok(())
    }

    async fn settle(&mut self) -> Result<()> {
        if self.entry.is_some() && !self.has_checked_properties && self.listed.contains(timeline::PROPERTIES)
        {
            timeline::complete_properties(&self.store).await?;
            self.has_checked_properties = true;
        }

        let own = self
            .entry
            .as_ref()
            .map(|entry| timeline::instant(entry.time_ms))
            .transpose()?
            .unwrap_or_default();
        let instants = self.instants();
        if instants.iter().any(|(time, action)| *action != "commit" || *time > own.as_str()) {
            // A listing is not atomic: it may show the instant of another worker without its entry in our log.
            let (location, version) = (self.store.location(), self.state.version);
            self.refresh().await?;
            let cause = format!("another application has written the Hudi table {location}");
            return Err(if self.state.version == version {
                Failure::Fatal(cause)
            } else {
                Failure::Restart(cause)
            });
        }
        match &self.entry {
            Some(entry) if !instants.contains(&(own.as_str(), "commit")) => {
                timeline::publish(&self.store, &self.name, entry, &self.listed).await
            }
            _ => Ok(()),
        }
    }

    fn spec(&self, terms: &[Term], schema: &SchemaRef) -> Result<PartitionSpec> {
        let is_fixed = |entry: &&Entry| !entry.partition_columns.is_empty() || !entry.slices.is_empty();
        let stored = self.entry.as_ref().filter(is_fixed).map(|entry| entry.partition_columns.as_slice());
        super::fixed_spec(stored, terms, schema, Dialect::Hudi)
    }

    async fn offer(&mut self, change: &Change) -> Result<()> {
        let version = self.state.version + 1;
        let time_ms = crate::now_ms().max(self.entry.as_ref().map_or(0, |entry| entry.time_ms + 1));
        let (mut slices, mut replaced) = self
            .entry
            .as_ref()
            .map(|entry| (entry.slices.clone(), entry.replaced.clone()))
            .unwrap_or_default();
        slices.iter_mut().for_each(|slice| slice.staged = None);
        replaced.retain(|(_, commit)| commit + KEPT_COMMITS > version);
        for new in &change.added {
            let index = slices.iter().position(|slice| Some(&slice.group) == new.replaces.as_ref());
            let mut previous = index.map(|index| slices.swap_remove(index));
            replaced.extend(previous.iter().map(|slice| (slice.key(), version)));
            if let Some(misplaced) = previous.take_if(|slice| slice.folder() != hudi_folder(&slice.partition))
            {
                slices.push(self.empty_group(misplaced, &change.schema, time_ms).await?);
            }

            slices.push(Slice {
                group: previous
                    .as_ref()
                    .map_or_else(|| format!("{}-0", marked_uuid()), |slice| slice.group.clone()),
                instant: timeline::instant(time_ms)?,
                partition: new.file.partition.texts.clone(),
                spelling: Spelling::of_hudi(&new.file.partition.texts),
                bytes: new.file.bytes,
                rows: new.file.rows,
                staged: Some(Staged {
                    key: new.file.key.clone(),
                    previous_rows: previous.as_ref().map_or(0, |slice| slice.rows),
                    previous_instant: previous.map(|slice| slice.instant),
                }),
            });
        }
        let entry = Entry {
            time_ms,
            progress: change.progress.encode(),
            schema: (*change.schema).clone(),
            partition_columns: super::partition_columns(&change.spec),
            slices,
            replaced,
        };
        self.store.offer(&entry_key(version), serde_json::to_vec(&entry)?).await
    }

    fn misleads_readers(&self, file: &File) -> bool {
        !file.key.starts_with(&hudi_folder(&file.partition.texts))
    }

    async fn older_files(&self) -> Result<HashSet<String>> {
        Ok(self.entry.iter().flat_map(|entry| &entry.slices).map(Slice::key).collect())
    }

    /// Hudi's readers take a file that is older than the timeline as committed.
    async fn expire(&mut self) -> Result<HashSet<String>> {
        let mut old: Vec<String> =
            self.versions().filter(|old| old + KEPT_COMMITS < self.state.version).map(entry_key).collect();
        let instants = self.instants();
        let mut completed = Vec::new();
        for (time, _) in &instants[..instants.len().saturating_sub(KEPT_INSTANTS)] {
            let [requested, inflight, commit] = timeline::STEPS.map(|step| format!(".hoodie/{time}.{step}"));
            old.extend([requested, inflight]);
            completed.push(commit);
        }
        self.store.delete_all(old).await?;

        // A gap in the timeline, or an instant that seems unfinished, would hide the files of that commit.
        for key in completed {
            self.store.delete(&key).await?;
        }

        let mut needed = self.older_files().await?;
        needed.extend(self.entry.iter().flat_map(|entry| &entry.replaced).map(|(key, _)| key.clone()));
        Ok(needed)
    }
}

//! Reads Delta's log.

use super::{checkpoint, schema, vectors::Vector};
use crate::{
    error::{Failure, Result},
    formats::{Demands, File, Partition, State},
    overlap::IN_FLIGHT,
    store::Store,
};
use klamm_connect_commits::Progress;
use klamm_world::ListedObject;
use serde_json::Value;
use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

#[derive(Default)]
pub struct Listing {
    /// The time of each version.
    pub commits: BTreeMap<i64, i64>,
    /// The parts of each complete checkpoint.
    pub checkpoints: BTreeMap<i64, Vec<ListedObject>>,
    all: Vec<(i64, String)>,
}

/// The sum of the actions up to a version.
pub struct Log {
    pub version: i64,
    pub protocol: Value,
    pub metadata: Value,
    pub transactions: BTreeMap<String, i64>,
    /// With the text of the action, for the next checkpoint.
    pub files: BTreeMap<String, (Arc<File>, String)>,
    /// The deletion vectors of these files.
    pub vectors: BTreeMap<String, Vector>,
    /// A file with another deletion vector is another logical file.
    pub tombstones: BTreeMap<(String, Option<Vector>), Tombstone>,
    /// The last version that is known to be a commit of a worker.
    pub own_version: i64,
}

pub struct Tombstone {
    pub time_ms: i64,
    /// The version that has removed the file, or a later checkpoint.
    pub version: i64,
    pub action: String,
}

pub fn is_own(actions: &[Value]) -> bool {
    actions.iter().any(|action| action["txn"]["appId"] == Progress::COMMIT)
}

pub fn commit_key(version: i64) -> String {
    format!("_delta_log/{version:020}.json")
}

pub fn file_key(path: &str) -> String {
    percent_encoding::percent_decode_str(path).decode_utf8_lossy().into_owned()
}

pub fn parse_lines(bytes: &[u8]) -> Result<Vec<Value>> {
    Ok(serde_json::Deserializer::from_slice(bytes).into_iter().collect::<Result<_, _>>()?)
}

pub async fn read_commit(store: &Store, version: i64) -> Result<Vec<Value>> {
    parse_lines(&store.get(&commit_key(version)).await?)
}

impl Listing {
    pub async fn read(store: &Store) -> Result<Self> {
        let mut listing = Self::default();
        let mut parts: BTreeMap<(i64, usize), Vec<ListedObject>> = BTreeMap::new();
        for object in store.list("_delta_log").await? {
            let name: Vec<&str> = object.key.trim_start_matches("_delta_log/").split('.').collect();
            let Ok(version) = name[0].parse() else { continue };
            listing.all.push((version, object.key.clone()));
            match name[1..] {
                ["json"] => drop(listing.commits.insert(version, object.modified_ms)),
                ["checkpoint", "parquet"] => parts.entry((version, 1)).or_default().push(object),
                ["checkpoint", _, count, "parquet"] => {
                    parts.entry((version, count.parse().unwrap_or(0))).or_default().push(object);
                }
                _ => {}
            }
        }
        let complete = parts.into_iter().filter(|((_, count), parts)| parts.len() == *count);
        listing.checkpoints = complete.map(|((version, _), parts)| (version, parts)).collect();
        Ok(listing)
    }

    pub fn keys_before(&self, cut: i64) -> impl Iterator<Item = &String> {
        self.all.iter().filter(move |(version, _)| *version < cut).map(|(_, key)| key)
    }
}

impl Default for Log {
    fn default() -> Self {
        Self {
            version: State::ABSENT,
            protocol: Value::Null,
            metadata: Value::Null,
            transactions: BTreeMap::new(),
            files: BTreeMap::new(),
            vectors: BTreeMap::new(),
            tombstones: BTreeMap::new(),
            own_version: State::ABSENT,
        }
    }
}

impl Log {
    /// A newer checkpoint always wins, because a late write can bring back a deleted version with other content.
    pub async fn follow(&mut self, store: &Store, listing: &Listing) -> Result<()> {
        let newest = listing.commits.keys().next_back().copied().unwrap_or(State::ABSENT);
        if newest < self.version {
            return Err(Failure::Restart(format!("the table at {} was dropped", store.location())));
        }
        if let Some((version, parts)) = listing.checkpoints.range(self.version + 1..).next_back() {
            *self = Self::at_checkpoint(store, *version, parts).await?;
        }
        while self.version < newest {
            let versions = Vec::from_iter((self.version + 1..=newest).take(IN_FLIGHT));
            let commits =
                store.overlap(versions.clone(), |_| 0, |version| read_commit(store, version)).await?;

            for (version, actions) in versions.into_iter().zip(commits) {
                if is_own(&actions) {
                    self.own_version = version;
                }
                self.apply(version, actions)?;
            }
        }
        Ok(())
    }

    pub async fn at_checkpoint(store: &Store, version: i64, parts: &[ListedObject]) -> Result<Self> {
        let mut log = Self::default();
        for part in parts {
            log.apply(version, checkpoint::read(store, part).await?)?;
        }
        Ok(log)
    }

    pub fn apply(&mut self, version: i64, actions: Vec<Value>) -> Result<()> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        for action in actions
            .into_iter()
            .filter_map(|action| if let Value::Object(all) = action { Some(all) } else { None })
        {
            for (kind, body) in action.into_iter().filter(|(_, body)| !body.is_null()) {
                let path = text(&body["path"]);
                let vector = Vector::of(&body)?;
                match kind.as_str() {
                    "protocol" => self.protocol = body,
                    "metaData" => self.metadata = body,
                    "txn" => drop(
                        self.transactions.insert(text(&body["appId"]), body["version"].as_i64().unwrap_or(0)),
                    ),
                    "add" => {
                        self.tombstones.remove(&(path.clone(), vector.clone()));
                        self.vectors.remove(&path);
                        self.vectors.extend(vector.map(|vector| (path.clone(), vector)));
                        self.files.insert(path.clone(), (Arc::new(describe(path, &body)), body.to_string()));
                    }
                    "remove" => {
                        if self.vectors.get(&path) == vector.as_ref() {
                            self.files.remove(&path);
                            self.vectors.remove(&path);
                        }
                        let time_ms = body["deletionTimestamp"].as_i64().unwrap_or(i64::MAX);
                        self.tombstones
                            .insert((path, vector), Tombstone { time_ms, version, action: body.to_string() });
                    }
                    _ => {}
                }
            }
        }
        self.version = version;
        Ok(())
    }

    pub fn add_action(&self, path: &str) -> Result<Value> {
        let gone = || Failure::Restart(format!("another application has removed the file {path}"));
        Ok(serde_json::from_str(&self.files.get(path).ok_or_else(gone)?.1)?)
    }

    /// The keys of the files of this version and of its tombstones.
    pub fn keys(&self) -> HashSet<String> {
        let paths = self.files.keys().chain(self.tombstones.keys().map(|(path, _)| path));
        let vectors = self.vectors.values().chain(self.tombstones.keys().flat_map(|(_, vector)| vector));

        paths.map(|path| file_key(path)).chain(vectors.filter_map(Vector::path)).collect()
    }

    pub fn partition_columns(&self) -> Vec<String> {
        let columns = self.metadata["partitionColumns"].as_array().into_iter().flatten();
        columns.filter_map(Value::as_str).map(str::to_owned).collect()
    }

    pub fn state(&self) -> Result<State> {
        let schema = schema::decode(&serde_json::from_str(
            self.metadata["schemaString"].as_str().unwrap_or_default(),
        )?)?;
        Ok(State {
            version: self.version,
            progress: Progress::decode(&self.transactions),
            last_column_id: schema.highest_field_id(),
            schema: Arc::new(schema),
            files: self.files.values().map(|(file, _)| file.clone()).collect(),
            memo: self.property(crate::rows::MEMO_PROPERTY).map(str::to_owned),
            is_append_only: self.append_only_property().is_some(),
            demands: Demands::read("delta.targetFileSize", |name| self.property(name)),
            ..State::absent()?
        })
    }
}

fn describe(path: String, add: &Value) -> File {
    let stats: Value =
        add["stats"].as_str().and_then(|stats| serde_json::from_str(stats).ok()).unwrap_or_default();
    let values = add["partitionValues"].as_object().into_iter().flatten();
    let mut texts: Vec<_> =
        values.map(|(name, text)| (name.clone(), text.as_str().map(str::to_owned))).collect();
    texts.sort();
    File {
        key: file_key(&path),
        name: path,
        bytes: add["size"].as_u64().unwrap_or(0),
        rows: stats["numRecords"].as_u64().unwrap_or(0),
        partition: Partition { texts, ..Partition::default() },
    }
}

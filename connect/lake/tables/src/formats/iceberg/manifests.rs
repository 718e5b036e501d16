//! Manifests and files of position deletes.

use crate::{
    error::Result,
    files::{Input, Output},
    formats::{Change, File, NewFile, Partition, Positions, State},
    reading::reading_bytes,
    store::Store,
    sweep::Mark,
};
use arrow_array::{Int64Array, RecordBatch, StringArray, cast::AsArray, types::Int64Type};
use bytes::Bytes;
use iceberg::{
    io::FileIO,
    spec::{
        DataContentType, DataFile, DataFileFormat, FormatVersion, Manifest, ManifestContentType,
        ManifestEntry, ManifestFile, ManifestList, ManifestListWriter, ManifestWriterBuilder, NestedField,
        PrimitiveType, Schema, Snapshot, TableMetadata, Type,
    },
};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
};

/// This many manifests with fewer than [`FULL_MANIFEST`] files become one.
const MANIFESTS_PER_MERGE: usize = 16;
const FULL_MANIFEST: usize = 200;
/// This many files of deletes in one partition become one.
const DELETES_PER_MERGE: usize = 8;
/// The memory for a manifest list, or for the encoders of a file of deletes.
const SMALL_WORK_BYTES: usize = 1 << 20;

/// The manifests of the current snapshot. Files never change, so each is read once.
#[derive(Default)]
pub struct Manifests {
    current: Vec<ManifestFile>,
    /// The live files, by the path of their manifest.
    entries: HashMap<String, Vec<(DataContentType, Arc<File>)>>,
    /// The content of each file of position deletes.
    deletes: HashMap<String, (Arc<File>, Positions)>,
    /// That of the files of the last offer, by their names.
    offered: Mutex<HashMap<String, Positions>>,
}

/// Estimates the memory of a manifest's entries, which its file has compressed.
fn decoded_bytes(manifest: &ManifestFile) -> usize {
    usize::try_from(manifest.manifest_length).unwrap_or(0).saturating_mul(32)
}

async fn read_list(store: &Store, snapshot: &Snapshot) -> Result<Vec<ManifestFile>> {
    let bytes = store.get(&store.key(snapshot.manifest_list())?).await?;
    Ok(ManifestList::parse_with_version(&bytes, FormatVersion::V2)?.consume_entries().into_iter().collect())
}

/// Returns the live entries, with what they inherit.
async fn read_manifest(store: &Store, manifest: &ManifestFile) -> Result<Vec<ManifestEntry>> {
    let (entries, _) =
        Manifest::parse_avro(&store.get(&store.key(&manifest.manifest_path)?).await?)?.into_parts();
    let inherit = |mut entry: ManifestEntry| {
        entry.snapshot_id.get_or_insert(manifest.added_snapshot_id);
        entry.sequence_number.get_or_insert(manifest.sequence_number);
        entry.file_sequence_number.get_or_insert(manifest.sequence_number);
        entry
    };
    Ok(entries.into_iter().filter(|entry| entry.is_alive()).map(Arc::unwrap_or_clone).map(inherit).collect())
}

/// The caller has the memory for all entries.
async fn read_manifests(store: &Store, manifests: Vec<ManifestFile>) -> Result<Vec<ManifestEntry>> {
    let read = |manifest: ManifestFile| async move { read_manifest(store, &manifest).await };
    Ok(store.overlap(manifests, |_| 0, read).await?.into_iter().flatten().collect())
}

async fn read_deletes(store: &Store, file: &File) -> Result<Positions> {
    let mut input =
        Input::open(store, &file.key, file.bytes, |path| path == ["file_path"] || path == ["pos"]).await?;
    let mut positions = Positions::new();
    while let Some(batch) = input.next().await? {
        let (names, rows) = (batch.column(0).as_string::<i32>(), batch.column(1).as_primitive::<Int64Type>());
        for (name, row) in names.iter().flatten().zip(rows.values()) {
            positions.entry(name.to_owned()).or_default().insert(*row as u64);
        }
    }
    Ok(positions)
}

async fn write_deletes(
    store: &Store,
    mark: &Mark,
    partition: &Partition,
    positions: &Positions,
) -> Result<Option<NewFile>> {
    let fields =
        [(2_147_483_546, "file_path", PrimitiveType::String), (2_147_483_545, "pos", PrimitiveType::Long)];
    let fields =
        fields.map(|(id, name, kind)| Arc::new(NestedField::required(id, name, Type::Primitive(kind))));
    let schema = Arc::new(Schema::builder().with_fields(fields).build()?);
    let arrow = Arc::new(iceberg::arrow::schema_to_arrow_schema(&schema)?);
    let mut output = Output::new(&schema).await?;
    for (name, rows) in positions {
        for rows in rows.iter().map(|row| row as i64).collect::<Vec<_>>().chunks(8192) {
            let names = Arc::new(StringArray::from_iter_values(std::iter::repeat_n(name, rows.len())));
            output
                .write(&RecordBatch::try_new(
                    arrow.clone(),
                    vec![names, Arc::new(Int64Array::from(rows.to_vec()))],
                )?)
                .await?;
        }
    }
    let key = store.place(format!("data/{}-deletes.parquet", mark.new_uuid()));
    output.store(store, key, partition, DataContentType::PositionDeletes).await
}

/// The keys of all files that a snapshot has.
pub async fn needed(store: &Store, metadata: &TableMetadata) -> Result<HashSet<String>> {
    // Most manifests and files are in many snapshots, so the results are joined as they come.
    let manifests = &Mutex::new(HashMap::new());
    let keys = &Mutex::new(HashSet::new());

    let add_list = |snapshot: Arc<Snapshot>| async move {
        keys.lock().insert(store.key(snapshot.manifest_list())?);
        for manifest in read_list(store, &snapshot).await? {
            manifests.lock().insert(manifest.manifest_path.clone(), manifest);
        }
        Ok(())
    };
    let snapshots = metadata.snapshots().cloned().collect();
    store.overlap(snapshots, |_| SMALL_WORK_BYTES, add_list).await?;

    let add_manifest = |manifest: ManifestFile| async move {
        keys.lock().insert(store.key(&manifest.manifest_path)?);
        for entry in read_manifest(store, &manifest).await? {
            keys.lock().insert(store.key(entry.file_path())?);
        }
        Ok(())
    };
    let manifests = std::mem::take(&mut *manifests.lock()).into_values().collect();
    store.overlap(manifests, decoded_bytes, add_manifest).await?;

    let mut needed = std::mem::take(&mut *keys.lock());
    let statistics = metadata.statistics_iter().map(|file| &file.statistics_path);
    let of_partitions = metadata.partition_statistics_iter().map(|file| &file.statistics_path);
    needed.extend(statistics.chain(of_partitions).filter_map(|url| store.key(url).ok()));
    Ok(needed)
}

/// The content of one new manifest.
#[derive(Default)]
struct Draft {
    added: Vec<DataFile>,
    sources: Vec<ManifestFile>,
}

/// True for a manifest of deletes, and the id of its partition spec.
type Kind = (bool, i32);

impl Manifests {
    /// Gives `state` the files and the deleted rows of the current snapshot.
    pub async fn follow(&mut self, store: &Store, metadata: &TableMetadata, state: &mut State) -> Result<()> {
        let mut known = std::mem::take(self);
        if let Some(snapshot) = metadata.current_snapshot() {
            self.current = read_list(store, snapshot).await?;
        }

        let is_new = |manifest: &&ManifestFile| !known.entries.contains_key(&manifest.manifest_path);
        let new = self.current.iter().filter(is_new).cloned().collect();
        let describe = |manifest: ManifestFile| async move {
            let entries = Self::describe(store, &manifest).await?;
            Ok((manifest.manifest_path, entries))
        };
        known.entries.extend(store.overlap(new, decoded_bytes, describe).await?);

        let mut unread = Vec::new();
        for manifest in &self.current {
            let Some(entries) = known.entries.remove(&manifest.manifest_path) else { continue };
            for (content, file) in &entries {
                let offered = known.offered.get_mut().remove(&file.name);
                let positions = known.deletes.remove(&file.name).map(|(_, positions)| positions).or(offered);
                match (content, positions) {
                    (DataContentType::Data, _) => state.files.push(file.clone()),
                    (DataContentType::EqualityDeletes, _) => state.is_rewritable = false,
                    (_, Some(rows)) => drop(self.deletes.insert(file.name.clone(), (file.clone(), rows))),
                    (_, None) => unread.push(file.clone()),
                }
            }
            self.entries.insert(manifest.manifest_path.clone(), entries);
        }

        let read = |file: Arc<File>| async move {
            let positions = read_deletes(store, &file).await?;
            Ok((file.name.clone(), (file, positions)))
        };
        self.deletes.extend(store.overlap(unread, |file| reading_bytes(file), read).await?);

        for (name, rows) in self.deletes.values().flat_map(|(_, positions)| positions) {
            *state.deleted.entry(name.clone()).or_default() |= rows;
        }
        Ok(())
    }

    /// The descriptions of the current files, by their names.
    pub async fn descriptions(&self, store: &Store) -> Result<HashMap<String, DataFile>> {
        let all = read_manifests(store, self.current.clone()).await?.into_iter();
        Ok(all.map(|entry| (entry.file_path().to_owned(), entry.data_file)).collect())
    }

    /// A file in another format than Parquet is treated like an equality delete: it stops merges.
    async fn describe(store: &Store, manifest: &ManifestFile) -> Result<Vec<(DataContentType, Arc<File>)>> {
        let describe = |entry: ManifestEntry| {
            let values = entry.data_file.partition().clone();
            let file = File {
                name: entry.file_path().to_owned(),
                key: store.key(entry.file_path())?,
                bytes: entry.file_size_in_bytes(),
                rows: entry.record_count(),
                partition: Partition { spec_id: manifest.partition_spec_id, values, texts: Vec::new() },
            };
            let is_parquet = entry.file_format() == DataFileFormat::Parquet;
            Ok((
                if is_parquet { entry.content_type() } else { DataContentType::EqualityDeletes },
                Arc::new(file),
            ))
        };
        read_manifest(store, manifest).await?.into_iter().map(describe).collect()
    }

    /// Writes at most one file of deletes for each partition. It takes over the older ones of its partition if they
    /// are many, or name a file that is gone. Those are added to `removed`.
    async fn plan_deletes<'a>(
        &'a self,
        store: &Store,
        mark: &Mark,
        state: &State,
        change: &Change,
        removed: &mut HashSet<&'a str>,
    ) -> Result<Vec<NewFile>> {
        let stays = |file: &&Arc<File>| !removed.contains(file.name.as_str());
        let live: HashMap<&String, &Partition> =
            state.files.iter().filter(stays).map(|file| (&file.name, &file.partition)).collect();
        let mut fresh: HashMap<&Partition, Positions> = HashMap::new();
        let mut add = |positions: &Positions| {
            for (name, rows) in positions {
                if let Some(partition) = live.get(name) {
                    *fresh.entry(partition).or_default().entry(name.clone()).or_default() |= rows;
                }
            }
        };
        add(&change.deleted);
        let mut older: HashMap<&Partition, Vec<&(Arc<File>, Positions)>> = HashMap::new();
        self.deletes
            .values()
            .for_each(|deletes| older.entry(&deletes.0.partition).or_default().push(deletes));
        for files in older.into_values().filter(|_| state.is_rewritable) {
            let dangles =
                files.iter().flat_map(|(_, positions)| positions.keys()).any(|name| !live.contains_key(name));
            if dangles || files.len() >= DELETES_PER_MERGE {
                for (file, positions) in files {
                    add(positions);
                    removed.insert(&file.name);
                }
            }
        }

        self.offered.lock().clear();
        let write = |(partition, positions): (Partition, Positions)| async move {
            let written = write_deletes(store, mark, &partition, &positions).await?;
            self.offered.lock().extend(written.as_ref().map(|new| (new.file.name.clone(), positions)));
            Ok(written)
        };
        let fresh = fresh.into_iter().map(|(partition, positions)| (partition.clone(), positions)).collect();
        Ok(store.overlap(fresh, |_| SMALL_WORK_BYTES, write).await?.into_iter().flatten().collect())
    }

    /// Writes the manifests of the next snapshot. Returns their list, and the summary.
    pub async fn write(
        &self,
        store: &Store,
        metadata: &TableMetadata,
        state: &State,
        change: &Change,
        snapshot_id: i64,
    ) -> Result<(Bytes, HashMap<String, String>)> {
        let mut removed: HashSet<&str> = change.removed.iter().map(|file| file.name.as_str()).collect();
        let deletes = self.plan_deletes(store, &super::mark(metadata), state, change, &mut removed).await?;
        let mut drafts: BTreeMap<Kind, Draft> = BTreeMap::new();
        for (is_delete, new) in
            change.added.iter().map(|new| (false, new)).chain(deletes.iter().map(|new| (true, new)))
        {
            drafts
                .entry((is_delete, new.file.partition.spec_id))
                .or_default()
                .added
                .push(new.described.clone());
        }
        let entries = |manifest: &ManifestFile| &self.entries[&manifest.manifest_path];
        let is_small = |manifest: &&ManifestFile| entries(manifest).len() < FULL_MANIFEST;
        let merges = self.current.iter().filter(is_small).count() >= MANIFESTS_PER_MERGE;
        let mut list = Vec::new();
        let mut copies = Vec::new();
        for manifest in self.current.iter().filter(|manifest| !entries(manifest).is_empty()) {
            let loses_file = entries(manifest).iter().any(|(_, file)| removed.contains(file.name.as_str()));
            let kind = (manifest.content == ManifestContentType::Deletes, manifest.partition_spec_id);
            if loses_file || (merges && is_small(&manifest)) {
                drafts.entry(kind).or_default().sources.push(manifest.clone());
            } else if manifest.content == ManifestContentType::Data && manifest.has_deleted_files() {
                // The entries of deleted files have bounds, which can be values of erased rows.
                copies.push((kind, Draft { added: Vec::new(), sources: vec![manifest.clone()] }));
            } else {
                list.push(manifest.clone());
            }
        }

        let removed = &removed;
        let bytes = |(_, draft): &(Kind, Draft)| 2 * draft.sources.iter().map(decoded_bytes).sum::<usize>();
        let write = |(kind, draft)| write_manifest(store, metadata, snapshot_id, kind, draft, removed);
        copies.extend(drafts);
        list.extend(store.overlap(copies, bytes, write).await?);

        let memory = FileIO::new_with_memory();
        let output = memory.new_output("memory:/list")?.writer().await?;
        let (parent, sequence) = (metadata.current_snapshot_id(), metadata.next_sequence_number());
        let mut writer = ManifestListWriter::v2(output, snapshot_id, parent, sequence);
        writer.add_manifests(list.into_iter())?;
        writer.close().await?;
        Ok((memory.new_input("memory:/list")?.read().await?, self.summary(change, &deletes, removed)))
    }

    fn summary(
        &self,
        change: &Change,
        deletes: &[NewFile],
        removed: &HashSet<&str>,
    ) -> HashMap<String, String> {
        use DataContentType::{Data, EqualityDeletes, PositionDeletes};
        let old = self.entries.values().flatten().filter(|(_, file)| !removed.contains(file.name.as_str()));
        let new = change.added.iter().chain(deletes).map(|new| (new.described.content_type(), &new.file));
        let live: Vec<(DataContentType, &File)> =
            old.map(|(content, file)| (*content, &**file)).chain(new).collect();
        let of =
            |wanted| live.iter().filter(move |(content, _)| *content == wanted).map(|(_, file)| file.rows);
        let figures = [
            ("added-data-files", change.added.len() as u64),
            ("added-records", change.added.iter().map(|new| new.file.rows).sum()),
            ("deleted-data-files", change.removed.len() as u64),
            ("deleted-records", change.removed.iter().map(|file| file.rows).sum()),
            ("total-records", of(Data).sum()),
            ("total-data-files", of(Data).count() as u64),
            ("total-delete-files", (live.len() - of(Data).count()) as u64),
            ("total-position-deletes", of(PositionDeletes).sum()),
            ("total-equality-deletes", of(EqualityDeletes).sum()),
            ("total-files-size", live.iter().map(|(_, file)| file.bytes).sum()),
        ];
        let shown = figures.into_iter().filter(|(name, figure)| *figure > 0 || name.starts_with("total-"));
        shown.map(|(name, figure)| (name.to_owned(), figure.to_string())).collect()
    }
}

async fn write_manifest(
    store: &Store,
    metadata: &TableMetadata,
    snapshot_id: i64,
    (is_delete, spec_id): Kind,
    draft: Draft,
    removed: &HashSet<&str>,
) -> Result<ManifestFile> {
    let unknown = || crate::error::Failure::Restart(format!("the table has no partition spec {spec_id}"));
    let spec = (**metadata.partition_spec_by_id(spec_id).ok_or_else(unknown)?).clone();
    let types = spec.partition_type(metadata.current_schema())?;
    let promote = |file| super::promotion::promote(file, spec_id, &types);
    let memory = FileIO::new_with_memory();
    let output = memory.new_output("memory:/manifest")?;
    let builder =
        ManifestWriterBuilder::new(output, Some(snapshot_id), metadata.current_schema().clone(), spec);
    let mut writer = if is_delete { builder.build_v2_deletes() } else { builder.build_v2_data() };
    for described in draft.added {
        writer.add_file(promote(described)?, metadata.next_sequence_number())?;
    }
    for entry in read_manifests(store, draft.sources).await? {
        let (sequence, file_sequence) = (entry.sequence_number.unwrap_or(0), entry.file_sequence_number);
        if removed.contains(entry.file_path()) {
            writer.add_delete_file(promote(entry.data_file)?, sequence, file_sequence)?;
        } else {
            let snapshot_id = entry.snapshot_id.unwrap_or(0);
            writer.add_existing_file(promote(entry.data_file)?, snapshot_id, sequence, file_sequence)?;
        }
    }
    let manifest = writer.write_manifest_file().await?;
    let key = store.place(format!("metadata/{}-m0.avro", super::mark(metadata).new_uuid()));
    store.put(&key, memory.new_input("memory:/manifest")?.read().await?).await?;
    Ok(ManifestFile { manifest_path: store.url(&key), ..manifest })
}

//! Stores state atomically with Debezium's offset.
//!
//! An offset has only flat values, and Debezium ignores fields that it does not know. So the field `klamm` holds a
//! small JSON text. Large state is written first, as notes, and that text refers to it by slot and hash.
//!
//! A new state takes the next slot. One that only adds lines gets further parts in the same slot, which leaves the parts
//! of earlier offsets as they are.

use crate::{
    Config,
    bugs::Bug,
    held::HeldTables,
    records::Numbers,
    snapshot::{KnownTable, Scan, Snapshots},
};
use base64::{Engine, prelude::BASE64_STANDARD};
use klamm_connect_api::{Error, Notes, Position, Result};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt::Display, sync::Arc};
use twox_hash::XxHash3_64;

const OWN: &str = "klamm";
const SNAPSHOT: &str = "snapshot";
const SNAPSHOT_COMPLETED: &str = "snapshot_completed";

/// One for the stored offset, one for the offset that is being stored, and one for the poll that runs meanwhile.
const SLOTS: u8 = 3;
/// A note is one record of the offsets topic.
const PART_BYTES: usize = 256 << 10;

#[derive(Serialize, Deserialize)]
struct Checkpoint {
    /// The hash of the offset's other fields. It shows whether the user has altered them.
    position: u64,
    scan: Scan,
    tables: Reference,
    database: Option<Reference>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    held: Option<Reference>,
    #[serde(default, skip_serializing_if = "Numbers::is_empty")]
    numbers: Numbers,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct Reference {
    slot: u8,
    parts: usize,
    hash: u64,
}

#[derive(Default)]
pub struct Restored {
    pub snapshots: Option<Snapshots>,
    pub database: Option<Arc<str>>,
    held: Option<Arc<str>>,
    pub numbers: Numbers,
    /// The offset refers to state that this offset store does not have.
    pub is_missing: bool,
}

impl Restored {
    pub fn held_tables(&self, config: &Arc<Config>) -> Result<HeldTables> {
        let sent = self.snapshots.iter().flat_map(|snapshots| snapshots.tables().iter());
        HeldTables::restore(config.clone(), self.held.as_deref(), sent.map(|table| table.name.clone()))
    }
}

/// The text of a note, and where it is stored.
type Stored = Option<(Arc<str>, Reference)>;

pub struct Checkpoints {
    notes: Notes,
    /// The fields that the keys of all its notes have.
    owner: Position,
    tables: Option<(Arc<[KnownTable]>, Reference)>,
    database: Stored,
    held: Stored,
    has_noted_offset: bool,
}

/// Takes an offset from [`Checkpoints::attach`].
pub fn replace_numbers(offset: &mut Position, numbers: &Numbers) -> Result<()> {
    let text = offset.get(OWN).and_then(|own| own.as_str()).unwrap_or_default();
    let checkpoint =
        Checkpoint { numbers: numbers.clone(), ..serde_json::from_str(text).map_err(unexpected)? };

    offset.insert(OWN.to_owned(), serde_json::to_string(&checkpoint).map_err(unexpected)?.into());
    Ok(())
}

impl Checkpoints {
    pub fn new(notes: Notes, connector: &str, partition: &Position) -> Self {
        let mut owner = partition.clone();
        owner.insert("cdc".to_owned(), connector.into());
        Self { notes, owner, tables: None, database: None, held: None, has_noted_offset: false }
    }

    /// Notes outlast a reset of the offsets.
    pub async fn has_had_offset(&mut self) -> Result<bool> {
        self.has_noted_offset = self.notes.get(&self.key("offset")).await?.is_some();
        Ok(self.has_noted_offset)
    }

    pub async fn note_stored_offset(&mut self) -> Result<()> {
        if !self.has_noted_offset {
            self.notes
                .put(self.key("offset"), Position::from_iter([("stored".to_owned(), true.into())]))
                .await?;
            self.has_noted_offset = true;
        }
        Ok(())
    }

    /// See [`Session::take_floor`](crate::Session::take_floor).
    pub async fn floor(&self) -> Result<Option<Position>> {
        Ok(self.notes.get(&self.key("floor")).await?.filter(|floor| !floor.is_empty()))
    }

    /// `None` removes it.
    pub async fn set_floor(&self, floor: Option<Position>) -> Result<()> {
        self.notes.put(self.key("floor"), floor.unwrap_or_default()).await
    }

    pub async fn restore(&mut self, offset: &Position) -> Result<Restored> {
        let Some(own) = offset.get(OWN) else { return Ok(Restored::default()) };
        let checkpoint: Checkpoint =
            serde_json::from_str(own.as_str().unwrap_or_default()).map_err(|error| {
                Error::Fatal(format!(
                    "the field {OWN} of the offset is damaged ({error}). Alter the offset without it."
                ))
            })?;

        let tables = self.read("tables", checkpoint.tables).await?;
        let snapshots =
            tables.and_then(|text| Snapshots::resume(serde_json::from_str(&text).ok()?, checkpoint.scan));
        self.tables = snapshots.as_ref().map(|snapshots| (snapshots.tables().clone(), checkpoint.tables));

        if let Some(reference) = checkpoint.database.filter(|_| checkpoint.position == hash_position(offset))
        {
            self.database = self.read("database", reference).await?.map(|text| (text.into(), reference));
        }

        if let Some(reference) = checkpoint.held {
            self.held = self.read("held", reference).await?.map(|text| (text.into(), reference));
        }

        let [database, held] =
            [&self.database, &self.held].map(|note| note.as_ref().map(|(text, _)| text.clone()));
        Ok(Restored {
            is_missing: snapshots.is_none(),
            snapshots,
            database,
            held,
            numbers: checkpoint.numbers,
        })
    }

    /// Completes an offset. It may be repeated after an error, but each poll has only one state.
    pub async fn attach(
        &mut self,
        offset: &mut Position,
        snapshots: &Snapshots,
        database: Option<&Arc<str>>,
        held: &Arc<str>,
        numbers: &Numbers,
    ) -> Result<()> {
        let tables = match &self.tables {
            Some((known, reference)) if Arc::ptr_eq(known, snapshots.tables()) => *reference,
            last => {
                let text = serde_json::to_string(&**snapshots.tables()).map_err(unexpected)?;
                self.write("tables", &text, last.as_ref().map(|(_, reference)| *reference)).await?
            }
        };
        self.tables = Some((snapshots.tables().clone(), tables));

        self.database = self.update("database", database, &self.database).await?;
        self.held = self.update("held", Some(held), &self.held).await?;
        let [database, held] =
            [&self.database, &self.held].map(|note| note.as_ref().map(|(_, place)| *place));

        // Debezium takes a whole snapshot if it finds these.
        if snapshots.remaining() > 0 {
            offset.insert(SNAPSHOT.to_owned(), "INITIAL".into());
            offset.insert(SNAPSHOT_COMPLETED.to_owned(), false.into());
        }

        let scan = snapshots.scan().clone();
        let numbers = numbers.clone();
        let checkpoint =
            Checkpoint { position: hash_position(offset), scan, tables, database, held, numbers };
        offset.insert(OWN.to_owned(), serde_json::to_string(&checkpoint).map_err(unexpected)?.into());
        Ok(())
    }

    async fn update(&self, kind: &str, text: Option<&Arc<str>>, last: &Stored) -> Result<Stored> {
        let Some(text) = text else { return Ok(None) };
        let reference = match last {
            Some((known, reference)) if Arc::ptr_eq(known, text) => *reference,
            Some((known, reference))
                if let Some(lines) = text.strip_prefix(&**known).filter(|rest| rest.starts_with('\n')) =>
            {
                let hash = XxHash3_64::oneshot(text.as_bytes());
                self.add_parts(kind, lines, Reference { hash, ..*reference }).await?
            }
            _ => self.write(kind, text, last.as_ref().map(|(_, reference)| *reference)).await?,
        };
        Ok(Some((text.clone(), reference)))
    }

    async fn write(&self, kind: &str, text: &str, last: Option<Reference>) -> Result<Reference> {
        let hash = XxHash3_64::oneshot(text.as_bytes());
        let slot = match last {
            Some(last) if last.hash == hash => return Ok(last),
            Some(last) if !Bug::OverwriteState.is_active() => (last.slot + 1) % SLOTS,
            _ => 0,
        };

        self.add_parts(kind, text, Reference { slot, parts: 0, hash }).await
    }

    /// Frames of zstd that follow each other unpack as one text.
    async fn add_parts(&self, kind: &str, text: &str, mut reference: Reference) -> Result<Reference> {
        let packed = zstd::bulk::compress(text.as_bytes(), 1).map_err(unexpected)?;

        for part in packed.chunks(PART_BYTES) {
            let note = Position::from_iter([("zstd".to_owned(), BASE64_STANDARD.encode(part).into())]);
            self.notes.put(self.key(&format!("{kind}.{}.{}", reference.slot, reference.parts)), note).await?;
            reference.parts += 1;
        }
        Ok(reference)
    }

    async fn read(&self, kind: &str, Reference { slot, parts, hash }: Reference) -> Result<Option<String>> {
        let mut packed = Vec::new();
        for index in 0..parts {
            let note = self.notes.get(&self.key(&format!("{kind}.{slot}.{index}"))).await?;
            let Some(part) = note.and_then(|note| BASE64_STANDARD.decode(note.get("zstd")?.as_str()?).ok())
            else {
                return Ok(None);
            };
            packed.extend(part);
        }

        let bytes = zstd::decode_all(&packed[..]).ok().filter(|bytes| XxHash3_64::oneshot(bytes) == hash);
        Ok(bytes.and_then(|bytes| String::from_utf8(bytes).ok()))
    }

    fn key(&self, name: &str) -> Position {
        let mut key = self.owner.clone();
        key.insert("state".to_owned(), name.into());
        key
    }
}

/// True if the offset shows a snapshot that has not ended, in the form of any version of Debezium.
pub fn is_in_snapshot(offset: &Position) -> bool {
    let is_true = |name: &str| offset.get(name).is_some_and(|value| value == true || value == "true");
    let has_begun =
        is_true(SNAPSHOT) || offset.get(SNAPSHOT).is_some_and(|kind| kind == "INITIAL" || kind == "BLOCKING");
    let has_ended = is_true(SNAPSHOT_COMPLETED) || is_true("last_snapshot_record");

    (has_begun && !has_ended) || offset.contains_key("incremental_snapshot_collections")
}

fn hash_position(offset: &Position) -> u64 {
    let fields: BTreeMap<_, _> =
        offset.iter().filter(|(name, value)| *name != OWN && !value.is_null()).collect();
    XxHash3_64::oneshot(&serde_json::to_vec(&fields).unwrap_or_default())
}

fn unexpected(error: impl Display) -> Error {
    Error::Unexpected(format!("the state of the connector cannot be encoded: {error}"))
}

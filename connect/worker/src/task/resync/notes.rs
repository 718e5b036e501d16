//! The stored state of resync, verify and repair, among the notes of the offset store.
//!
//! The store has no conditional write, so each kind of note has one writer: the REST API, the source's task, or the
//! sink's task with partition 0. An answer has the id of its question. Any task may write a rejection or a writer,
//! because all would write the same, and a drift, because the repair for the last one serves all.

use super::{
    Consent,
    engine::{Cause, Cost},
    marks::Mark,
};
use crate::worker::Worker;
use klamm_connect_api::{DriftKind, Notes, Origin, Position, Result, SourceTable};
use klamm_connect_client::{CopyResync, Verification};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{sync::Semaphore, time::Instant};

const KIND: &str = "resync";
const CONTENT: &str = "content";

pub const REFRESH_INTERVAL: Duration = Duration::from_millis(500);
const VERIFICATIONS_MAX: usize = 4;

/// The subject of a note. `sink` is empty for a table of the source itself, and `table` too for the whole source.
/// Without `source`, `table` is a topic of the sink.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Place {
    pub source: String,
    pub table: String,
    pub sink: String,
}

impl Place {
    pub fn new(source: &str, table: &str) -> Self {
        Self { source: source.to_owned(), table: table.to_owned(), sink: String::new() }
    }

    pub fn in_sink(&self, sink: &str) -> Self {
        Self { sink: sink.to_owned(), ..self.clone() }
    }

    fn key(&self, kind: &str) -> Arc<Position> {
        let fields = [(KIND, kind), ("source", &self.source), ("table", &self.table), ("sink", &self.sink)];
        Arc::new(fields.into_iter().map(|(name, value)| (name.to_owned(), json!(value))).collect())
    }
}

/// A user's request for a snapshot, a comparison or a repair.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Request {
    pub id: String,
    pub table: SourceTable,
    /// After the source's transformations.
    pub topic: String,
    pub rate: Option<u32>,
    /// Only for a repair.
    #[serde(default)]
    pub consent: Option<Consent>,
}

/// The last snapshot of a table.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Snapshot {
    pub id: String,
    /// The last request before it began.
    pub request: Option<String>,
    pub table: SourceTable,
    pub topic: String,
    pub drops_deletes: bool,
    pub cause: String,
    /// The id of the last snapshot that may have come from another database than the records before it.
    pub database: Option<String>,
    pub has_missed_deletes: bool,
    pub from: Mark,
    pub to: Option<Mark>,
    /// The sinks that existed at its end.
    pub sinks: BTreeSet<String>,
    pub failure: Option<String>,
}

impl Snapshot {
    pub fn includes(&self, Origin { partition: (topic, index), offset, .. }: &Origin) -> bool {
        **topic == *self.topic
            && *offset >= self.from.offset(*index)
            && self.to.as_ref().is_none_or(|to| *offset < to.offset(*index))
    }

    pub fn is_running(&self) -> bool {
        self.to.is_none() && self.failure.is_none()
    }
}

/// The state of a copy after its last snapshot, and after its last repair.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Repair {
    pub id: String,
    pub consent: Option<Consent>,
    pub report: CopyResync,
    /// These two outlast the snapshot. Otherwise the next one would delete the rows that this one has kept.
    pub has_kept_rows: bool,
    /// The [`Snapshot::database`] whose rows the copy is known to have.
    pub database: Option<String>,
    #[serde(default)]
    pub upkeep: Upkeep,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Upkeep {
    pub topic: String,
    /// The ids of the causes that need no further repair.
    pub served: BTreeSet<String>,
    /// It differs from a database that may have been rewound, so it changes only by a command.
    pub is_rewound: bool,
    /// By partition. The records before these offsets would undo a repair.
    pub passed: Vec<i64>,
    pub report: Option<Verification>,
    /// The id of the first report in a row that has left differences.
    pub waiting_since: Option<String>,
    pub cost: Cost,
}

impl Upkeep {
    /// Returns the report if it has left more differences than a user has accepted.
    pub fn waiting(&self, accepted: Option<&AcceptedRows>) -> Option<&Verification> {
        let since = self.waiting_since.as_ref()?;
        let rows = accepted.filter(|accepted| accepted.since == *since).map_or(0, |accepted| accepted.rows);
        self.report.as_ref().filter(|report| report.left() > rows)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AcceptedRows {
    /// See [`Upkeep::waiting_since`].
    pub since: String,
    pub rows: u64,
}

#[derive(Clone, Serialize, Deserialize)]
pub enum Note {
    Request(Request),
    Snapshot(Box<Snapshot>),
    Consent {
        id: String,
        consent: Consent,
    },
    Repair(Box<Repair>),
    Verification(Verification),
    /// The values that have acted, with the latest at the end.
    Annotations(Vec<String>),
    /// The sink has skipped a row of the snapshot with this id.
    Rejection(String),
    /// The source has sent records as the [writer](SourceTable::writer) that stands in the place of the table.
    Writer,
    Drift(Cause),
    /// The drifts of the sink's topic are recorded.
    Watched,
    /// Each former name of a column of the table, with the next one.
    Renames(BTreeSet<(String, String)>),
    /// A repair asks the source's task to review its table, and that answers with the same id.
    Question(String),
    Answer(String),
    /// A connector's last ones, each with its number and the text of its notices.
    Acceptances(Vec<(u64, String)>),
    AcceptedRows(AcceptedRows),
    /// The ids of those for which a copy that is repaired only by a command shows no notice.
    AcceptedCauses(BTreeSet<String>),
}

impl Note {
    fn kind(&self) -> &'static str {
        match self {
            Self::Request(_) => "request",
            Self::Snapshot(_) => "snapshot",
            Self::Consent { .. } => "consent",
            Self::Repair(_) => "repair",
            Self::Verification(_) => "verification",
            Self::Annotations(_) => "annotations",
            Self::Rejection(_) => "rejection",
            Self::Writer => "writer",
            Self::Drift(cause) => match cause.kind {
                DriftKind::Schema => "drift of schema",
                DriftKind::Values => "drift of values",
                DriftKind::Removal => "drift by removal",
                DriftKind::Cascade => "drift by cascade",
                DriftKind::Gap => "drift by gap",
                DriftKind::Fork => "drift by fork",
                DriftKind::HiddenRemoval => "drift by hidden removal",
                DriftKind::OtherDatabase => "drift by other database",
                DriftKind::Archive => "drift of archive",
                DriftKind::ClosedClaims => "drift by closed claims",
            },
            Self::Renames(_) => "renames",
            Self::Watched => "watched",
            Self::AcceptedCauses(_) => "accepted causes",
            Self::Question(_) => "question",
            Self::Answer(_) => "answer",
            Self::Acceptances(_) => "acceptances",
            Self::AcceptedRows(_) => "accepted rows",
        }
    }
}

/// All notes at one time.
#[derive(Default)]
pub struct Board {
    /// One for a sink asks for a comparison.
    pub requests: BTreeMap<Place, Request>,
    pub snapshots: BTreeMap<Place, Snapshot>,
    consents: BTreeMap<Place, (String, Consent)>,
    pub repairs: BTreeMap<Place, Repair>,
    verifications: BTreeMap<Place, Verification>,
    pub annotations: BTreeMap<String, Vec<String>>,
    pub rejections: BTreeMap<Place, String>,
    pub writers: BTreeSet<Place>,
    /// By topic.
    drifts: BTreeMap<String, Vec<(Place, Cause)>>,
    /// The sinks that have served each of them.
    served: BTreeMap<String, BTreeSet<String>>,
    pub renames: BTreeMap<Place, BTreeSet<(String, String)>>,
    pub watched: BTreeSet<Place>,
    accepted_causes: BTreeMap<Place, BTreeSet<String>>,
    pub questions: BTreeMap<Place, String>,
    pub answers: BTreeMap<Place, String>,
    pub acceptances: BTreeMap<String, Vec<(u64, String)>>,
    pub accepted_rows: BTreeMap<Place, AcceptedRows>,
}

impl Board {
    fn add(&mut self, place: Place, note: Note) {
        match note {
            Note::Request(request) => drop(self.requests.insert(place, request)),
            Note::Snapshot(snapshot) => drop(self.snapshots.insert(place, *snapshot)),
            Note::Consent { id, consent } => drop(self.consents.insert(place, (id, consent))),
            Note::Repair(repair) => {
                for id in &repair.upkeep.served {
                    self.served.entry(id.clone()).or_default().insert(place.sink.clone());
                }
                self.repairs.insert(place, *repair);
            }
            Note::Verification(report) => drop(self.verifications.insert(place, report)),
            Note::Annotations(values) => drop(self.annotations.insert(place.source, values)),
            Note::Rejection(id) => drop(self.rejections.insert(place, id)),
            Note::Writer => _ = self.writers.insert(place),
            Note::Drift(cause) => self.drifts.entry(cause.topic.clone()).or_default().push((place, cause)),
            Note::Renames(all) => drop(self.renames.insert(place, all)),
            Note::Watched => _ = self.watched.insert(place),
            Note::AcceptedCauses(ids) => drop(self.accepted_causes.insert(place, ids)),
            Note::Question(id) => drop(self.questions.insert(place, id)),
            Note::Answer(id) => drop(self.answers.insert(place, id)),
            Note::Acceptances(all) => drop(self.acceptances.insert(place.source, all)),
            Note::AcceptedRows(rows) => drop(self.accepted_rows.insert(place, rows)),
        }
    }

    /// Those of the topic's sources and of its sinks.
    pub fn drifts(&self, topic: &str) -> &[(Place, Cause)] {
        self.drifts.get(topic).map_or(&[], Vec::as_slice)
    }

    pub fn all_drifts(&self) -> impl Iterator<Item = &(Place, Cause)> {
        self.drifts.values().flatten()
    }

    /// Returns the problem of a copy that no longer repairs itself, or never has, if its source has no notice for it.
    pub fn describe_unrepaired(&self, copy: &Place, topic: &str) -> Option<String> {
        let accepted = self.accepted_causes.get(copy);
        let is_due =
            |cause: &&Cause| cause.is_handed_over && accepted.is_none_or(|ids| !ids.contains(&cause.id));

        let cause = self.open_causes(copy, topic).find(is_due)?;
        Some(format!("the copy of {} is not repaired without a command: {}", copy.table, cause.text))
    }

    /// The drifts of a copy's table and of its sink.
    pub fn causes<'a>(&'a self, copy: &'a Place, topic: &str) -> impl Iterator<Item = &'a Cause> {
        let is_own = |place: &Place| match place.source.as_str() {
            "" => place.sink == copy.sink,
            source => source == copy.source && place.table == copy.table,
        };
        self.drifts(topic).iter().filter(move |(place, _)| is_own(place)).map(|(_, cause)| cause)
    }

    /// Those that no repair has served.
    pub fn open_causes<'a>(&'a self, copy: &'a Place, topic: &str) -> impl Iterator<Item = &'a Cause> {
        let last = self.repairs.get(copy);
        self.causes(copy, topic)
            .filter(move |cause| last.is_none_or(|last| !last.upkeep.served.contains(&cause.id)))
    }

    /// Returns the state of a copy in which these causes are served too.
    pub fn serve(&self, copy: &Place, topic: &str, causes: &[Cause]) -> Repair {
        let mut state = self.repairs.get(copy).cloned().unwrap_or_default();

        state.upkeep.served.retain(|id| self.causes(copy, topic).any(|cause| cause.id == *id));
        state.upkeep.served.extend(causes.iter().map(|cause| cause.id.clone()));
        topic.clone_into(&mut state.upkeep.topic);
        state
    }

    /// The copies that a sink has made of a topic, as far as they have had a repair.
    pub fn upkeeps<'a>(
        &'a self,
        sink: &'a str,
        topic: &'a str,
    ) -> impl Iterator<Item = (&'a Place, &'a Upkeep)> {
        let all = self.repairs.iter().map(|(copy, repair)| (copy, &repair.upkeep));
        all.filter(move |(copy, upkeep)| upkeep.topic == topic && copy.sink == sink)
    }

    /// The places of the drifts that wait for a repair by this sink.
    pub fn unserved<'a>(&'a self, sink: &'a str, topic: &str) -> impl Iterator<Item = &'a Place> {
        let is_open = move |(place, cause): &&(Place, Cause)| {
            (place.sink.is_empty() || place.sink == sink)
                && cause.kind.calls_for_repair()
                && self.served.get(&cause.id).is_none_or(|sinks| !sinks.contains(sink))
        };
        self.drifts(topic).iter().filter(is_open).map(|(place, _)| place)
    }

    /// True if one of them is the sink's own.
    pub fn has_open_gap(&self, sink: &str, topic: &str) -> bool {
        self.unserved(sink, topic).any(|place| place.source.is_empty())
    }

    /// True if an earlier note of an archive still makes each copy doubt.
    pub fn knows_archive(&self, place: &Place, topic: &str) -> bool {
        let mut own = self.drifts(topic).iter().filter(|(other, _)| other == place);
        own.any(|(_, cause)| cause.kind == DriftKind::Archive && !self.served.contains_key(&cause.id))
    }

    /// The tables of a source that have had a resync.
    pub fn tables_of(&self, source: &str) -> BTreeSet<&Place> {
        let all = self.requests.keys().chain(self.snapshots.keys());
        all.filter(|place| place.source == source && place.sink.is_empty()).collect()
    }

    /// Returns the request for a snapshot, unless one has begun since.
    pub fn open_request(&self, table: &Place) -> Option<&Request> {
        let served = self.snapshots.get(table).and_then(|snapshot| snapshot.request.as_ref());
        self.requests.get(table).filter(|request| Some(&request.id) != served)
    }

    pub fn consent(&self, copy: &Place, snapshot: &str) -> Option<Consent> {
        self.consents.get(copy).filter(|(id, _)| id == snapshot).map(|(_, consent)| *consent)
    }

    /// Returns the report of a copy, unless it is about another snapshot or another consent.
    pub fn report(&self, copy: &Place, snapshot: &str) -> Option<&CopyResync> {
        let repair = self.repairs.get(copy)?;
        (repair.id == snapshot && repair.consent == self.consent(copy, snapshot)).then_some(&repair.report)
    }

    /// Returns the answer to the last request for a comparison.
    pub fn verification(&self, copy: &Place) -> Option<&Verification> {
        let request = self.requests.get(copy)?;
        self.verifications.get(copy).filter(|report| report.id == request.id)
    }
}

/// The part of a worker that all resyncs share.
pub struct Resyncs {
    /// Hundreds of tasks ask for it.
    cached: parking_lot::Mutex<Option<(Instant, Arc<Board>)>>,
    /// Each has a connection to its source.
    pub(super) verifications: Semaphore,
}

impl Default for Resyncs {
    fn default() -> Self {
        Self { cached: parking_lot::Mutex::default(), verifications: Semaphore::new(VERIFICATIONS_MAX) }
    }
}

/// A note that this version cannot read is left out, and so proves nothing.
fn parse_all(worker: &Worker) -> Vec<(Place, Note)> {
    let parse = |(key, note): (&Position, &Position)| {
        let content = key.get(KIND).and(note.get(CONTENT))?.as_str()?;
        Some((serde_json::from_value(key.clone().into()).ok()?, serde_json::from_str(content).ok()?))
    };
    worker.offsets.table.read().of(Notes::OWNER).filter_map(parse).collect()
}

/// It has this worker's own writes, and may lack the latest of others.
pub fn read(worker: &Worker) -> Arc<Board> {
    let mut cached = worker.resyncs.cached.lock();
    cached.take_if(|(read_at, _)| read_at.elapsed() >= REFRESH_INTERVAL);

    let (_, board) = cached.get_or_insert_with(|| {
        let mut board = Board::default();
        parse_all(worker).into_iter().for_each(|(place, note)| board.add(place, note));
        (Instant::now(), Arc::new(board))
    });
    board.clone()
}

/// Returns when [`read`] has the next change of the offsets, among which the notes are, and otherwise after `patience`.
pub async fn await_change<T>(offsets: &mut tokio::sync::watch::Receiver<T>, patience: Duration) {
    if tokio::time::timeout(patience, offsets.changed()).await.is_ok() {
        tokio::time::sleep(REFRESH_INTERVAL).await;
    }
}

/// The next [`read`] has all that any worker has written before this call.
pub async fn catch_up(worker: &Worker) -> Result<()> {
    worker.offsets.table.catch_up().await?;
    worker.resyncs.cached.lock().take();
    Ok(())
}

pub async fn write(worker: &Worker, notes: &[(Place, Note)]) -> Result<()> {
    // Notes are flat, so the content is a text of JSON.
    let entries = Vec::from_iter(notes.iter().map(|(place, note)| {
        let content = Position::from_iter([(CONTENT.to_owned(), json!(note).to_string().into())]);
        (place.key(note.kind()), Some(content))
    }));

    worker.offsets.put(Notes::OWNER, &entries).await?;
    catch_up(worker).await
}

pub fn new_id(worker: &Worker) -> String {
    let mut random = [0; 8];
    worker.entropy.fill(&mut random);
    format!("{:016x}", u64::from_be_bytes(random))
}

/// Withdraws what users have asked of a deleted connector. The facts stay, as its offsets and its copies do.
pub async fn forget(worker: &Worker, connector: &str) -> Result<()> {
    catch_up(worker).await?;

    let mut removals = Vec::new();
    for (place, note) in parse_all(worker) {
        let is_asked = matches!(
            note,
            Note::Request(_)
                | Note::Consent { .. }
                | Note::Verification(_)
                | Note::Question(_)
                | Note::Answer(_)
                | Note::Acceptances(_)
                | Note::AcceptedRows(_)
                | Note::AcceptedCauses(_)
        );
        if is_asked && (place.source == connector || place.sink == connector) {
            removals.push((place.key(note.kind()), None));
        }
    }
    worker.offsets.put(Notes::OWNER, &removals).await
}

//! The reports of a task about its data, while it goes on working.

use crate::{Damage, Drift, DriftKind, Position, Rename, Result, SourceOffsets};
use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// Records can have any number of field names. Those past this number share [`OTHER_FIELDS`].
const FIELDS_MAX: usize = 20;
const OTHER_FIELDS: &str = "(other fields)";

/// A reason for which a record is delivered with a value outside its column: set aside, rounded or replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Misfit {
    /// A label of metrics, such as `out-of-range`.
    pub cause: &'static str,
    /// Whole sentences that say where the value is now, and what the user can do.
    pub remedy: &'static str,
}

/// A condition that needs the user although the task makes progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    /// Like the text of an error: in lower case, without a full stop.
    pub problem: String,
    /// Whole sentences.
    pub remedy: String,
}

/// A figure about the database of a source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Gauge {
    LagBytes,
    LagSeconds,
    RetainedBytes,
    SnapshotTables,
}

/// All that a task has remarked so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Remarked {
    pub damage: Damage,
    /// By subject.
    pub notices: BTreeMap<String, Notice>,
    pub facts: BTreeMap<String, String>,
}

/// Clones share their content. The worker shows it in the status, the metrics and the health checks.
///
/// The [`Damage`] stays until a repair or a user's acceptance. Notices and facts only outlast
/// [`Error::Restart`](crate::Error::Restart), so a new task repeats what still holds.
#[derive(Clone, Default)]
pub struct Remarks {
    content: Arc<Mutex<Content>>,
    /// Its lock orders the writes.
    store: Arc<tokio::sync::Mutex<Option<Store>>>,
}

#[derive(Default)]
struct Content {
    remarked: Remarked,
    /// The changes of the damage that are not stored yet, apart from higher counts.
    news: u64,
    gauges: BTreeMap<Gauge, u64>,
    /// Those that the worker has not taken yet, each with its last cause.
    drifts: BTreeMap<(String, DriftKind), String>,
    renames: Vec<Rename>,
}

struct Store {
    offsets: Arc<dyn SourceOffsets>,
    key: Arc<Position>,
    /// `None` if the content of the note is unknown.
    saved: Option<Damage>,
}

impl fmt::Debug for Remarks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.read().fmt(f)
    }
}

impl Remarks {
    /// `field` begins with the table or topic, as in `orders.price`.
    pub fn count_misfits(&self, misfit: Misfit, field: &str, values: u64) {
        if values > 0 {
            self.change_damage(|damage| damage.add_misfits(misfit.cause, misfit.remedy, field, values));
        }
    }

    /// For a task that converts all stored values of a field again, and of the fields below it.
    pub fn forget_misfits(&self, misfit: Misfit, field: &str) {
        let below = format!("{field}.");

        self.change_damage(|Damage { misfits, .. }| {
            let before = misfits.len();
            misfits.retain(|(cause, name), _| {
                cause != misfit.cause || !(name == field || name.starts_with(&below))
            });
            misfits.len() < before
        });
    }

    /// Like [`Remarks::notify`], for an event whose consequences stay. The worker adds how to accept it.
    pub fn record_incident(&self, subject: &str, problem: impl Into<String>, remedy: impl Into<String>) {
        let notice = Notice { problem: problem.into(), remedy: remedy.into() };
        self.change_damage(|damage| damage.add_incident(subject, notice));
    }

    /// An incident after which copies may differ from their source, until a repair or a clean verify. With a `kind`
    /// it also starts a repair. See [`Drift::scope`].
    pub fn record_drift(
        &self,
        scope: &str,
        kind: Option<DriftKind>,
        subject: &str,
        problem: String,
        remedy: impl Into<String>,
    ) {
        kind.into_iter().for_each(|kind| self.suspect(scope, kind, problem.clone()));
        self.record_incident(&format!("{}{subject}", drift_prefix(scope)), problem, remedy);
    }

    /// Like [`Remarks::record_drift`], without an incident.
    pub fn suspect(&self, scope: &str, kind: DriftKind, cause: String) {
        self.lock().drifts.insert((scope.to_owned(), kind), cause);
    }

    /// The worker stores them before the offsets that pass their events.
    #[must_use]
    pub fn take_drifts(&self) -> Vec<Drift> {
        let drifts = std::mem::take(&mut self.lock().drifts);
        drifts.into_iter().map(|((scope, kind), cause)| Drift { scope, kind, cause }).collect()
    }

    /// A repair must know the former names of a column, because an SMT may hide it by one of them.
    pub fn note_rename(&self, table: &str, from: &str, to: &str) {
        self.lock().renames.push(Rename {
            table: table.to_owned(),
            from: from.to_owned(),
            to: to.to_owned(),
        });
    }

    #[must_use]
    pub fn take_renames(&self) -> Vec<Rename> {
        std::mem::take(&mut self.lock().renames)
    }

    /// Returns the problem of an incident from [`Remarks::record_drift`].
    #[must_use]
    pub fn find_drift(&self, scope: &str) -> Option<String> {
        let prefix = drift_prefix(scope);
        let content = self.lock();

        let mut incidents = content.remarked.damage.incidents.iter();
        incidents.find(|(subject, _)| subject.starts_with(&prefix)).map(|(_, notice)| notice.problem.clone())
    }

    #[must_use]
    pub fn has_drift(&self, scope: &str, subject: &str) -> bool {
        self.read().damage.incidents.contains_key(&format!("{}{subject}", drift_prefix(scope)))
    }

    pub fn clear_drift(&self, scope: &str) {
        let prefix = drift_prefix(scope);

        self.change_damage(|Damage { incidents, .. }| {
            let before = incidents.len();
            incidents.retain(|subject, _| !subject.starts_with(&prefix));
            incidents.len() < before
        });
    }

    /// The notice fails a health check until it is withdrawn. It replaces an earlier one with the same `subject`,
    /// which users do not see.
    pub fn notify(&self, subject: &str, problem: impl Into<String>, remedy: impl Into<String>) {
        let notice = Notice { problem: problem.into(), remedy: remedy.into() };
        self.lock().remarked.notices.insert(subject.to_owned(), notice);
    }

    /// Like [`Remarks::notify`], for wrong values in the copy of a topic. A new problem starts a repair.
    pub fn notify_drift(&self, topic: &str, subject: &str, problem: String, remedy: String) {
        let is_new = self.lock().remarked.notices.get(subject).is_none_or(|last| last.problem != problem);
        if is_new {
            self.suspect(topic, DriftKind::Values, problem.clone());
        }
        self.notify(subject, problem, remedy);
    }

    pub fn withdraw(&self, subject: &str) {
        self.lock().remarked.notices.remove(subject);
    }

    /// Shows a decision of the task in its status. It fails no health check.
    pub fn state_fact(&self, name: &str, value: impl Into<String>) {
        self.lock().remarked.facts.insert(name.to_owned(), value.into());
    }

    /// `None` removes the metric, because its value is unknown.
    pub fn set_gauge(&self, gauge: Gauge, value: Option<u64>) {
        match value {
            Some(value) => self.lock().gauges.insert(gauge, value),
            None => self.lock().gauges.remove(&gauge),
        };
    }

    #[must_use]
    pub fn gauge(&self, gauge: Gauge) -> Option<u64> {
        self.lock().gauges.get(&gauge).copied()
    }

    #[must_use]
    pub fn read(&self) -> Remarked {
        self.lock().remarked.clone()
    }

    /// Continues from the damage of earlier tasks, and sets the place of its note. Only the first call counts.
    pub async fn attach(&self, offsets: Arc<dyn SourceOffsets>, key: Position, earlier: Damage) {
        self.store.lock().await.get_or_insert_with(|| {
            let saved = (earlier == Damage::default()).then(Damage::default);
            self.lock().remarked.damage = earlier;
            Store { offsets, key: Arc::new(key), saved }
        });
    }

    /// See [`Damage::follow`].
    #[must_use]
    pub fn accept(&self, number: u64, text: &str) -> bool {
        self.lock().remarked.damage.follow(number, text)
    }

    /// Stores the damage if it has a new field or incident. The worker calls this before it stores offsets, and a task
    /// before it stores progress by itself.
    pub async fn save_news(&self) -> Result<()> {
        let has_news = self.lock().news > 0;
        if has_news { self.save().await } else { Ok(()) }
    }

    /// Stores the damage if it has changed at all.
    pub async fn save(&self) -> Result<()> {
        let mut store = self.store.lock().await;
        let Some(Store { offsets, key, saved }) = &mut *store else { return Ok(()) };

        // Damage that arrives between these two lines is saved, and stays news.
        let news = self.lock().news;
        let damage = self.lock().remarked.damage.clone();
        if saved.take().as_ref() != Some(&damage) {
            offsets.put(key.clone(), damage.to_note()).await?;
        }

        *saved = Some(damage);
        self.lock().news -= news;
        Ok(())
    }

    /// `change` returns true if it is news.
    fn change_damage(&self, change: impl FnOnce(&mut Damage) -> bool) {
        let mut content = self.lock();
        let is_news = change(&mut content.remarked.damage);
        content.news += u64::from(is_news);
    }

    fn lock(&self) -> MutexGuard<'_, Content> {
        self.content.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn drift_prefix(scope: &str) -> String {
    format!("drift of {scope:?}: ")
}

/// Adds to counts by cause and field, and keeps their number small enough for labels of metrics.
pub fn tally<C: Ord>(counts: &mut BTreeMap<(C, String), u64>, cause: C, field: &str, count: u64) {
    let mut key = (cause, field.to_owned());
    if counts.len() >= FIELDS_MAX && !counts.contains_key(&key) {
        OTHER_FIELDS.clone_into(&mut key.1);
    }
    *counts.entry(key).or_default() += count;
}

//! Resync, verify and repair (docs/internals/resync.md). The REST API, source tasks and sink tasks meet only in
//! [`notes`].

mod check;
mod drifts;
mod engine;
mod marks;
mod neighbours;
pub mod notes;
mod rows;
mod sink;
mod site;
mod source;
mod upkeep;

pub use engine::{Cause, Consent};
pub(super) use {
    drifts::{note_beginning, review_start, store_of_sink},
    sink::CopyKeeper,
    source::SnapshotKeeper,
};

use super::Subscription;
use crate::{
    job::Run,
    settings::clients::{CONSUMER, ConsumerSettings, Reset},
    worker::Worker,
};
use klamm_connect_api::{Direction, Origin, SourceTable, keys};
use klamm_connect_core::{DataError, Settings};
use klamm_connect_transforms::Course;
use klamm_types::Str;
use std::collections::BTreeSet;

/// Fails with the reason why a table has no copies that could be checked.
pub fn course_of(source: &Settings, table: &SourceTable) -> Result<Course, DataError> {
    let course = Course::of(source, &table.topic)?;
    table.obstacle.clone().map_or(Ok(course), |obstacle| Err(DataError(obstacle)))
}

/// Marks the snapshots of which a sink has skipped these records. It must precede the commit of their offsets.
pub(super) async fn store_rejections(run: &Run, skipped: &[&Origin]) -> klamm_connect_api::Result<()> {
    notes::catch_up(&run.worker).await?;
    let board = notes::read(&run.worker);

    for (table, snapshot) in &board.snapshots {
        let copy = table.in_sink(&run.job.connector);
        if board.rejections.get(&copy) != Some(&snapshot.id)
            && skipped.iter().any(|one| snapshot.includes(one))
        {
            notes::write(&run.worker, &[(copy, notes::Note::Rejection(snapshot.id.clone()))]).await?;
        }
    }
    Ok(())
}

fn repairs_unasked(worker: &Worker, sink: &Settings) -> bool {
    let reset = ConsumerSettings::of(&worker.client_settings(sink, CONSUMER)).reset;
    keys::repairs_unasked(sink, reset == Reset::Latest)
}

/// `None` if it does not exist.
fn source_allows_repairs(worker: &Worker, source: &str) -> Option<bool> {
    let config = worker.configs.read().connectors().get(source).cloned()?;
    Some(keys::repairs_unasked(&worker.settings.providers.resolve(&config).0, false))
}

/// The sink connectors of the cluster.
pub struct Sinks(Vec<Subscriber>);

struct Subscriber {
    name: String,
    subscription: Subscription,
    settings: Settings,
    keeps_copies: bool,
    replaces_rows: bool,
    repairs_unasked: bool,
}

impl Sinks {
    pub fn of(worker: &Worker) -> Self {
        let connectors = worker.configs.read().connectors().clone();
        let sinks = connectors.into_iter().filter_map(|(name, config)| {
            let plugin =
                worker.plugins.of(&config).ok().filter(|one| one.about().direction == Direction::Sink)?;
            let settings = worker.settings.providers.resolve(&config).0;
            Some(Subscriber {
                name,
                subscription: Subscription::of(&settings).ok()?,
                keeps_copies: plugin.keeps_copies(),
                replaces_rows: plugin.replaces_rows(&settings),
                repairs_unasked: repairs_unasked(worker, &settings),
                settings,
            })
        });
        Self(sinks.collect())
    }

    fn reading(&self, topic: &str) -> impl Iterator<Item = &Subscriber> {
        let topic = Str::from(topic);
        self.0.iter().filter(move |sink| sink.subscription.includes(&topic, false).unwrap_or(false))
    }

    pub fn with_copy_of(&self, topic: &str) -> BTreeSet<String> {
        self.reading(topic).filter(|sink| sink.keeps_copies).map(|sink| sink.name.clone()).collect()
    }

    /// True if the topic has sinks, and each is a copy that repairs itself.
    fn all_repair_themselves(&self, topic: &str) -> bool {
        let repairs = |sink: &Subscriber| {
            sink.replaces_rows && sink.repairs_unasked && Course::of(&sink.settings, topic).is_ok()
        };
        self.reading(topic).next().is_some() && self.reading(topic).all(repairs)
    }

    /// True if neither connector of the copy has turned its repairs off.
    pub fn repairs(&self, worker: &Worker, copy: &notes::Place) -> bool {
        let is_willing = self.0.iter().any(|sink| sink.name == copy.sink && sink.repairs_unasked);
        is_willing && source_allows_repairs(worker, &copy.source) == Some(true)
    }

    /// The copies that have a notice for this cause, and no repair.
    pub fn manual_copies<'a>(&'a self, cause: &'a Cause) -> impl Iterator<Item = &'a String> {
        let copies = self.reading(&cause.topic).filter(|sink| sink.keeps_copies);
        copies.filter(|sink| cause.is_manual || !sink.repairs_unasked).map(|sink| &sink.name)
    }

    fn has_manual_copy(&self, cause: &Cause) -> bool {
        self.reading(&cause.topic)
            .any(|sink| sink.replaces_rows && (cause.is_manual || !sink.repairs_unasked))
    }

    /// True if the topic has sinks, and a resync reaches all of them.
    fn are_all_copies(&self, topic: &str) -> bool {
        self.reading(topic).next().is_some() && self.reading(topic).all(|sink| sink.keeps_copies)
    }
}

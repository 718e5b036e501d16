//! The active controller shortens the history, and deletes the objects that belong to no leader: the folders of past
//! periods, and those of deleted topics. It deletes only what the committed metadata gives up.

use crate::{
    Host,
    error::{BucketError, Result},
    history, mutants,
    status::Task,
    store::Store,
    until_error,
};
use klamm_archive::{Entry, Expiry, PointRef, names};
use klamm_broker_controller::Decision;
use klamm_metadata::{
    Image,
    decide::{DeletedTopic, History, Origin},
};
use klamm_settings::keys;
use std::{collections::BTreeSet, time::Duration};

const DEFAULT_HISTORY: Duration = Duration::from_secs(24 * 60 * 60);

/// Limits the memory of the calls that wait for their turn.
const DELETIONS_MAX: usize = 1000;

pub(super) async fn run(broker: &dyn Host, store: &Store) {
    let mut empty_periods = BTreeSet::new();
    loop {
        broker.world().sleep(broker.bucket().limits.interval).await;
        let result = match broker.bucket().board.last_entry() {
            Some(last) => clean(broker, store, &last, &mut empty_periods).await,
            None => Ok(()),
        };
        broker.bucket().status.report(Task::Janitor, result);
    }
}

fn history_length(broker: &dyn Host, last: &Entry) -> Duration {
    let default =
        if last.is_inherited || last.live_point().is_none() { Duration::ZERO } else { DEFAULT_HISTORY };
    broker
        .settings()
        .read(keys::KLAMM_BACKUP_HISTORY_MS)
        .unwrap_or(default)
        .max(broker.bucket().limits.interval)
}

/// The history stands still while a topic is restored from it, or a hold or a loan may be unreadable.
fn is_in_use(image: &Image) -> bool {
    History::checked(image).is_err()
        || Origin::own_restores(image).next().is_some() && !mutants::ForgetLoans.active()
}

/// A topic that was deleted during its restore never gets its own copy. So the point from which it borrows expires only
/// together with the last point that has the topic.
fn breaks_loan(image: &Image, expiry: Expiry) -> bool {
    let is_broken = |topic: DeletedTopic| {
        let source = topic.source_point.as_deref().and_then(PointRef::of_text);
        source.is_some_and(|source| source.sampled < expiry.kept && expiry.kept <= topic.entry)
    };

    DeletedTopic::all(image).any(is_broken) && !mutants::ForgetLoansOfDeletedTopic.active()
}

async fn clean(
    broker: &dyn Host,
    store: &Store,
    last: &Entry,
    empty_periods: &mut BTreeSet<u32>,
) -> Result<()> {
    shorten(broker, store, last).await?;

    let image = broker.image();
    let Some(history) = History::of(&image).filter(|_| !is_in_use(&image)) else { return Ok(()) };
    delete_periods(store, history.kept_period, empty_periods).await?;

    let due: Vec<_> = DeletedTopic::all(&image).filter(|topic| topic.entry < history.kept).collect();
    for topic in due {
        delete_folder(store, &names::topic(topic.id)).await?;
        let forget = move |_: &Image| Decision { records: topic.forget(), answer: () };
        broker.controller().decide(forget).await.map_err(|_| BucketError::Outdated)?;
    }
    Ok(())
}

/// Has the next entry give up the restore points that are older than the history.
async fn shorten(broker: &dyn Host, store: &Store, last: &Entry) -> Result<()> {
    let bucket = broker.bucket();
    let Some(limit) = last.elapsed_ms.checked_sub(history_length(broker, last).as_millis() as u64) else {
        return Ok(());
    };
    let oldest = history::last_entry_with(store, &|entry| entry.elapsed_ms <= limit).await?;
    let expiry = oldest.and_then(|oldest| oldest.as_oldest(bucket.limits.has_backup));

    let image = broker.image();
    let expiry = expiry.map(|expiry| expiry.within(Expiry::limit(&image)));
    if let Some(expiry) = expiry.filter(|expiry| !is_in_use(&image) && !breaks_loan(&image, *expiry)) {
        bucket.board.propose(expiry);
        let is_committed =
            |image: &Image| History::of(image).is_some_and(|history| history.kept >= expiry.kept);
        broker.wait_for_image(broker.now().plus(3 * bucket.tick), &is_committed).await;
    }
    Ok(())
}

/// Azure's hierarchical namespace and versioned SeaweedFS keep empty folders. Those that cannot be deleted by their
/// name stay in `empty`, and are not listed again.
async fn delete_periods(store: &Store, kept_period: u32, empty: &mut BTreeSet<u32>) -> Result<()> {
    if kept_period == 0 {
        return Ok(());
    }
    delete_folder(store, names::JOURNAL).await?;

    let periods = history::periods(store).await?;
    empty.retain(|period| periods.binary_search(period).is_ok());

    for period in periods.into_iter().filter(|period| *period < kept_period) {
        let folder = names::period(period);
        if !empty.contains(&period) && delete_folder(store, &folder).await? == 0 {
            let _ = store.delete(folder).await; // it has no data, so a refusal costs nothing
            empty.insert(period);
        }
    }
    Ok(())
}

/// Returns the number of objects.
async fn delete_folder(store: &Store, folder: &str) -> Result<usize> {
    let objects = store.list(folder).await?;
    for step in objects.chunks(DELETIONS_MAX) {
        until_error(step.iter().map(|object| store.delete(object.key.clone()))).await.1?;
    }

    Ok(objects.len())
}

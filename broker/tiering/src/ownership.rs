//! Keeps a cluster from writing to a bucket that a copy of it owns, or that lacks a part of its history.
//!
//! Copies have the same token and may have the same seals. But a seal that was drawn after a broker's registration is
//! known only to the cluster in which that process runs. So a broker writes once an entry has such a seal.

use crate::{
    Host,
    error::{BucketError, Result, if_present},
    history::last_entry,
    status::Task,
    store::Store,
    utc,
};
use klamm_archive::{Entry, MetadataObject, Standing, names};
use klamm_metadata::{
    Image,
    decide::{History, reads_bucket},
};
use klamm_settings::keys;
use std::time::Duration;

/// The metadata of a broker may lag behind the bucket for this long.
const CATCH_UP_MAX: Duration = Duration::from_secs(2);

/// A broker looks into the bucket when the controller has committed no entry for this long.
const SILENCE_MIN: Duration = Duration::from_secs(30);

pub(super) struct Checked {
    pub last: Option<Entry>,
    /// The bucket does not match the metadata, and may be used after the controller has begun a term.
    pub needs_term: bool,
}

/// # Errors
/// `Refused` if the cluster must not write.
pub(super) async fn check(broker: &dyn Host, store: &Store) -> Result<Checked> {
    let before = History::checked(&broker.image())?;
    let last = last_entry(store).await?;
    if last.is_none() && before.number == 0 {
        check_position(broker, store).await?;
    }
    let standing = Standing::of(&before, last.as_ref());

    // The cluster may have written entries meanwhile. It commits one only if the bucket has it with its own seal.
    let has_followed = |image: &Image| {
        History::of(image)
            .zip(last)
            .is_some_and(|(now, last)| now.number > before.number && now.number >= last.number)
    };
    let deadline = broker.now().plus(CATCH_UP_MAX);
    if standing == Standing::Ours
        || standing == Standing::Foreign && broker.wait_for_image(deadline, &has_followed).await
    {
        return Ok(Checked { last, needs_term: false });
    }

    let word = format!("{:016x}", last.map_or(before.last.value, |last| last.seal));
    let has_consent =
        broker.settings().read(keys::KLAMM_BUCKET_TAKEOVER).is_some_and(|given| given.trim() == word);
    if has_consent || last.is_none() && !reads_bucket(&broker.image()) {
        return Ok(Checked { last, needs_term: true });
    }

    let url = store.url("").await;
    Err(BucketError::Refused(match last.filter(|_| standing == Standing::Foreign) {
        Some(last) => format!(
            "{url} is ahead of this cluster, which may run on a copy of the volumes: entry {} of {} is not its own. \
             Restore from the bucket, or choose another prefix. If no other cluster uses it, set \
             klamm.bucket.takeover={word}",
            last.number,
            utc(last.written)
        ),
        None => format!(
            "{url} is behind this cluster: it lacks entry {} of the history. Complete the copy of the bucket. If the \
             entry is lost, set klamm.bucket.takeover={word}",
            before.number
        ),
    }))
}

/// A bucket of an earlier version has no seal. Only the position of its metadata can show that the cluster is older.
async fn check_position(broker: &dyn Host, store: &Store) -> Result<()> {
    let object = if_present(store.get(names::METADATA, None).await)?;
    let Some(saved) = object.and_then(|object| MetadataObject::decode(object.bytes).ok()) else {
        return Ok(());
    };
    if broker
        .wait_for_image(broker.now().plus(CATCH_UP_MAX), &|image| image.position.end >= saved.position)
        .await
    {
        return Ok(());
    }
    Err(BucketError::Refused(format!(
        "{} is ahead of this cluster, which may run on a copy of the volumes. Restore from the bucket, or choose \
         another prefix",
        store.url("").await
    )))
}

/// Returns the term in which this process may write, or `None` if the bucket belongs to another cluster. Without a
/// history nothing is deleted.
pub(super) async fn wait_for_permit(broker: &dyn Host, store: &Store) -> Option<u8> {
    let is_covered = |image: &Image| {
        History::of(image).is_none_or(|history| {
            history.number > 0 && image.broker(broker.id()).is_none_or(|me| me.epoch <= history.last.covers)
        })
    };
    loop {
        let is_covered = broker.wait_for_image(broker.now().plus(broker.bucket().tick), &is_covered).await;
        let term = History::of(&broker.image()).unwrap_or_default().term;
        let checked = check(broker, store).await;
        let is_refused = matches!(checked, Err(BucketError::Refused(_)));
        match broker.bucket().status.report(Task::Claim, checked) {
            Some(checked) if is_covered && !checked.needs_term => return Some(term),
            None if is_refused => return None,
            _ => broker.world().sleep(broker.bucket().retry_after()).await,
        }
    }
}

/// Ends with the permit. Uploads go on without a controller, as long as nobody else continues the history.
pub(super) async fn guard(broker: &dyn Host, store: &Store, term: u8) {
    loop {
        let seen = History::checked(&broker.image());
        if !seen.as_ref().is_ok_and(|history| history.term == term) {
            return;
        }
        let deadline = broker.now().plus(SILENCE_MIN.max(3 * broker.bucket().tick));
        if !broker.wait_for_image(deadline, &|image| History::checked(image) != seen).await
            && matches!(check(broker, store).await, Err(BucketError::Refused(_)))
        {
            return;
        }
    }
}

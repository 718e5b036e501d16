//! The active controller places and releases holds.
//!
//! An entry respects the holds that were committed before its seal. So only the entry that is on its way can give up
//! the point of a new hold, and the hold is safe once that entry is committed without having done so.

use crate::{
    Host,
    error::{BucketError, Result},
    history, ownership,
};
use klamm_archive::Entry;
use klamm_broker_controller::Decision;
use klamm_metadata::{
    Image,
    decide::{History, Hold, Refused},
};
use klamm_protocol::ErrorCode;
use klamm_types::{Str, Wall};
use std::time::Duration;

const CONFIRMATION_MAX: Duration = Duration::from_secs(15);

/// Holds the last restore point that is not after `time`.
///
/// # Errors
/// `POLICY_VIOLATION` if there is no such point or the hold is not allowed, `KAFKA_STORAGE_ERROR` if the bucket fails.
pub async fn hold_point(
    broker: &dyn Host,
    name: Str,
    time: Option<Wall>,
) -> std::result::Result<Hold, Refused> {
    let hold = find(broker, name, time).await.map_err(|error| match error {
        BucketError::Refused(text) => Refused::new(ErrorCode::PolicyViolation, text),
        other => Refused::new(ErrorCode::KafkaStorageError, other.to_string()),
    })?;

    let placed = hold.clone();
    let place = move |image: &Image| {
        Ok(Decision {
            records: vec![placed.place(image)?],
            answer: History::of(image).unwrap_or_default().number,
        })
    };
    let entry = broker.controller().try_decide(place).await?;

    broker.bucket().board.urge();
    let has_next_entry = |image: &Image| History::of(image).is_some_and(|history| history.number > entry);
    if !broker.wait_for_image(broker.now().plus(CONFIRMATION_MAX), &has_next_entry).await {
        let text = "the hold is saved, but the bucket has not confirmed it: see `klamm backup describe`";
        return Err(Refused::new(ErrorCode::KafkaStorageError, text));
    }

    if History::of(&broker.image()).is_some_and(|history| history.kept > hold.sampled) {
        release_hold(broker, hold.name).await?;
        return Err(Refused::new(
            ErrorCode::PolicyViolation,
            "the restore point has just expired: hold a later one",
        ));
    }
    Ok(hold)
}

/// # Errors
/// `POLICY_VIOLATION` if there is no such hold.
pub async fn release_hold(broker: &dyn Host, name: Str) -> std::result::Result<(), Refused> {
    let release =
        move |image: &Image| Ok(Decision { records: vec![Hold::release(image, &name)?], answer: () });
    broker.controller().try_decide(release).await
}

async fn find(broker: &dyn Host, name: Str, time: Option<Wall>) -> Result<Hold> {
    let no_point = || BucketError::Refused("the cluster has no restore point".to_owned());
    let store = broker.bucket().own.as_ref().ok_or_else(no_point)?;
    let last = ownership::check(broker, store).await?.last.ok_or_else(no_point)?;
    let latest = last.live_point().ok_or_else(no_point)?;

    let point = history::point_at(store, &last, time.unwrap_or(latest.time)).await?;
    let is_not_later = |entry: &Entry| entry.point.is_none_or(|one| one.sampled <= point.sampled);
    let needed_period =
        history::last_entry_with(store, &is_not_later).await?.ok_or_else(no_point)?.needed_period;

    Ok(Hold { name, sampled: point.sampled, needed_period, time: point.time })
}

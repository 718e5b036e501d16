//! Makes sure that a prefix belongs to this cluster, and that its store has conditional writes.

use super::{
    error::{BucketError, Result, if_present},
    status::Task,
    store::Store,
};
use crate::Host;
use klamm_archive::{Identity, names};
use klamm_broker_controller::Decision;
use klamm_metadata::{
    Image,
    decide::{BucketClaim, hidden, reads_bucket},
};
use klamm_types::Bytes;
use klamm_world::When;

/// Writes nothing into the prefix of another cluster.
pub(super) async fn establish(broker: &dyn Host, store: &Store) -> Result<()> {
    hidden::check_bucket(&broker.image())?;
    let claim = token(broker).await;
    let is_ours = is_claimed(broker, store).await?;
    let image = broker.image();
    if !is_ours && claim.is_written && reads_bucket(&image) && !has_topics(store, &image).await? {
        return Err(BucketError::Refused(format!(
            "{} does not have this cluster's objects, and tiered or restored topics need them: set the earlier URL \
             again, or copy its `cluster` directory here",
            store.url("").await
        )));
    }
    if is_ours {
        super::ownership::check(broker, store).await?;
    }
    probe(broker, store).await?;
    if !is_ours {
        let identity = Identity { cluster_id: broker.cluster_id(), token: claim.token };
        match store.put(names::IDENTITY, vec![identity.encode()], When::Absent).await {
            Ok(_) | Err(BucketError::Conflict) => {}
            Err(error) => return Err(error),
        }
        return check(broker, store).await;
    }
    Ok(())
}

/// Returns true if only the identity is missing, for example because somebody has deleted a damaged one.
async fn has_topics(store: &Store, image: &Image) -> Result<bool> {
    let folders = store.folders(names::TOPICS).await?;
    Ok(folders.iter().filter_map(|folder| names::topic_of(folder)).any(|id| image.topic_by_id(id).is_some()))
}

async fn token(broker: &dyn Host) -> BucketClaim {
    loop {
        if let Some(claim) = BucketClaim::of(&broker.image()) {
            return claim;
        }
        let token = broker.world().uuid();
        let begin = move |image: &Image| Decision { records: BucketClaim::begin(image, token), answer: () };
        let _ = broker.controller().decide(begin).await; // another node is the active controller
        let deadline = broker.now().plus(broker.bucket().retry_after());
        broker.wait_for_image(deadline, &|image| BucketClaim::of(image).is_some()).await;
    }
}

/// Returns false if the prefix belongs to no cluster.
async fn is_claimed(broker: &dyn Host, store: &Store) -> Result<bool> {
    let Some(object) = if_present(store.get(names::IDENTITY, None).await)? else { return Ok(false) };
    let identity = store.checked(names::IDENTITY, Identity::decode(object.bytes)).await?;
    if BucketClaim::of(&broker.image()).is_some_and(|claim| claim.token == identity.token) {
        return Ok(true);
    }
    Err(BucketError::Refused(format!(
        "{} belongs to another cluster ({}): choose another prefix, and restore from this one if you need its records",
        store.url("").await,
        identity.cluster_id
    )))
}

pub(super) async fn check(broker: &dyn Host, store: &Store) -> Result<()> {
    match is_claimed(broker, store).await? {
        true => Ok(()),
        false => Err(BucketError::Missing(store.url(names::IDENTITY).await)),
    }
}

/// Some stores ignore the condition of a write. Two leaders could then overwrite each other's heads.
async fn probe(broker: &dyn Host, store: &Store) -> Result<()> {
    let key = names::probe(broker.id());
    let content = || vec![Bytes::from(broker.world().uuid().to_string())];

    // A first write without a condition could arrive again late, and make the old version the present one.
    let old = match if_present(store.get(&key, None).await)? {
        Some(object) => object.version,
        None => store.put(&key, content(), When::Absent).await?,
    };
    store.put(&key, content(), When::Unchanged(old.clone())).await?;
    for when in [When::Absent, When::Unchanged(old)] {
        if !store.refuses_put(&key, content(), when).await? {
            return Err(BucketError::Refused(format!(
                "{}: the object storage has no conditional writes (If-Match, If-None-Match), which Klamm needs",
                store.url("").await
            )));
        }
    }
    Ok(())
}

/// Ends when the prefix does not belong to this cluster any more.
pub(super) async fn watch(broker: &dyn Host, store: &Store) {
    let bucket = broker.bucket();
    let mut next = broker.now().plus(bucket.limits.interval);
    loop {
        let is_written = BucketClaim::of(&broker.image()).is_some_and(|claim| claim.is_written);
        if !is_written {
            let _ = broker
                .controller()
                .decide(|_| Decision { records: BucketClaim::confirm(), answer: () })
                .await;
        }
        broker.world().sleep(bucket.tick).await;
        if broker.now() < next {
            continue;
        }
        let checked = check(broker, store).await;
        let is_lost = checked.as_ref().is_err_and(|error| !matches!(error, BucketError::Unavailable(_)));
        if bucket.status.report(Task::Claim, checked).is_some() {
            next = broker.now().plus(bucket.limits.interval);
        } else if is_lost {
            return;
        }
    }
}

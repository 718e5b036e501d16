//! The active controller deletes the objects that belong to no leader: journal objects whose records the heads have,
//! and the objects of deleted topics.

use super::{
    error::{BucketError, Result, if_present},
    status::Task,
    store::Store,
    try_all,
};
use crate::Host;
use klamm_archive::{Head, ObjectName, Piece, names};
use klamm_broker_controller::Decision;
use klamm_metadata::Image;
use klamm_protocol::NoOpRecord;
use klamm_types::{TopicId, TopicIdPartition};
use klamm_world::ListedObject;
use std::collections::{BTreeMap, BTreeSet};

/// The findings of the last round. Only these are deleted, so that a restore has one interval to read them.
#[derive(Default)]
struct Seen {
    journals: BTreeSet<String>,
    deleted_topics: BTreeSet<TopicId>,
}

pub(super) async fn run(broker: &dyn Host, store: &Store) {
    let mut seen = Seen::default();
    loop {
        broker.world().sleep(broker.bucket().limits.interval).await;
        let is_active = broker.controller().leadership().active;
        let result = if is_active { clean(broker, store, &mut seen).await } else { Ok(()) };
        broker.bucket().status.report(Task::Janitor, result);
    }
}

async fn clean(broker: &dyn Host, store: &Store, seen: &mut Seen) -> Result<()> {
    let mut journals = store.list(names::JOURNAL).await?;
    journals.retain(|object| broker.bucket().limits.has_backup && ObjectName::of_key(&object.key).is_some());
    let folders = store.folders(names::TOPICS).await?;
    // A deposed controller may not know a new topic. A commit after the listing proves that the image has the topics of
    // all listed objects, unless they were deleted.
    let confirm =
        |image: &Image| Decision { records: vec![NoOpRecord::default().into()], answer: image.clone() };
    let image = broker.controller().decide(confirm).await.map_err(|_| BucketError::Outdated)?;
    let topics = folders.iter().filter_map(|folder| names::topic_of(folder));
    let now = Seen {
        journals: journals.iter().map(|object| object.key.clone()).collect(),
        deleted_topics: topics.filter(|id| image.topic_by_id(*id).is_none()).collect(),
    };
    let before = std::mem::replace(seen, now);
    let deleted: Vec<TopicId> = before.deleted_topics.intersection(&seen.deleted_topics).copied().collect();
    for topic in deleted {
        let objects = store.list(&names::topic(topic)).await?;
        try_all(objects.into_iter().map(|object| store.delete(object.key))).await?;
    }
    journals.retain(|object| before.journals.contains(&object.key));
    delete_journals(store, &image, &journals).await
}

async fn delete_journals(store: &Store, image: &Image, journals: &[ListedObject]) -> Result<()> {
    let (mut heads, mut result) = (BTreeMap::<TopicIdPartition, Option<Head>>::new(), Ok(()));
    for object in journals {
        let deletion = async {
            let Some(mut index) = if_present(store.journal(object).await)? else { return Ok(()) };
            index.pieces.retain(|piece| image.topic_by_id(piece.id.topic).is_some());
            let unknown: Vec<_> =
                index.pieces.iter().map(|one| one.id).filter(|id| !heads.contains_key(id)).collect();
            let found = try_all(unknown.iter().map(|id| store.head(*id))).await?;
            let without_extents = |(head, _): (Head, _)| Head { extents: Vec::new(), ..head };
            heads.extend(unknown.into_iter().zip(found.into_iter().map(|head| head.map(without_extents))));
            let is_obsolete =
                |piece: &Piece| heads[&piece.id].as_ref().is_some_and(|head| piece.is_obsolete(head));
            if index.pieces.iter().all(is_obsolete) { store.delete(object.key.clone()).await } else { Ok(()) }
        };
        match deletion.await {
            Err(damage @ BucketError::Damaged { .. }) => result = Err(damage),
            other => other?,
        }
    }
    result
}

//! The active controller's part in a restore: it creates the topics before any broker serves, and ends the restore when
//! the cluster's own bucket has their records.

use super::{
    LANES,
    error::{BucketError, Result},
    source::Source,
    status::Task,
    store::Store,
    try_all,
};
use crate::Host;
use klamm_archive::{Extent, Head, MetadataObject, names};
use klamm_broker_controller::Decision;
use klamm_metadata::{
    Image, Record, Resource, ResourceKind,
    decide::{
        Backup, BackupTopic, Load, Refused, RestoreStage, RestoredPartition, is_internal, restore_cluster,
        restore_topic,
    },
};
use klamm_protocol::ErrorCode;
use klamm_settings::{TopicSettings, Values};
use klamm_types::{LeaderEpoch, Offset, PartitionIndex, Str, TopicIdPartition, Wall};
use std::{collections::BTreeMap, time::Duration};

/// The number of partitions, or of other records, in one decision.
const STEP: usize = 1000;

/// With fewer brokers than the source had, the topics are placed when no other has joined for this long.
const WAIT_FOR_BROKERS: Duration = Duration::from_secs(8);

/// Returns true if this is a new cluster that waits for its topics.
pub(super) fn is_due(broker: &dyn Host, image: &Image) -> bool {
    let is_new =
        RestoreStage::of(image).map_or(image.topic_count() == 0, |stage| stage == RestoreStage::Importing);
    broker.bucket().source.is_some() && is_new
}

/// Returns when the topics of the backup exist. A client could otherwise create one of them anew.
pub async fn import(broker: &dyn Host) {
    let Some(source) = &broker.bucket().source else { return };
    while is_due(broker, &broker.image()) {
        let result = match broker.controller().leadership().active {
            true => import_all(broker, source).await,
            false => read_backup(source).await.map(drop), // so that each broker names the cause
        };
        broker.bucket().status.report(Task::Restore, result);
        let deadline = broker.now().plus(broker.bucket().retry_after());
        broker.wait_for_image(deadline, &|image| !is_due(broker, image)).await;
    }
    broker.bucket().status.report(Task::Restore, Ok(()));
    if RestoreStage::of(&broker.image()).is_none() {
        tracing::warn!(
            target: "klamm_server::bucket::restore",
            "klamm.restore.url is ignored, because the cluster has topics: only a new one is restored"
        );
    }
}

async fn read_backup(source: &Source) -> Result<Backup> {
    let store = &source.store;
    match store.get(names::METADATA, None).await {
        Ok(object) => Ok(store.checked(names::METADATA, MetadataObject::decode(object.bytes)).await?.backup),
        Err(BucketError::Missing(url)) => {
            Err(BucketError::Refused(format!("{} has no backup: {url} does not exist", store.url("").await)))
        }
        Err(error) => Err(error),
    }
}

/// Each decision can be repeated, so another controller goes on where this one has stopped.
async fn import_all(broker: &dyn Host, source: &Source) -> Result<()> {
    let backup = read_backup(source).await?;
    wait_for_brokers(broker, backup.brokers as usize).await;
    decide(broker, |_| Ok(vec![RestoreStage::Importing.record()])).await?;
    for records in backup.records.chunks(STEP) {
        let records = records.to_vec();
        decide(broker, move |image| Ok(restore_cluster(image, &records))).await?;
    }
    let (mut settings, image) = (topic_settings(&backup), broker.image());
    let (mut group, mut partitions) = (Vec::new(), 0);
    for topic in backup.topics.clone() {
        if image.topic(&topic.name).is_none() {
            partitions += topic.partitions as usize;
            group.push((settings.remove(&topic.name).unwrap_or_default(), topic));
        }
        if partitions >= STEP {
            import_topics(broker, source, std::mem::take(&mut group)).await?;
            partitions = 0;
        }
    }
    import_topics(broker, source, group).await?;
    decide(broker, |_| Ok(vec![RestoreStage::Copying.record()])).await?;
    let source = source.store.url("").await;
    tracing::info!(
        target: "klamm_server::bucket::restore",
        source, topics = backup.topics.len(), "the topics of the backup are restored"
    );
    Ok(())
}

async fn wait_for_brokers(broker: &dyn Host, wanted: usize) {
    let active = |image: &Image| image.brokers().filter(|one| one.is_active()).count();
    loop {
        let (count, deadline) = (active(&broker.image()), broker.now().plus(WAIT_FOR_BROKERS));
        if count >= wanted.max(1) {
            return;
        }
        if !broker.wait_for_image(deadline, &|image| active(image) > count).await && count > 0 {
            return;
        }
    }
}

async fn decide(
    broker: &dyn Host,
    records: impl FnOnce(&Image) -> std::result::Result<Vec<Record>, Refused> + Send + 'static,
) -> Result<()> {
    let decision = move |image: &Image| {
        // the predecessor's last decision may have been committed since this controller has looked
        let is_over = RestoreStage::of(image).is_some_and(|stage| stage > RestoreStage::Importing);
        Ok(Decision { records: if is_over { Vec::new() } else { records(image)? }, answer: () })
    };
    broker.controller().try_decide(decision).await.map_err(|refused| match refused.code {
        ErrorCode::NotController => BucketError::Outdated,
        _ => BucketError::Unavailable(refused.message.to_string()),
    })
}

fn topic_settings(backup: &Backup) -> BTreeMap<Str, Values> {
    let mut settings = BTreeMap::<Str, Values>::new();
    for record in &backup.records {
        if let Record::Config(config) = record
            && let (true, Some(value)) = (config.resource_type == ResourceKind::Topic.wire(), &config.value)
        {
            settings
                .entry(config.resource_name.clone())
                .or_default()
                .insert(config.name.clone(), value.clone());
        }
    }
    settings
}

async fn import_topics(broker: &dyn Host, source: &Source, topics: Vec<(Values, BackupTopic)>) -> Result<()> {
    let image = broker.image();
    let layers = image.layers(broker.id(), broker.settings().values());
    let mut reads = Vec::new();
    for (settings, topic) in &topics {
        let is_local = is_internal(&topic.name) || TopicSettings::of(settings, layers).compact;
        for index in 0..topic.partitions {
            let id = TopicIdPartition { topic: topic.id, partition: PartitionIndex(index.cast_signed()) };
            reads.push(async move { Ok(restored_partition(source.head(id).await?, is_local)) });
        }
    }
    let partitions = try_all(reads).await?;
    let records = move |image: &Image| {
        let (mut load, mut records, mut rest) = (Load::of(image), Vec::new(), &partitions[..]);
        for (settings, topic) in &topics {
            let own;
            (own, rest) = rest.split_at(topic.partitions as usize);
            records.extend(restore_topic(image, &mut load, topic, settings, own)?);
        }
        Ok(records)
    };
    decide(broker, records).await
}

fn restored_partition(head: Option<Head>, is_local: bool) -> (RestoredPartition, LeaderEpoch) {
    let head = head.unwrap_or_else(|| Head::empty(Offset(0), Offset(0)));
    let newest = head.extents.iter().map(Extent::newest).max().unwrap_or(Wall(0));
    (RestoredPartition { start: head.covered().start, end: head.end, newest, is_local }, head.claim)
}

/// Notes in the metadata when the source is no longer needed. It never returns.
pub(super) async fn finish(broker: &dyn Host, store: &Store) {
    let mut waiting = None;
    while RestoreStage::of(&broker.image()) == Some(RestoreStage::Copying) {
        if broker.controller().leadership().active {
            let waiting = waiting.get_or_insert_with(|| restored_partitions(&broker.image()));
            let checked = remove_copied(broker, store, waiting).await;
            if broker.bucket().status.report(Task::Progress, checked).is_some() && waiting.is_empty() {
                let done = |_: &Image| Decision { records: vec![RestoreStage::Done.record()], answer: () };
                if broker.controller().decide(done).await.is_ok() {
                    tracing::info!(
                        target: "klamm_server::bucket::restore",
                        "the restore is complete: its source is no longer needed"
                    );
                }
            }
        }
        broker.world().sleep(broker.bucket().tick).await;
    }
    broker.bucket().status.report(Task::Progress, Ok(()));
    if let Some(source) = &broker.bucket().source {
        source.forget().await;
    }
    std::future::pending().await
}

fn restored_partitions(image: &Image) -> Vec<(TopicIdPartition, Offset)> {
    let mut all = Vec::new();
    for topic in image.topics() {
        let settings = image.config(&Resource::topic(topic.name.clone()));
        for (partition, _) in topic.indexed() {
            let id = TopicIdPartition { topic: topic.id, partition };
            all.extend(RestoredPartition::of(settings, partition).map(|restored| (id, restored.end)));
        }
    }
    all
}

/// Stops at the first partitions that are not copied yet, so that a round needs few requests.
async fn remove_copied(
    broker: &dyn Host,
    store: &Store,
    waiting: &mut Vec<(TopicIdPartition, Offset)>,
) -> Result<()> {
    let image = broker.image();
    waiting.retain(|(id, _)| image.topic_by_id(id.topic).is_some());
    while !waiting.is_empty() {
        let from = waiting.len().saturating_sub(LANES);
        let heads = try_all(waiting[from..].iter().map(|(id, _)| store.head(*id))).await?;
        let are_copied = heads.iter().zip(&waiting[from..]).all(|(head, (_, end))| {
            head.as_ref().is_some_and(|(head, _)| head.is_complete() && head.end >= *end)
        });
        if !are_copied {
            break;
        }
        waiting.truncate(from);
    }
    Ok(())
}

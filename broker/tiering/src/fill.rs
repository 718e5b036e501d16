//! Copies a restored compacted or internal partition, or the open transactions of another, to the disk of its leader,
//! before it leads. Its followers then replicate it as usual. A new leader goes on where its log ends.

use super::{
    ask,
    budget::{NO_DEADLINE, Purpose},
    download::Download,
    error::{BucketError, Result},
    run_all,
    source::explain,
    status::Task,
};
use crate::Host;
use klamm_archive::{RestoredEnds, lower_group_offsets, names};
use klamm_metadata::{Image, Resource, Topic, decide::RestoredPartition};
use klamm_partition::ShortLog;
use klamm_records::Batches;
use klamm_types::{Offset, PartitionIndex, TopicIdPartition};
use std::{collections::BTreeMap, sync::Arc};

pub(super) async fn run(broker: Arc<dyn Host>) {
    let broker = &*broker;
    let mut waiting = BTreeMap::new(); // with true after a failure
    let requests = &broker.shards().outbox().restores;
    loop {
        if waiting.is_empty() {
            requests.wait().await;
        }
        for id in requests.take() {
            broker.bucket().copying.note_local_end(&broker.image(), id, Offset(0));
            waiting.entry(id).or_insert(false);
        }
        let fills = std::mem::take(&mut waiting).into_iter().map(|(id, is_retry)| async move {
            let filled = fill(broker, id, is_retry).await;
            if filled.is_ok() {
                broker.bucket().copying.note_local_end(&broker.image(), id, Offset(i64::MAX));
            }
            (id, filled)
        });
        let mut result = Ok(());
        for (id, filled) in run_all(fills).await {
            if let Err(error) = filled {
                waiting.insert(id, true);
                result = Err(explain(&broker.image(), id, error));
            }
        }
        if broker.bucket().status.report(Task::Restore, result).is_none() {
            broker.world().sleep(broker.bucket().retry_after()).await;
        }
    }
}

async fn fill(broker: &dyn Host, id: TopicIdPartition, is_retry: bool) -> Result<()> {
    let short_log = || ask(broker, id, move |shard| shard.short_log(id));
    let Some(short) = short_log().await? else { return Ok(()) };
    // the log threads get a topic before the image has it
    let deadline = broker.now().plus(broker.bucket().retry_after());
    if !broker.wait_for_image(deadline, &|image| image.topic_by_id(id.topic).is_some()).await {
        return Err(BucketError::Outdated);
    }
    if short.end.next < Ends(&broker.image()).by_id(id) {
        copy(broker, id, short, is_retry).await?;
    }

    ask(broker, id, move |shard| shard.lead_restored_log(id, short.epoch)).await?;
    short_log().await?.map_or(Ok(()), |_| Err(BucketError::Outdated))
}

/// Without a point it copies all that the source has now, which may be more than at the start of the restore. A source
/// that goes on may have compacted records away because of later ones.
async fn copy(broker: &dyn Host, id: TopicIdPartition, mut short: ShortLog, is_retry: bool) -> Result<()> {
    let short_log = || ask(broker, id, move |shard| shard.short_log(id));
    let image = broker.image();
    let source = broker.bucket().source_reader(&image, id)?;
    let (origin, _) = broker.bucket().origin_of(&image, id)?;
    let head = source.fresh_head().await?;
    if head.end < Ends(&image).by_id(id) {
        return Err(BucketError::NotCovered {
            url: source.store.url(&names::head(source.id)).await,
            offset: head.end,
        });
    }
    let (epoch, start, mut next) = (short.epoch, head.covered().start, short.end.next);
    let account = broker.bucket().budget.account(Purpose::Download, is_retry);
    let mut download = Download::new(source, Arc::clone(&head), account, NO_DEADLINE);
    while next < head.end {
        broker.bucket().copying.note_local_end(&image, id, next);
        origin.check_is_kept().await?;
        if next < start {
            ask(broker, id, move |shard| shard.restart_short_log(id, &short, start)).await?;
        } else {
            next = copy_block(broker, &mut download, id, short, next..head.end).await?;
        }
        short = short_log().await?.filter(|now| now.epoch == epoch).ok_or(BucketError::Outdated)?;
        next = next.max(short.end.next);
    }
    Ok(())
}

/// Returns the offset before which nothing is left to copy, if that is after the end of the log.
async fn copy_block(
    broker: &dyn Host,
    download: &mut Download,
    id: TopicIdPartition,
    short: ShortLog,
    offsets: std::ops::Range<Offset>,
) -> Result<Offset> {
    let began = broker.now();
    let selection = download.read_following(offsets.clone()).await?;
    broker.bucket().copying.rate.lock().add(began, broker.now(), selection.records.len() as u64);

    let image = broker.image();
    let topic = image.topic_by_id(id.topic).ok_or(BucketError::Outdated)?;
    let batches = Batches::new(selection.records).map_while(std::result::Result::ok);
    let batches: Vec<_> =
        batches.map(|batch| lower_group_offsets(&topic.name, batch, &Ends(&image))).collect();
    if batches.is_empty() {
        return Ok(selection.next);
    }
    match ask(broker, id, move |shard| shard.extend_short_log(id, &short, &batches)).await? {
        true => Ok(offsets.start),
        false => {
            Err(BucketError::Unavailable(format!("records of {} cannot be written to the disk", topic.name)))
        }
    }
}

struct Ends<'a>(&'a Image);

impl Ends<'_> {
    fn of(&self, topic: Option<&Arc<Topic>>, partition: PartitionIndex) -> Offset {
        let settings = topic.map(|topic| self.0.config(&Resource::topic(topic.name.clone())));
        settings
            .and_then(|settings| RestoredPartition::of(settings, partition))
            .map_or(Offset(0), |one| one.tail_end)
    }
}

impl RestoredEnds for Ends<'_> {
    fn by_name(&self, topic: &str, partition: PartitionIndex) -> Offset {
        self.of(self.0.topic(topic), partition)
    }

    fn by_id(&self, id: TopicIdPartition) -> Offset {
        self.of(self.0.topic_by_id(id.topic), id.partition)
    }
}

//! Restores one topic from the history of its cluster. It gets a new id, and its records keep their offsets.

use super::{Partitions, effective_settings, ids, look_up};
use crate::{
    Host,
    choice::{Choice, choose_for_topic},
    error::{BucketError, Result},
    source::Source,
    utc,
};
use klamm_archive::{Point, PointRef};
use klamm_metadata::{
    Image, Record, Resource, Topic,
    decide::{
        Backup, BackupTopic, DeletedTopic, GroupRestore, History, Load, Origin, RESTORE_LOSS, RESTORE_TOKEN,
        Refused, RestoredPartition, SCHEMAS, apply, broker_without_undelete, check_name, delete_topic,
        is_internal, restore_topic, select_deleted, with_fork,
    },
};
use klamm_protocol::ErrorCode;
use klamm_settings::Values;
use klamm_types::{LeaderEpoch, Str, TopicId, Wall};
use std::{collections::BTreeSet, sync::Arc};

#[derive(Clone, Debug, Default)]
pub struct TopicRequest {
    /// The name in the backup.
    pub former: Str,
    pub name: Str,
    /// Without this and `time` it is the last deleted topic of the name, also if a client has created the name again.
    pub deleted: Option<TopicId>,
    pub time: Option<Wall>,
    /// The topic that may have the name.
    pub replaces: Option<TopicId>,
    pub accepts_loss: bool,
    pub skips_offsets: bool,
    pub token: Option<Str>,
}

impl TopicRequest {
    /// Returns the topic to replace, or `None` if the name is free.
    ///
    /// # Errors
    /// Those of the name of a new topic, such as `TOPIC_ALREADY_EXISTS`.
    pub fn replaced<'a>(&self, image: &'a Image) -> std::result::Result<Option<&'a Arc<Topic>>, Refused> {
        if [&self.former, &self.name].into_iter().any(|name| is_internal(name) || name == SCHEMAS) {
            return Err(invalid("an internal topic is restored only with its cluster"));
        }

        let is_repeated = self.token.is_some() && self.token.as_ref() == self.present_token(image);
        match image.topic(&self.name) {
            Some(live) if self.replaces == Some(live.id) && !is_repeated => Ok(Some(live)),
            _ => check_name(image, &self.name).map(|()| None),
        }
    }

    /// Turns a request that was carried out before into the undelete of its result.
    fn without_repetition(&self, image: &Image) -> Self {
        match self.token.as_ref().and_then(|token| DeletedTopic::restored_with(image, &self.former, token)) {
            Some(result) => Self { deleted: Some(result.id), time: None, ..self.clone() },
            None => self.clone(),
        }
    }

    fn present_token<'a>(&self, image: &'a Image) -> Option<&'a Str> {
        image.config(&Resource::topic(self.name.clone())).get(RESTORE_TOKEN)
    }
}

/// A topic in a restore point.
pub struct TopicRestore {
    request: TopicRequest,
    point: PointRef,
    topic: BackupTopic,
    settings: Values,
    partitions: Vec<(RestoredPartition, LeaderEpoch)>,
    /// Groups get their offsets back.
    pub has_offsets: bool,
    pub warnings: Vec<String>,
}

impl TopicRestore {
    /// # Errors
    /// `INVALID_REQUEST` if the history does not have the topic, `KAFKA_STORAGE_ERROR` if the bucket fails.
    pub async fn find(broker: &dyn Host, request: &TopicRequest) -> std::result::Result<Self, Refused> {
        let request = &request.without_repetition(&broker.image());
        let is_replacing = request.replaces.is_some() && request.name == request.former;
        let deleted = match request.time {
            Some(_) => None,
            None => select_deleted(&broker.image(), &request.former, request.deleted, is_replacing)?,
        };

        let (mut found, losses) =
            Self::read(broker, request, deleted).await.map_err(|error| match error {
                BucketError::Refused(text) => invalid(text),
                other => Refused::new(ErrorCode::KafkaStorageError, other.to_string()),
            })?;
        found.accept(losses)?;
        Ok(found)
    }

    /// Turns losses into warnings.
    ///
    /// # Errors
    /// `INVALID_REQUEST` if the request has no consent to them.
    pub fn accept(&mut self, losses: Vec<String>) -> std::result::Result<(), Refused> {
        if !losses.is_empty() && !self.request.accepts_loss {
            return Err(invalid(format!(
                "{}. To restore it anyway, accept the loss (--accept-loss, or restoreFrom.acceptLoss of a Topic)",
                losses.join("; ")
            )));
        }

        self.warnings.extend(losses);
        Ok(())
    }

    async fn read(
        broker: &dyn Host,
        request: &TopicRequest,
        deleted: Option<DeletedTopic>,
    ) -> Result<(Self, Vec<String>)> {
        let name = &request.former;
        let no_bucket = || BucketError::Refused("the cluster has no bucket".to_owned());
        let store = broker.bucket().own.as_ref().ok_or_else(no_bucket)?;
        let image = broker.image();

        // Offsets in a copy would show as the lag of groups that never read it.
        let mut has_offsets = request.name == *name && !request.skips_offsets;
        let mut warnings = Vec::new();
        if let Some(id) = broker_without_undelete(&image).filter(|_| has_offsets) {
            has_offsets = false;
            warnings.push(format!(
                "broker {id} runs Apache Kafka or has no bucket, and cannot restore group offsets"
            ));
        }

        let Choice { point, losses } =
            choose_for_topic(broker, store, name, request.time, deleted.as_ref(), has_offsets).await?;

        let source = Source::new(Arc::clone(store), Some(point));
        let backup = source.backup().await?;
        let Some(topic) = backup.topics.iter().find(|topic| topic.name == *name).cloned() else {
            return Err(BucketError::Refused(format!(
                "the restore point of {} has no topic {name}",
                utc(point.time)
            )));
        };
        let settings = effective_settings(broker, &image, &backup).remove(name).unwrap_or_default();
        let partitions = look_up_all(broker, &source, &[(topic.clone(), settings.clone())]).await?;
        let partitions: Vec<_> = partitions.into_values().collect();
        let now = broker.world().clock.majority_time();
        let settings = with_fork(&settings, &broker.cluster_id(), topic.id, &partitions, now);

        if has_offsets {
            check_coordinator_logs(broker, &source, &backup).await?;
        }

        warnings.extend(source.content().await?.and_then(|point| open_transactions(point, &topic)));

        let request = request.clone();
        Ok((Self { request, point, topic, settings, partitions, has_offsets, warnings }, losses))
    }

    #[must_use]
    pub fn time(&self) -> Wall {
        self.point.time
    }

    #[must_use]
    pub fn partition_count(&self) -> usize {
        self.partitions.len()
    }

    /// Returns the records that create the topic, and delete the one that it replaces. They are one batch, so no
    /// client can take the name in between.
    ///
    /// # Errors
    /// Those of a new topic, such as `TOPIC_ALREADY_EXISTS`.
    pub fn records(
        &self,
        image: &Image,
        id: TopicId,
        backed_up: &BTreeSet<TopicId>,
        now: Wall,
    ) -> std::result::Result<Vec<Record>, Refused> {
        let name = &self.request.name;
        let replaced = self.request.replaced(image)?;
        if History::of(image).is_none_or(|history| history.kept > self.point.sampled) {
            return Err(invalid("the restore point has just left the history"));
        }

        // Without the token of the replaced topic, its Topic resource would undo this restore.
        let mut settings = self.settings.clone();
        let token = self.request.token.as_ref().or(self.request.present_token(image));
        settings.extend(token.map(|token| (RESTORE_TOKEN.into(), token.clone())));

        if !self.warnings.is_empty() {
            settings.insert(RESTORE_LOSS.into(), self.warnings.join("; ").into());
        }

        let mut next = image.clone();
        let mut records = Vec::new();
        let mut partitions = self.partitions.clone();
        if let Some(replaced) = replaced {
            records.push(delete_topic(image, None, replaced.id)?.1);
            records.extend(DeletedTopic::note(image, replaced, now, true, backed_up.contains(&replaced.id)));
            apply(&mut next, &records)?;

            // Clients ignore metadata with a lower leader epoch than they have seen.
            for ((_, epoch), live) in partitions.iter_mut().zip(&replaced.partitions) {
                *epoch = live.leader_epoch.max(*epoch);
            }
        }

        let topic = BackupTopic { name: name.clone(), id, ..self.topic.clone() };
        let mut created = restore_topic(&next, &mut Load::of(&next), &topic, &settings, &partitions, now)?;
        created.insert(1, Origin::begin_topic(name, self.topic.id, &self.point.to_text()));
        created.splice(1..1, GroupRestore::begin(image, name).filter(|_| self.has_offsets));

        records.extend(created);
        Ok(records)
    }
}

/// The restore aborts them, but their coordinators can have committed them since, together with their input offsets.
fn open_transactions(point: &Point, topic: &BackupTopic) -> Option<String> {
    const NAMED_MAX: usize = 20;

    let marks = ids(topic).filter_map(|id| Some((id.partition, point.marks.get(&id)?)));
    let mut open: Vec<_> = marks
        .filter(|(_, mark)| mark.stable < mark.end)
        .map(|(index, mark)| format!("{} to {} of partition {index}", mark.stable, mark.end.plus(-1)))
        .collect();
    if open.len() > NAMED_MAX {
        let others = open.split_off(NAMED_MAX).len();
        open.push(format!("and in {others} more partitions"));
    }

    (!open.is_empty()).then(|| {
        format!(
            "transactions that were open in the restore point are aborted, even if they were committed later. Their \
             records are among the offsets {}: read them with isolation.level=read_uncommitted, or process their \
             input again",
            open.join(", ")
        )
    })
}

fn invalid(text: impl Into<String>) -> Refused {
    Refused::new(ErrorCode::InvalidRequest, text.into())
}

/// Goes on after failures of the bucket, as long as it makes progress.
async fn look_up_all(
    broker: &dyn Host,
    source: &Source,
    topics: &[(BackupTopic, Values)],
) -> Result<Partitions> {
    let image = broker.image();
    let mut partitions = Partitions::new();
    loop {
        let before = partitions.len();
        match look_up(broker, &image, source, topics, false, &mut partitions).await {
            Err(BucketError::Unavailable(_)) if partitions.len() > before => {}
            result => return result.map(|()| partitions),
        }
    }
}

/// Consumers wait for their offsets, so a restore that cannot get them is refused before it changes anything.
async fn check_coordinator_logs(broker: &dyn Host, source: &Source, backup: &Backup) -> Result<()> {
    let internal = backup.topics.iter().filter(|topic| is_internal(&topic.name));
    let internal: Vec<_> = internal.map(|topic| (topic.clone(), Values::new())).collect();

    match look_up_all(broker, source, &internal).await {
        Err(BucketError::Refused(text)) => Err(BucketError::Refused(format!(
            "{text}. `klamm topics restore --no-offsets` restores the topic without its consumer group offsets"
        ))),
        result => result.map(drop),
    }
}

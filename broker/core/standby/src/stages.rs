//! Moves topics to their next stage, once their leaders have reported.
//!
//! A promotion has two commits, or three:
//!
//! 1. The first freezes the logs, and begins new leader epochs. A leader reports its end as final when its own log is
//!    frozen and all of it is committed. No leader of that epoch or a later one copies anything more.
//! 2. The second records these ends as the fork. It makes the topic writable, unless transactions are open.
//! 3. Otherwise the leaders abort them first. Their markers lie beyond the fork, because the source has other records
//!    at these offsets.
//!
//! A demoted topic rejoins in the same way. Its final ends show whether it has records beyond the other's fork.
//! Such a partition stops, until `rejoin.rs` cuts it.

use crate::{PartitionReport, Supervisor, forks::Branches, topics::Draft};
use klamm_metadata::{
    Image, Record, Resource, Topic,
    decide::{
        hidden::Value,
        standby::{Mirror, Rejoin, Stage, Stop, StopCause, extend_lineage},
    },
};
use klamm_settings::{Layers, TopicSettings};
use klamm_types::{Now, Offset, TopicId, Wall};

/// `Mirror::synced` of a compacted topic is stored at most this often.
const STORE_SYNCED_AFTER_MS: i64 = 10_000;

impl Supervisor {
    /// The records that the reports so far call for.
    pub fn advance_stages(
        &mut self,
        image: &Image,
        layers: Layers<'_>,
        mut new_id: impl FnMut() -> TopicId,
        now: Now,
    ) -> Vec<Record> {
        let rejoin = Rejoin::running(image);
        let mut frozen = Vec::new();

        let steps =
            Mirror::all(image).chain(Mirror::of_cuts(image)).filter_map(|(topic, mirror)| {
                match mirror.stage {
                    Stage::Following => Some(self.store_facts(image, topic, mirror, layers, now)),
                    Stage::Promoting | Stage::FailingOver | Stage::Aborting => {
                        self.promote(image, topic, mirror, now.wall)
                    }
                    Stage::Rejoining if rejoin.is_some() => {
                        frozen.push(topic);
                        None
                    }
                    Stage::Rejoining => self.follow_or_stop(image, topic, mirror),
                    Stage::Saving => self.finish_saving(image, topic, mirror),
                    Stage::Promoted | Stage::Demoted | Stage::Saved => None,
                }
            });
        let mut records = Vec::from_iter(steps.flatten());
        records.extend(self.advance_rejoin(image));

        self.rejoin_errors.clear();
        let Some(rejoin) = rejoin.filter(|_| !frozen.is_empty()) else { return records };
        let mut draft = Draft::new(image, layers, records);
        for topic in frozen {
            if let Err(refused) = self.cut_topic(&mut draft, topic, rejoin, &mut new_id, now.wall) {
                self.rejoin_errors.insert(topic.name.clone(), refused.message);
            }
            if draft.is_full() {
                break;
            }
        }
        draft.records
    }

    /// Stores what the next leader could not find out again.
    fn store_facts(
        &self,
        image: &Image,
        topic: &Topic,
        mirror: Mirror,
        layers: Layers<'_>,
        now: Now,
    ) -> Vec<Record> {
        let known = Stop::all(image, &topic.name);
        let stops =
            topic.indexed().filter(|(index, _)| !known.contains_key(index)).filter_map(|(index, _)| {
                let stop = Stop::from_text(self.observed(topic.id, index)?.report.stop.as_ref()?)?;
                Some(stop.record(&topic.name, index))
            });
        let mut records: Vec<_> = stops.collect();

        let Some(synced) = self.synced_time(topic, now) else { return records };
        let gain = synced.0 - mirror.synced.0;
        if gain > STORE_SYNCED_AFTER_MS {
            let settings = TopicSettings::of(image.config(&Resource::topic(topic.name.clone())), layers);
            if settings.compact && gain > settings.delete_retention_ms / 4 {
                records.extend(Mirror { synced, ..mirror }.records(image, topic));
            }
        }
        records
    }

    pub(crate) fn synced_time(&self, topic: &Topic, now: Now) -> Option<Wall> {
        Some(Wall(now.wall.0 - now.mono.since(self.synced(topic)?).as_millis() as i64))
    }

    fn promote(&self, image: &Image, topic: &Topic, mirror: Mirror, now: Wall) -> Option<Vec<Record>> {
        let reports = self.final_reports(topic)?;
        let has_open = reports.iter().any(|report| report.open_transactions > 0);

        let mut records = match mirror.stage {
            Stage::Aborting if has_open => return None,
            Stage::Aborting => Vec::new(),
            _ => mirror.fork(image, topic, reports.iter().map(|report| Offset(report.end)).collect(), now),
        };
        let stage = if has_open { Stage::Aborting } else { Stage::Promoted };
        records.extend(Mirror { stage, ..mirror }.records(image, topic));
        Some(records)
    }

    fn follow_or_stop(&self, image: &Image, topic: &Topic, mirror: Mirror) -> Option<Vec<Record>> {
        let reports = self.final_reports(topic)?;
        let theirs =
            self.listing.as_ref()?.topics.get(&topic.name).filter(|one| one.id == mirror.source_topic)?;
        let branches = Branches::of(image, topic, theirs)?;
        let lacks_input = self.lacks_input(topic, theirs.id, &reports)?;

        let mut records = extend_lineage(image, &topic.name, &theirs.lineage);
        records.extend(Mirror { stage: Stage::Following, ..mirror }.records(image, topic));
        for (((index, _), report), lacks_input) in topic.indexed().zip(reports).zip(lacks_input) {
            let (from, end) = (branches.fork(index)?, Offset(report.end));
            if end > from || index.0 as usize >= theirs.partitions || lacks_input {
                records.push(Stop { cause: StopCause::BeyondFork, from, end }.record(&topic.name, index));
            }
        }
        Some(records)
    }

    /// `None` until the present leader of each partition has reported its final end.
    pub(crate) fn final_reports(&self, topic: &Topic) -> Option<Vec<&PartitionReport>> {
        let reports = topic.indexed().map(|(index, partition)| {
            let report = &self.observed(topic.id, index)?.report;
            (report.is_final && report.epoch == partition.leader_epoch.0).then_some(report)
        });
        reports.collect()
    }
}

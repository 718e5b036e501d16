//! `klamm standby rejoin`: replaces what only this cluster has with what the source has.
//!
//! 1. The command stores the source and its consent, and freezes each topic that does not simply follow.
//! 2. The coordinators delete the offsets that were committed here, because their output may be cut.
//! 3. The records beyond the forks are copied to a [`CutTopic`] of this cluster.
//! 4. Once both are committed, one decision stores each [`Cut`], takes the source's lineage, and lets the topic follow.
//!    A topic that cannot go on from its forks is deleted instead, and is then copied like any that is missing.
//! 5. The rejoin is done when the first barrier has released the source's offsets. A failover before that needs force.
//!
//! A frozen log does not change, so each step can be decided again from the reports of its leaders.

use crate::{
    Listing, PartitionReport, SourceAccess, Standing, Supervisor, access,
    commands::refused,
    forks::{Branches, Divergence, lacks_input},
    mutants,
    topics::Draft,
};
use klamm_evidence::{RejoinPreview, RejoinedTopic};
use klamm_metadata::{
    Image, Record, Topic,
    decide::{
        CONSUMER_OFFSETS, DeletedTopic, Excess, NewTopic, Refused, SCHEMAS, TopicDefaults, check_legal,
        create_topic, delete_topic, is_excluded_from_backup,
        standby::{
            Cut, Mirror, Rejoin, RejoinStep, Role, SourceAddress, Stage, Stop, TopicPattern, replace_lineage,
        },
    },
};
use klamm_settings::{Layers, keys};
use klamm_types::{CutTopic, LeaderEpoch, Offset, PartitionIndex, Str, TopicId, Wall, invariant};
use std::collections::BTreeMap;

type Cuts = BTreeMap<PartitionIndex, Cut>;

pub struct RejoinRequest<'a> {
    pub address: Str,
    /// It was read from that address just now.
    pub listing: &'a Listing,
    pub layers: Layers<'a>,
    pub now: Wall,
}

fn name_of_cut(topic: &Topic, rejoin: u64) -> Str {
    CutTopic { origin: &topic.name, rejoin }.to_string().into()
}

/// Returns true if the source was promoted from this cluster, so that it has got its access. After a drill it was not.
fn was_followed(image: &Image, listing: &Listing) -> bool {
    let branches = |topic: &Topic| Branches::of(image, topic, listing.topics.get(&topic.name)?);
    image.topics().any(|topic| branches(topic).is_some_and(|branches| branches.is_parent))
}

impl Supervisor {
    /// Returns the topics to freeze. A standby keeps those that it has promoted.
    fn diverged<'a>(&self, image: &'a Image, listing: &Listing) -> Result<Vec<&'a Topic>, Refused> {
        let is_standby = Role::is_standby(image);
        let is_known = Role::of(image).is_some_and(|role| role.source_cluster == listing.cluster);
        if listing.is_standby && !(is_standby && is_known) {
            return Err(refused("the other cluster is a standby itself: promote it first"));
        }

        let mut diverged = Vec::new();
        let mut is_related = is_known;
        for topic in image.topics().filter(|topic| !self.selection.excludes(&topic.name)) {
            let name = &topic.name;
            let theirs = listing.topics.get(name);
            is_related |= theirs.is_some_and(|theirs| Branches::of(image, topic, theirs).is_some());

            match Mirror::of(image, name).map(|mirror| mirror.stage) {
                Some(Stage::Promoting | Stage::FailingOver | Stage::Aborting) => {
                    return Err(refused(format!("the promotion of {name} has not ended")));
                }
                Some(Stage::Promoted) if is_standby => continue,
                None if is_standby && TopicPattern::is_promoted(image, name) => continue,
                _ => {}
            }

            let standing = theirs.map(|theirs| self.standing(image, name, theirs.id));
            if !matches!(standing, Some(Standing::Copied(_))) || !Stop::all(image, name).is_empty() {
                diverged.push(&**topic);
            }
        }

        if !is_related && !diverged.is_empty() {
            return Err(refused(
                "no topic of the other cluster has a past in common with this one: check the address. Only a new \
                 cluster can become the standby of an unrelated one",
            ));
        }
        if let Some(topic) =
            diverged.iter().find(|topic| check_legal(&name_of_cut(topic, u32::MAX.into())).is_err())
        {
            let name = &topic.name;
            return Err(refused(format!(
                "the name {name} is too long to save its records: exclude or delete it"
            )));
        }
        Ok(diverged)
    }

    /// # Errors
    /// Those of [`Supervisor::begin_rejoin`].
    pub fn preview_rejoin(
        &self,
        image: &Image,
        request: &RejoinRequest<'_>,
        access: &SourceAccess,
    ) -> Result<RejoinPreview, Refused> {
        let describe = |topic: &Topic| {
            let theirs = request.listing.topics.get(&topic.name);
            let found = Divergence::of(image, topic, theirs, request.layers, request.now);
            RejoinedTopic {
                name: topic.name.to_string(),
                forks: found.forks.iter().map(|fork| fork.map(|fork| fork.0)).collect(),
                is_in_source: theirs.is_some(),
                recopy: found.recopy.map(str::to_owned),
                is_compacted: found.is_compacted,
            }
        };

        Ok(RejoinPreview {
            source: request.address.to_string(),
            topics: self.diverged(image, request.listing)?.into_iter().map(describe).collect(),
            lost_access: if was_followed(image, request.listing) {
                access.lost_in_rejoin(image, request.layers)
            } else {
                Vec::new()
            },
        })
    }

    /// Step 1. `random` selects the producer ids.
    ///
    /// # Errors
    /// `POLICY_VIOLATION` if the source is a standby or is not related, and during a promotion.
    pub fn begin_rejoin(
        &mut self,
        image: &Image,
        request: &RejoinRequest<'_>,
        random: u64,
    ) -> Result<Vec<Record>, Refused> {
        let source_cluster = &request.listing.cluster;
        let diverged = self.diverged(image, request.listing)?;

        let mut records = if Role::is_standby(image) { Vec::new() } else { Role::begin(image, random) };
        if was_followed(image, request.listing) {
            records.extend(access::hand_over(image, request.layers));
        }
        records.push(Role { is_promoted: false, source_cluster: source_cluster.clone() }.record());
        let configured = request.layers.read(keys::KLAMM_STANDBY_BOOTSTRAP_SERVERS).unwrap_or_default();
        records.extend(SourceAddress::records(&request.address, &configured));

        let after_last = Rejoin::last(image).map_or(0, |last| last.id + 1);
        let rejoin =
            Rejoin { step: RejoinStep::Done, id: after_last.max(request.now.0.unsigned_abs() / 1000) };
        records.push(rejoin.record(RejoinStep::DroppingOffsets));

        // This rejoin saves their records again, and would cut the logs that they are reading.
        for (topic, mirror) in Mirror::of_cuts(image).filter(|(_, mirror)| mirror.stage == Stage::Saving) {
            records.extend(Mirror { stage: Stage::Saved, ..mirror }.records(image, topic));
        }
        for topic in diverged {
            let mirror = Mirror::of(image, &topic.name).unwrap_or_else(Mirror::demoted);
            records.extend(Mirror { stage: Stage::Rejoining, ..mirror }.records(image, topic));
        }

        self.forget_source();
        Ok(records)
    }

    /// Ends steps 2 and 5.
    pub(crate) fn advance_rejoin(&self, image: &Image) -> Option<Record> {
        let rejoin = Rejoin::running(image)?;
        if rejoin.step == RejoinStep::DroppingOffsets {
            return self.undropped(image, rejoin).is_none().then(|| rejoin.record(RejoinStep::CatchingUp));
        }

        // A barrier does not wait for a frozen topic that the source has never written.
        let is_frozen = Mirror::all(image).any(|(_, mirror)| mirror.stage == Stage::Rejoining);
        (self.copied.is_some() && !is_frozen).then(|| rejoin.record(RejoinStep::Done))
    }

    /// The first partition of `__consumer_offsets` that may still have own offsets.
    fn undropped(&self, image: &Image, rejoin: Rejoin) -> Option<PartitionIndex> {
        let mut partitions = image.topic(CONSUMER_OFFSETS)?.indexed();
        partitions.find(|(index, _)| self.dropped.get(index) != Some(&rejoin.id)).map(|(index, _)| index)
    }

    /// Steps 3 and 4 for one topic. Does nothing while it waits.
    pub(crate) fn cut_topic(
        &self,
        draft: &mut Draft<'_>,
        topic: &Topic,
        rejoin: Rejoin,
        new_id: &mut dyn FnMut() -> TopicId,
        now: Wall,
    ) -> Result<(), Refused> {
        let Some((listing, reports)) = self.listing.as_ref().zip(self.final_reports(topic)) else {
            return Ok(());
        };
        let theirs = listing.topics.get(&topic.name);
        let found = Divergence::of(&draft.image, topic, theirs, draft.layers, now);

        let mut cuts = Cuts::new();
        for (((index, _), report), fork) in topic.indexed().zip(&reports).zip(&found.forks) {
            let cut = |from| Cut { from, end: Offset(report.end), epoch: LeaderEpoch(report.epoch) };
            cuts.extend(fork.filter(|fork| fork.0 < report.end).map(|fork| (index, cut(fork))));
        }

        let is_saved = draft.save(topic, rejoin, &to_save(topic, &cuts, &reports), new_id)?;
        if !(is_saved || mutants::CutBeforeSaving.active()) || rejoin.step == RejoinStep::DroppingOffsets {
            return Ok(());
        }
        let Some(theirs) = theirs.filter(|_| found.recopy.is_none()) else { return draft.delete(topic, now) };
        let Some(lacks_input) = self.lacks_input(topic, theirs.id, &reports) else { return Ok(()) };

        // Each replica compacts by itself, and may have removed a key's value for a later one that is now cut.
        let lacks_fork = cuts.iter().any(|(index, cut)| cut.from.0 < reports[index.0 as usize].local_start);
        if lacks_input.contains(&true) || lacks_fork || (found.is_compacted && !cuts.is_empty()) {
            return draft.delete(topic, now);
        }

        let mut records = Vec::from_iter(cuts.iter().map(|(index, cut)| cut.record(&topic.name, *index)));
        records.extend(replace_lineage(&draft.image, &topic.name, &theirs.lineage));
        let following = Mirror {
            stage: Stage::Following,
            source_topic: theirs.id,
            synced: found.synced,
            source_cluster: listing.cluster.clone(),
        };
        records.extend(following.records(&draft.image, topic));
        draft.add(records)
    }

    /// Has an answer for each partition. `None` until the source has been sampled.
    pub(crate) fn lacks_input(
        &self,
        topic: &Topic,
        source: TopicId,
        reports: &[&PartitionReport],
    ) -> Option<Vec<bool>> {
        let theirs = self.latest.as_ref()?.topics.get(&topic.name);
        let theirs = theirs.filter(|theirs| theirs.id == source && !theirs.starts.is_empty())?;

        let all = topic.indexed().zip(reports);
        Some(all.map(|((index, _), report)| lacks_input(theirs, index, Offset(report.start))).collect())
    }

    /// Ends step 3.
    pub(crate) fn finish_saving(&self, image: &Image, topic: &Topic, mirror: Mirror) -> Option<Vec<Record>> {
        let is_complete = topic.indexed().all(|(index, _)| {
            let Some(cut) = Cut::of(image, &topic.name, index) else { return true };
            self.observed(topic.id, index).is_some_and(|one| {
                let PartitionReport { start, stable, open_transactions, .. } = one.report;
                start >= cut.from.0 && stable >= cut.end.0 && open_transactions == 0
            })
        });

        let has_ended = is_complete || image.topic_by_id(mirror.source_topic).is_none();
        has_ended.then(|| Mirror { stage: Stage::Saved, ..mirror }.records(image, topic))
    }

    /// The reasons why the topics of a rejoin do not follow yet.
    pub(crate) fn rejoin_waits_for(&self, image: &Image) -> Vec<String> {
        let Some(rejoin) = Rejoin::running(image) else { return Vec::new() };
        let undropped = self.undropped(image, rejoin).filter(|_| rejoin.step == RejoinStep::DroppingOffsets);
        let mut waits =
            Vec::from_iter(undropped.map(|index| {
                format!("the coordinator of {CONSUMER_OFFSETS}-{index} has to drop its offsets")
            }));

        for (topic, _) in Mirror::all(image).filter(|(_, mirror)| mirror.stage == Stage::Rejoining) {
            let (name, saved) = (&topic.name, name_of_cut(topic, rejoin.id));
            waits.push(match Mirror::of(image, &saved).map(|mirror| mirror.stage) {
                _ if let Some(error) = self.rejoin_errors.get(name) => {
                    format!("{name} cannot be cut: {error}")
                }
                _ if self.final_reports(topic).is_none() => {
                    format!("the leaders of {name} have not committed their ends yet")
                }
                Some(Stage::Saving) => {
                    format!("the records that only {name} has are being copied to {saved}")
                }
                _ => self.source_error.clone().unwrap_or_else(|| format!("{name} is about to follow")),
            });
        }
        waits
    }
}

/// Leaves out what the logs have deleted. The registry needs all of `_schemas` to decode the other saved records.
fn to_save(topic: &Topic, cuts: &Cuts, reports: &[&PartitionReport]) -> Cuts {
    let saved = cuts.iter().map(|(index, cut)| {
        let start = Offset(reports[index.0 as usize].start);
        (*index, Cut { from: if topic.name == SCHEMAS { start } else { cut.from.max(start) }, ..*cut })
    });
    saved.filter(|(_, cut)| cut.from < cut.end).collect()
}

impl Draft<'_> {
    /// Returns true once a topic has committed these records. Creates it if need be.
    fn save(
        &mut self,
        topic: &Topic,
        rejoin: Rejoin,
        cuts: &Cuts,
        new_id: &mut dyn FnMut() -> TopicId,
    ) -> Result<bool, Refused> {
        if cuts.is_empty() {
            return Ok(true);
        }

        let name = name_of_cut(topic, rejoin.id);
        if let Some(mirror) = Mirror::of(&self.image, &name) {
            let covers = |(index, cut): (&PartitionIndex, &Cut)| {
                Cut::of(&self.image, &name, *index)
                    .is_some_and(|saved| saved.from <= cut.from && saved.end == cut.end)
            };
            if mirror.source_topic != topic.id || !cuts.iter().all(covers) {
                return Err(refused("its records or its forks have changed meanwhile: run the rejoin again"));
            }
            return Ok(mirror.stage == Stage::Saved);
        }

        // These matter for the backup, and after its restore.
        let mut configs =
            vec![("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1")];
        configs.extend(
            is_excluded_from_backup(&self.image, &topic.name).then_some(("klamm.backup.exclude", "true")),
        );

        let replicas = topic.partitions.iter().map(|one| one.replicas.len()).min().unwrap_or(1);
        let new = NewTopic {
            name: name.clone(),
            partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
            replication_factor: i16::try_from(replicas).unwrap_or(i16::MAX),
            configs: configs.into_iter().map(|(name, value)| (name.into(), Some(value.into()))).collect(),
            ..NewTopic::default()
        };
        let defaults = TopicDefaults { excess: Excess::Reduce, ..TopicDefaults::of(self.layers) };
        let created = create_topic(&self.image, &mut self.load, defaults, &new, new_id())?;
        self.add(created)?;

        let saving = Mirror { stage: Stage::Saving, source_topic: topic.id, ..Mirror::demoted() };
        let created = self.image.topic(&name).expect("it was just created");
        let mut records = saving.records(&self.image, created);
        records.extend(cuts.iter().map(|(index, cut)| cut.record(&name, *index)));
        self.add(records).map(|()| false)
    }

    fn delete(&mut self, topic: &Topic, now: Wall) -> Result<(), Refused> {
        let is_frozen =
            Mirror::of(&self.image, &topic.name).is_some_and(|mirror| mirror.stage == Stage::Rejoining);
        invariant("a_rejoin_deletes_only_frozen_topics", is_frozen && Rejoin::running(&self.image).is_some());

        let mut records = vec![delete_topic(&self.image, None, topic.id)?.1];
        records.extend(DeletedTopic::note(&self.image, topic, now, false, false));
        self.add(records)
    }
}

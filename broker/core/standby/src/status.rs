//! The status of a standby: its RPO, and each problem with its remedy.

use crate::{
    GroupOutcome, PROBED_NAME, Standing, Supervisor,
    barrier::Shortfall,
    source::{HIDES_GROUPS, HIDES_TOPICS},
};
use klamm_evidence::{MirrorState, Standby, StandbyFork, StandbyProblem, StandbyRole, StandbyTopic};
use klamm_metadata::{
    Image, Resource, Topic,
    decide::{
        lineage,
        standby::{Mirror, Rejoin, Role, Stage, Stop, StopCause, TopicPattern},
    },
};
use klamm_types::{Mono, PartitionIndex, Str};
use std::{collections::BTreeSet, time::Duration};

/// A barrier that is pending for longer has its cause named. Transactions time out after a minute by default.
const BARRIER_OVERDUE: Duration = Duration::from_secs(90);

const REJOIN: &str = "`klamm standby rejoin` shows the records that only this cluster has. With --execute it moves \
    them to a topic of their own, and follows the source again.";

fn problem(topic: Option<&Str>, index: Option<PartitionIndex>, text: String, remedy: &str) -> StandbyProblem {
    let topic = topic.map(ToString::to_string);
    let partition = index.map(|index| index.0);
    StandbyProblem { topic, partition, text, remedy: remedy.to_owned() }
}

fn age(now: Mono, time: Mono) -> u64 {
    now.since(time).as_millis() as u64
}

impl Supervisor {
    /// The caller adds the address of the source.
    #[must_use]
    pub fn status(&self, image: &Image, now: Mono) -> Standby {
        let Some(role) = Role::of(image) else { return Standby::default() };
        let mut status = Standby {
            role: if role.is_promoted { StandbyRole::Promoted } else { StandbyRole::Standby },
            source_cluster_id: (!role.source_cluster.is_empty()).then(|| role.source_cluster.to_string()),
            ..Standby::default()
        };

        if let Some(error) = self.source_error.as_ref().filter(|_| !role.is_promoted) {
            let remedy = "Check the source, the network path to it, and the klamm.standby settings. If the source is \
                          lost, run `klamm standby failover`.";
            status.problems.push(problem(None, None, error.clone(), remedy));
        }

        // An empty standby has all that the source had when it was listed.
        let mut oldest = self.latest.as_ref().map(|sample| sample.began).filter(|_| !role.is_promoted);
        let mut counted = Vec::new();
        for (topic, mirror) in Mirror::all(image) {
            let follows = mirror.stage == Stage::Following && self.check_source(topic, &mirror, &mut status);
            let mut row = self.describe(image, topic, &mirror, follows, now, &mut status);

            // The standby has nothing of a recreated topic.
            let sampled = self.latest.as_ref().and_then(|sample| sample.topics.get(&topic.name));
            let successor = sampled.filter(|_| mirror.stage == Stage::Following && !follows);
            row.is_deleted_in_source = mirror.stage == Stage::Following && !follows && sampled.is_none();
            if let Some(successor) = successor {
                row.lag_records = successor.ends.iter().map(|end| end.0.unsigned_abs()).sum();
            }
            if (follows || successor.is_some()) && !self.selection.holds(&topic.name) {
                counted.push(self.synced(topic).filter(|_| follows));
            }
            counted.extend((mirror.stage == Stage::Rejoining).then_some(None));
            status.lag_records += row.lag_records;
            status.topics.push(row);
        }
        for (name, theirs) in
            self.latest.iter().flat_map(|sample| &sample.topics).filter(|_| !role.is_promoted)
        {
            if matches!(self.standing(image, name, theirs.id), Standing::Missing | Standing::NameTaken) {
                counted.push(None);
            }
        }
        if let Some(least) = counted.into_iter().min() {
            oldest = least;
        } else if status.topics.iter().any(|topic| topic.state == MirrorState::Demoted) {
            oldest = None;
        }
        status.rpo_millis = oldest.map(|time| age(now, time));

        for (name, activity) in &self.left_behind {
            let text = format!("{name} is promoted, and {activity}");
            let remedy = "Move its clients to this cluster, and copy those records if you need them. To end this \
                          alert, demote the source or remove the standby settings.";
            status.problems.push(problem(Some(name), None, text, remedy));
        }
        status.cut_topics = Mirror::of_cuts(image).map(|(topic, _)| topic.name.to_string()).collect();
        if !role.is_promoted {
            self.add_uncopied_topics(image, &mut status);
            self.add_offsets(image, now, &mut status);
            self.add_access(&mut status);
            status.promoted_patterns = TopicPattern::promoted(image).map(|one| one.to_string()).collect();
            status.rejoin_waits_for = self.rejoin_waits_for(image);
            if Rejoin::running(image).is_some() {
                let cause = status.rejoin_waits_for.first().map_or("the copy is catching up", String::as_str);
                status
                    .notes
                    .insert(0, format!("the rejoin is not done, so a failover needs --force: {cause}"));
            }
            for (topic, names) in &self.skipped_settings {
                status.skipped_settings.extend(names.iter().map(|name| format!("{topic}: {name}")));
            }
        }
        status
    }

    /// Returns false if the source no longer has the topic of this copy.
    fn check_source(&self, topic: &Topic, mirror: &Mirror, status: &mut Standby) -> bool {
        let name = &topic.name;
        let has_id = |listed: Option<_>| listed == Some(mirror.source_topic);
        // The topic may be newer than the sample.
        let is_listed =
            self.listing.as_ref().is_none_or(|one| has_id(one.topics.get(name).map(|topic| topic.id)));
        let Some(sampled) = self.latest.as_ref().map(|sample| sample.topics.get(name).map(|topic| topic.id))
        else {
            return true;
        };
        if is_listed || has_id(sampled) {
            return true;
        }

        let (text, remedy) = match sampled {
            Some(_) => (
                format!("{name} was recreated in the source, and the copy has the earlier topic"),
                REJOIN.to_owned(),
            ),
            None => (
                format!("{name} was deleted in the source"),
                format!(
                    "`klamm topics delete {name}` deletes the copy, and `klamm standby promote {name}` keeps it."
                ),
            ),
        };
        status.problems.push(problem(Some(name), None, text, &remedy));
        false
    }

    fn describe(
        &self,
        image: &Image,
        topic: &Topic,
        mirror: &Mirror,
        follows: bool,
        now: Mono,
        status: &mut Standby,
    ) -> StandbyTopic {
        let partitions = topic.partitions.len() as u64;
        let mut row = StandbyTopic { name: topic.name.to_string(), partitions, ..StandbyTopic::default() };
        row.state = match mirror.stage {
            Stage::Following => MirrorState::Following,
            Stage::Promoting | Stage::FailingOver | Stage::Aborting => MirrorState::Promoting,
            Stage::Demoted | Stage::Rejoining => MirrorState::Demoted,
            Stage::Promoted | Stage::Saving | Stage::Saved => MirrorState::Promoted,
        };

        if mirror.stage == Stage::Promoted {
            let last = lineage(image.config(&Resource::topic(topic.name.clone()))).forks.pop();
            row.fork = last.filter(|fork| fork.parent_topic == mirror.source_topic).map(|fork| StandbyFork {
                ends: fork.ends.iter().map(|end| end.0).collect(),
                complete_until_millis: Some(mirror.synced.0).filter(|time| *time > 0),
                is_planned: fork.is_planned,
            });
        }
        if mirror.stage != Stage::Following {
            return row;
        }

        let stops = Stop::all(image, &topic.name);
        let stopped = if follows { stops.len() as u64 } else { partitions };
        status.mirrored_partitions += partitions;
        status.stopped_partitions += stopped;
        if stopped > 0 {
            row.state = MirrorState::Stopped;
        }
        row.rpo_millis = self.synced(topic).map(|time| age(now, time));

        let sampled =
            self.latest.as_ref().and_then(|sample| sample.topics.get(&topic.name)).filter(|_| follows);
        let mut is_troubled = false;
        for (index, partition) in topic.indexed() {
            let place = format!("{}-{index}", topic.name);
            let report = self.observed(topic.id, index).map(|observed| &observed.report);
            if let Some(report) = report {
                let sampled = sampled.and_then(|one| one.ends.get(index.0 as usize)).map_or(0, |end| end.0);
                row.lag_records += u64::try_from(report.source_end.max(sampled) - report.end).unwrap_or(0);
                row.open_transactions += report.open_transactions;
            }
            if let Some((first, last)) = report.and_then(|report| report.gap) {
                let note = format!(
                    "the source deleted the offsets {first} to {last} of {place} before they were copied"
                );
                status.notes.push(note);
            }

            let trouble = match report.and_then(|report| report.trouble.as_deref()) {
                _ if !partition.has_leader() => Some("it has no leader on this cluster"),
                trouble => trouble.filter(|_| follows),
            };
            if let Some(stop) = stops.get(&index) {
                let text = format!("{place} is stopped, because {}", cause_of(stop));
                status.problems.push(problem(Some(&topic.name), Some(index), text, &remedy_of(stop)));
            } else if let Some(trouble) = trouble.filter(|_| !is_troubled) {
                is_troubled = true; // the other partitions usually have the same cause
                let text = format!("{place} is not copied: {trouble}");
                let remedy = "Remove this cause. The copy then continues by itself.";
                status.problems.push(problem(Some(&topic.name), Some(index), text, remedy));
            }
        }
        row
    }

    fn add_uncopied_topics(&self, image: &Image, status: &mut Standby) {
        for (name, error) in &self.topic_errors {
            let text = format!("{name} cannot be copied: {error}");
            status.problems.push(problem(Some(name), None, text, "Remove this cause, or exclude the topic."));
        }

        for (Topic { name, .. }, mirror) in Mirror::all(image) {
            if mirror.stage == Stage::Following && self.selection.excludes(name) {
                status
                    .notes
                    .push(format!("{name} is excluded, but is copied until `klamm topics delete {name}`"));
            }
        }

        let Some(listing) = &self.listing else { return };
        if listing.hides_topics {
            let remedy = format!(
                "In the source, allow its principal Read, Describe and DescribeConfigs on the topic `*`. To copy only \
                 the topics that it may describe now, allow Describe on the topic {PROBED_NAME} instead."
            );
            status.problems.push(problem(None, None, HIDES_TOPICS.to_owned(), &remedy));
        }
        for (name, theirs) in &listing.topics {
            if self.standing(image, name, theirs.id) == Standing::NameTaken {
                let text = format!(
                    "{name} is not copied, because this cluster has a topic of its own with that name"
                );
                status.problems.push(problem(Some(name), None, text, REJOIN));
            }
        }

        let mut demoted = Mirror::all(image).filter(|(_, mirror)| mirror.stage == Stage::Demoted).peekable();
        if listing.is_standby && demoted.peek().is_some() {
            return status
                .notes
                .push("the demoted topics wait for the promotion of the other cluster".to_owned());
        }
        for (Topic { name, .. }, _) in demoted {
            let text = format!("{name} is demoted, and the source has no topic that was promoted from it");
            let remedy = format!("{REJOIN} If the source is another cluster now, add --to with its address.");
            status.problems.push(problem(Some(name), None, text, &remedy));
        }
    }

    fn add_access(&self, status: &mut Standby) {
        status.differences = self.differences();
        if let Some(access) = &self.access {
            status.missing_principals.clone_from(&access.missing_users);
            status.own_access.clone_from(&access.own);
        }
    }

    /// What the standby cannot copy or read.
    pub(crate) fn differences(&self) -> Vec<String> {
        let mut all = Vec::new();
        all.extend(
            self.listing.iter().filter(|listing| listing.hides_topics).map(|_| HIDES_TOPICS.to_owned()),
        );
        if let Some(sample) = &self.latest {
            all.extend(sample.hides_groups.then(|| HIDES_GROUPS.to_owned()));
            let hidden = sample.hidden_groups.iter();
            all.extend(
                hidden
                    .map(|group| format!("the group {group} is not copied: the standby may not describe it")),
            );
        }

        all.extend(self.access.iter().flat_map(|access| access.differences.iter().cloned()));
        all.extend(self.differing_defaults.iter().cloned());
        all
    }

    fn add_offsets(&self, image: &Image, now: Mono, status: &mut Standby) {
        status.offsets_age_millis = self.copied.as_ref().map(|sample| age(now, sample.began));
        let topics = self.copied.iter().flat_map(|sample| sample.topics.values());
        status.groups = BTreeSet::from_iter(topics.flat_map(|topic| topic.groups.keys())).len() as u64;

        if self.latest.as_ref().is_some_and(|sample| sample.hides_groups) {
            let remedy = format!(
                "In the source, allow its principal Describe on the group `*`. To copy only the groups that it may \
                 describe now, allow that on the group {PROBED_NAME} instead."
            );
            status.problems.push(problem(None, None, HIDES_GROUPS.to_owned(), &remedy));
        }
        for (group, outcome) in &self.uncopied_groups {
            add_group(group, outcome, status);
        }

        let Some(barrier) = self.barrier.as_ref().filter(|one| now.since(one.sample.ended) > BARRIER_OVERDUE)
        else {
            return;
        };
        if let Some(group) = barrier.groups.as_ref().and_then(|groups| groups.keys().next()) {
            let text = format!("the coordinator of the group {group} does not commit its offsets");
            status.problems.push(problem(None, None, text, "`klamm doctor` shows what this cluster lacks."));
        } else if let Some((name, index, shortfall)) = self.shortfall(image, barrier) {
            let text = format!("all group offsets wait for {name}-{index}, which {}", shortfall.text());
            let remedy = match shortfall {
                // The RPO tells whether that is a problem.
                Shortfall::Behind | Shortfall::Missed => return status.notes.push(text),
                Shortfall::OpenTransaction => {
                    "In the source, allow its principal Describe on the transactional id `*`, so that it can tell \
                     running transactions from committed ones. If it has that, `klamm transactions list` there \
                     shows whether the transaction hangs."
                }
                Shortfall::NoCopy | Shortfall::Stopped => "Solve the problem of that topic.",
            };
            status.problems.push(problem(Some(&name), Some(index), text, remedy));
        }
    }
}

fn add_group(group: &str, outcome: &GroupOutcome, status: &mut Standby) {
    match (outcome, group.strip_prefix("connect-")) {
        (GroupOutcome::Copied, _) => {}
        (GroupOutcome::Refused(reason), _) => {
            let text = format!("the group {group} cannot get its offsets: {reason}");
            let remedy = "Give this cluster the source's settings for groups, or delete the group here.";
            status.problems.push(problem(None, None, text, remedy));
        }
        (GroupOutcome::InUse { .. }, Some(sink)) => {
            let text = format!("the sink connector {sink} of the source also runs here, and repeats its records");
            let remedy = "Stop the Connect workers of this cluster until it is promoted.";
            status.problems.push(problem(None, None, text, remedy));
        }
        (GroupOutcome::InUse { .. }, None) => {
            status.notes.push(format!("the group {group} has members here, so it keeps its own offsets"));
        }
        (GroupOutcome::Moved { topic }, _) => status.notes.push(format!(
            "the group {group} has read {topic} here, and keeps those offsets; after `klamm groups delete {group}` it \
             gets the source's"
        )),
    }
}

fn cause_of(Stop { cause, from, end }: &Stop) -> String {
    let last = end.plus(-1);
    match cause {
        StopCause::Differs => {
            format!("the source has other records at offset {from}, as after an unclean election")
        }
        StopCause::Shorter => {
            format!("the source has lost the offsets {from} to {last}, as in an unclean election")
        }
        StopCause::Compacted => {
            format!(
                "it was behind for longer than delete.retention.ms, and may lack tombstones from offset {from} on"
            )
        }
        StopCause::OldFormat => format!("the source has records of Kafka 0.10 or earlier at offset {from}"),
        StopCause::BeyondFork if from >= end => {
            "the promoted cluster lacks this partition, or still needs records that were deleted here"
                .to_owned()
        }
        StopCause::BeyondFork => format!("only this cluster has the offsets {from} to {last}"),
    }
}

fn remedy_of(stop: &Stop) -> String {
    match stop.cause {
        StopCause::Compacted => {
            "Raise delete.retention.ms in the source. `klamm standby rejoin --execute` then copies it afresh."
                .to_owned()
        }
        StopCause::OldFormat => {
            "Delete these records in the source. `klamm standby rejoin --execute` then copies it afresh."
                .to_owned()
        }
        StopCause::Differs | StopCause::Shorter | StopCause::BeyondFork => REJOIN.to_owned(),
    }
}

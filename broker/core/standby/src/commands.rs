//! `klamm standby promote`, `failover` and `demote`. Each makes the first commit, and `stages.rs` the others.
//!
//! A planned promotion loses and repeats nothing if the source gets no more writes. It begins when:
//!
//! 1. two samples in a row, both begun after the command, have the same ends and the same offsets for the topic,
//! 2. no group with offsets in it has members, or offsets in an open transaction,
//! 3. the last stable offsets of the copy have reached these ends, so it has all records and no transaction is open,
//! 4. the coordinators have committed these offsets, and the standby may describe all groups,
//! 5. the copy has deleted the records that the source has.

use crate::{
    GroupOutcome, Sample, Standing, Supervisor,
    source::{HIDES_GROUPS, HIDES_TOPICS},
};
use klamm_metadata::{
    Image, Record, Topic,
    decide::{
        Refused,
        standby::{Mirror, Role, Stage},
    },
};
use klamm_protocol::ErrorCode;
use klamm_types::{Mono, Now, Str, TopicId, Wall};
use std::{collections::BTreeSet, time::Duration};

/// Among the topics of a failover, this consents to a source that is alive. No topic can have this name.
pub const FORCED: &str = "(forced)";

/// An older sample says nothing about the source now.
const SAMPLE_LASTS: Duration = Duration::from_secs(5);

/// The lines must fit into one string of the protocol.
const WAITS_MAX: usize = 10;
const WAIT_CHARS_MAX: usize = 1000;

/// The answer to a command, which repeats its request until it waits for nothing.
#[derive(Clone, Debug, Default)]
pub struct Change {
    pub records: Vec<Record>,
    pub waits_for: Vec<String>,
}

impl Change {
    fn new(records: Vec<Record>, mut waits_for: Vec<String>) -> Self {
        let more = waits_for.len().saturating_sub(WAITS_MAX);
        waits_for.truncate(WAITS_MAX);
        waits_for.iter_mut().for_each(|text| text.truncate(text.floor_char_boundary(WAIT_CHARS_MAX)));
        waits_for.extend((more > 0).then(|| format!("and {more} more")));
        Self { records, waits_for }
    }
}

fn refused(text: impl Into<String>) -> Refused {
    Refused::new(ErrorCode::PolicyViolation, text)
}

impl Supervisor {
    /// Promotes these topics. Without any it promotes the cluster, which then copies no new topics either.
    ///
    /// # Errors
    /// `POLICY_VIOLATION` if the cluster or a topic has never followed a source.
    pub fn promote_topics(
        &mut self,
        image: &Image,
        names: &[Str],
        is_planned: bool,
        now: Now,
    ) -> Result<Change, Refused> {
        let role = Role::of(image).ok_or_else(|| refused("this cluster is no standby"))?;
        let mut chosen: Vec<_> = Mirror::all(image).collect();
        if let Some(name) = names.iter().find(|name| Mirror::of(image, name).is_none()) {
            return Err(refused(format!("this cluster has no copy of a topic {name}")));
        }
        chosen.retain(|(topic, mirror)| {
            mirror.stage != Stage::Promoted && (names.is_empty() || names.contains(&topic.name))
        });

        let ends_role = names.is_empty() && !role.is_promoted;
        let mut waiting = chosen.clone();
        waiting.retain(|(_, mirror)| {
            matches!(mirror.stage, Stage::Following | Stage::Demoted | Stage::Rejoining)
        });
        if is_planned && (ends_role || !waiting.is_empty()) {
            let obstacles = self.obstacles(image, &waiting, ends_role, now.mono);
            if !obstacles.is_empty() {
                return Ok(Change::new(Vec::new(), obstacles));
            }
        }

        let mut records = Vec::from_iter(ends_role.then(|| Role { is_promoted: true, ..role }.record()));
        for (topic, mirror) in waiting {
            let is_whole =
                is_planned && self.latest.as_ref().is_some_and(|one| one.topics.contains_key(&topic.name));
            let next = match mirror.stage {
                Stage::Following => Mirror {
                    stage: if is_whole { Stage::Promoting } else { Stage::FailingOver },
                    synced: self.synced_time(topic, now).unwrap_or(Wall(0)),
                    ..mirror
                },
                // It has copied nothing, so it needs no fork.
                _ => Mirror { stage: Stage::Promoted, source_topic: TopicId::default(), ..mirror },
            };
            records.extend(next.records(image, topic));
        }

        let wait = |(topic, _): &(&Topic, Mirror)| match topic.indexed().find(|(_, one)| !one.has_leader()) {
            Some((index, _)) => format!("{}-{index} has no leader", topic.name),
            None => format!("the leaders of {} have not committed their ends yet", topic.name),
        };
        Ok(Change::new(records, chosen.iter().map(wait).collect()))
    }

    fn obstacles(
        &mut self,
        image: &Image,
        topics: &[(&Topic, Mirror)],
        is_all: bool,
        now: Mono,
    ) -> Vec<String> {
        let since = self.wish.filter(|_| self.is_promoting(now)).map_or(now, |(since, _)| since);
        self.wish = Some((since, now));

        let samples = self.previous.as_deref().zip(self.latest.as_deref()).filter(|(previous, latest)| {
            previous.began >= since && latest.is_strict && now.since(latest.ended) < SAMPLE_LASTS
        });
        let Some((previous, latest)) = samples else {
            return vec![self.source_error.clone().unwrap_or_else(|| "the source is being read".to_owned())];
        };

        let obstacle =
            |(topic, mirror): &(&Topic, Mirror)| self.obstacle(image, topic, mirror, previous, latest);
        let mut obstacles: Vec<_> = topics.iter().filter_map(obstacle).collect();
        obstacles.extend(latest.hides_groups.then(|| format!("{HIDES_GROUPS}: see `klamm standby status`")));

        if is_all && self.listing.as_ref().is_some_and(|listing| listing.hides_topics) {
            obstacles.push(format!("{HIDES_TOPICS}: see `klamm standby status`"));
        }
        for (name, theirs) in latest.topics.iter().filter(|_| is_all) {
            match self.standing(image, name, theirs.id) {
                Standing::Missing => obstacles.push(format!("{name} has no copy yet")),
                Standing::NameTaken => obstacles.push(format!(
                    "{name} is not copied, because this cluster has a topic of that name: exclude or delete it"
                )),
                _ => {}
            }
        }
        obstacles
    }

    fn obstacle(
        &self,
        image: &Image,
        topic: &Topic,
        mirror: &Mirror,
        previous: &Sample,
        latest: &Sample,
    ) -> Option<String> {
        let name = &topic.name;
        let theirs = latest.topics.get(name)?; // otherwise the source has nothing to lose
        if mirror.stage != Stage::Following {
            return Some(format!(
                "{name} is demoted, and does not follow the source yet: `klamm standby failover` undoes a demotion"
            ));
        }
        if theirs.id != mirror.source_topic {
            return Some(format!(
                "{name} was recreated in the source: `klamm topics delete {name}` copies the new one"
            ));
        }
        if let Some(group) = theirs.active_groups.first() {
            return Some(format!("the group {group} still consumes {name} in the source"));
        }
        if theirs.is_new || previous.topics.get(name) != Some(theirs) {
            return Some(format!("{name} still changes in the source"));
        }
        if let Some((index, shortfall)) =
            self.shortfall_of(image, name, theirs.indexed_ends(), previous, &BTreeSet::new())
        {
            return Some(format!("{name}-{index} {}", shortfall.text()));
        }

        let copied = self.copied.as_ref().and_then(|copied| copied.topics.get(name));
        if copied.is_none_or(|copied| copied.id != theirs.id || copied.groups != theirs.groups) {
            let shortfall = self.barrier.as_ref().and_then(|barrier| self.shortfall(image, barrier));
            let cause =
                shortfall.map(|(other, index, why)| format!(", because {other}-{index} {}", why.text()));
            return Some(format!(
                "the group offsets of {name} are not copied yet{}",
                cause.unwrap_or_default()
            ));
        }
        for ((index, _), start) in topic.indexed().zip(&theirs.starts) {
            let kept_from = self.observed(topic.id, index).and_then(|one| one.report.kept_from);
            if kept_from.is_some_and(|offset| offset < start.0) {
                return Some(format!("{name}-{index} still has records that the source has deleted"));
            }
        }
        theirs.groups.keys().find_map(|group| match self.uncopied_groups.get(group.as_str())? {
            GroupOutcome::Refused(reason) => {
                Some(format!("the group {group} cannot get its offsets: {reason}"))
            }
            GroupOutcome::InUse { contested } if contested.iter().any(|topic| name == topic.as_str()) => Some(format!(
                "the group {group} has members here, and other offsets for {name} in the source: stop these members"
            )),
            GroupOutcome::Copied | GroupOutcome::InUse { .. } | GroupOutcome::Moved { .. } => None,
        })
    }

    /// Makes the cluster a standby, and closes its topics for producers. `random` selects the producer ids.
    ///
    /// # Errors
    /// `POLICY_VIOLATION` during a promotion, and after that of some topics.
    pub fn demote(&mut self, image: &Image, random: u64) -> Result<Change, Refused> {
        let mut records = if Role::is_standby(image) { Vec::new() } else { Role::begin(image, random) };

        for topic in image.topics().filter(|topic| !self.selection.excludes(&topic.name)) {
            match Mirror::of(image, &topic.name).map(|mirror| mirror.stage) {
                None | Some(Stage::Promoted) => {
                    let demoted = Mirror {
                        stage: Stage::Demoted,
                        source_topic: TopicId::default(),
                        synced: Wall(0),
                        source_cluster: Str::default(),
                    };
                    records.extend(demoted.records(image, topic));
                }
                Some(Stage::Promoting | Stage::FailingOver | Stage::Aborting) => {
                    return Err(refused(format!("the promotion of {} has not ended", topic.name)));
                }
                Some(Stage::Following | Stage::Demoted | Stage::Rejoining) => {}
            }
        }

        let follows = Mirror::all(image).any(|(_, mirror)| mirror.stage == Stage::Following);
        if Role::is_standby(image) && follows && !records.is_empty() {
            return Err(refused("this cluster is already a standby"));
        }

        if !Role::is_standby(image) {
            // Its state is from an earlier time as a standby. The ids of its barriers must not repeat.
            *self =
                Self { barriers_begun: self.barriers_begun, ..Self::new(self.epoch, self.selection.clone()) };
        }

        let uninformed =
            image.brokers().filter(|one| !one.fenced && !self.informed_brokers.contains(&one.id));
        let waits_for = uninformed.map(|one| format!("broker {} does not refuse producers yet", one.id));
        Ok(Change::new(records, waits_for.collect()))
    }
}

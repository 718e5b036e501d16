//! `klamm standby promote`, `failover` and `demote`. Each makes the first commit, and `stages.rs` the others.
//!
//! A planned promotion loses and repeats nothing if the source gets no more writes. It begins when:
//!
//! 1. two samples in a row, both begun after the command, have the same ends and the same offsets for the topic,
//! 2. no group with offsets in it has members, or offsets in an open transaction,
//! 3. the last stable offsets of the copy have reached these ends, so it has all records and no transaction is open,
//! 4. the coordinators have committed these offsets,
//! 5. the copy has deleted the records that the source has,
//! 6. access was copied after the command began, and nothing differs, unless the user has accepted that.

use crate::{GroupOutcome, Sample, Standing, Supervisor, access};
use klamm_metadata::{
    Image, Record, Topic,
    decide::{
        Refused,
        standby::{Mirror, Rejoin, RejoinStep, Role, Stage, TopicPattern, site},
    },
};
use klamm_protocol::ErrorCode;
use klamm_settings::Layers;
use klamm_types::{Mono, Now, Str, TopicId, Wall};
use std::{collections::BTreeSet, time::Duration};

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

pub struct Promotion {
    /// Without any it promotes the cluster, which then copies no new topics either.
    patterns: Vec<TopicPattern>,
    is_planned: bool,
    /// A planned one accepts the differences, and a failover an unfinished rejoin.
    is_forced: bool,
    /// The caller has made sure that the other cluster was not promoted, and will not be.
    pub is_agreed: bool,
}

impl Promotion {
    /// # Errors
    /// `INVALID_REQUEST` for a pattern.
    pub fn new(patterns: &[Str], is_planned: bool, is_forced: bool) -> Result<Self, Refused> {
        let patterns = patterns.iter().map(|text| TopicPattern::parse(text)).collect::<Result<_, _>>()?;
        Ok(Self { patterns, is_planned, is_forced, is_agreed: false })
    }

    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.patterns.is_empty()
    }

    #[must_use]
    pub fn includes(&self, topic: &str) -> bool {
        self.is_whole() || self.patterns.iter().any(|pattern| pattern.matches(topic))
    }
}

pub(crate) fn refused(text: impl Into<String>) -> Refused {
    Refused::new(ErrorCode::PolicyViolation, text)
}

impl Supervisor {
    /// # Errors
    /// `POLICY_VIOLATION` if the cluster or a named topic has never followed a source.
    pub fn promote_topics(
        &mut self,
        image: &Image,
        promotion: &Promotion,
        now: Now,
    ) -> Result<Change, Refused> {
        let Promotion { ref patterns, is_planned, is_forced, is_agreed } = *promotion;
        let role = Role::of(image).ok_or_else(|| refused("this cluster is no standby"))?;

        let stored = Vec::from_iter(TopicPattern::promoted(image));
        let mut new_patterns = Vec::from_iter(patterns.iter().filter(|pattern| !stored.contains(pattern)));
        let has_copy =
            |pattern: &TopicPattern| Mirror::all(image).any(|(topic, _)| pattern.matches(&topic.name));
        if let Some(name) = new_patterns.iter().find(|pattern| !has_copy(pattern)) {
            return Err(refused(format!("this cluster has no copy of a topic {name}")));
        }
        new_patterns.retain(|_| !role.is_promoted);

        let mut chosen: Vec<_> = Mirror::all(image).collect();
        chosen.retain(|(topic, mirror)| mirror.stage != Stage::Promoted && promotion.includes(&topic.name));
        let mut waiting = chosen.clone();
        waiting.retain(|(_, mirror)| {
            matches!(mirror.stage, Stage::Following | Stage::Demoted | Stage::Rejoining)
        });

        let ends_role = patterns.is_empty() && !role.is_promoted;
        let begins = ends_role || !waiting.is_empty() || !new_patterns.is_empty();
        let rejoin = Rejoin::running(image);
        if begins && is_planned {
            let obstacles = self.obstacles(image, &waiting, promotion, now.mono);
            if !obstacles.is_empty() {
                return Ok(Change::new(Vec::new(), obstacles));
            }
        } else if begins && rejoin.is_some() && !is_forced {
            return Err(refused(
                "the rejoin has dropped this cluster's group offsets, and it has not caught up with the source yet. \
                 Consumers could skip records, and topics may be missing; --force fails over anyway",
            ));
        }

        let mut records = Vec::from_iter(new_patterns.iter().map(|pattern| pattern.record()));
        if ends_role {
            // A cluster that does not follow yet may not have seen the promotion of the other, and must outrank it.
            let step = match role.source_cluster.is_empty() {
                false => 1,
                true if is_agreed => 0,
                true => 2,
            };
            records.extend(site::raise_term(image, site::term(image).saturating_add(step)));
            records.push(Role { is_promoted: true, ..role }.record());
            records.extend(TopicPattern::removals(image));
            records.extend(rejoin.map(|rejoin| rejoin.record(RejoinStep::Done)));
        }
        for (topic, mirror) in waiting {
            let is_whole =
                is_planned && self.latest.as_ref().is_some_and(|one| one.topics.contains_key(&topic.name));
            let next = match mirror.stage {
                Stage::Following => Mirror {
                    stage: if is_whole { Stage::Promoting } else { Stage::FailingOver },
                    synced: self.synced_time(topic, now).unwrap_or(Wall(0)),
                    ..mirror
                },
                // It may have been a copy, with transactions that no coordinator here knows.
                Stage::Rejoining if rejoin.is_some() => {
                    Mirror { stage: Stage::FailingOver, synced: Wall(0), ..mirror }
                }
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
        promotion: &Promotion,
        now: Mono,
    ) -> Vec<String> {
        let since = self.wish.filter(|_| self.is_promoting(now)).map_or(now, |(since, _)| since);
        self.wish = Some((since, now));

        let samples = self.previous.as_deref().zip(self.latest.as_deref()).filter(|(previous, latest)| {
            previous.began >= since && latest.is_strict && now.since(latest.ended) < SAMPLE_LASTS
        });
        // A demoted cluster copies nothing until it has seen the other one promoted.
        let role_is_unbound = Role::of(image).is_some_and(|role| role.source_cluster.is_empty());
        let has_access = self.access.as_ref().is_some_and(|access| access.began >= since);
        let Some((previous, latest)) = samples.filter(|_| has_access || role_is_unbound) else {
            return vec![self.source_error.clone().unwrap_or_else(|| "the source is being read".to_owned())];
        };

        let obstacle =
            |(topic, mirror): &(&Topic, Mirror)| self.obstacle(image, topic, mirror, previous, latest);
        let mut obstacles: Vec<_> = topics.iter().filter_map(obstacle).collect();
        obstacles.extend(Rejoin::running(image).map(|_| "the rejoin has not caught up yet".to_owned()));

        for (name, theirs) in latest.topics.iter().filter(|(name, _)| promotion.includes(name)) {
            match self.standing(image, name, theirs.id) {
                Standing::Missing => obstacles.push(format!("{name} has no copy yet")),
                Standing::NameTaken => obstacles.push(format!(
                    "{name} is not copied, because this cluster has a topic of that name: see `klamm standby status`"
                )),
                _ => {}
            }
        }

        let differences = self.differences().into_iter().filter(|_| !promotion.is_forced);
        obstacles.extend(differences.map(|text| format!("{text} (--accept-differences goes on without it)")));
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
                "{name} was recreated in the source: `klamm standby rejoin` copies the new one"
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
    pub fn demote(&mut self, image: &Image, layers: Layers<'_>, random: u64) -> Result<Change, Refused> {
        let mut records = Vec::new();
        if !Role::is_standby(image) {
            records.extend(Role::begin(image, random));
            records.extend(access::hand_over(image, layers));
        }

        for topic in image.topics().filter(|topic| !self.selection.excludes(&topic.name)) {
            match Mirror::of(image, &topic.name).map(|mirror| mirror.stage) {
                None | Some(Stage::Promoted) => records.extend(Mirror::demoted().records(image, topic)),
                Some(Stage::Promoting | Stage::FailingOver | Stage::Aborting) => {
                    return Err(refused(format!("the promotion of {} has not ended", topic.name)));
                }
                Some(_) => {}
            }
        }

        let follows = Mirror::all(image).any(|(_, mirror)| mirror.stage == Stage::Following);
        if Role::is_standby(image) && follows && !records.is_empty() {
            return Err(refused("this cluster is already a standby"));
        }

        if !records.is_empty() {
            records.extend(TopicPattern::removals(image));
        }
        if !Role::is_standby(image) {
            self.forget_source();
        }

        let uninformed =
            image.brokers().filter(|one| !one.fenced && !self.informed_brokers.contains(&one.id));
        let waits_for = uninformed.map(|one| format!("broker {} does not refuse producers yet", one.id));
        Ok(Change::new(records, waits_for.collect()))
    }
}

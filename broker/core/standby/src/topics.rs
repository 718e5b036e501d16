//! Creates the copies, and gives them the partitions, the settings and the lineage of their source.

use crate::{Listing, SourceSetting, SourceTopic, Standing, Supervisor, forks::Branches};
use klamm_metadata::{
    Image, Record, Resource, Topic,
    decide::{
        Excess, Load, NewPartitions, NewTopic, Redundancy, Refused, TopicDefaults, apply, create_partitions,
        create_topic,
        standby::{Mirror, Role, Stage, copy_settings, extend_lineage, is_copied_setting, site},
    },
};
use klamm_protocol::ErrorCode;
use klamm_settings::{Layers, TOPIC, Values};
use klamm_types::{Str, TopicId, Wall};
use std::{collections::BTreeMap, sync::Arc};

/// A larger decision would hold up the elections behind it.
pub(crate) const RECORDS_PER_DECISION: usize = 2000;

/// The settings that define which records a topic takes and keeps. The source's other defaults are its way of running
/// brokers, such as MSK's unclean elections, so a copy has those of this cluster.
const INHERITED_DEFAULTS: [&str; 15] = [
    "cleanup.policy",
    "retention.ms",
    "retention.bytes",
    "segment.ms",
    "delete.retention.ms",
    "min.compaction.lag.ms",
    "max.compaction.lag.ms",
    "min.cleanable.dirty.ratio",
    "compression.type",
    "max.message.bytes",
    "max.decompressed.message.bytes",
    "klamm.check.records",
    "message.timestamp.type",
    TIMESTAMP_LIMITS[0],
    TIMESTAMP_LIMITS[1],
];

/// Kafka 3.6 has split `TIMESTAMP_DIFFERENCE` into these two. Until 4.0 it applies where they set no limit.
const TIMESTAMP_LIMITS: [&str; 2] = ["message.timestamp.before.max.ms", "message.timestamp.after.max.ms"];
const TIMESTAMP_DIFFERENCE: &str = "message.timestamp.difference.max.ms";

impl Supervisor {
    /// Returns the next records, and true if they are not all.
    pub fn copy_topics(
        &mut self,
        image: &Image,
        listing: &Arc<Listing>,
        layers: Layers<'_>,
        redundancy: Redundancy,
        mut new_id: impl FnMut() -> TopicId,
        now: Wall,
    ) -> (Vec<Record>, bool) {
        if !is_source(image, &listing.cluster) {
            return (Vec::new(), false);
        }
        self.listing = Some(Arc::clone(listing));
        self.topic_errors.clear();
        self.skipped_settings.retain(|name, _| listing.topics.contains_key(name));

        let Some(role) = Role::of(image).filter(|role| !role.is_promoted) else { return (Vec::new(), false) };
        self.compare_defaults(listing, layers);

        // The setting of a demoted cluster may still name one that it has left long ago. So it follows only a cluster
        // that was promoted from it.
        let demoted = Vec::from_iter(Mirror::all(image).filter(|(_, mirror)| mirror.stage == Stage::Demoted));
        let is_successor = |topic| is_promoted_from(image, topic, listing);
        let mut records = Vec::new();
        if role.source_cluster.is_empty() {
            if !demoted.is_empty() && !demoted.iter().any(|(topic, _)| is_successor(topic)) {
                return (records, false);
            }
            records.push(Role { source_cluster: listing.cluster.clone(), ..role }.record());
        }
        records.extend(site::raise_term(image, listing.term));

        // The standby of a demoted cluster keeps the copies of deleted topics, which must not come back this way.
        let awaits_promotion = listing.is_standby && !demoted.is_empty();
        let mut draft = Draft { redundancy, ..Draft::new(image, layers, records) };

        for (name, theirs) in &listing.topics {
            let fresh = Mirror {
                stage: Stage::Following,
                source_topic: theirs.id,
                synced: now,
                source_cluster: listing.cluster.clone(),
            };
            let outcome = match self.standing(image, name, theirs.id) {
                Standing::Missing if !awaits_promotion => draft.create(name, theirs, new_id(), &fresh),
                Standing::Copied(_) => draft.update(name, theirs),
                Standing::Demoted => draft.rejoin(name, theirs, fresh).map(|()| None),
                _ => continue,
            };

            match outcome {
                Ok(Some(skipped)) => drop(self.skipped_settings.insert(name.clone(), skipped)),
                Ok(None) => {}
                Err(refused) => drop(self.topic_errors.insert(name.clone(), refused.message)),
            }
            if draft.is_full() {
                return (draft.records, true);
            }
        }
        (draft.records, false)
    }

    /// After the promotion, new topics get the defaults of this cluster.
    fn compare_defaults(&mut self, listing: &Listing, layers: Layers<'_>) {
        let mut theirs = BTreeMap::new();
        for settings in listing.topics.values().filter_map(|topic| topic.settings.as_ref()) {
            let defaults = with_timestamp_limits(settings).into_iter().filter(|one| !one.is_own);
            theirs.extend(defaults.map(|one| (one.name, one.value)));
        }

        let differences =
            TOPIC.iter().filter(|one| INHERITED_DEFAULTS.contains(&one.name)).filter_map(|one| {
                let (name, theirs) = (one.name, theirs.get(one.name)?);
                let ours = layers.topic_value(one, &Values::new()).filter(|ours| ours != theirs)?;
                Some(format!(
                    "the default of {name} for new topics is {ours} here, and {theirs} in the source"
                ))
            });
        self.differing_defaults = differences.collect();
    }
}

/// False for what was read from the former source, while a rejoin has stored another.
pub(crate) fn is_source(image: &Image, cluster: &Str) -> bool {
    Role::of(image).is_none_or(|role| role.source_cluster.is_empty() || role.source_cluster == *cluster)
}

fn is_promoted_from(image: &Image, topic: &Topic, listing: &Listing) -> bool {
    let theirs = listing.topics.get(&topic.name);
    theirs.and_then(|theirs| Branches::of(image, topic, theirs)).is_some_and(|branches| branches.is_parent)
}

/// The records of a decision, and the image after them.
pub(crate) struct Draft<'a> {
    pub image: Image,
    pub load: Load,
    pub layers: Layers<'a>,
    pub records: Vec<Record>,
    redundancy: Redundancy,
}

/// The settings that were not copied. `None` if the settings were not read.
type Skipped = Option<Vec<String>>;

impl<'a> Draft<'a> {
    /// Nothing that is added may depend on the first `records`.
    pub(crate) fn new(image: &Image, layers: Layers<'a>, records: Vec<Record>) -> Self {
        Self {
            image: image.clone(),
            load: Load::of(image),
            layers,
            records,
            redundancy: Redundancy::CONFIGURED,
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.records.len() > RECORDS_PER_DECISION
    }

    pub(crate) fn add(&mut self, records: Vec<Record>) -> Result<(), Refused> {
        apply(&mut self.image, &records)?;
        self.records.extend(records);
        Ok(())
    }

    /// The copy has its settings from its first record on, so no default retention deletes one.
    fn create(
        &mut self,
        name: &Str,
        theirs: &SourceTopic,
        id: TopicId,
        mirror: &Mirror,
    ) -> Result<Skipped, Refused> {
        if theirs.settings.is_none() {
            let text = "its configuration cannot be read, which needs DescribeConfigs in the source";
            return Err(Refused::new(ErrorCode::TopicAuthorizationFailed, text));
        }

        let defaults = TopicDefaults {
            excess: Excess::Reduce,
            redundancy: self.redundancy,
            ..TopicDefaults::of(self.layers)
        };
        let new = NewTopic {
            name: name.clone(),
            partitions: i32::try_from(theirs.partitions).unwrap_or(i32::MAX),
            replication_factor: i16::try_from(theirs.replicas)
                .unwrap_or(i16::MAX)
                .max(self.redundancy.factor().unwrap_or(defaults.replication_factor)),
            ..NewTopic::default()
        };
        let created = create_topic(&self.image, &mut self.load, defaults, &new, id)?;
        self.add(created)?;

        let marked = self.image.topic(name).map(|topic| mirror.records(&self.image, topic));
        self.add(marked.unwrap_or_default())?;
        self.update(name, theirs)
    }

    fn update(&mut self, name: &Str, theirs: &SourceTopic) -> Result<Skipped, Refused> {
        if self.image.topic(name).is_some_and(|topic| topic.partitions.len() < theirs.partitions) {
            let count = i32::try_from(theirs.partitions).unwrap_or(i32::MAX);
            let new = NewPartitions { topic: name.clone(), count, assignments: None };
            let added = create_partitions(&self.image, &mut self.load, &new)?;
            self.add(added)?;
        }
        self.add(extend_lineage(&self.image, name, &theirs.lineage))?;

        let Some(settings) = &theirs.settings else { return Ok(None) };
        let (wanted, mut skipped) =
            wanted_settings(settings, self.image.config(&Resource::topic(name.clone())), self.layers);
        let (records, refused) = copy_settings(&self.image, name, &wanted, self.layers.file);
        self.add(records)?;

        skipped.extend(refused.iter().map(|(name, refused)| format!("{name} ({})", refused.message)));
        Ok(Some(skipped))
    }

    /// A demoted topic stops changing once the source has been promoted from it.
    fn rejoin(&mut self, name: &Str, theirs: &SourceTopic, fresh: Mirror) -> Result<(), Refused> {
        let Some(topic) = self.image.topic(name) else { return Ok(()) };
        let Some(branches) = Branches::of(&self.image, topic, theirs).filter(|branches| branches.is_parent)
        else {
            return Ok(());
        };

        let synced = branches.synced(fresh.synced);
        let records = Mirror { stage: Stage::Rejoining, synced, ..fresh }.records(&self.image, topic);
        self.add(records)
    }
}

/// Returns the settings with which a copy behaves as its source does, and the source's own ones that it cannot have.
fn wanted_settings(theirs: &[SourceSetting], ours: &Values, layers: Layers<'_>) -> (Values, Vec<String>) {
    let mut wanted = Values::new();
    let mut skipped = Vec::new();

    for SourceSetting { name, value, is_own } in &with_timestamp_limits(theirs) {
        match TOPIC.iter().find(|definition| *name == definition.name) {
            Some(definition) if is_copied_setting(name) => {
                let differs = layers.topic_value(definition, &Values::new()).as_ref() != Some(value);
                if *is_own || (differs && INHERITED_DEFAULTS.contains(&definition.name)) {
                    wanted.insert(name.clone(), value.clone());
                }
            }
            Some(definition) if *is_own && layers.topic_value(definition, ours).as_ref() != Some(value) => {
                skipped.push(format!("{name} (it depends on the brokers, and can be set here)"));
            }
            None if *is_own => skipped.push(format!("{name} (Klamm does not know it)")),
            _ => {}
        }
    }
    (wanted, skipped)
}

/// Replaces [`TIMESTAMP_DIFFERENCE`] with the settings that have its effect.
fn with_timestamp_limits(theirs: &[SourceSetting]) -> Vec<SourceSetting> {
    let mut settings = theirs.to_vec();
    let Some(place) = settings.iter().position(|one| one.name == TIMESTAMP_DIFFERENCE) else {
        return settings;
    };
    let difference = settings.remove(place);

    for name in TIMESTAMP_LIMITS {
        settings.retain(|one| one.name != name || one.value.parse::<i64>() != Ok(i64::MAX));
        if settings.iter().all(|one| one.name != name) {
            settings.push(SourceSetting { name: name.into(), ..difference.clone() });
        }
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each setting has its name, its value, and whether it is set on the topic.
    fn wanted(theirs: &[(&str, &str, bool)]) -> Vec<String> {
        let setting = |&(name, value, is_own): &(&str, &str, bool)| SourceSetting {
            name: name.into(),
            value: value.into(),
            is_own,
        };
        let none = Values::new();
        let layers = Layers { broker: &none, all_brokers: &none, file: &none };

        let (wanted, skipped) = wanted_settings(&Vec::from_iter(theirs.iter().map(setting)), &none, layers);
        assert!(skipped.is_empty(), "{skipped:?}");
        wanted.iter().map(|(name, value)| format!("{name}={value}")).collect()
    }

    #[test]
    fn only_the_defaults_that_define_data_are_inherited() {
        assert!(INHERITED_DEFAULTS.iter().all(|name| TOPIC.iter().any(|one| one.name == *name)));

        let unclean = "unclean.leader.election.enable";
        let defaults = [(unclean, "true", false), ("flush.ms", "5", false), ("retention.ms", "7", false)];
        assert_eq!(wanted(&defaults), ["retention.ms=7"]);
        assert_eq!(wanted(&[(unclean, "true", true)]), [format!("{unclean}=true")]);
    }

    #[test]
    fn the_timestamp_limit_of_kafka_3_is_translated() {
        let [before, after] = TIMESTAMP_LIMITS;
        let unlimited = i64::MAX.to_string();
        assert_eq!(
            wanted(&[(TIMESTAMP_DIFFERENCE, unlimited.as_str(), false)]),
            [format!("{after}={unlimited}")]
        );

        let both =
            [(TIMESTAMP_DIFFERENCE, "5", true), (before, unlimited.as_str(), false), (after, "9", false)];
        assert_eq!(wanted(&both), [format!("{after}=9"), format!("{before}=5")]);
    }
}

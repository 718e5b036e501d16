//! Finds out how far a topic of this cluster has the records of the source's topic with its name.
//!
//! Each promotion and each restore has added a fork to the lineage of its topic, with the id and the ends of its
//! parent. The forks that both topics have are their common past. If the first one after those joins the two, they have
//! the same records up to the lowest end of all later forks. Anything else proves no common record.

use crate::{SourceTopic, TopicSample};
use klamm_metadata::{
    Image, Resource, Topic,
    decide::{
        lineage,
        standby::{Mirror, Stop, StopCause},
    },
};
use klamm_settings::{Layers, TopicSettings};
use klamm_types::{Fork, Offset, PartitionIndex, TopicId, Wall};

/// The forks that only one of two related topics has, oldest first.
pub(crate) struct Branches<'a> {
    own: Vec<Fork>,
    theirs: &'a [Fork],
    /// The source's topic was promoted from this one, which has not forked since.
    pub is_parent: bool,
}

impl<'a> Branches<'a> {
    /// `None` if the topics are not related.
    pub(crate) fn of(image: &Image, topic: &Topic, source: &'a SourceTopic) -> Option<Self> {
        let mut own = lineage(image.config(&Resource::topic(topic.name.clone()))).forks;
        let common = own.iter().zip(&source.lineage.forks).take_while(|(own, theirs)| own == theirs).count();
        let (own, theirs) = (own.split_off(common), &source.lineage.forks[common..]);

        // Each branch begins with a copy of this topic. Two standbys of one source have the same.
        let followed = Mirror::of(image, &topic.name).map(|mirror| mirror.source_topic).unwrap_or_default();
        let own_root = own.first().map_or(followed, |fork| fork.parent_topic);
        let their_root = theirs.first().map_or(source.id, |fork| fork.parent_topic);

        let is_sibling = own_root == their_root && own_root != TopicId::default();
        let is_related = their_root == topic.id || own_root == source.id || is_sibling;
        is_related.then(|| Self { is_parent: own.is_empty() && their_root == topic.id, own, theirs })
    }

    /// `None` if neither has forked.
    pub(crate) fn fork(&self, partition: PartitionIndex) -> Option<Offset> {
        self.own.iter().chain(self.theirs).map(|fork| fork.end(partition)).min()
    }

    /// The tombstones that this topic lacks were written after this time. A fork is stamped with its time.
    pub(crate) fn synced(&self, stored: Wall) -> Wall {
        let forked = self.theirs.first().map(|fork| Wall(fork.generation));
        forked.map_or(stored, |forked| if self.is_parent { forked } else { forked.min(stored) })
    }
}

/// What a rejoin does with a topic, as far as that does not depend on its logs.
pub(crate) struct Divergence {
    /// For each partition, the offset from which only this cluster has the records.
    pub forks: Vec<Option<Offset>>,
    /// The reason why the topic cannot go on from its forks.
    pub recopy: Option<&'static str>,
    pub is_compacted: bool,
    /// See [`Branches::synced`].
    pub synced: Wall,
}

impl Divergence {
    pub(crate) fn of(
        image: &Image,
        topic: &Topic,
        source: Option<&SourceTopic>,
        layers: Layers<'_>,
        now: Wall,
    ) -> Self {
        let settings = TopicSettings::of(image.config(&Resource::topic(topic.name.clone())), layers);
        let is_compacted = settings.compact;
        let Some((source, branches)) = source.and_then(|one| Some((one, Branches::of(image, topic, one)?)))
        else {
            let forks = vec![Some(Offset(0)); topic.partitions.len()];
            let recopy = source.map(|_| "the source has another topic with this name");
            return Self { forks, recopy, is_compacted, synced: now };
        };

        let synced = branches.synced(Mirror::of(image, &topic.name).map_or(Wall(0), |mirror| mirror.synced));
        let mut forks = Vec::from_iter(topic.indexed().map(|(index, _)| branches.fork(index)));
        let mut recopy = None;

        if is_compacted && now.0 - synced.0 >= settings.delete_retention_ms {
            recopy = Some("it is compacted, and the source may have removed tombstones that it lacks");
        }
        for (index, stop) in Stop::all(image, &topic.name) {
            let Some(fork) = forks.get_mut(index.0 as usize) else { continue };
            match stop.cause {
                StopCause::BeyondFork => *fork = Some(fork.map_or(stop.from, |fork| fork.min(stop.from))),
                StopCause::Compacted | StopCause::OldFormat => recopy = Some("it cannot go on from its end"),
                // The source's log can differ from any earlier offset on.
                StopCause::Differs | StopCause::Shorter => {
                    (*fork, recopy) = (Some(Offset(0)), Some("the source has lost or replaced records"));
                }
            }
        }
        if topic.partitions.len() > source.partitions {
            forks[source.partitions..].fill(Some(Offset(0)));
            recopy = Some("it has more partitions than the source's");
        }
        Self { forks, recopy, is_compacted, synced }
    }
}

/// Returns true if a partition that begins at `start` has deleted input that the source has yet to process.
///
/// Kafka Streams deletes what it has committed, and its output for that may be beyond a fork. A source that has deleted
/// nothing may have no offset yet. Otherwise a later start only shows that retention ran at another time.
pub(crate) fn lacks_input(source: &TopicSample, index: PartitionIndex, start: Offset) -> bool {
    let Some(theirs) = source.starts.get(index.0 as usize) else { return false };
    let mut offsets = source.groups.values().filter_map(|offsets| offsets.get(&index.0));

    start > *theirs && (theirs.0 == 0 || offsets.any(|one| (theirs.0..start.0).contains(&one.offset)))
}

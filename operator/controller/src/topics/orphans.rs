//! Deletion of Kafka topics whose owners were deleted, under the guard of [`klamm_plan::deletion`].

use super::{
    BATCH_MAX, TopicName,
    cache::Deletions,
    kafka::{Kafka, Query},
    owners::{self, OwnerChanges, Owners},
    usage::{GracePeriod, Samples, Verdict},
    writes::{self, Write},
};
use crate::{
    context::Context,
    deletion::{self, Fate, Orphaned, Terms},
    error::Error,
    managers,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use klamm_operator_api::{Cluster, Topic};
use klamm_plan::{
    cluster::{Names, names, standby::Mirrored},
    deletion::{Doubt, due_time},
    tenancy::Tenancy,
    topic::{Deletion, Kept, OrphanStep, Owner, status_of_heir},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

pub(super) const TERMS: Terms =
    Terms { kind: "Topic", data: "topic", command: "klamm topics delete", manager: managers::TOPIC };

/// Interval of the checks whether a topic that was kept for its clients is gone or has a Topic again.
const CHECK_KEPT_EVERY: Duration = Duration::from_secs(5);

struct Orphan {
    topic: TopicName,
    /// With [`OrphanStep::Schedule`], its record has to be written.
    owner: Owner,
    step: OrphanStep,
    /// The time from which it is deleted.
    due: Time,
    /// Name of the Topic object, if it is known.
    object: Option<String>,
    /// What the users are told about the step.
    fate: Option<Fate>,
    /// True if the topic is a copy on a standby.
    is_copy: bool,
    /// True if it is due, and only waits for the deletion in the source.
    awaits_source: bool,
}

impl Orphan {
    fn release(&mut self, fate: Option<Fate>) {
        self.step = OrphanStep::Release;
        self.fate = fate;
    }

    fn orphaned(&self, names: &Names) -> Orphaned {
        Orphaned {
            data: self.topic.to_string(),
            namespace: self.owner.namespace.clone().unwrap_or_else(|| names.namespace.clone()),
            object: self.object.clone(),
            uid: self.owner.uid.clone(),
            noticed: self.owner.deletion.as_ref().map(|deletion| deletion.time.clone()),
        }
    }

    /// Returns its entry in the Cluster's status, after its step.
    fn pending(&self) -> Option<(String, Fate)> {
        let fate = match (&self.owner.kept, self.step) {
            (_, OrphanStep::Release | OrphanStep::Delete) => return None,
            (Some(kept), _) => Fate::InUse(kept.clients.clone()),
            (None, _) if self.awaits_source => Fate::InSource,
            (None, _) => Fate::Scheduled(self.due.clone()),
        };
        Some((self.topic.to_string(), fate))
    }
}

/// What a worker remembers about the deleted Topics of its Cluster.
#[derive(Default)]
pub(super) struct Orphans {
    /// Deletions that the records of the owners do not have yet.
    pub(super) deletions: Deletions,
    samples: Samples,
}

impl Orphans {
    /// Carries out the next step of each orphan. `kafka` is `None` while the Cluster is not available. Returns the
    /// pause until the next call, or `None` if there were no orphans.
    pub(super) async fn settle(
        &mut self,
        context: &Context,
        cluster: &Cluster,
        tenancy: &Tenancy,
        kafka: Option<&impl Kafka>,
        now: &Time,
    ) -> Result<Option<Duration>, Error> {
        let names = names(cluster);
        // `find` adds later deletions, and may have missed their topics.
        let complete: BTreeSet<_> = self.deletions.keys().cloned().collect();
        let mut orphans = find(context, cluster, tenancy, &mut self.deletions, now);

        pass_on_settings(context, &names, tenancy, &self.deletions, &orphans).await?;
        keep_doubtful(context, &names, &mut orphans).await?;

        // An error of Kafka holds back only the deletions that are due.
        let examined = match kafka {
            Some(kafka) => self.examine(kafka, &mut orphans, now).await.map(|()| true),
            None => Ok(false),
        };
        if !matches!(examined, Ok(true)) {
            due_mut(&mut orphans).for_each(|orphan| orphan.step = OrphanStep::Wait);
        }

        for tenant in due(&orphans).map(|orphan| orphan.owner.namespace.clone()).collect::<BTreeSet<_>>() {
            check_owners_are_gone(context, tenant.as_ref().unwrap_or(&names.namespace), &orphans).await?;
        }
        for batch in orphans.chunks_mut(BATCH_MAX) {
            if let Some(kafka) = kafka {
                delete(kafka, batch).await?;
            }
            owners::write(context, cluster, &owner_changes(batch)).await?;

            let told =
                batch.iter().filter_map(|orphan| Some((orphan.orphaned(&names), orphan.fate.clone()?)));
            deletion::publish(context, cluster, &TERMS, &Vec::from_iter(told)).await;
        }
        self.deletions.retain(|uid, _| !complete.contains(uid));

        let pending = orphans.iter().filter_map(Orphan::pending).collect();
        deletion::write_status(context, cluster, &TERMS, pending).await?;
        examined?;

        let may_last = |one: &Orphan| one.owner.kept.is_some() || one.awaits_source;
        let pauses = orphans.iter().map(|one| if may_last(one) { CHECK_KEPT_EVERY } else { Duration::ZERO });
        Ok(pauses.min())
    }

    /// Keeps the due topics that have clients, and forgets the kept ones that are gone. The clients of a copy are in
    /// its source.
    async fn examine(&mut self, kafka: &impl Kafka, orphans: &mut [Orphan], now: &Time) -> Result<(), Error> {
        await_source(kafka, orphans).await?;

        let guarded_period = |orphan: &Orphan| {
            let deletion =
                orphan.owner.deletion.as_ref().filter(|one| !one.even_in_use && !orphan.is_copy)?;
            let period = GracePeriod { start: deletion.time.0.as_second(), end: orphan.due.0.as_second() };

            matches!(orphan.step, OrphanStep::Wait | OrphanStep::Delete)
                .then(|| (orphan.topic.clone(), period))
        };
        let periods: BTreeMap<_, _> = orphans.iter().filter_map(guarded_period).collect();
        let mut verdicts = self.samples.judge(kafka, &periods, now).await?;

        for orphan in due_mut(orphans).filter(|orphan| periods.contains_key(&orphan.topic)) {
            match verdicts.remove(&orphan.topic) {
                Some(Verdict::Unused) => {}
                Some(Verdict::UsedBy(clients)) => {
                    let topic_id = orphan.owner.deletion.take().and_then(|deletion| deletion.topic_id);
                    orphan.owner.kept = Some(Kept { topic_id, clients: clients.clone() });
                    orphan.owner.config_keys.clear();
                    orphan.step = OrphanStep::Schedule;
                    orphan.fate = Some(Fate::InUse(clients));
                }
                None => orphan.step = OrphanStep::Wait,
            }
        }

        for batch in orphans.chunks_mut(BATCH_MAX) {
            let kept = batch.iter().filter(|orphan| orphan.owner.kept.is_some());
            let query: Query = kept.map(|orphan| (orphan.topic.clone(), vec![])).collect();
            if query.is_empty() {
                continue;
            }

            let actual = kafka.read(&query).await?.topics;
            for orphan in batch.iter_mut().filter(|orphan| query.contains_key(&orphan.topic)) {
                if !actual.get(&orphan.topic).is_some_and(|topic| orphan.owner.has_owned(&topic.id)) {
                    orphan.release(None);
                }
            }
        }
        Ok(())
    }
}

async fn await_source(kafka: &impl Kafka, orphans: &mut [Orphan]) -> Result<(), Error> {
    let query: Query =
        due(orphans).filter(|one| one.is_copy).map(|one| (one.topic.clone(), vec![])).collect();
    if query.is_empty() {
        return Ok(());
    }

    let (copies, deleted) = (kafka.read(&query).await?.topics, kafka.deleted_in_source().await?);
    for orphan in due_mut(orphans).filter(|one| one.is_copy && !deleted.contains(&*one.topic)) {
        if copies.get(&orphan.topic).is_some_and(|copy| orphan.owner.has_owned(&copy.id)) {
            (orphan.step, orphan.awaits_source) = (OrphanStep::Wait, true);
        } else {
            orphan.release(None);
        }
    }
    Ok(())
}

/// An owner whose namespace has lost its permission counts as deleted, and its topic is kept.
fn find(
    context: &Context,
    cluster: &Cluster,
    tenancy: &Tenancy,
    deletions: &mut Deletions,
    now: &Time,
) -> Vec<Orphan> {
    let (cache, names) = (&context.caches.topics, names(cluster));
    let mut found = BTreeMap::new();
    for (topic, owner) in Owners::read(context, Some(cluster)).all() {
        // The record of an object that may well exist stays as it is.
        let is_unwatched = owner.namespace.as_ref().is_some_and(|tenant| !context.watches(tenant));
        if is_unwatched
            && owner.deletion.is_none()
            && tenancy.permits_topic(owner.namespace.as_deref(), topic)
        {
            continue;
        }
        let mut claimants = cache.claimants(&names, topic);
        claimants.retain(|one| one.is_admitted(tenancy));
        if claimants.iter().all(|one| *one.uid != owner.uid) {
            found.insert(TopicName::from(topic), (owner, claimants.iter().any(|one| !one.is_terminating)));
        }
    }
    // The watch may have removed further objects during the loop.
    deletions.extend(cache.take_deletions(&names));
    for (owner, _) in found.values_mut() {
        owner.deletion.take_if(|_| deletions.contains_key(owner.uid.as_str()));
    }
    let waiting = found.values().filter(|(owner, _)| owner.kept.is_none());
    let times = waiting.map(|(owner, _)| owner.deletion.as_ref().map_or(now, |deletion| &deletion.time));
    let latest = times.max().unwrap_or(now).clone();

    let mirrored = Mirrored::of(cluster);
    let orphan = |(topic, (mut owner, is_claimed)): (TopicName, (Owner, bool))| {
        let seen = deletions.get(owner.uid.as_str());
        // The last spec of an object that vanished unseen may have had `onDelete: Retain`.
        let is_revoked = !tenancy.permits_topic(owner.namespace.as_deref(), &topic);
        let is_recorded = owner.deletion.is_some() || owner.kept.is_some();
        let is_unseen = seen.is_none() && !is_recorded && !is_claimed && !is_revoked;
        let has_heir = seen.is_some_and(|deleted| deleted.heirs.iter().any(|one| one.is_admitted(tenancy)));
        let is_copy = mirrored.contains(&topic);
        let is_promoted = !is_copy && owner.deletion.as_ref().is_some_and(|deletion| deletion.is_copy);
        let is_retained =
            seen.is_some_and(|deleted| if is_copy { deleted.is_copy_kept } else { deleted.is_kept });
        let is_kept = is_claimed || is_unseen || is_revoked || has_heir || is_retained || is_promoted;
        let mut step = owner.orphan_step(is_kept, &latest, now);

        // After a demotion the source decides, so a later promotion must not revive this deletion.
        if let Some(deletion) = owner.deletion.as_mut().filter(|one| is_copy && !one.is_copy && !is_kept) {
            (deletion.is_copy, step) = (true, OrphanStep::Schedule);
        }
        if let (OrphanStep::Schedule, Some(deleted)) = (step, seen) {
            owner.config_keys.clone_from(&deleted.config_keys);
            owner.deletion = Some(Deletion {
                time: now.clone(),
                topic_id: deleted.topic_id.clone(),
                object: Some(deleted.name.clone()),
                even_in_use: deleted.even_in_use,
                is_copy,
            });
        }
        let deletion = owner.deletion.as_ref();
        let due = due_time(deletion.map_or(now, |deletion| &deletion.time), &latest);
        let object = deletion.and_then(|deletion| deletion.object.clone());
        let fate = match step {
            OrphanStep::Schedule => Some(Fate::Scheduled(due.clone())),
            _ if is_promoted && !is_claimed => Some(Fate::Doubtful(Doubt::Promoted)),
            _ => is_unseen.then_some(Fate::Doubtful(Doubt::Unseen)),
        };
        Orphan { topic, owner, step, due, object, fate, is_copy, awaits_source: false }
    };
    found.into_iter().map(orphan).collect()
}

/// A Topic that takes over from a deleted one also manages its settings, and so resets those that its own spec lacks.
async fn pass_on_settings(
    context: &Context,
    names: &Names,
    tenancy: &Tenancy,
    deletions: &Deletions,
    orphans: &[Orphan],
) -> Result<(), Error> {
    let released =
        orphans.iter().filter(|one| one.step == OrphanStep::Release && one.owner.deletion.is_some());
    let mut legacies: BTreeMap<TopicName, Vec<String>> = BTreeMap::new();
    for orphan in released {
        legacies.entry(orphan.topic.clone()).or_default().extend_from_slice(&orphan.owner.config_keys);
    }
    for deleted in deletions.values() {
        legacies.entry(deleted.topic.clone()).or_default().extend_from_slice(&deleted.config_keys);
    }

    let mut statuses = Vec::new();
    for (topic, keys) in legacies {
        let claimants = context.caches.topics.claimants(names, &topic);
        for heir in claimants.into_iter().filter(|one| one.is_admitted(tenancy) && !one.is_terminating) {
            if let Some(status) = status_of_heir(&heir.decode(), &keys) {
                statuses.push((heir, Write::Status(status.into())));
            }
        }
    }
    writes::write_all(context, statuses).await.pop().map_or(Ok(()), |(_, error)| Err(error))
}

async fn keep_doubtful(context: &Context, names: &Names, orphans: &mut [Orphan]) -> Result<(), Error> {
    let is_at_risk = |orphan: &&mut Orphan| matches!(orphan.step, OrphanStep::Schedule | OrphanStep::Delete);
    let at_risk: Vec<&mut Orphan> = orphans.iter_mut().filter(is_at_risk).collect();
    let orphaned: Vec<Orphaned> = at_risk.iter().map(|orphan| orphan.orphaned(names)).collect();

    let doubts = deletion::doubts::<Topic>(context, &context.caches.topics.watch, &orphaned).await?;
    for (orphan, doubt) in at_risk.into_iter().zip(doubts) {
        if let Some(doubt) = doubt {
            orphan.release(Some(Fate::Doubtful(doubt)));
        }
    }
    Ok(())
}

fn owner_changes(orphans: &[Orphan]) -> OwnerChanges {
    let changed = orphans.iter().filter(|orphan| orphan.step != OrphanStep::Wait);
    let change = |orphan: &Orphan| {
        (orphan.topic.clone(), (orphan.step == OrphanStep::Schedule).then(|| orphan.owner.clone()))
    };
    changed.map(change).collect()
}

fn due(orphans: &[Orphan]) -> impl Iterator<Item = &Orphan> {
    orphans.iter().filter(|orphan| orphan.step == OrphanStep::Delete)
}

fn due_mut(orphans: &mut [Orphan]) -> impl Iterator<Item = &mut Orphan> {
    orphans.iter_mut().filter(|orphan| orphan.step == OrphanStep::Delete)
}

async fn delete(kafka: &impl Kafka, orphans: &mut [Orphan]) -> Result<(), Error> {
    let query: Query = due(orphans).map(|orphan| (orphan.topic.clone(), vec![])).collect();
    if query.is_empty() {
        return Ok(());
    }

    let mut actual = kafka.read(&query).await?.topics;
    let mut by_id = BTreeMap::new();
    for orphan in due_mut(orphans) {
        if let Some(topic) = actual.remove(&orphan.topic).filter(|topic| orphan.owner.has_owned(&topic.id)) {
            by_id.insert(topic.id, orphan);
        }
    }

    let mut errors = kafka.delete(&Vec::from_iter(by_id.keys().cloned())).await?;
    for (id, orphan) in by_id {
        orphan.fate = Some(match errors.remove(&id) {
            None => Fate::Deleted,
            Some(error) if error.is_retriable() => return Err(error.into()),
            Some(error) => Fate::Refused(error.to_string()), // one cause is delete.topic.enable=false
        });
    }
    Ok(())
}

async fn check_owners_are_gone(context: &Context, namespace: &str, orphans: &[Orphan]) -> Result<(), Error> {
    let uids: BTreeSet<&String> = due(orphans).map(|orphan| &orphan.owner.uid).collect();
    let due_names: BTreeSet<&str> = due(orphans).map(|orphan| &*orphan.topic).collect();
    let is_missed = |object: &ObjectMeta| {
        let name = object.name.as_deref().unwrap_or_default();
        object.uid.as_ref().is_some_and(|uid| uids.contains(uid))
            || (due_names.contains(name) && context.caches.topics.get(namespace, name).is_none())
    };
    deletion::check_watch::<Topic>(context, namespace, is_missed).await
}

//! The sessions and the share partitions of each group. A share partition exists from its first fetch until its leader
//! epoch ends, or until it is idle and its group has no session here. It can outlive a change of the offsets, which
//! `resets.rs` notices.

use super::{LedShare, Session, Shares, state::refusal, task};
use crate::Host;
use klamm_metadata::Delta;
use klamm_protocol::{ErrorCode, Refused};
use klamm_settings::GroupSettings;
use klamm_share::{Rules, ShareKey};
use klamm_types::{LeaderEpoch, Str, TopicIdPartition};
use parking_lot::RwLock;
use std::{collections::BTreeMap, sync::Arc};

/// A group with sessions or share partitions on this broker.
pub struct LocalGroup {
    pub id: Str,
    pub(super) settings: RwLock<GroupSettings>,
}

impl LocalGroup {
    pub fn rules(&self) -> Rules {
        let settings = self.settings.read();
        Rules {
            lock_duration: settings.share_record_lock_duration,
            release_delay: settings.share_release_delay,
            deliveries_max: settings.share_delivery_count_limit,
            locks_max: settings.share_partition_max_record_locks,
            may_renew: settings.share_renew_acknowledge_enable,
            has_dead_letter_topic: settings.dead_letter_topic.is_some(),
        }
    }
}

struct Entry {
    group: Arc<LocalGroup>,
    sessions: BTreeMap<Str, Arc<Session>>,
    partitions: BTreeMap<TopicIdPartition, Arc<LedShare>>,
}

impl Entry {
    fn is_empty(&self) -> bool {
        self.sessions.is_empty() && self.partitions.is_empty()
    }
}

#[derive(Default)]
pub(super) struct Registry {
    groups: BTreeMap<Str, Entry>,
    sessions: usize,
    is_stopped: bool,
}

fn settings_of(broker: &dyn Host, group: &str) -> GroupSettings {
    broker.image().group_settings(broker.id(), broker.settings().values(), group)
}

/// The epoch in which this broker leads a partition.
fn led_epoch(broker: &dyn Host, id: TopicIdPartition) -> Option<LeaderEpoch> {
    let image = broker.image();
    let partition = image.topic_by_id(id.topic)?.partition(id.partition)?;
    (partition.leader == broker.id()).then_some(partition.leader_epoch)
}

impl Shares {
    /// Replaces an earlier session of the member. The member keeps its locks.
    pub fn open_session(
        &self,
        broker: &dyn Host,
        group: &str,
        member: &str,
    ) -> Result<Arc<Session>, Refused> {
        let Registry { groups, sessions, .. } = &mut *self.registry.lock();
        let is_new = !groups.get(group).is_some_and(|entry| entry.sessions.contains_key(member));
        if is_new && *sessions >= self.sessions_max {
            let message = "this broker has reached group.share.max.share.sessions";
            return Err(Refused::new(ErrorCode::ShareSessionLimitReached, message));
        }
        *sessions += usize::from(is_new);
        let entry = groups.entry(group.into()).or_insert_with_key(|id| Entry {
            group: Arc::new(LocalGroup { id: id.clone(), settings: RwLock::new(settings_of(broker, id)) }),
            sessions: BTreeMap::new(),
            partitions: BTreeMap::new(),
        });
        let session = Arc::new(Session::new(Arc::clone(&entry.group), member.into()));
        if let Some(replaced) = entry.sessions.insert(session.member.clone(), Arc::clone(&session)) {
            replaced.mark_closed();
        }
        Ok(session)
    }

    pub fn session(&self, group: &str, member: &str) -> Result<Arc<Session>, Refused> {
        let session =
            self.registry.lock().groups.get(group).and_then(|entry| entry.sessions.get(member)).cloned();
        session.ok_or_else(|| refusal(ErrorCode::ShareSessionNotFound))
    }

    /// Ends a session and releases its records, unless another session has replaced it.
    pub fn close_session(&self, session: &Session) {
        let Registry { groups, sessions, .. } = &mut *self.registry.lock();
        let Some(entry) = groups.get_mut(&session.group.id).filter(|_| !session.is_closed()) else { return };
        session.mark_closed();
        entry.sessions.remove(&session.member);
        *sessions -= 1;
        for share in entry.partitions.values() {
            let _ = share.change(|partition, rules| partition.release(rules, &session.member));
            if entry.sessions.is_empty() {
                share.to_store.notify_one(); // its task retires it
            }
        }
        if entry.is_empty() {
            groups.remove(&session.group.id);
        }
    }

    /// The share partition, if it is in memory.
    pub fn find(&self, session: &Session, id: TopicIdPartition) -> Option<Arc<LedShare>> {
        self.registry.lock().groups.get(&session.group.id)?.partitions.get(&id).cloned()
    }

    /// Returns the share partition, and begins to load it if necessary. A failed load is reported once.
    pub fn find_or_load(
        &self,
        broker: Arc<dyn Host>,
        session: &Session,
        id: TopicIdPartition,
    ) -> Result<Arc<LedShare>, Refused> {
        let not_leader = || refusal(ErrorCode::NotLeaderOrFollower);
        let Registry { groups, is_stopped, .. } = &mut *self.registry.lock();
        let entry = groups.get_mut(&session.group.id).filter(|_| !*is_stopped).ok_or_else(not_leader)?;
        if let Some(share) = entry.partitions.get(&id) {
            let Some(failure) = share.failure() else { return Ok(Arc::clone(share)) };
            share.end(failure.clone());
            entry.partitions.remove(&id);
            if entry.is_empty() {
                groups.remove(&session.group.id);
            }
            return Err(failure);
        }
        let local = broker.led_partition(id).map_err(refusal)?;
        let epoch = led_epoch(&*broker, id).ok_or_else(not_leader)?;
        let key = ShareKey { group: entry.group.id.clone(), partition: id };
        let share =
            Arc::new(LedShare::new(key, local, epoch, Arc::clone(&entry.group), self.counters.clone()));
        entry.partitions.insert(id, Arc::clone(&share));
        broker
            .world()
            .spawn
            .spawn("share-partition", Box::pin(task::run(Arc::clone(&broker), Arc::clone(&share))));
        Ok(share)
    }

    /// Removes a share partition that can store nothing more. The next fetch loads it again.
    pub(super) fn discard(&self, share: &LedShare, reason: Refused) {
        self.remove_if(share, reason, |_| true);
    }

    /// Removes a share partition that nobody needs.
    pub(super) fn retire(&self, share: &LedShare) {
        let reason = Refused::new(ErrorCode::NotLeaderOrFollower, String::new());
        self.remove_if(share, reason, |entry| entry.sessions.is_empty() && share.is_idle());
    }

    fn remove_if(&self, share: &LedShare, reason: Refused, condition: impl FnOnce(&Entry) -> bool) {
        let (groups, ShareKey { group, partition }) = (&mut self.registry.lock().groups, &share.key);
        let Some(entry) = groups.get_mut(group) else { return };
        if entry.partitions.get(partition).is_some_and(|one| std::ptr::eq(&**one, share)) && condition(entry)
        {
            entry.partitions.remove(partition);
            share.end(reason);
            if entry.is_empty() {
                groups.remove(group);
            }
        }
    }

    /// Follows an image that requests already see. What is created later is made from that image.
    pub fn follow_metadata(&self, broker: &dyn Host, delta: &Delta) {
        self.registry.lock().groups.retain(|id, entry| {
            entry.partitions.retain(|id, share| {
                let is_changed =
                    delta.partitions.contains_key(&id.topic) || delta.deleted.contains_key(&id.topic);
                let is_led = !is_changed || led_epoch(broker, *id) == Some(share.epoch);
                if !is_led {
                    share.end(refusal(ErrorCode::NotLeaderOrFollower));
                }
                is_led
            });
            if !delta.configs.is_empty() {
                let settings = settings_of(broker, id);
                if std::mem::replace(&mut *entry.group.settings.write(), settings.clone()) != settings {
                    entry.partitions.values().for_each(|share| share.wake_fetches());
                }
            }
            !entry.is_empty()
        });
    }

    /// Ends all share partitions and coordinators. Requests that wait for them get an error at once.
    pub fn stop(&self) {
        let mut registry = self.registry.lock();
        registry.is_stopped = true;
        for share in registry.groups.values_mut().flat_map(|entry| std::mem::take(&mut entry.partitions)) {
            share.1.end(refusal(ErrorCode::NotLeaderOrFollower));
        }
        self.coordinators.stop();
    }

    /// The numbers of sessions and of share partitions.
    pub fn sizes(&self) -> (usize, usize) {
        let registry = self.registry.lock();
        (registry.sessions, registry.groups.values().map(|entry| entry.partitions.len()).sum())
    }
}

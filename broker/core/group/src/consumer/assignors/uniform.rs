//! The assignor `uniform`. It first decides how many partitions of each pool a member gets, its quota, and then which.
//!
//! 1. A quota begins with the partitions that the member had and still subscribes to.
//! 2. Each free partition raises the quota of the subscriber with the lowest load. A load is the sum of a member's
//!    quotas. Pools with few subscribers come first.
//! 3. In each pool, the member with the highest load passes one of its quota to that with the lowest, as long as they
//!    differ by two or more. A member can be in several pools, so this is repeated until nothing changes.
//! 4. Members give up what exceeds their quotas, and all free partitions are dealt to those below theirs.
//!
//! With equal subscriptions the loads then differ by at most one, and no balanced assignment moves fewer partitions.

use super::{Partition, Pool, Subscriber};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
};

/// Limits the repetitions of step 3. In a long chain of overlapping subscriptions, their number would grow with the
/// square of the members. The next assignment of such a group continues from this one.
const PASSES_MAX: usize = 32;

/// A partition as the place of its topic in the pool, and its index.
type Slot = (usize, usize);

/// The part of one member in one pool.
struct Share {
    member: usize,
    /// In ascending order, until step 4.
    held: Vec<Slot>,
    quota: usize,
}

/// The assignment of one pool.
struct Division {
    shares: Vec<Share>,
    /// For each topic and partition.
    is_free: Vec<Vec<bool>>,
}

pub(super) fn assign(members: &[Subscriber<'_>], pools: &[Pool]) -> Vec<Vec<Partition>> {
    let mut divisions = keep(members, pools);
    let mut loads = vec![0; members.len()];
    for share in divisions.iter().flat_map(|division| &division.shares) {
        loads[share.member] += share.quota;
    }

    for division in &mut divisions {
        division.raise_quotas(&mut loads);
    }
    level_all(&mut divisions, &mut loads);

    let mut targets = vec![Vec::new(); members.len()];
    for (pool, mut division) in pools.iter().zip(divisions) {
        division.release();
        division.deal();
        for Share { member, held, .. } in division.shares {
            targets[member]
                .extend(held.into_iter().map(|(topic, index)| (pool.topics[topic].0, index as i32)));
        }
    }
    targets
}

/// Step 1.
fn keep(members: &[Subscriber<'_>], pools: &[Pool]) -> Vec<Division> {
    let mut places = BTreeMap::new();
    for (number, pool) in pools.iter().enumerate() {
        places.extend(pool.topics.iter().enumerate().map(|(place, (id, _))| (*id, (number, place))));
    }

    let mut divisions: Vec<Division> = pools.iter().map(Division::new).collect();
    for (member, subscriber) in members.iter().enumerate() {
        for (id, index) in subscriber.before {
            let Some(&(pool, topic)) = places.get(id) else { continue };
            let Ok(place) = pools[pool].members.binary_search(&member) else { continue };
            let Ok(index) = usize::try_from(*index) else { continue };

            let Division { shares, is_free } = &mut divisions[pool];
            if is_free[topic].get_mut(index).is_some_and(std::mem::take) {
                shares[place].held.push((topic, index));
                shares[place].quota += 1;
            }
        }
    }
    divisions
}

/// Step 3. At first nobody goes below the mean load. Otherwise a member would give up partitions in one pool, only to
/// get others in the next.
fn level_all(divisions: &mut [Division], loads: &mut [usize]) {
    let total: usize = loads.iter().sum();
    let members = loads.len().max(1);

    for floor in [total.div_ceil(members), total / members].into_iter().chain([0; PASSES_MAX]) {
        let mut has_changed = false;
        for division in divisions.iter_mut() {
            has_changed |= division.level(loads, floor);
        }
        if floor == 0 && !has_changed {
            return;
        }
    }
}

impl Division {
    fn new(pool: &Pool) -> Self {
        let shares = pool.members.iter().map(|member| Share { member: *member, held: Vec::new(), quota: 0 });
        let is_free = pool.topics.iter().map(|(_, count)| vec![true; usize::try_from(*count).unwrap_or(0)]);
        Self { shares: shares.collect(), is_free: is_free.collect() }
    }

    /// The load and the place of each share.
    fn by_load(&self, loads: &[usize]) -> impl Iterator<Item = (usize, usize)> {
        self.shares.iter().enumerate().map(|(place, share)| (loads[share.member], place))
    }

    /// Step 2.
    fn raise_quotas(&mut self, loads: &mut [usize]) {
        let mut takers: BinaryHeap<_> = self.by_load(loads).map(Reverse).collect();
        for _ in self.is_free.iter().flatten().filter(|is_free| **is_free) {
            let Some(Reverse((load, taker))) = takers.pop() else { return };
            self.shares[taker].quota += 1;
            loads[self.shares[taker].member] += 1;
            takers.push(Reverse((load + 1, taker)));
        }
    }

    /// Levels the loads of this pool's members, and lowers none below `floor`. Returns true if a quota has changed.
    ///
    /// The highest load only falls and the lowest only rises, so no member both gives and takes. Its outdated entry in
    /// the other heap can therefore only come up when the loop ends.
    fn level(&mut self, loads: &mut [usize], floor: usize) -> bool {
        let mut givers: BinaryHeap<_> = self.by_load(loads).collect();
        let mut takers: BinaryHeap<_> = self.by_load(loads).map(Reverse).collect();
        givers.retain(|(_, giver)| self.shares[*giver].quota > 0);

        let mut has_changed = false;
        while let Some((most, giver)) = givers.pop()
            && let Some(Reverse((least, taker))) = takers.pop()
            && most > floor.max(least + 1)
        {
            self.shares[giver].quota -= 1;
            loads[self.shares[giver].member] -= 1;
            if self.shares[giver].quota > 0 {
                givers.push((most - 1, giver));
            }

            self.shares[taker].quota += 1;
            loads[self.shares[taker].member] += 1;
            takers.push(Reverse((least + 1, taker)));
            has_changed = true;
        }
        has_changed
    }

    /// Frees what exceeds the quotas. A member gives from the topic in which it is furthest ahead of what each taker
    /// will get, so that each topic is spread, too.
    fn release(&mut self) {
        let takers = self.shares.iter().filter(|share| share.held.len() < share.quota).count();
        let lead = |held: &[Slot], released: isize| (held.len() * takers).cast_signed() - released;
        let mut released = vec![0; self.is_free.len()];

        for share in self.shares.iter_mut().filter(|share| share.held.len() > share.quota) {
            let topics = share.held.chunk_by(|a, b| a.0 == b.0);
            let mut topics: BinaryHeap<_> =
                topics.map(|held| (lead(held, released[held[0].0]), held)).collect();
            for _ in share.quota..share.held.len() {
                let Some((_, [rest @ .., (topic, index)])) = topics.pop() else { break };
                self.is_free[*topic][*index] = true;
                released[*topic] += 1;
                if !rest.is_empty() {
                    topics.push((lead(rest, released[*topic]), rest));
                }
            }
            share.held.retain(|(topic, index)| !self.is_free[*topic][*index]);
        }
    }

    /// Gives each free partition to the member that lacks the most.
    fn deal(&mut self) {
        let shares = self.shares.iter().enumerate();
        let mut takers: BinaryHeap<_> =
            shares.map(|(place, share)| (share.quota - share.held.len(), Reverse(place))).collect();

        for (topic, is_free) in self.is_free.iter().enumerate() {
            for index in (0..is_free.len()).filter(|index| is_free[*index]) {
                let Some((lack, Reverse(taker))) = takers.pop() else { return };
                self.shares[taker].held.push((topic, index));
                takers.push((lack - 1, Reverse(taker)));
            }
        }
    }
}

//! The node ids of pools.
//!
//! A pool counts up from `firstId` and skips the ids of other pools. The result depends on the order in which the pools
//! have grown, so the accepted spec records it in `nodeIds` as soon as it has a gap. A node then keeps its id whatever
//! happens to the other pools.

use super::{
    Accepted,
    limits::{invalid, pools_or_default},
};
use crate::{Reason, Refusal};
use klamm_operator_api::{ClusterSpec, Pool};
use klamm_types::BrokerId;
use std::collections::BTreeSet;

const ID_MAX: i32 = 9999;
/// The limit of the CRD. It is checked early, because `klamm up` reads files without the CRD.
const REPLICAS_MAX: usize = 1000;

/// Returns the ids of a pool's nodes. They are only final in a spec from [`assign`], such as the accepted one.
pub(in crate::cluster) fn ids(pool: &Pool) -> impl Iterator<Item = BrokerId> {
    continued(declared(pool)).take(replicas(pool)).map(BrokerId)
}

fn replicas(pool: &Pool) -> usize {
    usize::try_from(pool.replicas.unwrap_or(3)).unwrap_or_default()
}

fn first_id(pool: &Pool) -> i32 {
    pool.first_id.unwrap_or_default()
}

fn declared(pool: &Pool) -> Vec<i32> {
    pool.node_ids.clone().filter(|ids| !ids.is_empty()).unwrap_or_else(|| vec![first_id(pool)])
}

fn continued(ids: Vec<i32>) -> impl Iterator<Item = i32> {
    let later = after(&ids);
    ids.into_iter().chain(later)
}

fn after(ids: &[i32]) -> std::ops::Range<i32> {
    ids.last().map_or(0, |last| last.saturating_add(1))..i32::MAX
}

/// Returns the spec with an id for each node. A pool with consecutive ids stays as it is.
pub(in crate::cluster) fn assign(spec: &ClusterSpec, accepted: Option<&Accepted>) -> ClusterSpec {
    let previous = accepted.map(|accepted| pools_or_default(&accepted.spec)).unwrap_or_default();
    let mut spec = spec.clone();
    let mut pools = Vec::from_iter(spec.pools.iter_mut().flatten());
    pools.retain(|pool| (1..=REPLICAS_MAX).contains(&replicas(pool)));

    // The highest pool chooses first. A lower one that outgrows its range would otherwise tear a gap into it.
    pools.sort_by_key(|pool| std::cmp::Reverse(first_id(pool)));
    let mut taken: BTreeSet<i32> = pools.iter().flat_map(|pool| fixed(pool, &previous)).collect();
    for pool in pools {
        let mut all = fixed(pool, &previous);
        let missing = replicas(pool).saturating_sub(all.len());
        all.extend(after(&all).filter(|id| taken.insert(*id)).take(missing));

        if ids(pool).zip(&all).any(|(implied, id)| implied.0 != *id) {
            pool.node_ids = Some(all);
        }
    }
    spec
}

/// Returns the ids that the user has chosen or that nodes already have. If these disagree, [`check_change`] refuses.
fn fixed(pool: &Pool, previous: &[Pool]) -> Vec<i32> {
    let declared = declared(pool);
    let running = previous.iter().filter(|old| old.name == pool.name).flat_map(ids);
    let running = Vec::from_iter(running.map(|id| id.0));

    if running.starts_with(&declared) { running } else { declared }
}

/// Returns the number of replicas with which the pool `name` of a new Cluster reaches the id `last`.
pub(in crate::cluster) fn replicas_up_to(spec: &ClusterSpec, name: &str, last: BrokerId) -> i32 {
    let pools = pools_or_default(&assign(spec, None));
    let (own, others): (Vec<_>, Vec<_>) = pools.iter().partition(|pool| pool.name == name);
    let taken: BTreeSet<BrokerId> = others.into_iter().flat_map(ids).collect();

    let reached = own.into_iter().flat_map(|pool| continued(declared(pool))).take_while(|id| *id <= last.0);
    i32::try_from(reached.filter(|id| !taken.contains(&BrokerId(*id))).count()).unwrap_or(i32::MAX)
}

pub(super) fn check(pool: &Pool) -> Result<(), Refusal> {
    let field = format!("spec.pools[{}]", pool.name);
    let first = first_id(pool);
    if !(0..=ID_MAX).contains(&first) {
        return Err(invalid(format!("{field}.firstId must be a number from 0 to {ID_MAX}, not {first}")));
    }

    let all = declared(pool);
    if all[0] != first || !all.is_sorted_by(|one, next| one < next) || all.iter().any(|id| *id > ID_MAX) {
        return Err(invalid(format!("{field}.nodeIds must begin with firstId and ascend, up to {ID_MAX}")));
    }
    Ok(())
}

pub(super) fn check_change(pool: &Pool, previous: &Pool) -> Result<(), Refusal> {
    if ids(pool).zip(ids(previous)).all(|(new, old)| new == old) {
        return Ok(());
    }

    let running = Vec::from_iter(ids(previous).map(|id| id.0));
    let message = format!(
        "spec.pools[{}].nodeIds: a node keeps its id, so the list must begin with {running:?}",
        pool.name
    );
    Err(Refusal::new(Reason::ImmutableField, message))
}

//! Checks of a spec. Fields and values that this version does not support are refused, never ignored.

use super::node_ids::{self, ids};
use crate::{
    Reason, Refusal,
    cluster::{Roles, quorum::roles},
};
use klamm_operator_api::{ClusterSpec, Pool, Role};

/// Default for `spec.rackKey`.
pub(crate) const ZONE: &str = "topology.kubernetes.io/zone";

/// Checks the name with the same rule as the CRD, for `klamm up` and for objects that are older than that rule.
pub(super) fn check_name(name: &str) -> Result<(), Refusal> {
    let letter = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    if name.len() <= 30 && name.starts_with(|c: char| c.is_ascii_lowercase()) && name.chars().all(letter) {
        return Ok(());
    }
    Err(invalid(
        "metadata.name: allowed are at most 30 lower-case letters, digits and hyphens, beginning with a letter",
    ))
}

/// Checks all fields except pools and listeners.
pub(super) fn check_spec(spec: &ClusterSpec) -> Result<(), Refusal> {
    if let Some(one) = &spec.certificates
        && (*one == Default::default() || (one.authority_ref.is_some() && one.issuer_ref.is_some()))
    {
        return Err(invalid(
            "spec.certificates: set either authorityRef or issuerRef, or only clientsAuthorityRef",
        ));
    }
    super::racks::check(spec)?;
    super::peers::check(spec)
}

/// Returns the pools of the spec, or the default pool.
pub(in crate::cluster) fn pools_or_default(spec: &ClusterSpec) -> Vec<Pool> {
    match spec.pools.as_deref().unwrap_or_default() {
        [] => vec![Pool { name: "brokers".to_owned(), ..Pool::default() }],
        pools => pools.to_vec(),
    }
}

/// Returns the valid pools of the spec.
pub(super) fn pools(spec: &ClusterSpec, brokers_max: usize) -> Result<Vec<Pool>, Refusal> {
    let pools = pools_or_default(spec);
    pools.iter().try_for_each(check_pool)?;
    if let (Some(pool), true) = (pools.iter().find(|pool| pool.first_id.is_none()), pools.len() > 1) {
        return Err(invalid(format!(
            "spec.pools[{}].firstId: required if there are several pools",
            pool.name
        )));
    }
    for (index, pool) in pools.iter().enumerate() {
        let has_same_id = |other: &&Pool| ids(other).any(|id| ids(pool).any(|own| own == id));
        if let Some(other) = pools[..index].iter().find(has_same_id) {
            return Err(invalid(format!(
                "spec.pools[{}]: some node ids also belong to the pool {}; choose firstId and nodeIds so that the \
                 ranges do not overlap",
                pool.name, other.name
            )));
        }
    }
    match pools.iter().map(|pool| ids(pool).count()).sum::<usize>() {
        0 => Err(invalid("spec.pools: at least one pool must have replicas")),
        count if count > brokers_max => Err(Refusal::unsupported(
            format!("spec.pools: a Cluster of {count} brokers"),
            format!("up to {brokers_max} brokers"),
        )),
        _ if roles::count(&pools, Role::Broker) == 0 => {
            Err(invalid("spec.pools: at least one pool with replicas must have the role broker"))
        }
        _ if roles::count(&pools, Role::Controller) == 0 => {
            Err(invalid("spec.pools: at least one pool with replicas must have the role controller"))
        }
        _ => Ok(pools),
    }
}

/// Returns the pools with only those nodes that have listeners for clients.
pub(super) fn without_controllers(pools: &[Pool]) -> Vec<Pool> {
    let mut pools = pools.to_vec();
    for pool in pools.iter_mut().filter(|pool| !Roles::of(pool).broker) {
        pool.replicas = Some(0);
    }
    pools
}

fn check_pool(pool: &Pool) -> Result<(), Refusal> {
    let field = format!("spec.pools[{}]", pool.name);
    if pool.roles.as_ref().is_some_and(Vec::is_empty) {
        return Err(invalid(format!("{field}.roles: name broker, controller or both")));
    }
    node_ids::check(pool)
}

/// Refuses changes of fields that cannot be changed.
pub(super) fn check_changes(pools: &[Pool], previous: &[Pool]) -> Result<(), Refusal> {
    previous.iter().try_for_each(|previous| check_change(pools, previous))
}

fn check_change(pools: &[Pool], previous: &Pool) -> Result<(), Refusal> {
    let first = |pool: &Pool| pool.first_id.unwrap_or(0);
    let is_same = |pool: &&Pool| pool.name == previous.name && first(pool) == first(previous);
    let Some(pool) = pools.iter().find(is_same) else {
        let message = format!(
            "spec.pools: the pool named {} with firstId {} is missing; name and firstId of a pool cannot be changed, so \
             replace it with a pool that has another name and other broker ids",
            previous.name,
            first(previous)
        );
        return Err(Refusal::new(Reason::ImmutableField, message));
    };
    let (count, previous_count) = (ids(pool).count(), ids(previous).count());
    let fewer = format!("spec.pools[{}].replicas: a reduction from {previous_count} to {count}", pool.name);
    refuse(count < previous_count, &fewer, "the same number of brokers or more")?;
    node_ids::check_change(pool, previous)?;
    check_roles(pool, previous)?;
    super::storage::check_change(pool, previous)
}

/// The plan takes the role controller from the accepted spec when the quorum has left the pool, so a valid loss of that
/// role is no change here.
fn check_roles(pool: &Pool, previous: &Pool) -> Result<(), Refusal> {
    let new = Roles::of(pool);
    let old = Roles::of(previous);

    let reason = if new.broker != old.broker {
        "a pool cannot gain or lose the role broker; add a pool with these roles and remove this one"
    } else if old.controller && !new.controller {
        "the pool keeps the role controller until the metadata quorum can move to another pool with that role"
    } else {
        return Ok(());
    };
    Err(Refusal::new(Reason::ImmutableField, format!("spec.pools[{}].roles: {reason}", pool.name)))
}

pub(super) fn refuse(condition: bool, field: &str, supported: &str) -> Result<(), Refusal> {
    if condition { Err(Refusal::unsupported(field, supported)) } else { Ok(()) }
}

pub(super) fn invalid(message: impl Into<String>) -> Refusal {
    Refusal::new(Reason::InvalidSpec, message)
}

//! Predicts the effects of a changed Cluster for `klamm plan`, with the operator's own validation, templates and solver.

mod access;
mod partitions;
mod pools;

use super::{
    Accepted, Defaults, ObservedPlacement, Served, ValidatedCluster, ValidatedPool, backup::bucket, balance,
    config::live_settings, quorum::roles, removal, rollout::canary, serve, status::problem::list,
    validated::broker_ids,
};
use crate::{
    Refusal, console,
    resources::{config_hash, template_hash},
};
use klamm_balance::Goal;
use klamm_operator_api::{
    BalanceMode, BrokerStatus, Cluster, Role, RolloutStrategy, Tenant, Topic, annotation,
};
use klamm_types::BrokerId;
use partitions::Forecast;
use pools::{additions, resize};
use std::collections::BTreeSet;

/// Estimate for the start or restart of a broker whose image is on its node.
const START_SECONDS: u64 = 5;

/// [`Accepted::feature_levels`] of the last release without `klamm.durability.version`.
const LEVELS_BEFORE_DURABILITY: u32 = 41;

/// One effect of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Effect {
    /// One of add, adopt, configure, restart, resize, move, remove, restore, warn and refuse.
    pub action: &'static str,
    pub detail: String,
    /// Estimated duration.
    pub seconds: u64,
}

fn effect(action: &'static str, detail: String, seconds: u64) -> Effect {
    Effect { action, detail, seconds }
}

/// `current` is the existing Cluster. `placement` reads its partitions and the Topics of its namespace, and is only called if they matter.
///
/// # Errors
/// Returns the first invalid field of a new Cluster.
pub fn preview(
    desired: &Cluster,
    current: Option<(&Cluster, &Accepted)>,
    defaults: &Defaults,
    placement: impl FnOnce() -> Result<(ObservedPlacement, Vec<Topic>), String>,
) -> Result<Vec<Effect>, Refusal> {
    let accepted = current.map(|(_, accepted)| accepted);
    let spec = removal::keep_brokers(&desired.spec, accepted, &[]);
    let Served { cluster: after, refusals } = serve(desired, &spec, accepted, defaults, None)?;
    let mut effects: Vec<_> = refusals
        .into_iter()
        .chain(canary::refusal(&after.accepted.canary))
        .chain(super::access::stall(&after.accepted))
        .map(|one| effect("refuse", one.message, 0))
        .collect();
    let Some((current, accepted)) = current else {
        let brokers = after.pools.iter().filter_map(|pool| additions(pool, None));
        return Ok(brokers.chain(console_change(None, &after)).collect());
    };
    let before = ValidatedCluster::new(current, &accepted.spec, Some(accepted), defaults)?;
    let status = current.status.as_ref().and_then(|status| status.brokers.as_deref()).unwrap_or_default();
    // Some default settings depend on the number of brokers that remain.
    let leaving = removal::leaving_for(&after, &desired.spec);
    let mut last_spec = after.accepted.spec.clone();
    let resigning = roles::resigning_nodes(&after, &desired.spec);
    for pool in last_spec.pools.iter_mut().flatten() {
        if broker_ids(pool).any(|id| resigning.contains(&id)) {
            pool.roles = Some(vec![Role::Broker]);
        }
        pool.replicas = i32::try_from(broker_ids(pool).filter(|id| !leaving.contains(id)).count()).ok();
    }
    let last = ValidatedCluster::new(
        desired,
        &last_spec,
        Some(&Accepted { spec: last_spec.clone(), ..after.accepted.clone() }),
        defaults,
    )?;
    effects.extend(revocations(&before, &after));
    effects.extend(access::changes(&before, &after));
    effects.extend(abandoned_bucket(&before, &after));
    effects.extend(new_durability(accepted, &after, defaults));
    effects.extend(console_change(Some(&before), &after));
    let live = live_settings::changed(accepted, &after.accepted);
    if !live.is_empty() {
        effects.push(effect("configure", format!("all brokers, without a restart: {}", live.join(", ")), 0));
    }
    let mut restarted = vec![];
    for pool in last.pools.iter().filter(|pool| !pool.brokers.is_empty()) {
        let old = before.pools.iter().find(|old| old.name == pool.name);
        effects.extend(additions(pool, old));
        let Some(old) = old.filter(|old| !old.brokers.is_empty()) else { continue };
        effects.extend(resize(old, pool));
        effects.extend(pools::annotations(old, pool));
        if let Some(reason) = restart_reason((&before, old), (&after, pool)) {
            let has_canary = restarted.is_empty()
                && canary::is_needed(&before, &after)
                && template_hash(&before, old) != template_hash(&after, pool);
            let brokers = &old.brokers[..old.brokers.len().min(pool.brokers.len())];
            effects.push(restart(&after, brokers, status, &reason, has_canary));
            effects.extend(pools::lost_volumes(pool, brokers));
            restarted.extend(brokers);
        }
    }
    effects.extend(pools::quorum(current, &before, &last));
    let goal = if balance::mode(&after) == BalanceMode::Auto { Goal::Balance } else { Goal::Drain };
    if goal == Goal::Balance
        || after.with_role(Role::Broker).count() > before.with_role(Role::Broker).count()
        || !leaving.is_empty()
        || !restarted.is_empty()
    {
        match placement() {
            Ok((placement, topics)) => {
                let mut forecast = Forecast::new(&after, status, &leaving, placement);
                forecast.resize_topics(&after, &topics);
                effects.extend(forecast.unavailable(&restarted));
                forecast.balance(goal);
                effects.extend(
                    forecast.moves(balance::highest_rate(&after)).into_iter().chain(forecast.unmovable()),
                );
            }
            Err(error) => {
                effects.push(effect("warn", format!("the effects on partitions are unknown: {error}"), 0))
            }
        }
    }
    effects.extend(pools::removals(&after, &leaving));
    let is_paused = annotation::is_paused(desired) || (after.rollout_paused && !restarted.is_empty());
    effects
        .extend(is_paused.then(|| effect("warn", "the change waits for the end of the pause".to_owned(), 0)));
    Ok(effects)
}

fn console_change(before: Option<&ValidatedCluster>, after: &ValidatedCluster) -> Option<Effect> {
    let before = before.and_then(|before| before.console.as_ref());
    console::describe_change(before, after.console.as_ref())
        .map(|(action, detail)| effect(action, detail, START_SECONDS))
}

fn abandoned_bucket(before: &ValidatedCluster, after: &ValidatedCluster) -> Option<Effect> {
    let [old, new] = [before, after].map(|one| bucket::BUCKET.place(&one.accepted.spec));
    let detail = format!("the backup in {} ends, and records that are only there become unreadable", old?);
    (old != new).then(|| effect("warn", detail, 0)).or_else(|| shortened_history(before, after))
}

/// The operator raises the feature levels at the end of the upgrade, and `klamm.durability=auto` begins with them.
fn new_durability(accepted: &Accepted, after: &ValidatedCluster, defaults: &Defaults) -> Option<Effect> {
    let is_pending = after.version == defaults.version
        && accepted.feature_levels.is_some_and(|levels| levels.get() == LEVELS_BEFORE_DURABILITY);
    let is_chosen = after.accepted.spec.config.iter().any(|config| config.0.contains_key("klamm.durability"));
    let detail = "once this upgrade is final, acks=all waits for the disk if one rack has min.insync.replicas of a \
                  partition's replicas, which adds a few milliseconds and limits bursts to the disk's rate; three \
                  zones with min.insync.replicas=2 avoid that, and so does klamm.durability: replicated in spec.config";

    (is_pending && !is_chosen).then(|| effect("warn", detail.to_owned(), 0))
}

fn shortened_history(before: &ValidatedCluster, after: &ValidatedCluster) -> Option<Effect> {
    const DAY_MILLIS: u64 = 24 * 60 * 60 * 1000;
    let [old, new] = [before, after]
        .map(|one| bucket::history_millis(&one.accepted.spec).ok().flatten().unwrap_or(DAY_MILLIS));
    (new < old).then(|| effect("warn", "restore points beyond the shorter history are deleted".to_owned(), 0))
}

fn revocations(before: &ValidatedCluster, after: &ValidatedCluster) -> Vec<Effect> {
    let [before, after] = [before, after].map(|one| one.accepted.spec.tenants.clone().unwrap_or_default());
    let revocation = |old: &Tenant| {
        let users = match after.iter().find(|new| new.namespace == old.namespace) {
            None => "all Users".to_owned(),
            Some(new) if new.prefix == "*" || old.prefix.starts_with(&new.prefix) => return None,
            Some(new) => format!("Users outside of the prefix {:?}", new.prefix),
        };
        Some(effect("warn", format!("{users} of the namespace {} lose their access", old.namespace), 0))
    };
    before.iter().filter_map(revocation).collect()
}

fn named(brokers: &[BrokerId]) -> String {
    format!("{} {}", if brokers.len() == 1 { "broker" } else { "brokers" }, list(brokers))
}

fn restart_reason(
    (before, old): (&ValidatedCluster, &ValidatedPool),
    (after, new): (&ValidatedCluster, &ValidatedPool),
) -> Option<String> {
    if before.image != after.image {
        Some(format!("the image changes to {}", after.image.trim_start_matches('/')))
    } else if config_hash(old) != config_hash(new) {
        let (old, new) = (old.settings.values().next()?, new.settings.values().next()?);
        let changed = old
            .keys()
            .chain(new.keys())
            .filter(|name| old.get(*name) != new.get(*name) && *name != super::BOOTSTRAP_SERVERS);
        Some(format!(
            "these settings change: {}",
            Vec::from_iter(changed.cloned().collect::<BTreeSet<_>>()).join(", ")
        ))
    } else if template_hash(before, old) != template_hash(after, new) {
        Some("the pod template changes".to_owned())
    } else if before
        .listeners
        .iter()
        .zip(&after.listeners)
        .any(|(old, new)| old.kind != new.kind || old.advertised != new.advertised)
    {
        Some("their addresses change".to_owned())
    } else {
        (after.restart.is_some() && after.restart != before.restart)
            .then(|| "a restart is requested".to_owned())
    }
}

fn restart(
    cluster: &ValidatedCluster,
    brokers: &[BrokerId],
    status: &[BrokerStatus],
    reason: &str,
    has_canary: bool,
) -> Effect {
    let racks: BTreeSet<_> = status.iter().map(|broker| broker.rack.as_ref().ok_or(broker.id)).collect();
    let (order, rounds, soak) = match cluster.strategy {
        Some(RolloutStrategy::Parallel) => ("one rack at a time", brokers.len().min(racks.len() + 1), 0),
        _ if has_canary => ("a canary first", brokers.len(), cluster.soak_millis / 1000),
        _ => ("one at a time", brokers.len(), 0),
    };
    effect(
        "restart",
        format!("{}, {order}, because {reason}", pools::named_in(cluster, brokers)),
        rounds as u64 * START_SECONDS + soak,
    )
}

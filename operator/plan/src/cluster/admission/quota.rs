//! Turns the answer to a dry run into an [`Admission`].
//!
//! A dry run is charged on top of the object that it is to replace, so a ResourceQuota may refuse it in vain. Three
//! facts about Kubernetes' admission plug-in make up for that:
//!
//! 1. Quotas come last, and their sums after their other checks. "exceeded quota" proves that nothing else objects.
//! 2. The message has the object's true amounts, with defaults and sidecars, for each resource that does not fit.
//! 3. It names only one quota. For the others, and for pods that stop together, the amounts are predicted.

use super::{Admission, usage};
use crate::cluster::validated::thousandths;
use k8s_openapi::{
    api::core::v1::{ResourceQuota, ResourceQuotaStatus},
    apimachinery::pkg::{api::resource::Quantity, apis::meta::v1::ObjectMeta},
};
use serde_json::Value;
use std::collections::BTreeMap;

type Amounts = BTreeMap<String, Quantity>;

/// A pod or a volume claim, and the one that is to take its place. Each has its `kind`.
pub struct Replacement {
    /// `None` if it does not exist.
    pub old: Option<Value>,
    /// The template of the old pod. Its other containers were added by a mutating policy.
    pub old_template: Option<Value>,
    pub new: Value,
}

pub struct Trial {
    pub replacement: Replacement,
    /// The error of the dry run, unless it only says that the name exists.
    pub refusal: Option<String>,
}

/// Judges objects that are replaced together. Each is admitted only if it fits beside those before it. `quotas` are
/// those of the namespace, or the error of an operator that may not list them.
#[must_use]
pub fn judge(trials: &[Trial], quotas: &Result<Vec<ResourceQuota>, String>) -> Vec<Admission> {
    let mut growth = Growth::new();
    let judge_one = |trial: &Trial| {
        let excess = trial.refusal.as_deref().and_then(Excess::parse);
        if let (Some(refusal), None) = (&trial.refusal, &excess) {
            return Admission::Refused(refusal.clone());
        }

        // OpenShift's ClusterResourceQuota is not among those of the namespace.
        let mut known = quotas.clone().unwrap_or_default();
        let is_listed =
            |named: &ResourceQuota| known.iter().any(|one| one.metadata.name == named.metadata.name);
        let unlisted = excess.as_ref().map(|excess| excess.quota.clone()).filter(|named| !is_listed(named));
        known.extend(unlisted);

        match (charge(trial, excess.as_ref(), &known, &mut growth), quotas) {
            (Err(text), _) => Admission::Refused(text),
            (Ok(()), Err(error)) if excess.is_some() || trials.len() > 1 => {
                Admission::Unchecked(error.clone())
            }
            (Ok(()), _) => Admission::Admitted,
        }
    };
    trials.iter().map(judge_one).collect()
}

/// What earlier replacements add, by quota and resource. What they give back does not count, since it may come later.
type Growth = BTreeMap<(String, String), u128>;

/// The error is the text of the refusal.
fn charge(
    trial: &Trial,
    excess: Option<&Excess>,
    quotas: &[ResourceQuota],
    growth: &mut Growth,
) -> Result<(), String> {
    let new = usage::predict(&trial.replacement);
    let mut charged = growth.clone();

    for quota in quotas {
        let name = quota.metadata.name.as_deref().unwrap_or_default();
        let named = excess.filter(|excess| excess.quota.metadata.name == quota.metadata.name);
        if named.is_none() && !usage::is_in_scope(&new, quota) {
            continue;
        }
        let old = trial.replacement.old.as_ref().filter(|old| usage::is_in_scope(old, quota));
        let status = quota.status.clone().unwrap_or_default();

        for (resource, limit) in status.hard.iter().flatten() {
            let requested = excess.and_then(|excess| amount(Some(&excess.requested), resource));
            let needed = requested.unwrap_or_else(|| usage::of(&new, resource));
            let freed = old.map_or(0, |old| usage::of(old, resource));
            let earlier = charged.entry((name.to_owned(), resource.clone())).or_default();
            let used = amount(status.used.as_ref(), resource).unwrap_or(0).saturating_sub(freed) + *earlier;

            let has_passed = *earlier == 0 && (excess.is_none() || (named.is_some() && requested.is_none()));
            if needed > 0 && !has_passed && Some(used + needed) > thousandths(&limit.0) {
                return Err(format!(
                    "exceeded quota: {name}, requested: {resource}={}, used by others: {}, limited: {}",
                    show(needed),
                    show(used),
                    limit.0
                ));
            }
            *earlier += needed.saturating_sub(freed);
        }
    }

    *growth = charged;
    Ok(())
}

fn amount(amounts: Option<&Amounts>, resource: &str) -> Option<u128> {
    thousandths(&amounts?.get(resource)?.0)
}

fn show(thousandths: u128) -> String {
    let units = [(1000 << 30, "Gi"), (1000 << 20, "Mi"), (1000, "")];
    match units.into_iter().find(|(size, _)| thousandths > 0 && thousandths.is_multiple_of(*size)) {
        Some((size, unit)) => format!("{}{unit}", thousandths / size),
        None if thousandths == 0 => "0".to_owned(),
        None => format!("{thousandths}m"),
    }
}

/// The message "exceeded quota: NAME, requested: a=1,b=2, used: a=3,b=4, limited: a=3,b=5".
struct Excess {
    /// The quota with the resources that do not fit, and without its scopes.
    quota: ResourceQuota,
    requested: Amounts,
}

impl Excess {
    fn parse(message: &str) -> Option<Self> {
        let (_, rest) = message.split_once(" is forbidden: exceeded quota: ")?;
        let (name, rest) = rest.split_once(", requested: ")?;
        let (requested, rest) = rest.split_once(", used: ")?;
        let (used, limited) = rest.split_once(", limited: ")?;

        let amounts = |list: &str| {
            let pairs = list.split(',').filter_map(|pair| pair.split_once('='));
            Amounts::from_iter(pairs.map(|(resource, text)| (resource.to_owned(), Quantity(text.to_owned()))))
        };
        let quota = ResourceQuota {
            metadata: ObjectMeta { name: Some(name.to_owned()), ..ObjectMeta::default() },
            spec: None,
            status: Some(ResourceQuotaStatus { hard: Some(amounts(limited)), used: Some(amounts(used)) }),
        };
        Some(Self { quota, requested: amounts(requested) })
    }
}

//! Gives running brokers the settings of a changed Cluster.
//!
//! The file of a broker has the settings that are in effect, so a call that was interrupted can be repeated:
//!
//! 1. A setting that Kafka can change for all brokers at once becomes a dynamic setting.
//! 2. A broker that differs in nothing else gets its new file. Each other one waits until all are in sync, stops, gets
//!    its file and starts, in the operator's order.
//! 3. Dynamic settings for which the Cluster has no value any more are removed. Before the restarts, that would
//!    uncover the value with which a broker has started.

use super::{
    broker::{self, Broker},
    brokers,
    deployment::Deployment,
    settings::QUORUM_SERVERS,
};
use crate::{
    local::{Folder, stop_brokers},
    output,
};
use anyhow::Context;
use klamm_plan::{
    cluster::{dynamic_value, is_live, restart_order},
    connect::Settings,
};
use klamm_sdk::ConfigResource;
use klamm_types::BrokerId;
use std::collections::{BTreeMap, BTreeSet};

/// The settings of one broker.
struct Files {
    current: Settings,
    wanted: Settings,
}

impl Files {
    /// A running broker knows the quorum, and needs no list of its members.
    fn changed(&self) -> BTreeSet<&String> {
        let keys = self.current.keys().chain(self.wanted.keys()).filter(|key| *key != QUORUM_SERVERS);
        keys.filter(|key| self.current.get(*key) != self.wanted.get(*key)).collect()
    }
}

#[derive(Debug, Default)]
struct Plan {
    set: Settings,
    /// The brokers to restart, with the settings that need it.
    restarts: BTreeMap<BrokerId, Vec<String>>,
    unset: Vec<String>,
}

/// `dynamic` has the settings of earlier plans. They override the files, so they must follow the Cluster for good.
fn plan(brokers: &BTreeMap<BrokerId, Files>, dynamic: &Settings) -> Plan {
    let mut plan = Plan::default();
    let wanted: Vec<Settings> = brokers.values().map(|files| files.wanted.clone()).collect();
    let changed: BTreeSet<&String> = brokers.values().flat_map(Files::changed).collect();
    for key in changed.union(&dynamic.keys().collect()).copied() {
        match dynamic_value(&wanted, key).filter(|_| is_live(key)) {
            Some(value) if changed.contains(key) || dynamic.get(key) != Some(&value) => {
                plan.set.insert(key.clone(), value);
            }
            None if dynamic.contains_key(key) => plan.unset.push(key.clone()),
            _ => {}
        }
    }

    for (id, files) in brokers {
        for key in files.changed().into_iter().filter(|key| !plan.set.contains_key(*key)) {
            plan.restarts.entry(*id).or_default().push(key.clone());
        }
    }
    plan
}

pub async fn run(deployment: &mut Deployment) -> anyhow::Result<()> {
    let mut brokers = BTreeMap::new();
    for id in deployment.wanted.broker_ids() {
        let current = broker::read_settings(&deployment.folder, id)?;
        brokers.insert(id, Files { current, wanted: deployment.broker_settings(id)? });
    }
    let plan = plan(&brokers, &deployment.record.applied.dynamic);

    if !plan.set.is_empty() {
        let names = Vec::from_iter(plan.set.keys().cloned()).join(", ");
        let changes = plan.set.iter().map(|(key, value)| (key.clone(), Some(value.clone()))).collect();
        deployment
            .client()?
            .alter_configs(&ConfigResource::AllBrokers, &changes)
            .await
            .with_context(|| format!("cannot set {names}"))?;
        deployment.record.applied.dynamic.extend(plan.set);
        deployment.save()?;
        output::progress(format_args!("changed without a restart: {names}"));
    }

    let mut ordered = Vec::from_iter(&brokers);
    if !plan.restarts.is_empty() {
        brokers::wait_until_in_sync(&deployment.folder).await?;
        let quorum = deployment.client()?.quorum().await?;
        let voters: Vec<BrokerId> = quorum.voters().map(|voter| voter.id).collect();
        ordered.sort_by_key(|(id, _)| restart_order(**id, Some(quorum.leader), &voters));
    }

    for (id, files) in ordered {
        match plan.restarts.get(id) {
            Some(keys) => {
                output::progress(format_args!("restarting broker {id} for {}", keys.join(", ")));
                restart(&mut deployment.folder, *id, files).await?;
                brokers::wait_until_in_sync(&deployment.folder).await?;
            }
            None if files.current == files.wanted => {}
            None => broker::write_settings(&deployment.folder, *id, &files.wanted)?,
        }
    }

    if !plan.unset.is_empty() {
        let changes = plan.unset.iter().map(|key| (key.clone(), None)).collect();
        deployment.client()?.alter_configs(&ConfigResource::AllBrokers, &changes).await?;
        deployment.record.applied.dynamic.retain(|key, _| !plan.unset.contains(key));
        deployment.save()?;
    }
    Ok(())
}

/// A broker that does not start with the new settings gets its old ones back.
async fn restart(folder: &mut Folder, id: BrokerId, files: &Files) -> anyhow::Result<()> {
    let Err(error) = restart_with(folder, id, &files.wanted).await else { return Ok(()) };
    if folder.stopped().iter().any(|other| *other != id) {
        return Err(error); // the settings are not the cause
    }

    restart_with(folder, id, &files.current)
        .await
        .with_context(|| format!("{error:#}; with its old settings"))?;
    Err(error.context(format!("broker {id} runs with its old settings again")))
}

async fn restart_with(folder: &mut Folder, id: BrokerId, settings: &Settings) -> anyhow::Result<()> {
    stop_brokers(folder, Some(id))?;
    broker::write_settings(folder, id, settings)?;
    let mut broker = Broker::spawn(folder, id)?;
    brokers::unless_one_exits(folder, broker.wait_until_ready()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An empty value is a setting that is not set.
    fn check(
        key: &str,
        current: &str,
        wanted: [&str; 2],
        dynamic: &str,
        expected: (Option<&str>, usize, usize),
    ) {
        let settings =
            |value: &str| Settings::from_iter((!value.is_empty()).then(|| (key.into(), value.into())));
        let files = wanted.map(|wanted| Files { current: settings(current), wanted: settings(wanted) });
        let plan = plan(&(0..).map(BrokerId).zip(files).collect(), &settings(dynamic));
        let actual = (plan.set.get(key).map(String::as_str), plan.restarts.len(), plan.unset.len());
        assert_eq!(actual, expected, "{plan:?}");
    }

    #[test]
    fn brokers_restart_only_if_no_dynamic_setting_has_the_effect() {
        check("log.retention.ms", "1", ["1", "1"], "", (None, 0, 0));
        check("log.retention.ms", "1", ["2", "2"], "", (Some("2"), 0, 0));
        check("log.retention.ms", "1", ["1", "2"], "", (None, 1, 0));
        check("log.retention.bytes", "1", ["", ""], "", (Some("-1"), 0, 0));
        check("auto.create.topics.enable", "true", ["false", "false"], "", (None, 2, 0));
        check(QUORUM_SERVERS, "a:1", ["a:1,b:1", "a:1,b:1"], "", (None, 0, 0));
    }

    #[test]
    fn an_earlier_dynamic_setting_follows_the_cluster() {
        check("log.retention.ms", "1", ["1", "1"], "1", (None, 0, 0));
        check("log.retention.ms", "1", ["", ""], "1", (None, 2, 1));
        // The cluster has started with another file.
        check("log.retention.ms", "2", ["2", "2"], "1", (Some("2"), 0, 0));
        check("log.retention.ms", "", ["", ""], "1", (None, 0, 1));
    }
}

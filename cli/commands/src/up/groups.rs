//! Gives groups the settings of their ConsumerGroups, as the operator does.

use super::manifest::Manifest;
use crate::output;
use anyhow::{Context, ensure};
use klamm_plan::{
    group::{Claims, MAX_LAG, Settings, changes, group_id},
    tenancy::Tenancy,
};
use klamm_sdk::{Cluster, ConfigResource};
use klamm_types::Str;
use std::collections::BTreeMap;

/// By group, the names of the settings that its ConsumerGroup has set.
pub type Recorded = BTreeMap<String, Vec<String>>;

/// Returns the settings by group. It finds the errors that need no broker.
pub fn validate(manifest: &Manifest) -> anyhow::Result<BTreeMap<String, Settings>> {
    let tenancy = Tenancy::new(&manifest.cluster.spec);
    let claims = Claims::new(manifest.has_cluster.then_some(&tenancy), &Vec::from_iter(&manifest.groups));

    let mut wanted = BTreeMap::new();
    for group in &manifest.groups {
        let name = group.metadata.name.as_deref().unwrap_or_default();
        let of = &group.spec.cluster_ref.name;
        let own = manifest.name();
        ensure!(of == own, "ConsumerGroup {name}: spec.clusterRef.name is {of}, but the Cluster is {own}");

        let settings = claims.settings(group).with_context(|| format!("ConsumerGroup {name}"))?;
        wanted.insert(group_id(group).to_owned(), settings);
    }
    Ok(wanted)
}

/// A file with the Cluster replaces all earlier files, so the groups that it lacks lose their limits.
pub async fn apply(client: &Cluster, manifest: &Manifest, recorded: &mut Recorded) -> anyhow::Result<()> {
    let wanted = validate(manifest)?;

    for (id, settings) in &wanted {
        let keys = recorded.entry(id.clone()).or_default();
        configure(client, id, settings, keys).await?;
        *keys = settings.keys().cloned().collect();
    }

    let limit = [MAX_LAG.to_owned()];
    for (id, keys) in recorded.iter_mut() {
        if manifest.has_cluster && !wanted.contains_key(id) && keys.contains(&limit[0]) {
            configure(client, id, &Settings::new(), &limit).await?;
            keys.retain(|key| key != MAX_LAG);
        }
    }
    Ok(())
}

async fn configure(
    client: &Cluster,
    id: &str,
    wanted: &Settings,
    set_before: &[String],
) -> anyhow::Result<()> {
    let group = Str::from(id);
    let needed = changes(wanted, set_before, &client.group_settings(&group).await?);

    if !needed.is_empty() {
        client.alter_configs(&ConfigResource::Group(group), &needed).await?;
        output::progress(output::escape(&format!("settings of group {id} changed")));
    }
    Ok(())
}

//! Files that are applied only in part, because their call has failed or was interrupted.

use super::{deployment::Deployment, record::Applied, retention};
use crate::output;

/// Saves the record. It comes before the first change.
pub fn begin(deployment: &mut Deployment) -> anyhow::Result<()> {
    let manifest = &deployment.wanted.manifest;
    if deployment.wanted.is_new {
        *deployment.record.applied.unfinished.entry(manifest.title()).or_default() |= manifest.has_cluster;
    }
    deployment.save()
}

/// Records that the Cluster, the Topics and the Schemas of this call are applied.
pub async fn finish(deployment: &mut Deployment) -> anyhow::Result<()> {
    let manifest = &deployment.wanted.manifest;
    let mut left = deployment.record.applied.unfinished.clone();
    if deployment.wanted.is_new {
        // A file with the Cluster replaces all others. One without it replaces only itself.
        left.retain(|title, had_cluster| {
            !manifest.has_cluster && (*had_cluster || *title != manifest.title())
        });
    }

    if !left.values().any(|had_cluster| *had_cluster) {
        retention::resume(deployment).await?;
    }
    deployment.record.applied.unfinished = left;
    deployment.save()
}

/// Prints the unfinished files, and what stays in effect.
pub fn report(applied: &Applied) {
    if applied.unfinished.is_empty() {
        return;
    }
    for title in applied.unfinished.keys() {
        output::progress(format_args!(
            "warning: {title} is applied only in part, and its changes so far stay; `klamm up -f` with a correct \
             file finishes it"
        ));
    }

    for (name, value) in applied.dynamic.iter().filter(|(name, _)| !applied.suspended.contains_key(*name)) {
        output::progress(format_args!("warning: {name}={value} stays in effect"));
    }
    for name in applied.suspended.keys() {
        output::progress(format_args!(
            "warning: until then, the Cluster's {name} is suspended and deletes no records"
        ));
    }
}

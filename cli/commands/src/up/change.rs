//! `klamm up` for a running cluster: starts what it has lost, and applies a changed file.

use super::{
    Arguments, admin_settings, brokers, bucket, connect, deployment::Deployment, growth, manifest::Manifest,
    ports, ready::Style, record::Record, registry::Registry, retention, rollout, sample, schemas,
    settings::Access, topics, unfinished, wanted::Wanted,
};
use crate::local::{Folder, down_command, stop_companions};
use anyhow::{Context, ensure};

const REFUSED: &str = "nothing was applied";

/// The caller has the lock of the folder.
pub async fn run(arguments: &Arguments, file: Option<Manifest>, mut folder: Folder) -> anyhow::Result<()> {
    folder.path = klamm_world::real::platform::canonical(&folder.path)?;
    let record = Record::read(&folder.path)?.with_context(|| {
        let down = down_command(&arguments.data.path);
        format!(
            "the cluster is already running, but the record of its options is missing; stop it with `{down}`"
        )
    })?;
    let mut deployment = prepare(arguments, file, folder, record).context(REFUSED)?;

    if !deployment.record.applied.unfinished.is_empty() {
        // That call may have left a broker with settings with which it cannot start.
        deployment.folder.stopped().into_iter().try_for_each(|id| brokers::configure(&deployment, id))?;
    }
    brokers::revive(&mut deployment.folder, arguments.output).await?; // the checks need their answers
    check(&deployment).await.context(REFUSED)?;

    if let Some(security) = &deployment.access.security
        && security.create_admin(&admin_settings(&deployment.folder)?).await?
    {
        deployment.access.write_client_settings()?;
    }
    apply(&mut deployment).await.inspect_err(|_| unfinished::report(&deployment.record.applied))?;
    let served = deployment.serve(Style::new(arguments.output, true)).await?;
    bucket::Watch::start(&deployment.wanted.manifest.cluster.spec, &deployment.folder).await;
    let counts = deployment.wanted.is_new || arguments.detach || served.has_failed_connectors();
    if counts { served.into_result().map(drop) } else { Ok(()) }
}

async fn apply(deployment: &mut Deployment) -> anyhow::Result<()> {
    let had_bucket = bucket::is_remembered(&deployment.folder);
    let has_new_source = deployment.wanted.source.is_changed(&deployment.folder);
    deployment.begin()?;
    let has_new_bucket = !had_bucket && bucket::is_remembered(&deployment.folder);

    let is_growing = deployment.wanted.broker_ids().len() > deployment.folder.running().len();
    if is_growing {
        add_brokers(deployment).await?;
    }

    let wanted = &deployment.wanted;
    let needs_rollout =
        wanted.is_new || wanted.overrides.changes_settings || is_growing || has_new_bucket || has_new_source;
    if needs_rollout {
        retention::suspend(deployment).await?;
    }
    growth::complete(deployment).await?;
    if needs_rollout {
        rollout::run(deployment).await?;
    }
    deployment.apply_resources().await
}

/// Makes the checks that need no broker.
fn prepare(
    arguments: &Arguments,
    file: Option<Manifest>,
    folder: Folder,
    mut record: Record,
) -> anyhow::Result<Deployment> {
    let wanted = Wanted::while_running(arguments, file, &folder, &mut record)?;
    ensure!(
        folder.path.ends_with(wanted.manifest.name()),
        "the first start of {} was interrupted; -f must name its file",
        folder.path.display()
    );
    folder.check_keeps_brokers(&wanted.node_roles())?;

    let options = &record.options;
    ports::check_free(&wanted.cluster, &options.addresses, Some(&folder))?;
    let registry = Registry::of_running(&folder, options, &wanted.cluster)?;
    let access = Access::open(&folder, options, registry)?;

    let deployment = Deployment { wanted, record, folder, access, defers_spare: false };
    deployment.wanted.overrides.check_settings(&deployment)?;
    Ok(deployment)
}

async fn check(deployment: &Deployment) -> anyhow::Result<()> {
    let client = deployment.client()?;
    deployment.wanted.overrides.check_topics(&client).await?;
    if !deployment.wanted.is_new {
        return Ok(());
    }

    let manifest = &deployment.wanted.manifest;
    topics::check_changes(&client, &manifest.topics).await?;
    schemas::check_changes(&client, &manifest.schemas).await?;
    connect::check(deployment).await
}

async fn add_brokers(deployment: &mut Deployment) -> anyhow::Result<()> {
    let nodes = deployment.wanted.node_roles();
    deployment.folder = Folder::open(&klamm_world::real::world(), &deployment.folder.path, &nodes)?;
    brokers::wait_until_ready(&mut brokers::start_missing(deployment).await?).await?;

    // Brokers are never removed, so later calls need the Cluster that has them even if this call fails.
    deployment.record.applied.cluster_file = deployment.wanted.manifest.cluster_text.clone();
    deployment.save()?;

    deployment.access.write_client_settings()?;
    stop_companions(&deployment.folder, Some(sample::COMPANION)).map(drop) // it returns with all addresses
}

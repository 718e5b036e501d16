//! Reconciles the pools of Connect workers and their Connectors.

pub(crate) mod connector;
pub(crate) mod metrics;
pub(crate) mod objects;
pub(crate) mod pool;
pub(crate) mod rest;
mod restored;
mod steps;
pub(crate) mod tables;
pub(crate) mod tenant;
pub(crate) mod workers;

use crate::{caches::Caches, context::Context, error::Error, observe};
use klamm_operator_api::Connector;
use klamm_plan::{
    cluster::Names,
    connect::{PoolNames, Secrets, secret_names},
};
use std::{sync::Arc, time::Duration};

/// Requeue time while another operator reconciles the Cluster.
pub(crate) const NOT_IN_CHARGE: Duration = Duration::from_secs(15);

pub(crate) fn cluster_of(connector: &Connector) -> Names {
    PoolNames::of_connector(connector).cluster
}

fn connectors_of(caches: &Caches, names: &PoolNames) -> Vec<Connector> {
    let all = caches.connectors.store().state_filter(|one| PoolNames::of_connector(one) == *names);
    all.into_iter().map(Arc::unwrap_or_clone).collect()
}

/// Reads only in the namespace of the pool, which is that of its Connectors.
async fn read_secrets(
    context: &Context,
    names: &PoolNames,
    connectors: &[Connector],
) -> Result<Secrets, Error> {
    let mut secrets = Secrets::new();
    for name in secret_names(names, connectors) {
        let secret = observe::secrets::watched(context, &names.home().namespace, &name).await?;
        secrets.extend(secret.map(|secret| (name, secret)));
    }
    Ok(secrets)
}

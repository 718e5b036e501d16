//! The workers of Kafka Connect whose connectors count for the health.

use crate::{
    connect::{withheld_login, worker_login},
    local::{DATA_VARIABLE, DEFAULT_DATA},
    up::{Expected, WorkerAddress, token_for, workers_of},
};
use anyhow::Context;
use clap::Args;
use klamm_advice::State;
use klamm_connect_client::Client;
use klamm_console::{OPTIONAL_CONNECT_MAX, Worker};
use klamm_observer::Rights;
use klamm_sdk::Cluster;
use std::path::PathBuf;

#[derive(Args)]
pub struct Workers {
    /// URL of a worker of Kafka Connect whose connectors count for the health; can be repeated [default: the workers of
    /// `klamm up`]
    #[arg(long, env = "KLAMM_CONNECT", value_name = "URL", hide_env_values = true, global = true)]
    connect: Vec<String>,
    /// Like --connect, but it is not an error if no worker runs there
    #[arg(long, env = "KLAMM_CONNECT_IF_UP", value_name = "URL", hide_env_values = true, global = true)]
    connect_if_up: Vec<String>,
    /// Data directory of `klamm up`, in which its workers are looked up
    #[arg(long, env = DATA_VARIABLE, default_value = DEFAULT_DATA, value_name = "DIR", global = true)]
    data: PathBuf,
}

impl Workers {
    /// Those of `klamm up` in this data directory.
    pub fn local(data: PathBuf) -> Self {
        Self { connect: Vec::new(), connect_if_up: Vec::new(), data }
    }

    /// Adds the connectors to `state`.
    pub async fn observe(&self, cluster: &Cluster, state: &mut State) -> anyhow::Result<()> {
        let named = self.connect.iter().map(|url| url.trim()).filter(|url| !url.is_empty());
        let mut addresses: Vec<_> =
            named.map(|url| WorkerAddress { url: url.to_owned(), is_expected: true }).collect();
        let mut expected = Expected::default();
        if let Some(id) = state.cluster_id.as_ref().filter(|_| addresses.is_empty()) {
            match workers_of(&self.data, id) {
                Ok(local) => (addresses, expected) = local,
                Err(error) => state.connect.hidden = Some(format!("the workers are not known: {error:#}")),
            }
        }

        let optional = self.connect_if_up.iter().map(|url| url.trim()).filter(|url| !url.is_empty());
        addresses.extend(optional.map(|url| WorkerAddress { url: url.to_owned(), is_expected: false }));

        // A secured worker would record a denial. An open one answers without the login.
        let mut login = cluster.login().cloned().map(worker_login);
        if login.is_some() && !addresses.is_empty() && !Rights::on_cluster(cluster).await.may_describe() {
            login = Some(withheld_login("the user needs the permission Describe on the cluster".to_owned()));
        }

        let mut workers = Vec::new();
        for WorkerAddress { url, is_expected } in addresses {
            let url = if url.contains("://") { url } else { format!("http://{url}") };
            let client = Client::at_within(&url, (!is_expected).then_some(OPTIONAL_CONNECT_MAX));
            let client =
                client.context("--connect")?.with_login(login.clone()).with_credentials(token_for(&url));
            // The worker decides who may read its errors.
            workers.push(Worker { client, is_expected, shows_details: true });
        }
        Worker::observe_all(&workers, klamm_observer::patience(cluster), &mut state.connect).await;
        expected.add_missing(&mut state.connect);
        Ok(())
    }
}

//! The workers that a command of `klamm connect` asks.

use super::{client, login::complete_url};
use crate::{
    connection::Connection,
    local::DataFolder,
    output::{self, Format},
    up::{WorkerAddress, workers_in},
};
use anyhow::bail;
use clap::Args;
use futures::future::join_all;
use klamm_connect_client::{Client, Connector, Error, Expand};
use std::collections::BTreeMap;

#[derive(Args)]
pub struct Query {
    /// REST address of the worker [default: the workers of `klamm up`, and http://localhost:8083]
    #[arg(long, env = "KLAMM_CONNECT", value_name = "URL")]
    url: Option<String>,
    #[command(flatten)]
    data: DataFolder,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table)]
    pub output: Format,
    #[command(flatten)]
    pub connection: Connection,
}

pub struct Worker {
    pub url: String,
    pub client: Client,
    pub connectors: BTreeMap<String, Connector>,
}

impl Query {
    /// Returns the workers that answer, and the errors of the others that should.
    pub async fn workers(&self, expand: Expand) -> anyhow::Result<(Vec<Worker>, Vec<anyhow::Error>)> {
        let addresses = match self.url.as_deref().map(str::trim).filter(|url| !url.is_empty()) {
            Some(url) => vec![WorkerAddress { url: url.to_owned(), is_expected: true }],
            None => workers_in(&self.data.path)?,
        };
        let answers = join_all(addresses.iter().map(|address| self.ask(&address.url, expand))).await;

        let mut workers = Vec::new();
        let mut errors = Vec::new();
        for (address, answer) in addresses.iter().zip(answers) {
            match answer {
                Ok(worker) => workers.push(worker),
                Err(error) if address.is_expected => errors.push(error),
                Err(_) => {}
            }
        }

        if workers.is_empty() && !errors.is_empty() {
            return Err(errors.remove(0));
        }
        Ok((workers, errors))
    }

    async fn ask(&self, url: &str, expand: Expand) -> anyhow::Result<Worker> {
        let client = client(url, &self.connection)?;
        match client.list(expand).await {
            Ok(connectors) => Ok(Worker { url: complete_url(url), client, connectors }),
            Err(
                error @ (Error::Foreign { .. } | Error::Login(_) | Error::Refused { status: 401 | 403 | 503, .. }),
            ) => Err(error.into()),
            Err(error) => Err(anyhow::Error::new(error).context(
                "no worker answers; `klamm up` or `klamm connect WORKER.properties CONNECTOR.properties` starts one",
            )),
        }
    }

    /// Returns the worker that has this connector.
    pub async fn worker_of(&self, name: &str) -> anyhow::Result<Worker> {
        let (mut workers, mut errors) = self.workers(Expand::Info).await?;
        workers.retain(|worker| worker.connectors.contains_key(name));

        let name = output::escape(name);
        match workers.as_slice() {
            [] if !errors.is_empty() => Err(errors.remove(0)),
            [] => bail!("there is no connector {name}; `klamm connect list` shows all connectors"),
            [_] => Ok(workers.remove(0)),
            [one, other, ..] => {
                bail!(
                    "the workers at {} and {} both have a connector {name}; --url names one",
                    one.url,
                    other.url
                )
            }
        }
    }
}

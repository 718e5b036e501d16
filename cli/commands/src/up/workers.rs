//! The workers of Kafka Connect that belong to a local cluster, for the commands that ask them.

use super::{
    connect::{DEFAULT_PORT, Expected},
    console,
    record::Record,
    security::Security,
};
use crate::local::{Companion, Folder, running_clusters};
use klamm_connect_client::Credentials;
use std::path::Path;

pub struct WorkerAddress {
    pub url: String,
    /// False if it is no fault that no worker runs there.
    pub is_expected: bool,
}

/// Returns the workers of the cluster with this id, and the connectors that they should have. The cluster is in the
/// folder `data`, or is one of this user's running ones.
pub fn workers_of(data: &Path, cluster_id: &str) -> anyhow::Result<(Vec<WorkerAddress>, Expected)> {
    let paths = std::fs::read_dir(data).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut folders = paths.filter_map(|path| Folder::read(&path).ok()?).chain(running_clusters());
    let Some(Folder { path, .. }) = folders.find(|folder| folder.state.cluster_id == cluster_id) else {
        return Ok(Default::default());
    };
    let Some(record) = Record::read(&path)? else { return Ok(Default::default()) };

    let mut workers = addresses(&path, &record);
    // The console then looks for a worker that somebody has started by hand, and all views must agree.
    if (workers.is_empty() || has_only_spare(&record)) && Companion::find(&path, console::COMPANION).is_some()
    {
        workers.push(WorkerAddress { url: console::DEFAULT_CONNECT.to_owned(), is_expected: false });
    }
    Ok((workers, record.applied.expected))
}

/// Returns the workers of the clusters that run in the folder `data`, and the one that somebody may have started by
/// hand.
pub fn workers_in(data: &Path) -> anyhow::Result<Vec<WorkerAddress>> {
    let mut workers = Vec::new();
    for folder in Folder::all_in(data)?.into_iter().filter(Folder::is_up) {
        workers.extend(Record::read(&folder.path)?.iter().flat_map(|record| addresses(&folder.path, record)));
    }

    if workers.iter().all(|worker| worker.url.replace("127.0.0.1", "localhost") != console::DEFAULT_CONNECT) {
        workers.push(WorkerAddress {
            url: console::DEFAULT_CONNECT.to_owned(),
            is_expected: workers.is_empty(),
        });
    }
    Ok(workers)
}

fn addresses(path: &Path, record: &Record) -> Vec<WorkerAddress> {
    // A worker that has crashed still has its file, and one that was stopped on purpose has none.
    let companions = Companion::running(path).into_iter().chain(Companion::ended(path));
    let processes = companions.filter_map(|one| record.applied.connect.get(&one.name)?.process.as_ref());
    let mut urls: Vec<_> = processes.map(|process| format!("http://127.0.0.1:{}", process.port)).collect();
    urls.extend(record.options.connect.url().map(str::to_owned));
    if urls.is_empty() {
        urls.extend(record.origin.connect.clone().filter(|url| !url.trim().is_empty()));
    }

    urls.into_iter().map(|url| WorkerAddress { url, is_expected: true }).collect()
}

/// Returns the token if `url` is a worker of one of this user's running clusters without logins. Only Linux tells a
/// worker the account of its caller.
pub fn token_for(url: &str) -> Option<Credentials> {
    let url: http::Uri = url.parse().ok()?;
    let port = url.port_u16().filter(|_| matches!(url.host(), Some("localhost" | "127.0.0.1" | "[::1]")))?;

    let has_worker = |folder: &Folder| {
        let record = Record::read(&folder.path).ok().flatten().filter(|record| !record.options.secure);
        record.iter().flat_map(|record| &record.applied.connect).any(|(name, worker)| {
            worker.process.as_ref().is_some_and(|one| one.port == port)
                && Companion::find(&folder.path, name).is_some()
        })
    };
    Security::worker_token(&running_clusters().find(has_worker)?.path).ok()
}

/// True if no file or option asks for a worker, and the default port is left to one that somebody starts by hand.
pub(super) fn has_only_spare(record: &Record) -> bool {
    let is_named = record.options.connect.url().is_some() || record.origin.connect.is_some();
    !is_named
        && record.applied.connect.values().all(|worker| {
            worker.connectors.is_empty() && worker.process.as_ref().is_none_or(|one| one.port != DEFAULT_PORT)
        })
}

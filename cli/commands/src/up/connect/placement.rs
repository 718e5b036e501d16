//! The worker of each connector, and its move to the other one (docs/internals/local-clusters.md).
//!
//! The rules are the operator's, for a Cluster with both pools:
//!
//! 1. `spec.worker` decides.
//! 2. A connector that Java's worker has stays there.
//! 3. Any other one goes to the native worker, unless that lacks something that it needs.

use super::{
    EXTERNAL, JAVA, NATIVE,
    definition::Entry,
    offsets, spare,
    worker::{self, Place, Process, Worker},
};
use crate::{
    connect::{needs_java, pending_build},
    output,
    up::deployment::Deployment,
};
use klamm_operator_api::WorkerKind;

/// The entries of each worker.
#[derive(Default)]
pub struct Placement {
    native: Vec<Entry>,
    java: Vec<Entry>,
}

impl Placement {
    pub async fn new(deployment: &Deployment, entries: Vec<Entry>) -> anyhow::Result<Self> {
        if deployment.record.options.connect.url().is_some() {
            return Ok(Self { native: entries, java: Vec::new() });
        }
        await_build(deployment, &entries).await?;

        let is_open = |entry: &&Entry| known_kind(deployment, entry).is_none();
        let open: Vec<&Entry> = entries.iter().filter(is_open).collect();
        // One check answers for most manifests.
        let are_all_native = open.is_empty() || !lacks_any(deployment, NATIVE, open).await?;
        let with_java_offsets = offsets::connectors(deployment, JAVA)?;

        let mut placement = Self::default();
        for entry in entries {
            let is_java = match known_kind(deployment, &entry) {
                Some(kind) => kind == WorkerKind::Java,
                None if with_java_offsets.contains(&entry.name) => {
                    lacks_any(deployment, JAVA, vec![&entry]).await?
                }
                None => !are_all_native && lacks_any(deployment, NATIVE, vec![&entry]).await?,
            };
            if is_java { placement.java.push(entry) } else { placement.native.push(entry) }
        }
        Ok(placement)
    }

    /// Takes each connector away from the worker that it leaves, with its offsets. That one never runs it again.
    pub async fn make_moves(&self, deployment: &mut Deployment) -> anyhow::Result<()> {
        if deployment.record.options.connect.url().is_some() {
            return Ok(());
        }

        for (entries, from, to) in [(&self.native, JAVA, NATIVE), (&self.java, NATIVE, JAVA)] {
            if entries.is_empty() {
                continue;
            }
            let mut left = offsets::connectors(deployment, from)?;
            let applied = deployment.record.applied.connect.get(from);
            left.extend(
                applied.iter().flat_map(|one| one.connectors.keys().chain(one.carried.keys()).cloned()),
            );

            for entry in entries.iter().filter(|entry| left.contains(&entry.name)) {
                for name in [from, to] {
                    worker::stop(deployment, name, &format!("because {} changes its worker", entry.title))
                        .await?;
                }
                offsets::transfer(deployment, &entry.name, from, to)?;

                let applied = deployment.record.applied.connect.entry(from.to_owned()).or_default();
                applied.connectors.remove(&entry.name);
                applied.carried.remove(&entry.name);
                deployment.save()?;
            }
        }
        Ok(())
    }

    /// Returns the workers that have something to do. The first has the port of `--connect-port`, and the other the
    /// next one. Java's is the first only while the native one has no Connector.
    pub async fn workers(self, deployment: &Deployment) -> anyhow::Result<Vec<Worker>> {
        let options = &deployment.record.options.connect;
        if let Some(url) = options.url() {
            let applied = deployment.record.applied.connect.get(EXTERNAL);
            let is_needed = !self.native.is_empty() || applied.is_some_and(|one| !one.connectors.is_empty());
            let worker = Worker { name: EXTERNAL, place: Place::Url(url.into()), entries: self.native };
            return Ok(Vec::from_iter(is_needed.then_some(worker)));
        }

        let first = options.connect_port;
        let next = first.checked_add(1).unwrap_or(first - 1);
        let has_java = !self.java.is_empty() || !worker::is_empty(deployment, JAVA).await;
        let is_java_first = has_java && self.native.iter().all(|entry| entry.is_table);

        let is_spare = spare::is_wanted(deployment) && has_native_program();
        let has_native = !self.native.is_empty()
            || (!has_java && (is_spare || Process::running(deployment, NATIVE).is_some()))
            || !worker::is_empty(deployment, NATIVE).await;

        let mut workers = Vec::new();
        if has_native {
            let port = match (is_java_first, self.native.is_empty()) {
                (true, _) => next,
                (false, true) => spare::port(deployment)?,
                (false, false) => first,
            };
            let place = Place::Own(Process::new(deployment, WorkerKind::Native, port, &self.native)?);
            workers.push(Worker { name: NATIVE, place, entries: self.native });
        }
        if has_java {
            let port = if is_java_first { first } else { next };
            let place = Place::Own(Process::new(deployment, WorkerKind::Java, port, &self.java)?);
            workers
                .insert(if is_java_first { 0 } else { 1 }, Worker { name: JAVA, place, entries: self.java });
        }
        Ok(workers)
    }
}

async fn await_build(deployment: &Deployment, entries: &[Entry]) -> anyhow::Result<()> {
    if !entries.is_empty() || deployment.record.applied.connect.values().any(|one| !one.carried.is_empty()) {
        pending_build::wait().await?;
    } else if spare::is_wanted(deployment)
        && let Err(error) = pending_build::wait().await
    {
        output::progress(error);
    }
    Ok(())
}

/// Returns `None` if only the native worker's check can tell.
fn known_kind(deployment: &Deployment, entry: &Entry) -> Option<WorkerKind> {
    if entry.is_table {
        return Some(WorkerKind::Native);
    }

    let on_java = deployment.record.applied.connect.get(JAVA).and_then(|one| one.connectors.get(&entry.name));
    let stays = on_java.is_some_and(|last| last.class() == entry.definition.class());
    entry.worker.or((stays || !has_native_program()).then_some(WorkerKind::Java))
}

/// Returns true if one of the entries needs Java. So does one whose last offset Debezium has written into the file of
/// the worker `offsets_of`.
async fn lacks_any(deployment: &Deployment, offsets_of: &str, entries: Vec<&Entry>) -> anyhow::Result<bool> {
    let port = deployment.record.options.connect.connect_port;
    let process =
        Process::new(deployment, WorkerKind::Native, port, &[])?.with_offsets_of(deployment, offsets_of);

    Ok(needs_java(&process.draft(deployment, entries)?).await)
}

fn has_native_program() -> bool {
    let beside = klamm_world::real::platform::program_beside("klamm-worker");
    let name = beside.file_name().unwrap_or_default();
    let path = std::env::var_os("PATH").unwrap_or_default();
    beside.exists() || std::env::split_paths(&path).any(|folder| folder.join(name).exists())
}

//! Opens the data of release f4136dd8. There the worker `connect` was Java's if one Connector needed that, and the
//! tables then had a native worker named `tables`.

use super::{JAVA, NATIVE, definition::Entry, offsets, worker};
use crate::{connect::has_plugin, up::deployment::Deployment};
use klamm_operator_api::WorkerKind;

const TABLES: &str = "tables";

/// The record changes last, so the next call repeats an interrupted upgrade.
pub async fn run(deployment: &mut Deployment, entries: &[Entry]) -> anyhow::Result<()> {
    let workers = &deployment.record.applied.connect;
    let last = workers.get(NATIVE).and_then(|worker| worker.process.clone());
    let java = last.clone().filter(|process| process.kind == WorkerKind::Java);
    if java.is_none() && !workers.contains_key(TABLES) {
        return Ok(());
    }

    // The tables returned to a native `connect` when their own worker had stopped.
    let had_tables =
        java.is_some() || last.is_none() || worker::Process::running(deployment, TABLES).is_some();
    worker::note_crash(deployment, TABLES);
    for name in [TABLES, NATIVE] {
        worker::stop(deployment, name, "because this version places each connector by itself").await?;
    }
    worker::recover(deployment, TABLES, entries)?;
    if had_tables {
        offsets::merge(deployment, TABLES, NATIVE)?;
    }

    let mut workers = deployment.record.applied.connect.clone();
    let tables = workers.remove(TABLES).unwrap_or_default();
    let mut native = workers.remove(NATIVE).unwrap_or_default();
    if let Some(process) = java {
        // A connector with a plug-in of the user has run with it, and stays. All others are placed as new ones are.
        let stays = |class: &str| has_plugin(&process.settings, class);
        let on_java = worker::Applied {
            process: None,
            connectors: native.connectors.extract_if(.., |_, one| stays(one.class())).collect(),
            carried: native.carried.extract_if(.., |_, one| stays(one.class())).collect(),
        };
        on_java.carried.keys().try_for_each(|name| offsets::transfer(deployment, name, NATIVE, JAVA))?;

        native.process = None;
        workers.insert(JAVA.to_owned(), on_java);
    }

    native.connectors.extend(tables.connectors.into_iter().filter(|_| had_tables));
    native.carried.extend(tables.carried);
    workers.insert(NATIVE.to_owned(), native);
    deployment.record.applied.connect = workers;
    deployment.save()
}

//! Converts the responses of workers into the input of plans.

use klamm_connect_client::{self as client, Info, State, Status, Table};
use klamm_operator_api::{ResyncStatus, RunState};
use klamm_plan::{
    connector::{Assignment, Instance, Validation},
    table::Figures,
};

/// `info` lists the tasks that exist. `status` lacks new ones, and still has removed ones until they have ended.
pub fn instance(info: &Info, status: &Status) -> Instance {
    let configured = info.tasks.iter().map(|id| (id.task, Assignment::default()));
    let reported = status.tasks.iter().map(|task| (task.id, assignment(task)));
    let mut tasks: std::collections::BTreeMap<i32, Assignment> = configured.collect();
    for (id, task) in reported {
        if tasks.contains_key(&id) || task.state != RunState::Unassigned {
            tasks.insert(id, task);
        }
    }
    Instance {
        settings: info.config.clone(),
        connector: assignment(&status.connector),
        tasks,
        losses: status.losses().cloned().collect(),
        resync: status
            .resync
            .clone()
            .map(|one| ResyncStatus { observed: one.annotation, tables: one.progress }),
    }
}

fn assignment(status: &State) -> Assignment {
    let state = match status.state.as_str() {
        "RUNNING" => RunState::Running,
        "PAUSED" => RunState::Paused,
        "STOPPED" => RunState::Stopped,
        "FAILED" => RunState::Failed,
        "RESTARTING" => RunState::Restarting,
        _ => RunState::Unassigned,
    };
    let worker = status.worker_id.as_deref().and_then(worker_address);
    Assignment { state, worker, trace: status.error().map(str::to_owned) }
}

/// Connect joins host and port with a colon, whether or not an IPv6 host has brackets.
fn worker_address(id: &str) -> Option<std::net::SocketAddr> {
    let (host, port) = id.rsplit_once(':')?;
    Some(std::net::SocketAddr::new(host.trim_matches(['[', ']']).parse().ok()?, port.parse().ok()?))
}

pub fn validation(response: client::Validation) -> Validation {
    let mut validation = Validation::default();
    for setting in response.configs {
        if let Some(name) = setting.name() {
            validation.0.entry(name.to_owned()).or_default().extend(setting.value.errors);
        }
    }
    validation
}

pub fn figures(table: Table) -> Figures {
    let Table { location, rows, bad_records, lag_seconds, notices, .. } = table;
    Figures { location, rows, bad_records, lag_seconds, notices }
}

#[cfg(test)]
mod tests {
    #[test]
    fn workers_have_addresses_of_both_families() {
        for (id, expected) in [
            ("192.0.2.1:8083", "192.0.2.1:8083"),
            ("[fd00:0:0:0:0:0:0:1]:8083", "[fd00::1]:8083"),
            ("fd00:0:0:0:0:0:0:1:8083", "[fd00::1]:8083"),
        ] {
            assert_eq!(super::worker_address(id).unwrap().to_string(), expected);
        }
    }
}

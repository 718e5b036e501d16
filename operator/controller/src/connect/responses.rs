//! Converts the responses of workers into the input of plans.

use klamm_operator_api::RunState;
use klamm_plan::{
    connect::Settings,
    connector::{Assignment, Instance, Validation},
};
use serde_json::Value;

pub(super) fn elements(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub(super) fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

pub(super) fn settings(config: &Value) -> Settings {
    let all = config.as_object().into_iter().flatten();
    all.map(|(key, value)| (key.clone(), text(value).unwrap_or_default())).collect()
}

/// `info` lists the tasks that exist. `status` lacks new ones, and still has removed ones until they have ended.
pub(super) fn instance(info: &Value, status: &Value) -> Instance {
    let id = |id: &Value| i32::try_from(id.as_i64()?).ok();
    let configured =
        elements(&info["tasks"]).filter_map(|task| Some((id(&task["task"])?, Assignment::default())));
    let reported = elements(&status["tasks"]).filter_map(|task| Some((id(&task["id"])?, assignment(task))));
    let mut tasks: std::collections::BTreeMap<i32, Assignment> = configured.collect();
    for (id, task) in reported {
        if tasks.contains_key(&id) || task.state != RunState::Unassigned {
            tasks.insert(id, task);
        }
    }
    Instance { settings: settings(&info["config"]), connector: assignment(&status["connector"]), tasks }
}

fn assignment(status: &Value) -> Assignment {
    let state = match status["state"].as_str() {
        Some("RUNNING") => RunState::Running,
        Some("PAUSED") => RunState::Paused,
        Some("STOPPED") => RunState::Stopped,
        Some("FAILED") => RunState::Failed,
        Some("RESTARTING") => RunState::Restarting,
        _ => RunState::Unassigned,
    };
    let worker = status["worker_id"].as_str().and_then(worker_address);
    Assignment { state, worker, trace: text(&status["trace"]) }
}

/// Connect joins host and port with a colon, whether or not an IPv6 host has brackets.
fn worker_address(id: &str) -> Option<std::net::SocketAddr> {
    let (host, port) = id.rsplit_once(':')?;
    Some(std::net::SocketAddr::new(host.trim_matches(['[', ']']).parse().ok()?, port.parse().ok()?))
}

pub(super) fn validation(response: &Value) -> Validation {
    let mut validation = Validation::default();
    for setting in elements(&response["configs"]) {
        if let Some(name) = text(&setting["value"]["name"]).or_else(|| text(&setting["definition"]["name"])) {
            validation
                .0
                .entry(name)
                .or_default()
                .extend(elements(&setting["value"]["errors"]).filter_map(text));
        }
    }
    validation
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

//! The records of `config.storage.topic`, and the jobs that follow from them.

use crate::{Entry, Job, Jobs, Table};
use klamm_connect_core::Properties;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::{collections::BTreeMap, sync::Arc};

/// Marks the tasks that a native worker has defined. Those of a Java connector have other settings.
const TASK_CLASS: (&str, &str) = ("task.class", "klamm");

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Target {
    #[default]
    #[serde(alias = "RUNNING")]
    Started,
    Paused,
    Stopped,
}

/// The offsets of the last requests to restart a job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Restarts {
    pub always: Option<i64>,
    pub if_failed: Option<i64>,
}

/// A job starts again when this changes.
#[derive(Clone, PartialEq, Eq)]
pub struct Spec {
    pub config: Arc<Properties>,
    pub target: Target,
    /// Tasks that were defined together have the same.
    pub generation: i32,
}

#[derive(Clone, Default)]
struct TaskSet {
    configs: Vec<Arc<Properties>>,
    generation: i32,
}

#[derive(Clone, Default)]
pub struct Configs {
    connectors: BTreeMap<String, Arc<Properties>>,
    targets: BTreeMap<String, Target>,
    tasks: BTreeMap<String, TaskSet>,
    /// They count when their `commit-` record arrives.
    uncommitted: BTreeMap<Job, Arc<Properties>>,
    restarts: BTreeMap<Job, Restarts>,
    /// The level of each logger, and the offset of its record.
    pub loggers: BTreeMap<String, (String, i64)>,
}

impl Table for Configs {
    fn apply(&mut self, offset: i64, key: &[u8], value: Option<&[u8]>) {
        let Ok(key) = str::from_utf8(key) else { return };
        let Ok(value) = value.map_or(Ok(Value::Null), serde_json::from_slice) else { return };
        if let Some(name) = key.strip_prefix("connector-") {
            self.apply_connector(name, &value);
        } else if let Some(name) = key.strip_prefix("target-state-") {
            let target =
                ["state.v2", "state"].iter().find_map(|field| Target::deserialize(&value[field]).ok());
            match target {
                Some(target) => self.targets.insert(name.to_owned(), target),
                None => self.targets.remove(name),
            };
        } else if let Some(job) = key.strip_prefix("task-").and_then(Job::of_task) {
            let Some(config) = properties(&value) else { return };
            self.uncommitted.insert(job, config);
        } else if let Some(name) = key.strip_prefix("commit-") {
            self.apply_commit(name, offset, value["tasks"].as_u64().unwrap_or(0));
        } else if let Some(name) = key.strip_prefix("restart-connector-") {
            let count = if value["include-tasks"] == true { self.tasks(name).len() as u32 } else { 0 };
            for task in (0..count).map(Some).chain([None]) {
                let restarts = self.restarts.entry(Job::new(name, task)).or_default();
                let only_failed = value["only-failed"] == true;
                *(if only_failed { &mut restarts.if_failed } else { &mut restarts.always }) = Some(offset);
            }
        } else if let Some(job) = key.strip_prefix("restart-task-").and_then(Job::of_task) {
            self.restarts.entry(job).or_default().always = Some(offset);
        } else if let Some((logger, level)) = key.strip_prefix("logger-cluster-").zip(value["level"].as_str())
        {
            self.loggers.insert(logger.to_owned(), (level.to_owned(), offset));
        }
    }
}

fn properties(value: &Value) -> Option<Arc<Properties>> {
    let pairs = value["properties"].as_object()?.iter();
    Some(Arc::new(
        pairs.filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned()))).collect(),
    ))
}

impl Configs {
    fn apply_connector(&mut self, name: &str, value: &Value) {
        if value.is_null() {
            self.connectors.remove(name);
            self.tasks.remove(name);
            self.restarts.retain(|job, _| job.connector != name);
        }
        self.connectors.extend(properties(value).map(|config| (name.to_owned(), config)));
    }

    /// Compaction can remove a task's record in favour of a later one whose commit never came. The connector then has
    /// no tasks, until its worker defines them again.
    fn apply_commit(&mut self, name: &str, offset: i64, count: u64) {
        let take = |task| self.uncommitted.remove(&Job::new(name, Some(task as u32)));
        let configs = (0..count).map(take).collect::<Option<_>>().unwrap_or_default();
        self.uncommitted.retain(|job, _| job.connector != name);
        self.tasks.insert(name.to_owned(), TaskSet { configs, generation: (offset & 0x7fff_ffff) as i32 });
    }

    #[must_use]
    pub fn connectors(&self) -> &BTreeMap<String, Arc<Properties>> {
        &self.connectors
    }

    #[must_use]
    pub fn target(&self, name: &str) -> Target {
        self.targets.get(name).copied().unwrap_or_default()
    }

    #[must_use]
    pub fn tasks(&self, name: &str) -> &[Arc<Properties>] {
        self.tasks.get(name).map_or(&[], |set| &set.configs)
    }

    #[must_use]
    pub fn restarts(&self, job: &Job) -> Restarts {
        self.restarts.get(job).copied().unwrap_or_default()
    }

    /// The jobs that the workers divide among themselves.
    #[must_use]
    pub fn jobs(&self) -> Jobs {
        let mut jobs = Jobs::new();
        for name in self.connectors.keys() {
            jobs.extend(
                (0..self.tasks(name).len() as u32).map(Some).chain([None]).map(|task| Job::new(name, task)),
            );
        }
        jobs
    }

    /// `None` if the job must not run. A task does not run with outdated settings of its connector.
    #[must_use]
    pub fn spec(&self, job: &Job) -> Option<Spec> {
        let (connector, target) = (self.connectors.get(&job.connector)?, self.target(&job.connector));
        let Some(task) = job.task else {
            return Some(Spec { config: connector.clone(), target, generation: 0 });
        };
        let set = self.tasks.get(&job.connector)?;
        let config = set.configs.get(task as usize)?;
        let is_current = config.get(TASK_CLASS.0).is_some_and(|class| *class == task_class(connector));
        (is_current && target != Target::Stopped).then(|| Spec {
            config: config.clone(),
            target,
            generation: set.generation,
        })
    }

    /// The stored settings of a task: those of its connector, and its own.
    #[must_use]
    pub fn task_config(connector: &Properties, own: Properties) -> Arc<Properties> {
        let class = (TASK_CLASS.0.to_owned(), task_class(connector));
        Arc::new(connector.clone().into_iter().chain(own).chain([class]).collect())
    }

    #[must_use]
    pub fn put_connector(name: &str, config: &Properties) -> Entry {
        Entry::new(format!("connector-{name}"), Some(json!({"properties": config})))
    }

    #[must_use]
    pub fn delete_connector(name: &str) -> Vec<Entry> {
        vec![Entry::new(format!("connector-{name}"), None), Entry::new(format!("target-state-{name}"), None)]
    }

    #[must_use]
    pub fn put_target(name: &str, target: Target) -> Entry {
        let older = if target == Target::Stopped { Target::Paused } else { target };
        Entry::new(format!("target-state-{name}"), Some(json!({"state": older, "state.v2": target})))
    }

    #[must_use]
    pub fn put_tasks(name: &str, configs: &[Arc<Properties>]) -> Vec<Entry> {
        let task = |(id, config): (usize, &Arc<Properties>)| {
            Entry::new(format!("task-{name}-{id}"), Some(json!({"properties": **config})))
        };
        let commit = Entry::new(format!("commit-{name}"), Some(json!({"tasks": configs.len()})));
        configs.iter().enumerate().map(task).chain([commit]).collect()
    }

    #[must_use]
    pub fn restart_connector(name: &str, include_tasks: bool, only_failed: bool) -> Entry {
        let request = json!({"include-tasks": include_tasks, "only-failed": only_failed});
        Entry::new(format!("restart-connector-{name}"), Some(request))
    }

    /// Kafka has no such record: its workers forward this request. They skip the record with a message.
    #[must_use]
    pub fn restart_task(job: &Job) -> Entry {
        Entry::new(format!("restart-task-{job}"), Some(json!({})))
    }

    #[must_use]
    pub fn put_logger(logger: &str, level: &str) -> Entry {
        Entry::new(format!("logger-cluster-{logger}"), Some(json!({"level": level})))
    }
}

/// Contains a hash (FNV-1a) of the connector's settings, which shows whether a task was defined for them.
fn task_class(connector: &Properties) -> String {
    let step = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
    format!(
        "{}.{:016x}",
        TASK_CLASS.1,
        json!(connector).to_string().bytes().fold(0xcbf2_9ce4_8422_2325, step)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read<'a>(log: impl Iterator<Item = (usize, &'a Entry)>) -> Configs {
        let mut configs = Configs::default();
        log.for_each(|(offset, entry)| configs.apply(offset as i64, &entry.key, entry.value.as_deref()));
        configs
    }

    /// Writers die between their records, and define tasks for settings that are no longer current.
    fn random_log(seed: u64) -> Vec<Entry> {
        let (mut dice, mut log) = (crate::dice(seed), Vec::new());
        for round in 0..30 {
            let name = ["a", "a-1"][dice(2)];
            let config = Properties::from([("version".to_owned(), dice(2).to_string())]);
            let task = Configs::task_config(&config, [("round".to_owned(), round.to_string())].into());
            let mut entries = match dice(6) {
                0 => Configs::delete_connector(name),
                1 => vec![Configs::put_target(
                    name,
                    [Target::Started, Target::Paused, Target::Stopped][dice(3)],
                )],
                2 | 3 => vec![Configs::put_connector(name, &config)],
                _ => Configs::put_tasks(name, &vec![task; dice(4)]),
            };
            entries.truncate(if dice(4) == 0 { dice(3) } else { usize::MAX });
            log.extend(entries);
        }
        log
    }

    #[test]
    fn a_compacted_log_gives_the_same_connectors_and_no_other_tasks() {
        let mut compared = 0;
        for seed in 0..300 {
            let log = random_log(seed);
            let is_last =
                |(at, entry): &(usize, &Entry)| log[at + 1..].iter().all(|later| later.key != entry.key);
            let (whole, compacted) =
                (read(log.iter().enumerate()), read(log.iter().enumerate().filter(is_last)));
            assert_eq!(
                (&whole.connectors, &whole.targets),
                (&compacted.connectors, &compacted.targets),
                "{seed}"
            );
            for job in compacted.jobs().iter().filter(|job| job.task.is_some()) {
                let Some(spec) = compacted.spec(job) else { continue };
                assert_eq!(spec.config["version"], whole.connectors[&job.connector]["version"], "{seed}");
                assert!(whole.spec(job).is_none_or(|other| other == spec), "{seed}");
                compared += 1;
            }
        }
        assert!(compared > 50, "{compared}");
    }

    #[test]
    fn records_have_kafkas_form() {
        let Entry { key, value } = Configs::put_target("a", Target::Stopped);
        assert_eq!(
            (&key[..], &value.unwrap()[..]),
            (&b"target-state-a"[..], &br#"{"state":"PAUSED","state.v2":"STOPPED"}"#[..])
        );
    }
}

//! The metrics of this worker's tasks, under the names that Kafka's have behind Prometheus' JMX exporter.

use crate::{
    ledger::{Ledger, Totals},
    worker::{Health, Worker},
};
use klamm_advice::{Activity, Advice, Connect, Connector, Losses};
use klamm_connect_api::{Direction, Gauge};
use klamm_connect_core::common;
use klamm_connect_state::{Job, State};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

const RATE_WINDOW: Duration = Duration::from_secs(30);

#[derive(Default)]
pub struct Metrics(Mutex<BTreeMap<Job, Arc<Mutex<TaskMetrics>>>>);

#[derive(Default)]
pub struct TaskMetrics {
    pub direction: Option<Direction>,
    pub read: u64,
    written: u64,
    /// The two last times at which a window began, with `written` then.
    windows: Option<[(Instant, u64); 2]>,
    /// The lag of a sink, or the records of a source that are not acknowledged.
    pub pending: u64,
    pub failures: u64,
    pub skipped: u64,
    pub dead_letters: u64,
    pub retries: u64,
    pub gaps: u64,
    pub has_cause: bool,
    pub ledger: Arc<Mutex<Ledger>>,
}

impl TaskMetrics {
    pub fn count_written(&mut self, records: usize) {
        let now = (Instant::now(), self.written);
        let [_, last] = *self.windows.get_or_insert([now; 2]);
        if last.0.elapsed() >= RATE_WINDOW {
            self.windows = Some([last, now]);
        }
        self.written += records as u64;
    }

    fn rate(&mut self) -> f64 {
        self.count_written(0);
        self.windows.map_or(0.0, |[(since, before), _]| {
            (self.written - before) as f64 / since.elapsed().as_secs_f64().max(1.0)
        })
    }
}

impl Metrics {
    pub fn of(&self, job: &Job) -> Arc<Mutex<TaskMetrics>> {
        self.0.lock().entry(job.clone()).or_default().clone()
    }

    pub fn remove(&self, job: &Job) {
        self.0.lock().remove(job);
    }
}

/// A name without `kafka_connect_`, the tasks that have the metric, its text and its value.
type Family = (&'static str, Option<Direction>, &'static str, fn(&mut TaskMetrics) -> f64);

const SOURCE: Option<Direction> = Some(Direction::Source);
const SINK: Option<Direction> = Some(Direction::Sink);

const FAMILIES: &[Family] = &[
    ("source_task_source_record_poll_total", SOURCE, "Records that the source gave", |task| task.read as f64),
    ("source_task_source_record_write_total", SOURCE, "Acknowledged records", |task| task.written as f64),
    ("source_task_source_record_write_rate", SOURCE, "Acknowledged records per second", TaskMetrics::rate),
    ("source_task_source_record_active_count", SOURCE, "Unacknowledged records", |task| task.pending as f64),
    ("sink_task_sink_record_read_total", SINK, "Records that were consumed", |task| task.read as f64),
    ("sink_task_sink_record_send_total", SINK, "Records that the sink took", |task| task.written as f64),
    ("sink_task_sink_record_send_rate", SINK, "Records that the sink took per second", TaskMetrics::rate),
    ("sink_task_lag", SINK, "Records that the sink has not got, at the last fetch", |task| {
        task.pending as f64
    }),
    ("sink_task_gap_total", SINK, "Times that a log had expired, was cut or was created again", |task| {
        task.gaps as f64
    }),
    ("task_stalled", None, "1 while the status has a cause for a lack of progress", |task| {
        u8::from(task.has_cause).into()
    }),
    ("task_error_total_record_failures", None, "Rejected records", |task| task.failures as f64),
    ("task_error_total_records_skipped", None, "Rejected records that were tolerated", |task| {
        task.skipped as f64
    }),
    ("task_error_total_retries", None, "Calls that were repeated", |task| task.retries as f64),
    ("task_error_deadletterqueue_produce_requests", SINK, "Dead letters", |task| task.dead_letters as f64),
];

/// A metric of the ledger: its name, its text, and its values with their further labels.
type Account = (&'static str, &'static str, fn(&Totals, &Losses) -> Vec<(String, u64)>);

const ACCOUNTS: &[Account] = &[
    ("klamm_task_delivered_records_total", "Records that the destination took", |totals, _| {
        vec![(String::new(), totals.delivered)]
    }),
    ("klamm_task_filtered_records_total", "Records that a transform dropped on purpose", |totals, _| {
        vec![(String::new(), totals.filtered)]
    }),
    ("klamm_task_rejected_records_total", "Skipped records, by `cause` and `field`", |_, losses| {
        losses.rejections.iter().map(|one| (cause_labels(&one.cause, &one.field), one.records)).collect()
    }),
    ("klamm_task_expired_offsets_total", "Offsets of `topic` that were deleted unread", |totals, _| {
        totals.expired.iter().map(|(topic, count)| (format!(",topic={}", quote(topic)), *count)).collect()
    }),
    ("klamm_task_changed_values_total", "Values that did not fit, by `cause` and `field`", |_, losses| {
        losses.misfits.iter().map(|one| (cause_labels(&one.cause, &one.field), one.values)).collect()
    }),
    ("klamm_task_notices", "Notices in the status of the task", |_, losses| {
        vec![(String::new(), losses.notices.len() as u64)]
    }),
];

const GAUGES: &[(&str, &str, Gauge)] = &[
    (
        "klamm_task_source_lag_bytes",
        "CDC: bytes of the database's log behind the stored offset",
        Gauge::LagBytes,
    ),
    ("klamm_task_source_lag_seconds", "CDC: age of the changes that are being read", Gauge::LagSeconds),
    (
        "klamm_task_source_retained_bytes",
        "CDC: bytes of WAL that the replication slot retains",
        Gauge::RetainedBytes,
    ),
    (
        "klamm_task_source_snapshot_tables",
        "CDC: tables whose snapshot is not complete",
        Gauge::SnapshotTables,
    ),
];

/// The names and texts of the gauges about states. Strimzi's example alerts read the last two.
const TASK_STATUS: (&str, &str) = (
    "kafka_connect_connector_task_status",
    "1 if the task has the state in the label `status`: running, paused or failed",
);
const CONNECTOR_STATUS: (&str, &str) = ("kafka_connect_connector_status", "The same for a connector itself");
const FAILED_TASKS: (&str, &str) =
    ("kafka_connect_worker_connector_failed_task_count", "Failed tasks of the connector in this worker");

/// The names and texts of the gauges that Kafka's worker lacks. An alert finds the workers by the first.
const TASKS: (&str, &str) = ("klamm_worker_tasks", "Tasks of this worker");
const HEALTH: (&str, &str) =
    ("klamm_health", "1 while the health check in `check` has this `severity` for a job of this worker");

/// The rows of a Markdown table with the name, the type and the meaning of each metric.
#[must_use]
pub fn metrics_reference() -> String {
    let all = FAMILIES.iter().map(|(name, _, help, _)| (*name, *help));
    let own = [TASK_STATUS, CONNECTOR_STATUS, FAILED_TASKS, TASKS, HEALTH]
        .map(|(name, help)| format!("| `{name}` | gauge | {help} |\n"));

    all.map(|(name, help)| format!("| `kafka_connect_{name}` | {} | {help} |\n", family(name).1))
        .chain(own)
        .chain(GAUGES.iter().map(|(name, help, _)| format!("| `{name}` | gauge | {help} |\n")))
        .chain(ACCOUNTS.iter().map(|(name, help, _)| format!("| `{name}` | {} | {help} |\n", family(name).1)))
        .collect()
}

/// The name of a metric's family, and its type.
fn family(name: &str) -> (&str, &'static str) {
    name.strip_suffix("_total").map_or((name, "gauge"), |family| (family, "counter"))
}

/// Returns the text of OpenMetrics.
pub fn render(worker: &Worker) -> String {
    let (tasks, mut text) = (worker.metrics.0.lock().clone(), String::new());
    for (name, direction, help, value) in FAMILIES {
        let (family, kind) = family(name);
        text += &header(&format!("kafka_connect_{family}"), kind, help);
        for (job, task) in &tasks {
            let mut task = task.lock();
            if direction.is_none() || *direction == task.direction {
                text += &format!("kafka_connect_{name}{{{}}} {}\n", labels(job), value(&mut task));
            }
        }
    }
    text += &render_accounts(&tasks);
    text += &render_gauges(&tasks);
    text += &render_states(worker);

    text += &header(TASKS.0, "gauge", TASKS.1);
    text += &format!("{} {}\n", TASKS.0, tasks.len());

    text += &header(HEALTH.0, "gauge", HEALTH.1);
    for (check, severity, is_set) in check_health(worker).gauges() {
        text += &format!("{}{{check=\"{check}\",severity=\"{severity}\"}} {}\n", HEALTH.0, u8::from(is_set));
    }
    text + "# EOF\n"
}

fn render_accounts(tasks: &BTreeMap<Job, Arc<Mutex<TaskMetrics>>>) -> String {
    // Two counts can have the same labels, as after a secret was hidden in them. Prometheus needs their sum.
    let mut series = vec![BTreeMap::<String, u64>::new(); ACCOUNTS.len()];
    for (job, task) in tasks {
        let task = task.lock();
        let ledger = task.ledger.lock();
        let balance = ledger.balance();

        for ((.., values), sums) in ACCOUNTS.iter().zip(&mut series) {
            for (more, value) in values(ledger.totals(), &balance) {
                *sums.entry(labels(job) + &more).or_default() += value;
            }
        }
    }

    let mut text = String::new();
    for ((name, help, _), sums) in ACCOUNTS.iter().zip(series) {
        let (family, kind) = family(name);
        text += &header(family, kind, help);
        text.extend(sums.iter().map(|(labels, sum)| format!("{name}{{{labels}}} {sum}\n")));
    }
    text
}

fn render_gauges(tasks: &BTreeMap<Job, Arc<Mutex<TaskMetrics>>>) -> String {
    let mut text = String::new();

    for (name, help, gauge) in GAUGES {
        text += &header(name, "gauge", help);
        for (job, task) in tasks {
            let value = task.lock().ledger.lock().remarks.gauge(*gauge);
            text.extend(value.map(|value| format!("{name}{{{}}} {value}\n", labels(job))));
        }
    }
    text
}

fn render_states(worker: &Worker) -> String {
    let jobs = &worker.reports.borrow().jobs;
    let mut text = String::new();

    for ((family, help), of_tasks) in [(TASK_STATUS, true), (CONNECTOR_STATUS, false)] {
        text += &header(family, "gauge", help);
        for (job, status) in jobs.iter().filter(|(job, _)| job.task.is_some() == of_tasks) {
            for (state, name) in
                [(State::Running, "running"), (State::Paused, "paused"), (State::Failed, "failed")]
            {
                text += &format!(
                    "{family}{{{},status=\"{name}\"}} {}\n",
                    labels(job),
                    u8::from(status.state == state)
                );
            }
        }
    }

    let mut failed = BTreeMap::new();
    for (job, status) in jobs.iter().filter(|(job, _)| job.task.is_some()) {
        let connector = labels(&Job { task: None, ..job.clone() });
        *failed.entry(connector).or_insert(0) += u32::from(status.state == State::Failed);
    }

    text += &header(FAILED_TASKS.0, "gauge", FAILED_TASKS.1);
    for (connector, count) in failed {
        text += &format!("{}{{{connector}}} {count}\n", FAILED_TASKS.0);
    }
    text
}

/// It needs no broker, so it also works while the worker cannot reach any.
fn check_health(worker: &Worker) -> Advice {
    let jobs = Vec::from_iter(worker.reports.borrow().jobs.clone());
    let mut connect = Connect { has_worker: true, ..Connect::default() };
    connect.open_workers.extend(worker.settings.lacks_authentication().then(|| worker.id.clone()));

    // It has given up its jobs, so none of them can show the outage.
    if *worker.health.borrow() == Health::Isolated {
        connect.silent_workers.push("it cannot reach its group".to_owned());
    }

    for own in jobs.chunk_by(|one, next| one.0.connector == next.0.connector) {
        let name = &own[0].0.connector;
        let config = worker.configs.read().connectors().get(name).cloned().unwrap_or_default();
        let class = config.get(common::CLASS.name).map_or("", String::as_str);

        let activities =
            own.iter().map(|(_, job)| Activity::of(&format!("{:?}", job.state), job.trace.is_some()));
        let losses = own.iter().filter_map(|(_, job)| job.losses.clone());
        connect.connectors.insert(name.clone(), Connector::new(class, activities, losses.collect()));
    }
    connect.monitor()
}

fn header(family: &str, kind: &str, help: &str) -> String {
    format!("# HELP {family} {help}.\n# TYPE {family} {kind}\n")
}

fn labels(job: &Job) -> String {
    let task = job.task.map(|task| format!(",task=\"{task}\"")).unwrap_or_default();

    format!("connector={}{task}", quote(&job.connector))
}

fn cause_labels(cause: &str, field: &str) -> String {
    format!(",cause={},field={}", quote(cause), quote(field))
}

fn quote(value: &str) -> String {
    format!("\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}

//! The status of a Connector.

use super::{
    Assignment, Instance, Observed, Outcome, Progress, Repetition, Step, decide, health, is_paused,
    passwords, placement, request_hash, restarts,
    traces::{redact, root_cause, shorten},
    validation::unknown_class,
};
use crate::{ConditionState, Conditions, Reason, Refusal, connect::status::Phase};
use klamm_operator_api::{
    ConnectorStatus, OffsetsStatus, Restarts, RunState, TargetState, TaskStatus, WorkerKind, annotation,
};

/// Condition for settings that look misspelled, and for a password that the workers have from `spec.config`.
const WARNING: &str = "Warning";
/// Limits that keep the status far below the size limit of an object.
const OFFSETS_MAX: usize = 1000;
const TRACES_MAX: usize = 20;

/// The end of a reconciliation.
#[derive(Debug)]
pub struct Report {
    pub status: ConnectorStatus,
    pub requeue_millis: u64,
    pub repetition: Option<Repetition>,
}

/// `outcome` is the result of the [next step](super::next_step), if there was one.
#[must_use]
pub fn report(observed: &Observed, outcome: Option<&Outcome>) -> Report {
    let mut status = current(observed);
    let previous = status.conditions.take();
    let mut warning = ConditionState::find(previous.as_ref(), WARNING)
        .filter(|warning| warning.reason != Reason::PasswordInConfig.as_str());
    let mut repetition = None;
    let phase = match (decide(observed), outcome) {
        (Ok(step), Some(outcome)) => {
            if let (Step::Configure { settings, .. }, Outcome::Validation(validation)) = (&step, outcome) {
                let message = validation.spelling_hints(settings).join(" ");
                warning =
                    (!message.is_empty()).then(|| ConditionState::yes(Reason::UnknownSettings, message));
            }
            record(observed, &step, outcome, &mut status);
            let phase = of_outcome(observed, &step, outcome);
            repetition.insert(Repetition::of(observed, step)).judge(&observed.now, phase)
        }
        (Ok(_), None) => Phase::Waiting(Reason::Paused, "The connector does not match the spec".to_owned()),
        (Err(phase), _) => phase,
    };
    if matches!(phase, Phase::Done(_)) && restarts::is_expired(observed) {
        status.restarts = None;
    }
    let mut conditions =
        phase.add_to(Conditions::new(previous.as_ref(), status.observed_generation, observed.now.clone()));
    if let Some(error) = annotation::unreadable(&observed.connector) {
        conditions = Phase::Stalled(Refusal::unreadable(error)).add_to(conditions);
    } else if is_paused(observed) {
        let message =
            "The annotation klamm.dev/pause is \"true\": the operator does not change this connector";
        let paused = ConditionState::no(Reason::Paused, message);
        conditions = conditions.add("Reconciling", paused.clone()).add("Stalled", paused);
    }

    let warning = instance(observed).and_then(|_| passwords::warning(&observed.connector)).or(warning);
    let health = health::check_instance(&observed.connector, &status, instance(observed)).report();
    status.conditions =
        Some(conditions.add_if_some(WARNING, warning).add_health(&[&health], None).into_vec());
    Report { status, requeue_millis: phase.requeue_millis(), repetition }
}

/// Returns the previous status with the current states of the connector and its tasks.
fn current(observed: &Observed) -> ConnectorStatus {
    let previous = observed.connector.status.clone().unwrap_or_default();
    let worker = placement::pool(observed);
    let instance = instance(observed);
    let tasks = instance.map(|instance| tasks(observed, instance));
    let running = tasks.iter().flatten().filter(|task| task.state == RunState::Running).count();
    ConnectorStatus {
        observed_generation: observed.connector.metadata.generation,
        own_namespace: observed.connector.metadata.namespace.clone(),
        worker,
        state: instance.map(|instance| state(observed, &instance.connector)),
        running_tasks: tasks.as_ref().map(|tasks| format!("{running}/{}", tasks.len())),
        tasks,
        restarts: restarts::history(observed).cloned(),
        offsets: previous.offsets.filter(|_| observed.connector.spec.offsets.is_some()),
        resync: instance.map_or(previous.resync, |instance| instance.resync.clone()),
        ..previous
    }
}

fn instance(observed: &Observed) -> Option<&Instance> {
    observed.instance(placement::pool(observed)?)
}

fn tasks(observed: &Observed, instance: &Instance) -> Vec<TaskStatus> {
    let task = |(id, task): (&i32, &Assignment)| TaskStatus {
        id: *id,
        state: state(observed, task),
        worker: pod(observed, task),
        trace: task.trace.as_ref().map(|trace| shorten(observed, trace)),
    };
    let mut tasks: Vec<TaskStatus> = instance.tasks.iter().map(task).collect();
    tasks.iter_mut().filter(|task| task.trace.is_some()).skip(TRACES_MAX).for_each(|task| task.trace = None);
    tasks
}

fn pod(observed: &Observed, assignment: &Assignment) -> Option<String> {
    let address = assignment.worker?;
    observed.workers.iter().find(|worker| worker.address == Some(address)).map(|worker| worker.name.clone())
}

/// Connect reports the tasks of a killed worker as running until another worker has them.
fn state(observed: &Observed, assignment: &Assignment) -> RunState {
    match assignment.state {
        RunState::Running if pod(observed, assignment).is_none() => RunState::Unassigned,
        state => state,
    }
}

/// Records the steps that must not be repeated.
fn record(observed: &Observed, step: &Step, outcome: &Outcome, status: &mut ConnectorStatus) {
    match (step, outcome) {
        (Step::Enter(pool), _) => status.worker = Some(*pool),
        (Step::Leave { .. }, _) => {}
        _ if placement::passes_to_java(observed, step, outcome) => status.worker = Some(WorkerKind::Java),
        (Step::Restart { only_failed: true, .. }, Outcome::Done) => {
            status.restarts = Some(Restarts {
                attempts: restarts::attempts(observed) + 1,
                last_time: observed.now.clone(),
            });
        }
        (_, Outcome::Validation(validation)) if !validation.is_valid() => {}
        (Step::Restart { .. }, Outcome::Done) | (_, Outcome::Validation(_)) => {
            status.restarts = None;
            restarts::record_request(observed, status);
        }
        (Step::Offsets(request), Outcome::Offsets(values)) => {
            status.offsets = Some(OffsetsStatus {
                request_hash: request_hash(request),
                time: observed.now.clone(),
                values: values.iter().take(OFFSETS_MAX).cloned().collect(),
                omitted: i32::try_from(values.len().saturating_sub(OFFSETS_MAX))
                    .ok()
                    .filter(|count| *count > 0),
            });
        }
        _ => {}
    }
}

fn of_outcome(observed: &Observed, step: &Step, outcome: &Outcome) -> Phase {
    let (pool, context) = match step {
        Step::Leave { to, .. } => (*to, format!("The connector cannot move to the {to:?} workers: ")),
        _ => (placement::pool(observed).unwrap_or_default(), String::new()),
    };
    let stalled =
        |reason, message: String| Phase::Stalled(Refusal::new(reason, format!("{context}{message}")));
    let starting = |message: &str| Phase::Waiting(Reason::Starting, message.to_owned());
    match (step, outcome) {
        _ if placement::passes_to_java(observed, step, outcome) => {
            starting("The connector needs the Java workers")
        }
        (
            Step::Configure { settings, .. } | Step::Leave { settings, .. },
            Outcome::Validation(validation),
        ) if !validation.is_valid() => {
            let errors = validation.errors().map(|error| redact(observed, &error));
            stalled(
                Reason::InvalidConfig,
                errors.chain(validation.spelling_hints(settings)).collect::<Vec<_>>().join("\n"),
            )
        }
        (_, Outcome::UnknownClass(classes)) => {
            stalled(Reason::UnknownClass, unknown_class(&observed.connector.spec.class, classes, pool))
        }
        (Step::Offsets(_), Outcome::Refusal(error)) => {
            stalled(Reason::InvalidSpec, format!("spec.offsets: {}", redact(observed, error)))
        }
        (Step::Resync(_), Outcome::Refusal(error)) => {
            stalled(Reason::InvalidSpec, format!("{}: {}", annotation::RESYNC, redact(observed, error)))
        }
        (_, Outcome::Refusal(error)) => stalled(Reason::InvalidConfig, redact(observed, error)),
        (_, Outcome::Failure(error)) => Phase::Waiting(Reason::RequestFailed, redact(observed, error)),
        (_, Outcome::SecretsPending) => {
            starting("Waiting until all workers have the values of spec.secretConfig")
        }
        (Step::Configure { .. }, _) => starting("The workers have accepted the settings"),
        (Step::Leave { to, .. } | Step::Enter(to), _) => {
            starting(&format!("The connector moves to the {to:?} workers"))
        }
        (Step::ChangeState(state), _) => starting(&format!("Waiting for the state {state:?}")),
        (Step::Restart { .. }, _) => starting("The workers restart the connector or its failed tasks"),
        (Step::Resync(_), _) => Phase::Done("The workers have accepted the resync".to_owned()),
        (Step::Offsets(_), _) => starting("The workers have carried out spec.offsets"),
    }
}

/// Returns the phase of a connector that has the desired settings.
pub(super) fn of_instance(observed: &Observed, instance: &Instance, target: TargetState) -> Phase {
    let subject =
        |task: Option<i32>| task.map_or_else(|| "The connector".to_owned(), |id| format!("Task {id}"));
    match instance.progress(target, |job| state(observed, job)) {
        Progress::Failed { task, trace } => of_failure(observed, &subject(task), trace.unwrap_or_default()),
        Progress::Retrying { task, trace } => Phase::Waiting(
            Reason::Retrying,
            format!("{} makes no progress: {}", subject(task), root_cause(&shorten(observed, trace))),
        ),
        Progress::OtherState => Phase::Waiting(Reason::Starting, format!("Waiting for the state {target:?}")),
        Progress::NoTask => {
            Phase::Waiting(Reason::Starting, "The connector runs and has created no task yet".to_owned())
        }
        Progress::Reached => Phase::Done(format!("The connector has the state {target:?}")),
    }
}

fn of_failure(observed: &Observed, subject: &str, trace: &str) -> Phase {
    let trace = shorten(observed, trace);
    let (attempts, limit) = (restarts::attempts(observed), restarts::attempts_max(observed));
    let remedy =
        if trace.contains("AuthorizationException") { "; spec.access grants more permissions" } else { "" };
    let message =
        format!("{subject} has failed after {attempts} of {limit} restarts: {}{remedy}", root_cause(&trace));
    match attempts < limit {
        true => Phase::Waiting(Reason::TaskFailed, message),
        false => Refusal::new(Reason::RestartsExhausted, message).into(),
    }
}

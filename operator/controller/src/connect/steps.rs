//! Carries out the step of a Connector.

use super::{responses, rest};
use klamm_connect_client::{self as client, Client, Error as RestError};
use klamm_operator_api::{OffsetsAction, OffsetsRequest, TargetState, WorkerKind};
use klamm_plan::{
    connect::{Settings, Worker, index_reference},
    connector::{Observed, Outcome, Step, pool},
};
use kube::ResourceExt;
use serde_json::json;

pub(super) async fn carry_out(observed: &Observed, step: &Step) -> Outcome {
    let kind = pool(observed).unwrap_or_default(); // the plan has no step without a pool
    let target =
        Target { kind, rest: rest::client(&observed.workers, kind), name: observed.connector.name_any() };
    match target.carry_out(observed, step).await {
        Ok(outcome) => outcome,
        Err(RestError::Refused { status: 400, message }) => Outcome::Refusal(message),
        Err(error) => Outcome::Failure(error.to_string()),
    }
}

/// A connector in the REST API.
struct Target {
    kind: WorkerKind,
    rest: Client,
    name: String,
}

impl Target {
    async fn carry_out(&self, observed: &Observed, step: &Step) -> Result<Outcome, RestError> {
        match step {
            Step::Configure { settings, secret_files, initial_state } => {
                let verdict = check(observed, self.kind, settings, secret_files).await?;
                if is_accepted(&verdict) {
                    self.configure(settings, *initial_state).await?;
                }
                Ok(verdict)
            }
            Step::Leave { to, settings, secret_files, has_ended, restore } => {
                let verdict = check(observed, *to, settings, secret_files).await;
                match (verdict.as_ref().is_ok_and(is_accepted), has_ended, restore) {
                    (true, true, _) => self.rest.delete(&self.name).await?,
                    (true, false, _) => self.change_state(TargetState::Stopped).await?,
                    (false, _, Some(state)) => self.change_state(*state).await?,
                    (false, _, None) => {}
                }
                verdict
            }
            Step::Enter(_) => Ok(Outcome::Done),
            Step::ChangeState(state) => self.change_state(*state).await.map(|()| Outcome::Done),
            Step::Restart { only_failed, state } => {
                if let Some(state) = state {
                    self.change_state(*state).await?;
                }
                self.rest.restart(&self.name, *only_failed).await?;
                Ok(Outcome::Done)
            }
            Step::Offsets(request) => self.offsets(request).await,
        }
    }

    async fn configure(&self, settings: &Settings, initial: Option<TargetState>) -> Result<(), RestError> {
        match initial {
            Some(state) => self.rest.create(&self.name, settings, Some(target_of(state))).await,
            None => self.rest.put_config(&self.name, settings).await,
        }
    }

    async fn change_state(&self, state: TargetState) -> Result<(), RestError> {
        self.rest.set_target(&self.name, target_of(state)).await
    }

    async fn offsets(&self, request: &OffsetsRequest) -> Result<Outcome, RestError> {
        match request.action {
            OffsetsAction::Read => {}
            OffsetsAction::Reset => self.rest.reset_offsets(&self.name).await?,
            OffsetsAction::Set => self.rest.alter_offsets(&self.name, &json!(request.values)).await?,
        }
        Ok(match serde_json::from_value(self.rest.offsets(&self.name).await?.into()) {
            Ok(offsets) => Outcome::Offsets(offsets),
            Err(_) => Outcome::Failure("the offsets have an unknown format".to_owned()),
        })
    }
}

fn target_of(state: TargetState) -> client::Target {
    match state {
        TargetState::Running => client::Target::Running,
        TargetState::Paused => client::Target::Paused,
        TargetState::Stopped => client::Target::Stopped,
    }
}

/// Lets a pool validate the settings. It stores nothing.
async fn check(
    observed: &Observed,
    kind: WorkerKind,
    settings: &Settings,
    secret_files: &[String],
) -> Result<Outcome, RestError> {
    if !have_files(&observed.workers, kind, secret_files).await? {
        return Ok(Outcome::SecretsPending);
    }
    let rest = rest::client(&observed.workers, kind);
    match rest.validate(&observed.connector.spec.class, settings).await {
        Err(error) if error.to_string().contains("Failed to find any class that implements Connector") => {
            Ok(Outcome::UnknownClass(rest.plugins().await?.into_iter().map(|plugin| plugin.class).collect()))
        }
        response => Ok(Outcome::Validation(responses::validation(response?))),
    }
}

fn is_accepted(verdict: &Outcome) -> bool {
    matches!(verdict, Outcome::Validation(validation) if validation.is_valid())
}

/// Returns true if all ready workers have these files of the pool's Secret. A worker would use a reference to a missing file as the value.
/// The response to a validation has the resolved settings, so it shows the index of a worker's files.
async fn have_files(workers: &[Worker], kind: WorkerKind, files: &[String]) -> Result<bool, RestError> {
    const CLASS: &str = "org.apache.kafka.connect.file.FileStreamSourceConnector";
    for worker in
        workers.iter().filter(|worker| worker.kind == kind && worker.address.is_some() && !files.is_empty())
    {
        let probe = Settings::from([
            ("connector.class".to_owned(), CLASS.to_owned()),
            ("file".to_owned(), index_reference()),
        ]);
        let response = rest::client(std::slice::from_ref(worker), kind).validate(CLASS, &probe).await?;
        let setting = response.configs.into_iter().find(|setting| setting.name() == Some("file"));
        let index = setting.and_then(|setting| setting.value.value).unwrap_or_default();
        if !files.iter().all(|file| index.contains(file)) {
            return Ok(false);
        }
    }
    Ok(true)
}

//! Carries out the step of a Connector.

use super::rest;
use klamm_connect_client::Error as RestError;
use klamm_operator_api::WorkerKind;
use klamm_operator_connectors::{responses, send};
use klamm_plan::{
    connect::{Settings, Worker, index_reference, reference},
    connector::{Observed, Outcome, Step, pool},
};
use kube::ResourceExt;

pub(super) async fn carry_out(observed: &Observed, step: &Step) -> Outcome {
    match check_and_send(observed, step).await {
        Ok(outcome) => outcome,
        Err(RestError::Refused { status: 400, message }) => Outcome::Refusal(message),
        Err(error) => Outcome::Failure(error.to_string()),
    }
}

async fn check_and_send(observed: &Observed, step: &Step) -> Result<Outcome, RestError> {
    let kind = pool(observed).unwrap_or_default(); // the plan has no step without a pool
    let rest = rest::client(&observed.workers, kind);
    let name = observed.connector.name_any();

    let verdict = match step {
        Step::Configure { settings, secret_files, .. } => check(observed, kind, settings, secret_files).await,
        Step::Leave { to, settings, secret_files, .. } => check(observed, *to, settings, secret_files).await,
        _ => return send(&rest, &name, step).await,
    };
    if verdict.as_ref().is_ok_and(is_accepted) {
        send(&rest, &name, step).await?;
    } else if let Step::Leave { restore: Some(state), .. } = step {
        send(&rest, &name, &Step::ChangeState(*state)).await?;
    }
    verdict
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
/// Java's validation returns the resolved settings, so it shows the index of a worker's files. The native worker
/// returns no value of a provider, but an error for a reference that it cannot resolve.
async fn have_files(workers: &[Worker], kind: WorkerKind, files: &[String]) -> Result<bool, RestError> {
    const CLASS: &str = "org.apache.kafka.connect.file.FileStreamSourceConnector";
    let references = match kind {
        WorkerKind::Java => index_reference(),
        WorkerKind::Native => files.iter().map(|file| reference(file)).collect(),
    };
    // The connector must not open a secret as a file.
    let key = if kind == WorkerKind::Java { "file" } else { "klamm.probe" };

    for worker in
        workers.iter().filter(|worker| worker.kind == kind && worker.address.is_some() && !files.is_empty())
    {
        let probe = Settings::from([
            ("connector.class".to_owned(), CLASS.to_owned()),
            (key.to_owned(), references.clone()),
        ]);
        let response = rest::client(std::slice::from_ref(worker), kind).validate(CLASS, &probe).await?;
        let setting = response.configs.into_iter().find(|setting| setting.name() == Some(key));
        let checked = setting.unwrap_or_default().value;
        let has_all = match kind {
            WorkerKind::Java => {
                checked.value.is_some_and(|index| files.iter().all(|file| index.contains(file)))
            }
            WorkerKind::Native => checked.errors.is_empty(),
        };
        if !has_all {
            return Ok(false);
        }
    }
    Ok(true)
}

//! The values of `secretConfig`. The operator copies them into one Secret that all workers mount, so a new Connector restarts no worker.
//! The name of a file depends on its content: a new value changes the connector's settings, which restarts it.

use super::{
    Observed, PoolNames, Settings, authentication::TOKEN_FILE, names::SECRETS_FOLDER, oauth,
    validated::spec_or_default,
};
use crate::{Reason, Refusal, hash};
use k8s_openapi::{ByteString, api::core::v1::Secret};
use klamm_operator_api::{Connector, RunState, SecretKeyRef, WorkerKind};
use klamm_types::decode_text;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The existing Secrets of [`secret_names`], by name.
pub type Secrets = BTreeMap<String, Arc<Secret>>;

/// Key in the Secret of a User.
pub(super) const CLIENT_FILE: &str = "client.properties";
/// File with the names of all files. It shows which values a worker has, and reveals none.
const INDEX: &str = "index";
/// All values of a pool share the 1 MiB of one Secret.
const VALUE_MAX: usize = 64 << 10;

/// Returns the names of the Secrets that plans need.
#[must_use]
pub fn secret_names(names: &PoolNames, connectors: &[Connector]) -> BTreeSet<String> {
    sources(connectors).map(|source| source.name.clone()).chain([names.user(), names.secrets()]).collect()
}

/// Returns the text that a worker replaces by the names of its files.
#[must_use]
pub fn index_reference() -> String {
    reference(INDEX)
}

#[must_use]
pub fn reference(file: &str) -> String {
    format!("${{klammsecrets:{SECRETS_FOLDER}:{file}}}")
}

fn sources(connectors: &[Connector]) -> impl Iterator<Item = &SecretKeyRef> {
    let settings = connectors.iter().flat_map(|connector| connector.spec.secret_config.iter().flatten());
    settings.map(|setting| &setting.secret_key_ref)
}

fn bytes<'a>(secrets: &'a Secrets, name: &str, key: &str) -> Option<&'a [u8]> {
    Some(&secrets.get(name)?.data.as_ref()?.get(key)?.0)
}

pub(crate) fn text<'a>(secrets: &'a Secrets, name: &str, key: &str) -> Option<&'a str> {
    str::from_utf8(bytes(secrets, name, key)?).ok()
}

/// Returns a hash of a value. The Secret's uid is its salt, so that readers of the hash cannot guess a weak password.
pub(super) fn salted_hash(secrets: &Secrets, name: &str, key: &str) -> String {
    let salt = secrets.get(name).and_then(|secret| secret.metadata.uid.as_deref()).unwrap_or_default();
    hash(&[salt.as_bytes(), bytes(secrets, name, key).unwrap_or_default()].concat())
}

/// Returns the name and the content of the file for a value.
/// # Errors
/// Refuses a missing Secret or key, and a value that is no short text.
pub fn file(
    secrets: &Secrets,
    connector: &Connector,
    source: &SecretKeyRef,
) -> Result<(String, String), Refusal> {
    let value = value(secrets, "spec.secretConfig", source)?;
    Ok((file_prefix(connector) + &salted_hash(secrets, &source.name, &source.key), value))
}

/// Returns the text to which `field` refers.
pub(super) fn value(secrets: &Secrets, field: &str, source: &SecretKeyRef) -> Result<String, Refusal> {
    let SecretKeyRef { name, key } = source;
    let manager = secrets
        .get(name)
        .and_then(|secret| secret.metadata.labels.as_ref()?.get("app.kubernetes.io/managed-by"));
    let problem = match bytes(secrets, name, key).map(decode_text) {
        _ if manager.is_some_and(|manager| manager == "klamm-operator") => {
            "belongs to the operator".to_owned()
        }
        Some(Ok(value)) if value.len() <= VALUE_MAX => {
            return Ok(value.trim_end_matches(['\r', '\n']).to_owned());
        }
        Some(Ok(_)) => format!("has more than {VALUE_MAX} bytes in {key}"),
        Some(Err(error)) => format!(
            "has no UTF-8 text in line {} of {key}; spec.connect.volumes can mount it as a file",
            error.line
        ),
        None if secrets.contains_key(name) => format!("has no key {key}"),
        None => "does not exist".to_owned(),
    };
    Err(Refusal::new(Reason::SecretUnusable, format!("{field}: the Secret {name} {problem}")))
}

/// Returns the names and the contents of the files in the pool's Secret.
pub(crate) fn copies<'a>(secrets: &'a Secrets, names: &PoolNames) -> BTreeMap<String, &'a str> {
    let read = |file: &str| text(secrets, &names.secrets(), file);
    let files = read(INDEX).unwrap_or_default().split(' ').filter(|file| *file != INDEX);
    files.filter_map(|file| Some((file.to_owned(), read(file)?))).collect()
}

/// Returns the beginning of the names of a Connector's files.
pub(crate) fn file_prefix(connector: &Connector) -> String {
    hash(connector.metadata.name.as_deref().unwrap_or_default()) + "-"
}

fn has_failure(connector: &Connector) -> bool {
    connector.status.as_ref().is_some_and(|status| {
        let mut states = status.tasks.iter().flatten().map(|task| task.state).chain(status.state);
        states.any(|state| state == RunState::Failed)
    })
}

fn is_used(file: &str, settings: &Settings) -> bool {
    let reference = reference(file);
    settings.values().any(|value| *value == reference)
}

/// Returns the data of the pool's Secret. An old value stays as long as a connector may use it, or as long as the trace of a
/// failure may contain it.
pub(super) fn data(observed: &Observed, wanted: &[WorkerKind]) -> BTreeMap<String, ByteString> {
    let copies = copies(&observed.secrets, &observed.names());
    let mut files: BTreeMap<_, _> =
        copies.into_iter().map(|(file, value)| (file, value.to_owned())).collect();
    let connectors = observed.connectors.as_deref().unwrap_or_default();
    if let Some(running) = observed.all_running(wanted) {
        let failed: Vec<String> = connectors.iter().filter(|one| has_failure(one)).map(file_prefix).collect();
        files.retain(|file, _| {
            running.iter().any(|(_, settings)| is_used(file, settings))
                || failed.iter().any(|prefix| file.starts_with(prefix))
        });
    }
    for connector in connectors {
        let sources = sources(std::slice::from_ref(connector));
        files.extend(sources.filter_map(|source| file(&observed.secrets, connector, source).ok()));
    }
    if let Some(client) = &spec_or_default(&observed.cluster).oauth {
        files.extend(
            oauth::secret(client, &observed.secrets).ok().map(|value| (oauth::SECRET_FILE.to_owned(), value)),
        );
    }
    let index = files.keys().map(String::as_str).chain([INDEX]).collect::<Vec<_>>().join(" ");
    files.insert(INDEX.to_owned(), index);
    if observed.present_pools(wanted).contains(&WorkerKind::Native) {
        let stored = text(&observed.secrets, &observed.names().secrets(), TOKEN_FILE);
        files.insert(TOKEN_FILE.to_owned(), stored.unwrap_or(&observed.fresh_token).to_owned());
    }
    files.into_iter().map(|(file, value)| (file, ByteString(value.into()))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_read_however_it_is_saved_and_has_its_own_hash() {
        let read = |content: &[u8]| {
            let data = Some([("p".to_owned(), ByteString(content.to_vec()))].into());
            let secrets = Secrets::from([("db".to_owned(), Arc::new(Secret { data, ..Secret::default() }))]);
            let source = SecretKeyRef { name: "db".to_owned(), key: "p".to_owned() };
            (value(&secrets, "field", &source).ok(), salted_hash(&secrets, "db", "p"))
        };
        for content in [&b"\xef\xbb\xbf\xc3\xa4\r\n"[..], b"\xff\xfe\xe4\0\r\0\n\0"] {
            assert_eq!(read(content), (Some("ä".to_owned()), hash(content)));
        }
    }
}

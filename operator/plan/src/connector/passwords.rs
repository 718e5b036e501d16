//! Keeps passwords out of `spec.config`, from where they would get into the config topic and its backup.
//!
//! One that the workers have already is no new leak. Its connector runs on, and takes other changes.

use crate::{
    ConditionState, Reason, Refusal,
    connect::{Settings, as_text},
    table,
};
use klamm_operator_api::Connector;
use klamm_security::redaction::{has_password, stands_for};

/// Refuses the passwords that are not in `stored`, the settings of the connector in the pool that would get them.
pub(crate) fn check(connector: &Connector, stored: Option<&Settings>) -> Result<(), Refusal> {
    let is_new = |key: &str, value: &str| {
        !stored.and_then(|all| all.get(key)).is_some_and(|shown| stands_for(shown, value))
    };
    advice(connector, is_new).map_or(Ok(()), |message| Err(Refusal::new(Reason::PasswordInConfig, message)))
}

pub(super) fn warning(connector: &Connector) -> Option<ConditionState> {
    let advice = advice(connector, |_, _| true)?;
    let message =
        format!("{advice}. The connector cannot start on other workers or after a failover until then");
    Some(ConditionState::yes(Reason::PasswordInConfig, message))
}

/// The HTTP sink has several headers in one setting, as in `Accept: text/plain|Authorization: Bearer x`.
fn has_secret_header(key: &str, value: &str) -> bool {
    let mut headers = value.split(['|', ',', '\n']).filter_map(|header| header.split_once(':'));

    key.ends_with("headers")
        && headers.any(|(name, text)| {
            let name = if key == "sensitive.headers" { "secret" } else { name.trim() };
            has_password(&format!("header.{name}"), text)
        })
}

fn advice(connector: &Connector, counts: impl Fn(&str, &str) -> bool) -> Option<String> {
    let settings = as_text("spec.config", connector.spec.config.as_ref()).ok()?;
    let is_secret = |key: &str, value: &str| has_password(key, value) || has_secret_header(key, value);
    let found = settings.iter().filter(|(key, value)| is_secret(key, value) && counts(key, value));
    let keys = Vec::from_iter(found.map(|(key, _)| key.as_str()));
    let first = keys.first()?;

    let remedy = match table::is_derived(connector) {
        true => "name that in spec.table.catalog.secretRef of the Topic".to_owned(),
        false => {
            format!("use spec.secretConfig: [{{key: {first}, secretKeyRef: {{name: SECRET, key: KEY}}}}]")
        }
    };
    Some(format!(
        "spec.config has a password in {}; move the value into a Secret, and {remedy}",
        keys.join(", ")
    ))
}

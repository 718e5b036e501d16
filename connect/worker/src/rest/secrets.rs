//! Keeps secrets out of the answers.
//!
//! | Hidden | From |
//! |---|---|
//! | values of config providers | everybody |
//! | secret settings, also where an error repeats them | everybody |
//! | most other settings, and all texts that can quote a record | callers without `Alter` |

use super::{
    Answer, Failure, Request,
    access::Right,
    plugins::{nested_type, own_type},
};
use crate::{check::check_connector, worker::Worker};
use klamm_advice::Losses;
use klamm_connect_core::{Problem, Properties, Settings, Type};
use klamm_security::redaction::{self, HIDDEN, Secrets, is_mask, mask_with_digest, stands_for};
use serde_json::{Value, json};
use std::{cell::OnceCell, sync::Arc};

/// The settings that the health checks read.
const PUBLIC: [&str; 6] =
    ["name", "connector.class", "tasks.max", "topics", "topics.regex", "table.commit.interval.ms"];

/// The fields with the texts of a connector.
const TEXTS: [&str; 6] = ["trace", "facts", "notices", "progress", "failure", "reasons"];

/// A shorter value occurs in too many harmless words.
const SEARCHED_BYTES_MIN: usize = 4;

/// Returns true if the API masks this setting of `config`.
pub fn is_secret(worker: &Worker, config: &Properties, name: &str, value: &str) -> bool {
    if value.is_empty() || PUBLIC.contains(&name) || worker.settings.providers.is_reference(value) {
        return false;
    }

    match own_type(worker, config, name).or_else(|| nested_type(name)) {
        Some(Type::Password) => true,
        Some(Type::String | Type::List) => holds_secret(value),
        Some(_) => false,
        None if name.ends_with(".auth.credentials.source") => holds_secret(value),
        None => redaction::is_secret(name, value),
    }
}

/// Without one of these marks a value only has names, as `shop.tokens:id` does.
fn holds_secret(value: &str) -> bool {
    let marks = ["://", "=", "@", "{", "Bearer ", "Basic ", "-----BEGIN"];
    marks.iter().any(|mark| value.contains(mark)) && redaction::is_secret("", value)
}

/// Returns the values that no text about these connectors may repeat.
fn secrets_of<'a>(worker: &Worker, configs: impl IntoIterator<Item = &'a Properties>) -> Secrets {
    let mut secrets = Secrets::default();
    for config in configs {
        for (name, value) in config {
            let mut values = worker.settings.providers.values_in(value);
            values.extend(is_secret(worker, config, name, value).then(|| value.clone()));

            // An error about a list repeats one of its elements.
            let pieces = values.iter().flat_map(|value| value.split(',').chain([value.as_str()]));
            for value in pieces.filter(|value| value.trim().len() >= SEARCHED_BYTES_MIN) {
                secrets.add(value);
                secrets.learn(name, value);
            }
        }
    }
    secrets
}

/// Like [`check_connector`], with messages for an answer.
pub async fn check(worker: &Worker, config: &Properties) -> (Settings, Vec<Problem>) {
    let secrets = secrets_of(worker, [config]);
    let (settings, mut problems) = check_connector(&worker.settings, &worker.plugins, config).await;
    for problem in &mut problems {
        problem.message = secrets.hide_known(&problem.message);

        // Any other name can be made from a value, as `transforms.ALIAS.type` is.
        if !config.contains_key(&problem.key) && own_type(worker, config, &problem.key).is_none() {
            problem.key = secrets.hide_known(&problem.key);
        }
    }
    (settings, problems)
}

fn stored(worker: &Worker, connector: &str) -> Arc<Properties> {
    worker.configs.read().connectors().get(connector).cloned().unwrap_or_default()
}

/// Replaces each mask with the value that the connector has.
pub fn unmask(worker: &Worker, connector: &str, config: &mut Properties) -> Result<(), Failure> {
    let stored = stored(worker, connector);
    for (name, value) in config.iter_mut().filter(|(_, value)| is_mask(value)) {
        let Some(kept) = stored.get(name).filter(|kept| value.as_str() == HIDDEN || stands_for(value, kept))
        else {
            return Err(Failure(
                400,
                format!("{name} is masked, and the connector has no such value. Send the value."),
            ));
        };
        value.clone_from(kept);
    }
    Ok(())
}

/// The answer of each route passes through here.
pub fn conceal(request: &Request, answer: Answer) -> Answer {
    let view = |name: &str| View { request, config: stored(&request.worker, name), secrets: OnceCell::new() };
    let path: Vec<&str> = request.path.iter().map(String::as_str).collect();
    let own = view(path.get(1).copied().unwrap_or_default());

    // These answers repeat the errors of several connectors.
    if matches!(path[..], ["iceberg", ..] | ["connectors", _, "resync" | "verify" | "repair" | "accept"]) {
        let configs = request.worker.configs.read().connectors().clone();
        own.secrets.get_or_init(|| secrets_of(&request.worker, configs.values().map(|config| &**config)));
    }

    let mut reply = answer.map_err(|failure| match failure {
        // It repeats only the path. To hide a part of that would confirm a guessed password.
        Failure(404, _) => failure,
        Failure(status, message) => Failure(status, own.without_secrets(&message)),
    })?;
    let body = &mut reply.body;
    match path[..] {
        ["connectors"] if reply.status == 201 => {
            view(body["name"].as_str().unwrap_or_default()).conceal(body)
        }
        ["connectors"] => {
            for (name, connector) in body.as_object_mut().into_iter().flatten() {
                view(name).conceal(connector);
            }
        }
        ["connectors", _, "config"] if !body["config"].is_object() => own.mask(body),
        // Users choose the names of their fields, and send offsets back.
        ["connectors", _, "offsets" | "topics"] => {}
        ["tables", _] if reply.status >= 500 => own.rewrite_texts(body),
        ["connectors" | "tables", ..] => own.conceal(body),
        ["iceberg", ..] if reply.status >= 500 => own.rewrite_texts(&mut body["error"]["message"]),
        _ => {}
    }
    Ok(reply)
}

/// One connector, as the caller may see it.
struct View<'a> {
    request: &'a Request,
    config: Arc<Properties>,
    /// Providers read files, and most answers have no text.
    secrets: OnceCell<Secrets>,
}

impl View<'_> {
    fn conceal(&self, document: &mut Value) {
        document.as_array_mut().into_iter().flatten().for_each(|element| self.conceal(element));
        let only_has_losses = document["trace"].as_str().is_some_and(Losses::is_trace);

        for (name, value) in document.as_object_mut().into_iter().flatten() {
            match name.as_str() {
                "config" => self.mask(value),
                "losses" => {}
                name if TEXTS.contains(&name) => self.rewrite_texts(value),
                _ => self.conceal(value),
            }
        }

        if let Some(value) = document.get_mut("losses") {
            let losses: Losses = serde_json::from_value(value.take()).unwrap_or_default();
            let losses = losses.redact(|text| self.shown(text));
            *value = json!(losses);

            // Clients tell such a trace from an error by its first words.
            if only_has_losses {
                document["trace"] = json!(losses.trace());
            }
        }
    }

    fn mask(&self, settings: &mut Value) {
        for (name, value) in settings.as_object_mut().into_iter().flatten() {
            let text = value.as_str().unwrap_or_default();
            if self.request.right < Right::Alter && !PUBLIC.contains(&name.as_str()) {
                *value = HIDDEN.into();
            } else if is_secret(&self.request.worker, &self.config, name, text) {
                *value =
                    if self.request.wants_digests { mask_with_digest(text).into() } else { HIDDEN.into() };
            }
        }
    }

    fn rewrite_texts(&self, value: &mut Value) {
        match value {
            Value::String(text) => *text = self.shown(text).unwrap_or_else(|| HIDDEN.to_owned()),
            Value::Array(elements) => elements.iter_mut().for_each(|element| self.rewrite_texts(element)),
            Value::Object(fields) => fields.values_mut().for_each(|field| self.rewrite_texts(field)),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    fn shown(&self, text: &str) -> Option<String> {
        (self.request.right == Right::Alter).then(|| self.without_secrets(text))
    }

    fn without_secrets(&self, text: &str) -> String {
        self.secrets.get_or_init(|| secrets_of(&self.request.worker, [&*self.config])).hide_known(text)
    }
}

//! The REST API against a store, without a broker.

mod compaction;
mod contracts;
mod records;
mod rights;
mod transcripts;
mod upgrade;

use klamm_registry_core::{AllRights, EncodedRecord, Request, Rights, Store};
use serde_json::{Value, json};

/// A store with its log.
#[derive(Default)]
struct Registry {
    store: Store,
    log: Vec<EncodedRecord>,
}

impl Registry {
    fn load(log: impl IntoIterator<Item = EncodedRecord>) -> Self {
        let mut registry = Self::default();
        log.into_iter().for_each(|record| registry.append(record));
        registry
    }

    fn append(&mut self, record: EncodedRecord) {
        let applied =
            self.store.apply_encoded(record.key.as_bytes(), record.value.as_deref().map(str::as_bytes));
        applied.expect("the record is readable");
        self.store.check_invariants();
        self.log.push(record);
    }

    /// `line` is the method and the target. Returns the body of the response, also that of an error.
    fn send_as(&mut self, rights: &dyn Rights, line: &str, body: &str) -> Value {
        let (method, target) = line.split_once(' ').expect("the line has a method");
        let answer = Request::parse(method, target, body.as_bytes()).and_then(|request| match request {
            Request::Read(query) => {
                let answer = query.answer(&self.store, rights);
                let settled = query.settled_answer(&self.store, rights);
                assert!(settled.is_none() || settled == answer.clone().ok());
                answer
            }
            Request::Write(command) => {
                let command = command.without_alias(&self.store);
                let decision = command.decide(&self.store, rights)?;
                let forwarded: klamm_registry_core::Command =
                    serde_json::from_value(json!(command)).expect("it is JSON");
                assert_eq!(forwarded.decide(&self.store, &AllRights).as_ref(), Ok(&decision));
                decision
                    .records
                    .iter()
                    .filter_map(|record| record.encode())
                    .for_each(|record| self.append(record));
                Ok(decision.answer)
            }
        });
        let body = answer.unwrap_or_else(|error| error.to_json());
        if body.is_empty() { Value::Null } else { serde_json::from_str(&body).expect("the answer is JSON") }
    }

    fn send(&mut self, line: &str, body: &str) -> Value {
        self.send_as(&AllRights, line, body)
    }

    fn register(&mut self, subject: &str, schema: &str) -> Value {
        self.send(&format!("POST /subjects/{subject}/versions"), &json!({"schema": schema}).to_string())
    }
}

/// An Avro record of this name. A field `a` is an int, and `a?` has a default.
fn avro(name: &str, fields: &str) -> String {
    let field = |field: &str| match (field.strip_suffix('?'), field.split_once(':')) {
        (Some(name), _) => format!(r#"{{"name":"{name}","type":"int","default":0}}"#),
        (None, Some((name, kind))) => format!(r#"{{"name":"{name}","type":"{kind}"}}"#),
        (None, None) => format!(r#"{{"name":"{field}","type":"int"}}"#),
    };
    let fields: Vec<_> = fields.split(',').filter(|one| !one.is_empty()).map(field).collect();
    format!(r#"{{"type":"record","name":"{name}","fields":[{}]}}"#, fields.join(","))
}

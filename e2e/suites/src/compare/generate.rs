//! Generates random sequences of requests. A seed gives the same sequence for the same APIs.

use super::encode::{default_value, zero};
use super::names::identity;
use super::pools::{POOLS, WEIGHTS};
use super::request::Request;
use super::schema::Api;
use klamm_schema::{Field, Random, Structure, Type};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The usual and the odd values of [`POOLS`], parsed.
static VALUES: LazyLock<BTreeMap<&str, [Vec<Value>; 2]>> = LazyLock::new(|| {
    let parsed =
        |text: &str| serde_json::from_str(text).expect("the pools are valid JSON; a test reads them");
    POOLS.iter().map(|pool| (pool.name, [parsed(pool.usual), parsed(pool.odd)])).collect()
});

pub struct Generator<'a> {
    apis: &'a [Api],
    random: Random,
    sequence: Vec<Request>,
    api: &'a Api,
    version: i16,
    /// The current request may still get an odd value.
    may_be_odd: bool,
}

impl<'a> Generator<'a> {
    /// `apis` must not be empty.
    pub fn new(apis: &'a [Api], seed: u64) -> Generator<'a> {
        Generator {
            apis,
            random: Random(seed),
            sequence: Vec::new(),
            api: &apis[0],
            version: 0,
            may_be_odd: false,
        }
    }

    /// Returns a sequence of up to `length` requests. Most begin with a new topic.
    pub fn sequence(mut self, length: usize) -> Vec<Request> {
        if self.random.below(8) > 0 {
            let topic = json!({ "Name": "$t0", "NumPartitions": 2, "ReplicationFactor": 1 });
            self.add("CreateTopics", Some(json!({ "Topics": [topic], "timeoutMs": 5000 })));
        }
        for _ in 0..length {
            let mut ticket = self.random.below(WEIGHTS.iter().map(|(_, weight)| weight).sum());
            let chosen = WEIGHTS.iter().find(|(_, weight)| {
                let chosen = ticket < *weight;
                ticket = ticket.saturating_sub(*weight);
                chosen
            });
            if let Some((name, _)) = chosen {
                self.add(name, None);
            }
        }
        self.sequence
    }

    /// Adds a request in a random version, if both brokers serve the API.
    fn add(&mut self, name: &str, body: Option<Value>) {
        let Some(api) = self.apis.iter().find(|api| api.name == name) else { return };
        (self.api, self.version) =
            (api, api.versions.from + self.below(api.versions.to - api.versions.from + 1));
        if name == "JoinGroup" && self.version == 0 && self.random.below(8) > 0 {
            self.version = api.versions.to; // version 0 waits for other members as long as the session timeout
        }
        self.may_be_odd = self.random.below(3) == 0;
        let body = body.unwrap_or_else(|| self.structure(&api.request.structures[0]));
        self.sequence.push(Request { api: name.to_owned(), version: self.version, body });
    }

    fn below(&mut self, bound: i16) -> i16 {
        self.random.below(bound.cast_unsigned().into()) as i16
    }

    fn structure(&mut self, structure: &Structure) -> Value {
        let mut body = match self.choose(&structure.name) {
            Some(Value::Object(fields)) => fields,
            _ => Map::new(),
        };
        let version = self.version;
        for field in structure.fields.iter().filter(|field| field.versions.contains(version)) {
            if !body.contains_key(&field.name) {
                body.insert(field.name.clone(), self.field(structure, field));
            }
        }
        Value::Object(body)
    }

    fn field(&mut self, structure: &Structure, field: &Field) -> Value {
        let nullable = field.nullable.is_some_and(|nullable| nullable.contains(self.version));
        let pool = format!("{}.{}", structure.name, field.name);
        let pool = if VALUES.contains_key(&*pool) { &pool } else { &field.name };
        // The pool of `Partitions` has numbers, but some requests have structures there.
        let has_structures =
            matches!(&field.kind, Type::Array(element) if matches!(**element, Type::Structure(_)));
        let chosen = self.choose(pool).filter(|value| !has_structures || value.is_array() || value.is_null());
        match (&field.kind, chosen) {
            (_, Some(Value::Null)) if !nullable => default_value(field),
            (Type::Array(_), Some(value)) if !value.is_array() && !value.is_null() => {
                let more = if self.random.below(4) == 0 { self.choose(pool) } else { None };
                let more = more.filter(|other| *other != value && !other.is_array() && !other.is_null());
                Value::Array(std::iter::once(value).chain(more).collect())
            }
            (_, Some(value)) => value,
            (_, None) if nullable && self.random.below(8) == 0 => Value::Null,
            (Type::Array(element), None) => {
                let count = 1 + self.random.below(4) / 3;
                let mut elements: Vec<Value> = (0..count).map(|_| self.element(element)).collect();
                // Clients name each topic, partition and member once.
                elements.dedup_by_key(|element| identity(element));
                Value::Array(elements)
            }
            (Type::Structure(_) | Type::Bool, None) => self.element(&field.kind),
            (_, None) => default_value(field),
        }
    }

    /// Returns a value for which there is no pool.
    fn element(&mut self, kind: &Type) -> Value {
        match kind {
            Type::Structure(name) => {
                let api = self.api;
                api.request.structure(name).map_or(Value::Null, |structure| self.structure(structure))
            }
            Type::Bool => json!(self.random.below(2) == 0),
            _ => zero(kind),
        }
    }

    fn choose(&mut self, pool: &str) -> Option<Value> {
        let [usual, odd] = VALUES.get(pool)?;
        let is_odd = self.may_be_odd && !odd.is_empty() && self.random.below(4) == 0;
        self.may_be_odd &= !is_odd;
        let values = if is_odd { odd } else { usual };
        let mut value = values[self.random.below(values.len() as u64) as usize].clone();
        self.refer(&mut value);
        Some(value)
    }

    /// Replaces `@member`, `@producer` and `@session` by ids from the answers to earlier requests.
    fn refer(&mut self, value: &mut Value) {
        match value {
            Value::Array(values) => values.iter_mut().for_each(|value| self.refer(value)),
            Value::Object(fields) => fields.values_mut().for_each(|value| self.refer(value)),
            Value::String(text) => match text.as_str() {
                "@member" => {
                    *value = self.id_of("JoinGroup").map_or(json!(""), |id| json!(format!("compare-{id}")))
                }
                "@producer" => *value = self.id_of("InitProducerId").map_or(json!(-1), |id| json!(id)),
                "@session" => *value = self.id_of("Fetch").map_or(json!(0), |id| json!(id)),
                _ => {}
            },
            _ => {}
        }
    }

    /// Returns the symbol of an id from the answer to one of the last requests of an API.
    fn id_of(&mut self, api: &str) -> Option<String> {
        let requests = self.sequence.iter().enumerate().rev().filter(|(_, request)| request.api == api);
        let numbers: Vec<usize> = requests.map(|(at, _)| at + 1).take(3).collect();
        let chosen = self.random.below(numbers.len().max(1) as u64) as usize;
        numbers.get(chosen).map(|number| format!("<{number}>"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::{encode::encode, names::Names, schema};

    #[test]
    fn random_requests_are_valid_and_repeatable() {
        let apis = schema::tests::all_apis();
        for seed in 0..200 {
            let sequence = Generator::new(&apis, seed).sequence(20);
            assert_eq!(sequence, Generator::new(&apis, seed).sequence(20));
            for request in sequence {
                let api = schema::find(&apis, &request.api).unwrap();
                let body = Names::new(1, 0, 0).resolve(&request.body);
                encode(&api.request, request.version, &body)
                    .unwrap_or_else(|error| panic!("{request}: {error:#}"));
            }
        }
    }

    #[test]
    fn every_pool_and_api_is_used() {
        let apis = schema::tests::all_apis();
        let structures = || apis.iter().flat_map(|api| &api.request.structures);
        for pool in POOLS.iter().map(|pool| pool.name) {
            let used = structures().any(|structure| {
                let fields = structure.fields.iter().map(|field| &field.name);
                structure.name == pool
                    || fields
                        .into_iter()
                        .any(|name| name == pool || format!("{}.{name}", structure.name) == pool)
            });
            assert!(used, "{pool} is no field");
        }
        WEIGHTS.iter().for_each(|(name, _)| assert!(schema::find(&apis, name).is_ok(), "{name}"));
    }
}

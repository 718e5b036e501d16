//! Translates between the symbols of a sequence and the values of one broker. Equal answers of two brokers have equal symbols.

use super::request::rename;
use super::text::find_uuid;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Length of a UUID as text.
const UUID: usize = 36;

/// Clocks of clients are not later than the start of a sequence by a multiple of this.
const HOUR_MS: i64 = 3_600_000;

/// Numbers that identify something, by the name of their field.
const NUMBERED: [&str; 3] = ["ProducerId", "SessionId", "SubscriptionId"];

/// Texts for people. `ErrorMessage` is not among them: applications match on it.
const MESSAGES: [&str; 3] = ["StatusDetail", "Documentation", "BatchIndexErrorMessage"];

/// Properties of a machine or of its metadata log.
const OF_MACHINES: [&str; 3] = ["FinalizedFeaturesEpoch", "TotalBytes", "UsableBytes"];

/// Fields that identify an element of a list. Lists are sorted by them, because Kafka promises no order.
const KEYS: [&str; 16] = [
    "LogDir",
    "TransactionalId",
    "Name",
    "Topic",
    "TopicName",
    "TopicId",
    "GroupId",
    "Key",
    "ResourceName",
    "PartitionIndex",
    "Partition",
    "Index",
    "PartitionId",
    "MemberId",
    "ApiKey",
    "NodeId",
];

/// Lists with a promised order.
const ORDERED: [&str; 2] = ["Records", "Headers"];

/// The names and ids of one sequence on one broker.
pub struct Names {
    /// Prefix of the topics and groups, such as `c17-`.
    prefix: String,
    began_ms: i64,
    port: u16,
    ids: Vec<Id>,
    /// The latest epoch and partitions of each member, by their symbols.
    members: BTreeMap<String, Value>,
}

/// An id that an answer revealed.
struct Id {
    symbol: String,
    /// Name of the field of a number. Empty for a UUID, which may be part of any text.
    field: String,
    value: Value,
}

impl Names {
    pub fn new(sequence: u64, began_ms: i64, port: u16) -> Names {
        Names { prefix: format!("c{sequence}-"), began_ms, port, ids: Vec::new(), members: BTreeMap::new() }
    }

    /// Returns the symbol of a topic of this sequence.
    pub fn own(&self, topic: &str) -> Option<String> {
        topic.strip_prefix(&self.prefix).map(|name| format!("${name}"))
    }

    pub fn add_folder(&mut self, path: &str) {
        self.ids.push(Id { symbol: "<folder>".to_owned(), field: String::new(), value: json!(path) });
    }

    /// Remembers the current id of a topic, as text. A former id of the same name stays known.
    pub fn add_topic_id(&mut self, topic: &str, id: &str) {
        let symbol = format!("<{topic}>");
        if id.is_empty() || self.ids.iter().any(|known| known.value == id) {
            return;
        }
        let former = self.ids.iter_mut().filter(|known| known.symbol == symbol);
        former.for_each(|known| known.symbol = format!("<former {topic}>"));
        self.ids.push(Id { symbol, field: String::new(), value: json!(id) });
    }

    /// Replaces the symbols in a request.
    pub fn resolve(&self, body: &Value) -> Value {
        match body {
            Value::String(text) => self.resolve_text(text),
            Value::Array(values) => values.iter().map(|value| self.resolve(value)).collect(),
            Value::Object(fields) => {
                fields.iter().map(|(name, value)| (name.clone(), self.resolve(value))).collect()
            }
            _ => body.clone(),
        }
    }

    fn resolve_text(&self, text: &str) -> Value {
        let offset = text.strip_prefix("now").map(|offset| if offset.is_empty() { "0" } else { offset });
        if let Some(offset) = offset.and_then(|offset| offset.parse::<i64>().ok()) {
            return json!(self.began_ms + offset);
        }
        for (start, unknown) in [("<epoch ", json!(1)), ("<owned ", json!([]))] {
            if text.starts_with(start) {
                return self.members.get(text).cloned().unwrap_or(unknown);
            }
        }
        let mut resolved = text.to_owned();
        for id in &self.ids {
            match &id.value {
                Value::String(value) => resolved = resolved.replace(&id.symbol, value),
                value if text == id.symbol => return value.clone(),
                _ => {}
            }
        }
        json!(resolved.replace('$', &self.prefix))
    }

    /// Replaces the values in the answer to request `number` by symbols, and sorts its lists.
    pub fn normalise(&mut self, number: usize, mut answer: Value) -> Value {
        self.drop_foreign(&mut answer);
        self.note_member(&answer);
        self.reveal(number, "", &answer);
        self.symbolise("", &mut answer);
        answer
    }

    fn note_member(&mut self, answer: &Value) {
        let (Some(member), Some(1..)) = (answer["MemberId"].as_str(), answer["MemberEpoch"].as_i64()) else {
            return;
        };
        self.members.insert(format!("<epoch {member}>"), answer["MemberEpoch"].clone());
        if let Some(owned) = answer["Assignment"].get("TopicPartitions") {
            self.members.insert(format!("<owned {member}>"), owned.clone());
        }
    }

    /// Removes elements of lists that belong to other sequences.
    fn drop_foreign(&self, value: &mut Value) {
        match value {
            Value::Object(fields) => fields.values_mut().for_each(|value| self.drop_foreign(value)),
            Value::Array(values) => {
                values.retain(|value| !self.is_foreign(value));
                values.iter_mut().for_each(|value| self.drop_foreign(value));
            }
            _ => {}
        }
    }

    /// Gives a symbol to each new id in an answer.
    fn reveal(&mut self, number: usize, field: &str, value: &Value) {
        match value {
            Value::Object(fields) => fields.iter().for_each(|(name, value)| self.reveal(number, name, value)),
            Value::Array(values) => values.iter().for_each(|value| self.reveal(number, field, value)),
            Value::Number(id) if NUMBERED.contains(&field) && !matches!(id.as_i64(), Some(-1 | 0)) => {
                self.add(number, field, value.clone());
            }
            Value::String(text) => {
                if let Some(at) = find_uuid(text) {
                    self.add(number, "", json!(text[at..at + UUID]));
                }
            }
            _ => {}
        }
    }

    fn add(&mut self, number: usize, field: &str, value: Value) {
        if self.ids.iter().any(|known| known.field == field && known.value == value) {
            return;
        }
        let plain = format!("<{number}>");
        let mut symbols =
            std::iter::once(plain).chain(('b'..='z').map(|letter| format!("<{number}{letter}>")));
        let free = symbols.find(|symbol| self.ids.iter().all(|known| known.symbol != *symbol));
        self.ids.extend(free.map(|symbol| Id { symbol, field: field.to_owned(), value }));
    }

    fn symbolise(&self, field: &str, value: &mut Value) {
        match value {
            Value::Object(fields) => fields.iter_mut().for_each(|(name, value)| self.symbolise(name, value)),
            Value::Array(values) => {
                values.iter_mut().for_each(|value| self.symbolise(field, value));
                if !ORDERED.contains(&field) {
                    values.sort_by_cached_key(sorting_key);
                }
            }
            Value::String(_) | Value::Number(_) if OF_MACHINES.contains(&field) => *value = json!("(any)"),
            Value::String(_) if MESSAGES.contains(&field) => *value = json!("(text)"),
            Value::String(_) => rename(value, &|text| self.symbolise_text(text)),
            Value::Number(number) => {
                let number = number.as_i64().unwrap_or_default();
                if field == "Port" && number == i64::from(self.port) {
                    *value = json!("(port)");
                } else if let Some(id) = self.ids.iter().find(|id| id.field == field && id.value == *value) {
                    *value = json!(id.symbol);
                } else {
                    self.symbolise_time(number, value);
                }
            }
            _ => {}
        }
    }

    /// Clients use the time of the start and earlier ones, or much later ones; what is between them is the broker's clock.
    fn symbolise_time(&self, number: i64, value: &mut Value) {
        let offset = number.saturating_sub(self.began_ms);
        *value = match offset {
            0 => json!("now"),
            1..HOUR_MS => json!("(the broker's time)"),
            _ if offset.abs() < 10 * HOUR_MS => json!(format!("now{offset:+}")),
            _ => return,
        };
    }

    fn symbolise_text(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for id in &self.ids {
            if let Value::String(value) = &id.value {
                text = text.replace(value, &id.symbol);
            }
        }
        text.replace(&self.prefix, "$") // after the ids, which may contain it
    }

    /// Returns true if an element of a list belongs to another sequence or to the broker.
    fn is_foreign(&self, value: &Value) -> bool {
        let is_foreign = |name: &str| {
            !name.starts_with(&self.prefix) && (belongs_to_a_sequence(name) || name.starts_with("__"))
        };
        match value {
            Value::Object(fields) => {
                KEYS.iter().any(|key| fields.get(*key).and_then(Value::as_str).is_some_and(is_foreign))
            }
            _ => false,
        }
    }
}

/// Returns true for names such as `c17-t0`.
fn belongs_to_a_sequence(name: &str) -> bool {
    let number = name.strip_prefix('c').and_then(|rest| rest.split_once('-')).map(|(number, _)| number);
    number.is_some_and(|number| number.parse::<u64>().is_ok())
}

fn sorting_key(value: &Value) -> (Vec<String>, String) {
    let mut plain = value.clone();
    if let Some(fields) = plain.as_object_mut() {
        fields.remove("ErrorMessage"); // it may differ between the brokers
    }
    (identity(value), plain.to_string())
}

/// Returns the fields that identify an element of a list. An element without such fields identifies itself.
pub fn identity(value: &Value) -> Vec<String> {
    // Numbers in the order of their value, up to the largest partition.
    let text =
        |value: &Value| value.as_i64().map_or_else(|| value.to_string(), |number| format!("{number:06}"));
    match value {
        Value::Object(fields) => KEYS.iter().filter_map(|key| fields.get(*key).map(text)).collect(),
        _ => vec![text(value)],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "0a0b0c0d-0000-4000-8000-000000000001";

    fn check(answer: Value, expected: Value) {
        let mut names = Names::new(17, 1_700_000_000_000, 9092);
        names.add_topic_id("$t0", "0a0b0c0d-0000-4000-8000-00000000000f");
        assert_eq!(names.normalise(3, answer), expected);
    }

    #[test]
    fn values_of_a_broker_become_symbols() {
        check(
            json!({ "MemberId": format!("x-{ID}"), "Leader": ID }),
            json!({ "MemberId": "x-<3>", "Leader": "<3>" }),
        );
        check(
            json!({ "ProducerId": 4000, "SessionId": 7 }),
            json!({ "ProducerId": "<3>", "SessionId": "<3b>" }),
        );
        check(json!({ "Name": "c17-t1", "Port": 9092 }), json!({ "Name": "$t1", "Port": "(port)" }));
        check(
            json!([1_699_999_999_000_i64, 1_700_000_000_009_i64]),
            json!(["(the broker's time)", "now-1000"]),
        );
        check(json!({ "TopicId": "0a0b0c0d-0000-4000-8000-00000000000f" }), json!({ "TopicId": "<$t0>" }));
    }

    #[test]
    fn lists_are_sorted_and_without_other_sequences() {
        let topics =
            json!([{ "Name": "c17-t1" }, { "Name": "c16-t0" }, { "Name": "c17-t0" }, { "Name": "cat-1" }]);
        check(topics, json!([{ "Name": "$t0" }, { "Name": "$t1" }, { "Name": "cat-1" }]));
        check(
            json!([{ "Partition": 10 }, { "Partition": 9 }]),
            json!([{ "Partition": 9 }, { "Partition": 10 }]),
        );
        check(
            json!({ "Records": [{ "Key": "b" }, { "Key": "a" }] }),
            json!({ "Records": [{ "Key": "b" }, { "Key": "a" }] }),
        );
    }

    #[test]
    fn requests_use_what_was_revealed() {
        let mut names = Names::new(17, 1_700_000_000_000, 9092);
        names.normalise(1, json!({ "MemberId": format!("x-{ID}") }));
        names.normalise(2, json!({ "ProducerId": 4000 }));
        let request = json!({ "a": "x-<1>", "b": "<2>", "c": "$t0", "d": "now-5", "e": "<9>" });
        let resolved = json!({ "a": format!("x-{ID}"), "b": 4000, "c": "c17-t0", "d": 1_699_999_999_995_i64, "e": "<9>" });
        assert_eq!(names.resolve(&request), resolved);
    }

    #[test]
    fn a_topic_that_is_created_again_has_a_new_id() {
        let mut names = Names::new(17, 0, 9092);
        names.add_topic_id("$t0", ID);
        names.add_topic_id("$t0", &ID.replace('1', "2"));
        assert_eq!(names.normalise(1, json!({ "TopicId": ID })), json!({ "TopicId": "<former $t0>" }));
        assert_eq!(names.resolve(&json!("<$t0>")), json!(ID.replace('1', "2")));
    }
}

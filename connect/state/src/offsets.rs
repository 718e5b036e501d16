//! The offsets of sources. A key is `["connector",{partition}]` and a value is the offset, both as JSON.

use crate::{Entry, Table};
use klamm_connect_core::java::hash_bucket;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub type Position = serde_json::Map<String, Value>;

#[derive(Clone, Debug)]
struct Stored {
    /// Kafka's worker compares the bytes of keys, so a key keeps the order of fields in which it was found.
    key: Vec<u8>,
    partition: Position,
    offset: Position,
    /// The bytes of `offset`. Each write of the file of offsets needs them for all entries.
    value: Vec<u8>,
}

#[derive(Clone, Debug, Default)]
pub struct SourceOffsetTable {
    /// By connector and by the text of the partition.
    stored: BTreeMap<(String, String), Stored>,
    /// Records that no native connector can have written. The file of offsets keeps them.
    foreign: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
}

impl Table for SourceOffsetTable {
    fn apply(&mut self, _offset: i64, key: &[u8], value: Option<&[u8]>) {
        let Ok((connector, partition)) = serde_json::from_slice::<(String, Position)>(key) else {
            self.foreign.insert(key.to_vec(), value.map(<[u8]>::to_vec));
            return;
        };
        let place = (connector, java_text(&partition));
        match value.and_then(|value| Some((serde_json::from_slice(value).ok()?, value.to_vec()))) {
            Some((offset, value)) => {
                self.stored.insert(place, Stored { key: key.to_vec(), partition, offset, value })
            }
            None => self.stored.remove(&place),
        };
    }
}

impl SourceOffsetTable {
    #[must_use]
    pub fn get(&self, connector: &str, partition: &Position) -> Option<&Position> {
        self.stored.get(&(connector.to_owned(), java_text(partition))).map(|stored| &stored.offset)
    }

    /// Each partition of a connector with its offset.
    pub fn of<'a>(&'a self, connector: &'a str) -> impl Iterator<Item = (&'a Position, &'a Position)> {
        let own = self.stored.range((connector.to_owned(), String::new())..);
        let own = own.take_while(move |((name, _), _)| name == connector);
        own.map(|(_, stored)| (&stored.partition, &stored.offset))
    }

    #[must_use]
    pub fn put(&self, connector: &str, partition: &Position, offset: Option<&Position>) -> Entry {
        let place = (connector.to_owned(), java_text(partition));
        let new_key = || format!("[{},{}]", json!(connector), place.1).into_bytes();
        let key = self.stored.get(&place).map_or_else(new_key, |stored| stored.key.clone());
        Entry { key, value: offset.map(|offset| java_text(offset).into_bytes()) }
    }

    #[must_use]
    pub fn entries(&self) -> Vec<Entry> {
        let own = self.stored.values().map(|one| (one.key.clone(), Some(one.value.clone())));
        own.chain(self.foreign.clone()).map(|(key, value)| Entry { key, value }).collect()
    }
}

/// Writes the fields in the order of a Java `HashMap`, which is what Java's connectors keep them in.
fn java_text(position: &Position) -> String {
    let mut fields: Vec<_> = position.iter().collect();
    fields.sort_by_key(|(name, _)| (hash_bucket(name, position.len()), *name));
    let fields: Vec<_> = fields.into_iter().map(|(name, value)| format!("{}:{value}", json!(name))).collect();
    format!("{{{}}}", fields.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_have_the_order_of_java() {
        let check = |text: &str| assert_eq!(java_text(&serde_json::from_str(text).unwrap()), text);
        check(r#"{"protocol":"1","table":"shop.orders"}"#);
        check(r#"{"cluster":"a","partition":0,"topic":"t"}"#);
        check(r#"{"timestamp_nanos":0,"incrementing":1,"timestamp":2}"#);
    }

    #[test]
    fn a_key_keeps_its_bytes() {
        let (mut table, key) = (SourceOffsetTable::default(), br#"["c",{"b":1,"a":2}]"#);
        table.apply(0, key, Some(br#"{"at":5}"#));
        let partition = serde_json::from_str(r#"{"a":2,"b":1}"#).unwrap();
        assert_eq!(table.get("c", &partition).unwrap()["at"], 5);
        assert_eq!(table.put("c", &partition, None).key, key);
    }
}

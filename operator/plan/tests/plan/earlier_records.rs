//! The records that the operator's plan of 7ba732f has written for a secured Cluster, two Topics and a User.

use klamm_operator_api::Cluster;
use klamm_plan::{cluster::Accepted, topic, user};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

/// Returns true if `read` has each value of `stored`. It may have further fields.
fn has_all_of(read: &Value, stored: &Value) -> bool {
    match stored {
        Value::Object(fields) => fields.iter().all(|(name, value)| has_all_of(&read[name], value)),
        Value::Array(all) => all.iter().enumerate().all(|(index, value)| has_all_of(&read[index], value)),
        _ => read == stored,
    }
}

fn check<T: DeserializeOwned + Serialize>(name: &str) {
    let records: Value = serde_json::from_str(include_str!("records-7ba732f.json")).unwrap();
    let read = json!(T::deserialize(&records[name]).unwrap());
    assert!(has_all_of(&read, &records[name]), "{name}: {read:#}");
}

#[test]
fn the_records_of_7ba732f_open_whole() {
    check::<Cluster>("cluster");
    check::<Accepted>("accepted");
    check::<Vec<topic::Owner>>("topics");
    check::<user::Owners>("users");
}

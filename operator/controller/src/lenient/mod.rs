//! Decodes each custom resource alone. The API server accepts objects that the operator's types do not, and one of them
//! would otherwise fail the list of all namespaces.
//!
//! An unreadable object must not be left out, because it would look deleted. It stays without its unreadable fields and
//! gets the annotation [`UNREADABLE`], which pauses it and which its status reports.

mod shallow;

use futures::{Stream, TryStreamExt};
use klamm_operator_api::annotation::UNREADABLE;
use kube::{
    Api, Resource, ResourceExt,
    api::ObjectMeta,
    runtime::watcher::{self, Event},
};
use serde::{
    Deserialize, Deserializer,
    de::{DeserializeOwned, DeserializeSeed, Error},
};
use serde_json::{Value, json};
use shallow::Shallow;
use std::{borrow::Cow, cell::Cell, fmt::Debug};

const LEVELS_MAX: usize = 64;

#[derive(Clone, Debug)]
pub(crate) struct Lenient<K>(pub(crate) K);

pub(crate) fn watch<K>(
    api: Api<Lenient<K>>,
    config: watcher::Config,
) -> impl Stream<Item = watcher::Result<Event<K>>> + Send
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + 'static,
{
    watcher::watcher(api, config).map_ok(|event| match event {
        Event::Apply(object) => Event::Apply(object.0),
        Event::Delete(object) => Event::Delete(object.0),
        Event::Init => Event::Init,
        Event::InitApply(object) => Event::InitApply(object.0),
        Event::InitDone => Event::InitDone,
    })
}

impl<'de, K: Resource + DeserializeOwned> Deserialize<'de> for Lenient<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let is_cut = Cell::new(false);
        let json = Shallow { levels: LEVELS_MAX, is_cut: &is_cut }.deserialize(deserializer)?;
        let mut errors = Vec::from_iter(
            is_cut.get().then(|| format!("a value is nested more than {LEVELS_MAX} levels deep")),
        );
        let mut object =
            K::deserialize(&json).or_else(|_| readable_part(&json, &mut errors)).map_err(D::Error::custom)?;
        if !errors.is_empty() {
            object.annotations_mut().insert(UNREADABLE.to_owned(), errors.join("; "));
        }
        Ok(Self(object))
    }
}

/// Begins with the fields that any of the kinds requires, and adds each other field that can be decoded. An unreadable
/// status is no error, because the operator writes a new one.
fn readable_part<K: DeserializeOwned>(json: &Value, errors: &mut Vec<String>) -> serde_json::Result<K> {
    let mut part = json.clone();
    part["spec"] = json!({"clusterRef": {"name": ""}, "class": ""});
    if K::deserialize(&part).is_err() {
        part["status"] = Value::Null;
    }
    for (field, value) in json["spec"].as_object().into_iter().flatten() {
        let mut extended = part.clone();
        extended["spec"][field] = value.clone();
        match K::deserialize(&extended) {
            Ok(_) => part = extended,
            Err(error) => errors.push(format!("spec.{field}: {error}")),
        }
    }
    K::deserialize(&part)
}

impl<K: Resource> Resource for Lenient<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn kind(kind: &Self::DynamicType) -> Cow<'_, str> {
        K::kind(kind)
    }

    fn group(kind: &Self::DynamicType) -> Cow<'_, str> {
        K::group(kind)
    }

    fn version(kind: &Self::DynamicType) -> Cow<'_, str> {
        K::version(kind)
    }

    fn plural(kind: &Self::DynamicType) -> Cow<'_, str> {
        K::plural(kind)
    }

    fn meta(&self) -> &ObjectMeta {
        self.0.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.0.meta_mut()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reconcile::tests::{CLUSTER, TOPICS, created};
    use klamm_operator_api::{Cluster, Connector, Topic, User, annotation};
    use kube::{api::WatchEvent, core::ObjectList};

    /// Decodes a list and an event with an object that has these fields. Returns the object.
    fn check<K: Resource + Clone + DeserializeOwned>(fields: &str, expected: &str) -> K {
        let object = |fields: &str| {
            format!(
                r#"{{"metadata": {{"name": "a"}}, "spec": {{{fields} "clusterRef": {{"name": "c"}}, "class": "A"}}}}"#
            )
        };
        let (good, bad) = (object(""), object(&format!("{fields},")));
        assert!(serde_json::from_str::<K>(&bad).is_err());
        serde_json::from_str::<WatchEvent<Lenient<K>>>(&format!(r#"{{"type": "ADDED", "object": {bad}}}"#))
            .unwrap();
        let list = format!(r#"{{"metadata": {{}}, "items": [{bad}, {good}]}}"#);
        let mut items = serde_json::from_str::<ObjectList<Lenient<K>>>(&list).unwrap().items;
        assert!(
            annotation::unreadable(&items[0]).unwrap().contains(expected),
            "{:?}",
            items[0].annotations()
        );
        assert!(annotation::is_paused(&items[0]) && !annotation::is_paused(&items[1]));
        items.remove(0).0
    }

    #[test]
    fn an_unreadable_object_spares_the_others_and_keeps_its_readable_fields() {
        let connector: Connector =
            check(r#""restart": {"maxAttempts": 9999999999}, "tasksMax": 2"#, "spec.restart: ");
        assert_eq!((connector.spec.cluster_ref.name.as_str(), connector.spec.tasks_max), ("c", Some(2)));
        let nested =
            format!(r#""topicName": "t", "config": {{"a": {}1{}}}"#, "[".repeat(5000), "]".repeat(5000));
        let topic: Topic = check(&nested, "nested more than 64 levels");
        assert!(topic.spec.topic_name.as_deref() == Some("t") && klamm_plan::topic::is_retained(&topic));
        check::<User>(r#""quotas": {"producerByteRate": 1e30}"#, "spec.quotas: ");
        check::<Cluster>(r#""rollout": {"strategy": "OfANewerVersion"}"#, "spec.rollout: ");
    }

    #[tokio::test]
    async fn an_unreadable_object_reports_its_error_and_changes_nothing() {
        let (api, operator) = created().await;
        let topic = format!("{TOPICS}/events");
        api.merge(CLUSTER, &json!({"spec": {"pools": [{"name": "brokers", "replicas": 9_999_999_999_i64}]}}));
        api.merge(&topic, &json!({"spec": {"partitions": 9_999_999_999_i64}}));
        operator.report(CLUSTER);
        operator.report(&topic);
        assert_eq!(
            operator.reconcile().await,
            [format!("PATCH {CLUSTER}/status"), format!("PATCH {topic}/status")]
        );
        assert_eq!(operator.reconcile().await, [""; 0]);
        for (path, field) in [(CLUSTER, "spec.pools: "), (&topic, "spec.partitions: ")] {
            let status = api.get(path).unwrap()["status"].to_string();
            assert!(status.contains("InvalidSpec") && status.contains(field), "{status}");
        }
    }
}

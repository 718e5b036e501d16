//! The plans of a Topic.

use klamm_operator_api::{OnDelete, Topic};
use klamm_plan::topic::{
    ClusterState, Observed, ObservedRestore, ObservedTopic, Owner, Plan, Replicas, Step, plan,
};
use klamm_types::{BrokerId, PartitionIndex};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const AVAILABLE: ClusterState = ClusterState::Available { brokers: 1 };

pub fn observed(spec: Value, actual: Option<ObservedTopic>) -> Observed {
    let mut spec = spec;
    spec["clusterRef"] = json!({"name": "orders"});
    let topic = json!({
        "apiVersion": "klamm.dev/v1alpha1", "kind": "Topic",
        "metadata": {"name": "t", "namespace": "shop", "generation": 1}, "spec": spec,
    });
    Observed {
        topic: serde_json::from_value::<Topic>(topic).unwrap(),
        now: serde_json::from_str("\"2026-11-23T00:00:00Z\"").unwrap(),
        cluster: AVAILABLE,
        owner: None,
        older: None,
        younger: None,
        actual,
        racks: [(BrokerId(0), None)].into(),
        leaving: [].into(),
        failed: None,
        may_restore: true,
        is_mirrored: false,
        has_sites: false,
    }
}

pub fn topic(partitions: i32, config: &[(&str, &str)]) -> ObservedTopic {
    let config = config.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    ObservedTopic {
        id: "id".into(),
        partitions: on((0..partitions).map(|_| vec![0])),
        config,
        ..Default::default()
    }
}

/// Returns partitions with these replicas.
fn on(replicas: impl IntoIterator<Item = Vec<i32>>) -> BTreeMap<PartitionIndex, Replicas> {
    let ids = |ids: Vec<i32>| ids.into_iter().map(BrokerId).collect();
    let replicas = replicas.into_iter().map(|all| Replicas { all: ids(all), ..Replicas::default() });
    (0..).map(PartitionIndex).zip(replicas).collect()
}

/// Places partitions like Kafka: each one starts with the next broker.
fn placed(observed: &Observed, partitions: i32, replicas: i32) -> BTreeMap<PartitionIndex, Replicas> {
    let brokers = observed.racks.len() as i32;
    on((0..partitions).map(|first| (first..first + replicas).map(|id| id % brokers).collect()))
}

/// Applies the changes of a plan to the observed state.
fn carry_out(observed: &mut Observed, plan: &Plan) {
    match plan.step.clone() {
        Some(Step::Own) => observed.owner = Some(Owner::new(&observed.topic)),
        Some(Step::Disown) => observed.owner = None,
        Some(Step::RemoveFinalizer) => observed.topic.metadata.finalizers = None,
        Some(Step::Create { partitions, replicas, config }) => {
            let partitions = placed(observed, partitions, replicas);
            observed.actual =
                Some(ObservedTopic { id: "id".into(), partitions, config, ..Default::default() });
        }
        Some(Step::Restore(restore)) => {
            let restore = Some(ObservedRestore { token: restore.token, ..ObservedRestore::default() });
            observed.actual = Some(ObservedTopic { id: "restored".into(), restore, ..topic(2, &[]) });
        }
        Some(Step::Grow { partitions }) => {
            let replicas = observed.actual.as_ref().unwrap().replicas();
            observed.actual.as_mut().unwrap().partitions = placed(observed, partitions, replicas);
        }
        Some(Step::Reassign { targets }) => {
            let partitions = &mut observed.actual.as_mut().unwrap().partitions;
            partitions.extend(
                targets.into_iter().map(|(index, all)| (index, Replicas { all, ..Replicas::default() })),
            );
        }
        Some(Step::Configure { set, reset }) => {
            let config = &mut observed.actual.as_mut().unwrap().config;
            config.extend(set);
            config.retain(|key, _| !reset.contains(key));
        }
        Some(Step::RecordSettings) | None => {}
    }
    if let Some(status) = &plan.status {
        crate::manual::check("Topic", status.conditions.as_ref());
        observed.topic.status = Some(status.clone());
    }
}

pub fn settle(observed: &mut Observed) -> Vec<Step> {
    let mut steps = vec![];
    loop {
        let plan = plan(observed);
        if plan.step.is_none() && plan.status.is_none() {
            return steps;
        }
        steps.extend(plan.step.clone());
        carry_out(observed, &plan);
        assert!(steps.len() < 20, "{steps:?}");
    }
}

pub fn condition(observed: &Observed, kind: &str) -> (String, String) {
    let all = observed.topic.status.as_ref().unwrap().conditions.as_ref().unwrap();
    let found = all.iter().find(|condition| condition.type_ == kind).unwrap();
    (found.status.clone(), found.reason.clone())
}

pub fn is(status: &str, reason: &str) -> (String, String) {
    (status.to_owned(), reason.to_owned())
}

fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

fn deleted(observed: &mut Observed) -> Vec<Step> {
    let time = serde_json::from_str("\"2026-11-23T00:00:00Z\"").unwrap();
    observed.topic.metadata.deletion_timestamp = Some(time);
    settle(observed)
}

#[test]
fn a_topic_is_created_extended_and_configured() {
    let mut o = observed(json!({"partitions": 2, "config": {"cleanup.policy": "compact"}}), None);
    let create = Step::Create { partitions: 2, replicas: 1, config: map(&[("cleanup.policy", "compact")]) };
    assert_eq!(settle(&mut o), [Step::Own, create]);
    assert_eq!(condition(&o, "Ready").0, "True");
    assert_eq!(condition(&o, "FullyReplicated").0, "True", "the spec sets no number of replicas");

    o.topic.spec.partitions = Some(4);
    o.topic.spec.config = serde_json::from_value(json!({"retention.ms": 1000})).unwrap();
    let reset = ["cleanup.policy".to_owned()].into();
    let configure = Step::Configure { set: map(&[("retention.ms", "1000")]), reset };
    assert_eq!(settle(&mut o), [Step::Grow { partitions: 4 }, Step::RecordSettings, configure]);
    assert_eq!(o.topic.status.as_ref().unwrap().partitions, Some(4));
}

#[test]
fn a_removed_setting_is_reset_by_a_restarted_operator() {
    for exists in [false, true] {
        let mut o = observed(json!({}), exists.then(|| topic(1, &[])));
        o.topic.spec.config = serde_json::from_value(json!({"retention.ms": 1000})).unwrap();
        while o.actual.as_ref().is_none_or(|actual| actual.config.is_empty()) {
            let plan = plan(&o);
            carry_out(&mut o, &plan);
        }
        o.topic.spec.config = None; // before the status contains the last change
        settle(&mut o);
        assert_eq!(o.actual.unwrap().config, map(&[]));
    }
}

#[test]
fn a_setting_of_others_is_kept_if_kafka_refuses_the_spec() {
    let config = json!({"config": {"cleanup.policy": "compact", "max.compaction.lag.ms": 1}});
    let mut o = observed(config, Some(topic(1, &[("cleanup.policy", "compact")])));
    let first = plan(&o);
    assert_eq!(first.step, Some(Step::RecordSettings));
    carry_out(&mut o, &first);
    assert!(matches!(plan(&o).step, Some(Step::Configure { .. })), "Kafka refuses this step");
    o.topic.spec.config = None;
    assert_eq!(settle(&mut o), []);
    assert_eq!(o.actual.unwrap().config, map(&[("cleanup.policy", "compact")]));
}

#[test]
fn a_topic_without_a_leader_is_not_ready() {
    let mut o = observed(json!({}), Some(topic(2, &[])));
    o.actual.as_mut().unwrap().partitions.get_mut(&PartitionIndex(1)).unwrap().leaderless = true;
    settle(&mut o);
    assert_eq!(condition(&o, "Ready"), is("False", "PartitionsOffline"));
}

#[test]
fn an_adopted_topic_is_retained_with_its_settings() {
    let mut o = observed(json!({"partitions": 3}), Some(topic(3, &[("retention.ms", "5")])));
    assert_eq!(settle(&mut o), []);
    assert_eq!(condition(&o, "Adopted").0, "True");
    assert_eq!(o.owner, None);

    let mut o = observed(json!({"partitions": 3, "onDelete": "Delete"}), Some(topic(3, &[])));
    assert_eq!(settle(&mut o), [Step::Own]);
    o.topic.spec.on_delete = None;
    assert_eq!(settle(&mut o), [Step::Disown], "the default for an adopted topic is Retain");
}

#[test]
fn an_adopted_topic_keeps_its_partitions() {
    let mut o = observed(json!({}), Some(topic(3, &[])));
    assert_eq!(settle(&mut o), []);
    assert_eq!(condition(&o, "Ready").0, "True");
    assert_eq!(condition(&o, "Adopted").0, "True");
    assert_eq!(o.topic.status.as_ref().unwrap().partitions, Some(3));
}

#[test]
fn retain_removes_the_owner() {
    let mut o = observed(json!({}), None);
    settle(&mut o);
    o.topic.spec.on_delete = Some(OnDelete::Retain);
    assert_eq!(settle(&mut o), [Step::Disown]);
}

#[test]
fn a_created_topic_with_retain_is_not_adopted() {
    let mut o = observed(json!({"onDelete": "Retain"}), None);
    let create = Step::Create { partitions: 1, replicas: 1, config: map(&[]) };
    assert_eq!(settle(&mut o), [Step::Own, create, Step::Disown]);
    assert_eq!(condition(&o, "Adopted"), is("False", "MadeHere"));
    o.topic.spec.on_delete = None;
    assert_eq!(settle(&mut o), [Step::Own], "the default for a created topic is Delete");
    o.topic.spec.on_delete = Some(OnDelete::Retain);
    assert_eq!(settle(&mut o), [Step::Disown]);
}

/// Returns a settled Topic of an earlier operator, which marked the owner with a finalizer.
fn with_finalizer(spec: Value) -> Observed {
    let mut o = observed(spec, None);
    settle(&mut o);
    o.owner = None;
    o.topic.metadata.finalizers = Some(vec!["klamm.dev/topic".into()]);
    o
}

#[test]
fn the_finalizer_of_an_earlier_operator_is_replaced() {
    let check = |spec: Value, steps: &[Step]| assert_eq!(settle(&mut with_finalizer(spec)), steps);
    check(json!({}), &[Step::Own, Step::RemoveFinalizer]);
    check(json!({"onDelete": "Retain"}), &[Step::RemoveFinalizer]);

    let mut o = observed(json!({}), Some(topic(1, &[]))); // the earlier operator has only created the topic
    o.topic.metadata.finalizers = Some(vec!["klamm.dev/topic".into()]);
    assert_eq!(settle(&mut o), [Step::Own, Step::RemoveFinalizer]);
    assert_eq!(condition(&o, "Adopted"), is("False", "MadeHere"));
}

#[test]
fn a_finalizer_never_blocks_a_deletion() {
    let check = |change: fn(&mut Observed), steps: &[Step]| {
        let mut o = with_finalizer(json!({}));
        change(&mut o);
        assert_eq!(deleted(&mut o), steps);
        assert!(o.actual.is_some(), "the topic is deleted after the object");
    };
    let owned = [Step::Own, Step::RemoveFinalizer];
    check(|_| {}, &owned);
    check(|o| o.cluster = ClusterState::Unavailable("a broker is starting".into()), &owned);
    check(|o| o.cluster = ClusterState::Absent, &[Step::RemoveFinalizer]);
    check(|o| o.topic.spec.on_delete = Some(OnDelete::Retain), &[Step::RemoveFinalizer]);
    check(|o| o.older = Some("elder".into()), &[Step::RemoveFinalizer]);
    check(|o| o.younger = Some("heir".into()), &[Step::RemoveFinalizer]);
}

#[test]
fn a_paused_topic_is_not_changed() {
    let pause = |o: &mut Observed| {
        o.topic.metadata.annotations = Some([("klamm.dev/pause".to_owned(), "true".to_owned())].into());
        o.topic.metadata.generation = Some(2);
    };
    let mut o = observed(json!({}), None);
    settle(&mut o);
    pause(&mut o);
    o.topic.spec.partitions = Some(2);
    assert_eq!(settle(&mut o), []);
    assert_eq!(condition(&o, "Ready").0, "True");
    assert_eq!(condition(&o, "Reconciling"), is("False", "Paused"));
    assert_eq!(condition(&o, "Adopted").0, "False", "the last known value stays");
    assert_eq!(o.topic.status.as_ref().unwrap().observed_generation, Some(2));
    o.topic.metadata.annotations = None;
    assert_eq!(settle(&mut o), [Step::Grow { partitions: 2 }]);

    let mut o = observed(json!({}), None);
    pause(&mut o);
    assert_eq!(settle(&mut o), []);
    assert_eq!(condition(&o, "Ready"), is("False", "Paused"));
}

#[test]
fn errors_are_in_the_status() {
    let check = |damage: fn(&mut Observed), stalled: (String, String)| {
        let mut o = observed(json!({"partitions": 3}), Some(topic(3, &[])));
        settle(&mut o);
        damage(&mut o);
        assert_eq!(settle(&mut o), [], "nothing is changed");
        assert_eq!(condition(&o, "Stalled"), stalled);
        assert_eq!(condition(&o, "Ready").0, "False");
        assert_eq!(
            o.topic.status.as_ref().unwrap().topic_id.as_deref(),
            Some("id"),
            "the last known value stays"
        );
    };
    check(|o| o.older = Some("elder".into()), is("True", "NameConflict"));
    check(|o| o.failed = Some("POLICY_VIOLATION".into()), is("True", "Refused"));
    check(|o| o.topic.spec.topic_name = Some("a b".into()), is("True", "InvalidSpec"));
    check(|o| o.cluster = ClusterState::Absent, is("False", "Progressing"));
}

#[test]
fn a_refused_field_blocks_no_other_change() {
    let mut o = observed(json!({"partitions": 3, "config": {"retention.ms": 1000}}), None);
    settle(&mut o);
    let good = o.topic.spec.clone();
    let config = json!({"retention.ms": "many", "retention.msec": 1, "max.message.bytes": 5000});
    o.topic.spec.config = serde_json::from_value(config).unwrap();
    o.topic.spec.partitions = Some(2);
    let set = map(&[("max.message.bytes", "5000")]);
    assert_eq!(settle(&mut o), [Step::RecordSettings, Step::Configure { set, reset: [].into() }]);
    assert_eq!(o.actual.as_ref().unwrap().config["retention.ms"], "1000", "the old value stays");
    assert_eq!(
        (condition(&o, "Ready").0.as_str(), condition(&o, "Stalled")),
        ("True", is("True", "InvalidConfig"))
    );
    let status = json!(o.topic.status).to_string();
    for name in ["retention.msec", "many", "spec.partitions is 2"] {
        assert!(status.contains(name), "{name}: {status}");
    }
    assert_eq!(o.topic.status.clone().unwrap().config_keys.unwrap(), ["max.message.bytes", "retention.ms"]);

    o.topic.spec = good;
    let reset = ["max.message.bytes".to_owned()].into();
    assert_eq!(settle(&mut o), [Step::Configure { set: map(&[]), reset }]);
    assert_eq!(condition(&o, "Stalled").0, "False");
}

#[test]
fn the_status_shows_missing_brokers() {
    let mut o = observed(json!({"replicas": 3}), None);
    settle(&mut o);
    assert_eq!(condition(&o, "FullyReplicated"), is("False", "NotEnoughBrokers"));
    assert_eq!(condition(&o, "Ready").0, "True");
    assert_eq!(o.topic.status.as_ref().unwrap().replicas, Some(1));
}

#[test]
fn a_topic_is_created_before_all_brokers_have_joined() {
    let mut o = observed(json!({"replicas": 3}), None);
    set_brokers(&mut o, 3, |_| None);
    o.racks.remove(&BrokerId(2));
    let create = Step::Create { partitions: 1, replicas: 2, config: map(&[]) };
    assert_eq!(settle(&mut o), [Step::Own, create]);
    assert_eq!(condition(&o, "FullyReplicated"), is("False", "BrokersAway"));
    o.racks.insert(BrokerId(2), None);
    assert_eq!(targets(&settle(&mut o)), [vec![0, 1, 2]]);
    assert_eq!(condition(&o, "FullyReplicated"), is("True", "AllReplicas"));
}

/// Changes the Cluster to `count` brokers in the racks that `rack` returns.
fn set_brokers(observed: &mut Observed, count: i32, rack: impl Fn(i32) -> Option<&'static str>) {
    observed.cluster = ClusterState::Available { brokers: count };
    observed.racks = (0..count).map(|id| (BrokerId(id), rack(id).map(str::to_owned))).collect();
}

fn targets(steps: &[Step]) -> Vec<Vec<i32>> {
    let [Step::Reassign { targets }] = steps else { panic!("{steps:?}") };
    targets.values().map(|target| target.iter().map(|id| id.0).collect()).collect()
}

#[test]
fn replicas_are_added_when_brokers_join() {
    for replicas in [json!({}), json!({"replicas": 3}), json!({"replicas": 5})] {
        let mut spec = replicas;
        spec["partitions"] = json!(3);
        let mut o = observed(spec, None);
        settle(&mut o);
        set_brokers(&mut o, 3, |_| None);
        let actual = targets(&settle(&mut o));
        assert_eq!(actual, [vec![1, 0, 2], vec![2, 0, 1], vec![0, 1, 2]], "preferred leaders are spread");
        let all = o.topic.spec.replicas != Some(5);
        let (status, reason) = if all { ("True", "AllReplicas") } else { ("False", "NotEnoughBrokers") };
        assert_eq!(condition(&o, "FullyReplicated"), is(status, reason));
        assert_eq!(o.topic.status.as_ref().unwrap().replicas, Some(3));
    }
}

#[test]
fn replicas_are_spread_over_racks() {
    let mut o = observed(json!({"replicas": 1}), None);
    settle(&mut o);
    set_brokers(&mut o, 4, |id| Some(if id == 3 { "b" } else { "a" }));
    o.topic.spec.replicas = Some(2);
    assert_eq!(targets(&settle(&mut o)), [vec![0, 3]]);
    o.topic.spec.replicas = Some(3);
    assert_eq!(targets(&settle(&mut o)), [vec![0, 3, 1]]);
    o.topic.spec.replicas = Some(2);
    assert_eq!(targets(&settle(&mut o)), [vec![0, 3]]);
    o.racks.remove(&BrokerId(0));
    o.topic.spec.replicas = Some(1);
    assert_eq!(targets(&settle(&mut o)), [vec![3]], "replicas on stopped brokers are removed first");
}

#[test]
fn a_reassignment_waits_for_live_brokers() {
    let mut o = observed(json!({"replicas": 3}), None);
    settle(&mut o);
    set_brokers(&mut o, 3, |_| None);
    o.racks.remove(&BrokerId(2));
    assert_eq!(settle(&mut o), []);
    assert_eq!(condition(&o, "FullyReplicated"), is("False", "BrokersAway"));

    o.racks.insert(BrokerId(2), None);
    assert_eq!(targets(&settle(&mut o)), [vec![0, 1, 2]]);
    let moving = o.actual.as_mut().unwrap().partitions.get_mut(&PartitionIndex(0)).unwrap();
    moving.adding = [BrokerId(1), BrokerId(2)].into();
    let plan = plan(&o);
    assert_eq!((plan.step, plan.in_progress), (None, true));
    assert_eq!(settle(&mut o), []);
    assert_eq!(condition(&o, "FullyReplicated"), is("False", "Reassigning"));
    assert_eq!(
        o.topic.status.as_ref().unwrap().replicas,
        Some(1),
        "added replicas count when they are in sync"
    );
}

#[test]
fn an_adopted_topic_keeps_its_replicas_unless_the_spec_sets_them() {
    let mut o = observed(json!({}), Some(topic(1, &[])));
    set_brokers(&mut o, 3, |_| None);
    assert_eq!(settle(&mut o), []);
    assert_eq!(condition(&o, "FullyReplicated"), is("True", "AllReplicas"));
    o.topic.spec.replicas = Some(2);
    assert_eq!(targets(&settle(&mut o)), [vec![0, 1]]);
}

/// Returns a Topic that was created on `count` brokers, of which only the first `staying` are still in the Cluster's spec.
fn shrinking(spec: Value, count: i32, staying: i32) -> Observed {
    let mut o = observed(spec, None);
    set_brokers(&mut o, count, |_| None);
    settle(&mut o);
    o.leaving = (staying..count).map(BrokerId).collect();
    o
}

#[test]
fn the_default_replication_factor_shrinks_with_the_cluster() {
    assert_eq!(settle(&mut shrinking(json!({"partitions": 9}), 5, 3)), [], "the Cluster moves them");
    for (count, staying) in [(3, 1), (3, 2), (5, 1), (9, 2)] {
        let mut o = shrinking(json!({"partitions": 9}), count, staying);
        assert_eq!(settle(&mut o).len(), 1);
        for replicas in o.actual.as_ref().unwrap().partitions.values() {
            assert_eq!(replicas.all.len() as i32, staying.min(3), "{count} to {staying}");
            assert!(replicas.all.iter().all(|id| id.0 < staying), "{count} to {staying}: {replicas:?}");
        }
        assert_eq!(condition(&o, "FullyReplicated"), is("True", "AllReplicas"));
    }
}

#[test]
fn replicas_stay_if_the_spec_sets_them_or_the_remaining_broker_is_down() {
    assert_eq!(settle(&mut shrinking(json!({"replicas": 3}), 3, 1)), []);
    let mut o = shrinking(json!({}), 3, 1);
    o.racks.remove(&BrokerId(0));
    assert_eq!(settle(&mut o), []);
}

#[test]
fn a_misspelled_setting_deletes_no_records() {
    let check = |edit: Value, withheld: &str| {
        let mut o = observed(json!({"config": {"retention.ms": 2_592_000_000_i64}}), None);
        settle(&mut o);
        o.topic.spec.config = serde_json::from_value(edit).unwrap();
        assert_eq!(settle(&mut o), []);
        assert!(
            json!(o.topic.status).to_string().contains(&format!("widen access: {withheld}\"")),
            "{:?}",
            o.topic.status
        );
        o.topic.spec.config = None;
        assert_eq!(
            settle(&mut o),
            [Step::Configure { set: map(&[]), reset: ["retention.ms".to_owned()].into() }]
        );
    };
    check(json!({"retention.days": 60}), "retention.ms");
    check(json!({"retention.ms": 1, "cleanup.polcy": "compact"}), "retention.ms");
    check(json!({"retention.bytes": 1, "retention.ms": "long"}), "retention.bytes");
}

#[test]
fn internal_topics_are_neither_created_nor_changed_nor_deleted() {
    for name in ["__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata"] {
        for actual in [None, Some(topic(1, &[]))] {
            let mut o = observed(json!({"topicName": name, "partitions": 2, "onDelete": "Delete"}), actual);
            assert_eq!(
                (settle(&mut o), condition(&o, "Stalled")),
                (vec![], is("True", "InvalidSpec")),
                "{name}"
            );
            assert!(klamm_plan::topic::is_retained(&o.topic), "{name}");
        }
    }
}

#[test]
fn a_standby_neither_creates_nor_changes_a_topic_until_its_promotion() {
    for (actual, ready) in [(None, "False"), (Some(topic(1, &[])), "True")] {
        let mut o = observed(json!({"partitions": 2, "config": {"retention.ms": 1}}), actual);
        o.is_mirrored = true;
        assert_eq!(settle(&mut o), Vec::from_iter(o.actual.is_some().then_some(Step::Own)));
        let condition = o.topic.status.clone().unwrap().conditions.unwrap().remove(0);
        assert_eq!([condition.status, condition.reason], [ready, "Standby"]);

        o.is_mirrored = false;
        settle(&mut o);
        assert_eq!(o.actual.unwrap().partition_count(), 2);
    }
}

#[test]
fn a_standby_refuses_an_invalid_setting_before_its_promotion() {
    let mut observed = observed(json!({"config": {"nosuch": 1}}), Some(topic(1, &[])));
    observed.is_mirrored = true;

    assert_eq!(settle(&mut observed), []);
    assert_eq!(condition(&observed, "Applied"), is("False", "InvalidConfig"));
}

#[test]
fn a_setting_in_another_spelling_is_not_written_again() {
    let actual = topic(1, &[("cleanup.policy", "compact,delete"), ("min.cleanable.dirty.ratio", "0.5")]);
    let config = json!({"cleanup.policy": "compact, delete", "min.cleanable.dirty.ratio": "0.50"});
    let mut observed = observed(json!({"config": config}), Some(actual));

    assert_eq!(settle(&mut observed), []);
    assert_eq!(condition(&observed, "Applied"), is("True", "Done"));
}

#[test]
fn a_promoted_topic_knows_whether_its_twin_had_created_the_topic() {
    for (exists, adopted) in [(false, "False"), (true, "True")] {
        let mut primary = Observed { has_sites: true, ..observed(json!({}), exists.then(|| topic(1, &[]))) };
        settle(&mut primary);

        let mut standby =
            Observed { has_sites: true, is_mirrored: true, ..observed(json!({}), primary.actual.clone()) };
        settle(&mut standby);
        settle(&mut standby);
        assert!(standby.owner.is_some(), "it owns the copy");

        standby.is_mirrored = false;
        settle(&mut standby);
        assert_eq!((condition(&standby, "Adopted").0.as_str(), standby.owner.is_some()), (adopted, !exists));
    }
}

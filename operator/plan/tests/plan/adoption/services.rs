//! A cluster that has grown under Strimzi, with a listener `external` on port 9094.

use super::{
    NO_KILL, comparable, resume_entity_operator,
    strimzi::GROWN,
    world::{World, merge},
};
use klamm_operator_api::AdoptionPhase as Phase;
use klamm_plan::Kind;
use klamm_types::BrokerId;
use serde_json::{Value, json};

const BOOTSTRAP: &str = "orders-kafka-external-bootstrap";

fn set(world: &mut World, list: &str, index: usize, patch: Value) {
    let mut spec = json!(world.klamm.observed.cluster.spec);
    merge(&mut spec[list][index], &patch);
    world.edit(spec);
}

/// Gives Strimzi's Services this type. Kafka advertises `address`, in which `#` stands for the broker's id.
fn exposed(kind: &str, address: &str) -> World {
    let mut world = World::with(&GROWN);
    set(&mut world, "listeners", 1, json!({"type": kind.to_lowercase()}));

    let brokers = GROWN.brokers.iter().map(|id| (format!("orders-brokers-{id}"), *id));
    for (name, id) in brokers.clone().chain([(BOOTSTRAP.to_owned(), 9)]) {
        let service = world.get("Service", &name);
        service["spec"]["type"] = json!(kind);
        service["spec"]["ports"][0]["nodePort"] = json!(31000 + id);
        service["status"] = json!({"loadBalancer": {"ingress": [{"hostname": format!("lb{id}.example")}]}});
    }
    for (name, id) in brokers {
        let file = &mut world.get("ConfigMap", &name)["data"]["server.config"];
        let address = address.replace('#', &id.to_string());
        *file = json!(file.as_str().unwrap().replace(&format!("{name}.shop.svc:9094"), &address));
    }
    world
}

fn balanced() -> World {
    exposed("LoadBalancer", "lb#.example:9094")
}

/// Returns the names of the external Services that the operator has applied.
fn applied(world: &World) -> Vec<&str> {
    let all = world.klamm.manifests.iter();
    let external = all.filter(|(_, one)| one["metadata"]["labels"]["klamm.dev/listener"].is_string());
    external.map(|((_, name), _)| name.as_str()).collect()
}

#[track_caller]
fn check_stalled(world: &mut World, phase: Phase, expected: &str) {
    assert_eq!(world.settle(NO_KILL), Ok(phase));
    let (_, _, message) = world.klamm.condition("Stalled");
    assert!(message.contains(expected), "{message}");
}

#[test]
fn addresses_and_node_ids_survive_each_stage_with_kills() {
    for (mut world, address) in [
        (World::with(&GROWN), "orders-brokers-3.shop.svc:9094"),
        (balanced(), "lb3.example:9094"),
        (exposed("NodePort", "${strimzienv:ADDRESS}:3100#"), "[${pod:KLAMM_NODE_IP}]:31003"),
    ] {
        let original = comparable(&world);
        let expected = format!("EXTERNAL://{address},BROKERS://orders-brokers-klamm-3.shop.svc:9091");
        assert_eq!(world.settle(1), Ok(Phase::Trial), "{:?}", world.klamm.condition("Stalled"));
        assert!(world.klamm.settings(BrokerId(3))["advertised.listeners"].ends_with(&expected));
        assert_eq!(applied(&world), [""; 0]);

        world.ask("Return");
        assert_eq!(world.settle(1), Ok(Phase::Returned));
        resume_entity_operator(&mut world);
        assert_eq!(comparable(&world), original);

        world.ask("Finish");
        assert_eq!(world.settle(1), Ok(Phase::Finished));
        assert!(world.klamm.settings(BrokerId(3))["advertised.listeners"].ends_with(&expected));
        assert_eq!(applied(&world), ["orders-brokers-0", "orders-brokers-1", "orders-brokers-3", BOOTSTRAP]);
    }
}

#[test]
fn a_new_broker_gets_a_load_balancer_only_with_the_annotations_of_the_others() {
    let private = |ids: &[i32]| {
        let brokers =
            Vec::from_iter(ids.iter().map(|id| json!({"id": id, "annotations": {"private": "yes"}})));
        json!({"service": {"brokers": brokers}})
    };
    let mut world = balanced();
    set(&mut world, "listeners", 1, private(&[0, 1, 3]));
    world.ask("Finish");
    assert_eq!(world.settle(NO_KILL), Ok(Phase::Finished));
    assert!(world.klamm.observed.certificates.listeners["external"].hosts.contains("lb9.example"));

    set(&mut world, "pools", 0, json!({"replicas": 4}));
    check_stalled(
        &mut world,
        Phase::Finished,
        "service.brokers has an entry for every broker but the new one",
    );
    assert_eq!(applied(&world).len(), 4);

    set(&mut world, "listeners", 1, private(&[0, 1, 3, 4]));
    world.settle(NO_KILL).unwrap();
    let service = &world.klamm.manifests[&(Kind::Service, "orders-external-4".to_owned())];
    assert_eq!(service["metadata"]["annotations"]["private"], "yes");
    assert!(!world.klamm.observed.pods.contains_key(&BrokerId(4)), "it has no address yet");

    world.klamm.observed.external_services.get_mut("orders-external-4").unwrap().ingress = Some("lb4".into());
    world.settle(NO_KILL).unwrap();
    assert!(world.klamm.observed.pods[&BrokerId(4)].ready);
}

#[test]
fn a_new_broker_needs_an_address_if_all_others_have_one() {
    let mut world = World::new();
    world.ask("Finish");
    assert_eq!(world.settle(NO_KILL), Ok(Phase::Finished));

    set(&mut world, "pools", 0, json!({"replicas": 4}));
    check_stalled(&mut world, Phase::Finished, "add one with id: 6");
}

#[test]
fn inherited_services_match_the_spec_until_the_adoption_is_finalized() {
    let ranges = |range: &str| json!({"loadBalancerSourceRanges": [range]});
    let mut world = balanced();
    merge(&mut world.get("Service", BOOTSTRAP)["spec"], &ranges("192.0.2.0/24"));
    check_stalled(&mut world, Phase::Blocked, "needs loadBalancerSourceRanges: [\"192.0.2.0/24\"]");

    let mut world = balanced();
    assert_eq!(world.settle(NO_KILL), Ok(Phase::Trial));
    set(&mut world, "listeners", 1, json!({"service": ranges("192.0.2.0/24")}));
    check_stalled(&mut world, Phase::Trial, "spec.listeners[external] uses Strimzi's Services");
}

#[test]
fn a_cluster_that_is_applied_again_has_the_same_services() {
    let mut world = balanced();
    assert_eq!(world.settle(NO_KILL), Ok(Phase::Trial));

    world.klamm.observed.accepted = None;
    let config = (Kind::ConfigMap, "orders-config".to_owned());
    world.klamm.observed.objects.remove(&config);
    let plan = world.plan();
    assert_eq!(plan.apply[0].manifest["data"], world.klamm.manifests[&config]["data"]);
}

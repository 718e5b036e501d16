//! Five rules, over seeded edits of each field in the CRD of a Cluster, in each [`Shape`]:
//!
//! 1. A spec that the operator composes, after a refusal or a failed canary, deletes no data and widens no access.
//! 2. Each pod can start with its file at each moment. The fake checks this in every round.
//! 3. A corrected spec converges, whatever has happened before.
//! 4. No default changes who can connect, and a Cluster that holds a choice is stalled and takes no tenant.
//! 5. A revert restores the spec, or the condition Applied says that it has not.
//!
//! Between any two plans a pod may be lost, Kubernetes may refuse a kind of object or all pods, and
//! the operator may be killed.

use crate::{
    choices::with_earlier_record,
    crd_fields::{Leaf, leaves},
    fake::{FakeCluster, THREE},
    shape::Shape,
};
use klamm_operator_api::Cluster;
use klamm_plan::{
    Kind,
    cluster::{ObservedBucket, Plan, Step, ValidatedCluster, effective_spec},
    resources::template_hash,
};
use serde_json::{Value, json};

/// Beginnings of the paths of the fields that may always change. The test guards all others, so also a new one.
const HARMLESS: &[&str] = &[
    "balance.",
    "clusterDomain",
    "connect.",
    "image",
    "logLevel",
    "metrics.",
    "pools.firstId",
    "pools.nodeIds",
    "pools.replicas",
    "pools.resources",
    "pools.storage.class",
    "pools.storage.maxSize",
    "pools.storage.size",
    "rackKey",
    "rollout.",
    "version",
];

/// Fields that no Cluster without further objects accepts.
const NEVER_ACCEPTED: &[&str] = &["adopt."];

const REFUSED_KINDS: [Kind; 6] = [
    Kind::ConfigMap,
    Kind::NetworkPolicy,
    Kind::PodDisruptionBudget,
    Kind::Secret,
    Kind::Service,
    Kind::StatefulSet,
];

/// Returns the pool that the edits change.
fn brokers(spec: &Value) -> &Value {
    spec["pools"].as_array().unwrap().last().unwrap()
}

fn brokers_mut(spec: &mut Value) -> &mut Value {
    spec["pools"].as_array_mut().unwrap().last_mut().unwrap()
}

fn first_spec(shape: Shape) -> Value {
    let login = json!({"name": "login", "port": 9093, "authentication": {"type": "scram-sha-512"}});
    let outside = json!({
        "name": "outside", "port": 9094, "type": "loadbalancer", "tls": {"enabled": true},
        "authentication": {"type": "none"},
    });
    json!({
        "pools": shape.pools(3),
        "listeners": [login, outside],
        "authorization": {"enabled": true, "superUsers": ["User:a"]},
        "config": {"log.retention.ms": 100, "log.retention.hours": 100},
        "bucket": {"url": "s3://acme/orders"},
        "console": {"readOnly": true},
    })
}

/// The first value is valid.
fn examples(path: &str) -> Option<Vec<Value>> {
    let name = path.rsplit('.').next().unwrap();
    let values = match (path, name) {
        ("config" | "pools.config", _) => json!([
            {"log.retention.ms": 900, "log.retention.hours": 900},
            {"log.retention.ms": 1, "log.retention.hours": 100},
            {"log.retention.hours": 1, "num.io.threads": 3},
            {"allow.everyone.if.no.acl.found": true},
        ]),
        ("pools.name", _) => json!(["brokers", "renamed"]),
        ("pools.nodeIds", _) => json!([[0, 1, 2, 7], [1]]),
        ("pools.replicas", _) => json!([4]),
        ("pools.roles", _) => json!([["broker", "controller"], ["broker"]]),
        ("listeners.name", _) => json!(["renamed", "http"]),
        ("listeners.port", _) => json!([9095, 9090]),
        ("listeners.advertised.host", _) => json!(["b{id}.example", "{node}.example"]),
        ("console.basePath", _) => json!(["/kafka", "kafka/../"]),
        ("standby.bootstrapServers", _) => json!(["kafka.example:9092", "kafka.example"]),
        ("sites.name", _) => json!(["east", "west"]),
        ("sites.bootstrapServers", _) => json!(["other.example:9092", "other.example"]),
        ("primary", _) => json!(["east", "north"]),
        ("tenants.budget.storage", _) => json!(["100Gi", "much"]),
        ("version", _) => json!(["0.0.9", "9.9.9"]),
        ("rackKey", _) => json!(["topology.kubernetes.io/region", "zone"]),
        (_, "template") => json!([
            {"spec": {"nodeSelector": {"a": "b"}}},
            {"spec": {"containers": [{"name": "proxy"}]}},
        ]),
        (_, "resources") => json!([{"requests": {"cpu": "1"}}]),
        (_, "superUsers") => json!([["User:b"], ["b"]]),
        (_, "listener") => json!(["login", "outside"]),
        (_, "size" | "maxSize") => json!(["20Gi"]),
        (_, "soak" | "history" | "replaceOnDrainAfter") => json!(["1s"]),
        (_, "url") => json!(["s3://acme/other"]),
        (_, "issuerUrl" | "publicUrl") => json!(["https://login.example", "login.example"]),
        ("console.oidc.parameters", _) => json!(["audience=klamm", "state=1"]),
        (_, "time") => json!(["2027-01-31T09:30:00Z"]),
        (_, "endpoint") => json!(["http://collector.example:4317"]),
        (_, "loadBalancerSourceRanges") => json!([["192.0.2.0/24"], ["192.0.2.1"]]),
        (_, "loadBalancerIP") => json!(["192.0.2.1"]),
        (_, "externalIPs") => json!([["192.0.2.1"]]),
        (_, "nodePort") => json!([if path.contains("bootstrap") { 29_000 } else { 29_001 }]),
        _ if name.ends_with("Peers") => json!([[{"ipBlock": {"cidr": "192.0.2.0/24"}}], []]),
        _ => return None,
    };
    values.as_array().cloned()
}

/// Makes the other changes without which this field is refused.
fn prepare(spec: &mut Value, path: &str) {
    if path.starts_with("certificates.") {
        let is_issuer = path.contains("issuerRef");
        spec["certificates"] = json!({if is_issuer { "issuerRef" } else { "authorityRef" }: {"name": "own"}});
    }
    if path == "primary" || path.starts_with("sites.") {
        let site = |name: &str| json!({"name": name, "bootstrapServers": format!("{name}.example:9092")});
        spec["sites"] = json!([site("west"), site("east")]);
        spec["primary"] = json!("west");
    } else if path.starts_with("standby.") {
        spec["standby"]["bootstrapServers"] = json!("kafka.example:9092");
    }
    let listener = spec["listeners"].as_array_mut().unwrap().last_mut().unwrap();
    if path.contains("gatewayRef") || path.contains("bootstrapHost") {
        listener["type"] = json!("sni");
        listener["gatewayRef"] = json!({"name": "g"});
        listener["advertised"] = json!({"host": "b{id}.example", "bootstrapHost": "k.example"});
    } else if path.contains("nodeAddress") {
        listener["type"] = json!("nodeport");
    } else if path.contains("advertised.brokers") {
        listener["advertised"]["brokers"] = json!([{"id": 1, "host": "one.example"}]);
    } else if path.starts_with("console.oidc.") {
        listener["authentication"] = json!({"type": "oauth"});
        spec["config"]["sasl.oauthbearer.jwks.endpoint.url"] = json!("https://login.example/keys");
        spec["config"]["sasl.oauthbearer.expected.issuer"] = json!("https://login.example");
    }
}

fn with_field(spec: &Value, leaf: &Leaf, value: Value) -> Value {
    let mut spec = spec.clone();
    prepare(&mut spec, &leaf.path());
    leaf.set(&mut spec, value, examples);
    spec
}

fn in_west() -> FakeCluster {
    let mut fake = FakeCluster::new(THREE);
    let annotations = fake.observed.cluster.metadata.annotations.get_or_insert_default();
    annotations.insert(klamm_operator_api::annotation::SITE.to_owned(), "west".to_owned());
    fake
}

/// A field that is always refused would pass the rules without a test.
#[test]
fn each_field_has_a_value_that_is_accepted() {
    let observed = in_west().observed;
    let mut refused = vec![];
    for leaf in leaves("Cluster") {
        let check = |value| {
            let spec = serde_json::from_value(with_field(&first_spec(Shape::SIMPLE), &leaf, value)).unwrap();
            let cluster = Cluster { spec, ..observed.cluster.clone() };
            let error = ValidatedCluster::new(&cluster, &cluster.spec, None, &observed.defaults).err();
            error.filter(|_| effective_spec(&cluster, None, &observed.defaults).is_none())
        };
        let errors: Option<Vec<_>> = leaf.values(examples).into_iter().map(check).collect();
        let is_exempt = NEVER_ACCEPTED.iter().any(|start| leaf.path().starts_with(start));
        refused.extend(errors.filter(|_| !is_exempt).map(|errors| format!("{}: {}", leaf.path(), errors[0])));
    }
    assert!(refused.is_empty(), "extend `examples` or `prepare`:\n{}", refused.join("\n"));
}

/// Returns the next random number of this state.
pub(crate) fn below(random: &mut u64, limit: usize) -> usize {
    *random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    (*random >> 33) as usize % limit
}

struct Run<'a> {
    random: u64,
    leaves: &'a [Leaf],
    fake: FakeCluster,
    /// The user's spec.
    spec: Value,
    /// What has happened, for the message of a failure.
    story: Vec<String>,
    /// Number of specs that the operator has composed after a refusal, and after a failed canary.
    composed: [usize; 2],
    /// A seeded bug: a pod that waits for its init container counts as running.
    overlooks_waiting: bool,
}

impl Drop for Run<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.story.join("\n"));
        }
    }
}

impl<'a> Run<'a> {
    fn new(random: u64, leaves: &'a [Leaf], fake: &FakeCluster) -> Self {
        Self {
            random,
            leaves,
            fake: fake.clone(),
            spec: json!(fake.observed.cluster.spec),
            story: vec![format!("run {random}")],
            composed: [0; 2],
            overlooks_waiting: false,
        }
    }

    fn below(&mut self, limit: usize) -> usize {
        below(&mut self.random, limit)
    }

    fn submit(&mut self, spec: Value) {
        self.story.push(format!("edit: {spec}"));
        self.fake.observed.cluster.spec = serde_json::from_value(spec.clone()).unwrap();
        self.fake.change_spec(json!({}));
        self.spec = spec;
    }

    fn edited(&mut self, leaves: &[&Leaf]) -> Value {
        let mut spec = self.spec.clone();
        for leaf in leaves {
            let mut values = leaf.values(examples);
            let choice = if self.below(2) == 0 { 0 } else { self.below(values.len()) };
            spec = with_field(&spec, leaf, values.swap_remove(choice));
        }
        spec
    }

    fn accepted(&self) -> Value {
        let mut spec = json!(self.fake.observed.accepted.as_ref().unwrap().spec);
        spec["pools"] = spec.get("pools").cloned().unwrap_or(json!([{"name": "brokers"}]));

        // A composed spec has its pools in alphabetical order.
        spec["pools"].as_array_mut().unwrap().sort_by_key(|pool| pool["name"] != "controllers");
        spec
    }

    /// Plays the load balancers, the Gateway, and brokers with a tiered topic.
    fn answer(&mut self) {
        let observed = &mut self.fake.observed;
        observed.pods.values_mut().for_each(|pod| pod.is_waiting &= !self.overlooks_waiting);
        for (name, service) in &mut observed.external_services {
            service.ingress = Some(format!("{name}.example"));
        }
        observed.routes.iter_mut().flatten().for_each(|(_, route)| route.answer = Some(Ok(())));
        for broker in observed.brokers.values_mut().flatten() {
            broker.bucket = Some(ObservedBucket { is_read: Some(true), ..ObservedBucket::default() });
        }
    }

    fn run_with_faults(&mut self, rounds: usize) {
        let mut refused = None;
        for _ in 0..rounds {
            if self.below(6) == 0 {
                let choice = self.below(2 * REFUSED_KINDS.len());
                let refuses_pods = choice == REFUSED_KINDS.len();
                refused = REFUSED_KINDS.get(choice).copied();
                self.fake.rules.policy = if refuses_pods { Some(|_| false) } else { None };
                self.story.push(format!("refused: {refused:?}, pods: {refuses_pods}"));
            }
            let pods = Vec::from_iter(self.fake.observed.pods.keys().copied());
            if let Some(id) = pods.get(self.below(12 * pods.len().max(1))) {
                self.story.push(format!("lost: {id}"));
                self.fake.delete_pod(*id);
            }

            self.answer();
            let plan = self.fake.plan_refusing(|kind, _| Some(kind) == refused);
            let count =
                if self.below(4) == 0 { self.below(FakeCluster::effects(&plan) + 1) } else { usize::MAX };
            self.carry_out(&plan, count);
        }
    }

    fn carry_out(&mut self, plan: &Plan, count: usize) {
        let status = json!(plan.status.as_ref().or(self.fake.observed.cluster.status.as_ref())).to_string();
        let is_refused = status.contains("the previous value stays in effect");
        let before = self.accepted();
        for step in &plan.steps {
            assert!(!matches!(step, Step::DeleteClaim { .. } | Step::ReplaceVolume { .. }), "{step:?}");
        }
        self.fake.carry_out(plan, count);

        let after = self.accepted();
        self.check_choices(plan, count, &before, &after);
        let has_failed = json!(self.fake.observed.accepted).get("canaryFailure").is_some();
        assert_eq!(after["bucket"]["url"], before["bucket"]["url"], "topics have records only there");
        if after != before && (is_refused || has_failed) {
            self.composed[usize::from(!is_refused)] += 1;
            // Without a refusal, the user has asked for each value of the spec.
            let asked = if is_refused { &before } else { &self.spec };
            for leaf in self.leaves {
                let is_known = [&before, asked].iter().any(|other| leaf.get(other) == leaf.get(&after));
                let is_safe =
                    |other: &&Value| is_no_wider(&leaf.path(), leaf.get(&after), &after, other, has_failed);
                assert!(
                    is_known || [&before, asked].iter().any(is_safe),
                    "{}: {before} became {after}",
                    leaf.path()
                );
            }
        }
    }

    fn check_choices(&self, plan: &Plan, count: usize, before: &Value, after: &Value) {
        let is_authorized = |spec: &Value| spec["authorization"]["enabled"] == true;
        let is_asked = self.spec["authorization"].is_object();
        assert!(
            is_authorized(before) || !is_authorized(after) || is_asked,
            "a default has locked out clients"
        );

        let all = |list: &Value| list.as_array().cloned().unwrap_or_default();
        let is_open = |one: &Value| one["authentication"]["type"] == "none";
        for listener in all(&after["listeners"]).iter().filter(|one| is_open(one)) {
            let is_same = |other: &Value| is_open(other) && other["port"] == listener["port"];
            let was_open = |old: &Value| {
                is_same(old) && (old["type"] == listener["type"] || listener["type"] == "internal")
            };
            let is_known = all(&self.spec["listeners"]).iter().any(is_same)
                || all(&before["listeners"]).iter().any(was_open);
            assert!(is_known, "nobody has asked for {listener}");
        }

        if !self.fake.observed.accepted.as_ref().unwrap().held_choices.is_empty() {
            let namespaces = |spec: &Value| {
                Vec::from_iter(all(&spec["tenants"]).iter().map(|one| one["namespace"].clone()))
            };
            assert!(namespaces(after).iter().all(|one| namespaces(before).contains(one)), "a new tenant");

            // An interrupted plan may not have stored an answer yet.
            let is_stored = count == usize::MAX && plan.apply.is_empty();
            assert!(!is_stored || self.fake.condition("Stalled").0 == "True");
        }
    }

    /// Submits the accepted spec without the parts that do not start, and runs until nothing is left to do.
    fn converge(&mut self) {
        let mut spec = self.accepted();
        for (field, broken) in [("image", "broken"), ("rollout", "pause")] {
            if spec[field].to_string().contains(broken) {
                spec[field] = Value::Null;
            }
        }
        if brokers(&spec)["template"].to_string().contains("broken") {
            brokers_mut(&mut spec)["template"] = Value::Null;
        }
        self.submit(spec);
        self.fake.rules.policy = None;
        for _ in 0..150 {
            self.answer();
            let plan = self.fake.plan();
            let was_idle = self.fake.is_idle();
            self.carry_out(&plan, usize::MAX);
            if was_idle && FakeCluster::effects(&plan) == 0 {
                if self.has_converged() {
                    return;
                }
                self.fake.pass_seconds(600); // no volume grows here and no issuer signs, so these must stall
            }
        }
        panic!(
            "the corrected spec does not converge: {:?}\n{:?}\n{:#?}",
            self.fake.condition("Reconciling"),
            self.fake.plan().steps,
            self.fake.observed.pods
        );
    }

    fn has_converged(&self) -> bool {
        let observed = &self.fake.observed;
        let cluster =
            effective_spec(&observed.cluster, observed.accepted.as_ref(), &observed.defaults).unwrap();
        let are_current = cluster.brokers().all(|(pool, id)| {
            let asked = [&brokers(&self.spec)["config"], &self.spec["config"]];
            let retention =
                asked.iter().find_map(|config| config.get("log.retention.ms")).map(Value::to_string);
            observed
                .pods
                .get(&id)
                .is_some_and(|pod| pod.ready && pod.template_hash == template_hash(&cluster, pool))
                && (!pool.roles.broker || self.fake.effective(id, "log.retention.ms") == retention)
        });
        let stalled = self.fake.condition("Stalled").2;
        are_current
            && self.fake.condition("Reconciling").0 == "False"
            && observed.broker_files.len() == cluster.brokers().count()
            && !["previous value", "canary"].iter().any(|text| stalled.contains(text))
    }
}

/// Returns true if this field of `spec`, which has `value`, loses no data and admits nobody that `other` does not.
fn is_no_wider(path: &str, value: &Value, spec: &Value, other: &Value, has_failed: bool) -> bool {
    let top = path.split('.').next().unwrap();
    let is_subset = |new: &Value, old: &Value| {
        new.as_array().into_iter().flatten().all(|one| old.as_array().is_some_and(|old| old.contains(one)))
    };
    let guarded = |config: &Value| {
        ["log.retention.ms", "log.retention.hours", "allow.everyone.if.no.acl.found"]
            .map(|key| config[key].clone())
    };
    match path {
        _ if HARMLESS.iter().any(|start| path.starts_with(start)) => true,
        _ if top == "listeners" => !spec[top].is_null() && is_subset(&spec[top], &other[top]),
        _ if top == "tenants" => is_subset(&spec[top], &other[top]),
        _ if top == "console" || top == "registry" => {
            spec[top].is_null() || (path == "console.readOnly" && value == true)
        }
        // It never has the only copy of a record, so a failed canary may take it back.
        _ if top == "replicationBucket" => has_failed && spec[top].is_null(),
        "authorization.enabled" => value == true,
        "authorization.superUsers" => is_subset(value, &other[top]["superUsers"]),
        "config" => guarded(value) == guarded(&other[top]),
        "pools.config" => guarded(value) == guarded(&brokers(other)["config"]),
        "pools.storage.onDelete" => value != "Delete",
        "pools.template" => {
            has_failed || value["spec"]["containers"] == brokers(other)["template"]["spec"]["containers"]
        }
        _ => false,
    }
}

fn ready_cluster(leaves: &[Leaf], shape: Shape) -> FakeCluster {
    started(leaves, first_spec(shape))
}

fn started(leaves: &[Leaf], spec: Value) -> FakeCluster {
    let mut fake = in_west().with_revisions();
    fake.change_spec(spec);
    fake.run_until(|fake| fake.observed.accepted.is_some());
    let mut run = Run::new(0, leaves, &fake);
    run.converge();
    run.fake.clone()
}

/// A full sweep edits each field once for each seed, and the shapes take turns.
/// `KLAMM_SEEDS` gives more seeds than the one of CI.
#[test]
#[expect(clippy::disallowed_methods, reason = "a developer asks for more seeds in the environment")]
fn edits_of_each_field_with_faults() {
    let leaves = leaves("Cluster");
    let ready = Shape::ALL.map(|shape| ready_cluster(&leaves, shape));
    let mut composed = [0; 2];
    for seed in 0..std::env::var("KLAMM_SEEDS").map_or(1, |count| count.parse().unwrap()) {
        let mut dealer = Run::new(seed, &leaves, &ready[0]);
        let mut deck: Vec<&Leaf> = leaves.iter().collect();
        deck.sort_by_cached_key(|_| dealer.below(1 << 30));

        let hands = klamm_sweep::scaled(deck.len().div_ceil(6) as u64) as usize;
        for (index, hand) in deck.chunks(6).enumerate().take(hands) {
            let mut run = Run::new(seed * 1000 + index as u64, &leaves, &ready[index % ready.len()]);
            play(&mut run, hand, index);
            composed = [0, 1].map(|at| composed[at] + run.composed[at]);
        }
    }

    // A few hands need not have the fields from which a spec is composed.
    let is_enough = composed.iter().all(|count| *count >= 3);
    assert!(is_enough || !klamm_sweep::is_full(), "{composed:?} specs were composed");
}

/// `reverts.rs` has the annotations, and `switchover.rs` the roles of two sites.
#[test]
fn reverts_of_each_field_with_faults() {
    let leaves = leaves("Cluster");
    let ready = ready_cluster(&leaves, Shape::SIMPLE);
    let count = klamm_sweep::scaled(leaves.len() as u64) as usize;

    let mut kept = vec![];
    for (index, leaf) in leaves.iter().enumerate().step_by(leaves.len() / count.min(leaves.len())) {
        let mut run = Run::new(index as u64, &leaves, &ready);
        let (first, accepted) = (run.spec.clone(), run.accepted());

        let spec = run.edited(&[leaf]);
        run.submit(spec);
        run.run_with_faults(6);
        run.submit(first);
        run.run_with_faults(4);

        run.fake.rules.policy = None;
        for _ in 0..3 {
            run.answer();
            let plan = run.fake.plan();
            run.carry_out(&plan, usize::MAX);
        }
        if run.accepted() != accepted {
            assert_eq!(run.fake.condition("Applied").0, "False", "{}", leaf.path());
            kept.push(leaf.path());
        }
        run.converge();
    }

    assert!(kept.is_empty(), "{kept:?}");
}

/// The Cluster has logins without authorization, and an external listener that does not state its authentication.
#[test]
fn edits_of_a_cluster_that_holds_its_choices() {
    let leaves = leaves("Cluster");
    let mut spec = first_spec(Shape::SIMPLE);
    spec["authorization"] = json!({"enabled": false});
    let mut held = started(&leaves, spec.clone());
    spec["authorization"] = Value::Null;
    spec["listeners"][1]["authentication"] = Value::Null;
    with_earlier_record(&mut held, spec);
    held.settle();
    held.assert_stalled("AccessUndecided", "authorization.enabled");

    let of_access = ["authorization.", "console.hosts", "listeners.", "networkPolicy.", "tenants."];
    let deck = Vec::from_iter(
        leaves.iter().filter(|leaf| of_access.iter().any(|start| leaf.path().starts_with(start))),
    );
    for seed in 0..klamm_sweep::scaled(32) {
        let mut run = Run::new(seed, &leaves, &held);
        for _ in 0..3 {
            let hand = [deck[run.below(deck.len())], deck[run.below(deck.len())]];
            let spec = run.edited(&hand);
            run.submit(spec);
            run.run_with_faults(8);
        }

        run.converge();
        assert!(run.fake.observed.accepted.as_ref().unwrap().held_choices.is_empty());
    }
}

#[test]
#[should_panic(expected = "the corrected spec does not converge")]
fn an_operator_that_overlooks_waiting_pods_is_caught() {
    let leaves = leaves("Cluster");
    let ready = ready_cluster(&leaves, Shape::SIMPLE);
    for seed in 0..5 {
        let mut run = Run::new(seed, &leaves, &ready);
        run.overlooks_waiting = true;
        play(&mut run, &[], 1);
    }
}

/// Makes three edits, each into the middle of the one before, and then corrects the spec.
fn play(run: &mut Run<'_>, hand: &[&Leaf], index: usize) {
    let (early, late) = hand.split_at(hand.len() / 2);
    let mut spec = run.edited(early);
    match index % 3 {
        0 => spec["image"] = json!("broken"),
        1 => brokers_mut(&mut spec)["template"] = json!({"spec": {"initContainers": [{"name": "broken"}]}}),
        _ => spec["listeners"][1]["type"] = json!("nodeport"),
    }
    spec["rollout"]["pause"] = json!(run.below(2) == 0);
    run.submit(spec);
    run.run_with_faults(6);

    let mut spec = run.edited(late);
    spec["config"]["log.retention.ms"] = json!(101 + run.below(100));
    run.submit(spec);
    run.run_with_faults(8);

    // The user drops the refused parts, so that the rollout runs, and may add a new mistake.
    let mut spec = run.accepted();
    spec["rollout"]["pause"] = json!(false);
    spec["image"] = run.spec["image"].clone();
    spec["config"]["log.retention.hours"] = json!(101 + run.below(100));
    if run.below(4) == 0 {
        spec["config"]["log.retention.days"] = json!(60);
    }
    run.submit(spec);
    run.run_with_faults(25);

    // An upgrade of the nodes replaces most pods, perhaps by some that do not start.
    for id in Vec::from_iter(run.fake.observed.pods.keys().copied().skip(1)) {
        run.fake.delete_pod(id);
    }
    run.run_with_faults(6);
    run.converge();
}

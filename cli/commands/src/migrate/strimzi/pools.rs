//! KafkaNodePools become the pools of a Cluster.

use super::{
    field::{Field, Weight, compact},
    node_ids,
    pods::{self, Pod},
    resource::Resource,
};
use serde_json::{Value, json};

/// Room for each pool to grow without a gap in its ids.
const IDS_PER_POOL: i64 = 100;
const SPARE_IDS: i64 = 5000;
/// The limit of the CRD.
const NAME_MAX: usize = 21;

#[derive(Default)]
pub struct Pools {
    pub specs: Vec<Value>,
    pub brokers: Vec<Broker>,
}

/// A node that has listeners for clients.
pub struct Broker {
    pub id: i64,
    pub pod: String,
    /// The annotations of its external Services.
    pub annotations: Value,
}

/// The parts of a pool that the Kafka gives to all pools which lack them.
#[derive(Clone, Default)]
struct Shared {
    resources: Value,
    pod: Pod,
    claim_annotations: Value,
    service_annotations: Value,
}

impl Shared {
    fn with(mut self, spec: &mut Field, template: &mut Field, cluster: &str) -> Self {
        let replace = |old: &mut Value, field: Field, translate: fn(Field) -> Value| {
            if field.exists() {
                *old = translate(field);
            }
        };
        replace(&mut self.resources, spec.take("resources"), Field::carry);
        replace(&mut self.claim_annotations, template.take("persistentVolumeClaim"), pods::annotations);
        replace(&mut self.service_annotations, template.take("perPodService").guarded(), pods::annotations);

        self.pod.read(template, "kafkaContainer", cluster);
        self
    }
}

pub fn translate(
    cluster: &str,
    kafka: &mut Field,
    template: &mut Field,
    mut node_pools: Vec<Resource>,
    adopts: bool,
) -> Pools {
    let mut shared = Shared::default().with(kafka, template, cluster);
    shared.pod.read_probes(kafka);

    let mut pools = Pools::default();
    if node_pools.is_empty() {
        if adopts || kafka.peek()["replicas"].is_null() {
            kafka.remark(Weight::Obstacle, "the input has no KafkaNodePool for this Kafka");
        }
        let ids = Vec::from_iter((0..).take(node_ids::replicas(kafka.peek())));
        pools.add(cluster, "kafka", &ids, kafka, &shared, adopts);
        return pools;
    }
    kafka.skip_all(&["replicas", "storage"], Weight::Note, "the KafkaNodePools replace it");

    // Strimzi numbers the nodes of new pools in the order of their names.
    node_pools.sort_by(|one, other| one.name.cmp(&other.name));
    let listeners = kafka.peek()["listeners"].to_string();
    let keeps_ids = adopts || listeners.contains("\"brokers\"") || listeners.contains("{node");

    let all_ids = if keeps_ids { node_ids::of_pools(&node_pools) } else { spaced_ids(&node_pools) };
    for (mut pool, ids) in node_pools.into_iter().zip(all_ids) {
        if pool.name.len() > NAME_MAX {
            pool.spec
                .remark(Weight::Refused, &format!("the name of a pool has at most {NAME_MAX} characters"));
        }
        pool.dissolve();

        let mut own_template = pool.spec.take("template");
        let own = shared.clone().with(&mut pool.spec, &mut own_template, cluster);
        pods::skip_other_objects(&mut own_template);
        pool.spec.take("jvmOptions").skip(Weight::Note, "the brokers have no JVM");

        pools.add(cluster, &pool.name, &ids, &mut pool.spec, &own, adopts);
    }
    pools
}

fn spaced_ids(pools: &[Resource]) -> Vec<Vec<i64>> {
    let of_pool = |(pool, index): (&Resource, i64)| {
        let first_id = index * IDS_PER_POOL;
        if index > 0 {
            pool.spec
                .remark(Weight::Note, &format!("the ids begin at {first_id}, so that each pool can grow"));
        }
        (first_id..).take(node_ids::replicas(pool.spec.peek())).collect()
    };
    pools.iter().zip(0..).map(of_pool).collect()
}

impl Pools {
    fn add(&mut self, cluster: &str, name: &str, ids: &[i64], spec: &mut Field, own: &Shared, adopts: bool) {
        let replicas = spec.take("replicas").number();
        let has_gap = !ids.is_sorted_by(|one, next| one.checked_add(1) == Some(*next));
        // A pool without nodes needs an id too, for the day when it grows.
        let first_id = ids.first().copied().unwrap_or(SPARE_IDS + IDS_PER_POOL * self.specs.len() as i64);

        let roles: Vec<String> = spec.take("roles").items().into_iter().filter_map(Field::text).collect();
        if roles != ["controller"] {
            self.brokers.extend(ids.iter().map(|&id| Broker {
                id,
                pod: format!("{cluster}-{name}-{id}"),
                annotations: own.service_annotations.clone(),
            }));
        }

        let mut storage = storage(spec.take("storage"), adopts);
        if storage["ephemeral"].is_null() {
            storage["annotations"] = own.claim_annotations.clone();
        }
        self.specs.push(compact(json!({
            "name": name,
            "firstId": first_id,
            "nodeIds": has_gap.then_some(ids),
            "replicas": replicas,
            "roles": (roles.len() == 1).then_some(roles),
            "storage": compact(storage),
            "resources": own.resources,
            "template": own.pod.template("broker"),
        })));
    }
}

struct Volume {
    id: Option<i64>,
    size: Option<String>,
    class: Option<String>,
    has_metadata: bool,
    deletes_claim: bool,
}

fn storage(mut field: Field, adopts: bool) -> Value {
    let is_jbod = field.peek()["type"] == "jbod";
    let fields = match is_jbod {
        true => field.take("type").text().map(|_| field.take("volumes").items()).unwrap_or_default(),
        false => vec![field],
    };

    let is_ephemeral = !fields.is_empty() && fields.iter().all(|one| one.peek()["type"] == "ephemeral");
    let deletes_all = fields.iter().all(|one| one.peek()["deleteClaim"] == true);
    let mut volumes = Vec::new();
    for one in fields {
        if one.peek()["type"] == "ephemeral" && adopts {
            one.skip(Weight::Obstacle, "an ephemeral volume ends with its pod, so it cannot be adopted");
        } else if one.peek()["type"] == "ephemeral" && !is_ephemeral {
            one.skip(Weight::Lost, "the volumes of a pool are all ephemeral or all persistent");
        } else {
            volumes.push(volume(one, deletes_all && !adopts));
        }
    }

    let mut storage = match &volumes[..] {
        [only] if !is_jbod => json!({ "size": only.size, "class": only.class }),
        _ => {
            let specs = volumes.iter().map(|one| {
                let metadata = one.has_metadata.then_some(true);
                compact(json!({ "id": one.id, "size": one.size, "class": one.class, "metadata": metadata }))
            });
            json!({ "volumes": compact(specs.collect()) })
        }
    };
    storage["ephemeral"] = json!(is_ephemeral.then_some(true));
    storage["onDelete"] = json!(volumes.iter().any(|one| one.deletes_claim).then_some("Delete"));
    storage
}

fn volume(mut field: Field, may_delete: bool) -> Volume {
    let size = field.take("type").choice(&[("ephemeral", "sizeLimit"), ("persistent-claim", "size")]);
    let deletion = field.take("deleteClaim");
    let deletes_claim = match deletion.peek() == true && !may_delete {
        true => {
            deletion.skip(Weight::Note, "the claims stay; storage.onDelete would delete all of a pool");
            false
        }
        false => deletion.flag().unwrap_or_default(),
    };

    Volume {
        id: field.take("id").number(),
        size: size.and_then(|key| field.take(key).convert(super::settings::as_text)),
        class: field.take("class").text(),
        has_metadata: field.take("kraftMetadata").choice(&[("shared", ())]).is_some(),
        deletes_claim,
    }
}

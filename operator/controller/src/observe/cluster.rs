//! Reads the state of a Cluster.

use super::{
    Authorities, broker, certificates, claims, external_services, nodes, objects, placement, pods, quorum,
    routes, secrets, stateful_sets, tls_routes, warnings,
};
use crate::{context::Context, error::Error};
use futures::future::join_all;
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_operator_api::{Cluster, annotation};
use klamm_plan::{
    Kind,
    cluster::{
        Accepted, Names, OPERATOR_ANNOTATION, Observed, Ownership, QuorumRecord, ValidatedCluster,
        bucket_secrets, effective_spec, names, needs_placement, ownership, with_inherited_services,
    },
    resources::ACCEPTED_ANNOTATION,
    tenancy::Tenancy,
};
use klamm_types::{BrokerId, Uuid};
use kube::{ResourceExt, api::DynamicObject};
use std::collections::BTreeMap;

/// State of a Cluster, and the data that is needed to change it.
pub(crate) struct ClusterView {
    /// Input of the plan.
    pub(crate) observed: Observed,
    /// The current spec, or the last accepted one. `None` if no spec is valid.
    pub(crate) valid: Option<ValidatedCluster>,
    /// Certificate authorities.
    pub(crate) authorities: Authorities,
    /// IP addresses of the brokers' pods.
    pub(crate) addresses: BTreeMap<BrokerId, String>,
}

pub(crate) async fn cluster(context: &Context, cluster: &Cluster) -> Result<ClusterView, Error> {
    let names = names(cluster);
    let uid = cluster.metadata.uid.clone().unwrap_or_default();
    let config = objects::find_ours(context, &names, &uid, Kind::ConfigMap, &names.config()).await?;
    let accepted = config.as_deref().and_then(accepted_spec).or_else(|| {
        let sets = stateful_sets::of(context, &names, &uid); // the ConfigMap was deleted
        sets.iter().find_map(|set| accepted_spec(set))
    });
    let strimzi = crate::adoption::read(context, cluster, accepted.as_ref()).await?;
    let completed = with_inherited_services(cluster, accepted.as_ref(), strimzi.as_ref());
    // The readable part of a spec is not what its user wants.
    let valid = effective_spec(&completed, accepted.as_ref(), &context.defaults)
        .filter(|_| annotation::unreadable(cluster).is_none());
    let quorum = objects::find(context, &names, Kind::ConfigMap, &names.quorum()).await?;
    let is_ours = |map: &&DynamicObject| ownership(&map.metadata, &names, &uid) != Ownership::Foreign;
    let authorities = Authorities::read(context, &names, &uid).await?;
    let tenants = || cluster.spec.tenants.iter().flatten().map(|tenant| &tenant.namespace);
    let mut observed = Observed {
        strimzi,
        defaults: context.defaults.clone(),
        now: Time(Timestamp::now()),
        fresh_cluster_id: fresh_id(context),
        accepted,
        objects: BTreeMap::new(),
        broker_files: config.as_deref().map(files).unwrap_or_default(),
        pod_monitors: context.caches.objects(Kind::PodMonitor).is_some_and(|cache| cache.is_complete()),
        watches_tenants: tenants().all(|namespace| context.lists(namespace)),
        forbidden_tenants: tenants().filter(|namespace| context.caches.lack(namespace)).cloned().collect(),
        rejected: None,
        admissions: BTreeMap::new(),
        other_operator: context.tenure(&names, |tenure| tenure.other(context.now()).map(ToOwned::to_owned)),
        failed: None,
        quorum: quorum.as_deref().filter(is_ours).map(quorum_record).transpose()?,
        certificates: Default::default(),
        bucket_secret_errors: BTreeMap::new(),
        external_services: BTreeMap::new(),
        nodes: None,
        routes: None,
        stateful_sets: BTreeMap::new(),
        quorum_members: None,
        partitions: None,
        placement: None,
        dynamic_settings: None,
        broker_overrides: BTreeMap::new(),
        growing_topics: vec![],
        bootstrap_reached: false,
        pods: BTreeMap::new(),
        claims: BTreeMap::new(),
        further_claims: BTreeMap::new(),
        former_claims: vec![],
        extra_pods: pods::extra(context, &names),
        kept_claims: vec![],
        warnings: BTreeMap::new(),
        brokers: BTreeMap::new(),
        cluster: cluster.clone(),
    };
    let mut addresses = BTreeMap::new();
    if let Some(valid) = &valid {
        observed.certificates = certificates::read(context, valid, &authorities).await?;
        for name in bucket_secrets(&valid.accepted.spec) {
            let error = secrets::referenced(context, &names.namespace, name).await?.err();
            observed.bucket_secret_errors.extend(error.map(|error| (name.clone(), error)));
        }
        observed.external_services = external_services::of(context, valid);
        observed.nodes = nodes::of(context, valid);
        observed.routes = tls_routes::of(context, valid);
        observed.objects = objects::all(context, valid, &observed, quorum.as_deref()).await?;
        observed.stateful_sets = stateful_sets::observed(context, valid, &observed.objects).await?;
        claims::read(context, valid, &mut observed).await?;
        let pods = pods::of(context, valid);
        addresses = pods.iter().filter_map(|(id, pod)| Some((*id, pod.address.clone()?))).collect();
        observed.pods = pods.into_iter().map(|(id, pod)| (id, pod.seen)).collect();
        warnings::read(context, valid, &mut observed, &addresses).await;
        if observed.accepted.is_none() {
            observed.kept_claims = claims::kept(context, &valid.names);
        }
        let requests = addresses.iter().map(|(id, ip)| broker::identify(valid, *id, ip, &authorities));
        observed.brokers = join_all(requests).await.into_iter().flatten().collect();
        if valid.brokers().count() > 1
            || !observed.former_claims.is_empty()
            || needs_placement(valid, &observed)
        {
            quorum::read(context, valid, &mut observed).await;
        }
        if let Some(placement) = observed.placement.as_mut().filter(|placement| placement.reassignments == 0)
        {
            placement::add_traffic(placement, valid, &addresses, &authorities).await?;
        }
        quorum::read_settings(context, valid, &mut observed).await;
        routes::read(context, valid, &mut observed).await?;
    }
    Ok(ClusterView { observed, valid, authorities, addresses })
}

/// Returns the namespace of the operator that reconciles the Cluster, as the brokers' ConfigMap records it.
pub(crate) fn recorded_operator(context: &Context, names: &Names) -> Option<String> {
    let config = context.caches.objects(Kind::ConfigMap)?.get(&names.namespace, &names.config())?;
    objects::annotation(&config, OPERATOR_ANNOTATION)
}

/// Returns the spec that the Cluster's objects store, without a request.
pub(crate) fn accepted(context: &Context, cluster: &Cluster) -> Option<Accepted> {
    let (names, uid) = (names(cluster), cluster.uid().unwrap_or_default());
    let maps = context.caches.objects(Kind::ConfigMap);
    let config = maps.and_then(|maps| maps.get(&names.namespace, &names.config()));
    let config = config.filter(|map| ownership(&map.metadata, &names, &uid) != Ownership::Foreign);
    let of_sets = || stateful_sets::of(context, &names, &uid).iter().find_map(|set| accepted_spec(set));
    config.as_deref().and_then(accepted_spec).or_else(of_sets)
}

/// Returns the tenants of the accepted spec, because a refused edit must admit nobody.
pub(crate) fn tenancy(context: &Context, cluster: &Cluster) -> Tenancy {
    let first = || Some(effective_spec(cluster, None, &context.defaults)?.accepted);
    let accepted = accepted(context, cluster).or_else(first);
    accepted.map(|accepted| Tenancy::new(&accepted.spec)).unwrap_or_default()
}

/// The same with the topics that each tenant may read of the others.
pub(crate) fn tenancy_with_readers(context: &Context, cluster: &Cluster) -> Tenancy {
    tenancy(context, cluster).with_readers(&context.caches.topics.shared(&names(cluster)))
}

/// Returns true if this operator reconciles the Cluster and its Topics.
pub(crate) fn is_in_charge(context: &Context, names: &Names) -> bool {
    if context.caches.lack(&names.namespace) {
        return false;
    }
    let recorded = recorded_operator(context, names);
    context.tenure(names, |tenure| tenure.includes_topics(recorded.as_deref(), &context.defaults.namespace))
}

/// Returns a random cluster id that does not begin with a hyphen, because Kafka's tools would read such an id as an option.
fn fresh_id(context: &Context) -> Uuid {
    loop {
        let mut bytes = [0; 16];
        context.world.entropy.fill(&mut bytes);
        let id = Uuid::from_random(bytes);
        if !id.to_string().starts_with('-') {
            return id;
        }
    }
}

fn files(map: &DynamicObject) -> BTreeMap<String, String> {
    serde_json::from_value(map.data["data"].clone()).unwrap_or_default()
}

fn accepted_spec(object: &DynamicObject) -> Option<Accepted> {
    serde_json::from_str(&objects::annotation(object, ACCEPTED_ANNOTATION)?).ok()
}

fn quorum_record(map: &DynamicObject) -> Result<QuorumRecord, Error> {
    let field = |name: &str| objects::text(map, name);
    let record = || {
        Some(QuorumRecord {
            cluster_id: field("clusterId")?,
            seed: BrokerId(field("seed")?.parse().ok()?),
            seed_claim_uid: field("seedPvcUid")?,
        })
    };
    let unreadable =
        || Error::Unreadable(format!("ConfigMap {} lacks clusterId, seed or seedPvcUid", map.name_any()));
    record().ok_or_else(unreadable)
}

//! The pool of a tenant: native workers in its own namespace, whose user has its prefix.
//!
//! It has the same plan as the Cluster's own pools. That plan gets a [view](Tenant::view) of the Cluster, which has no
//! field that names a Secret, a volume or an identity of the Cluster's namespace. So it cannot pass one on.

use super::{
    PoolNames, Settings,
    names::TENANT_SUFFIX,
    permissions::{is_sink, pattern_of_regex},
    status::Phase,
    storage::{OUTSIDE, Storage, WORKER, offsets_topics},
};
use crate::{
    Reason, Refusal,
    cluster::{
        backup::{has_served, standby},
        thousandths,
    },
    tenancy::Tenancy,
};
use klamm_operator_api::{
    AclOperation, AclPattern, AclResource, AclRule, Amounts, Cluster, ClusterSpec, ClusterStatus, Connect,
    ConnectStatus, Connector, NativeWorkers, Resources, RestoreSource, Standby, Topic,
};
use serde_json::Value;
use std::collections::BTreeSet;

#[derive(Clone, Debug)]
pub struct Tenant {
    pub(crate) namespace: String,
    /// The prefix, or `None` for full access. It is an error if the Cluster does not admit the namespace.
    pub(crate) prefix: Result<Option<String>, Refusal>,
    /// The beginning of the names that the operator chooses in Kafka.
    stem: String,
    storage: Storage,
    /// True if the pool is left over from a deleted Cluster of this name, and so tells nothing about this one's data.
    pub(super) is_left_over: bool,
    /// The topics of others that it may read.
    shared: BTreeSet<String>,
}

impl Tenant {
    /// `cluster` has the accepted spec. `offsets` is the pool's Topic for offsets: its names stay while the prefix
    /// covers them, because a wider prefix must not make the connectors start from the beginning.
    #[must_use]
    pub fn new(cluster: &Cluster, namespace: &str, offsets: Option<&Topic>) -> Self {
        let grant = Tenancy::new(&cluster.spec).grant(Some(namespace));
        let recorded = offsets
            .and_then(|topic| Storage::of_offsets(topic.spec.topic_name.as_deref()?))
            .filter(|(_, stem)| grant.as_ref().is_ok_and(|grant| grant.covers(stem)));

        let prefix = grant.map(|grant| grant.prefix);
        let own_prefix = prefix.as_ref().ok().and_then(Option::as_deref);
        let (storage, stem) = match (recorded, own_prefix) {
            (Some((storage, stem)), _) => (storage, stem.to_owned()),
            (None, Some(prefix)) => (Storage::Unknown, prefix.to_owned()),
            // No prefix overlaps with the names of the Cluster's own pools.
            (None, None) => (Storage::InStem, format!("{}.{namespace}.", PoolNames::of(cluster).user())),
        };

        // The new Cluster may be restored from a backup with the other names. If not, the next pool finds these again.
        let pool = PoolNames { tenant: Some(namespace.to_owned()), ..PoolNames::of(cluster) };
        let own =
            offsets.filter(|topic| PoolNames::of_tenant_object(&topic.metadata).as_ref() == Some(&pool));
        let created = own.and_then(|topic| topic.metadata.creation_timestamp.as_ref());
        let is_older =
            created.zip(cluster.metadata.creation_timestamp.as_ref()).is_some_and(|(own, its)| own < its);
        let is_left_over = is_older && storage == Storage::Outside && own_prefix == Some(&stem);

        Self { namespace: namespace.to_owned(), prefix, stem, storage, is_left_over, shared: BTreeSet::new() }
    }

    /// `tenancy` has the readers of all Topics.
    #[must_use]
    pub fn with_shared_topics(self, tenancy: &Tenancy) -> Self {
        Self { shared: tenancy.grant(Some(&self.namespace)).unwrap_or_default().shared, ..self }
    }

    /// Returns the topics to look up in Kafka for [`Tenant::learn`], if the pool needs that and the answer is final. A
    /// restore creates all topics before the brokers serve.
    #[must_use]
    pub fn topics_to_find(&self, cluster: &Cluster) -> Option<[String; 2]> {
        let has_all_topics = has_served(cluster) && !standby::awaits_promotion(cluster);
        (self.storage == Storage::Unknown && has_all_topics).then(|| offsets_topics(&self.stem))
    }

    pub fn learn(&mut self, exists: impl Fn(&str) -> bool) {
        debug_assert_eq!(self.storage, Storage::Unknown);
        self.storage = Storage::of_kafka(&self.stem, exists);
    }

    pub(super) fn check_storage(&self) -> Result<(), Phase> {
        self.storage.check(&self.stem)
    }

    /// Returns the Cluster as this pool and its Connectors see it. `status` is that of the pool.
    #[must_use]
    pub fn view(
        &self,
        cluster: &Cluster,
        connectors: &[Connector],
        status: Option<ConnectStatus>,
    ) -> Cluster {
        let spec = &cluster.spec;
        let entry = spec.tenants.iter().flatten().find(|tenant| tenant.namespace == self.namespace);

        let connect = entry.map(|tenant| {
            let worker = tenant.worker.clone().unwrap_or_default();
            let native = NativeWorkers {
                image: spec.connect.as_ref().and_then(|own| own.native.as_ref()?.image.clone()),
                resources: largest(connectors).or(worker.resources),
                replicas: worker.replicas,
                template: worker.template,
                config: worker.config,
            };
            Connect { listener: worker.listener, native: Some(native), ..Connect::default() }
        });
        let spec = ClusterSpec {
            connect,
            authorization: spec.authorization.clone(),
            network_policy: spec.network_policy.clone(),
            rack_key: spec.rack_key.clone(),
            restore_from: spec.restore_from.as_ref().map(|_| RestoreSource::default()),
            standby: spec.standby.as_ref().map(|_| Standby::default()),
            ..ClusterSpec::default()
        };

        let status =
            ClusterStatus { connect: status, console: None, ..cluster.status.clone().unwrap_or_default() };
        Cluster { metadata: cluster.metadata.clone(), spec, status: Some(status) }
    }

    pub(super) fn username(&self) -> String {
        format!("{}{WORKER}", self.stem)
    }

    /// Returns the name in Kafka for the pool's group or for one of its Topics.
    pub(super) fn kafka_name(&self, object: &str) -> String {
        debug_assert!(self.check_storage().is_ok());
        let start = if self.storage == Storage::Outside { OUTSIDE } else { "" };
        let (_, rest) = object.rsplit_once(TENANT_SUFFIX).unwrap_or_default();
        format!("{start}{}{rest}", self.username())
    }

    /// Returns the settings that replace those default names of Kafka Connect that are outside of the prefix.
    pub(crate) fn defaults(&self, name: &str, settings: &Settings) -> Settings {
        let has = |key: &str| settings.contains_key(key);

        let mut defaults = Settings::new();
        if is_sink(settings) {
            defaults.insert("consumer.override.group.id".to_owned(), format!("{}connect-{name}", self.stem));
        } else if has("heartbeat.interval.ms") && !has("heartbeat.topics.prefix") {
            defaults.insert("topic.heartbeat.prefix".to_owned(), format!("{}heartbeat", self.stem));
        }
        defaults
    }

    /// Returns a `topics.regex` that does not match the workers' own topics. ACLs cannot hide these from a sink,
    /// because it shares the workers' user. It leaves out both kinds of names, so it needs no answer from Kafka.
    pub(crate) fn without_own_topics(&self, regex: &str) -> String {
        let pattern = pattern_of_regex(regex);
        let start = pattern.trim_end_matches('*');

        let own = [OUTSIDE, ""].map(|outside| format!("{outside}{}-", self.username()));
        let matched = own.iter().filter(|own| own.starts_with(start) || start.starts_with(*own));
        let exceptions =
            Vec::from_iter(matched.map(|own| format!(r"(?!\Q{own}\E(?:configs|offsets|status)$)")));

        if regex.is_empty() || exceptions.is_empty() {
            return regex.to_owned();
        }
        format!("{}(?:{regex})", exceptions.concat())
    }

    /// Refuses a MySQL or MariaDB source whose schema change topic is outside of the prefix. That topic is named
    /// `topic.prefix` itself, so `shop` fails under `shop.` although the topics of its tables are permitted.
    pub(super) fn check_schema_change_topic(&self, settings: &Settings) -> Result<(), Refusal> {
        let get = |key: &str| settings.get(key).map(|value| value.trim());
        let class = get("connector.class").unwrap_or_default();
        let has_topic = (class.contains("MySql") || class.contains("MariaDb"))
            && !get("include.schema.changes").is_some_and(|value| value.eq_ignore_ascii_case("false"));

        match (get("topic.prefix"), self.prefix.clone()?) {
            (Some(topic), Some(prefix)) if has_topic && !topic.starts_with(&prefix) => {
                let message = format!(
                    "the schema change topic {topic} does not begin with {prefix:?}, the prefix of this namespace; \
                     choose a topic.prefix such as {prefix}db, or set include.schema.changes to false"
                );
                Err(Refusal::new(Reason::NotPermitted, message))
            }
            _ => Ok(()),
        }
    }

    /// Returns the part of a rule that is within the prefix. A pattern such as `topics.regex: shop.*` reaches further
    /// than the prefix `shop.`, and then matches only what the workers may see.
    pub(super) fn confine(&self, rule: AclRule) -> Result<AclRule, Refusal> {
        let Some(prefix) = self.prefix.clone()? else { return Ok(rule) };
        let name = rule.name.as_deref().unwrap_or_default();

        if rule.resource != AclResource::Cluster && name.starts_with(&prefix) {
            return Ok(rule);
        }
        let only_reads =
            |one: &AclOperation| matches!(one, AclOperation::Read | AclOperation::DescribeConfigs);
        let is_read = rule.resource == AclResource::Topic
            && rule.pattern.is_none()
            && rule.operations.iter().all(only_reads);
        if is_read && self.shared.contains(name) {
            return Ok(rule);
        }
        if name == "*" || (rule.pattern == Some(AclPattern::Prefix) && prefix.starts_with(name)) {
            return Ok(AclRule { name: Some(prefix), pattern: Some(AclPattern::Prefix), ..rule });
        }

        let kind = match rule.resource {
            AclResource::Group => "group",
            AclResource::TransactionalId => "transactional id",
            _ => "topic",
        };
        let star = if rule.pattern == Some(AclPattern::Prefix) { "*" } else { "" };
        let readers = if is_read { ", and no Topic has this namespace in spec.readers for it" } else { "" };
        let message = format!(
            "the {kind} {name}{star} does not begin with {prefix:?}, the prefix of this namespace{readers}"
        );
        Err(Refusal::new(Reason::NotPermitted, message))
    }
}

/// Returns the highest of each amount in `workerResources`, or `None` if no Connector has that field.
fn largest(connectors: &[Connector]) -> Option<Resources> {
    let all: Vec<&Resources> =
        connectors.iter().filter_map(|one| one.spec.worker_resources.as_ref()).collect();
    let text = |amount: &Value| amount.as_str().map_or_else(|| amount.to_string(), str::to_owned);
    // An invalid amount wins, so that its error shows. The text decides between equals, whatever their order is.
    let size = |amount: &Value| (thousandths(&text(amount)).unwrap_or(u128::MAX), text(amount));

    let highest = |part: fn(&Resources) -> &Option<Amounts>| {
        let mut amounts = Vec::from_iter(all.iter().flat_map(|one| part(one)).flat_map(|one| one.0.clone()));
        amounts.sort_by_cached_key(|(_, amount)| size(amount));

        let mut found = Amounts::default();
        found.0.extend(amounts);
        (!found.0.is_empty()).then_some(found)
    };

    let claims = all.iter().find_map(|one| one.claims.clone());
    (!all.is_empty()).then(|| Resources {
        claims,
        limits: highest(|one| &one.limits),
        requests: highest(|one| &one.requests),
    })
}

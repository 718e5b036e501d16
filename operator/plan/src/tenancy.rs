//! Decides which resources of other namespaces may use a Cluster
//! (`docs/internals/operator.md`).
//!
//! No two tenants have prefixes that overlap, so each name has at most one tenant. An object that is not admitted takes
//! part in nothing: it claims no name, delays no restart, and its deletion deletes nothing.

use crate::{
    ConditionState, Reason, Refusal, budget,
    cluster::Names,
    connect::storage,
    schema,
    topic::{kafka_name, other_claimants},
    user,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use klamm_metadata::decide::{SCHEMAS, is_internal, is_legal};
use klamm_operator_api::{
    Budget, ClusterRef, ClusterSpec, MtlsPrincipal, Quotas, Schema, Tenant, Topic, User,
};
use std::collections::{BTreeMap, BTreeSet};

/// The prefix of a tenant with full access.
const ALL: &str = "*";

/// Condition of a Cluster that exists while the operator has no rights in the namespace of a tenant.
pub(crate) const UNMANAGED: &str = "TenantsUnmanaged";

/// Returns the Cluster that an object refers to.
#[must_use]
pub fn cluster_of(object: &ObjectMeta, reference: &ClusterRef) -> Names {
    let namespace = reference.namespace.as_ref().or(object.namespace.as_ref());
    Names { namespace: namespace.cloned().unwrap_or_default(), cluster: reference.name.clone() }
}

/// Returns the namespace of an object, or `None` if it is that of its Cluster.
#[must_use]
pub fn tenant_of<'a>(object: &'a ObjectMeta, reference: &ClusterRef) -> Option<&'a str> {
    object.namespace.as_deref().filter(|own| reference.namespace.as_ref().is_some_and(|other| other != own))
}

/// Returns the message of an object whose Cluster does not exist.
#[must_use]
pub fn absent(object: &ObjectMeta, reference: &ClusterRef) -> String {
    let Names { namespace, cluster } = cluster_of(object, reference);
    match tenant_of(object, reference) {
        Some(_) => format!("the Cluster {cluster} does not exist in the namespace {namespace}"),
        None => format!("the Cluster {cluster} does not exist in this namespace"),
    }
}

/// The permissions of a namespace. The default, which permits everything, is that of the Cluster's own namespace.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Grant {
    pub prefix: Option<String>,
    pub quotas: Quotas,
    /// The topics of others whose Topics have this namespace in `spec.readers`.
    pub shared: BTreeSet<String>,
}

impl Grant {
    pub(crate) fn covers(&self, name: &str) -> bool {
        self.prefix.as_ref().is_none_or(|prefix| name.starts_with(prefix))
    }

    /// Returns true if the namespace may read this topic, and so see how far it goes.
    #[must_use]
    pub fn may_read(&self, topic: &str) -> bool {
        self.covers(topic) || self.shared.contains(topic)
    }

    /// The Topics of a tenant's workers are in its namespace, although their names are outside of its prefix.
    fn covers_topic(&self, name: &str) -> bool {
        self.covers(storage::user_of_topic(name).unwrap_or(name))
    }
}

/// The tenants of one Cluster, from its accepted spec.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Tenancy {
    tenants: Vec<Tenant>,
    /// Principals whose rights do not come from ACLs of their own.
    reserved: BTreeSet<String>,
    pub mtls_principal: MtlsPrincipal,
    /// [`Grant::shared`] by namespace.
    shared: BTreeMap<String, BTreeSet<String>>,
    /// The highest quotas of the Users of tenants with a budget, by namespace and name.
    shares: BTreeMap<(String, String), Quotas>,
}

impl Tenancy {
    #[must_use]
    pub fn new(spec: &ClusterSpec) -> Self {
        let configs =
            spec.config.iter().chain(spec.pools.iter().flatten().filter_map(|pool| pool.config.as_ref()));
        let lists = configs.filter_map(|config| config.0.get("super.users")?.as_str());
        let named = spec.authorization.iter().flat_map(|one| one.super_users.iter().flatten());
        let all = lists.flat_map(|list| list.split(';')).chain(named.map(String::as_str));
        let reserved = all.chain(["User:ANONYMOUS"]).map(|principal| principal.trim().to_owned()).collect();
        let mtls_principal = spec.mtls_principal.unwrap_or_default();
        Self {
            tenants: spec.tenants.clone().unwrap_or_default(),
            reserved,
            mtls_principal,
            ..Self::default()
        }
    }

    /// Adds the readers of these Topics. With each must come all other Topics for its topic, because only the one that
    /// manages the topic decides.
    #[must_use]
    pub fn with_readers(mut self, topics: &[Topic]) -> Self {
        let mut by_name = BTreeMap::<String, Vec<Topic>>::new();
        for topic in topics.iter().filter(|topic| topic.metadata.deletion_timestamp.is_none()) {
            let name = kafka_name(topic);
            // The topics of a tenant's workers are not its own to share.
            if self
                .grant(tenant_of(&topic.metadata, &topic.spec.cluster_ref))
                .is_ok_and(|one| one.covers(&name))
            {
                by_name.entry(name).or_default().push(topic.clone());
            }
        }

        for (name, all) in by_name.into_iter().filter(|(name, _)| is_shareable(name)) {
            let oldest = all.iter().filter(|topic| other_claimants(topic, &all).0.is_none());
            for reader in oldest.flat_map(|topic| topic.spec.readers.iter().flatten()) {
                self.shared.entry(reader.clone()).or_default().insert(name.clone());
            }
        }
        self
    }

    /// Divides the throughput in each budget between the tenant's Users.
    #[must_use]
    pub fn with_users(mut self, users: &[&User]) -> Self {
        let mut shares = BTreeMap::new();
        for tenant in &self.tenants {
            let Some(budget) = &tenant.budget else { continue };
            let is_own = |user: &&User| {
                user.metadata.namespace.as_ref() == Some(&tenant.namespace) && self.admit_user(user).is_ok()
            };
            let own = Vec::from_iter(users.iter().copied().filter(is_own));

            let each = budget::divide(budget, &tenant.quotas.clone().unwrap_or_default(), own);
            shares.extend(each.into_iter().map(|(name, quotas)| ((tenant.namespace.clone(), name), quotas)));
        }
        self.shares = shares;
        self
    }

    /// Returns the prefix and the budget of a tenant that has one.
    #[must_use]
    pub fn budget(&self, namespace: &str) -> Option<(&str, &Budget)> {
        let tenant = self.tenants.iter().find(|tenant| tenant.namespace == namespace)?;
        Some((tenant.prefix.as_str(), tenant.budget.as_ref()?))
    }

    /// `namespace` is the result of [`tenant_of`].
    ///
    /// # Errors
    /// The namespace is no tenant.
    pub fn grant(&self, namespace: Option<&str>) -> Result<Grant, Refusal> {
        let Some(namespace) = namespace else { return Ok(Grant::default()) };
        let Some(tenant) = self.tenants.iter().find(|tenant| tenant.namespace == namespace) else {
            return Err(refuse(format!(
                "spec.tenants of the Cluster does not name the namespace {namespace}"
            )));
        };
        let prefix = Some(tenant.prefix.clone()).filter(|prefix| prefix != ALL);
        let shared = self.shared.get(namespace).cloned().unwrap_or_default();
        Ok(Grant { prefix, quotas: tenant.quotas.clone().unwrap_or_default(), shared })
    }

    /// Returns true if a Topic of this namespace may manage the topic `name`.
    #[must_use]
    pub fn permits_topic(&self, namespace: Option<&str>, name: &str) -> bool {
        self.grant(namespace).is_ok_and(|grant| grant.covers_topic(name))
    }

    /// The backup does not record whose a topic was, so a prefix gives no right to the past of its names.
    #[must_use]
    pub fn permits_restore(&self, topic: &Topic) -> bool {
        self.grant(tenant_of(&topic.metadata, &topic.spec.cluster_ref))
            .is_ok_and(|grant| grant.prefix.is_none())
    }

    /// # Errors
    /// Returns the reason why the Topic may not use the Cluster.
    pub fn admit_topic(&self, topic: &Topic) -> Result<(), Refusal> {
        let grant = self.grant(tenant_of(&topic.metadata, &topic.spec.cluster_ref))?;
        let name = kafka_name(topic);
        if grant.covers_topic(&name) { Ok(()) } else { check_name(&grant, "topic", &name) }
    }

    /// # Errors
    /// Returns the reason why the namespace may neither configure this group nor see its lag.
    pub fn admit_group(&self, namespace: Option<&str>, id: &str) -> Result<(), Refusal> {
        check_name(&self.grant(namespace)?, "group", id)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.tenants.is_empty()
    }

    pub(crate) fn prefixes(&self) -> impl Iterator<Item = &str> {
        self.tenants.iter().map(|tenant| tenant.prefix.as_str()).filter(|prefix| *prefix != ALL)
    }

    /// Returns true if the name begins with the prefix of a tenant.
    #[must_use]
    pub fn is_in_prefix(&self, name: &str) -> bool {
        self.prefixes().any(|prefix| name.starts_with(prefix))
    }

    /// The registry applies the ACLs of the topic `a` to the subject `a-value`, so the prefix `a-` does not cover it.
    ///
    /// # Errors
    /// Returns the reason why the namespace may not use this subject.
    pub fn admit_subject(&self, namespace: Option<&str>, subject: &str) -> Result<(), Refusal> {
        let grant = self.grant(namespace)?;
        check_name(&grant, "subject", subject)?;

        let topic = subject.strip_suffix("-value").or_else(|| subject.strip_suffix("-key"));
        check_name(&grant, "subject's topic", topic.unwrap_or(subject))
    }

    /// # Errors
    /// Returns the reason why the Schema may not claim its subject.
    pub fn admit_schema(&self, one: &Schema) -> Result<(), Refusal> {
        self.admit_subject(tenant_of(&one.metadata, &one.spec.cluster_ref), schema::subject(one))
    }

    /// Whoever may read a schema may read those that it references, so a reference would reveal another subject.
    ///
    /// # Errors
    /// Returns the reason why the Schema may not have one of its references.
    pub fn admit_references(&self, one: &Schema) -> Result<(), Refusal> {
        let namespace = tenant_of(&one.metadata, &one.spec.cluster_ref);
        let mut references = one.spec.references.iter().flatten();

        references
            .try_for_each(|reference| self.admit_subject(namespace, &reference.subject))
            .map_err(|refusal| refuse(format!("spec.references: {}", refusal.message)))
    }

    /// Returns the permissions of a user `name` in this namespace.
    ///
    /// # Errors
    /// Returns the reason why the namespace may not have this user.
    pub fn admit_username(&self, namespace: Option<&str>, name: &str) -> Result<Grant, Refusal> {
        let grant = self.grant(namespace)?;
        let has_subjects = self.mtls_principal == MtlsPrincipal::Subject;
        check_name(
            &grant,
            "user",
            name.strip_prefix(user::SUBJECT_PREFIX).filter(|_| has_subjects).unwrap_or(name),
        )?;
        if grant.prefix.is_some() && self.reserved.contains(user::principal(name).as_str()) {
            return Err(refuse(format!(
                "the user {name} has rights beyond this namespace; choose another name"
            )));
        }
        Ok(grant)
    }

    /// # Errors
    /// Returns the reason why the User may not use the Cluster.
    pub fn admit_user(&self, user: &User) -> Result<Grant, Refusal> {
        let name = user::kafka_name(user, self.mtls_principal);
        let grant = self.admit_username(tenant_of(&user.metadata, &user.spec.cluster_ref), &name)?;

        let key = user.metadata.namespace.clone().zip(user.metadata.name.clone());
        let quotas = key.and_then(|key| self.shares.get(&key)).cloned().unwrap_or(grant.quotas);
        Ok(Grant { quotas, ..grant })
    }
}

/// The brokers' own topics have the data of all tenants, and `*` in an ACL would match all topics.
fn is_shareable(topic: &str) -> bool {
    is_legal(topic) && !is_internal(topic) && topic != SCHEMAS
}

fn check_name(grant: &Grant, kind: &str, name: &str) -> Result<(), Refusal> {
    let Some(prefix) = grant.prefix.as_ref().filter(|_| !grant.covers(name)) else { return Ok(()) };
    Err(refuse(format!("the {kind} {name} does not begin with {prefix:?}, the prefix of this namespace")))
}

fn refuse(message: String) -> Refusal {
    Refusal::new(Reason::NotPermitted, message)
}

/// The error of an operator that watches a Cluster or its tenant, but not both.
#[must_use]
pub fn not_watched() -> Refusal {
    let message = "the operator must watch the namespaces of the Cluster and of its tenants; add them to `namespaces` \
                   in its chart, or set allNamespaces: true";
    Refusal::new(Reason::NotWatched, message)
}

/// Returns the condition [`UNMANAGED`]. It is no stall, because any team can cause it by deleting its namespace.
pub(crate) fn unmanaged(namespaces: &[String]) -> Option<ConditionState> {
    let message = format!(
        "The operator has no rights in these namespaces of tenants, so their resources have no effect: {}. Its Role \
         is deleted with a namespace. If the namespace exists again, run `helm upgrade` or sync the operator's \
         Application. If it is gone, remove it from spec.tenants, which revokes its users, and from the chart's \
         `namespaces`",
        namespaces.join(", ")
    );
    (!namespaces.is_empty()).then(|| ConditionState::yes(Reason::NotPermitted, message))
}

/// Checks `spec.tenants`.
pub(crate) fn check(names: &Names, spec: &ClusterSpec) -> Result<(), Refusal> {
    let tenants = spec.tenants.as_deref().unwrap_or_default();
    for (index, tenant) in tenants.iter().enumerate() {
        if let Some(error) = error(names, tenant, &tenants[..index]) {
            let message = format!("spec.tenants[{}]: {error}", tenant.namespace);
            return Err(Refusal::new(Reason::InvalidSpec, message));
        }
    }
    Ok(())
}

fn error(
    names: &Names,
    Tenant { namespace, prefix, budget, .. }: &Tenant,
    earlier: &[Tenant],
) -> Option<String> {
    if *namespace == names.namespace {
        return Some("the Cluster's own namespace always has full access".to_owned());
    }
    if earlier.iter().any(|other| other.namespace == *namespace) {
        return Some("the namespace is named twice".to_owned());
    }
    if prefix == ALL {
        return budget.as_ref().map(|_| "a budget needs a prefix other than *".to_owned());
    }
    if let Some(Err(error)) = budget.as_ref().map(budget::storage_bytes) {
        return Some(error);
    }
    // Internal topics begin with an underscore, also those of the tenants' workers.
    let is_name = prefix.starts_with(|letter: char| letter.is_ascii_alphanumeric())
        && prefix.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter));
    if !is_name {
        return Some(
            "prefix must be *, or letters, digits and . _ - with a letter or digit first".to_owned(),
        );
    }
    let connect = [format!("{}-connect", names.cluster), "connect-".to_owned()];
    if let Some(own) = connect.iter().find(|own| overlap(own, prefix)) {
        return Some(format!(
            "the prefix {prefix:?} overlaps with {own:?}, which names of Kafka Connect begin with"
        ));
    }
    let other = earlier.iter().find(|other| overlap(&other.prefix, prefix))?;
    Some(format!(
        "the prefix {prefix:?} overlaps with {:?} of the namespace {}",
        other.prefix, other.namespace
    ))
}

/// Kafka refuses a topic whose name differs from another one only in `.` and `_`.
fn overlap(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|prefix| prefix.replace('_', "."));
    one.starts_with(&other) || other.starts_with(&one)
}

//! One reconciliation of all Users of a Cluster.

use super::{Deletions, certificate::UserAuthority, cluster_of, kafka, owners, passwords, user::UserWriter};
use crate::{
    apply,
    context::Context,
    error::Error,
    observe::{self, secrets},
};
use futures::future::join_all;
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_operator_api::{Cluster, User, UserStatus, annotation};
use klamm_plan::{
    Reason, Refusal,
    cluster::{Names, is_adopting, names, refusal_of_new_users, standby},
    tenancy::{self, Tenancy},
    topic::ClusterState,
    user::{
        KafkaUser, Outcome, Owners, Revocations, WorkerNames, assign_owners, awaits_release, heir,
        is_new_login, kafka_name, orphans, outcome_before_release, removal_steps, revocation_steps,
        secret_conflict, status, take_over_conflict,
    },
};
use kube::ResourceExt;
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tracing::{info, warn};

/// Interval of the checks for old certificates and for changes that were made directly in Kafka.
const CHECK_EVERY: Duration = Duration::from_secs(60);

struct Batch<'a> {
    context: &'a Context,
    /// True if several reconciliations have failed before this one.
    is_failing: bool,
    deletions: &'a mut Deletions,
    /// The last error. An error of one User does not stop the others.
    error: Option<Error>,
}

/// Returns the time until the next reconciliation, or `None` if the Cluster has no Users.
pub(super) async fn reconcile(
    context: &Context,
    names: &Names,
    deletions: &mut Deletions,
) -> Option<Duration> {
    // An incomplete cache would look like deleted Users.
    let is_complete = context.caches.users.is_complete();
    let users = context.caches.users.store().state_filter(|user| cluster_of(user) == *names);
    let users: Vec<&User> =
        users.iter().map(|user| &**user).filter(|user| user.metadata.deletion_timestamp.is_none()).collect();
    let cluster = observe::cluster_of_topics(context, names);
    if users.is_empty() && !has_records(context, cluster.as_deref()).await {
        return None;
    }
    if !is_complete || !observe::is_in_charge(context, names) {
        return Some(CHECK_EVERY);
    }
    let (key, started) = (("User", names.namespace.clone(), names.cluster.clone()), context.now());
    let mut batch = Batch { context, is_failing: context.retries().is_lasting(&key), deletions, error: None };
    batch.run(names, cluster.as_deref(), &users).await;
    context.metrics.reconciled(key.0, batch.error.is_none(), context.now().since(started));
    let Some(error) = batch.error else {
        context.retries().succeeded(&key);
        return Some(CHECK_EVERY);
    };
    warn!(namespace = names.namespace, cluster = names.cluster, %error, "the reconciliation of Users failed");
    Some(context.retries().failed(key, context.now()))
}

async fn has_records(context: &Context, cluster: Option<&Cluster>) -> bool {
    let Some(cluster) = cluster else { return false };

    !owners::read(context, cluster).is_empty()
        || !passwords::read(context, cluster).await.is_ok_and(|passwords| passwords.is_empty())
}

impl Batch<'_> {
    async fn run(&mut self, names: &Names, cluster: Option<&Cluster>, all: &[&User]) {
        if !self.context.watches(&names.namespace) {
            // An existing status may be that of an operator for all namespaces.
            let new: Vec<&User> = all.iter().copied().filter(|user| user.status.is_none()).collect();
            return self.report(&new, Ok(Outcome::Stalled(tenancy::not_watched()))).await;
        }
        let tenancy =
            cluster.map(|cluster| observe::tenancy_with_readers(self.context, cluster).with_users(all));
        let adopts = cluster.is_some_and(|cluster| self.is_adopting(cluster));
        let (mut active, mut idle) = (vec![], vec![]);
        for user in all {
            if let Some(Err(refusal)) = tenancy.as_ref().map(|tenancy| tenancy.admit_user(user)) {
                self.report(&[user], Ok(Outcome::Stalled(refusal))).await;
            } else if let Some(outcome) = self.obstacle(user, adopts) {
                self.report(&[user], Ok(outcome)).await;
                idle.push(*user);
            } else {
                active.push(*user);
            }
        }
        let Some((cluster, tenancy)) = cluster.zip(tenancy) else {
            for user in active {
                let message = tenancy::absent(&user.metadata, &user.spec.cluster_ref);
                self.report(&[user], Ok(Outcome::Waiting(Reason::ClusterAbsent, message))).await;
            }
            return;
        };
        if let ClusterState::Unavailable(message) = observe::availability(cluster) {
            return self.report(&active, Ok(Outcome::Waiting(Reason::ClusterNotReady, message))).await;
        }
        if let Err(error) = self.change_kafka(cluster, &tenancy, &active, &idle).await {
            self.context.admins.forget(names).await;
            self.report(&active, Err(error)).await;
        }
    }

    /// Returns the reason why an admitted User gets no plan.
    fn obstacle(&self, user: &User, adopts: bool) -> Option<Outcome> {
        if let Some(error) = annotation::unreadable(user) {
            return Some(Outcome::Stalled(Refusal::unreadable(error)));
        }
        if annotation::is_paused(user) {
            return Some(Outcome::Paused);
        }
        let secret =
            self.context.caches.secrets.get(&user.namespace().unwrap_or_default(), &user.name_any())?;
        if adopts && awaits_release(user, &secret.metadata) {
            return None; // `hold_take_overs` compares it with Kafka
        }
        secret_conflict(user, &secret.metadata).map(Outcome::Stalled)
    }

    fn is_adopting(&self, cluster: &Cluster) -> bool {
        is_adopting(cluster, observe::accepted(self.context, cluster).as_ref())
    }

    async fn change_kafka(
        &mut self,
        cluster: &Cluster,
        tenancy: &Tenancy,
        active: &[&User],
        idle: &[&User],
    ) -> Result<(), Error> {
        let (context, names) = (self.context, names(cluster));
        let admin = observe::admin(context, &names).await?;
        let mut owners = owners::read(context, cluster);
        let recorded = owners.clone();
        let now = Time(Timestamp::now());
        let orphans = orphans(&owners, active, idle, tenancy.mtls_principal);
        let revocations = match orphans.iter().any(|(_, owner)| owner.certificate_start.is_some()) {
            true => kafka::read(&admin).await?.1,
            false => Revocations::default(),
        };
        for (name, owner) in orphans {
            let tenant = owner.namespace.as_deref();
            if tenant.is_some_and(|tenant| !context.watches(tenant))
                && tenancy.admit_username(tenant, &name).is_ok()
            {
                continue; // its object may well exist
            }
            if let Some(heir) = heir(&name, &owner, active, tenancy.mtls_principal) {
                owners.insert(name, heir);
                continue;
            }
            let certificates = revocations.of((&name, tenancy.mtls_principal), &owner, None, &now);
            kafka::carry_out(&admin, &name, &[certificates.removal_steps(), removal_steps(&owner)].concat())
                .await?;
            owners.remove(&name);
            info!(
                namespace = names.namespace,
                cluster = names.cluster,
                user = name,
                "removed the user from Kafka"
            );
        }
        let mut passwords = passwords::read(context, cluster).await?;
        passwords.expire(&[active, idle].concat(), self.deletions.since(), &now);

        let (actual, revocations) = kafka::read(&admin).await?;
        let is_new = |user: &User| {
            is_new_login(user, &kafka_name(user, tenancy.mtls_principal), &recorded, &actual, &passwords)
        };
        let (held, active) = self.hold_new_users(cluster, active, is_new).await;
        let active = &self.hold_take_overs(cluster, tenancy, &active, &owners, &actual).await?;
        assign_owners(&mut owners, active, tenancy.mtls_principal);
        owners::write(context, cluster, &owners).await?;
        if standby::may_change_role(cluster)
            && let Err(error) = kafka::keep_from_source(&admin, &owners).await
        {
            self.error = Some(error); // the Users work without it
        }
        // The nodes of an adoption may be too old for the request, and their tenants have had no other prefix.
        let has_former_prefixes = !tenancy.is_empty() && !self.is_adopting(cluster);
        let topics = if has_former_prefixes { kafka::topics(&admin).await? } else { vec![] };
        let workers = WorkerNames::new(tenancy, topics.iter().map(|topic| topic.as_str()));
        let writer = UserWriter {
            context,
            tenancy,
            registry: cluster.status.as_ref().and_then(|status| status.registry.as_ref()),
            listeners: cluster
                .status
                .as_ref()
                .and_then(|status| status.listeners.as_deref())
                .unwrap_or_default(),
            authority: UserAuthority::read(context, cluster).await?,
            actual,
            revocations,
            workers,
            metadata_version: kafka::metadata_version(&admin).await?,
            passwords: Mutex::new(passwords),
            admin,
        };
        for user in idle.iter().chain(&held) {
            for (name, _) in owners.iter().filter(|(_, owner)| owner.is(user)) {
                if let (Ok(grant), Some(actual)) = (tenancy.admit_user(user), writer.actual.get(name)) {
                    let steps = revocation_steps(user, name, &grant, &writer.workers, actual);
                    kafka::carry_out(&writer.admin, name, &steps).await?;
                }
            }
        }
        let outcome = self.change_users(&writer, active, &mut owners).await;
        // The Users work without it, so its error stays out of their status.
        match passwords::write(context, cluster, &writer.passwords.into_inner()).await {
            Ok(()) => *self.deletions = Deletions::Recorded,
            Err(error) => self.error = Some(error),
        }
        // The record of the passwords that Kafka has got saves their repetition after an error.
        owners::write(context, cluster, &owners).await.and(outcome)
    }

    /// Reports the new Users with credentials if the Cluster takes none. Returns them, and the others.
    async fn hold_new_users<'u>(
        &mut self,
        cluster: &Cluster,
        users: &[&'u User],
        is_new: impl Fn(&User) -> bool,
    ) -> (Vec<&'u User>, Vec<&'u User>) {
        let refusal = observe::accepted(self.context, cluster).as_ref().and_then(refusal_of_new_users);
        let Some(refusal) = refusal else { return (vec![], users.to_vec()) };

        let (new, known): (Vec<&User>, Vec<&User>) = users.iter().copied().partition(|user| is_new(user));
        self.report(&new, Ok(Outcome::Stalled(refusal))).await;
        (new, known)
    }

    /// Reports the Users that may not claim their Kafka user of an adopted cluster yet, and returns the others.
    async fn hold_take_overs<'u>(
        &mut self,
        cluster: &Cluster,
        tenancy: &Tenancy,
        users: &[&'u User],
        owners: &Owners,
        actual: &BTreeMap<String, KafkaUser>,
    ) -> Result<Vec<&'u User>, Error> {
        if !self.is_adopting(cluster) {
            return Ok(users.to_vec());
        }

        let mut free = vec![];
        for user in users.iter().copied() {
            let name = kafka_name(user, tenancy.mtls_principal);
            let namespace = user.namespace().unwrap_or_default();
            let secret = secrets::watched(self.context, &namespace, &user.name_any()).await?;
            if secret.as_ref().is_some_and(|secret| awaits_release(user, &secret.metadata)) {
                let outcome =
                    outcome_before_release(user, &name, actual.get(&name).unwrap_or(&KafkaUser::default()));
                self.report(&[user], Ok(outcome)).await;
                continue;
            }

            let Some(actual) = actual.get(&name).filter(|_| !owners.contains_key(&name)) else {
                free.push(user);
                continue;
            };

            let conflict = secret.as_ref().and_then(|secret| secret_conflict(user, &secret.metadata));
            match conflict
                .or_else(|| take_over_conflict(user, &name, actual, &secrets::files(secret.as_deref())))
            {
                Some(conflict) => self.report(&[user], Ok(Outcome::Stalled(conflict))).await,
                None => free.push(user),
            }
        }
        Ok(free)
    }

    async fn change_users(
        &mut self,
        writer: &UserWriter<'_>,
        users: &[&User],
        owners: &mut Owners,
    ) -> Result<(), Error> {
        let name = |user: &User| kafka_name(user, writer.tenancy.mtls_principal);
        for group in users.chunks(apply::CONCURRENT_WRITES) {
            let mut copies: Vec<_> = group.iter().map(|user| owners[&name(user)].clone()).collect();
            let changes =
                join_all(group.iter().zip(&mut copies).map(|(user, owner)| writer.reconcile(user, owner)));
            let (outcomes, mut statuses) = (changes.await, vec![]);
            for ((user, owner), outcome) in group.iter().zip(copies).zip(outcomes) {
                if owner.is(user) {
                    owners.insert(name(user), owner);
                }
                let Some(outcome) = outcome.transpose() else { continue };
                match outcome {
                    // Each of the other Users would wait for the same time-out.
                    Err(Error::Kafka(error)) if error.is_retriable() => return Err(error.into()),
                    outcome => statuses.extend(self.statuses(&[user], outcome)),
                }
            }
            self.write_statuses(&statuses).await;
        }
        Ok(())
    }

    async fn report(&mut self, users: &[&User], outcome: Result<Outcome, Error>) {
        let statuses = self.statuses(users, outcome);
        self.write_statuses(&statuses).await;
    }

    /// Returns the changed statuses. They name an error only if a person has to resolve it or if it lasts.
    fn statuses<'u>(
        &mut self,
        users: &[&'u User],
        outcome: Result<Outcome, Error>,
    ) -> Vec<(&'u User, UserStatus)> {
        let outcome = match outcome {
            Ok(outcome) => outcome,
            Err(error) => {
                let refusal = error.refusal().or_else(|| error.lasting().filter(|_| self.is_failing));
                self.error = Some(error);
                let Some(refusal) = refusal else { return vec![] };
                Outcome::Stalled(refusal)
            }
        };
        users
            .iter()
            .filter_map(|user| Some((*user, status(user, &outcome, Time(Timestamp::now()))?)))
            .collect()
    }

    async fn write_statuses(&mut self, statuses: &[(&User, UserStatus)]) {
        let context = self.context;
        for group in statuses.chunks(apply::CONCURRENT_WRITES) {
            let writes = join_all(
                group
                    .iter()
                    .map(|(user, status)| apply::write_status(context, &context.caches.users, user, status)),
            );
            if let Some(error) = writes.await.into_iter().find_map(Result::err) {
                self.error = Some(error);
            }
        }
    }
}

//! One reconciliation of all Users of a Cluster.

use super::{cluster_of, kafka, owners, user::UserWriter};
use crate::{
    apply,
    context::Context,
    error::Error,
    observe::{self, AuthoritySecrets},
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_operator_api::{Cluster, User, annotation};
use klamm_plan::{
    Reason,
    cluster::{Authority, Names, names},
    topic::ClusterState,
    user::{Outcome, assign_owners, orphans, removal_steps, secret_conflict, status, username},
};
use kube::ResourceExt;
use std::time::Duration;
use tracing::{info, warn};

/// Interval of the checks for old certificates and for changes that were made directly in Kafka.
const CHECK_EVERY: Duration = Duration::from_secs(60);

struct Batch<'a> {
    context: &'a Context,
    /// True if several reconciliations have failed before this one.
    is_failing: bool,
    /// The last error. An error of one User does not stop the others.
    error: Option<Error>,
}

/// Returns the time until the next reconciliation, or `None` if the Cluster has no Users.
pub(super) async fn reconcile(context: &Context, names: &Names) -> Option<Duration> {
    // An incomplete cache would look like deleted Users.
    let is_complete = context.caches.users.is_complete();
    let users = context.caches.users.store().state_filter(|user| cluster_of(user) == *names);
    let users: Vec<&User> =
        users.iter().map(|user| &**user).filter(|user| user.metadata.deletion_timestamp.is_none()).collect();
    let cluster = observe::cluster_of_topics(context, names);
    if users.is_empty() && cluster.as_ref().is_none_or(|cluster| owners::read(context, cluster).is_empty()) {
        return None;
    }
    if !is_complete || !observe::is_in_charge(context, names) {
        return Some(CHECK_EVERY);
    }
    let (key, started) = (("User", names.namespace.clone(), names.cluster.clone()), context.now());
    let mut batch = Batch { context, is_failing: context.retries().is_lasting(&key), error: None };
    batch.run(names, cluster.as_deref(), &users).await;
    context.metrics.reconciled(key.0, batch.error.is_none(), context.now().since(started));
    let Some(error) = batch.error else {
        context.retries().succeeded(&key);
        return Some(CHECK_EVERY);
    };
    warn!(namespace = names.namespace, cluster = names.cluster, %error, "the reconciliation of Users failed");
    Some(context.retries().failed(key, context.now()))
}

impl Batch<'_> {
    async fn run(&mut self, names: &Names, cluster: Option<&Cluster>, all: &[&User]) {
        let mut active = vec![];
        for user in all {
            let secret = self.context.caches.secrets.get(&names.namespace, &user.name_any());
            match secret.and_then(|secret| secret_conflict(user, &secret.metadata)) {
                _ if annotation::is_paused(*user) => self.report(&[user], Ok(Outcome::Paused)).await,
                Some(conflict) => self.report(&[user], Ok(Outcome::Stalled(conflict))).await,
                None => active.push(*user),
            }
        }
        let Some(cluster) = cluster else {
            let message = format!("the Cluster {} does not exist in this namespace", names.cluster);
            return self.report(&active, Ok(Outcome::Waiting(Reason::ClusterAbsent, message))).await;
        };
        if let ClusterState::Unavailable(_) = observe::availability(cluster) {
            // The message has no details, because each change of them would write all Users.
            let message = format!("the Cluster {} is not ready", names.cluster);
            return self.report(&active, Ok(Outcome::Waiting(Reason::ClusterNotReady, message))).await;
        }
        if let Err(error) = self.change_kafka(cluster, all, &active).await {
            self.context.admins.forget(names).await;
            self.report(&active, Err(error)).await;
        }
    }

    async fn change_kafka(
        &mut self,
        cluster: &Cluster,
        all: &[&User],
        active: &[&User],
    ) -> Result<(), Error> {
        let (context, names) = (self.context, names(cluster));
        let admin = observe::admin(context, &names).await?;
        let mut owners = owners::read(context, cluster);
        for (name, owner) in orphans(&owners, all) {
            kafka::carry_out(&admin, &name, &removal_steps(&owner)).await?;
            owners.remove(&name);
            info!(
                namespace = names.namespace,
                cluster = names.cluster,
                user = name,
                "removed the user from Kafka"
            );
        }
        assign_owners(&mut owners, active);
        owners::write(context, cluster, &owners).await?;
        let authority =
            AuthoritySecrets::read(context, &names, &cluster.uid().unwrap_or_default(), Authority::Clients)
                .await?;
        let writer = UserWriter {
            context,
            listeners: cluster
                .status
                .as_ref()
                .and_then(|status| status.listeners.as_deref())
                .unwrap_or_default(),
            authority: &authority.keys()?.current,
            actual: kafka::read(&admin).await?,
            admin,
        };
        for user in active {
            let owner = owners.get_mut(username(user)).expect("each active User's name has got an owner");
            match writer.reconcile(user, owner).await {
                // Each of the other Users would wait for the same time-out.
                Err(Error::Kafka(error)) if error.is_retriable() => return Err(error.into()),
                outcome => self.report(&[user], outcome).await,
            }
        }
        owners::write(context, cluster, &owners).await
    }

    /// Writes the status of the Users. It names an error only if a person has to resolve it or if it lasts.
    async fn report(&mut self, users: &[&User], outcome: Result<Outcome, Error>) {
        let outcome = match outcome {
            Ok(outcome) => outcome,
            Err(error) => {
                let refusal = error.refusal().or_else(|| error.lasting().filter(|_| self.is_failing));
                self.error = Some(error);
                let Some(refusal) = refusal else { return };
                Outcome::Stalled(refusal)
            }
        };
        for user in users {
            let Some(status) = status(user, &outcome, Time(Timestamp::now())) else { continue };
            if let Err(error) =
                apply::write_status(self.context, &self.context.caches.users, user, &status).await
            {
                self.error = Some(error);
            }
        }
    }
}

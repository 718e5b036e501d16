//! Determines which certificates the controller has to create. The controller creates them, because keys are random.

mod clients;
mod endorsement;
mod listeners;
mod observed;
mod renewal;

pub(super) use endorsement::phase as endorsement_phase;
pub use endorsement::{
    EndorsementStep, KeySlot, Need, ObservedEndorsement, ObservedRequest, ObservedRequests, RequestState,
    needed_endorsements,
};
pub(super) use listeners::trusted_by_clients;
pub use observed::*;

use super::{Authority, Observed, Outcome, Step, ValidatedCluster, Wait, conflict};
use crate::{Kind, Reason, Refusal, resources};
use klamm_types::BrokerId;
use std::collections::BTreeSet;

/// A change of the Secrets with the Cluster's certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CertificateStep {
    /// Creates a certificate authority: first the Secret with the key, then the Secret with the certificate.
    CreateAuthority(Authority),
    /// Moves the renewal of an authority to its next stage.
    Renew(Authority, RenewalStep),
    /// Writes all trusted certificates of an authority into the Secret that brokers and clients mount.
    Publish(Authority),
    Endorse(EndorsementStep),
    /// Replaces the stored copy of the certificates in `clientsAuthorityRef`, or removes it if the field is absent.
    CopyClientsAuthority,
    /// Issues the certificates with which brokers connect to each other.
    IssueForBrokers(Vec<CertificateRequest>),
    IssueForListener {
        listener: String,
        hosts: BTreeSet<String>,
    },
    /// Copies the certificate of `certificateRef` into the Secret that the brokers mount.
    CopyForListener {
        listener: String,
        secret: String,
    },
    RemoveForListener {
        listener: String,
    },
    /// Annotates a pod. Its kubelet then updates the mounted files at once, instead of a minute later.
    RefreshPod {
        pod: String,
        annotation: String,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RenewalStep {
    /// Creates the next key and certificate, which are trusted but sign nothing yet.
    CreateNext,
    /// Signs with the next key. The previous certificate stays trusted.
    Switch,
    DropPrevious,
}

/// Request for a broker's certificate, which the cluster's CA signs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateRequest {
    /// Name of the files in the Secret, without .crt and .key.
    pub file: String,
    pub dns_names: Vec<String>,
    /// Subject alternative name `klamm://<namespace>/<cluster>/broker/<id>`.
    pub identity: String,
}

/// Returns a request for each broker.
#[must_use]
pub fn certificate_requests(cluster: &ValidatedCluster) -> Vec<CertificateRequest> {
    cluster.brokers().map(|(pool, id)| request(cluster, &pool.name, id)).collect()
}

/// Returns the short name, the name with the namespace, the name with the domain, and the full name for clients that
/// do not use the DNS search list.
fn name_forms(cluster: &ValidatedCluster, service: &str) -> [String; 4] {
    let domain = cluster.accepted.spec.cluster_domain.as_deref().unwrap_or("cluster.local");
    let host = cluster.names.host(service);

    [
        service.to_owned(),
        format!("{service}.{}", cluster.names.namespace),
        host.clone(),
        format!("{host}.{domain}"),
    ]
}

fn request(cluster: &ValidatedCluster, pool: &str, id: BrokerId) -> CertificateRequest {
    let names = &cluster.names;
    let (headless, broker) = (names.headless(), names.broker(pool, id));
    let pod = format!("{broker}.{headless}");
    let dns_names = [pod, cluster.node_service(pool, id), headless, names.bootstrap()]
        .iter()
        .flat_map(|name| name_forms(cluster, name))
        .collect();
    CertificateRequest { file: format!("broker-{}", id.0), dns_names, identity: names.broker_identity(id) }
}

/// Returns a hash with which the Secret records the requests for which its certificates were issued. It covers the Debug text of the
/// requests, so a renamed field of [`CertificateRequest`] causes new certificates for all brokers.
#[must_use]
pub fn requests_hash(requests: &[CertificateRequest]) -> String {
    crate::hash(&format!("{requests:?}"))
}

pub(super) fn phase(cluster: &ValidatedCluster, observed: &Observed, is_rolling: bool) -> Outcome {
    let mut outcome = Outcome::default();
    let mut secrets = resources::created(cluster).into_iter().filter(|(kind, _)| *kind == Kind::Secret);
    if secrets.any(|(kind, name)| conflict::is_foreign(observed, kind, &name)) {
        return outcome; // All certificates are needed, and one of the Secrets cannot be written.
    }
    let certificates = &observed.certificates;
    let of_authority = |authority| match certificates.authorities.get(&authority) {
        None => Some(CertificateStep::CreateAuthority(authority)),
        Some(state) => (!state.is_published).then_some(CertificateStep::Publish(authority)),
    };
    let mut steps: Vec<_> = Authority::ALL.into_iter().filter_map(of_authority).collect();
    steps.extend(clients::step(cluster, certificates));
    let requests = certificate_requests(cluster);
    let is_current = |(_, id)| certificates.brokers.get(&id).is_some_and(|one| one.is_current(&observed.now));
    if certificates.requests_hash != Some(requests_hash(&requests)) || !cluster.brokers().all(is_current) {
        steps.push(CertificateStep::IssueForBrokers(requests));
    }
    steps.extend(listeners::steps(cluster, observed, is_rolling));
    if steps.is_empty() && !is_rolling {
        outcome = renewal::phase(cluster, observed);
    } else if !steps.is_empty() {
        outcome.wait_for(Wait::NewCertificates);
    }
    outcome.steps.extend(steps.into_iter().map(Step::Certificate));
    outcome.refusals = listeners::refusals(cluster, observed);
    outcome.refusals.extend(clients::refusal(cluster, certificates));
    outcome.refusals.extend(renewal::refusal(cluster, observed));
    outcome
}

/// Returns the error for a CA whose key is missing although the CA is in use. The operator does not create a new key, because neither
/// brokers nor clients would trust its certificates.
pub(super) fn missing_key(cluster: &ValidatedCluster, observed: &Observed) -> Option<Refusal> {
    let is_used = observed.certificates.requests_hash.is_some() || observed.quorum.is_some();
    let authority = observed.certificates.keyless.first().filter(|_| is_used)?;
    let private = authority.private(&cluster.names);
    let message = format!(
        "Secret {private} does not contain the key of this Cluster's certificate authority. The brokers keep running, but the \
         operator changes nothing. Restore the Secret {private}, with its labels, from a backup"
    );
    Some(Refusal::new(Reason::AuthorityLost, message))
}

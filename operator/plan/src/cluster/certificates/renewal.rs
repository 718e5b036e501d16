//! Renews the certificate authorities with an overlap. Each stage begins when all brokers use the certificates of the stage before.

use super::{CertificateStep, ObservedAuthority, RenewalStage, RenewalStep, endorsement::may_switch};
use crate::{
    Reason, Refusal,
    cluster::{Authority, Observed, Outcome, Step, ValidatedCluster, Wait},
};
use klamm_operator_api::{
    AuthenticationType, Role,
    annotation::{DROP_PREVIOUS_CA, RENEW_CERTIFICATES},
};
use klamm_types::BrokerId;

/// Time for which the previous authority stays trusted, so that running clients can keep their certificates.
const OVERLAP_SECONDS: i64 = 90 * 24 * 3600;

pub(super) fn phase(cluster: &ValidatedCluster, observed: &Observed) -> Outcome {
    let authorities = observed.certificates.authorities.iter().filter(|_| !cluster.is_on_trial());
    let renewals: Vec<_> = authorities
        .filter_map(|(kind, state)| Some(CertificateStep::Renew(*kind, next_step(cluster, state, observed)?)))
        .collect();
    let mut outcome = Outcome::default();
    for (pool, id) in cluster.brokers() {
        let broker = observed.brokers.get(&id).and_then(|one| one.as_ref().ok()).filter(|one| one.serving);
        let desired = desired_fingerprints(cluster, observed, id);
        match broker.map(|broker| &broker.certificates) {
            Some(loaded) if loaded.is_empty() && renewals.is_empty() => {}
            Some(loaded) if loaded.is_empty() => {
                outcome.wait_for(Wait::UpgradeForCertificates(id));
            }
            Some(loaded) if desired.iter().all(|one| loaded.contains(*one)) => {}
            Some(_) => {
                outcome.wait_for(Wait::CertificatesLoaded(id));
                let (pod, annotation) =
                    (cluster.names.broker(&pool.name, id), crate::hash(&desired.concat()));
                if observed.pods.get(&id).is_some_and(|pod| pod.certificates_hash != annotation) {
                    outcome.steps.push(Step::Certificate(CertificateStep::RefreshPod { pod, annotation }));
                }
            }
            None if renewals.is_empty() => {}
            None => outcome.wait_for(Wait::ServingBeforeRenewal(id)),
        }
    }
    if outcome.waiting_on.is_none() && !renewals.is_empty() {
        outcome.wait_for(Wait::Renewal);
        outcome.steps.extend(renewals.into_iter().map(Step::Certificate));
    }
    outcome
}

fn next_step(
    cluster: &ValidatedCluster,
    authority: &ObservedAuthority,
    observed: &Observed,
) -> Option<RenewalStep> {
    let request = request(cluster, authority, observed);
    let is_due = authority.lifetime.needs_renewal(&observed.now);
    match authority.stage {
        RenewalStage::Idle => (is_due || request.is_some()).then_some(RenewalStep::CreateNext),
        RenewalStage::Distribution => may_switch(cluster, observed, authority).then_some(RenewalStep::Switch),
        RenewalStage::Overlap { since_seconds } => {
            let has_ended = observed.now.0.as_second() - since_seconds >= OVERLAP_SECONDS;
            let has_consent = request.is_some_and(|value| is_annotated(observed, DROP_PREVIOUS_CA, value));
            (is_due || has_ended || has_consent).then_some(RenewalStep::DropPrevious)
        }
    }
}

/// A revert of the annotation takes back a request that has not begun.
fn request<'a>(
    cluster: &'a ValidatedCluster,
    authority: &ObservedAuthority,
    observed: &Observed,
) -> Option<&'a String> {
    let value = cluster.accepted.commands.last(RENEW_CERTIFICATES)?;
    let is_open = authority.renewal_annotation.as_ref() != Some(value);

    (is_open && is_annotated(observed, RENEW_CERTIFICATES, value)).then_some(value)
}

fn is_annotated(observed: &Observed, name: &str, value: &String) -> bool {
    observed.cluster.metadata.annotations.as_ref().and_then(|all| all.get(name)) == Some(value)
}

/// Returns an error while a requested renewal would lock out the clients that have missed the previous one.
pub(super) fn refusal(cluster: &ValidatedCluster, observed: &Observed) -> Option<Refusal> {
    let value = observed.certificates.authorities.values().find_map(|authority| {
        let is_held = matches!(authority.stage, RenewalStage::Overlap { .. })
            && next_step(cluster, authority, observed).is_none();
        request(cluster, authority, observed).filter(|_| is_held)
    })?;

    let message = format!(
        "the renewal {value:?} would drop the CAs from before the last renewal, and lock out each client that has not \
         restarted since. Revert {RENEW_CERTIFICATES}, or give the annotation {DROP_PREVIOUS_CA} the same value"
    );
    Some(Refusal::new(Reason::RenewalNeedsConsent, message))
}

/// Returns the fingerprints of the certificates that a broker has to present and to trust.
fn desired_fingerprints<'a>(
    cluster: &ValidatedCluster,
    observed: &'a Observed,
    id: BrokerId,
) -> Vec<&'a str> {
    let certificates = &observed.certificates;
    let is_broker = cluster.with_role(Role::Broker).any(|(_, broker)| broker == id);
    let has_mtls = is_broker
        && cluster.listeners.iter().any(|listener| listener.authentication == AuthenticationType::Mtls);
    let authorities =
        certificates.authorities.iter().filter(|(kind, _)| **kind == Authority::Cluster || has_mtls);
    let own = certificates.listeners.values().filter(|_| is_broker).chain(certificates.brokers.get(&id));
    let own = own.filter_map(|certificate| certificate.fingerprints.first());
    authorities.flat_map(|(_, authority)| authority.trusted.keys()).chain(own).map(String::as_str).collect()
}

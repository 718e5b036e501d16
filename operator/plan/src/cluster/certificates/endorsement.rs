//! Lets the authority in `spec.certificates` sign the Cluster's own (`docs/adr/0042-endorsed-authorities.md`).
//!
//! An *endorsement* is a second certificate for the key of one of the Cluster's authorities, signed by that *issuer*.
//! Chains contain it, so they lead to the self-signed authority as before, and to the issuer too.

use super::{CertificateStep, Lifetime, ObservedAuthority, ObservedCertificates, RenewalStage};
use crate::{
    Reason, Refusal,
    cluster::{Authority, Observed, Outcome, Step, ValidatedCluster, Wait, status::problem::age_millis},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_operator_api::Certificates;
use serde_json::json;
use std::collections::BTreeMap;

/// Time after which an unanswered request needs a person, and after which a failed one is repeated.
const PATIENCE_MILLIS: u64 = 300_000;

/// A key of an authority. The next one exists during a renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeySlot {
    Current,
    Next,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct ObservedEndorsement {
    /// Identifies the issuer; see `issuer_id`.
    pub issuer: String,
    pub lifetime: Lifetime,
    /// The earliest end of a certificate from the endorsement up to its root, in Unix time.
    pub path_end_seconds: i64,
    /// The certificates with which clients verify it, as PEM. Some issuers do not tell them.
    pub root: Option<String>,
}

impl ObservedEndorsement {
    /// Returns the time in which clients accept it. cert-manager's CA issuer signs beyond the end of its CA.
    #[must_use]
    pub fn path_lifetime(&self) -> Lifetime {
        Lifetime { end_seconds: self.lifetime.end_seconds.min(self.path_end_seconds), ..self.lifetime }
    }
}

/// A CertificateRequest of cert-manager.
#[derive(Clone, Debug, PartialEq)]
pub struct ObservedRequest {
    pub created: Time,
    pub state: RequestState,
}

#[derive(Clone, Debug, PartialEq)]
pub enum RequestState {
    /// With cert-manager's message.
    Pending(String),
    Failed(String),
    /// The response is a usable endorsement.
    Issued,
}

/// The CertificateRequests by name, or the reason why they cannot be read.
pub type ObservedRequests = Result<BTreeMap<String, ObservedRequest>, String>;

/// A key that needs an endorsement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Need {
    pub authority: Authority,
    pub slot: KeySlot,
    pub issuer: String,
    /// Name of its CertificateRequest. It depends on the state alone, so a restarted operator finds the request.
    pub request: String,
    /// True if the present endorsement is only getting old.
    is_renewal: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EndorsementStep {
    /// Signs with the key in `authorityRef`.
    Sign(Need),
    Request(Need),
    /// Stores the response, and deletes the request.
    Import(Need),
    DeleteRequest(Need),
    /// Removes the endorsements of both keys.
    Withdraw(Authority),
}

/// Returns `spec.certificates` if it has an issuer that signs authorities.
fn issuer_spec<'a>(
    cluster: &'a ValidatedCluster,
    certificates: &ObservedCertificates,
) -> Option<&'a Certificates> {
    let spec = cluster.accepted.spec.certificates.as_ref()?;
    let has_authority = spec.authority_ref.is_some() && certificates.listeners_root.is_none();

    (has_authority || spec.issuer_ref.is_some()).then_some(spec)
}

/// Returns a text that changes with the issuer. `None` if there is none, or if its Secret is unusable.
fn issuer_id(cluster: &ValidatedCluster, certificates: &ObservedCertificates) -> Option<String> {
    match &issuer_spec(cluster, certificates)?.issuer_ref {
        Some(reference) => Some(crate::hash(&json!(reference).to_string())),
        None => certificates.own_authority.clone()?.ok(),
    }
}

#[must_use]
pub fn needed_endorsements(
    cluster: &ValidatedCluster,
    certificates: &ObservedCertificates,
    now: &Time,
) -> Vec<Need> {
    let Some(issuer) = issuer_id(cluster, certificates) else { return vec![] };
    // Only a new request shows that the CA of an issuer was renewed. A renewed `authorityRef` is another issuer.
    let is_remote = issuer_spec(cluster, certificates).is_some_and(|spec| spec.issuer_ref.is_some());
    let lifetime = |one: &ObservedEndorsement| if is_remote { one.path_lifetime() } else { one.lifetime };
    let mut needs = vec![];
    for (&authority, state) in &certificates.authorities {
        let next = (state.stage == RenewalStage::Distribution).then_some(KeySlot::Next);
        for slot in [KeySlot::Current].into_iter().chain(next) {
            let present = state.endorsements.get(&slot).filter(|one| one.issuer == issuer);
            if present.is_none_or(|one| lifetime(one).needs_renewal(now)) {
                let start = present.map(|one| one.lifetime.start_seconds);
                let state = json!([issuer, state.trusted, slot == KeySlot::Next, start]);
                let request =
                    format!("{}-{}", authority.private(&cluster.names), crate::hash(&state.to_string()));
                needs.push(Need {
                    authority,
                    slot,
                    issuer: issuer.clone(),
                    request,
                    is_renewal: present.is_some(),
                });
            }
        }
    }
    needs
}

/// Clients that trust only the issuer would refuse the certificates of a key that it has not endorsed.
pub(super) fn may_switch(
    cluster: &ValidatedCluster,
    observed: &Observed,
    authority: &ObservedAuthority,
) -> bool {
    issuer_spec(cluster, &observed.certificates).is_none()
        || authority.endorsements.contains_key(&KeySlot::Next)
}

pub(in crate::cluster) fn phase(cluster: &ValidatedCluster, observed: &Observed) -> Outcome {
    let (mut outcome, certificates) = (Outcome::default(), &observed.certificates);
    let Some(spec) = issuer_spec(cluster, certificates) else {
        let endorsed = certificates.authorities.iter().filter(|(_, state)| !state.endorsements.is_empty());
        outcome.steps.extend(endorsed.map(|(authority, _)| step(EndorsementStep::Withdraw(*authority))));
        return outcome;
    };
    let mut errors = vec![];
    if let (Some(secret), Some(Err(error))) = (&spec.authority_ref, &certificates.own_authority) {
        errors.push(format!("authorityRef: Secret {} {error}", secret.name));
        outcome.wait_for(Wait::Endorsement);
    }
    let mut needs = needed_endorsements(cluster, certificates, &observed.now);
    needs.dedup_by_key(|need| need.authority); // both keys are in one Secret
    for need in needs {
        if !need.is_renewal {
            outcome.wait_for(Wait::Endorsement);
        }
        let (next, error) = match &certificates.requests {
            _ if spec.issuer_ref.is_none() => (Some(EndorsementStep::Sign(need)), None),
            Some(Ok(requests)) => follow(observed, requests.get(&need.request), need),
            Some(Err(error)) => (None, Some(error.clone())),
            None => (None, None),
        };
        outcome.steps.extend(next.map(step));
        errors.extend(error.map(|error| format!("issuerRef: {error}")));
    }
    if spec.issuer_ref.is_some() && has_expired(observed) {
        errors.push(
            "issuerRef: the issuer's certificates have expired, so clients refuse the brokers".to_owned(),
        );
    }
    let refusal = |error| Refusal::new(Reason::InvalidCertificate, format!("spec.certificates.{error}"));
    outcome.refusals.extend(errors.first().map(refusal));
    outcome
}

fn has_expired(observed: &Observed) -> bool {
    let authorities = observed.certificates.authorities.values();
    let mut current = authorities.filter_map(|authority| authority.endorsements.get(&KeySlot::Current));

    current.any(|one| one.path_lifetime().end_seconds < observed.now.0.as_second())
}

/// Returns the next step for a request, and its error.
fn follow(
    observed: &Observed,
    request: Option<&ObservedRequest>,
    need: Need,
) -> (Option<EndorsementStep>, Option<String>) {
    let Some(request) = request else { return (Some(EndorsementStep::Request(need)), None) };
    let (is_old, name) = (age_millis(observed, &request.created) >= PATIENCE_MILLIS, need.request.clone());
    match &request.state {
        RequestState::Issued => (Some(EndorsementStep::Import(need)), None),
        RequestState::Pending(message) => {
            (None, is_old.then(|| format!("CertificateRequest {name} waits: {message}")))
        }
        RequestState::Failed(message) => {
            let error = format!("CertificateRequest {name} has failed: {message}");
            (is_old.then_some(EndorsementStep::DeleteRequest(need)), Some(error))
        }
    }
}

fn step(step: EndorsementStep) -> Step {
    Step::Certificate(CertificateStep::Endorse(step))
}

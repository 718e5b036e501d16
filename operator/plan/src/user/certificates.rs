//! The revocation of a User's certificates (`docs/internals/operator.md`).
//!
//! Brokers refuse the certificates of a subject that began before a time. A renewal leaves that time alone, so the old
//! and the new certificate overlap. It moves when a certificate loses its User or its Secret.

use super::{Observed, Owner, Plan, SUBJECT_PREFIX, Step, credential_type, secret::CERTIFICATE};
use crate::{Reason, Refusal};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_operator_api::{ClusterSpec, CredentialType, MtlsPrincipal, User};
use klamm_security::acl::Acl;
use std::collections::BTreeMap;

/// Certificates are valid from this time before their creation on, because the clocks of nodes differ.
pub const BACKDATED_SECONDS: i64 = 3600;

/// The revocations in Kafka: their times by subject.
#[derive(Debug, Default)]
pub struct Revocations(BTreeMap<String, Vec<i64>>);

/// What is known of the certificates of one Kafka user. All times are Unix times.
#[derive(Clone, Debug, Default)]
pub struct UserCertificates {
    subject: String,
    revocations: Vec<i64>,
    /// The latest beginning of a certificate that the operator has seen.
    newest: Option<i64>,
    /// The value of `revokeCertificatesBefore`.
    requested: Option<i64>,
    now: i64,
    /// The beginning of the certificate in the Secret.
    pub present: Option<i64>,
    /// See [`is_sole_issuer`].
    pub is_sole_issuer: bool,
}

/// Returns true if each certificate that the brokers trust comes from a User of this Cluster. A new User then knows
/// that all earlier ones with its name are those of deleted Users. Otherwise running clients may have them from another
/// CA, or from the source of a standby, a restore or an adoption.
#[must_use]
pub fn is_sole_issuer(spec: &ClusterSpec) -> bool {
    let has_own_authority = spec.certificates.as_ref().is_some_and(|one| one.clients_authority_ref.is_some());
    !has_own_authority
        && !crate::cluster::standby::has_source(spec)
        && spec.restore_from.is_none()
        && spec.adopt.is_none()
}

impl Revocations {
    /// Ignores other ACLs.
    pub fn add(&mut self, acl: &Acl) {
        if let Some((subject, before)) = acl.as_revocation() {
            self.0.entry(subject.to_owned()).or_default().push(before);
        }
    }

    /// `name` is that of the Kafka user. `user` is `None` after its deletion.
    #[must_use]
    pub fn of(
        &self,
        (name, mtls): (&str, MtlsPrincipal),
        owner: &Owner,
        user: Option<&User>,
        now: &Time,
    ) -> UserCertificates {
        let subject = match mtls {
            MtlsPrincipal::Name => format!("{SUBJECT_PREFIX}{name}"),
            MtlsPrincipal::Subject => name.to_owned(),
        };
        let requested =
            user.and_then(|user| user.spec.authentication.as_ref()?.revoke_certificates_before.as_ref());
        UserCertificates {
            revocations: self.0.get(&subject).cloned().unwrap_or_default(),
            subject,
            newest: owner.certificate_start,
            requested: requested.map(|time| time.0.as_second()),
            now: now.0.as_second(),
            present: None,
            is_sole_issuer: false,
        }
    }
}

impl UserCertificates {
    fn due_request(&self) -> Option<i64> {
        self.requested.filter(|time| *time <= self.now)
    }

    fn revoked_before(&self) -> Option<i64> {
        self.revocations.iter().copied().chain(self.due_request()).max()
    }

    /// Returns true if the certificate in the Secret is revoked, for example because the Secret comes from a backup.
    #[must_use]
    pub fn is_present_revoked(&self) -> bool {
        self.present.is_some() && self.present < self.revoked_before()
    }

    /// Returns the beginning of a new certificate. It is later than that of each earlier one, whatever the clock says.
    #[must_use]
    pub fn next_start(&self) -> i64 {
        let after_known = self.newest.max(self.present).map(|start| start + 1);
        after_known.into_iter().chain(self.revoked_before()).fold(self.now - BACKDATED_SECONDS, i64::max)
    }

    /// Returns the steps after the deletion of the User.
    #[must_use]
    pub fn removal_steps(&self) -> Vec<Step> {
        self.steps(self.newest.map(|_| self.next_start()))
    }

    /// A revocation is only ever replaced by a later one.
    fn steps(&self, before: Option<i64>) -> Vec<Step> {
        let is_new = |before: &i64| self.revocations.iter().all(|stored| stored < before);
        let Some(before) = before.filter(is_new) else { return vec![] };

        let entry = |before: &i64| Acl::revocation(&self.subject, *before);
        let outdated = Vec::from_iter(self.revocations.iter().map(entry));
        let deletion = (!outdated.is_empty()).then_some(Step::DeleteAcls(outdated));
        [Step::CreateAcls(vec![entry(&before)])].into_iter().chain(deletion).collect()
    }

    /// A time in the future would also refuse the certificate that replaces the leaked one.
    pub(super) fn refusal(&self) -> Option<Refusal> {
        let message =
            "spec.authentication.revokeCertificatesBefore is in the future, and has no effect until then";
        (self.requested != self.due_request()).then(|| Refusal::new(Reason::InvalidSpec, message))
    }
}

/// Adds the revocation to a plan that has its Secret. An invalid spec does not delay it.
pub(super) fn revoke(observed: &Observed<'_>, plan: &mut Plan) {
    let known = &observed.certificates;
    let is_issued = observed.fresh_certificate.is_some()
        && plan.secret.as_ref().is_some_and(|data| data.contains_key(CERTIFICATE));
    let had_one = known.newest.is_some() || (is_issued && known.is_sole_issuer);
    // With the type none the clients get their certificates elsewhere, and may have them already.
    let is_lost =
        had_one && known.present.is_none() && credential_type(observed.user) != CredentialType::None;

    plan.revocation = known.steps(is_lost.then(|| known.next_start()).max(known.due_request()));
    plan.certificate_start = match (is_issued, is_lost) {
        (true, _) => Some(known.next_start()),
        (false, true) => None,
        (false, false) => known.newest.max(known.present),
    };
}

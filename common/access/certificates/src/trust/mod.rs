//! Decides whether the certificate of a peer is trusted. The rules are those of Java's trust manager, without the
//! unsafe ones (docs/adr/0034-certificates-by-the-rules-of-java.md).
//!
//! 1. A certificate that is itself in the trust store is accepted. Only its key must be safe.
//! 2. Any other must be valid now, and meant for the role of the peer.
//! 3. Signatures must lead from it to an authority in the trust store, through authorities that the peer has sent in
//!    any order. The search tries each issuer with the right name, because an authority that is being replaced has
//!    several certificates.
//! 4. Each authority on that path may limit the length of the path and the names below it.

mod certificate;
mod constraints;
mod host;
mod refusal;
mod signature;

pub use certificate::Certificate;
pub use refusal::{Problem, Refusal};
pub use signature::{Curve, Hash, Scheme};

use std::{collections::BTreeMap, fmt};

/// The longest chain that a peer may send, as in Java.
const CHAIN_MAX: usize = 10;

/// The most signatures that one search verifies. Certificates with equal names allow very many paths.
const SIGNATURES_MAX: usize = 32;

/// The side of a connection that presents a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Client,
    Server,
}

/// Trusted certificates.
#[derive(Clone, Default)]
pub struct TrustStore {
    /// The certificates in DER, by their subjects.
    certificates: BTreeMap<Vec<String>, Vec<Vec<u8>>>,
}

impl fmt::Debug for TrustStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.certificates.keys()).finish()
    }
}

impl TrustStore {
    /// Creates a store of certificates in DER. Malformed ones are left out. `None` if no other remains.
    #[must_use]
    pub fn new<C: AsRef<[u8]>>(trusted: &[C]) -> Option<Self> {
        let mut store = Self::default();
        for one in trusted.iter().filter_map(|one| Certificate::parse(one.as_ref()).ok()) {
            store.certificates.entry(one.subject_parts.clone()).or_default().push(one.der.to_vec());
        }
        (!store.certificates.is_empty()).then_some(store)
    }

    /// The subjects in DER. A server sends them, so that a client can choose among its certificates.
    #[must_use]
    pub fn subjects(&self) -> Vec<Vec<u8>> {
        let all = self.certificates.values().flatten().filter_map(|one| Certificate::parse(one).ok());
        all.map(|one| one.parsed.subject().as_raw().to_vec()).collect()
    }

    /// Verifies the certificate of a peer. `others` are the further certificates that it has sent, and `now` is in
    /// seconds since 1970.
    ///
    /// # Errors
    /// See [`Refusal`].
    pub fn verify<C: AsRef<[u8]>>(
        &self,
        certificate: &Certificate<'_>,
        others: &[C],
        role: Role,
        now: i64,
    ) -> Result<(), Refusal> {
        certificate.key()?;
        if self.with_subject(&certificate.subject_parts).any(|one| one == certificate.der) {
            return Ok(());
        }
        if others.len() >= CHAIN_MAX {
            return Err(certificate.refuse(Problem::LongChain));
        }
        certificate.check_as_peer(role, now)?;
        let others: Vec<Certificate<'_>> =
            others.iter().filter_map(|one| Certificate::parse(one.as_ref()).ok()).collect();
        Search { store: self, others: &others, role, now, signatures_left: SIGNATURES_MAX }
            .complete(certificate, &[])
    }

    fn with_subject<'a>(&'a self, subject: &[String]) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        self.certificates.get(subject).into_iter().flatten().map(Vec::as_slice)
    }
}

/// The search for a path to the trust store.
struct Search<'a> {
    store: &'a TrustStore,
    others: &'a [Certificate<'a>],
    role: Role,
    now: i64,
    signatures_left: usize,
}

impl Search<'_> {
    /// Finds the issuers of `last`. `below` leads from the peer's certificate to it. If there is no path, the error is
    /// that of the first issuer with the right key, since it tells more than an issuer that only has the same name.
    fn complete(&mut self, last: &Certificate<'_>, below: &[&Certificate<'_>]) -> Result<(), Refusal> {
        let (store, others) = (self.store, self.others);
        let path: Vec<&Certificate<'_>> = below.iter().copied().chain([last]).collect();
        let mut refusals = Vec::new();
        for anchor in store.with_subject(&last.issuer_parts).filter_map(|one| Certificate::parse(one).ok()) {
            let signed = self.check_signature(last, &anchor);
            match signed
                .and_then(|()| anchor.check_as_anchor())
                .and_then(|()| constraints::check(&anchor, &path))
            {
                Ok(()) => return Ok(()),
                Err(refusal) => refusals.push(refusal),
            }
        }
        let is_new = |one: &&Certificate<'_>| path.iter().all(|used| used.der != one.der);
        for issuer in others.iter().filter(|one| one.subject_parts == last.issuer_parts).filter(is_new) {
            let completed = self
                .check_signature(last, issuer)
                .and_then(|()| issuer.check_as_intermediate(&path[1..], self.role, self.now))
                .and_then(|()| constraints::check(issuer, &path))
                .and_then(|()| self.complete(issuer, &path));
            match completed {
                Ok(()) => return Ok(()),
                Err(refusal) => refusals.push(refusal),
            }
        }
        let telling = refusals.into_iter().min_by_key(|one| one.problem == Problem::WrongSignature);
        Err(telling.unwrap_or_else(|| last.refuse(Problem::UnknownIssuer(last.issuer()))))
    }

    fn check_signature(&mut self, signed: &Certificate<'_>, issuer: &Certificate<'_>) -> Result<(), Refusal> {
        let left = self.signatures_left.checked_sub(1);
        self.signatures_left = left.ok_or_else(|| signed.refuse(Problem::LongChain))?;
        signed.check_signed_by(issuer)
    }
}

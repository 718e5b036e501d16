//! The keys and certificates of an authority. One Secret has all of them, so each stage of a renewal is one write.

use super::{Pair, authority_certificate, authority_key, is_key_of, parse::describe_chain};
use crate::error::Error;
use klamm_plan::cluster::{ObservedAuthority, RenewalStage, RenewalStep};
use std::collections::BTreeMap;

pub(crate) const KEY: &str = "ca.key";
pub(crate) const CERTIFICATE: &str = "ca.crt";
pub(crate) const REQUEST: &str = "renewal-request";
const NEXT_KEY: &str = "next.key";
const NEXT: &str = "next.crt";
const PREVIOUS: &str = "previous.crt";
const CROSS_SIGNED: &str = "cross-signed.crt";

#[derive(Clone)]
pub(crate) struct Keys {
    pub(crate) current: Pair,
    next: Option<Pair>,
    previous: Option<String>,
    /// A certificate of the current key that the previous key has signed.
    pub(super) cross_signed: Option<String>,
    request: Option<String>,
}

impl Keys {
    /// Reads the private Secret. Before the first renewal, only the public Secret has the certificate: the first one in `published`.
    /// Returns `None` if the certificate or its key is missing.
    pub(crate) fn parse(files: &BTreeMap<String, String>, published: Option<&str>) -> Option<Self> {
        let file = |name: &str| files.get(name).cloned();
        let first = || Some(published?.split_inclusive("-----END CERTIFICATE-----\n").next()?.to_owned());
        let pair = |certificate: Option<String>, key: &str| {
            Some(Pair { certificate: certificate?, key: file(key)? })
                .filter(|one| is_key_of(&one.key, &one.certificate))
        };
        Some(Self {
            current: pair(file(CERTIFICATE).or_else(first), KEY)?,
            next: pair(file(NEXT), NEXT_KEY),
            previous: file(PREVIOUS),
            cross_signed: file(CROSS_SIGNED),
            request: file(REQUEST),
        })
    }

    /// Returns the content of the private Secret. `None` removes a file.
    pub(crate) fn into_files(self) -> [(&'static str, Option<String>); 7] {
        let (next, next_key) = self.next.map(|next| (next.certificate, next.key)).unzip();
        [
            (KEY, Some(self.current.key)),
            (CERTIFICATE, Some(self.current.certificate)),
            (NEXT_KEY, next_key),
            (NEXT, next),
            (PREVIOUS, self.previous),
            (CROSS_SIGNED, self.cross_signed),
            (REQUEST, self.request),
        ]
    }

    /// Returns all trusted certificates, beginning with the current one.
    pub(crate) fn bundle(&self) -> String {
        self.trusted().cloned().collect()
    }

    fn trusted(&self) -> impl Iterator<Item = &String> {
        [&self.current].into_iter().chain(&self.next).map(|pair| &pair.certificate).chain(&self.previous)
    }

    pub(crate) fn describe(&self, published: Option<&str>) -> ObservedAuthority {
        let lifetime = |text: &str| describe_chain(text, None).unwrap_or_default().lifetime;
        let stage = match (&self.next, &self.previous) {
            (Some(_), _) => RenewalStage::Distribution,
            (None, Some(_)) => {
                let newest = self.cross_signed.as_ref().unwrap_or(&self.current.certificate);
                RenewalStage::Overlap { since_seconds: lifetime(newest).start_seconds }
            }
            (None, None) => RenewalStage::Idle,
        };
        let with_fingerprint =
            |text: &String| Some((describe_chain(text, None)?.fingerprints.pop()?, text.clone()));
        ObservedAuthority {
            lifetime: lifetime(&self.current.certificate),
            stage,
            trusted: self.trusted().filter_map(with_fingerprint).collect(),
            is_published: published == Some(&self.bundle()),
            renewal_annotation: self.request.clone(),
        }
    }

    /// The next authority has the same name, because the first operators created authorities that cannot sign one of another name
    /// (RFC 5280, 4.2.1.9).
    pub(crate) fn renew(
        &mut self,
        step: RenewalStep,
        name: &str,
        request: Option<String>,
    ) -> Result<(), Error> {
        match step {
            RenewalStep::CreateNext => {
                let key = authority_key()?;
                self.next = Some(Pair { certificate: authority_certificate(name, &key, None)?, key });
                self.request = request;
            }
            RenewalStep::Switch => {
                let Some(next) = self.next.take() else { return Ok(()) };
                self.cross_signed = Some(authority_certificate(name, &next.key, Some(&self.current))?);
                self.previous = Some(std::mem::replace(&mut self.current, next).certificate);
            }
            RenewalStep::DropPrevious => self.previous = None,
        }
        Ok(())
    }
}

//! The names in a certificate. A broker that replaces its certificate keeps them, so that clients go on to accept it.

use std::collections::BTreeSet;
use x509_parser::{extensions::ParsedExtension, prelude::*};

/// The subject and the alternative names of a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CertificateNames {
    subject: String,
    alternative: BTreeSet<String>,
}

impl CertificateNames {
    /// Reads the names of a certificate in DER. `None` if it is no certificate.
    #[must_use]
    pub fn of(certificate: &[u8]) -> Option<Self> {
        let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
        let names = certificate.extensions().iter().filter_map(|one| match one.parsed_extension() {
            ParsedExtension::SubjectAlternativeName(names) => Some(&names.general_names),
            _ => None,
        });
        let alternative = names.flatten().map(ToString::to_string).collect();
        Some(Self { subject: certificate.subject().to_string(), alternative })
    }

    /// The reason why a certificate with the names `new` must not replace this one.
    ///
    /// # Errors
    /// The setting that would allow it, and the difference.
    pub fn check_replacement(&self, new: &Self, dn_changes: bool, san_changes: bool) -> Result<(), String> {
        if !dn_changes && self.subject != new.subject {
            return Err(format!(
                "the new certificate is for {}, the present one for {}: set ssl.allow.dn.changes=true to allow this",
                new.subject, self.subject
            ));
        }
        let missing: Vec<&str> = self.alternative.difference(&new.alternative).map(String::as_str).collect();
        if !san_changes && !missing.is_empty() {
            return Err(format!(
                "the new certificate lacks the names {}: set ssl.allow.san.changes=true to allow this",
                missing.join(", ")
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replacement_keeps_all_names() {
        let names = |subject: &str, alternative: &[&str]| CertificateNames {
            subject: subject.to_owned(),
            alternative: alternative.iter().map(ToString::to_string).collect(),
        };
        let present = names("CN=a", &["a", "b"]);
        let check = |new: CertificateNames, dn: bool, san: bool, expected: &str| {
            let error = present.check_replacement(&new, dn, san).err().unwrap_or_default();
            assert_eq!(error.split(':').next(), Some(expected), "{new:?}");
        };
        check(names("CN=a", &["a", "b", "c"]), false, false, "");
        check(
            names("CN=b", &["a", "b"]),
            false,
            false,
            "the new certificate is for CN=b, the present one for CN=a",
        );
        check(names("CN=b", &["a", "b"]), true, false, "");
        check(names("CN=a", &["c"]), true, false, "the new certificate lacks the names a, b");
        check(names("CN=a", &["c"]), false, true, "");
    }
}

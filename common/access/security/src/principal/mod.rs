//! Principals, and their names for clients with a TLS certificate or a Kerberos ticket.

mod kerberos;
mod mapping;
#[cfg(test)]
mod tests;

use klamm_types::Str;
use std::{fmt, str::FromStr, sync::Arc};

pub use kerberos::KerberosRules;
pub use mapping::{InvalidRule, MappingError, MappingRules};

/// Identity of a client, for example `User:alice`.
///
/// Its groups are no part of the identity. Comparisons ignore them, since a renewed token may have others.
#[derive(Clone)]
pub struct Principal {
    text: Str,
    /// Length of the type, without the colon.
    type_len: usize,
    groups: Option<Arc<[Principal]>>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a principal: write its type and name, for example User:alice")]
pub struct InvalidPrincipal(pub String);

impl Principal {
    const USER: &str = "User";
    const MEMBER: &str = "Member";
    const GROUP: &str = "Group";

    fn new(kind: &str, name: &str) -> Self {
        Self { text: Str::from(format!("{kind}:{name}")), type_len: kind.len(), groups: None }
    }

    #[must_use]
    pub fn user(name: &str) -> Self {
        Self::new(Self::USER, name)
    }

    /// A node or an operator of the cluster. No client can authenticate with this type.
    #[must_use]
    pub fn member(name: &str) -> Self {
        Self::new(Self::MEMBER, name)
    }

    #[must_use]
    pub fn is_member(&self) -> bool {
        self.type_name() == Self::MEMBER
    }

    /// Takes the names of the groups, without their type.
    #[must_use]
    pub fn with_groups(self, names: &[String]) -> Self {
        let groups = names.iter().map(|name| Self::new(Self::GROUP, name));
        Self { groups: (!names.is_empty()).then(|| groups.collect()), ..self }
    }

    #[must_use]
    pub fn groups(&self) -> &[Self] {
        self.groups.as_deref().unwrap_or_default()
    }

    /// The texts by which ACLs name this client: its own, and those of its groups.
    pub(crate) fn acl_names(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self).chain(self.groups()).map(Self::as_str)
    }

    /// The principal of clients that did not authenticate.
    #[must_use]
    pub fn anonymous() -> Self {
        Self::user("ANONYMOUS")
    }

    /// Type of the principal. Authenticated clients have `User`.
    #[must_use]
    pub fn type_name(&self) -> &str {
        &self.text[..self.type_len]
    }

    #[must_use]
    pub fn name(&self) -> &str {
        &self.text[self.type_len + 1..]
    }

    /// Type and name, as ACLs contain them.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

/// Returns the reason why no client has this principal of an ACL. `has_groups` is true if a listener reads groups.
#[must_use]
pub fn why_unmatched(principal: &str, has_groups: bool) -> Option<&'static str> {
    // The subject of a certificate, such as `CN=*.example.com`, may really have an asterisk.
    let is_pattern = principal.contains('*') && !principal.contains('=');

    match principal.split_once(':') {
        Some((Principal::USER, "*")) => None,
        Some((Principal::USER | Principal::GROUP, _)) if is_pattern => Some("only User:* is a wildcard"),
        Some((Principal::GROUP, _)) if !has_groups => Some("no listener has klamm.oauth.groups.claim.name"),
        Some((Principal::USER | Principal::GROUP, _)) => None,
        _ => Some("it begins with neither User: nor Group:"),
    }
}

impl PartialEq for Principal {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Principal {}

impl FromStr for Principal {
    type Err = InvalidPrincipal;

    fn from_str(text: &str) -> Result<Self, InvalidPrincipal> {
        let type_len = text.find(':').ok_or_else(|| InvalidPrincipal(text.to_owned()))?;
        Ok(Self { text: Str::from(text), type_len, groups: None })
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

impl fmt::Debug for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

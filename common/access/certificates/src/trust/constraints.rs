//! The names that an authority allows below it (RFC 5280 §4.2.1.10).

use super::{Certificate, Problem, Refusal, host::matches_host};
use crate::subject::comparable_name;
use x509_parser::extensions::{GeneralName, GeneralSubtree, NameConstraints, ParsedExtension};

/// The relation of a name to a subtree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Inside,
    Outside,
    /// A part of a wildcard is inside, or the name cannot be compared. It is not permitted, and it is excluded.
    Unclear,
}

/// Checks the names on `path`, which begins with the peer's certificate, against the constraints of `authority`.
pub(super) fn check(authority: &Certificate<'_>, path: &[&Certificate<'_>]) -> Result<(), Refusal> {
    for extension in authority.extensions() {
        let ParsedExtension::NameConstraints(constraints) = extension else { continue };
        for (index, one) in
            path.iter().enumerate().filter(|(index, one)| *index == 0 || !one.is_self_issued())
        {
            let host = one.common_host().filter(|_| index == 0);
            let subject = one.parsed.subject();
            let mut names = one.alternative_names().to_vec();
            names.extend(host.as_deref().map(GeneralName::DNSName));
            names.extend(
                subject.iter_email().map(|one| GeneralName::RFC822Name(one.as_str().unwrap_or_default())),
            );
            if !one.subject_parts.is_empty() {
                names.push(GeneralName::DirectoryName(subject.clone()));
            }
            let is_allowed = names.iter().all(|name| allows(constraints, name));
            one.require(is_allowed, Problem::ForbiddenName(authority.subject().to_owned()))?;
        }
    }
    Ok(())
}

/// A name must be inside one of the permitted subtrees of its kind, if there are any, and outside of all excluded ones.
fn allows(constraints: &NameConstraints<'_>, name: &GeneralName<'_>) -> bool {
    let places = |subtrees: &Option<Vec<GeneralSubtree<'_>>>| -> Vec<Place> {
        subtrees.iter().flatten().filter_map(|subtree| place(name, &subtree.base)).collect()
    };
    let (permitted, excluded) =
        (places(&constraints.permitted_subtrees), places(&constraints.excluded_subtrees));
    (permitted.is_empty() || permitted.contains(&Place::Inside))
        && excluded.iter().all(|one| *one == Place::Outside)
}

/// `None` if the name and the subtree are of different kinds.
fn place(name: &GeneralName<'_>, base: &GeneralName<'_>) -> Option<Place> {
    use GeneralName::{DNSName, DirectoryName, IPAddress, Invalid, RFC822Name, URI};
    let is_inside = match (name, base) {
        (DNSName(name), DNSName(base)) => {
            let is_inside =
                base.is_empty() || is_in_domain(name, base) || is_in_domain(name, &format!(".{base}"));
            Some(is_inside).filter(|is_inside| *is_inside || !matches_host(name, base))
        }
        (IPAddress(address), IPAddress(range)) => Some(is_in_range(address, range)),
        (DirectoryName(name), DirectoryName(base)) => {
            comparable_name(name).zip(comparable_name(base)).map(|(name, base)| name.starts_with(&base))
        }
        (RFC822Name(name), RFC822Name(base)) if base.contains('@') => Some(name.eq_ignore_ascii_case(base)),
        (RFC822Name(name), RFC822Name(base)) => {
            name.rsplit_once('@').map(|(_, host)| is_in_domain(host, base))
        }
        (URI(name), URI(base)) => host_of_uri(name).map(|host| is_in_domain(host, base)),
        (Invalid(..), _) | (_, Invalid(..)) => None,
        _ if std::mem::discriminant(name) == std::mem::discriminant(base) => None,
        _ => return None,
    };
    Some(is_inside.map_or(Place::Unclear, |is_inside| if is_inside { Place::Inside } else { Place::Outside }))
}

/// A base with a dot at its start stands for all hosts below a domain, any other for one host.
fn is_in_domain(host: &str, base: &str) -> bool {
    let (host, base) = (host.trim_end_matches('.').to_ascii_lowercase(), base.to_ascii_lowercase());
    if base.starts_with('.') { host.ends_with(&base) } else { host == base }
}

/// `range` is an address and its mask.
fn is_in_range(address: &[u8], range: &[u8]) -> bool {
    let (network, mask) = range.split_at(range.len() / 2);
    range.len() == 2 * address.len()
        && address.iter().zip(network).zip(mask).all(|((byte, network), mask)| (byte ^ network) & mask == 0)
}

/// `None` unless the URI has a plain host, with or without a port.
fn host_of_uri(uri: &str) -> Option<&str> {
    let authority = uri.split_once("://")?.1.split(['/', '?', '#']).next()?;
    let is_plain = authority.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:".contains(&byte));
    authority.split(':').next().filter(|_| is_plain)
}

#[cfg(test)]
mod tests {
    use super::{
        GeneralName::{DNSName, IPAddress, RFC822Name, URI},
        Place::{Inside, Outside, Unclear},
        *,
    };

    #[test]
    fn names_are_compared_with_subtrees_of_their_kind() {
        let check = |name, base, expected| assert_eq!(place(&name, &base), expected, "{name} in {base}");
        check(DNSName("Shop.example"), DNSName("shop.example"), Some(Inside));
        check(DNSName("a.b.shop.example"), DNSName("shop.example"), Some(Inside));
        check(DNSName("workshop.example"), DNSName("shop.example"), Some(Outside));
        check(DNSName("shop.example"), DNSName(".shop.example"), Some(Outside));
        check(DNSName("*.shop.example"), DNSName("shop.example"), Some(Inside));
        check(DNSName("*.example"), DNSName("shop.example"), Some(Unclear));
        check(DNSName("a.example"), DNSName(""), Some(Inside));
        let range = [10, 1, 0, 0, 255, 255, 0, 0];
        check(IPAddress(&[10, 1, 2, 3]), IPAddress(&range), Some(Inside));
        check(IPAddress(&[10, 2, 2, 3]), IPAddress(&range), Some(Outside));
        check(IPAddress(&[0; 16]), IPAddress(&[0; 8]), Some(Outside));
        check(RFC822Name("ann@shop.example"), RFC822Name("shop.example"), Some(Inside));
        check(RFC822Name("ann@a.shop.example"), RFC822Name("shop.example"), Some(Outside));
        check(RFC822Name("bob@shop.example"), RFC822Name("ann@shop.example"), Some(Outside));
        check(URI("spiffe://shop.example:1/a"), URI("shop.example"), Some(Inside));
        check(URI("spiffe://other.example/shop.example"), URI("shop.example"), Some(Outside));
        check(URI("spiffe://shop.example:x@other.example"), URI("shop.example"), Some(Unclear));
        check(URI("spiffe://shop.example"), DNSName("other.example"), None);
    }
}

//! All ACLs of a cluster, with indexes for authorization.

use super::{Acl, AclFilter, Pattern, PatternType, Resource, WILDCARD};
use klamm_types::{SharedMap, Str, Uuid};
use std::sync::Arc;

/// ACLs of the same principal with the same pattern.
type Entries = Arc<[Arc<Acl>]>;

/// All ACLs of a cluster. A copy is cheap, and a change copies only a small part. Authorization looks at the ACLs of one principal
/// that apply to one resource, and at no others.
#[derive(Clone, Debug, Default)]
pub struct AclIndex {
    by_id: SharedMap<Uuid, Arc<Acl>>,
    by_principal: SharedMap<Str, SharedMap<Pattern, Entries>>,
    /// Number of ACLs with each pattern.
    patterns: SharedMap<Pattern, usize>,
}

impl PartialEq for AclIndex {
    fn eq(&self, other: &Self) -> bool {
        self.by_id == other.by_id
    }
}

impl AclIndex {
    #[must_use]
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// All ACLs, ordered by id.
    pub fn iter(&self) -> impl Iterator<Item = (&Uuid, &Arc<Acl>)> {
        self.by_id.iter()
    }

    /// ACLs that a filter selects, ordered by id.
    pub fn select<'a>(&'a self, filter: &'a AclFilter) -> impl Iterator<Item = (&'a Uuid, &'a Arc<Acl>)> {
        self.iter().filter(|(_, acl)| filter.matches(acl))
    }

    /// An equal ACL exists, with whatever id.
    #[must_use]
    pub fn contains(&self, acl: &Acl) -> bool {
        let patterns = self.by_principal.get(&acl.principal);
        let entries = patterns.and_then(|patterns| patterns.get(&acl.pattern));
        entries.is_some_and(|entries| entries.iter().any(|one| **one == *acl))
    }

    /// Adds an ACL, or replaces the one with the same id.
    pub fn insert(&mut self, id: Uuid, acl: &Acl) {
        self.remove(id);
        let acl = Arc::new(acl.detached());
        self.update_entries(&acl, |entries| entries.iter().cloned().chain([acl.clone()]).collect());
        let count = self.patterns.get(&acl.pattern).copied().unwrap_or(0);
        self.patterns.insert(acl.pattern.clone(), count + 1);
        self.by_id.insert(id, acl);
    }

    /// Returns the removed ACL.
    pub fn remove(&mut self, id: Uuid) -> Option<Arc<Acl>> {
        let acl = self.by_id.remove(&id)?;
        self.update_entries(&acl, |entries| {
            entries.iter().filter(|one| !Arc::ptr_eq(one, &acl)).cloned().collect()
        });
        match self.patterns.remove(&acl.pattern) {
            None | Some(1) => {}
            Some(count) => _ = self.patterns.insert(acl.pattern.clone(), count - 1),
        }
        Some(acl)
    }

    /// Replaces the entries with the principal and pattern of `acl`. Empty ones are left out.
    fn update_entries(&mut self, acl: &Acl, update: impl Fn(&[Arc<Acl>]) -> Entries) {
        // taken out of the map, the patterns have one owner and are changed in place
        let mut patterns = self.by_principal.remove(&acl.principal).unwrap_or_default();
        let old = patterns.remove(&acl.pattern);
        let new = update(old.as_deref().unwrap_or_default());
        if !new.is_empty() {
            patterns.insert(acl.pattern.clone(), new);
        }
        if !patterns.is_empty() {
            self.by_principal.insert(acl.principal.clone(), patterns);
        }
    }

    /// Any ACL applies to the resource, for whatever principal.
    pub(super) fn has_acls_for(&self, resource: Resource) -> bool {
        applying(&self.patterns, resource).next().is_some()
    }

    /// ACLs of a principal that apply to a resource.
    pub(super) fn applying<'a>(
        &'a self,
        principal: &str,
        resource: Resource<'a>,
    ) -> impl Iterator<Item = &'a Arc<Acl>> {
        let patterns = self.by_principal.get(principal).into_iter();
        patterns.flat_map(move |patterns| applying(patterns, resource)).flat_map(|entries| entries.iter())
    }

    /// All ACLs of a principal.
    pub(super) fn of_principal(&self, principal: &str) -> impl Iterator<Item = &Arc<Acl>> {
        let patterns = self.by_principal.get(principal).into_iter();
        patterns.flat_map(|patterns| patterns.values()).flat_map(|entries| entries.iter())
    }
}

/// Values of the patterns that apply to a resource.
fn applying<'a, V: Clone>(
    map: &'a SharedMap<Pattern, V>,
    resource: Resource<'a>,
) -> impl Iterator<Item = &'a V> {
    let literal = [resource.name, WILDCARD].into_iter().filter_map(move |name| {
        let (pattern, value) = floor(map, resource, PatternType::Literal, name.as_bytes())?;
        (pattern.name == name).then_some(value)
    });
    literal.chain(prefixes(map, resource))
}

/// Values of the prefixes of a name, the longest first. Each step skips all patterns that cannot be a prefix.
fn prefixes<'a, V: Clone>(
    map: &'a SharedMap<Pattern, V>,
    resource: Resource<'a>,
) -> impl Iterator<Item = &'a V> {
    let mut candidates = Some(resource.name.as_bytes());
    std::iter::from_fn(move || {
        while let Some(longest) = candidates {
            let (pattern, value) = floor(map, resource, PatternType::Prefixed, longest)?;
            let name = pattern.name.bytes();
            let common = name.iter().zip(longest).take_while(|(one, other)| one == other).count();
            if common == name.len() {
                candidates = common.checked_sub(1).map(|shorter| &longest[..shorter]);
                return Some(value);
            }
            candidates = Some(&longest[..common]);
        }
        None
    })
}

/// Last pattern of a type of resource and of pattern whose name is at most `name`.
fn floor<'a, V: Clone>(
    map: &'a SharedMap<Pattern, V>,
    resource: Resource,
    pattern_type: PatternType,
    name: &[u8],
) -> Option<(&'a Pattern, &'a V)> {
    let wanted = (resource.resource_type, pattern_type, name);
    let found = map.floor_by(|one| (one.resource_type, one.pattern_type, &one.name.bytes()[..]).cmp(&wanted));
    found.filter(|(one, _)| one.resource_type == resource.resource_type && one.pattern_type == pattern_type)
}

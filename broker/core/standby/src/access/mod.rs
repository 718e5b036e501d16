//! Copies passwords, ACLs, quotas and group settings.
//!
//! 1. The decision that writes a copy also stores its fingerprint. Only an entry with a stored fingerprint is changed
//!    or deleted, and only if the source has shown all entries of its kind.
//! 2. So whatever somebody makes or changes here is this cluster's own. A copy that somebody deletes here keeps its
//!    fingerprint, and stays away.
//! 3. Nothing is copied for this cluster's super users, for its administrators and nodes, and for the users of
//!    `klamm.standby.own.users`. No copy takes the cluster away from them.
//! 4. A former primary takes its other entries for copies. Denies, which may protect records that are cut, and open
//!    grants, which the source may never have got, become copies only if the source has them too. A cluster that
//!    returns from a drill keeps what was its own.
//! 5. The source has never copied anything for its own users of step 3. So a former primary keeps what it has for them.

mod entries;
#[cfg(test)]
mod tests;

pub use entries::{AccessKey, AccessKind, AccessValue};

use crate::{Supervisor, topics::RECORDS_PER_DECISION};
use entries::{Entries, Writer, entries_of};
use klamm_metadata::{
    Image, Record,
    decide::standby::{CopiedAccess, Role, TopicPattern},
};
use klamm_security::acl::{Acl, Operation, Permission, ResourceType, WILDCARD, WILDCARD_PRINCIPAL};
use klamm_settings::{Layers, broker_def, elements, keys};
use klamm_types::{Mono, Str, Uuid};
use std::collections::{BTreeMap, BTreeSet};

const ANONYMOUS: &str = "User:ANONYMOUS";

/// Applications notice these settings of brokers, and no topic carries them.
pub const COMPARED_DEFAULTS: [&str; 4] = [
    "auto.create.topics.enable",
    "num.partitions",
    "offsets.retention.minutes",
    "transaction.max.timeout.ms",
];

/// These settings name principals for which a standby copies nothing.
pub const GUARDING_SETTINGS: [&str; 2] = [keys::SUPER_USERS.name, keys::KLAMM_STANDBY_OWN_USERS.name];

#[derive(Clone, Debug, Default)]
pub struct SourceAccess {
    pub cluster: Str,
    pub began: Mono,
    pub entries: BTreeMap<AccessKey, AccessValue>,
    /// `entries` has all of these kinds.
    pub complete: BTreeSet<AccessKind>,
    /// The questions that the source refuses, each with its remedy.
    pub refusals: Vec<String>,
    /// The refusal of the passwords. It is a difference only if a user here depends on them.
    pub refusal_of_keys: Option<String>,
    /// The values of [`GUARDING_SETTINGS`].
    pub guarding: BTreeMap<Str, Str>,
    /// The users with a password, if the source does not reveal their keys.
    pub users: BTreeSet<Str>,
    /// The values of [`COMPARED_DEFAULTS`].
    pub defaults: BTreeMap<Str, Str>,
}

/// What the last copy has left different.
#[derive(Debug, Default)]
pub(crate) struct Comparison {
    pub began: Mono,
    pub differences: Vec<String>,
    pub missing_users: Vec<String>,
    pub own: Vec<String>,
}

/// The entries of this cluster, and the rules for them.
struct Own {
    entries: Entries,
    copied: CopiedAccess,
    /// The principals of step 3.
    guarded: BTreeSet<String>,
    /// Those of them that only an ACL makes administrators. The source may have dismissed them.
    administrators: BTreeSet<String>,
    /// Everybody may use the cluster only as long as it has no ACL.
    is_open_cluster: bool,
    copies_open_acls: bool,
}

impl Own {
    fn of(image: &Image, layers: Layers<'_>) -> Self {
        let (entries, copied) = (entries_of(image), CopiedAccess::of(image));

        let mut guarded =
            named_principals(&layers.read(keys::SUPER_USERS), &layers.read(keys::KLAMM_STANDBY_OWN_USERS));

        let own = entries.iter().filter(|(key, value)| !copied.0.contains(&key.fingerprint(value)));
        let on_cluster =
            Vec::from_iter(own.filter_map(|(key, _)| key.acl()).filter(|acl| is_on_cluster(acl)));
        let allowed = |operations: &[Operation]| {
            let acls = on_cluster.iter().filter(|acl| acl.permission == Permission::Allow);
            let acls = acls.filter(|acl| operations.contains(&acl.operation));
            BTreeSet::from_iter(acls.map(|acl| acl.principal.to_string()))
        };
        guarded.extend(allowed(&[Operation::ClusterAction]));
        let administrators = &allowed(&[Operation::All, Operation::Alter]) - &guarded;
        guarded.extend(administrators.iter().cloned());

        let is_open_cluster = on_cluster.is_empty() && layers.read(keys::ALLOW_EVERYONE_IF_NO_ACL_FOUND);
        let copies_open_acls = layers.read(keys::KLAMM_STANDBY_COPY_OPEN_ACLS);
        Self { entries, copied, guarded, administrators, is_open_cluster, copies_open_acls }
    }

    fn is_guarded(&self, key: &AccessKey) -> bool {
        key.is_revocation() || key.principal().is_some_and(|principal| self.guarded.contains(&principal))
    }

    fn unguarded(&self) -> impl Iterator<Item = (&AccessKey, &AccessValue)> {
        self.entries.iter().filter(|(key, _)| !self.is_guarded(key))
    }

    fn handed_over(&self) -> impl Iterator<Item = (&AccessKey, &AccessValue)> {
        let is_kept =
            |key: &AccessKey| is_deny(key) || key.acl().and_then(|acl| self.objection(acl)).is_some();
        self.unguarded().filter(move |(key, _)| !is_kept(key))
    }

    /// The reason why this cluster does not take an ACL.
    fn objection(&self, acl: &Acl) -> Option<&'static str> {
        let is_for_all = acl.principal == WILDCARD_PRINCIPAL;
        if is_on_cluster(acl) && (self.is_open_cluster || (is_for_all && acl.permission == Permission::Deny))
        {
            return Some("it could lock out the nodes and the administrators of this cluster");
        }

        let is_open = acl.permission == Permission::Allow && (is_for_all || acl.principal == ANONYMOUS);
        (is_open && !self.copies_open_acls).then_some("that needs klamm.standby.copy.open.acls=true")
    }
}

fn named_principals(super_users: &str, own_users: &str) -> BTreeSet<String> {
    let super_users = super_users.split(';').map(|name| name.trim().to_owned());
    super_users.chain(elements(own_users).map(|name| format!("User:{name}"))).collect()
}

fn is_on_cluster(acl: &Acl) -> bool {
    acl.pattern.resource_type == ResourceType::Cluster
}

/// Stands among the fingerprints until the source has shown the entries of this kind to a former primary.
fn unmatched(kind: AccessKind) -> u64 {
    kind as u64
}

/// Step 4. It cannot wait for a read of the source, which may have revoked something by then.
pub(crate) fn hand_over(image: &Image, layers: Layers<'_>) -> Vec<Record> {
    let own = Own::of(image, layers);
    let mut copied = own.copied.clone();

    copied.0.extend(AccessKind::ALL.map(unmatched));
    copied.0.extend(own.handed_over().map(|(key, value)| key.fingerprint(value)));
    copied.records(image)
}

/// What the teams that have moved here may need, although the source takes it away.
struct Needs {
    patterns: Vec<TopicPattern>,
    /// `None` if a pattern has no ACL, because then each user may need it.
    principals: Option<BTreeSet<String>>,
}

impl Needs {
    fn of(image: &Image, own: &Own) -> Self {
        let patterns = Vec::from_iter(TopicPattern::promoted(image));

        // A grant for all topics makes nobody a member of a team that has grants of its own.
        let team = |pattern: &TopicPattern| {
            let acls = own.entries.keys().filter_map(AccessKey::acl);
            let acls =
                acls.filter(|acl| acl.permission == Permission::Allow && pattern.overlaps(&acl.pattern));
            let (general, particular): (Vec<_>, Vec<_>) = acls.partition(|acl| acl.pattern.name == WILDCARD);

            let acls = if particular.is_empty() { general } else { particular };
            (!acls.is_empty()).then(|| Vec::from_iter(acls.iter().map(|acl| acl.principal.to_string())))
        };
        let teams: Option<Vec<_>> = patterns.iter().map(team).collect();
        Self { principals: teams.map(|teams| teams.into_iter().flatten().collect()), patterns }
    }

    fn includes(&self, key: &AccessKey) -> bool {
        let topics = key.acl().filter(|acl| acl.pattern.resource_type == ResourceType::Topic);
        let is_in_team =
            |(all, one): (&BTreeSet<String>, String)| one == WILDCARD_PRINCIPAL || all.contains(&one);

        self.patterns.iter().any(|pattern| topics.is_none_or(|acl| pattern.overlaps(&acl.pattern)))
            && self.principals.as_ref().zip(key.principal()).is_none_or(is_in_team)
    }

    /// Returns true if the source's value, or its lack, could lock out a team.
    fn excludes(&self, key: &AccessKey, theirs: Option<&AccessValue>) -> bool {
        let is_known_user = self.principals.is_some() && key.principal().is_some();
        self.includes(key) && (theirs.is_none() || is_deny(key) || (is_known_user && key.acl().is_none()))
    }
}

impl SourceAccess {
    pub(crate) fn lost_in_rejoin(&self, image: &Image, layers: Layers<'_>) -> Vec<String> {
        let own = Own::of(image, layers);
        let is_kept = self.guards();
        let lost = own.handed_over().filter(|(key, value)| self.differs(key, value) && !is_kept(key));
        lost.map(|(key, _)| key.to_string()).collect()
    }

    /// Step 5.
    fn guards(&self) -> impl Fn(&AccessKey) -> bool + use<> {
        let [super_users, own_users] =
            GUARDING_SETTINGS.map(|name| self.guarding.get(name).map_or("", Str::as_str));
        let principals = named_principals(super_users, own_users);

        move |key| key.principal().is_some_and(|principal| principals.contains(&principal))
    }

    fn differs(&self, key: &AccessKey, value: &AccessValue) -> bool {
        self.complete.contains(&key.kind()) && self.entries.get(key) != Some(value)
    }

    /// Returns the entries to write or remove, and the fingerprints that stay if none of that happens.
    fn compare<'a>(
        &'a self,
        own: &'a Own,
        needs: &Needs,
        found: &mut Comparison,
    ) -> (Vec<(&'a AccessKey, Option<&'a AccessValue>)>, CopiedAccess) {
        let mut changes = Vec::new();
        let mut copied = CopiedAccess::default();

        let unread = AccessKind::ALL.into_iter().filter(|kind| !self.complete.contains(kind));
        copied.0.extend(unread.map(unmatched).filter(|mark| own.copied.0.contains(mark)));

        let source_guards = self.guards();
        for (key, value) in own.unguarded() {
            let fingerprint = key.fingerprint(value);
            let theirs = self.entries.get(key);
            let is_handed_over = own.copied.0.contains(&unmatched(key.kind()));
            let is_copy = (own.copied.0.contains(&fingerprint) && !(is_handed_over && source_guards(key)))
                || (theirs == Some(value) && is_handed_over);

            if self.differs(key, value) {
                if !is_copy || needs.excludes(key, theirs) {
                    let relation = if theirs.is_some() { "was set here" } else { "is only here" };
                    found.own.push(format!("{key} {relation}"));
                    continue;
                }
                changes.push((key, theirs));
            }
            copied.0.extend(is_copy.then_some(fingerprint));
        }

        let missing =
            self.entries.iter().filter(|(key, _)| !own.entries.contains_key(*key) && !own.is_guarded(key));
        for (key, value) in missing {
            let fingerprint = key.fingerprint(value);
            if own.copied.0.contains(&fingerprint) {
                copied.0.insert(fingerprint);
                found.own.push(format!("{key} was deleted here"));
            } else if is_deny(key) && needs.excludes(key, Some(value)) {
                found.own.push(format!(
                    "{key} is not copied, because it could lock out a team that has moved here"
                ));
            } else if let Some(reason) = key.acl().and_then(|acl| own.objection(acl)) {
                found.differences.push(format!("{key} is not copied, because {reason}"));
            } else {
                changes.push((key, Some(value)));
            }
        }

        // One decision may not hold them all. So those go first that take access away.
        changes.sort_by_key(|(key, value)| is_deny(key) != value.is_some());
        (changes, copied)
    }

    /// Nothing deletes them, so a promotion would give a dismissed administrator the production cluster.
    fn compare_administrators(&self, own: &Own, found: &mut Comparison) {
        for (key, _) in own.entries.iter().filter(|(key, value)| self.differs(key, value)) {
            let Some(principal) = key.principal().filter(|one| own.administrators.contains(one)) else {
                continue;
            };
            if key.acl().is_some_and(is_on_cluster) {
                found.differences.push(format!(
                    "{key} is only here: delete the access of {principal}, or list it in klamm.standby.own.users"
                ));
            } else {
                found.own.push(format!("{key} differs, and stays because {principal} is an administrator"));
            }
        }
    }

    fn compare_users_and_defaults(&self, own: &Own, layers: Layers<'_>, found: &mut Comparison) {
        let users = own.entries.keys().filter(|key| key.kind() == AccessKind::Passwords);
        let users = BTreeSet::from_iter(users.filter_map(AccessKey::principal));

        for user in self.users.iter().map(|name| format!("User:{name}")).filter(|user| !users.contains(user))
        {
            found.differences.push(format!("{user} has no password here, and the source does not reveal it"));
            found.missing_users.push(user);
        }

        // A copied password may have been changed or deleted in the source since it could be read.
        let mut passwords = own.unguarded().filter(|(key, _)| key.kind() == AccessKind::Passwords);
        let has_copies = passwords.any(|(key, value)| own.copied.0.contains(&key.fingerprint(value)));
        if has_copies || !found.missing_users.is_empty() {
            found.differences.extend(self.refusal_of_keys.clone());
        }

        for (name, theirs) in &self.defaults {
            let ours = broker_def(name).ok().and_then(|definition| layers.broker_value(definition));
            if let Some(ours) = ours.filter(|ours| ours != theirs) {
                found.differences.push(format!("{name} is {ours} here, and {theirs} in the source"));
            }
        }
    }
}

fn is_deny(key: &AccessKey) -> bool {
    key.acl().is_some_and(|acl| acl.permission == Permission::Deny)
}

impl Supervisor {
    /// Returns the next records, and true if they are not all.
    pub fn copy_access(
        &mut self,
        image: &Image,
        theirs: &SourceAccess,
        layers: Layers<'_>,
        mut new_id: impl FnMut() -> Uuid,
    ) -> (Vec<Record>, bool) {
        if !Role::of(image).is_some_and(|role| !role.is_promoted && role.source_cluster == theirs.cluster) {
            return (Vec::new(), false);
        }

        let own = Own::of(image, layers);
        let mut found =
            Comparison { began: theirs.began, differences: theirs.refusals.clone(), ..Comparison::default() };
        theirs.compare_users_and_defaults(&own, layers, &mut found);
        theirs.compare_administrators(&own, &mut found);
        let (changes, mut copied) = theirs.compare(&own, &Needs::of(image, &own), &mut found);

        let acl_ids = image.security().acls().iter().map(|(id, acl)| (&**acl, *id)).collect();
        let writer = Writer { image, file: layers.file, acl_ids };
        let mut records = Vec::new();
        let mut lacks_deny = false;
        let mut has_more = false;

        for (key, value) in changes {
            has_more = records.len() >= RECORDS_PER_DECISION;
            if has_more {
                break;
            }
            if lacks_deny && key.acl().is_some() && value.is_some() && !is_deny(key) {
                continue;
            }

            match writer.records(key, value, &mut new_id) {
                Ok(more) => {
                    records.extend(more);
                    if let Some(former) = own.entries.get(key) {
                        copied.0.remove(&key.fingerprint(former));
                    }
                    copied.0.extend(value.map(|value| key.fingerprint(value)));
                }
                Err(refused) => {
                    lacks_deny |= is_deny(key);
                    let effect = if is_deny(key) { ", and so is no further Allow" } else { "" };
                    found.differences.push(format!("{key} is not copied{effect}: {}", refused.message));
                }
            }
        }

        records.extend(copied.records(image));
        if !has_more {
            self.access = Some(found);
        }
        (records, has_more)
    }
}

//! The access that a restore brings back, although its source has revoked it after the restore point.
//!
//! A restore does not apply these revocations, because the deletion of users or ACLs can be the damage that it is meant
//! to undo. It stores a marker for each. A marker counts while the cluster has exactly the restored credential or ACL,
//! so it ends when somebody deletes that or sets it again.

use super::{hidden, token_lifetime};
use crate::{Image, Record, Resource};
use klamm_protocol::AccessControlEntryRecord;
use klamm_security::{
    acl::{Operation, PatternType, Permission, ResourceType},
    redaction::digest,
};
use klamm_types::Wall;
use std::collections::{BTreeMap, BTreeSet};

/// The beginning of the keys of markers that count while the cluster lacks something.
const LACKING: &str = "lacking.";

/// A credential or an ACL.
struct Access {
    key: String,
    /// Equal for the same user, token or rule.
    title: String,
    kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Password,
    Token { expiry: i64 },
    Allow,
    Deny,
}

impl Access {
    fn of(record: &Record) -> Option<Self> {
        Some(match record {
            // Each new password has a new salt, which says nothing about the password.
            Record::UserScramCredential(user) => Self {
                key: digest(&[user.name.as_bytes(), &user.salt[..]].concat()),
                title: format!("user {}", user.name),
                kind: Kind::Password,
            },
            Record::DelegationToken(token) => Self {
                key: digest(token.token_id.as_bytes()),
                title: format!("the delegation token {} of {}", token.token_id, token.owner),
                kind: Kind::Token { expiry: token.expiration_timestamp },
            },
            Record::AccessControlEntry(acl) => {
                let title = title_of(acl)?;
                if acl.permission_type == Permission::Deny.code() {
                    Self { key: format!("{LACKING}{}", digest(title.as_bytes())), title, kind: Kind::Deny }
                } else {
                    Self { key: acl.id.to_string(), title, kind: Kind::Allow }
                }
            }
            _ => return None,
        })
    }
}

fn title_of(acl: &AccessControlEntryRecord) -> Option<String> {
    Some(format!(
        "the ACL {:?} {:?} on {:?} {} ({:?}) for {} at host {}",
        Permission::from_code(acl.permission_type)?,
        Operation::from_code(acl.operation)?,
        ResourceType::from_code(acl.resource_type)?,
        acl.resource_name,
        PatternType::from_code(acl.pattern_type)?,
        acl.principal,
        acl.host
    ))
}

/// Returns the markers. Both arguments are [`super::Backup::records`]. `latest` is `None` if the bucket has lost them.
#[must_use]
pub fn mark_revived_access(restored: &[Record], latest: Option<&[Record]>) -> Vec<Record> {
    let marker = |access: &Access, state: &str| {
        hidden::REVIVED.at(&access.key).set(Some(&format!("{:.1000} {state}", access.title).into()))
    };
    let restored: Vec<_> = restored.iter().filter_map(Access::of).collect();
    let later: Vec<_> = latest.unwrap_or_default().iter().filter_map(Access::of).collect();

    let later_keys: BTreeSet<_> = later.iter().map(|access| &access.key).collect();
    let later_kinds: BTreeMap<_, _> = later.iter().map(|access| (&access.title, access.kind)).collect();
    let mut markers = Vec::new();
    for access in &restored {
        let state = match (access.kind, later_kinds.get(&access.title).copied()) {
            (Kind::Deny, _) => continue,
            _ if latest.is_none() => "may have been revoked later",
            (_, None) => "was deleted later",
            (Kind::Password, _) if !later_keys.contains(&access.key) => "had its password set again later",
            (Kind::Token { expiry }, Some(Kind::Token { expiry: last })) if last < expiry => {
                "was expired early"
            }
            _ => continue,
        };
        markers.push(marker(access, state));
    }

    let restored_keys: BTreeSet<_> = restored.iter().map(|access| &access.key).collect();
    let denials =
        later.iter().filter(|access| access.kind == Kind::Deny && !restored_keys.contains(&access.key));
    markers.extend(denials.map(|access| marker(access, "was added later")));
    markers
}

/// Describes the markers that still count. Users come first.
#[must_use]
pub fn revived_access(image: &Image, now: Wall) -> Vec<String> {
    let all_brokers = Resource::all_brokers();
    let markers: Vec<_> = hidden::REVIVED.all(image.config(&all_brokers)).collect();
    if markers.is_empty() {
        return Vec::new();
    }

    let has_expired = |record: &Record| match record {
        Record::DelegationToken(token) => token_lifetime(token, now).is_none(),
        _ => false,
    };
    let records = image.security().to_records().filter(|record| !has_expired(record));
    let present: BTreeSet<String> = records.filter_map(|record| Some(Access::of(&record)?.key)).collect();

    let open = markers.into_iter().filter(|(key, _)| present.contains(*key) != key.starts_with(LACKING));
    let texts: BTreeSet<String> = open.map(|(_, text)| text.to_string()).collect();
    texts.into_iter().rev().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decide::apply;
    use klamm_protocol::{DelegationTokenRecord, RemoveAccessControlEntryRecord, UserScramCredentialRecord};
    use klamm_types::Uuid;

    fn user(name: &str, salt: u8) -> Record {
        UserScramCredentialRecord {
            name: name.into(),
            mechanism: 1,
            salt: vec![salt].into(),
            ..Default::default()
        }
        .into()
    }

    fn token(id: &str, expiration_timestamp: i64) -> Record {
        let token =
            DelegationTokenRecord { token_id: id.into(), owner: "User:ann".into(), ..Default::default() };
        DelegationTokenRecord { expiration_timestamp, max_timestamp: 99, ..token }.into()
    }

    fn acl(id: u8, permission: Permission, topic: &str) -> Record {
        Record::from(AccessControlEntryRecord {
            id: Uuid([id; 16]),
            resource_type: ResourceType::Topic.code(),
            resource_name: topic.into(),
            pattern_type: PatternType::Literal.code(),
            principal: "User:ann".into(),
            host: "*".into(),
            operation: Operation::Read.code(),
            permission_type: permission.code(),
        })
    }

    #[test]
    fn each_revocation_is_named_until_somebody_has_decided() {
        use Permission::{Allow, Deny};
        let restored = [
            vec![user("ann", 1), user("bob", 1), user("eve", 1), token("renewed", 10), token("cut", 10)],
            vec![acl(1, Allow, "recreated"), acl(2, Allow, "pay"), acl(3, Deny, "lifted")],
        ];
        let latest = [
            vec![user("ann", 1), user("bob", 2), user("new", 1), token("renewed", 20), token("cut", 2)],
            vec![acl(4, Allow, "recreated"), acl(5, Deny, "tax")],
        ];
        let restored = restored.concat();
        assert!(mark_revived_access(&restored, Some(&restored)).is_empty());
        assert_eq!(mark_revived_access(&restored, None).len(), 7);

        let mut image = Image::default();
        apply(&mut image, &mark_revived_access(&restored, Some(&latest.concat()))).unwrap();
        apply(&mut image, &restored).unwrap();
        let expected = [
            "user eve was deleted later",
            "user bob had its password set again later",
            "the delegation token cut of User:ann was expired early",
            "the ACL Deny Read on Topic tax (Literal) for User:ann at host * was added later",
            "the ACL Allow Read on Topic pay (Literal) for User:ann at host * was deleted later",
        ];
        assert_eq!(revived_access(&image, Wall(5)), expected);

        let removal = RemoveAccessControlEntryRecord { id: Uuid([2; 16]) }.into();
        apply(&mut image, &[user("bob", 3), removal, acl(6, Deny, "tax")]).unwrap();
        assert_eq!(revived_access(&image, Wall(15)), expected[..1]);
    }
}

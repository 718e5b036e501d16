//! Passwords, ACLs, quotas and group settings as one kind of entry.

use klamm_metadata::{
    Image, QuotaEntity, Record, Resource, ResourceKind, ScramUser,
    decide::{
        Alteration, CredentialChange, Operation, Refused, alter_configs, alter_quotas,
        alter_scram_credentials, create_acls,
    },
};
use klamm_protocol::RemoveAccessControlEntryRecord;
use klamm_security::{
    acl::{Acl, REVOCATION_PRINCIPAL},
    scram::Credential,
};
use klamm_settings::Values;
use klamm_types::{Str, Uuid};
use sha2::{Digest, Sha256};
use std::{collections::BTreeMap, fmt};

/// The source shows each with one request, or refuses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AccessKind {
    Acls,
    Passwords,
    Quotas,
    GroupSettings,
}

impl AccessKind {
    pub(super) const ALL: [Self; 4] = [Self::Acls, Self::Passwords, Self::Quotas, Self::GroupSettings];
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AccessKey {
    Acl(Acl),
    Password(ScramUser),
    Quota(QuotaEntity, Str),
    /// The group, and the name of its setting.
    GroupSetting(Str, Str),
}

#[derive(Clone, Debug, PartialEq)]
pub enum AccessValue {
    /// An ACL has none.
    Present,
    Keys(Credential),
    Limit(f64),
    Text(Str),
}

pub(super) type Entries = BTreeMap<AccessKey, AccessValue>;

pub(super) fn entries_of(image: &Image) -> Entries {
    let security = image.security();
    let mut all = Entries::new();

    all.extend(
        security.acls().iter().map(|(_, acl)| (AccessKey::Acl(Acl::clone(acl)), AccessValue::Present)),
    );
    for (user, keys) in security.scram_credentials() {
        all.insert(AccessKey::Password(user.clone()), AccessValue::Keys(Credential::clone(keys)));
    }
    for (entity, limits) in security.quotas() {
        for (name, limit) in limits.iter() {
            all.insert(AccessKey::Quota(entity.clone(), name.clone()), AccessValue::Limit(*limit));
        }
    }
    for (group, settings) in image.configs().filter(|(resource, _)| resource.kind == ResourceKind::Group) {
        for (name, value) in settings.iter() {
            all.insert(
                AccessKey::GroupSetting(group.name.clone(), name.clone()),
                AccessValue::Text(value.clone()),
            );
        }
    }
    all
}

impl AccessKey {
    pub(super) fn kind(&self) -> AccessKind {
        match self {
            Self::Acl(_) => AccessKind::Acls,
            Self::Password(_) => AccessKind::Passwords,
            Self::Quota(..) => AccessKind::Quotas,
            Self::GroupSetting(..) => AccessKind::GroupSettings,
        }
    }

    pub(super) fn acl(&self) -> Option<&Acl> {
        if let Self::Acl(acl) = self { Some(acl) } else { None }
    }

    /// Each cluster revokes the certificates of its own Users.
    pub(super) fn is_revocation(&self) -> bool {
        self.acl().is_some_and(|acl| acl.principal.starts_with(REVOCATION_PRINCIPAL))
    }

    pub(super) fn principal(&self) -> Option<String> {
        match self {
            Self::Acl(acl) => Some(acl.principal.to_string()),
            Self::Password((name, _)) => Some(format!("User:{name}")),
            Self::Quota(entity, _) => Some(format!("User:{}", entity.get("user")?.as_ref()?)),
            Self::GroupSetting(..) => None,
        }
    }

    /// Stands for the entry with this value. It is stored, so the order and the form of the parts must stay.
    pub(super) fn fingerprint(&self, value: &AccessValue) -> u64 {
        let mut hash = Sha256::new();
        let mut add = |part: &[u8]| {
            hash.update((part.len() as u64).to_be_bytes());
            hash.update(part);
        };

        add(&[self.kind() as u8]);
        match self {
            Self::Acl(Acl { pattern, principal, host, operation, permission }) => {
                let codes = [
                    pattern.resource_type.code(),
                    pattern.pattern_type.code(),
                    operation.code(),
                    permission.code(),
                ];
                add(&codes.map(i8::cast_unsigned));
                [&pattern.name, principal, host].into_iter().for_each(|text| add(text.as_bytes()));
            }
            Self::Password((name, mechanism)) => {
                [name.as_str(), mechanism.name()].into_iter().for_each(|text| add(text.as_bytes()))
            }
            Self::Quota(entity, name) => {
                for (kind, name) in entity {
                    add(kind.as_bytes());
                    add(name.as_deref().unwrap_or_default().as_bytes());
                }
                add(name.as_bytes());
            }
            Self::GroupSetting(group, name) => {
                [group, name].into_iter().for_each(|text| add(text.as_bytes()))
            }
        }
        match value {
            AccessValue::Present => {}
            AccessValue::Keys(keys) => add(keys.stored_key.expose()),
            AccessValue::Limit(limit) => add(&limit.to_be_bytes()),
            AccessValue::Text(text) => add(text.as_bytes()),
        }
        u64::from_be_bytes(*hash.finalize().first_chunk().expect("a digest has 32 bytes"))
    }
}

impl fmt::Display for AccessKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Acl(Acl { pattern, principal, operation, permission, .. }) => {
                let (kind, name) = (pattern.resource_type, &pattern.name);
                write!(f, "the ACL {permission:?} {principal} {operation:?} on {kind:?} {name}")
            }
            Self::Password((name, mechanism)) => {
                write!(f, "the {} password of User:{name}", mechanism.name())
            }
            Self::Quota(entity, name) => {
                write!(f, "the quota {name} of")?;
                entity.iter().try_for_each(|(kind, name)| {
                    write!(f, " {kind} {}", name.as_deref().unwrap_or("(default)"))
                })
            }
            Self::GroupSetting(group, name) => write!(f, "the setting {name} of the group {group}"),
        }
    }
}

/// Makes the records with the checks that a client's request would get.
pub(super) struct Writer<'a> {
    pub image: &'a Image,
    pub file: &'a Values,
    pub acl_ids: BTreeMap<&'a Acl, Uuid>,
}

impl Writer<'_> {
    /// `None` removes the entry.
    pub(super) fn records(
        &self,
        key: &AccessKey,
        value: Option<&AccessValue>,
        new_id: impl FnMut() -> Uuid,
    ) -> Result<Vec<Record>, Refused> {
        match (key, value) {
            (AccessKey::Acl(acl), None) => {
                Ok(vec![RemoveAccessControlEntryRecord { id: self.acl_ids[acl] }.into()])
            }
            (AccessKey::Acl(acl), Some(_)) => {
                let (records, results) = create_acls(self.image, &[Ok(acl.clone())], new_id);
                results.into_iter().collect::<Result<(), _>>().map(|()| records)
            }
            (AccessKey::Password(user), _) => {
                let credential =
                    if let Some(AccessValue::Keys(keys)) = value { Some(Ok(keys.clone())) } else { None };
                let change = CredentialChange { user: Ok(user.clone()), credential };
                let (records, results) = alter_scram_credentials(self.image, &[change]);
                results.into_iter().try_for_each(|(_, result)| result).map(|()| records)
            }
            (AccessKey::Quota(entity, name), _) => {
                let limit = if let Some(AccessValue::Limit(limit)) = value { Some(*limit) } else { None };
                alter_quotas(self.image, entity, &[(name.clone(), limit)])
            }
            (AccessKey::GroupSetting(group, name), _) => {
                let value = if let Some(AccessValue::Text(text)) = value { Some(text.clone()) } else { None };
                let operation = if value.is_some() { Operation::Set } else { Operation::Delete };
                let alteration = Alteration { name: name.clone(), operation, value };
                alter_configs(self.image, &Resource::group(group.clone()), &[alteration], self.file)
            }
        }
    }
}

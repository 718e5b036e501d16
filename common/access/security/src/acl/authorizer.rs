//! Decisions on requests of clients.

use super::{Acl, AclIndex, Operation, Permission, ResourceType, WILDCARD_PRINCIPAL};
use crate::{Principal, principal::InvalidPrincipal};
use klamm_types::CutTopic;
use std::{collections::BTreeSet, net::IpAddr, sync::Arc};

/// Settings of the authorizer.
#[derive(Clone, Debug, Default)]
pub struct Authorizer {
    super_users: BTreeSet<String>,
    allow_everyone_if_no_acl_found: bool,
}

#[derive(Clone, Copy, Debug)]
pub struct Client<'a> {
    pub principal: &'a Principal,
    /// Address of the client, as [`host_of`] writes it. A network stands for those of its addresses that no
    /// narrower ACL names.
    pub host: &'a str,
}

#[derive(Clone, Copy, Debug)]
pub struct Resource<'a> {
    pub resource_type: ResourceType,
    pub name: &'a str,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    pub is_allowed: bool,
    pub reason: Reason,
}

/// The rule behind a decision, for the audit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    SuperUser,
    Acl(Arc<Acl>),
    /// The resource has no ACLs: `allow.everyone.if.no.acl.found` decides.
    ResourceWithoutAcls,
    /// The resource has ACLs, but none for this client and operation.
    NoMatchingAcl,
}

impl Authorizer {
    /// Takes the values of `super.users`, separated by semicolons, and `allow.everyone.if.no.acl.found`.
    pub fn new(super_users: &str, allow_everyone_if_no_acl_found: bool) -> Result<Self, InvalidPrincipal> {
        let names = super_users.split(';').map(str::trim).filter(|name| !name.is_empty());
        Ok(Self {
            super_users: names
                .map(|name| name.parse::<Principal>().map(|_| name.to_owned()))
                .collect::<Result<_, _>>()?,
            allow_everyone_if_no_acl_found,
        })
    }

    #[must_use]
    pub fn is_super_user(&self, principal: &Principal) -> bool {
        principal.acl_names().any(|name| self.super_users.contains(name))
    }

    /// Decides on an operation. An ACL that denies it has precedence over all that allow it.
    #[must_use]
    pub fn authorize(
        &self,
        acls: &AclIndex,
        client: Client,
        operation: Operation,
        resource: Resource,
    ) -> Decision {
        if self.is_super_user(client.principal) {
            return Decision { is_allowed: true, reason: Reason::SuperUser };
        }

        let cut = CutTopic::parse(resource.name).filter(|_| resource.resource_type == ResourceType::Topic);
        let resource = cut.map_or(resource, |cut| Resource { name: cut.origin, ..resource });

        let mut allowing = None;
        for principal in client.principal.acl_names().chain([WILDCARD_PRINCIPAL]) {
            for acl in acls.applying(principal, resource) {
                if !acl.matches_host(client.host) || !acl.covers(operation) {
                    continue;
                }
                if acl.permission == Permission::Deny {
                    return Decision { is_allowed: false, reason: Reason::Acl(acl.clone()) };
                }
                allowing = Some(acl);
            }
        }
        match allowing {
            Some(acl) => Decision { is_allowed: true, reason: Reason::Acl(acl.clone()) },
            None if acls.has_acls_for(resource) => {
                Decision { is_allowed: false, reason: Reason::NoMatchingAcl }
            }
            None => Decision {
                is_allowed: self.allow_everyone_if_no_acl_found,
                reason: Reason::ResourceWithoutAcls,
            },
        }
    }
}

/// Address of a client as ACLs contain it, in Java's form: IPv6 addresses are not shortened, for example `0:0:0:0:0:0:0:1`.
#[must_use]
pub fn host_of(address: IpAddr) -> String {
    match address.to_canonical() {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => address.segments().map(|segment| format!("{segment:x}")).join(":"),
    }
}

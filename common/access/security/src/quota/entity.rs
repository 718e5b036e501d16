//! The clients that a quota is defined for.

use std::net::IpAddr;

/// The clients that a quota is defined for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Entity {
    /// Clients with this user, this client id, or both.
    Client { user: Option<Name>, client_id: Option<Name> },
    /// Connections from one address, or from each address without an own quota.
    Ip(Option<IpAddr>),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Name {
    Is(String),
    /// All names without an own quota. Each of them has the whole limit for itself.
    Default,
}

/// Kafka's error code is `INVALID_REQUEST`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidEntity {
    #[error("the quota names no user, client id or ip")]
    Empty,
    #[error("the quota names {0:?} twice")]
    Duplicate(String),
    #[error("{0:?} is no type of quota entity: use user, client-id or ip")]
    UnknownType(String),
    #[error("the name of the {0} is empty")]
    EmptyName(String),
    #[error("a quota for an ip cannot name a user or client id")]
    IpWithClient,
    #[error("{0:?} is not an IP address")]
    InvalidIp(String),
}

impl Entity {
    /// Reads the parts of a request or metadata record: types with their names. `None` is the default.
    pub fn from_parts<'a>(
        parts: impl IntoIterator<Item = (&'a str, Option<&'a str>)>,
    ) -> Result<Self, InvalidEntity> {
        let (mut user, mut client_id, mut ip) = (None, None, None);
        for (part, name) in parts {
            let field = match part {
                "user" => &mut user,
                "client-id" => &mut client_id,
                "ip" => &mut ip,
                _ => return Err(InvalidEntity::UnknownType(part.to_owned())),
            };
            if name == Some("") {
                return Err(InvalidEntity::EmptyName(part.to_owned()));
            }
            if field.replace(name.map_or(Name::Default, |name| Name::Is(name.to_owned()))).is_some() {
                return Err(InvalidEntity::Duplicate(part.to_owned()));
            }
        }
        match (user, client_id, ip) {
            (None, None, None) => Err(InvalidEntity::Empty),
            (None, None, Some(Name::Default)) => Ok(Self::Ip(None)),
            (None, None, Some(Name::Is(ip))) => {
                ip.parse().map(|ip| Self::Ip(Some(ip))).map_err(|_| InvalidEntity::InvalidIp(ip))
            }
            (user, client_id, None) => Ok(Self::Client { user, client_id }),
            (_, _, Some(_)) => Err(InvalidEntity::IpWithClient),
        }
    }
}

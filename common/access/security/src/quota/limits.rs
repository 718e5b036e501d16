//! The limits of one kind of quota, for example `producer_byte_rate`.

use super::{Entity, Name};
use std::{collections::BTreeMap, net::IpAddr};

type Part = Option<Name>;

/// Limits by user and client id.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClientLimits(BTreeMap<(Part, Part), f64>);

/// Limits of the rate of new connections by address.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct IpLimits(BTreeMap<Option<IpAddr>, f64>);

/// The limit that applies to a client.
#[derive(Clone, Debug, PartialEq)]
pub struct Limit {
    pub value: f64,
    pub shared_by: Sharers,
}

/// Clients that share a limit: those with this user, this client id, or both. `None` accepts any.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sharers {
    pub user: Option<String>,
    pub client_id: Option<String>,
}

impl ClientLimits {
    /// Sets a limit, or removes it if `limit` is `None`. Entities of other kinds are ignored.
    pub fn set(&mut self, entity: Entity, limit: Option<f64>) {
        if let Entity::Client { user, client_id } = entity {
            update(&mut self.0, (user, client_id), limit);
        }
    }

    /// Returns the limit of a client, or `None` if it has none. Only one limit applies, the first in this order:
    ///
    /// | | user | client id |
    /// |---|---|---|
    /// | 1 | named | named |
    /// | 2 | named | default |
    /// | 3 | named | |
    /// | 4 | default | named |
    /// | 5 | default | default |
    /// | 6 | default | |
    /// | 7 | | named |
    /// | 8 | | default |
    ///
    /// A client without id has no limit for client ids.
    #[must_use]
    pub fn find(&self, user: &str, client_id: &str) -> Option<Limit> {
        if self.0.is_empty() {
            return None;
        }
        let client_ids = parts(client_id);
        let levels = parts(user)
            .into_iter()
            .flat_map(|user| client_ids.iter().map(move |id| (user.clone(), id.clone())));
        let (level, value) =
            levels.into_iter().find_map(|level| self.0.get(&level).map(|value| (level, *value)))?;
        let shared_by = Sharers {
            user: level.0.map(|_| user.to_owned()),
            client_id: level.1.map(|_| client_id.to_owned()),
        };
        Some(Limit { value, shared_by })
    }
}

impl IpLimits {
    /// Sets a limit, or removes it if `limit` is `None`. Entities of other kinds are ignored.
    pub fn set(&mut self, entity: &Entity, limit: Option<f64>) {
        if let Entity::Ip(ip) = entity {
            update(&mut self.0, *ip, limit);
        }
    }

    #[must_use]
    pub fn find(&self, ip: IpAddr) -> Option<f64> {
        self.0.get(&Some(ip)).or_else(|| self.0.get(&None)).copied()
    }
}

fn update<K: Ord>(limits: &mut BTreeMap<K, f64>, key: K, limit: Option<f64>) {
    match limit {
        Some(limit) => limits.insert(key, limit),
        None => limits.remove(&key),
    };
}

/// Ways to name a user or client id, in the order of their precedence.
fn parts(name: &str) -> Vec<Part> {
    let named = (!name.is_empty()).then(|| [Some(Name::Is(name.to_owned())), Some(Name::Default)]);
    named.into_iter().flatten().chain([None]).collect()
}

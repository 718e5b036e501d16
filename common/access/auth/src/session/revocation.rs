//! Ends the sessions of deleted users and delegation tokens.
//!
//! 1. Each login registers its session under its account.
//! 2. The listener looks up each of these accounts once per second, so a request pays nothing, and an idle session
//!    ends at the same time as a busy one.
//! 3. The sessions of an account end when it has been missing in each check for 30 s. The listener counts checks, not
//!    time: after a pause of the process, its metadata may be old.
//!
//! A changed password is no deletion. The delay lets tools replace a user by deleting and creating it.

use super::{Accounts, ListenerAuthentication, SaslListener, exchange::Server};
use klamm_net::ShutdownSignal;
use klamm_security::{Mechanism, scram};
use klamm_types::Str;
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const MISSES_MAX: u32 = 30;

/// A credential that the cluster itself stores.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Account {
    Plain(Str),
    Scram(Str),
    DelegationToken(Str),
}

#[derive(Default)]
pub(super) struct OpenSessions(BTreeMap<Account, SessionsOfAccount>);

#[derive(Default)]
struct SessionsOfAccount {
    ends: Vec<Weak<ShutdownSignal>>,
    /// The checks in a row that have not found the account.
    misses: u32,
}

impl OpenSessions {
    /// The session is registered until the result is dropped.
    pub fn register(&mut self, account: Account, end: ShutdownSignal) -> Arc<ShutdownSignal> {
        let end = Arc::new(end);
        self.0.entry(account).or_default().ends.push(Arc::downgrade(&end));
        end
    }

    fn check(&mut self, exists: impl Fn(&Account) -> bool) {
        self.0.retain(|account, sessions| {
            sessions.ends.retain(|end| end.strong_count() > 0);
            sessions.misses = if exists(account) { 0 } else { sessions.misses + 1 };

            if sessions.misses > MISSES_MAX {
                tracing::info!(
                    ?account,
                    connections = sessions.ends.len(),
                    "the sessions of a deleted account end"
                );
                sessions.ends.drain(..).filter_map(|end| end.upgrade()).for_each(|end| end.close());
            }
            !sessions.ends.is_empty()
        });
    }
}

impl ListenerAuthentication {
    /// Returns only if the listener has no SASL.
    pub async fn end_revoked_sessions(&self, accounts: &dyn Accounts) {
        let Some(sasl) = &self.sasl else { return };
        loop {
            accounts.world().sleep(CHECK_INTERVAL).await;
            sasl.sessions.lock().check(|account| sasl.has_account(accounts, account));
        }
    }
}

impl SaslListener {
    fn has_account(&self, accounts: &dyn Accounts, account: &Account) -> bool {
        match account {
            Account::Plain(user) => match self.offers.get(&Mechanism::Plain).map(|offer| &offer.server) {
                Some(Server::Plain(server)) => server.has_user(accounts, user),
                _ => true,
            },
            Account::Scram(user) => has_scram_user(accounts, user),
            Account::DelegationToken(id) => accounts.delegation_token(id).is_ok(),
        }
    }
}

/// The move to another mechanism counts as a changed password.
pub(super) fn has_scram_user(accounts: &dyn Accounts, user: &Str) -> bool {
    let mechanisms = [scram::Mechanism::Sha256, scram::Mechanism::Sha512];
    mechanisms.into_iter().any(|mechanism| accounts.scram_credential(user, mechanism).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_ends_only_after_an_unbroken_absence_of_its_own_account() {
        let account = |name: &str| Account::Scram(name.into());
        let mut sessions = OpenSessions::default();
        let [ann, bob] =
            ["ann", "bob"].map(|name| sessions.register(account(name), ShutdownSignal::default()));

        for (seconds, has_ann, has_ended) in
            [(30, false, false), (1, true, false), (30, false, false), (1, false, true)]
        {
            (0..seconds).for_each(|_| sessions.check(|one| has_ann || *one != account("ann")));
            assert_eq!((ann.is_closing(), bob.is_closing()), (has_ended, false));
        }

        drop(bob);
        sessions.check(|_| true);
        assert!(sessions.0.is_empty());
    }
}

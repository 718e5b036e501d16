//! Logins with the header `Authorization` of HTTP, against the users of a listener with SASL.
//!
//! | Scheme | Accepted if the listener offers |
//! |---|---|
//! | `Basic` | PLAIN with that user; SCRAM, with the user's credential or with the id and HMAC of a delegation token |
//! | `Bearer` | OAUTHBEARER |

use super::{
    Accounts, Client, ListenerAuthentication, SaslListener,
    exchange::{Identity, Step},
    scram::find_token,
};
use base64::{Engine, prelude::BASE64_STANDARD};
use klamm_security::{
    Mechanism, Secret,
    acl::host_of,
    oauth, plain,
    scram::{self, Credential},
};
use klamm_types::{Mono, Str};
use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HttpCredentials {
    Basic { user: String, password: Secret<String> },
    Bearer(Secret<String>),
}

#[derive(Clone, Debug)]
pub struct HttpLogin {
    pub client: Client,
    /// The end of the credential.
    pub expires: Option<Mono>,
}

impl HttpCredentials {
    /// Reads the value of the header (RFC 7617, RFC 6750).
    #[must_use]
    pub fn parse(header: &[u8]) -> Option<Self> {
        let (scheme, rest) = std::str::from_utf8(header).ok()?.trim().split_once(' ')?;
        if scheme.eq_ignore_ascii_case("bearer") {
            return Some(Self::Bearer(Secret::new(rest.trim().to_owned())));
        }
        let pair =
            BASE64_STANDARD.decode(rest.trim()).ok().filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
        // RFC 7617 leaves the encoding open, and some clients, such as Python's requests, send ISO-8859-1.
        let pair = String::from_utf8(pair)
            .unwrap_or_else(|error| error.into_bytes().into_iter().map(char::from).collect());
        let (user, password) = pair.split_once(':')?;
        Some(Self::Basic { user: user.to_owned(), password: Secret::new(password.to_owned()) })
    }
}

impl ListenerAuthentication {
    /// Returns true if clients need credentials besides their certificate.
    #[must_use]
    pub fn has_sasl(&self) -> bool {
        self.sasl.is_some()
    }

    /// Returns `None` for wrong credentials, after the listener's delay for failed logins.
    pub async fn log_in_over_http(
        &self,
        accounts: &dyn Accounts,
        credentials: HttpCredentials,
        address: IpAddr,
    ) -> Option<HttpLogin> {
        let sasl = self.sasl.as_deref()?;
        let mut claimed = None;
        let identity = match credentials {
            HttpCredentials::Basic { user, password } => {
                claimed = Some(user.clone());
                let message = plain::Message { authorization_id: String::new(), user, password };
                sasl.check_password(accounts, message).await
            }
            HttpCredentials::Bearer(token) => {
                let message = oauth::Message { token, authorization_id: None, extensions: BTreeMap::new() };
                sasl.check_message(accounts, Mechanism::OAuthBearer, &message.write()).await
            }
        };
        let Some(Identity { principal, expires, has_token, .. }) = identity else {
            let user = claimed.as_deref().filter(|name| sasl.has_user(accounts, name));
            accounts.record_failed_login(&host_of(address), user, "wrong credentials over HTTP".to_owned());
            accounts.world().sleep(sasl.failure_delay).await;
            return None;
        };
        Some(HttpLogin { client: Client { has_token, ..Client::new(principal, address) }, expires })
    }
}

impl SaslListener {
    /// Runs a mechanism that needs one message.
    async fn check_message(
        &self,
        accounts: &dyn Accounts,
        mechanism: Mechanism,
        text: &str,
    ) -> Option<Identity> {
        let exchange = self.offers.get(&mechanism)?.server.start();
        match exchange.handle(accounts, &self.workers, text.as_bytes()).await {
            Ok(Step::Done(identity, _)) => Some(identity),
            Ok(Step::Continue(..)) | Err(_) => None,
        }
    }

    async fn check_password(&self, accounts: &dyn Accounts, message: plain::Message) -> Option<Identity> {
        if let Some(identity) = self.check_message(accounts, Mechanism::Plain, &message.write()).await {
            return Some(identity);
        }
        let name = Str::from(message.user.as_str());
        for mechanism in self.offers.keys().rev() {
            let Mechanism::Scram(mechanism) = *mechanism else { continue };
            let (identity, credential) =
                match find_token(accounts, &self.workers, mechanism, name.clone()).await {
                    Ok((identity, credential)) => (identity, Some(Arc::new(credential))),
                    Err(_) => (Identity::user(&name), accounts.scram_credential(&name, mechanism)),
                };
            let password = message.password.clone();
            if self.workers.run(move || is_password_of(credential.as_deref(), mechanism, &password)).await {
                return Some(identity);
            }
        }
        None
    }
}

/// Derives keys also without a credential, so that the time does not show whether a user exists.
fn is_password_of(
    credential: Option<&Credential>,
    mechanism: scram::Mechanism,
    password: &Secret<String>,
) -> bool {
    let absent = (&[0; 16][..], *scram::Mechanism::ITERATIONS.start());
    let (salt, iterations) = credential.map_or(absent, |one| (one.salt.expose(), one.iterations));
    let derived =
        std::hint::black_box(Credential::from_password(mechanism, password.expose(), salt, iterations));
    credential.zip(derived.ok()).is_some_and(|(own, sent)| own.stored_key.matches(sent.stored_key.expose()))
}

#[cfg(test)]
mod tests {
    use super::{HttpCredentials::*, *};

    #[test]
    fn headers_are_read_as_the_rfcs_define_them() {
        let secret = |text: &str| Secret::new(text.to_owned());
        let basic = |user: &str, password| Some(Basic { user: user.into(), password: secret(password) });
        for (header, expected) in [
            ("Basic YW5uOmE6Yg==", basic("ann", "a:b")),
            ("basic  YW5uOsOk ", basic("ann", "ä")),
            ("Basic YW5uOuQ=", basic("ann", "ä")),
            ("Bearer a.b.c", Some(Bearer(secret("a.b.c")))),
            ("Basic YW5u", None),
            ("Basic !", None),
            ("Digest YW5uOmE=", None),
            ("", None),
        ] {
            assert_eq!(HttpCredentials::parse(header.as_bytes()), expected, "{header}");
        }
    }
}

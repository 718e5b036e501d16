//! The tokens of one person, their renewal and their revocation.

use crate::{Error, Provider};
use klamm_http::Method;
use klamm_security::{Secret, oauth::read_claim};
use oauth2::{
    AccessToken, ExtraTokenFields, RefreshToken, StandardTokenResponse, TokenResponse, basic::BasicTokenType,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The lifetime of a token whose response has no `expires_in`.
const DEFAULT_LIFETIME: Duration = Duration::from_secs(60);

/// The pause after a failed renewal, while the old token is valid.
const RETRY_MILLIS: i64 = 10_000;

pub(crate) type Grant = StandardTokenResponse<OidcFields, BasicTokenType>;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct OidcFields {
    /// The type only hides it from `Debug`.
    id_token: Option<AccessToken>,
}

impl ExtraTokenFields for OidcFields {}

/// Profiles store it as JSON. Its times are those of the system clock, which also runs while a laptop sleeps.
#[derive(Debug, Serialize, Deserialize)]
pub struct Tokens {
    issuer: String,
    client_id: String,
    access: AccessToken,
    refresh: Option<RefreshToken>,
    id: Option<AccessToken>,
    renew_at_millis: i64,
    expires_at_millis: i64,
}

impl Tokens {
    pub(crate) fn new(provider: &Provider, grant: &Grant) -> Self {
        let now = provider.now_millis();
        let lifetime = grant.expires_in().unwrap_or(DEFAULT_LIFETIME).as_millis().min(u32::MAX.into()) as i64;

        Self {
            issuer: provider.issuer.clone(),
            client_id: provider.client_id.clone(),
            access: grant.access_token().clone(),
            refresh: grant.refresh_token().cloned(),
            id: grant.extra_fields().id_token.clone(),
            // A connection authenticates again after 85 % of its session, and must get a new token then.
            renew_at_millis: now + lifetime * 2 / 3,
            expires_at_millis: now + lifetime,
        }
    }

    pub fn access_token(&self) -> Secret<String> {
        Secret::new(self.access.secret().clone())
    }

    pub(crate) fn id_token(&self) -> &str {
        self.id.as_ref().map_or("", |token| token.secret())
    }

    /// Returns the name by which the person knows the account. It is only for display.
    pub fn display_name(&self) -> Option<String> {
        ["preferred_username", "email", "sub"]
            .into_iter()
            .find_map(|claim| read_claim(self.id_token(), claim))
    }

    pub fn is_renewable(&self) -> bool {
        self.refresh.is_some()
    }
}

impl Provider {
    fn now_millis(&self) -> i64 {
        self.world.clock.system_time().0
    }

    /// Stored tokens must not be sent to another provider after a change of the settings.
    pub fn has_issued(&self, tokens: &Tokens) -> bool {
        tokens.issuer == self.issuer && tokens.client_id == self.client_id
    }

    pub fn should_renew(&self, tokens: &Tokens) -> bool {
        self.now_millis() >= tokens.renew_at_millis
    }

    /// Returns `Ok` if the access token is valid afterwards. While the provider is down, that may be the old one.
    ///
    /// A refresh token may be valid only once. So the caller must not cancel this, or run it twice at the same time.
    pub async fn renew(&self, tokens: &mut Tokens) -> Result<(), Error> {
        match self.refresh(tokens).await {
            Ok(new) => {
                *tokens = Tokens {
                    refresh: new.refresh.or(tokens.refresh.take()),
                    id: new.id.or(tokens.id.take()),
                    ..new
                };
                Ok(())
            }
            Err(Error::Refused(code)) if code == "invalid_grant" => {
                tokens.refresh = None;
                tokens.expires_at_millis = 0;
                Err(Error::Ended)
            }
            Err(_) if self.now_millis() < tokens.expires_at_millis => {
                tokens.renew_at_millis = tokens.expires_at_millis.min(self.now_millis() + RETRY_MILLIS);
                Ok(())
            }
            Err(error) => Err(error),
        }
    }

    async fn refresh(&self, tokens: &Tokens) -> Result<Tokens, Error> {
        let token = tokens.refresh.as_ref().ok_or(Error::Ended)?;
        let client = self.client(self.metadata().await?);

        let grant = client.exchange_refresh_token(token).request_async(self).await?;
        Ok(Tokens::new(self, &grant))
    }

    /// Revokes the refresh token (RFC 7009), if the provider offers that. `oauth2` would refuse one without TLS.
    pub async fn revoke(&self, tokens: &Tokens) -> Result<(), Error> {
        let Some(token) = &tokens.refresh else { return Ok(()) };
        let Some(url) = &self.metadata().await?.revocation_endpoint else { return Ok(()) };

        let mut form = vec![("token", token.secret()), ("client_id", &self.client_id)];
        form.extend(self.client_secret.iter().map(|secret| ("client_secret", secret)));

        let status = self.http.send(self.http.request(Method::POST, url).form(&form)).await?.status;
        if status.is_success() { Ok(()) } else { Err(Error::Unusable(format!("it has the status {status}"))) }
    }
}

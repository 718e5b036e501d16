//! Tokens without signature, for development only. Kafka accepts them if no other validator is configured.

use super::{InvalidToken, Token, token::Parts};
use crate::Secret;
use klamm_types::Wall;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};

/// The options `unsecuredValidator*` of the login module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnsecuredValidator {
    user_claim: String,
    scope_claim: String,
    required_scopes: Vec<String>,
    clock_skew_ms: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the option {0} of the login module has an invalid value")]
pub struct InvalidOption(pub &'static str);

impl UnsecuredValidator {
    pub fn from_options(options: &BTreeMap<String, Secret<String>>) -> Result<Self, InvalidOption> {
        let option = |name: &str| {
            options.get(name).map(|value| value.expose().trim()).filter(|value| !value.is_empty())
        };
        let claim = |name, default: &str| option(name).unwrap_or(default).to_owned();
        let (scope, skew) = ("unsecuredValidatorRequiredScope", "unsecuredValidatorAllowableClockSkewMs");
        let required_scopes: Vec<_> =
            option(scope).unwrap_or("").split(' ').filter(|one| !one.is_empty()).collect();
        let is_scope =
            |one: &&str| one.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"\\".contains(&byte));
        if !required_scopes.iter().all(is_scope) {
            return Err(InvalidOption(scope));
        }
        let clock_skew_ms =
            option(skew).unwrap_or("0").parse::<i32>().ok().and_then(|skew| skew.try_into().ok());
        Ok(Self {
            user_claim: claim("unsecuredValidatorPrincipalClaimName", "sub"),
            scope_claim: claim("unsecuredValidatorScopeClaimName", "scope"),
            required_scopes: required_scopes.into_iter().map(str::to_owned).collect(),
            clock_skew_ms: clock_skew_ms.ok_or(InvalidOption(skew))?,
        })
    }

    pub fn validate(&self, token: &str, now: Wall) -> Result<Token, InvalidToken> {
        let token = Parts::parse(token)?;
        if token.header.get("alg").is_none_or(|algorithm| algorithm != "none") || !token.signature.is_empty()
        {
            return Err(InvalidToken::Malformed);
        }
        let claims = &token.claims;
        let user =
            claims.get(&self.user_claim).and_then(Value::as_str).filter(|user| !user.trim().is_empty());
        let user = user.ok_or_else(|| InvalidToken::claim(&self.user_claim))?;
        let (issued_at, expires_at) = self.check_times(claims, now.0 as f64)?;
        let scopes = self.scopes(claims)?;
        if !self.required_scopes.iter().all(|scope| scopes.contains(scope)) {
            return Err(InvalidToken::MissingScope { required: self.required_scopes.clone() });
        }
        Ok(Token { user: user.to_owned(), expires_at, issued_at, scopes, groups: Vec::new() })
    }

    fn check_times(
        &self,
        claims: &Map<String, Value>,
        now: f64,
    ) -> Result<(Option<Wall>, Wall), InvalidToken> {
        let skew = f64::from(self.clock_skew_ms);
        let issued = milliseconds(claims, "iat")?;
        let expires = milliseconds(claims, "exp")?.ok_or_else(|| InvalidToken::claim("exp"))?;
        if issued.is_some_and(|issued| issued > now + skew) {
            Err(InvalidToken::NotYetValid)
        } else if now - skew >= expires {
            Err(InvalidToken::Expired)
        } else if issued.is_some_and(|issued| expires <= issued) {
            Err(InvalidToken::claim("exp"))
        } else {
            let wall = |time: f64| Wall(time.round() as i64);
            Ok((issued.map(wall), wall(expires)))
        }
    }

    /// Scopes are a list. A text is one scope, even if it contains spaces.
    fn scopes(&self, claims: &Map<String, Value>) -> Result<BTreeSet<String>, InvalidToken> {
        let values = match claims.get(&self.scope_claim) {
            None => Vec::new(),
            Some(Value::Array(values)) => values.iter().filter_map(Value::as_str).collect(),
            Some(Value::String(value)) => vec![value.as_str()],
            Some(_) => return Err(InvalidToken::claim(&self.scope_claim)),
        };
        Ok(values
            .into_iter()
            .map(|scope| scope.trim().to_owned())
            .filter(|scope| !scope.is_empty())
            .collect())
    }
}

fn milliseconds(claims: &Map<String, Value>, name: &str) -> Result<Option<f64>, InvalidToken> {
    let read = |value: &Value| {
        value.as_f64().map(|seconds| seconds * 1000.0).ok_or_else(|| InvalidToken::claim(name))
    };
    claims.get(name).map(read).transpose()
}

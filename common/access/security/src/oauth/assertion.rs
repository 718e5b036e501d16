//! Assertions (RFC 7523, KIP-1139): signed statements of a client, for which an issuer gives it a token.

use super::token::{BASE64, Parts};
use crate::Secret;
use base64::Engine as _;
use klamm_types::Wall;
use serde_json::{Map, Value};

/// A JSON Web Token for the issuer.
#[derive(Clone, Debug)]
pub struct Assertion(pub(super) Secret<String>);

/// The content of an assertion that a client makes itself.
#[derive(Clone, Debug)]
pub struct AssertionClaims {
    /// Those of `iss`, `sub` and `aud` that have a setting.
    pub fixed: Vec<(&'static str, String)>,
    /// Seconds from `iat` to `exp`.
    pub lifetime: u32,
    /// Seconds from `nbf` to `iat`.
    pub leeway: u32,
}

/// Header and claims of an assertion, which lack their signature.
#[derive(Debug)]
pub struct UnsignedAssertion(String);

impl Assertion {
    /// Returns `None` for any other text, so that a wrong file name does not send a file's content to the issuer.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Parts::parse(text).ok().map(|_| Self(Secret::new(text.to_owned())))
    }
}

impl AssertionClaims {
    /// `template` is a JSON object with the optional objects `header` and `payload`. As in Kafka, it replaces the fixed
    /// claims, but not the algorithm, the times or the id.
    ///
    /// # Errors
    /// The template has another form.
    pub fn assertion(
        &self,
        template: Option<&str>,
        algorithm: &str,
        now: Wall,
        id: Option<String>,
    ) -> Result<UnsignedAssertion, &'static str> {
        const FORM: &str = r#"expected JSON like {"header": {…}, "payload": {…}}"#;
        let mut template: Map<String, Value> =
            serde_json::from_str(template.unwrap_or("{}")).map_err(|_| FORM)?;
        let mut part = |name| match template.remove(name) {
            None | Some(Value::Null) => Ok(Map::new()),
            Some(Value::Object(fields)) => Ok(fields),
            Some(_) => Err(FORM),
        };
        let (mut header, mut claims) = (part("header")?, part("payload")?);
        header.extend([("alg".to_owned(), algorithm.into()), ("typ".to_owned(), "JWT".into())]);
        for (name, value) in &self.fixed {
            claims.entry(*name).or_insert_with(|| value.as_str().into());
        }
        let issued = now.0 / 1000;
        let times = [
            ("iat", issued),
            ("exp", issued + i64::from(self.lifetime)),
            ("nbf", issued - i64::from(self.leeway)),
        ];
        claims.extend(times.map(|(name, seconds)| (name.to_owned(), seconds.into())));
        claims.extend(id.map(|id| ("jti".to_owned(), id.into())));
        Ok(UnsignedAssertion(
            [header, claims].map(|part| BASE64.encode(Value::Object(part).to_string())).join("."),
        ))
    }
}

impl UnsignedAssertion {
    /// The bytes to sign.
    #[must_use]
    pub fn content(&self) -> &[u8] {
        self.0.as_bytes()
    }

    #[must_use]
    pub fn with_signature(self, signature: &[u8]) -> Assertion {
        Assertion(Secret::new(format!("{}.{}", self.0, BASE64.encode(signature))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn parts(template: Option<&str>) -> Result<Vec<Value>, &'static str> {
        let claims = AssertionClaims {
            fixed: vec![("iss", "a".into()), ("aud", "b".into())],
            lifetime: 300,
            leeway: 60,
        };
        let unsigned = claims.assertion(template, "ES256", Wall(1_000_999), Some("7".into()))?;
        Ok(unsigned
            .0
            .split('.')
            .map(|part| serde_json::from_slice(&BASE64.decode(part).unwrap()).unwrap())
            .collect())
    }

    #[test]
    fn a_template_replaces_only_fixed_claims() {
        let template =
            r#"{"header": {"kid": "k", "alg": "none"}, "payload": {"aud": ["c"], "exp": 1, "x": true}}"#;
        let header = json!({"alg": "ES256", "typ": "JWT", "kid": "k"});
        let claims =
            json!({"iss": "a", "aud": ["c"], "x": true, "iat": 1000, "exp": 1300, "nbf": 940, "jti": "7"});
        assert_eq!(parts(Some(template)), Ok(vec![header, claims]));
        assert_eq!(parts(None).unwrap()[1]["aud"], "b");
        for template in ["", "[]", r#"{"payload": 1}"#] {
            assert!(parts(Some(template)).is_err(), "{template}");
        }
    }
}

//! The address of a REST API.

use crate::Error;
use base64::prelude::{BASE64_STANDARD, Engine};
use percent_encoding::percent_decode_str;
use reqwest::Url;
use std::fmt;

/// It has no `Debug`, because it holds a secret.
#[derive(Clone)]
pub enum Credentials {
    /// `user:password`
    Basic(String),
    Bearer(String),
}

impl Credentials {
    pub(crate) fn authorization(&self) -> String {
        match self {
            Self::Basic(login) => format!("Basic {}", BASE64_STANDARD.encode(login)),
            Self::Bearer(token) => format!("Bearer {token}"),
        }
    }
}

/// A URL to which paths are added. It is displayed without its user, password and query.
#[derive(Clone)]
pub struct BaseUrl {
    /// Without a slash at the end.
    text: String,
    pub(crate) credentials: Option<Credentials>,
}

impl BaseUrl {
    pub fn parse(text: &str) -> Result<Self, Error> {
        let url = Url::parse(text.trim()).map_err(|_| Error::Url)?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(Error::Url);
        }

        let has_login = !url.username().is_empty() || url.password().is_some();
        let login = format!("{}:{}", url.username(), url.password().unwrap_or_default());
        let login = percent_decode_str(&login).decode_utf8_lossy().into_owned();
        Ok(Self {
            text: format!("{}{}", url.origin().ascii_serialization(), url.path().trim_end_matches('/')),
            credentials: has_login.then_some(Credentials::Basic(login)),
        })
    }

    /// Sets the credentials, unless the URL has some.
    #[must_use]
    pub fn or_credentials(self, credentials: Option<&Credentials>) -> Self {
        Self { credentials: self.credentials.or_else(|| credentials.cloned()), ..self }
    }

    #[must_use]
    pub fn has_credentials(&self) -> bool {
        self.credentials.is_some()
    }

    #[must_use]
    pub fn has_tls(&self) -> bool {
        self.text.starts_with("https:")
    }

    /// `Url` removes the segments `.` and `..`, also encoded ones, and servers skip empty ones. They are refused,
    /// because `DELETE /connectors/./offsets` would delete the connector `offsets`.
    pub(crate) fn join(&self, target: &str) -> Result<Url, Error> {
        let path = target.split('?').next().unwrap_or_default();
        let mut names = path.split('/').map(|segment| percent_decode_str(segment).decode_utf8_lossy());
        if path.contains("//") || names.any(|name| name == "." || name == "..") {
            return Err(Error::Name);
        }
        Url::parse(&format!("{}{target}", self.text)).map_err(|_| Error::Url)
    }
}

impl fmt::Display for BaseUrl {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_leave_the_url() {
        let url = BaseUrl::parse(" https://ann:a%40b@registry.example:8081/api/?sig=x").unwrap();
        assert_eq!(url.to_string(), "https://registry.example:8081/api");

        let url = url.or_credentials(Some(&Credentials::Bearer("other".into())));
        assert_eq!(
            url.credentials.unwrap().authorization(),
            format!("Basic {}", BASE64_STANDARD.encode("ann:a@b"))
        );
        assert!(BaseUrl::parse("registry.example:8081").is_err());
    }

    #[test]
    fn a_name_never_leads_to_another_route() {
        let url = BaseUrl::parse("http://[::1]:8083").unwrap();
        for target in ["/a/./b", "/a/..", "/a/%2E%2e?b", "/a//b"] {
            assert_eq!(url.join(target), Err(Error::Name), "{target}");
        }
        for target in ["/", "/a/...", "/a/..%2Fb", "/a?b=/../"] {
            assert_eq!(url.join(target).unwrap().as_str(), format!("{url}{target}"));
        }
    }
}

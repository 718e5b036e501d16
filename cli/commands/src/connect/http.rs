//! Requests to Maven's repository and to the worker.

use anyhow::{Context, bail};
use http_body_util::{BodyExt, Full};
use hyper::{
    StatusCode, Uri,
    body::{Bytes, Incoming},
    header::LOCATION,
};
use hyper_rustls::{ConfigBuilderExt, HttpsConnector, HttpsConnectorBuilder};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::TokioExecutor,
};
use rustls::{ClientConfig, RootCertStore};
use std::time::Duration;
use tokio::time::timeout;

/// Time for which a server may send nothing. A slow download has no limit.
const IDLE_MAX: Duration = Duration::from_secs(30);
const REDIRECTS_MAX: usize = 5;

pub struct Http(Client<HttpsConnector<HttpConnector>, Full<Bytes>>);

impl Http {
    /// Servers with TLS need a certificate that this machine trusts. A machine without any, such as the broker's image, can use plain HTTP.
    pub fn new() -> Self {
        let without_roots = |_| ClientConfig::builder().with_root_certificates(RootCertStore::empty());
        let tls = ClientConfig::builder().with_native_roots().unwrap_or_else(without_roots);
        let connector = HttpsConnectorBuilder::new().with_tls_config(tls.with_no_client_auth());
        Self(Client::builder(TokioExecutor::new()).build(connector.https_or_http().enable_http1().build()))
    }

    /// Returns the body of a successful response.
    pub async fn get(&self, url: &str) -> anyhow::Result<Vec<u8>> {
        self.follow_redirects(url).await.with_context(|| url.to_owned())
    }

    /// Sends JSON, and returns the status and the text of the answer.
    pub async fn send(&self, method: &str, url: &str, json: String) -> anyhow::Result<(StatusCode, String)> {
        let request =
            hyper::Request::builder().method(method).uri(url).header("Content-Type", "application/json");
        let response = self.0.request(request.body(Full::from(json))?);
        let response = timeout(4 * IDLE_MAX, response).await.context("no response")??;
        Ok((response.status(), String::from_utf8_lossy(&read_body(response.into_body()).await?).into_owned()))
    }

    async fn follow_redirects(&self, url: &str) -> anyhow::Result<Vec<u8>> {
        let mut uri: Uri = url.parse()?;
        for _ in 0..=REDIRECTS_MAX {
            let response = timeout(IDLE_MAX, self.0.get(uri.clone())).await.context("no response")??;
            match (response.status(), response.headers().get(LOCATION)) {
                (StatusCode::OK, _) => return read_body(response.into_body()).await,
                (status, Some(target)) if status.is_redirection() => uri = resolve(uri, target.to_str()?)?,
                (status, _) => bail!("{status}"),
            }
        }
        bail!("more than {REDIRECTS_MAX} redirects")
    }
}

fn resolve(base: Uri, target: &str) -> anyhow::Result<Uri> {
    let (base, mut target) = (base.into_parts(), target.parse::<Uri>()?.into_parts());
    target.scheme = target.scheme.or(base.scheme);
    target.authority = target.authority.or(base.authority);
    Ok(Uri::from_parts(target)?)
}

async fn read_body(mut body: Incoming) -> anyhow::Result<Vec<u8>> {
    let mut content = Vec::new();
    while let Some(frame) = timeout(IDLE_MAX, body.frame()).await.context("the response has stalled")? {
        content.extend_from_slice(&frame?.into_data().unwrap_or_default());
    }
    Ok(content)
}

#[cfg(test)]
mod tests {
    use super::resolve;

    #[test]
    fn redirects_may_be_relative() {
        let check = |target: &str, expected: &str| {
            assert_eq!(resolve("http://a.example:81/x".parse().unwrap(), target).unwrap(), expected);
        };
        check("/y?z", "http://a.example:81/y?z");
        check("https://b.example/y", "https://b.example/y");
    }
}

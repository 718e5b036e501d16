//! Requests to Maven's repository and to the worker.

use anyhow::{Context, bail};
use http_body_util::{BodyExt, Empty};
use hyper::{StatusCode, Uri, body::Bytes};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::TokioExecutor,
};
use std::time::Duration;

/// Time for a request and its response.
const RESPONSE_MAX: Duration = Duration::from_secs(120);

pub struct Http(Client<HttpsConnector<HttpConnector>, Empty<Bytes>>);

impl Http {
    /// Servers need a certificate that this machine trusts.
    pub fn new() -> anyhow::Result<Self> {
        let connector = HttpsConnectorBuilder::new()
            .with_provider_and_native_roots(rustls::crypto::ring::default_provider())
            .context("cannot read the trusted certificates of this machine")?
            .https_or_http()
            .enable_http1()
            .build();
        Ok(Self(Client::builder(TokioExecutor::new()).build(connector)))
    }

    /// Returns the body of a successful response.
    pub async fn get(&self, url: &str) -> anyhow::Result<Bytes> {
        let uri: Uri = url.parse().with_context(|| format!("{url} is no address"))?;
        let exchange = async {
            let response = self.0.get(uri).await?;
            let status = response.status();
            Ok::<_, anyhow::Error>((status, response.into_body().collect().await?.to_bytes()))
        };
        let exchange = tokio::time::timeout(RESPONSE_MAX, exchange).await;
        let (status, body) =
            exchange.with_context(|| format!("{url} does not answer"))?.with_context(|| url.to_owned())?;
        if status != StatusCode::OK {
            bail!("{url}: {status}");
        }
        Ok(body)
    }
}

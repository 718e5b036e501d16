//! Downloads from a Maven repository, without Maven.

use anyhow::{Context, ensure};
use klamm_http::{
    Method, StatusCode,
    client::{BaseUrl, Client, Rules, default_tls},
};
use klamm_types::Bytes;
use std::time::Duration;

/// Time for which a server may send nothing. A slow download has no limit.
const IDLE_MAX: Duration = Duration::from_secs(30);
const REDIRECTS_MAX: usize = 5;

pub struct Repository {
    url: BaseUrl,
    client: Client,
}

impl Repository {
    pub fn new(url: &str) -> Result<Self, klamm_http::Error> {
        let rules = Rules {
            tls: Some(default_tls(Vec::new())),
            redirects_max: REDIRECTS_MAX,
            idle_max: Some(IDLE_MAX),
            ..Rules::default()
        };
        Ok(Self { url: BaseUrl::parse(url)?, client: Client::new(rules) })
    }

    pub async fn get(&self, path: &str) -> anyhow::Result<Bytes> {
        let request = self.client.request_to(Method::GET, &self.url, &format!("/{path}"))?;
        let reply = self.client.send(request).await.with_context(|| format!("{}/{path}", self.url))?;
        ensure!(reply.status == StatusCode::OK, "{}/{path}: {}", self.url, reply.status);
        Ok(reply.body)
    }
}

//! The REST API of Kafka Connect.
//!
//! A worker usually has no logins, so the console would lend its access to everybody. It therefore asks the brokers
//! for the user's rights on the cluster first.

use crate::{
    problem::{Problem, check},
    visit::Visit,
};
use base64::{Engine, prelude::BASE64_STANDARD};
use http_body_util::{BodyExt, Empty, Limited};
use hyper::{Method, Request, StatusCode, body::Bytes, header};
use hyper_rustls::HttpsConnectorBuilder;
use hyper_util::{client::legacy::Client, rt::TokioExecutor};
use klamm_protocol::DescribeClusterRequest;
use klamm_security::acl::Operation;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;
use std::{collections::BTreeMap, error::Error};

const REPLY_BYTES_MAX: usize = 32 << 20;

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Connector {
    pub status: Status,
    pub info: Info,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Status {
    pub connector: State,
    pub tasks: Vec<State>,
    #[serde(rename = "type")]
    pub kind: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Info {
    pub config: BTreeMap<String, Option<String>>,
}

/// The state of a connector or of a task.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct State {
    pub id: i32,
    pub state: String,
    pub worker_id: Option<String>,
    pub trace: Option<String>,
}

pub struct Connect<'a> {
    visit: &'a Visit,
    url: &'a str,
}

impl<'a> Connect<'a> {
    pub async fn open(visit: &'a Visit, needed: Operation) -> Result<Self, Problem> {
        let unknown =
            || Problem::new(StatusCode::NOT_IMPLEMENTED, "The console knows no worker of Kafka Connect.");
        let url = visit.settings().connect.as_deref().ok_or_else(unknown)?.trim().trim_end_matches('/');
        let request =
            DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
        let response = visit.cluster().ask(&request).await?;
        check(response.error_code, "your permissions")?;
        if response.cluster_authorized_operations & (1 << needed.code()) == 0 {
            let message = format!("This needs the permission {needed:?} on the cluster.");
            return Err(Problem::new(StatusCode::FORBIDDEN, message));
        }
        Ok(Self { visit, url })
    }

    pub async fn get<T: DeserializeOwned>(&self, target: &str) -> Result<T, Problem> {
        let foreign = |_| Problem::of_service(None, &format!("{} is no worker of Kafka Connect", self.url));
        serde_json::from_slice(&self.send(Method::GET, target).await?).map_err(foreign)
    }

    pub async fn send(&self, method: Method, target: &str) -> Result<Bytes, Problem> {
        let silent =
            |cause: String| Problem::of_service(None, &format!("Kafka Connect at {}: {cause}", self.url));
        let exchange =
            tokio::time::timeout(self.visit.settings().client.timeout, self.exchange(method, target));
        let answer = exchange.await.map_err(|_| silent("no answer in time".to_owned()))?;
        let (status, body) = answer.map_err(|error| silent(root_cause(error.as_ref())))?;
        if status.is_success() {
            return Ok(body);
        }
        let error: Value = serde_json::from_slice(&body).unwrap_or_default();
        let message = error["message"].as_str().map_or_else(|| status.to_string(), str::to_owned);
        Err(Problem::of_service(Some(status.as_u16()), &format!("Kafka Connect: {message}")))
    }

    async fn exchange(
        &self,
        method: Method,
        target: &str,
    ) -> Result<(StatusCode, Bytes), Box<dyn Error + Send + Sync>> {
        let mut request = Request::builder().method(method).uri(format!("{}{target}", self.url));
        request = request.header(header::ACCEPT, "application/json");
        // the password of a Kafka user does not travel in the clear to a service that may not need it
        if let Some((name, password)) =
            self.visit.user.credentials.as_ref().filter(|_| self.url.starts_with("https:"))
        {
            let login = BASE64_STANDARD.encode(format!("{name}:{password}"));
            request = request.header(header::AUTHORIZATION, format!("Basic {login}"));
        }
        let tls = HttpsConnectorBuilder::new().with_tls_config(self.visit.settings().http_tls.clone());
        let client = Client::builder(TokioExecutor::new()).build(tls.https_or_http().enable_http1().build());
        let response = client.request(request.body(Empty::<Bytes>::new())?).await?;
        let status = response.status();
        Ok((status, Limited::new(response.into_body(), REPLY_BYTES_MAX).collect().await?.to_bytes()))
    }
}

fn root_cause(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}

//! The client of an Iceberg REST catalog.

use super::catalog::{Catalog, Loaded, first_properties};
use crate::error::{Failure, Result};
use async_trait::async_trait;
use iceberg::spec::TableMetadataBuildResult;
use klamm_http::{
    Method, StatusCode,
    client::{Client, RequestBuilder, Rules, Url},
};
use serde_json::{Value, json};
use std::{
    hash::{DefaultHasher, Hash, Hasher},
    time::Duration,
};
use tokio::sync::Mutex;

const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Clone)]
pub struct RestSettings {
    pub url: Url,
    pub warehouse: Option<String>,
    pub token: Option<String>,
    /// `id:secret`, for OAuth's client credentials.
    pub credential: Option<String>,
    pub scope: String,
    pub token_url: Option<String>,
}

pub struct Rest {
    settings: RestSettings,
    client: Client,
    token: Mutex<Option<String>>,
    prefix: String,
    namespace: String,
    table: String,
}

struct Answer {
    status: StatusCode,
    body: Value,
}

impl Answer {
    fn failure(&self) -> Failure {
        let message =
            self.body["error"]["message"].as_str().or(self.body["error"].as_str()).unwrap_or_default();
        Failure::Restart(format!("the catalog answers {}: {message}", self.status))
    }

    /// `tolerated` is an answer that the next load explains.
    fn accept(self, tolerated: Option<StatusCode>) -> Result<Value> {
        if self.status.is_success() || Some(self.status) == tolerated {
            Ok(self.body)
        } else {
            Err(self.failure())
        }
    }
}

async fn send(client: &Client, request: RequestBuilder) -> Result<Answer> {
    let reply = client.send(request).await;
    let reply = reply.map_err(|cause| Failure::Restart(format!("the catalog does not answer: {cause}")))?;
    Ok(Answer { status: reply.status, body: serde_json::from_slice(&reply.body).unwrap_or_default() })
}

impl Rest {
    pub async fn connect(settings: &RestSettings, namespace: &str, table: &str) -> Result<Self> {
        let mut rest = Self {
            settings: settings.clone(),
            client: Client::new(Rules { request_max: Some(TIMEOUT), ..Rules::for_cloud(Vec::new()) }),
            token: Mutex::new(settings.token.clone()),
            prefix: String::new(),
            namespace: namespace.to_owned(),
            table: table.to_owned(),
        };
        let mut url = rest.url(&["config"]);
        if let Some(warehouse) = &settings.warehouse {
            url.query_pairs_mut().append_pair("warehouse", warehouse);
        }
        let config = rest.call(Method::GET, url, None).await?.accept(None)?;
        let prefix = config["overrides"]["prefix"].as_str().or(config["defaults"]["prefix"].as_str());
        rest.prefix = prefix.unwrap_or_default().to_owned();
        Ok(rest)
    }

    /// The prefix is already encoded.
    fn url(&self, path: &[&str]) -> Url {
        let mut url = self.settings.url.clone();
        let root = format!("{}/v1/{}", url.path().trim_end_matches('/').trim_end_matches("/v1"), self.prefix);
        url.set_path(root.trim_end_matches('/'));
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.extend(path);
        }
        url
    }

    fn tables_url(&self, table: &[&str]) -> Url {
        self.url(&[&["namespaces", &self.namespace.replace('.', "\u{1f}"), "tables"], table].concat())
    }

    async fn log_in(&self, credential: &str) -> Result<String> {
        let (id, secret) = credential.split_once(':').unwrap_or(("", credential));
        let root = self.settings.url.as_str().trim_end_matches('/').trim_end_matches("/v1");
        let url = self.settings.token_url.clone().unwrap_or_else(|| format!("{root}/v1/oauth/tokens"));
        let form = [
            ("grant_type", "client_credentials"),
            ("client_id", id),
            ("client_secret", secret),
            ("scope", &self.settings.scope),
        ];
        let answer = send(&self.client, self.client.request(Method::POST, &url).form(&form)).await?;
        answer.body["access_token"].as_str().map(str::to_owned).ok_or_else(|| answer.failure())
    }

    async fn call(&self, method: Method, url: Url, body: Option<&Value>) -> Result<Answer> {
        let mut token = self.token.lock().await;
        loop {
            let is_fresh = token.is_none();
            if let (None, Some(credential)) = (&*token, &self.settings.credential) {
                *token = Some(self.log_in(credential).await?);
            }
            let mut request = self.client.request(method.clone(), url.as_str());
            request = token.iter().fold(request, RequestBuilder::bearer_auth);
            let answer = send(&self.client, body.into_iter().fold(request, RequestBuilder::json)).await?;
            let has_expired =
                matches!(answer.status.as_u16(), 401 | 419) && self.settings.credential.is_some();
            if is_fresh || !has_expired {
                return Ok(answer);
            }
            *token = None;
        }
    }
}

#[async_trait]
impl Catalog for Rest {
    async fn load(&self, _: Option<&Loaded>) -> Result<Option<Loaded>> {
        let answer = self.call(Method::GET, self.tables_url(&[&self.table]), None).await?;
        if answer.status == StatusCode::NOT_FOUND {
            return Ok(None);
        }
        let mut body = answer.accept(None)?;
        let location = body["metadata-location"].as_str().unwrap_or_default().to_owned();
        let mut hasher = DefaultHasher::new();
        (&location, body["metadata"]["current-snapshot-id"].as_i64()).hash(&mut hasher);
        Loaded::new((hasher.finish() >> 1) as i64, location, body["metadata"].take()).map(Some)
    }

    async fn create(&self) -> Result<()> {
        let namespace = json!({"namespace": self.namespace.split('.').collect::<Vec<_>>(), "properties": {}});
        // The namespace may exist, or this login may not create one. The next answer says what matters.
        self.call(Method::POST, self.url(&["namespaces"]), Some(&namespace)).await?;
        let mut properties = first_properties();
        properties.insert("format-version".to_owned(), "2".to_owned());
        let table =
            json!({"name": self.table, "schema": crate::rows::first_schema()?, "properties": properties});
        self.call(Method::POST, self.tables_url(&[]), Some(&table))
            .await?
            .accept(Some(StatusCode::CONFLICT))
            .map(drop)
    }

    async fn offer(&self, base: &Loaded, next: TableMetadataBuildResult) -> Result<()> {
        let base = &base.metadata;
        let requirements = json!([
            {"type": "assert-table-uuid", "uuid": base.uuid().to_string()},
            {"type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": base.current_snapshot_id()},
            {"type": "assert-current-schema-id", "current-schema-id": base.current_schema_id()},
            {"type": "assert-last-assigned-field-id", "last-assigned-field-id": base.last_column_id()},
            {"type": "assert-default-spec-id", "default-spec-id": base.default_partition_spec_id()},
        ]);
        let commit = json!({"requirements": requirements, "updates": next.changes});
        let answer = self.call(Method::POST, self.tables_url(&[&self.table]), Some(&commit)).await?;
        answer.accept(Some(StatusCode::CONFLICT)).map(drop)
    }
}

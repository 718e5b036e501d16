//! `klamm.rest.authentication=account` and `token` for the Java worker.
//!
//! Java can ask for a password, but does not know the account of a caller. So it listens on another port, with a
//! password that only this process has. This process takes the worker's address, checks each caller as the native
//! worker does, and passes the request on.

use super::{classes::has_plugin, jars, worker::WorkerFolder};
use crate::{local::ports::free_port, users::random_password};
use anyhow::{Context, ensure};
use http::{StatusCode, header};
use klamm_auth::session::HttpCredentials;
use klamm_http::{
    client::{BaseUrl, Client, Credentials, Rules},
    guard::{TOKEN_NEEDED, check_api, is_from_own_account},
    server::{Body, Handler, Mode, Request, Response, Server, Upload},
};
use klamm_plan::connect::{Settings, properties};
use klamm_world::real::platform::{file_url, with_slashes};
use serde_json::{Value, json};
use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

const AUTHENTICATION: &str = "klamm.rest.authentication";
const ALLOWED_HOSTS: &str = "klamm.allowed.hosts";
const EXTENSIONS: &str = "rest.extension.classes";
const PACKAGE: &str = "org.apache.kafka.connect.rest.basic.auth.extension";
const USER: &str = "klamm";
const BODY_BYTES_MAX: usize = 1 << 20;

/// The headers that concern only one connection, or that this process sets.
static OWN_HEADERS: [header::HeaderName; 5] = [
    header::AUTHORIZATION,
    header::CONNECTION,
    header::CONTENT_LENGTH,
    header::EXPECT,
    header::TRANSFER_ENCODING,
];

pub struct Guard {
    port: u16,
    trusts_own_account: bool,
    token_file: String,
    allowed_hosts: String,
    password: String,
    worker: BaseUrl,
    client: Client,
}

impl Guard {
    /// Changes the settings for Java, if they ask for authentication. `url` is the worker's address.
    pub fn take_over(settings: &mut Settings, url: &str) -> anyhow::Result<Option<Self>> {
        let text = |name: &str| settings.get(name).map(|value| value.trim().to_owned()).unwrap_or_default();
        let mode = text(AUTHENTICATION).to_lowercase();
        if matches!(mode.as_str(), "" | "none") {
            return Ok(None);
        }
        let port = url.strip_prefix("http://localhost:").and_then(|port| port.parse::<u16>().ok());
        let port = port.filter(|_| matches!(mode.as_str(), "account" | "token")).context(
            "with the Java worker, klamm.rest.authentication is account or token, and only on localhost; protect \
             any other with rest.extension.classes",
        )?;

        ensure!(
            jars::installed().is_none()
                || has_plugin(settings, &format!("{PACKAGE}.BasicAuthSecurityRestExtension")),
            "the installed Kafka lacks the jar connect-basic-auth-extension, which protects the REST API; add it to its \
             libs or to CLASSPATH"
        );

        let inner = format!("http://127.0.0.1:{}", free_port()?);
        let password = random_password();
        let login = Credentials::Basic(format!("{USER}:{password}"));
        let guard = Self {
            port,
            trusts_own_account: mode == "account",
            token_file: text("klamm.rest.token.file"),
            allowed_hosts: text(ALLOWED_HOSTS),
            password,
            worker: BaseUrl::parse(&inner)?.or_credentials(Some(&login)),
            client: Client::new(Rules::default()),
        };

        let extensions = format!("{PACKAGE}.BasicAuthSecurityRestExtension,{}", text(EXTENSIONS));
        settings.insert(EXTENSIONS.to_owned(), extensions.trim_end_matches(',').to_owned());
        settings.insert("listeners".to_owned(), inner);
        settings.entry("rest.advertised.port".to_owned()).or_insert_with(|| port.to_string());
        Ok(Some(guard))
    }

    /// Returns the option that gives Java the password. It adds to a JAAS file that the user names in `KAFKA_OPTS`.
    pub fn java_option(&self, folder: &WorkerFolder) -> anyhow::Result<String> {
        let users = with_slashes(&folder.write("users.properties", &format!("{USER}={}\n", self.password))?);
        let login =
            format!("KafkaConnect {{ {PACKAGE}.PropertyFileLoginModule required file={}; }};", json!(users));
        let login = file_url(&folder.write("jaas.conf", &login)?);

        let security = properties(&[("login.config.url.1".to_owned(), login)].into());
        Ok(format!("-Djava.security.properties={}", folder.write("java.security", &security)?.display()))
    }

    /// Serves until the process ends.
    pub fn start(self) -> anyhow::Result<()> {
        let world = klamm_world::real::world();
        let listener = crate::local::listen((Ipv4Addr::LOCALHOST, self.port).into());
        let mut listener = listener.with_context(|| format!("cannot listen on port {}", self.port))?;

        let guard = Arc::new(self);
        let handler: Handler = Arc::new(move |request| Box::pin(Arc::clone(&guard).answer(request)));
        tokio::spawn(async move {
            Server::new(world, "REST").serve(listener.as_mut(), Mode::KeepAlive, handler).await
        });
        Ok(())
    }

    async fn answer(self: Arc<Self>, request: Request) -> Response {
        let (head, body) = request.into_parts();
        if let Err(cause) = check_api(&head.method, &head.headers, ALLOWED_HOSTS, Some(&self.allowed_hosts)) {
            return refusal(StatusCode::FORBIDDEN, &cause.to_string());
        }

        let is_public = head.method == http::Method::GET && matches!(head.uri.path(), "/" | "/health");
        let peer = head.extensions.get::<SocketAddr>().copied();
        let may_pass = is_public
            || self.has_token(&head.headers)
            || (self.trusts_own_account && is_from_own_account(&head.headers, peer, self.port).await);
        if !may_pass {
            let mut response = refusal(StatusCode::UNAUTHORIZED, TOKEN_NEEDED);
            let challenge = header::HeaderValue::from_static("Basic realm=\"Klamm\"");
            response.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
            return response;
        }

        let answer = self.pass_on(head, body).await;
        answer.unwrap_or_else(|error| {
            refusal(StatusCode::SERVICE_UNAVAILABLE, &format!("The Java worker: {error}"))
        })
    }

    fn has_token(&self, headers: &header::HeaderMap) -> bool {
        let sent =
            headers.get(header::AUTHORIZATION).and_then(|value| HttpCredentials::parse(value.as_bytes()));
        let Some(HttpCredentials::Bearer(sent) | HttpCredentials::Basic { password: sent, .. }) = sent else {
            return false;
        };

        let token = std::fs::read_to_string(&self.token_file).unwrap_or_default();
        !token.trim().is_empty() && sent.matches(token.trim().as_bytes())
    }

    async fn pass_on(&self, mut head: http::request::Parts, body: Upload) -> anyhow::Result<Response> {
        let is_about = head.uri.path() == "/";
        let body = body.read(BODY_BYTES_MAX).await?;
        OWN_HEADERS.iter().for_each(|name| drop(head.headers.remove(name)));

        let target = head.uri.path_and_query().map_or("/", |target| target.as_str());
        let request = self.client.request_to(head.method.clone(), &self.worker, target)?;
        let answer = self.client.start(request.headers(head.headers.clone()).body(body)).await?;
        let (status, mut headers) = (answer.status(), answer.headers().clone());
        OWN_HEADERS.iter().for_each(|name| drop(headers.remove(name)));

        let mut body = Vec::from(answer.bytes().await?);
        if is_about && let Ok(Value::Object(mut about)) = serde_json::from_slice(&body) {
            about.insert("is_guarded".to_owned(), true.into());
            body = serde_json::to_vec(&about)?;
        }

        let mut response = Response::new(Body::from(body));
        *response.status_mut() = status;
        *response.headers_mut() = headers;
        Ok(response)
    }
}

fn refusal(status: StatusCode, message: &str) -> Response {
    let body = json!({"error_code": status.as_u16(), "message": message});
    let mut response = Response::new(Body::from(body.to_string()));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static("application/json"));
    response
}

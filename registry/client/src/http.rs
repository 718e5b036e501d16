//! Requests over HTTP, to one of several servers of a registry. Redirects are not followed and no proxy is used, so
//! credentials reach only the given addresses.
//!
//! 1. A GET goes to the server that has answered last.
//! 2. If that server fails, or is silent for [`HEAD_START`], the next one is asked too. The first answer counts. No
//!    request is given up before its time limit, so servers that are all slow still answer.
//! 3. Any other request reaches one server at most: a stalled server could carry out its copy much later, and undo a
//!    newer change. So a GET first finds a server that answers now.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use klamm_client::Login;
use klamm_http::Method;
use klamm_http::client::{BaseUrl, Client, Credentials, RequestBuilder, Response, Rules};
use klamm_http::header::{ACCEPT, CONTENT_TYPE};
use klamm_world::World;

use crate::{Call, Error, Reply, Transport};

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
const REPLY_BYTES_MAX: usize = 1 << 30;

/// Enough for TCP, TLS and a request on a link of 100 ms.
const HEAD_START: Duration = Duration::from_millis(500);

/// A short answer that needs the state of the registry. A refusal also shows that the server works.
const PROBE: &str = "/config";

/// The statuses of a server that has lost its brokers, and of a gateway that has lost its server.
const UNAVAILABLE: [u16; 4] = [500, 502, 503, 504];

pub struct Http {
    client: Client,
    rules: Rules,
    servers: Vec<BaseUrl>,
    /// The index of the server that has answered last.
    preferred: Arc<AtomicUsize>,
    /// It supplies a bearer token before each call.
    login: Option<(World, Login)>,
    token: Option<String>,
}

/// The indexes of the servers that have failed during one call, each with its cause.
type Failures = Vec<(usize, klamm_http::Error)>;

impl Http {
    /// `urls` are separated by commas. A user and password in a URL replace `credentials`. `idle_max` is the time for
    /// which a server may send nothing.
    pub fn new(
        urls: &str,
        tls: rustls::ClientConfig,
        credentials: Option<&Credentials>,
        idle_max: Duration,
    ) -> Result<Http, Error> {
        let urls = urls.split(',').filter(|url| !url.trim().is_empty());
        let servers: Option<Vec<_>> =
            urls.map(|url| Some(BaseUrl::parse(url).ok()?.or_credentials(credentials))).collect();
        let Some(servers) = servers.filter(|servers| !servers.is_empty()) else {
            return Err(Error::Unusable("a registry's URL is like http://host:8081".into()));
        };

        let rules = Rules {
            tls: Some(tls),
            idle_max: Some(idle_max),
            answer_bytes_max: Some(REPLY_BYTES_MAX),
            ..Rules::default()
        };
        Ok(Http {
            client: Client::new(rules.clone()),
            rules,
            servers,
            preferred: Arc::default(),
            login: None,
            token: None,
        })
    }

    /// Sends the OAuth token of `login`, if it has one, to the servers that have no other credentials.
    #[must_use]
    pub fn with_token_of(self, world: &World, login: Option<Login>) -> Http {
        let is_needed = self.servers.iter().any(|server| !server.has_credentials());
        Http { login: login.filter(|_| is_needed).map(|login| (world.clone(), login)), ..self }
    }

    pub fn has_tls(&self) -> bool {
        self.servers.iter().all(BaseUrl::has_tls)
    }

    /// Adds credentials to a client that has none. The new client has its own connections, but both know which server
    /// has answered last.
    pub fn for_user(&self, credentials: Option<&Credentials>) -> Http {
        Http {
            client: Client::new(self.rules.clone()),
            rules: self.rules.clone(),
            servers: self.servers.iter().map(|server| server.clone().or_credentials(credentials)).collect(),
            preferred: Arc::clone(&self.preferred),
            login: None,
            token: None,
        }
    }

    fn call<'a>(&'a mut self, method: &'a str, target: &'a str, body: Vec<u8>) -> Call<'a, Reply> {
        Box::pin(async move {
            if let Some((world, login)) = &self.login {
                self.token = login.bearer_token(world).await?;
            }

            let method =
                method.parse().map_err(|_| Error::Unusable(format!("{method} is no method of HTTP")))?;
            if method == Method::GET {
                Ok(self.get(target, &mut Failures::new()).await?.1)
            } else {
                self.change(method, target, body).await
            }
        })
    }

    /// Also returns the index of the server that has answered.
    async fn get(&self, target: &str, failures: &mut Failures) -> Result<(usize, Reply), Error> {
        loop {
            let (server, response) = self.race(target, failures).await?;
            match self.client.read(response).await {
                Ok(reply) => {
                    self.preferred.store(server, Ordering::Relaxed);
                    return Ok((server, Reply { status: reply.status.as_u16(), body: reply.body.into() }));
                }
                Err(cause) => failures.push((server, cause)),
            }
        }
    }

    /// Asks the servers that have not failed. The race ends with the headers, so a large answer is loaded only once.
    async fn race(&self, target: &str, failures: &mut Failures) -> Result<(usize, Response), Error> {
        let first = self.preferred.load(Ordering::Relaxed);
        let mut order: Vec<usize> = (first..self.servers.len()).chain(0..first).collect();
        order.retain(|server| failures.iter().all(|(failed, _)| failed != server));

        let mut waiting = order.into_iter();
        let mut running = FuturesUnordered::new();
        let mut unavailable = None;
        loop {
            if let Some(server) = waiting.next() {
                let request = self.request(server, Method::GET, target)?;
                running.push(self.client.start(request).map(move |result| (server, result)));
            }

            let Ok(ended) = tokio::time::timeout(HEAD_START, running.next()).await else { continue };
            match ended {
                Some((server, Ok(response))) if UNAVAILABLE.contains(&response.status().as_u16()) => {
                    unavailable = Some((server, response));
                }
                Some((server, Ok(response))) => return Ok((server, response)),
                Some((server, Err(cause))) => failures.push((server, cause)),
                None => return unavailable.ok_or_else(|| self.unreachable(failures)),
            }
        }
    }

    async fn change(&self, method: Method, target: &str, body: Vec<u8>) -> Result<Reply, Error> {
        let mut failures = Failures::new();
        while failures.len() < self.servers.len() {
            let server = if self.servers.len() == 1 { 0 } else { self.get(PROBE, &mut failures).await?.0 };

            let request = self.request(server, method.clone(), target)?.body(body.clone());
            match self.client.send(request).await {
                Ok(reply) => return Ok(Reply { status: reply.status.as_u16(), body: reply.body.into() }),
                Err(cause @ klamm_http::Error::Connect(_)) => failures.push((server, cause)),
                Err(cause) => {
                    // The caller's next attempt begins elsewhere, even if this server still answers a GET.
                    self.preferred.store((server + 1) % self.servers.len(), Ordering::Relaxed);
                    failures.push((server, cause));
                    break;
                }
            }
        }
        Err(self.unreachable(&failures))
    }

    fn request(&self, server: usize, method: Method, target: &str) -> Result<RequestBuilder, Error> {
        let token = self.token.clone().map(Credentials::Bearer);
        let server = self.servers[server].clone().or_credentials(token.as_ref());

        // No repetition helps, so this is reported like a registry's own refusal of the subject.
        let request = self.client.request_to(method, &server, target);
        let request = request.map_err(|error| Error::Refused { status: 400, message: error.to_string() })?;
        Ok(request.header(CONTENT_TYPE, MEDIA_TYPE).header(ACCEPT, format!("{MEDIA_TYPE}, application/json")))
    }

    fn unreachable(&self, failures: &Failures) -> Error {
        let causes = failures.iter().map(|(server, cause)| {
            format!("no answer from the registry at {}: {cause}", self.servers[*server])
        });
        Error::Unusable(causes.collect::<Vec<_>>().join("; "))
    }
}

impl Transport for Http {
    async fn send(&mut self, method: &str, target: &str, body: Vec<u8>) -> Result<Reply, Error> {
        self.call(method, target, body).await
    }
}

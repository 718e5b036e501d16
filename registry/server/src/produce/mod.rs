//! The produce routes of Confluent's REST Proxy and Strimzi's bridge (`docs/guides/http-produce.md`).
//!
//! 1. All that needs no body is checked first, so a caller without rights or over its quota takes no memory.
//! 2. `batches.rs` turns the body into batches.
//! 3. The broker delivers them as Produce requests of the caller, and `answer.rs` reports the offsets.

mod answer;
mod batches;
mod host;

pub use host::{BatchOutcome, Caller, ProduceHost, Round, Target, Undelivered};

use crate::{
    Registry,
    http::{Frontend, respond},
};
use answer::{FORBIDDEN, Refusal, UNAUTHENTICATED};
use batches::{Batches, Context, Format};
use klamm_client::RegistryReply;
use klamm_http::{
    Method,
    guard::{self, Purpose, Sender},
    header::{ALLOW, CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderValue, RETRY_AFTER},
    server::{Response, Upload, UploadError},
};
use klamm_security::Principal;
use klamm_settings::keys;
use klamm_types::Bytes;
use std::{sync::Arc, time::Duration};

pub(crate) const BODY_BYTES_MAX: usize = 4 << 20;

/// A larger body is parsed on another thread.
const INLINE_BYTES_MAX: usize = 64 << 10;

const UPLOAD_MAX: Duration = Duration::from_secs(10);

/// The time for the body of a refused request. A client that is still sending may miss the response.
const DISCARD_MAX: Duration = Duration::from_secs(1);

/// A request waits for a pause of this length, and is refused in a longer one.
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// With the last attempt, this is below the 30 seconds for which many clients and proxies wait.
const DELIVERY_MAX: Duration = Duration::from_secs(25);

const RESPONSE_TYPE: &str = "application/vnd.kafka.v2+json";

/// Version 1 has the same requests, and Confluent's client for Node.js still sends it.
const FORMATS: [(&str, Format); 5] = [
    ("application/vnd.kafka.json.v2+json", Format::Json),
    ("application/vnd.kafka.binary.v2+json", Format::Binary),
    ("application/vnd.kafka.json.v1+json", Format::Json),
    ("application/vnd.kafka.binary.v1+json", Format::Binary),
    ("application/vnd.kafka.v1+json", Format::Binary),
];

pub struct ProduceAccess {
    pub host: Arc<dyn ProduceHost>,
    /// The reason why a caller without credentials might get more here than on the Kafka listeners.
    pub anonymous_refusal: Option<String>,
}

pub(crate) struct Head<'a> {
    pub method: &'a Method,
    pub path: &'a str,
    pub query: &'a str,
    pub headers: &'a HeaderMap,
}

/// One request to a produce route.
pub(crate) struct Exchange<'a> {
    pub registry: &'a Registry,
    pub frontend: &'a Frontend,
    pub head: Head<'a>,
    /// `None` without valid credentials.
    pub caller: Option<Caller>,
}

struct Admitted<'a> {
    host: &'a dyn ProduceHost,
    caller: &'a Caller,
    context: Context,
}

pub(crate) fn is_route(path: &str) -> bool {
    matches!(path.split('/').find(|segment| !segment.is_empty()), Some("topics" | "consumers"))
}

impl Exchange<'_> {
    pub async fn answer(&self, body: Upload) -> Response {
        let reply = match self.admit().await {
            Ok(admitted) => self.produce(admitted, body).await.unwrap_or_else(Refusal::into_reply),
            Err(refusal) => {
                let deadline = self.registry.now().plus(DISCARD_MAX);
                let _ = self.registry.state.world.deadline(deadline, body.discard()).await;
                refusal.into_reply()
            }
        };

        let status = reply.status;
        let mut response = respond(reply, RESPONSE_TYPE);
        let header = match (status, &self.frontend.produce, &self.caller) {
            (405, ..) => Some((ALLOW, HeaderValue::from_static("POST"))),
            (429, Some(access), Some(caller)) => {
                let pause = access.host.paused_until(caller).since(self.registry.now());
                Some((RETRY_AFTER, HeaderValue::from(pause.as_secs() + 1)))
            }
            _ => None,
        };
        response.headers_mut().extend(header);
        response
    }

    async fn admit(&self) -> Result<Admitted<'_>, Refusal> {
        let (topic, partition) = self.head.route()?;
        let access = self.frontend.produce.as_ref().ok_or_else(|| {
            let text =
                "Produce over HTTP is off. Set klamm.http.produce.enable=true, or spec.registry.produce.";
            Refusal::new(404, text)
        })?;
        let caller = self.caller.as_ref().ok_or_else(|| {
            let text = "Unauthorized: send the name and password of a user of the cluster, or a token.";
            Refusal::new(UNAUTHENTICATED, text)
        })?;
        if let Err(reason) = self.check_sender(access, caller) {
            self.registry.attempt(&caller.client, "POST", self.head.path).finish_with_status(403);
            return Err(Refusal::new(FORBIDDEN, reason));
        }

        let format = self.head.format()?;
        let length = self.head.headers.get(CONTENT_LENGTH).and_then(|text| text.to_str().ok());
        if length.and_then(|text| text.parse::<u64>().ok()).is_some_and(|bytes| bytes > BODY_BYTES_MAX as u64)
        {
            return Err(Refusal::new(413, UploadError::TooLarge(BODY_BYTES_MAX).to_string()));
        }

        let host = &*access.host;
        self.wait_for_quota(host, caller).await?;
        let target = host.find_topic(caller, topic).await.map_err(Refusal::of_topic)?;
        let now = self.registry.state.world.clock.now().wall;
        Ok(Admitted { host, caller, context: Context { format, target, partition, now } })
    }

    /// Browsers send `Origin` with each POST. Without a list of hosts, only they are limited to private names, which
    /// prevents DNS rebinding and keeps the other clients of a load balancer.
    fn check_sender(&self, access: &ProduceAccess, caller: &Caller) -> Result<(), String> {
        let sender = Sender::of(self.head.headers);
        let is_browser = sender.origin.is_some() || sender.site.is_some();
        if is_browser {
            guard::check(sender, Purpose::Act, &["*".to_owned()])
                .map_err(|_| guard::Refusal::Site.to_string())?;
        }

        let allowed = self.frontend.allowed_hosts.as_deref().or(is_browser.then_some(""));
        guard::check_api(
            self.head.method,
            self.head.headers,
            keys::KLAMM_REGISTRY_ALLOWED_HOSTS.name,
            allowed,
        )
        .map_err(|refusal| refusal.to_string())?;

        match &access.anonymous_refusal {
            Some(reason) if caller.client.principal == Principal::anonymous() => Err(reason.clone()),
            _ => Ok(()),
        }
    }

    /// A Kafka listener stops reading the connection. The pause here holds for all connections of the user.
    async fn wait_for_quota(&self, host: &dyn ProduceHost, caller: &Caller) -> Result<(), Refusal> {
        let (end, now) = (host.paused_until(caller), self.registry.now());
        if end > now.plus(PAUSE_MAX) {
            return Err(Refusal::new(
                429,
                "The user has exceeded a quota, and nothing was written. Try again later.",
            ));
        }
        if end > now {
            self.registry.state.world.clock.sleep_until(end).await;
        }
        Ok(())
    }

    async fn produce(&self, admitted: Admitted<'_>, body: Upload) -> Result<RegistryReply, Refusal> {
        let Admitted { host, caller, context } = admitted;
        let Batches { rounds, places, .. } = self.parse(self.read(body).await?, context).await?;

        let deadline = self.registry.now().plus(DELIVERY_MAX);
        let mut outcomes = Vec::with_capacity(rounds.len());
        for round in rounds {
            outcomes.push(host.deliver(caller, context.target.id, round, deadline).await);
        }

        // The bridge answers such a request without offsets.
        let reply = answer::report(&places, &outcomes);
        let is_async = self.head.query.split('&').any(|pair| pair.eq_ignore_ascii_case("async=true"));
        Ok(if is_async && reply.status == 200 {
            RegistryReply { status: 204, body: Bytes::new() }
        } else {
            reply
        })
    }

    async fn read(&self, body: Upload) -> Result<Bytes, Refusal> {
        let deadline = self.registry.now().plus(UPLOAD_MAX);
        match self.registry.state.world.deadline(deadline, body.read(BODY_BYTES_MAX)).await {
            Ok(Ok(body)) => Ok(body),
            Ok(Err(error @ UploadError::TooLarge(_))) => Err(Refusal::new(413, error.to_string())),
            Ok(Err(error @ UploadError::Incomplete)) => Err(Refusal::new(400, error.to_string())),
            Err(_) => Err(Refusal::new(408, format!("The body has not arrived within {UPLOAD_MAX:?}."))),
        }
    }

    /// Parsed JSON can be 45 times as large as its text, so the bodies that are parsed at a time share one limit.
    async fn parse(&self, body: Bytes, context: Context) -> Result<Batches, Refusal> {
        if body.len() <= INLINE_BYTES_MAX {
            return Batches::parse(&body, &context);
        }

        let place = Arc::clone(&self.registry.state.parsed_bytes).acquire_many_owned(body.len() as u32).await;
        let work = move || {
            let _place = place; // the work goes on if the client leaves
            Batches::parse(&body, &context)
        };
        self.registry.state.world.blocking(work).await
    }
}

impl<'a> Head<'a> {
    /// Returns the topic, and the partition if the path has one.
    fn route(&self) -> Result<(&'a str, Option<i32>), Refusal> {
        const ROUTES: &str = "Klamm has only POST /topics/TOPIC and POST /topics/TOPIC/partitions/PARTITION.";

        let segments = Vec::from_iter(self.path.split('/').filter(|segment| !segment.is_empty()).take(5));
        match segments[..] {
            ["consumers", ..] => {
                Err(Refusal::new(501, "Klamm has no HTTP consumers. Consume with a Kafka client."))
            }
            [_, _] | [_, _, "partitions", _] if self.method != Method::POST => Err(Refusal::new(405, ROUTES)),
            [_, topic] => Ok((topic, None)),
            [_, topic, "partitions", partition] => match partition.parse() {
                Ok(partition) => Ok((topic, Some(partition))),
                Err(_) => Err(Refusal::new(422, "The partition in the path is no number.")),
            },
            _ => Err(Refusal::new(404, ROUTES)),
        }
    }

    fn format(&self) -> Result<Format, Refusal> {
        let kind = self.headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
        let kind = kind.split(';').next().unwrap_or_default().trim();

        let known = FORMATS.iter().find(|(name, _)| name.eq_ignore_ascii_case(kind));
        known.map(|(_, format)| *format).ok_or_else(|| {
            let [(json, _), (binary, _), ..] = FORMATS;
            Refusal::new(415, format!("The Content-Type must be {json}, or {binary} for Base64."))
        })
    }
}

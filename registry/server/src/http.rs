//! The HTTP listener. It has the certificate, the logins and the limits of one of the broker's Kafka listeners.

use crate::{Registry, login::ConnectionLogin, refuse};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::{
    StatusCode,
    body::Body,
    header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS},
};
use klamm_auth::{session::ListenerAuthentication, tls::Members};
use klamm_client::RegistryReply;
use klamm_http::{
    guard::check_api,
    server::{Capacity, Handler, Mode, Place, Request, Response, Server, Session},
};
use klamm_net::{Duplex, ListenerContext, Peer, tls::ClientNames};
use klamm_registry_core::Code;
use klamm_settings::keys;
use klamm_types::{Mono, Str};
use klamm_world::{BoxFuture, Connection, Listener};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// A schema of the largest size fits, with the escapes of JSON and with metadata.
const BODY_BYTES_MAX: usize = 4 << 20;

/// The request line and the headers, which may have a token.
const HEAD_BYTES_MAX: usize = 64 << 10;

const HANDSHAKE_MAX: Duration = Duration::from_secs(10);
const BODY_MAX: Duration = Duration::from_secs(60);

/// A connection has at least this time after the start of a request, whatever `connections.max.idle.ms` is.
const ANSWER_MAX: Duration = Duration::from_secs(120);

/// The most connections that have not sent a request with valid credentials yet.
const LOGINS_MAX: usize = 512;

const JSON: &str = "application/vnd.schemaregistry.v1+json";

/// The Kafka listener whose security and limits the registry uses.
pub struct Frontend {
    pub context: Arc<ListenerContext>,
    pub authentication: ListenerAuthentication,
    /// Set if only these may use that listener.
    pub members: Option<Members>,
    pub allowed_hosts: Option<Str>,
}

struct HttpConnection {
    registry: Registry,
    frontend: Arc<Frontend>,
    login: ConnectionLogin,
    /// The connection is closed at this time, and gives up its place among the logins with its first valid request.
    lease: Mutex<(Mono, Option<Place>)>,
}

impl Registry {
    /// Serves until the Kafka listener shuts down.
    pub async fn listen(self, mut listener: Box<dyn Listener>, frontend: Frontend) {
        let frontend = Arc::new(frontend);
        let server = Server {
            capacity: Capacity::QueueAbove(LOGINS_MAX),
            shutdown: frontend.context.shutdown.clone(),
            ..Server::new(self.state.world.clone(), "registry")
        };
        let open = move |connection, place| self.clone().admit(Arc::clone(&frontend), connection, place);
        server.accept(&mut *listener, Box::new(open)).await;
    }

    fn admit(self, frontend: Arc<Frontend>, connection: Connection, place: Place) -> BoxFuture<'static, ()> {
        // The limits are asked before the task starts, so that they count connections in the order of their arrival.
        let peer = connection.peer;
        let permit = frontend.context.limits.connections.acquire(peer.ip());

        Box::pin(async move {
            if let Err(error) = &permit {
                tracing::warn!(%peer, %error, "a connection to the registry is refused");
            } else if let Err(reason) = self.serve_connection(frontend, connection, place).await {
                tracing::debug!(%peer, reason, "a connection to the registry has ended");
            }
            drop(permit);
        })
    }

    async fn serve_connection(
        self,
        frontend: Arc<Frontend>,
        connection: Connection,
        place: Place,
    ) -> Result<(), String> {
        let (world, context, address) =
            (self.state.world.clone(), Arc::clone(&frontend.context), connection.peer);
        let (connection, ClientNames { identity, subject }) = match &context.tls {
            None => (connection, ClientNames::default()),
            Some(tls) => {
                let accepted = world.deadline(self.now().plus(HANDSHAKE_MAX), tls.accept(connection)).await;
                accepted.map_err(|_| "the TLS handshake has timed out")?.map_err(|error| error.to_string())?
            }
        };
        if frontend.members.as_ref().is_some_and(|members| !members.contains(identity.as_ref())) {
            return Err("its listener admits only members of the cluster".to_owned());
        }
        let peer =
            Peer { address, listener: context.name.clone(), protocol: context.protocol, identity, subject };
        let session = frontend.authentication.session(&peer, frontend.members.is_some());
        let login =
            ConnectionLogin::new(address.ip(), session.map_err(|error| error.to_string())?.client().clone());
        let lease = Mutex::new((self.now().plus(context.limits.login.time_max), Some(place)));
        let shared = Arc::new(HttpConnection { registry: self, frontend, login, lease });

        let mode = Mode::Supervised { head_bytes_max: HEAD_BYTES_MAX };
        let mut serving =
            Session::new(Box::new(Duplex::from(connection)), mode, Arc::clone(&shared).into_handler());
        let expired = async {
            loop {
                let end = shared.lease.lock().0;
                if shared.registry.now() >= end {
                    break;
                }
                world.clock.sleep_until(end).await;
            }
        };
        tokio::select! {
            biased;
            ended = &mut serving => return ended.map_err(|error| error.to_string()),
            () = expired => return Ok(()),
            () = context.shutdown.wait() => serving.finish(),
        }
        let _ = world.deadline(shared.registry.now().plus(HANDSHAKE_MAX), serving).await;
        Ok(())
    }
}

impl HttpConnection {
    fn into_handler(self: Arc<Self>) -> Handler {
        Arc::new(move |request| {
            let connection = Arc::clone(&self);
            Box::pin(async move { respond(connection.answer(request).await) })
        })
    }

    async fn answer(&self, request: Request) -> RegistryReply {
        let (head, body) = request.into_parts();
        let (registry, limits) = (&self.registry, &self.frontend.context.limits);
        let header = head.headers.get(AUTHORIZATION).map(HeaderValue::as_bytes);
        let Some(client) = self.login.client(registry, &self.frontend.authentication, header).await else {
            // A connection that is closed with an unread body may be reset before the client has the response.
            let mut body = Limited::new(body, BODY_BYTES_MAX);
            while let Some(Ok(_)) = body.frame().await {}
            let text = "Unauthorized: send the name and password of a user of the cluster, or a token.";
            return refuse(Code::Unauthenticated, text);
        };
        *self.lease.lock() = (registry.now().plus(limits.idle_max.max(ANSWER_MAX)), None);
        let target = head.uri.path_and_query().map_or("/", |target| target.as_str());
        let attempt = registry.attempt(&client, head.method.as_str(), target);
        let allowed = self.frontend.allowed_hosts.as_deref();
        if let Err(refusal) =
            check_api(&head.method, &head.headers, keys::KLAMM_REGISTRY_ALLOWED_HOSTS.name, allowed)
        {
            attempt.finish_with_status(Code::Forbidden.status());
            return refuse(Code::Forbidden, refusal.to_string());
        }
        if body.is_end_stream() {
            return registry.serve(Some(client), attempt, head.method.as_str(), target, &[]).await;
        }
        let too_large =
            || refuse(Code::RequestTooLarge, format!("A request may have at most {BODY_BYTES_MAX} bytes."));
        let size = body.size_hint().exact().map_or(BODY_BYTES_MAX, |size| size as usize);
        if size > BODY_BYTES_MAX {
            return too_large();
        }
        let _memory = registry.state.bodies.reserve(size).await;
        let reading = Limited::new(body, BODY_BYTES_MAX).collect();
        let body = match registry.state.world.deadline(registry.now().plus(BODY_MAX), reading).await {
            Ok(Ok(body)) => body.to_bytes(),
            Ok(Err(error)) if error.is::<LengthLimitError>() => return too_large(),
            Ok(Err(_)) | Err(_) => {
                return refuse(Code::RequestTimeout, "The body of the request is incomplete.");
            }
        };
        registry.serve(Some(client), attempt, head.method.as_str(), target, &body).await
    }
}

fn respond(reply: RegistryReply) -> Response {
    let mut response = Response::new(reply.body.into());
    *response.status_mut() = StatusCode::from_u16(reply.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(JSON));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    if reply.status == Code::Unauthenticated.status() {
        headers
            .insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"Klamm\", charset=\"UTF-8\""));
    }
    response
}

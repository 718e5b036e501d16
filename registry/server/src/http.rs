//! The HTTP listener. It has the certificate and the logins of one of the broker's Kafka listeners.

use crate::{
    Registry,
    login::ConnectionLogin,
    produce::{self, Caller, Exchange, Head, ProduceAccess},
    refuse,
};
use klamm_auth::{session::ListenerAuthentication, tls::Members};
use klamm_client::RegistryReply;
use klamm_http::{
    StatusCode,
    guard::check_api,
    header::{
        AUTHORIZATION, CONNECTION, CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS,
    },
    server::{Handler, Mode, Place, Request, Response, Server, UploadError},
};
use klamm_net::{Duplex, ListenerContext, Peer, tls::ClientNames};
use klamm_registry_core::Code;
use klamm_settings::keys;
use klamm_types::Str;
use klamm_world::{BoxFuture, Connection, Listener};
use std::sync::Arc;

/// A schema of the largest size fits, with the escapes of JSON and with metadata.
const BODY_BYTES_MAX: usize = 4 << 20;

const JSON: &str = "application/vnd.schemaregistry.v1+json";

/// The Kafka listener whose security the registry uses.
pub struct Frontend {
    pub context: Arc<ListenerContext>,
    pub authentication: ListenerAuthentication,
    /// Set if only these may use that listener.
    pub members: Option<Members>,
    pub allowed_hosts: Option<Str>,
    /// `None` without `klamm.http.produce.enable`.
    pub produce: Option<ProduceAccess>,
}

struct HttpConnection {
    registry: Registry,
    frontend: Arc<Frontend>,
    login: ConnectionLogin,
}

impl Registry {
    /// Serves until the Kafka listener shuts down.
    pub async fn listen(self, mut listener: Box<dyn Listener>, frontend: Frontend) {
        let frontend = Arc::new(frontend);
        let server = Server {
            shutdown: frontend.context.shutdown.clone(),
            ..Server::new(self.state.world.clone(), "registry")
        };
        let open = move |connection, place| self.clone().admit(Arc::clone(&frontend), connection, place);
        server.accept(&mut *listener, Box::new(open)).await;
    }

    fn admit(self, frontend: Arc<Frontend>, connection: Connection, place: Place) -> BoxFuture<'static, ()> {
        let peer = connection.peer;
        let open = self.state.drain.note_connection(self.now());
        Box::pin(async move {
            let _open = open;
            if let Err(reason) = self.serve_connection(frontend, connection, place).await {
                tracing::debug!(%peer, reason, "a connection to the registry has ended");
            }
        })
    }

    async fn serve_connection(
        self,
        frontend: Arc<Frontend>,
        connection: Connection,
        place: Place,
    ) -> Result<(), String> {
        let (context, address) = (Arc::clone(&frontend.context), connection.peer);
        let (connection, ClientNames { identity, subject, start_seconds }) = match &context.tls {
            None => (connection, ClientNames::default()),
            Some(tls) => tls.accept(connection).await.map_err(|error| error.to_string())?,
        };
        if frontend.members.as_ref().is_some_and(|members| !members.contains(identity.as_ref())) {
            return Err("its listener admits only members of the cluster".to_owned());
        }
        let peer = Peer {
            address,
            listener: context.name.clone(),
            protocol: context.protocol,
            identity,
            subject,
            certificate_start_seconds: start_seconds,
        };
        let session = frontend.authentication.session(&peer, frontend.members.is_some());
        let login = ConnectionLogin::new(peer, session.map_err(|error| error.to_string())?.client().clone());
        let handler = Arc::new(HttpConnection { registry: self, frontend, login }).into_handler();

        let serving = place.serve(Box::new(Duplex::from(connection)), Mode::HalfClose, handler);
        serving.await.map_err(|error| error.to_string())
    }
}

impl HttpConnection {
    fn into_handler(self: Arc<Self>) -> Handler {
        Arc::new(move |request| {
            let connection = Arc::clone(&self);
            Box::pin(async move {
                let mut response = if produce::is_route(request.uri().path()) {
                    Box::pin(connection.produce(request)).await
                } else {
                    respond(connection.answer(request).await, JSON)
                };
                if connection.registry.state.drain.has_begun() {
                    response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
                }
                response
            })
        })
    }

    async fn produce(&self, request: Request) -> Response {
        let (head, body) = request.into_parts();
        let header = head.headers.get(AUTHORIZATION).map(HeaderValue::as_bytes);
        let client = self.login.client(&self.registry, &self.frontend.authentication, header).await;
        let caller = client.map(|client| Caller { peer: Arc::clone(&self.login.peer), client });

        let (path, query) = (head.uri.path(), head.uri.query().unwrap_or_default());
        let head = Head { method: &head.method, path, query, headers: &head.headers };
        Exchange { registry: &self.registry, frontend: &self.frontend, head, caller }.answer(body).await
    }

    async fn answer(&self, request: Request) -> RegistryReply {
        let (head, body) = request.into_parts();
        let registry = &self.registry;
        let header = head.headers.get(AUTHORIZATION).map(HeaderValue::as_bytes);
        let Some(client) = self.login.client(registry, &self.frontend.authentication, header).await else {
            body.discard().await;
            let text = "Unauthorized: send the name and password of a user of the cluster, or a token.";
            return refuse(Code::Unauthenticated, text);
        };
        let target = head.uri.path_and_query().map_or("/", |target| target.as_str());
        let attempt = registry.attempt(&client, head.method.as_str(), target);
        let allowed = self.frontend.allowed_hosts.as_deref();
        if let Err(refusal) =
            check_api(&head.method, &head.headers, keys::KLAMM_REGISTRY_ALLOWED_HOSTS.name, allowed)
        {
            attempt.finish_with_status(Code::Forbidden.status());
            return refuse(Code::Forbidden, refusal.to_string());
        }
        let body = match body.read(BODY_BYTES_MAX).await {
            Ok(body) => body,
            Err(error @ UploadError::TooLarge(_)) => return refuse(Code::RequestTooLarge, error.to_string()),
            Err(error @ UploadError::Incomplete) => return refuse(Code::RequestTimeout, error.to_string()),
        };
        registry.serve(Some(client), attempt, head.method.as_str(), target, &body).await
    }
}

pub(crate) fn respond(reply: RegistryReply, content_type: &'static str) -> Response {
    let mut response = Response::new(reply.body.into());
    *response.status_mut() = StatusCode::from_u16(reply.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    if reply.status == Code::Unauthenticated.status() {
        headers
            .insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"Klamm\", charset=\"UTF-8\""));
    }
    response
}

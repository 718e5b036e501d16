//! The two calls of the Storage Write API.

use crate::messages::{
    AppendRowsRequest, AppendRowsResponse, COMMITTED, CreateWriteStreamRequest, WriteStream,
};
use futures::channel::mpsc::{UnboundedSender, unbounded};
use klamm_http::{authorities, client::Url};
use std::time::Duration;
use tonic::{
    Request, Status, Streaming,
    client::Grpc,
    codegen::http::uri::PathAndQuery,
    transport::{Certificate, Channel, ClientTlsConfig, Endpoint},
};
use tonic_prost::ProstCodec;

const CREATE: &str = "/google.cloud.bigquery.storage.v1.BigQueryWrite/CreateWriteStream";
const APPEND: &str = "/google.cloud.bigquery.storage.v1.BigQueryWrite/AppendRows";

pub struct Storage {
    grpc: Grpc<Channel>,
}

/// A call of `AppendRows`. It stays open, because the number of new ones is limited.
pub struct Connection {
    requests: UnboundedSender<AppendRowsRequest>,
    responses: Streaming<AppendRowsResponse>,
}

impl Storage {
    pub fn new(url: &Url) -> Result<Self, String> {
        let mut endpoint =
            Endpoint::from_shared(url.origin().ascii_serialization()).map_err(|error| causes(&error))?;
        if url.scheme() == "https" {
            let tls =
                ClientTlsConfig::new().ca_certificate(Certificate::from_pem(authorities::load_as_pem()));
            endpoint = endpoint.tls_config(tls).map_err(|error| causes(&error))?;
        }
        let endpoint =
            endpoint.connect_timeout(Duration::from_secs(20)).tcp_keepalive(Some(Duration::from_secs(60)));
        Ok(Self { grpc: Grpc::new(endpoint.connect_lazy()) })
    }

    pub async fn create_stream(&mut self, token: &str, table: &str) -> Result<String, Status> {
        let write_stream = Some(WriteStream { name: String::new(), kind: COMMITTED });
        let request = request(
            CreateWriteStreamRequest { parent: table.to_owned(), write_stream },
            token,
            "parent",
            table,
        )?;
        self.ready().await?;
        let codec = ProstCodec::<_, WriteStream>::default();
        Ok(self.grpc.unary(request, PathAndQuery::from_static(CREATE), codec).await?.into_inner().name)
    }

    /// Returns the connection only after an answer, so that a late answer is never taken for that of the next request.
    pub async fn append(
        &mut self,
        token: &str,
        connection: Option<Connection>,
        append: AppendRowsRequest,
    ) -> Result<(Connection, AppendRowsResponse), Status> {
        let closed = || Status::unavailable("the connection has ended");
        let mut connection = match connection {
            Some(connection) => {
                connection.requests.unbounded_send(append).map_err(|_| closed())?;
                connection
            }
            None => {
                let (requests, receiver) = unbounded();
                let request = request(receiver, token, "write_stream", &append.write_stream)?;
                // The server sends its headers only after the first request.
                requests.unbounded_send(append).map_err(|_| closed())?;
                self.ready().await?;
                let call =
                    self.grpc.streaming(request, PathAndQuery::from_static(APPEND), ProstCodec::default());
                Connection { requests, responses: call.await?.into_inner() }
            }
        };
        let response = connection.responses.message().await?.ok_or_else(closed)?;
        Ok((connection, response))
    }

    async fn ready(&mut self) -> Result<(), Status> {
        self.grpc.ready().await.map_err(|error| Status::unavailable(causes(&error)))
    }
}

/// Google routes a call to the region of the table by a header with its resource.
fn request<T>(message: T, token: &str, field: &str, resource: &str) -> Result<Request<T>, Status> {
    let resource = resource.replace('/', "%2F").replace(' ', "%20").replace(':', "%3A");
    let mut request = Request::new(message);
    for (name, value) in [
        ("authorization", format!("Bearer {token}")),
        ("x-goog-request-params", format!("{field}={resource}")),
    ] {
        let value =
            value.parse().map_err(|_| Status::invalid_argument(format!("the header {name} is not ASCII")))?;
        request.metadata_mut().insert(name, value);
    }
    Ok(request)
}

fn causes(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), |source| format!("{error}: {}", causes(source)))
}

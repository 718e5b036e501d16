//! The schema registry, as the user: at its URL, or else through the brokers.

use crate::{problem::Problem, visit::Visit};
use klamm_protocol::ErrorCode;
use klamm_registry_client::{Credentials, Definition, Error, Http, Reply, Transport};
use klamm_registry_formats::{Import, Schema};
use klamm_sdk::Cluster;

pub type Registry = klamm_registry_client::Registry<Way>;

pub enum Way {
    Http(Box<Http>),
    Kafka(Cluster),
}

impl Transport for Way {
    async fn send(&mut self, method: &str, target: &str, body: Vec<u8>) -> Result<Reply, Error> {
        let sent = match self {
            Way::Http(http) => return http.send(method, target, body).await,
            Way::Kafka(cluster) => cluster.client().call_registry(method, target, &body).await,
        };
        let unknown =
            || Error::Refused { status: 501, message: "the console knows no schema registry".to_owned() };
        match sent {
            Ok(reply) if reply.status == 501 => Err(unknown()),
            Ok(reply) => Ok(Reply { status: reply.status, body: reply.body.into() }),
            // Apache Kafka does not know the request, and Klamm answers it only for a super user
            Err(error) => Err(match error.code() {
                Some(ErrorCode::InvalidRequest | ErrorCode::ClusterAuthorizationFailed) => unknown(),
                _ => error.into(),
            }),
        }
    }
}

pub fn open(visit: &Visit) -> Result<Registry, Problem> {
    let settings = visit.settings();
    let Some(shared) = &settings.registry else {
        return Ok(klamm_registry_client::Registry(Way::Kafka(visit.cluster().clone())));
    };
    let login = visit.user.credentials.as_ref();
    let credentials = login.map(|(name, password)| Credentials::Basic(format!("{name}:{password}")));
    let http = shared.for_user(credentials.as_ref());
    Ok(klamm_registry_client::Registry(Way::Http(Box::new(http))))
}

/// Parses a schema of `subject`, with the schemas that it references.
pub async fn parse(
    registry: &mut Registry,
    subject: &str,
    definition: &Definition,
) -> Result<Schema, Problem> {
    let texts = registry.imports(subject, definition).await?;
    let imports: Vec<Import<'_>> = texts.iter().map(|(name, text)| Import { name, text }).collect();
    let invalid = |reason: String| Problem::invalid(format!("The schema cannot be read: {reason}"));
    let format = definition.format().parse().map_err(|error| invalid(format!("{error}")))?;
    Schema::parse(format, &definition.schema, &imports).map_err(|error| invalid(error.to_string()))
}

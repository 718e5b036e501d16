//! The schema registry, as the user: at its URL, or else through the brokers.

use crate::{problem::Problem, visit::Visit};
use klamm_protocol::ErrorCode;
use klamm_registry_client::{Error, Http, Reply, Transport};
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
            Way::Kafka(cluster) => cluster.call_registry(method, target, &body).await,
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
    let user = &visit.user;
    let http =
        shared.for_user(user.basic_credentials().as_ref()).with_token_of(&settings.world, user.login());
    Ok(klamm_registry_client::Registry(Way::Http(Box::new(http))))
}

//! A client of a cluster. It finds the brokers through bootstrap addresses.

use crate::{ClientError, Login, Pool, connection::check_error_code};
use klamm_net::tls::TlsConnector;
use klamm_protocol::{
    ErrorCode, MetadataRequest, MetadataResponse, Request, metadata_request::MetadataRequestTopic,
};
use klamm_types::{BrokerId, PartitionIndex, Str};
use klamm_world::{BoxFuture, World};
use std::time::Duration;

/// Settings of a client.
#[derive(Clone)]
pub struct Settings {
    /// Bootstrap addresses: host and port.
    pub bootstrap: Vec<(String, u16)>,
    /// Set if the listener uses TLS.
    pub tls: Option<TlsConnector>,
    /// Set if the listener uses SASL.
    pub login: Option<Login>,
    /// `client.id` of the requests.
    pub client_id: Str,
    /// Time limit of a request, and of all retries after retriable errors.
    pub timeout: Duration,
}

impl Settings {
    /// Parses `host:port,host:port`. The error names the invalid element.
    pub fn parse_bootstrap(text: &str) -> Result<Vec<(String, u16)>, String> {
        let address = |element: &str| {
            let (host, port) = element.trim().rsplit_once(':')?;
            Some((host.trim_start_matches('[').trim_end_matches(']').to_owned(), port.parse().ok()?))
        };
        text.split(',')
            .map(|element| {
                address(element)
                    .ok_or_else(|| format!("{element:?} is not an address such as localhost:9092"))
            })
            .collect()
    }
}

/// A client of one cluster.
pub struct Client {
    pub(crate) pool: Pool,
}

impl From<Pool> for Client {
    fn from(pool: Pool) -> Self {
        Self { pool }
    }
}

impl Client {
    /// Creates a client. It connects with the first request.
    #[must_use]
    pub fn new(world: World, settings: Settings) -> Self {
        Pool::new(world, settings).into()
    }

    /// Returns a client of the same cluster, whose requests do not wait for those of this one.
    #[must_use]
    pub fn fork(&self) -> Self {
        self.pool.clone().into()
    }

    /// Sends a request to any broker.
    pub async fn ask<R: Request>(&mut self, request: &R) -> Result<R::Response, ClientError> {
        self.pool.exchange(None, request, i16::MAX, Duration::ZERO).await
    }

    /// Sends a request to broker `id`. The broker may take `wait` in addition to the timeout.
    pub async fn ask_broker<R: Request>(
        &mut self,
        id: BrokerId,
        request: &R,
        wait: Duration,
    ) -> Result<R::Response, ClientError> {
        self.ask_broker_with_max_version(id, request, i16::MAX, wait).await
    }

    /// Like [`Client::ask_broker`], with a version of at most `version_max`.
    pub async fn ask_broker_with_max_version<R: Request>(
        &mut self,
        id: BrokerId,
        request: &R,
        version_max: i16,
        wait: Duration,
    ) -> Result<R::Response, ClientError> {
        self.pool.exchange(Some(id), request, version_max, wait).await
    }

    /// Returns the metadata of `topics`, or of all topics if this is `None`.
    pub fn metadata<'a>(
        &'a mut self,
        topics: Option<&'a [Str]>,
    ) -> BoxFuture<'a, Result<MetadataResponse, ClientError>> {
        Box::pin(async move {
            let named = |name: &Str| MetadataRequestTopic { name: Some(name.clone()), ..Default::default() };
            let request = MetadataRequest {
                topics: topics.map(|topics| topics.iter().map(named).collect()),
                allow_auto_topic_creation: false,
                ..Default::default()
            };
            self.pool.metadata(&request).await
        })
    }

    /// Returns the brokers when all that the cluster lists answer, for a question that needs each of them. So it waits
    /// until a broker that has just failed is fenced. Retries until the timeout.
    pub fn answering_brokers(&mut self) -> BoxFuture<'_, Result<Vec<BrokerId>, ClientError>> {
        Box::pin(async move {
            let deadline = self.pool.deadline();
            loop {
                let listed = self.metadata(Some(&[])).await?.brokers;
                let brokers: Vec<_> = listed.iter().map(|one| BrokerId(one.node_id)).collect();
                let probes: Vec<_> = brokers.iter().map(|broker| self.pool.probe(*broker)).collect();
                match futures::future::try_join_all(probes).await {
                    Err(error) if self.pool.wait_for_retry(deadline, &error).await => {}
                    outcome => return outcome.map(|_| brokers),
                }
            }
        })
    }

    /// Returns the leader of a partition. Error codes include `UNKNOWN_TOPIC_OR_PARTITION` and
    /// `LEADER_NOT_AVAILABLE`.
    pub fn leader<'a>(
        &'a mut self,
        topic: &'a Str,
        partition: PartitionIndex,
    ) -> BoxFuture<'a, Result<BrokerId, ClientError>> {
        Box::pin(async move {
            let what = || format!("the leader of {topic}-{partition}");
            let metadata = self.metadata(Some(std::slice::from_ref(topic))).await?;
            let found = metadata.topics.iter().find(|one| one.name.as_ref() == Some(topic));
            let Some(found) = found else {
                return Err(ClientError::Refused {
                    what: what(),
                    code: ErrorCode::UnknownTopicOrPartition,
                    message: None,
                });
            };
            check_error_code(found.error_code, None, what)?;
            match found.partitions.iter().find(|one| one.partition_index == partition.0) {
                Some(one) if one.leader_id >= 0 => Ok(BrokerId(one.leader_id)),
                Some(_) => Err(ClientError::Refused {
                    what: what(),
                    code: ErrorCode::LeaderNotAvailable,
                    message: None,
                }),
                None => Err(ClientError::Refused {
                    what: what(),
                    code: ErrorCode::UnknownTopicOrPartition,
                    message: None,
                }),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Settings;

    #[test]
    fn bootstrap_addresses() {
        let check = |text, expected: Result<&[(&str, u16)], &str>| {
            let got = Settings::parse_bootstrap(text);
            let expected =
                expected.map(|all| all.iter().map(|(h, p)| ((*h).to_owned(), *p)).collect::<Vec<_>>());
            assert_eq!(got, expected.map_err(ToOwned::to_owned));
        };
        check("a:1, b:2", Ok(&[("a", 1), ("b", 2)]));
        check("[::1]:9092", Ok(&[("::1", 9092)]));
        check("a", Err("\"a\" is not an address such as localhost:9092"));
    }
}

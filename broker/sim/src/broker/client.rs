//! A Kafka client with one connection, pipelined requests and a time limit for every wait. It does not retry, so that callers know exactly
//! what was sent and answered.

use super::workload::TOPIC;
use klamm_protocol::{
    ErrorCode, Message, MetadataRequest, MetadataResponse, Request, decode_response, encode_request,
    metadata_request::MetadataRequestTopic,
};
use klamm_types::{Bytes, Chunk, Str};
use klamm_world::{Connection, World};
use std::{fmt, time::Duration};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

pub const PORT: u16 = 9092;

/// Has names, ids and leader epochs.
const METADATA_VERSION: i16 = 12;

/// Limit for a connect, a write and a response.
const TIMEOUT: Duration = Duration::from_secs(15);

/// An error after which the connection cannot be used any more.
#[derive(Debug)]
pub struct ClientError(pub String);

impl fmt::Display for ClientError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Leader of a partition, from a metadata response.
#[derive(Clone, Debug)]
pub struct Leader {
    pub host: String,
    pub epoch: i32,
}

/// A connection to a broker.
pub struct Client {
    world: World,
    connection: Connection,
    sent: i32,
    answered: i32,
}

impl Client {
    /// Connects to the broker on `host`.
    pub async fn connect(world: &World, host: &str) -> Result<Self, ClientError> {
        let deadline = world.clock.now().mono.plus(TIMEOUT);
        let connecting = world.network.connect(host, PORT);
        let connection = world
            .deadline(deadline, connecting)
            .await
            .map_err(|_| ClientError("connect timed out".into()))?;
        let connection = connection.map_err(|error| ClientError(error.to_string()))?;
        Ok(Self { world: world.clone(), connection, sent: 0, answered: 0 })
    }

    /// Connects to the leader of a partition, which it looks up on a random broker.
    ///
    /// # Errors
    /// Fails if there is no leader, or if a broker does not answer.
    pub async fn connect_to_leader(
        world: &World,
        brokers: &[String],
        partition: i32,
    ) -> Result<(Self, Leader), ClientError> {
        let response = Self::connect_to_any(world, brokers).await?.metadata().await?;
        let leader = leader_of(&response, partition).ok_or_else(|| ClientError("no leader".into()))?;
        Ok((Self::connect(world, &leader.host).await?, leader))
    }

    /// Connects to a random broker.
    pub async fn connect_to_any(world: &World, brokers: &[String]) -> Result<Self, ClientError> {
        let chosen = (world.random_u64() % brokers.len() as u64) as usize;
        Self::connect(world, &brokers[chosen]).await
    }

    /// Requests the metadata of [`TOPIC`].
    pub async fn metadata(&mut self) -> Result<MetadataResponse, ClientError> {
        self.metadata_of(TOPIC).await
    }

    /// The leader epoch of a partition of [`TOPIC`], as this broker knows it.
    pub async fn known_leader_epoch(&mut self, partition: i32) -> Option<i32> {
        leader_of(&self.metadata().await.ok()?, partition).map(|leader| leader.epoch)
    }

    /// Looks up the host of a partition's leader.
    pub async fn leader_host(&mut self, topic: &str, partition: i32) -> Result<String, ClientError> {
        let leader = leader_of(&self.metadata_of(topic).await?, partition);
        leader.map(|leader| leader.host).ok_or_else(|| ClientError("no leader".into()))
    }

    async fn metadata_of(&mut self, topic: &str) -> Result<MetadataResponse, ClientError> {
        let topic = MetadataRequestTopic { name: Some(topic.into()), ..Default::default() };
        let request = MetadataRequest {
            topics: Some(vec![topic]),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        self.call(METADATA_VERSION, &request).await
    }

    /// Requests the metadata of all topics.
    pub async fn metadata_of_all(&mut self) -> Result<MetadataResponse, ClientError> {
        self.call(METADATA_VERSION, &MetadataRequest { topics: None, ..Default::default() }).await
    }

    /// Sends a request. Responses arrive in the order of the requests.
    pub async fn send<R: Request>(&mut self, version: i16, request: &R) -> Result<(), ClientError> {
        let client = Some(Str::from_static("sim"));
        let chunks =
            encode_request(self.sent, client, version, request).map_err(|e| ClientError(e.to_string()))?;
        self.sent += 1;
        let deadline = self.world.clock.now().mono.plus(TIMEOUT);
        for chunk in chunks {
            let Chunk::Bytes(bytes) = chunk else { return Err(ClientError("request with a file".into())) };
            let writing = self.connection.sink.write_all(&bytes);
            let written = self
                .world
                .deadline(deadline, writing)
                .await
                .map_err(|_| ClientError("write timed out".into()))?;
            written.map_err(|error| ClientError(error.to_string()))?;
        }
        Ok(())
    }

    /// Receives the response to the oldest request without one.
    ///
    /// # Errors
    /// Fails if the connection fails or the response is malformed.
    pub async fn receive<R: Request>(&mut self, version: i16) -> Result<R::Response, ClientError> {
        let deadline = self.world.clock.now().mono.plus(TIMEOUT);
        let stream = &mut self.connection.stream;
        let frame = async {
            let length = stream.read_i32().await?;
            let mut frame = vec![0; usize::try_from(length).unwrap_or(0)];
            stream.read_exact(&mut frame).await?;
            Ok::<_, std::io::Error>(frame)
        };
        let frame = self
            .world
            .deadline(deadline, frame)
            .await
            .map_err(|_| ClientError("response timed out".into()))?;
        let frame = Bytes::from(frame.map_err(|error| ClientError(error.to_string()))?);
        let (correlation, response) = decode_response::<R::Response>(frame, version).map_err(|error| {
            ClientError(format!("{} is malformed: {error}", <R::Response as Message>::NAME))
        })?;
        if correlation != self.answered {
            return Err(ClientError(format!("response {correlation} instead of {}", self.answered)));
        }
        self.answered += 1;
        Ok(response)
    }

    /// Sends a request and receives its response.
    pub async fn call<R: Request>(&mut self, version: i16, request: &R) -> Result<R::Response, ClientError> {
        self.send(version, request).await?;
        self.receive::<R>(version).await
    }
}

fn leader_of(response: &MetadataResponse, partition: i32) -> Option<Leader> {
    let topic = response.topics.first().filter(|topic| topic.error_code == ErrorCode::None.code())?;
    let partition = topic.partitions.iter().find(|one| one.partition_index == partition)?;
    let broker = response.brokers.iter().find(|broker| broker.node_id == partition.leader_id)?;
    Some(Leader { host: broker.host.to_string(), epoch: partition.leader_epoch })
}

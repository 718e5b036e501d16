//! An idempotent producer for one partition with several batches in flight. It records all acknowledgements in the history.

use super::{
    client::{Client, ClientError},
    history::{Era, Value},
    shared_state::SharedState,
    workload::TOPIC,
};
use klamm_protocol::{
    ErrorCode, InitProducerIdRequest, ProduceRequest,
    produce_request::{PartitionProduceData, TopicProduceData},
};
use klamm_records::{BatchBuilder, Compression, Producer as Sender};
use klamm_types::{Offset, ProducerEpoch, ProducerId, Sequence};
use klamm_world::World;
use std::{collections::VecDeque, time::Duration};

const PRODUCE_VERSION: i16 = 9;
const INIT_VERSION: i16 = 4;
/// As in Kafka's clients. The broker remembers the last five batches of a producer.
const IN_FLIGHT_MAX: usize = 5;
const RETRY: Duration = Duration::from_millis(100);

/// Returns a request with one batch for a partition of [`TOPIC`].
pub(super) fn produce_request(index: i32, batch: BatchBuilder, acks: i16) -> ProduceRequest {
    let partition_data =
        vec![PartitionProduceData { index, records: Some(batch.build().bytes().clone().into()) }];
    let topic_data = vec![TopicProduceData { name: TOPIC.into(), partition_data, ..Default::default() }];
    ProduceRequest { transactional_id: None, acks, timeout_ms: 10_000, topic_data }
}

/// A producer id with its next sequence number.
#[derive(Clone, Copy, Debug)]
struct Session {
    id: i64,
    epoch: i16,
    next: i32,
}

/// A batch without a response.
#[derive(Clone, Debug)]
struct InFlightBatch {
    sequence: i32,
    values: Vec<Value>,
}

pub struct Producer {
    world: World,
    shared: SharedState,
    id: u32,
    partition: i32,
    session: Option<Session>,
    next_number: u64,
    in_flight: VecDeque<InFlightBatch>,
}

/// An error after which the producer opens a new connection.
enum ProduceError {
    Connection,
    /// A temporary error.
    Retry,
    /// The broker does not accept the session any more. This is expected after a loss of data.
    Session(ErrorCode),
}

impl From<ClientError> for ProduceError {
    fn from(_: ClientError) -> Self {
        ProduceError::Connection
    }
}

impl Producer {
    #[must_use]
    pub fn new(world: World, shared: SharedState, id: u32, partition: i32) -> Self {
        Self { world, shared, id, partition, session: None, next_number: 0, in_flight: VecDeque::new() }
    }

    /// Produces until the workload stops.
    pub async fn run(mut self) {
        self.produce_on_connections().await;
        self.shared.producer_ended();
    }

    async fn produce_on_connections(&mut self) {
        while !self.shared.stopping() {
            let connecting = Client::connect_to_leader(&self.world, &self.shared.brokers, self.partition);
            let Ok((mut client, _)) = connecting.await else {
                self.world.sleep(RETRY).await;
                continue;
            };
            let era = self.shared.history().era(); // after the connect, which may take longer than a loss
            match self.produce(&mut client, era).await {
                Ok(()) => return,
                Err(ProduceError::Connection) => {}
                Err(ProduceError::Retry) => self.world.sleep(RETRY).await,
                Err(ProduceError::Session(code)) => self.reset_session(code),
            }
        }
    }

    async fn produce(&mut self, client: &mut Client, era: Era) -> Result<(), ProduceError> {
        if self.session.is_none() {
            self.session = Some(self.init(client).await?);
        }
        let unanswered: Vec<_> = self.in_flight.iter().cloned().collect();
        for batch in unanswered {
            self.send(client, &batch).await?;
        }
        let depth = 1 + (self.world.random_u64() as usize) % IN_FLIGHT_MAX;
        while !self.shared.stopping() {
            while self.in_flight.len() < depth {
                let batch = self.next_batch();
                self.in_flight.push_back(batch.clone());
                self.send(client, &batch).await?;
            }
            self.receive_response(client, era).await?;
            if self.world.random_u64().is_multiple_of(2) {
                self.world.sleep(Duration::from_millis(self.world.random_u64() % 100)).await;
            }
        }
        while !self.in_flight.is_empty() {
            self.receive_response(client, era).await?;
        }
        Ok(())
    }

    async fn init(&self, client: &mut Client) -> Result<Session, ProduceError> {
        let request = InitProducerIdRequest {
            transaction_timeout_ms: 60_000,
            producer_id: -1,
            producer_epoch: -1,
            ..InitProducerIdRequest::default()
        };
        let response = client.call(INIT_VERSION, &request).await?;
        if response.error_code != 0 {
            return Err(ProduceError::Retry);
        }
        self.shared.add_producer_id(response.producer_id);
        Ok(Session { id: response.producer_id, epoch: response.producer_epoch, next: 0 })
    }

    fn next_batch(&mut self) -> InFlightBatch {
        let count = 1 + self.world.random_u64() % 4;
        let numbers = self.next_number..self.next_number + count;
        self.next_number += count;
        let values = numbers.map(|number| Value { producer: self.id, number }).collect();
        let session = self.session.as_mut().expect("set before batches are made");
        let sequence = session.next;
        session.next += count as i32;
        InFlightBatch { sequence, values }
    }

    async fn send(&self, client: &mut Client, batch: &InFlightBatch) -> Result<(), ProduceError> {
        let session = self.session.expect("set before batches are made");
        let mut records = BatchBuilder::new(Offset(0), Compression::None).producer(Sender {
            id: ProducerId(session.id),
            epoch: ProducerEpoch(session.epoch),
            base_sequence: Sequence(batch.sequence),
            transactional: false,
        });
        for value in &batch.values {
            let (now, bytes) = (self.world.clock.now().wall, value.to_bytes());
            match (self.shared.compacted(), value.is_tombstone()) {
                (false, _) => records.push(now, None, Some(&bytes), &[]),
                (true, false) => records.push(now, Some(&[value.key()]), Some(&bytes), &[]),
                (true, true) => records.push(now, Some(&[value.key()]), None, &[("value", Some(&bytes))]),
            }
        }
        Ok(client.send(PRODUCE_VERSION, &produce_request(self.partition, records, -1)).await?)
    }

    /// Receives the response to the oldest batch in flight.
    async fn receive_response(&mut self, client: &mut Client, era: Era) -> Result<(), ProduceError> {
        let response = client.receive::<ProduceRequest>(PRODUCE_VERSION).await?;
        let partition = response.responses.first().and_then(|topic| topic.partition_responses.first());
        let Some(partition) = partition else { return Err(ProduceError::Retry) };
        let code = ErrorCode::from_code(partition.error_code).unwrap_or(ErrorCode::UnknownServerError);
        self.shared.count_reached(code.name());
        if code != ErrorCode::None {
            self.shared.note(&format!("producer {}: {}", self.id, code.name()));
        }
        match code {
            ErrorCode::None | ErrorCode::DuplicateSequenceNumber => {
                let Some(batch) = self.in_flight.pop_front() else { return Err(ProduceError::Retry) };
                let base = Some(partition.base_offset).filter(|base| *base >= 0);
                self.shared.acknowledge(self.partition, base, &batch.values, era);
                Ok(())
            }
            ErrorCode::OutOfOrderSequenceNumber
            | ErrorCode::UnknownProducerId
            | ErrorCode::InvalidProducerEpoch
            | ErrorCode::InvalidProducerIdMapping => Err(ProduceError::Session(code)),
            _ => Err(ProduceError::Retry),
        }
    }

    /// Ends the session. Batches in flight may be in the log or not, and are not sent again.
    fn reset_session(&mut self, code: ErrorCode) {
        self.shared.check_session_loss(self.id, self.partition, code);
        self.session = None;
        self.in_flight.clear();
    }
}

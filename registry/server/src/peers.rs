//! Requests to the leader of `_schemas-0`, and its answers. They travel as [`RegistryCall`]s with methods of their own:
//!
//! | Method | Target | Body | Answer |
//! |---|---|---|---|
//! | `END` | the topic's id | | the committed end in 8 bytes |
//! | `READ` | the topic's id | the next offset and the last epoch in 12 bytes | the start in 8 bytes, and batches |
//! | `WRITE` | the topic's id | a command in JSON | the response for the client |
//!
//! The broker itself answers the method `PRODUCE`, which carries records that have arrived over HTTP.

use crate::{Leader, LogChunk, Position, Registry};
use klamm_auth::session::Client;
use klamm_client::{Connection, RegistryCall, RegistryReply, required};
use klamm_protocol::ErrorCode;
use klamm_registry_core::{Code, Command};
use klamm_types::{BrokerId, Buf, Bytes, LeaderEpoch, Offset};
use parking_lot::Mutex;
use std::time::Duration;

const OK: u16 = 200;
/// The answer to `READ` for [`LogChunk::Diverged`].
const DIVERGED: u16 = 410;
/// The body is the reason of a [`Failure`].
const NOT_DONE: u16 = 421;
const MAYBE_DONE: u16 = 504;

/// The most connections that are kept open between requests.
const IDLE_MAX: usize = 4;

/// The time between two looks at the metadata, while a request waits for a leader.
const LEADER_CHECK: Duration = Duration::from_millis(100);

/// The leader has not answered a request. Another attempt may succeed.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub reason: String,
    /// A write may have happened.
    pub may_be_done: bool,
}

#[derive(Default)]
pub(crate) struct Pool(Mutex<Vec<(BrokerId, Connection)>>);

impl Failure {
    pub fn not_done(reason: impl ToString) -> Self {
        Self { reason: reason.to_string(), may_be_done: false }
    }

    pub fn maybe_done(reason: impl ToString) -> Self {
        Self { reason: reason.to_string(), may_be_done: true }
    }

    pub fn of_log(code: ErrorCode) -> Self {
        Self::not_done(format!("the leader of _schemas-0 reports {code:?}"))
    }
}

impl Registry {
    pub(crate) async fn ask_end(&self, leader: Leader) -> Result<Offset, Failure> {
        if leader.id == self.host.id() {
            return self.host.committed_end(leader).await.map_err(Failure::of_log);
        }
        let mut reply = self.while_leading(leader, self.call(leader, "END", Bytes::new())).await?;
        take_offset(&mut reply)
    }

    pub(crate) async fn ask_chunk(&self, leader: Leader, from: Position) -> Result<LogChunk, Failure> {
        if leader.id == self.host.id() {
            return self.host.read(leader, from).await.map_err(Failure::of_log);
        }
        let body = [&from.next.0.to_be_bytes()[..], &from.epoch.0.to_be_bytes()].concat();
        match self.call(leader, "READ", body.into()).await? {
            RegistryReply { status: DIVERGED, .. } => Ok(LogChunk::Diverged),
            mut reply => Ok(LogChunk::Batches { start: take_offset(&mut reply)?, bytes: reply.body }),
        }
    }

    pub(crate) async fn ask_write(
        &self,
        leader: Leader,
        command: &Command,
    ) -> Result<RegistryReply, Failure> {
        if leader.id == self.host.id() {
            return self.write_as_leader(leader, command).await;
        }
        let body = serde_json::to_vec(command).map_err(Failure::not_done)?;
        self.while_leading(leader, self.call(leader, "WRITE", body.into())).await
    }

    /// `topic` is the id of `_schemas`, or of a saved one.
    fn leader_of(&self, topic: &str) -> Option<Leader> {
        let has_id = |leader: &Leader| leader.topic.to_string() == topic;
        let of_cut = || self.host.leaders_of_cuts().into_iter().map(|(_, leader)| leader).find(has_id);
        self.host.leader().filter(has_id).or_else(of_cut)
    }

    /// Ends `work` when the metadata names another leader. A frozen one would keep it waiting for the whole timeout.
    pub(crate) async fn while_leading<T>(
        &self,
        leader: Leader,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let is_same = |now: Leader| (now.topic, now.id) == (leader.topic, leader.id);
        let replaced = async {
            while self.leader_of(&leader.topic.to_string()).is_some_and(is_same) {
                self.state.world.sleep(LEADER_CHECK).await;
            }
        };
        tokio::select! {
            biased;
            result = work => result,
            () = replaced => Err(Failure::maybe_done("the leader of _schemas-0 has changed")),
        }
    }

    async fn call(&self, leader: Leader, method: &str, body: Bytes) -> Result<RegistryReply, Failure> {
        if leader.id.0 < 0 {
            return Err(Failure::not_done("_schemas-0 has no leader"));
        }
        let idle = {
            let mut pool = self.state.peers.0.lock();
            pool.retain(|(broker, _)| *broker == leader.id);
            pool.pop()
        };
        let mut connection = match idle {
            Some((_, connection)) => connection,
            None => self.host.connect(leader.id).await.map_err(Failure::not_done)?,
        };
        let call = RegistryCall { method: method.to_owned(), target: leader.topic.to_string(), body };
        let reply = connection.call_private(&call).await;
        let reply = reply.and_then(|outcome| required(outcome, "a request to the schema registry"));
        let mut pool = self.state.peers.0.lock();
        // the other connections have probably ended too
        let reply = reply.inspect_err(|_| pool.clear()).map_err(Failure::maybe_done)?;
        if pool.len() < IDLE_MAX {
            pool.push((leader.id, connection));
        }
        let reason = || String::from_utf8_lossy(&reply.body);
        match reply.status {
            NOT_DONE => Err(Failure::not_done(reason())),
            MAYBE_DONE => Err(Failure::maybe_done(reason())),
            status if status == Code::Off.status() => Err(Failure::not_done(format!(
                "broker {} leads _schemas-0, but has no klamm.registry.listener",
                leader.id
            ))),
            _ => Ok(reply),
        }
    }

    /// Answers a call that has come over a Kafka connection. The client must have the permission `ClusterAction`.
    pub async fn serve_member(&self, client: &Client, call: RegistryCall) -> RegistryReply {
        if !matches!(call.method.as_str(), "END" | "READ" | "WRITE") {
            let attempt = self.attempt(client, &call.method, &call.target);
            return self.serve(None, attempt, &call.method, &call.target, &call.body).await;
        }
        self.serve_as_leader(call).await.unwrap_or_else(|Failure { reason, may_be_done }| RegistryReply {
            status: if may_be_done { MAYBE_DONE } else { NOT_DONE },
            body: reason.into(),
        })
    }

    async fn serve_as_leader(&self, mut call: RegistryCall) -> Result<RegistryReply, Failure> {
        let leader = self
            .leader_of(&call.target)
            .filter(|leader| leader.id == self.host.id())
            .ok_or_else(|| Failure::of_log(ErrorCode::NotLeaderOrFollower))?;
        let reply = |offset: Offset, rest: &[u8]| RegistryReply {
            status: OK,
            body: [&offset.0.to_be_bytes()[..], rest].concat().into(),
        };
        match call.method.as_str() {
            "END" => Ok(reply(self.ask_end(leader).await?, &[])),
            "READ" => {
                let next = Offset(call.body.try_get_i64().map_err(Failure::not_done)?);
                let epoch = LeaderEpoch(call.body.try_get_i32().map_err(Failure::not_done)?);
                Ok(match self.ask_chunk(leader, Position { next, epoch }).await? {
                    LogChunk::Batches { start, bytes } => reply(start, &bytes),
                    LogChunk::Diverged => RegistryReply { status: DIVERGED, body: Bytes::new() },
                })
            }
            _ => {
                self.write_as_leader(leader, &serde_json::from_slice(&call.body).map_err(Failure::not_done)?)
                    .await
            }
        }
    }
}

fn take_offset(reply: &mut RegistryReply) -> Result<Offset, Failure> {
    if reply.status != OK {
        return Err(Failure::not_done(String::from_utf8_lossy(&reply.body)));
    }
    reply.body.try_get_i64().map(Offset).map_err(Failure::not_done)
}

//! Writes. The leader of `_schemas-0` executes one at a time:
//!
//! 1. It waits until its whole log is committed, and reads it. That includes the batches of earlier leaders, and a
//!    batch of its own whose request has failed or was abandoned.
//! 2. It decides on that state.
//! 3. It appends the records, for the leader epoch of step 1 only. Nobody else appends within that epoch, so the
//!    records follow exactly the state of the decision.
//! 4. It answers after the commit.

use crate::{
    Leader, Registry, mutants,
    peers::Failure,
    replica::RETRIES,
    requests::{refuse, succeed},
};
use klamm_client::RegistryReply;
use klamm_protocol::ErrorCode;
use klamm_records::{Batch, BatchBuilder, Compression};
use klamm_registry_core::{AllRights, Code, Command, Record};
use klamm_types::{Mono, Offset, Wall};
use std::{sync::Arc, time::Duration};

/// The longest time that a leader spends on a write, for a broker that may have stopped waiting.
const WRITE_MAX: Duration = Duration::from_secs(20);

const ON_STANDBY: &str = "This cluster is a standby, and gets its schemas from its source. Send the request to the \
                          registry of the source.";

impl Registry {
    /// Has a command executed by the leader. A command that may have happened is repeated only if that is harmless.
    pub(crate) async fn write(&self, command: &Command, deadline: Mono) -> RegistryReply {
        let (mut reason, mut may_be_done, mut backoff) =
            ("its leader does not answer".to_owned(), false, RETRIES);
        let trying = async {
            loop {
                let before = std::mem::replace(&mut may_be_done, true); // the deadline may end the attempt
                match self.write_once(command).await {
                    Ok(reply) => return Some(reply),
                    Err(failure) => (reason, may_be_done) = (failure.reason, before || failure.may_be_done),
                }
                if may_be_done && !command.is_repeatable() {
                    return None;
                }
                self.state.world.sleep(backoff.next_pause()).await;
            }
        };
        let reply = self.state.world.deadline(deadline, trying).await.ok().flatten();
        reply.unwrap_or_else(|| match may_be_done {
            true => refuse(
                Code::UnknownOutcome,
                format!("The write to _schemas may or may not have happened: {reason}."),
            ),
            false => {
                refuse(Code::Unavailable, format!("The registry cannot write to _schemas now: {reason}."))
            }
        })
    }

    async fn write_once(&self, command: &Command) -> Result<RegistryReply, Failure> {
        if self.host.leader().is_none() {
            let created = Arc::clone(&self.host).create_topic().await;
            if created == Err(ErrorCode::PolicyViolation) {
                return Ok(refuse(Code::NotPermitted, ON_STANDBY));
            }
            created.map_err(|code| Failure::not_done(format!("its creation has failed with {code:?}")))?;
        }
        let leader = self.host.leader().ok_or_else(|| Failure::not_done("it was deleted"))?;
        self.ask_write(leader, command).await
    }

    pub(crate) async fn write_as_leader(
        &self,
        leader: Leader,
        command: &Command,
    ) -> Result<RegistryReply, Failure> {
        let writing = self.state.world.deadline(self.now().plus(WRITE_MAX), self.execute(leader, command));
        writing.await.unwrap_or_else(|_| Err(Failure::maybe_done("its replicas do not confirm the log")))
    }

    async fn execute(&self, leader: Leader, command: &Command) -> Result<RegistryReply, Failure> {
        if !self.host.keeps_records() {
            let text = "The topic _schemas would lose schemas. Set its cleanup.policy to compact.";
            return Ok(refuse(Code::Unavailable, text));
        }
        let _writing = self.state.writing.lock().await;
        let end = self.ask_end(leader).await?;
        let store = if mutants::DecideSchemaWhileBehind.active() {
            self.snapshot().store
        } else {
            let reading = async {
                self.read_chunk(leader).await?; // a copy that has diverged may seem to be at the end
                self.read_to(leader, end).await
            };
            reading.await.map_err(|failure| Failure::not_done(failure.reason))?
        };
        let (command, now) = (command.clone(), self.state.world.clock.now().wall);
        let deciding = move || {
            let decision = command.decide(&store, &AllRights)?;
            Ok::<_, klamm_registry_core::Error>((batch_of(&decision.records, now), decision.answer))
        };
        let (batch, answer) = match self.state.world.blocking(deciding).await {
            Ok(decided) => decided,
            Err(error) => return Ok(refuse(error.code, error.message)),
        };
        let Some(batch) = batch else { return Ok(succeed(answer)) };
        match self.host.append(leader, batch).await {
            Ok(()) => Ok(succeed(answer)),
            Err(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge) => Ok(refuse(
                Code::SchemaTooLarge,
                "The records exceed max.message.bytes of the topic _schemas.",
            )),
            Err(ErrorCode::PolicyViolation) => Ok(refuse(Code::NotPermitted, ON_STANDBY)),
            Err(code) => {
                Err(Failure { may_be_done: code != ErrorCode::NotEnoughReplicas, ..Failure::of_log(code) })
            }
        }
    }
}

/// Returns `None` without records.
fn batch_of(records: &[Record], now: Wall) -> Option<Batch> {
    let mut batch = BatchBuilder::new(Offset(0), Compression::None);
    for record in records.iter().filter_map(Record::encode) {
        batch.push(now, Some(record.key.as_bytes()), record.value.as_ref().map(String::as_bytes), &[]);
    }
    (!records.is_empty()).then(|| batch.build())
}

//! Uploads the new records of all led partitions together.

use super::{
    budget::{NO_DEADLINE, Purpose},
    error::Result,
    local_log,
    pipeline::Pipeline,
    store::Store,
};
use crate::Host;
use crate::mutants;
use klamm_archive::{
    JournalBuilder, JournalRef, LogView, Piece,
    names::{self, Dated},
};
use klamm_metadata::decide::History;
use klamm_storage::Limit;
use klamm_types::{Offset, TopicIdPartition};
use klamm_world::When;
use std::{ops::Range, slice::Iter};

pub(super) struct Backlog {
    pub log: LogView,
    /// The bucket has the stable records before this offset.
    pub from: Offset,
    /// A restore point needs these records, also if their transactions are open.
    pub needed: Range<Offset>,
    /// Compaction has kept all tombstones after `from` for the bucket.
    pub is_held: bool,
}

/// The result of a round. It may have stored some objects before it failed.
pub(super) struct Round {
    pub stored: Vec<(Piece, JournalRef)>,
    /// The logs after they were read, if compaction may have run meanwhile.
    pub logs: Vec<LogView>,
    /// The head must take the records of these logs. They did not fit into a piece, or they may lack tombstones, which
    /// only the head can note.
    pub declined: Vec<TopicIdPartition>,
    pub result: Result<()>,
}

pub(super) async fn write(broker: &dyn Host, store: &Store, backlogs: Vec<Backlog>, is_retry: bool) -> Round {
    let bucket = broker.bucket();
    let mut round = Round { stored: Vec::new(), logs: Vec::new(), declined: Vec::new(), result: Ok(()) };
    let mut backlogs = backlogs.iter();
    let mut puts = Pipeline::new(bucket.budget.account(Purpose::Journal, is_retry), NO_DEADLINE);

    // the last partition of an object can add a stable and an unstable piece
    let bytes_max = bucket.limits.journal_bytes() + 2 * bucket.limits.piece_bytes();
    while backlogs.len() > 0 {
        let Some(mut room) = puts.room(bytes_max).await else { break };
        let Some((period, object)) = puts.prepare(fill(broker, &mut backlogs, &mut round)).await else {
            break;
        };
        let (key, parts, index) = object.finish();
        if index.pieces.is_empty() {
            break;
        }

        let bytes = parts.iter().map(|part| part.len() as u64).sum();
        let journal = JournalRef { period, key: key.as_str().into(), bytes };
        room.shrink_to(bytes as usize);
        puts.push(async move {
            match room.time(store.put(&key, parts, When::Always)).await {
                Err(error) if !mutants::CountFailedJournal.active() => Err(error),
                _ => Ok((index.pieces, journal)),
            }
        });
    }

    let (objects, result) = puts.finish().await;
    for (pieces, journal) in objects {
        round.stored.extend(pieces.into_iter().map(|piece| (piece, journal.clone())));
    }
    Round { result: result.and(round.result), ..round }
}

/// Reads the next backlogs into one object. Also returns its period.
async fn fill(
    broker: &dyn Host,
    backlogs: &mut Iter<'_, Backlog>,
    round: &mut Round,
) -> Result<(u32, JournalBuilder)> {
    let limits = &broker.bucket().limits;
    let period = names::period_of(History::checked(&broker.image())?.number);
    let name = Dated { period, unique: broker.world().random_u64() };

    let mut object = JournalBuilder::new(broker.id(), name, limits.block_bytes());
    while object.bytes() < limits.journal_bytes()
        && let Some(backlog) = backlogs.next()
    {
        // one log that cannot be read must not keep the others from the backup
        match add(broker, &mut object, backlog, round).await {
            Err(error) if !error.is_usual() => round.result = Err(error),
            _ => {}
        }
    }
    Ok((period, object))
}

async fn add(
    broker: &dyn Host,
    object: &mut JournalBuilder,
    backlog: &Backlog,
    round: &mut Round,
) -> Result<()> {
    let state = local_log::on_leader(broker, &backlog.log, |leader| {
        (leader.view(), leader.log().epochs().clone(), leader.log().high_watermark())
    });
    let (log, epochs, high_watermark) = state.await?;
    let bytes_max = broker.bucket().limits.piece_bytes();
    let now = broker.world().clock.now().wall;

    let mut end = backlog.from;
    if end < log.stable {
        let content = local_log::content(broker, &log, end, bytes_max).await?;
        if content.has_gaps() && !backlog.is_held && !mutants::JournalWithoutTombstones.active() {
            round.declined.push(log.id);
            return Ok(());
        }
        if log.config.cleanup_policy.compact {
            round.logs.push(local_log::on_leader(broker, &log, |leader| leader.view()).await?);
        }
        end = content.end;
        if end < log.stable {
            round.declined.push(log.id);
        }
        object.add((log.id, log.epoch), content, epochs.clone(), now);
    }

    // These records are uploaded again when they are stable. If they are many, the point waits for that, unless it is
    // the last one of this broker.
    let open = end.max(backlog.needed.start)..backlog.needed.end;
    if end >= log.stable && !open.is_empty() && open.end <= high_watermark {
        let content = local_log::content_within(broker, &log, open, Limit::HighWatermark, bytes_max).await?;
        if content.end >= backlog.needed.end || broker.bucket().status.lacks_last_point() {
            round.logs.push(local_log::on_leader(broker, &log, |leader| leader.view()).await?);
            object.add((log.id, log.epoch), content, epochs, now);
            object.mark_unstable();
        }
    }
    Ok(())
}

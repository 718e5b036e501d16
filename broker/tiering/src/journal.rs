//! Uploads the new records of all led partitions together.

use super::{error::Result, local_log, store::Store};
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
use std::ops::Range;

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

pub(super) async fn write(broker: &dyn Host, store: &Store, backlogs: Vec<Backlog>) -> Round {
    let limits = &broker.bucket().limits;
    let mut round = Round { stored: Vec::new(), logs: Vec::new(), declined: Vec::new(), result: Ok(()) };
    let mut backlogs = backlogs.into_iter();
    while backlogs.len() > 0 {
        let period = match History::checked(&broker.image()) {
            Ok(history) => names::period_of(history.number),
            Err(error) => return Round { result: Err(error.into()), ..round },
        };
        let name = Dated { period, unique: broker.world().random_u64() };
        let mut object = JournalBuilder::new(broker.id(), name, limits.block_bytes());
        while object.bytes() < limits.journal_bytes()
            && let Some(backlog) = backlogs.next()
        {
            // one log that cannot be read must not keep the others from the backup
            match add(broker, &mut object, &backlog, &mut round).await {
                Err(error) if !error.is_usual() => round.result = Err(error),
                _ => {}
            }
        }

        let (key, parts, index) = object.finish();
        if index.pieces.is_empty() {
            break;
        }
        let bytes = parts.iter().map(|part| part.len() as u64).sum();
        let journal = JournalRef { period, key: key.as_str().into(), bytes };
        match store.put(&key, parts, When::Always).await {
            Err(error) if !mutants::CountFailedJournal.active() => {
                return Round { result: Err(error), ..round };
            }
            _ => round.stored.extend(index.pieces.into_iter().map(|piece| (piece, journal.clone()))),
        }
    }
    round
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

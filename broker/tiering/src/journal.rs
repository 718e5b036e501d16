//! Uploads the new records of all led partitions together.

use super::{error::Result, local_log, store::Store};
use crate::Host;
use klamm_archive::{JournalBuilder, LogView, Piece};
use klamm_types::{Mutant, Offset};
use klamm_world::When;

/// The result of a round. It may have stored some objects before it failed.
pub(super) struct Round {
    pub stored: Vec<Piece>,
    pub result: Result<()>,
}

/// `logs` has the offset of each partition up to which the bucket has its records.
pub(super) async fn write(broker: &dyn Host, store: &Store, logs: Vec<(LogView, Offset)>) -> Round {
    let (world, limits) = (broker.world(), &broker.bucket().limits);
    let (mut round, mut logs) = (Round { stored: Vec::new(), result: Ok(()) }, logs.into_iter());
    while logs.len() > 0 {
        let mut object = JournalBuilder::new(broker.id(), world.random_u64(), limits.block_bytes());
        while object.bytes() + limits.piece_bytes() <= limits.object_bytes
            && let Some((log, from)) = logs.next()
        {
            // one log that cannot be read must not keep the others from the backup
            match add(broker, &mut object, &log, from).await {
                Err(error) if !error.is_usual() => round.result = Err(error),
                _ => {}
            }
        }
        let (key, parts, index) = object.finish();
        if index.pieces.is_empty() {
            break;
        }
        match store.put(&key, parts, When::Always).await {
            Err(error) if !Mutant::CountFailedJournal.active() => {
                return Round { result: Err(error), ..round };
            }
            _ => round.stored.extend(index.pieces),
        }
    }
    round
}

async fn add(broker: &dyn Host, object: &mut JournalBuilder, log: &LogView, from: Offset) -> Result<()> {
    let (log, epochs) =
        local_log::on_leader(broker, log, |leader| (leader.view(), leader.log().epochs().clone())).await?;
    if from < log.stable {
        let content = local_log::content(broker, &log, from, broker.bucket().limits.piece_bytes()).await?;
        object.add((log.id, log.epoch), content, epochs, broker.world().clock.now().wall);
    }
    Ok(())
}

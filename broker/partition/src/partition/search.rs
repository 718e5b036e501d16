//! The search for an offset by a timestamp or a leader epoch.

use super::Partition;
use klamm_protocol::ErrorCode;
use klamm_storage::{Limit, ReadError};
use klamm_types::{LeaderEpoch, Offset, Wall};

/// Timestamps of ListOffsets with a special meaning.
const LATEST: Wall = Wall(-1);
const EARLIEST: Wall = Wall(-2);
const MAX_TIMESTAMP: Wall = Wall(-3);
const EARLIEST_LOCAL: Wall = Wall(-4);

/// The result of a search for an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimestampAndOffset {
    /// The record's timestamp. −1 for the start or end of the log.
    pub timestamp: Wall,
    /// The record's offset. −1 if no record was found.
    pub offset: Offset,
    /// The leader epoch of the record.
    pub epoch: LeaderEpoch,
}

impl TimestampAndOffset {
    pub const NOTHING: TimestampAndOffset =
        TimestampAndOffset { timestamp: Wall(-1), offset: Offset::NONE, epoch: LeaderEpoch::NONE };
}

impl Partition {
    /// The largest epoch up to `epoch`, and its end offset (KIP-279). `NONE` if there is none.
    #[must_use]
    pub fn end_of_epoch(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        self.log
            .end_of_epoch(epoch)
            .map_or((LeaderEpoch::NONE, Offset::NONE), |found| (found.epoch, found.end))
    }

    /// Finds the first offset at or after a timestamp, or the start or end of the log. `limit` is the end of the log
    /// for the client.
    ///
    /// # Errors
    /// `KAFKA_STORAGE_ERROR`, `OFFSET_NOT_AVAILABLE`.
    pub fn find_offset(&mut self, timestamp: Wall, limit: Limit) -> Result<TimestampAndOffset, ErrorCode> {
        let end = match limit {
            Limit::HighWatermark => self.log.high_watermark(),
            Limit::LastStable => self.log.last_stable_offset(),
            Limit::End => self.log.end(),
        };
        let end_is_known = limit == Limit::End || self.replica.high_watermark_is_known();
        let at = |offset, epoch| TimestampAndOffset { timestamp: Wall(-1), offset, epoch };
        let found = match timestamp {
            LATEST if !end_is_known => return Err(ErrorCode::OffsetNotAvailable),
            LATEST => return Ok(at(end, self.epoch())),
            EARLIEST | EARLIEST_LOCAL => {
                let start = if timestamp == EARLIEST { self.log.earliest() } else { self.log.start() };
                return Ok(at(start, self.log.epoch_of(start).unwrap_or(self.epoch())));
            }
            MAX_TIMESTAMP => self.log.offset_of_max_timestamp(),
            Wall(time) if time < 0 => return Ok(TimestampAndOffset::NOTHING), // the bucket answers these
            time => self.log.offset_for_timestamp(time),
        };
        let found = found.map_err(|error| self.read_error(&ReadError::Storage(error)))?;
        match found {
            Some(found) if found.offset < end => Ok(TimestampAndOffset {
                timestamp: found.timestamp,
                offset: found.offset,
                epoch: found.leader_epoch,
            }),
            // The record may be committed. A consumer that gets no offset would skip it and read from the end of the
            // log.
            Some(_) if !end_is_known => Err(ErrorCode::OffsetNotAvailable),
            _ => Ok(TimestampAndOffset::NOTHING),
        }
    }
}

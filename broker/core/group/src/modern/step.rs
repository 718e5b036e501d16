//! Access to the coordinator while a group handles an event.

use super::{Cluster, Journal};
use crate::{
    config::GroupConfig,
    event::{Caller, LogRecord, Response},
    in_flight::Turn,
};
use klamm_protocol::{
    Coordinator, EncodeError, ErrorCode, Refused,
    coordinator::{encode_key, encode_value},
};
use klamm_settings::GroupSettings;
use klamm_types::{Now, Str};

/// The longest string in a key.
pub(crate) const KEY_TEXT_MAX: usize = i16::MAX as usize;

pub(crate) struct Step<'a> {
    pub(crate) now: Now,
    pub(crate) group: &'a Str,
    pub(crate) config: &'a GroupConfig,
    pub(crate) cluster: &'a dyn Cluster,
    pub(crate) journal: &'a mut Journal,
    pub(crate) turn: Turn<'a>,
}

impl<'a> Step<'a> {
    pub(crate) fn new(turn: Turn<'a>, group: &'a Str, journal: &'a mut Journal) -> Self {
        Self { now: turn.now, group, config: turn.config, cluster: turn.cluster, journal, turn }
    }

    /// Writes a record. Its strings must have passed [`check_id`], or have come in a request with the same limit.
    pub(crate) fn write(&mut self, key: &impl Coordinator, value: &impl Coordinator) {
        let record = || Ok(LogRecord { key: encode_key(key)?, value: Some(encode_value(value, 0)?) });
        self.write_all(record().map(|record| vec![record]));
    }

    /// Writes the tombstone of a key.
    pub(crate) fn erase(&mut self, key: &impl Coordinator) {
        self.write_all(tombstone(key).map(|record| vec![record]));
    }

    /// Writes a value, or the tombstone if there is none.
    pub(crate) fn put(&mut self, key: &impl Coordinator, value: Option<impl Coordinator>) {
        match value {
            Some(value) => self.write(key, &value),
            None => self.erase(key),
        }
    }

    pub(crate) fn write_all(&mut self, records: Result<Vec<LogRecord>, EncodeError>) {
        debug_assert!(records.is_ok(), "a request with a text that no record can have was accepted");
        records.into_iter().flatten().for_each(|record| self.journal.push(record));
    }

    /// Sends the answer once all records that were written before are committed.
    pub(crate) fn answer(&mut self, caller: Caller, response: Response) {
        self.journal.answer(&mut self.turn, caller, response);
    }

    pub(crate) fn settings(&self) -> GroupSettings {
        self.cluster.settings(self.group)
    }

    pub(crate) fn count_rebalance(&mut self) {
        self.turn.tally.rebalances += 1;
    }
}

pub(crate) fn tombstone(key: &impl Coordinator) -> Result<LogRecord, EncodeError> {
    Ok(LogRecord { key: encode_key(key)?, value: None })
}

/// Checks an id that may become part of a key.
pub(crate) fn check_id(what: &str, id: &str) -> Result<(), Refused> {
    if id.trim().is_empty() {
        Err(Refused::new(ErrorCode::InvalidRequest, format!("{what} can't be empty.")))
    } else if id.len() > KEY_TEXT_MAX {
        Err(Refused::new(ErrorCode::InvalidRequest, format!("{what} has more than {KEY_TEXT_MAX} bytes")))
    } else {
        Ok(())
    }
}

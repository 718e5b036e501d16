//! State that a broker keeps between the fetches of a client.

mod session;
mod sweep;

pub use session::{
    DuePartition, FetchSessions, ReadOutcome, ReportedOffsets, SessionFetch, SessionHandle, SessionRequest,
};

use klamm_settings::{Settings, keys};
use klamm_types::Str;

/// The fetch sessions, and the settings for fetches.
pub struct FetchContext {
    pub sessions: FetchSessions,
    /// The maximum size of one response, in bytes (`fetch.max.bytes`).
    pub bytes_max: u32,
    /// True if consumers are sent to replicas in their rack (`replica.selector.class`).
    pub rack_aware: bool,
    /// `broker.rack`
    pub rack: Option<Str>,
}

impl FetchContext {
    /// Creates the context without sessions.
    #[must_use]
    pub fn new(settings: &Settings) -> Self {
        let slots = settings.read(keys::MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS) as usize;
        Self {
            sessions: FetchSessions::new(slots).with_lag_max(settings.read(keys::REPLICA_LAG_TIME_MAX_MS)),
            bytes_max: settings.read(keys::FETCH_MAX_BYTES),
            rack_aware: settings
                .read(keys::REPLICA_SELECTOR_CLASS)
                .is_some_and(|class| !class.trim().is_empty()),
            rack: crate::transit::own_rack(settings),
        }
    }
}

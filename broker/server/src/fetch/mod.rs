//! State that a broker keeps between the fetches of a client.

mod session;

pub use session::{DuePartition, FetchSessions, ReadOutcome, ReportedOffsets, SessionFetch, SessionRequest};

use klamm_settings::Settings;
use parking_lot::{Mutex, MutexGuard};

/// The fetch sessions, and the settings for fetches.
pub struct FetchContext {
    sessions: Mutex<FetchSessions>,
    /// The maximum size of one response, in bytes (`fetch.max.bytes`).
    pub bytes_max: u32,
    /// True if consumers are sent to replicas in their rack (`replica.selector.class`).
    pub rack_aware: bool,
}

impl FetchContext {
    /// Creates the context without sessions.
    #[must_use]
    pub fn new(settings: &Settings) -> Self {
        let slots = settings.number("max.incremental.fetch.session.cache.slots").unwrap_or(0);
        Self {
            sessions: Mutex::new(FetchSessions::new(slots)),
            bytes_max: settings.number("fetch.max.bytes").unwrap_or(u32::MAX),
            rack_aware: settings.get("replica.selector.class").is_some(),
        }
    }

    /// The fetch sessions.
    pub fn sessions(&self) -> MutexGuard<'_, FetchSessions> {
        self.sessions.lock()
    }
}

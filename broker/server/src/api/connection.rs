//! The state that the requests of one connection share.

use super::{
    audit::RecentCommits,
    records::{produce_connection::ProduceConnection, produce_forward::Routes},
};
use crate::fetch::SessionHandle;
use klamm_broker_controller::HeartbeatConnection;
use klamm_group::{Patience, is_librdkafka};
use klamm_share_runtime::ShareConnection;
use klamm_types::Str;
use std::sync::{OnceLock, atomic::AtomicBool};

/// It is dropped when the connection has closed and its last request has ended.
#[derive(Default)]
pub struct ConnectionState {
    /// Its end tells the active controller that a broker may have died.
    pub heartbeats: HeartbeatConnection,
    pub produces: ProduceConnection,
    /// The session of the last fetch.
    pub fetch_session: parking_lot::Mutex<SessionHandle>,
    pub commits: parking_lot::Mutex<RecentCommits>,
    pub routes: tokio::sync::Mutex<Routes>,
    /// Its end releases the records of its share sessions.
    pub shares: ShareConnection,
    /// Name and version of the client's software, from its ApiVersions request (KIP-511).
    pub software: OnceLock<(Str, Str)>,
    /// The last response to ApiVersions has said that this broker is detached.
    pub is_warned: AtomicBool,
    /// The reason for which the connection is closed in place of its next response.
    pub hang_up: OnceLock<&'static str>,
    /// The reason for which it is closed after its next response.
    pub last_response: OnceLock<&'static str>,
}

impl ConnectionState {
    pub fn is_librdkafka(&self) -> bool {
        self.software.get().is_some_and(|(name, version)| is_librdkafka(name, version))
    }

    pub fn is_java(&self) -> bool {
        self.software.get().is_some_and(|(name, _)| *name == "apache-kafka-java")
    }

    pub fn is_klamm(&self) -> bool {
        self.software.get().is_some_and(|(name, _)| *name == klamm_client::SOFTWARE_NAME)
    }

    pub fn heartbeat_patience(&self) -> Patience {
        self.software.get().map(|(name, version)| Patience::of_software(name, version)).unwrap_or_default()
    }
}

//! The errors of this crate, and what the worker does about each kind.

use klamm_connect_api::Error;
use klamm_connect_core::Problem;
use std::{fmt::Display, io};

/// The numbers of the server's errors that this crate tells apart.
pub mod code {
    pub const LOGIN_DENIED: u16 = 1045;
    pub const LOCK_TIMEOUT: u16 = 1205;
    pub const BINLOG_UNREADABLE: u16 = 1236;
    pub const TABLE_REBUILT: u16 = 1412;

    /// The user lacks a privilege.
    pub const DENIED: &[u16] = &[1044, LOGIN_DENIED, 1142, 1143, 1227];
    /// Too many connections, a shutdown, network errors, lock timeouts, killed queries, and offline mode.
    pub const TRANSIENT: &[u16] = &[
        1040, 1053, 1152, 1158, 1159, 1160, 1161, 1203, 1205, 1213, 1226, 1317, 1927, 1969, 3024, 3032, 3169,
        4031,
    ];
}

#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// It passes without a change of the connector.
    #[error("{0}")]
    Outage(String),
    #[error("the server answered with error {code}: {message}")]
    Server { code: u16, message: String },
    /// Bytes that do not follow the protocol or the binlog format.
    #[error("{0}")]
    Damaged(String),
    /// The server provably cannot continue at the offset.
    #[error("{cause}")]
    PositionLost { cause: String },
    /// Well-formed input with which the connector cannot continue. The text has the remedy.
    #[error("{0}")]
    Refused(String),
}

pub type Result<T, E = Failure> = std::result::Result<T, E>;

impl Failure {
    pub fn damaged(what: impl Display) -> Self {
        Self::Damaged(what.to_string())
    }

    pub fn in_table(name: impl Display, cause: impl Display) -> Self {
        Self::Refused(format!("table {name}: {cause}"))
    }

    pub fn has_code(&self, codes: &[u16]) -> bool {
        matches!(self, Self::Server { code, .. } if codes.contains(code))
    }

    pub fn is_outage(&self) -> bool {
        matches!(self, Self::Outage(_)) || self.has_code(code::TRANSIENT)
    }

    /// Adds the position of the event that caused the failure.
    pub fn at(self, file: &str, position: u64) -> Self {
        match self {
            Self::Damaged(cause) => Self::Refused(format!(
                "the binlog event at {file}:{position} is damaged or unknown: {cause}. Restart the task to read it \
                 again. If the error stays, connect to a replica, or reset the connector's offsets for a new snapshot"
            )),
            other if other.is_outage() => other,
            other => Self::Refused(format!("the binlog at {file}:{position}: {other}")),
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Outage(format!("the connection to the database failed: {error}"))
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        if failure.is_outage() {
            Self::Retriable(failure.to_string())
        } else {
            Self::Fatal(failure.to_string())
        }
    }
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Self {
        Self::Refused(problem.to_string())
    }
}

impl From<klamm_cdc_mysql_schema::Error> for Failure {
    fn from(error: klamm_cdc_mysql_schema::Error) -> Self {
        Self::Refused(error.to_string())
    }
}

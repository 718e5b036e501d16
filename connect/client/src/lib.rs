//! A client of Kafka Connect's REST API, for the operator, the console and the command line. It works with the native
//! worker and with Java's.
//!
//! The calls return boxed futures, so that their code is compiled only in this crate.

mod calls;
mod client;
mod error;
mod resync;
mod types;

pub use client::{Client, Login, Options};
pub use error::{Error, optional};
pub use klamm_http::client::Credentials;
pub use resync::{
    AcceptRequest, CopyResync, CopyState, Difference, DifferenceKind, RepairRequest, Resync, ResyncRequest,
    ResyncSummary, SnapshotState, Verification, VerifyRequest, VerifyState,
};
pub use types::{
    About, CheckedSetting, CheckedValue, Connector, Definition, Expand, Info, Plugin, Settings, State,
    Status, Table, Target, TaskId, Validation,
};

pub type Call<'a, T> = futures::future::BoxFuture<'a, Result<T, Error>>;

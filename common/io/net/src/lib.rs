//! Kafka listeners: TLS, framing, and limits for memory and connections. This crate knows nothing of the contents of a frame.
//!
//! A frame has a length of four bytes, big endian, and a body of that length.

mod accept;
mod budget;
mod connection;
mod duplex;
mod frame;
mod idle;
mod limits;
mod listener;
mod outgoing;
mod pipeline;
mod quota;
mod read_ahead;
mod send;
pub mod tls;
mod upload;

pub use accept::accept;
pub use budget::{Budget, Reservation};
pub use connection::{Answer, Peer, PendingAnswer, Service};
pub use duplex::Duplex;
pub use frame::{FrameError, FrameReader};
pub use limits::{Counters, Limits, LoginLimits};
pub use listener::{ListenerContext, ShutdownSignal, serve};
pub use quota::{ConnectionLimits, ConnectionQuota, ConnectionUsage, QuotaExceeded};
pub use send::{close_sink, send_all};

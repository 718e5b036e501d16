//! The gRPC service between operator and broker: `proto/control.proto` and the code that `cargo xtask gen control`
//! generates from it.

#[allow(clippy::all, clippy::pedantic, unused_results)]
#[rustfmt::skip]
mod generated;

pub use generated::*;

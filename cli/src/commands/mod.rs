//! One module per command, each with its `Arguments` and `run`.

pub mod connect;
pub mod consume;
pub mod down;
pub mod groups;
pub mod plan;
pub mod produce;
pub mod topics;
pub mod trace;
pub mod up;
pub mod users;

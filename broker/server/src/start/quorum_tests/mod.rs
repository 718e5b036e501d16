//! Tests with several controllers in one process. Each has its own disk directory, and they are connected through loopback sockets.

mod minimum;
mod nodes;
mod quorum;

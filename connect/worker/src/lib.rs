//! The native Connect worker: REST API, standalone and distributed mode.

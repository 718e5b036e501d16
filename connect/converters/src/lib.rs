//! The converters of the native worker.

//! The transformations and predicates of the native worker.

//! The source and the sink for files.

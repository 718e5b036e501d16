//! Tests with the chains and stores that the scripts beside them have written.

mod chains;
mod stores;

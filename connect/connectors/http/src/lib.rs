//! The HTTP sink for webhooks, with the settings of Confluent's connector (docs/guides/sink-http.md).
//!
//! The path and the query of a URL, the headers, and whatever a receiver repeats of them can be secrets. So no message
//! has more than the origin of a URL and the status of an answer.

mod body;
mod config;
mod ids;
mod keys;
mod login;
mod plan;
mod plugin;
mod portion;
mod receiver;
mod retries;
mod target;
mod task;
mod template;
#[cfg(test)]
mod tests;
mod window;

pub use plugin::plugins;

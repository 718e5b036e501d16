//! One module for each page, with the changes that its forms make. The pages of records are in `crate::records`.

pub mod acls;
pub mod connectors;
pub mod deleted_topics;
pub mod discards;
pub mod empty;
pub mod flow;
mod group_history;
pub mod groups;
pub mod login;
pub mod max_lag;
pub mod overview;
pub mod quotas;
pub mod register;
pub mod reset;
pub mod schemas;
pub mod settings;
pub mod timeline;
pub mod topic;
mod topic_refusals;
pub mod topic_uses;
pub mod topics;
pub mod transactions;
pub mod users;

use crate::layout::Answer;
use std::time::{Duration, Instant};

const SETTLE_MAX: Duration = Duration::from_secs(3);
const SETTLE_INTERVAL: Duration = Duration::from_millis(25);

/// Waits a short time until `is_visible` is true. The controller confirms a change before the brokers have it, and
/// the next page would otherwise show the state from before.
pub async fn settle<F: Future<Output = Answer<bool>>>(is_visible: impl Fn() -> F) {
    let deadline = Instant::now() + SETTLE_MAX;
    while is_visible().await.is_ok_and(|is_visible| !is_visible) && Instant::now() < deadline {
        tokio::time::sleep(SETTLE_INTERVAL).await;
    }
}

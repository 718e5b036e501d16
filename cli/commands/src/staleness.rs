//! The warning after a listing that may be from before an outage.
//!
//! Without a controller the brokers go on serving the metadata that they had, so a list of topics shows stopped
//! leaders as in sync. No answer says so, and the command has to ask.

use crate::output;
use klamm_sdk::Cluster;

const WARNING: &str = "No controller answers, so this may be out of date. `klamm cluster` names the cause.";

/// Call it after the output, which is then not delayed. The exit code stays 0, as that of Kafka's tools does.
pub async fn note(cluster: &Cluster) {
    if klamm_observer::is_stale(cluster).await {
        output::progress(WARNING);
    }
}

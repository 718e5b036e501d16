//! The metrics under the names that Strimzi's JMX exporter rules and kafka_exporter give them.
//!
//! They are not in the registry, which would keep a series for each partition between the scrapes. A scrape collects
//! a `Scrape`, and writes each row of the table straight into the page.

mod partitions;
mod produce_errors;
mod scrape;
mod source;
mod table;

pub(super) use partitions::ExporterRole;
pub use produce_errors::count_produce_error;

use super::Snapshot;
use crate::Host;
use scrape::Scrape;
use std::{fmt::Write, sync::Arc};

const END_MARK: &str = "# EOF\n";

/// Adds the metrics to a page of OpenMetrics text.
pub(super) async fn extend_page(
    broker: &Arc<dyn Host>,
    role: ExporterRole,
    snapshot: Snapshot,
    mut page: String,
) -> String {
    let scrape = Scrape::collect(broker, role, snapshot).await;
    // The text for thousands of partitions would delay the other tasks of a worker.
    let encode = move || {
        page.truncate(page.trim_end_matches(END_MARK).len());
        for metric in table::METRICS {
            metric.encode(&scrape, &mut page);
        }
        page + END_MARK
    };
    broker.world().blocking(encode).await
}

/// The tables of `docs/reference/kafka-metrics.md`.
#[must_use]
pub fn reference() -> String {
    let mut text = String::from("| Name | Labels | Exported by | Meaning |\n|---|---|---|---|\n");
    for metric in table::METRICS {
        let (labels, nodes) = metric.source.describe();
        let labels: Vec<_> = labels.iter().map(|label| format!("`{label}`")).collect();
        let _ = writeln!(text, "| `{}` | {} | {nodes} | {} |", metric.name, labels.join(", "), metric.help);
    }

    text += "\n## Metrics without an equivalent\n\n| Name | Reason and replacement |\n|---|---|\n";
    for (name, reason) in table::ABSENT {
        let _ = writeln!(text, "| `{name}` | {reason} |");
    }
    text
}

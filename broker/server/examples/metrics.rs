//! Prints the metrics as rows of a Markdown table. `cargo xtask gen metrics` writes them to `docs/reference/metrics.md`.
//! With the argument `kafka-names` it prints the tables of `docs/reference/kafka-metrics.md`.

use klamm_monitor::metrics::{Metrics, kafka_names};
use klamm_server::api::SERVED;

fn main() {
    if std::env::args().any(|argument| argument == "kafka-names") {
        print!("{}", kafka_names::reference());
        return;
    }

    let metrics = Metrics::new(SERVED.iter().map(|(key, _)| *key));
    for metric in metrics.definitions() {
        let labels: Vec<_> = metric.labels.iter().map(|label| format!("`{label}`")).collect();
        let kafka = if metric.kafka.is_empty() { String::new() } else { format!("`{}`", metric.kafka) };
        let (name, kind, labels, help) = (&metric.name, metric.kind, labels.join(", "), metric.help);
        println!("| `{name}` | {kind} | {labels} | {help} | {kafka} |");
    }
}

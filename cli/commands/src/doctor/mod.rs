//! `klamm doctor`: observes a cluster twice, and prints the health and the findings of `klamm-advice`.

mod text;
mod workers;

pub use workers::Workers;

use crate::{
    connection::Connection,
    output::{self, Format},
};
use anyhow::ensure;
use clap::{Args, ValueEnum};
use klamm_advice::{Advice, Health, Severity, State, Status, advise};
use klamm_observer::observe;
use klamm_sdk::Cluster;
use std::time::Duration;

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    observation: Observation,
    /// Exit with code 1 if there is a finding of this severity or a higher one
    #[arg(long, value_enum, value_name = "SEVERITY")]
    fail_on: Option<Threshold>,
    #[command(flatten)]
    workers: Workers,
    #[command(flatten)]
    connection: Connection,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table)]
    output: Format,
}

#[derive(Args)]
pub struct Observation {
    /// Time for which the cluster is observed; below 6 the rules about lag and load are skipped
    #[arg(long, default_value_t = 10, value_parser = crate::duration::seconds_in(0..=3600))]
    seconds: u64,
}

#[derive(Clone, Copy, ValueEnum)]
enum Threshold {
    Critical,
    Warning,
    Hint,
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let (_, advice) =
        arguments.observation.examine(&arguments.connection.cluster()?, Some(&arguments.workers)).await?;
    match arguments.output {
        Format::Json => output::json(&serde_json::to_value(&advice)?)?,
        Format::Table => output::write(text::render(&advice).as_bytes())?,
    }
    let Some(threshold) = arguments.fail_on else { return Ok(()) };
    let severity = match threshold {
        Threshold::Critical => Severity::Critical,
        Threshold::Warning => Severity::Warning,
        Threshold::Hint => Severity::Hint,
    };
    let is_healthy = advice.findings.iter().all(|finding| finding.severity > severity);
    ensure!(is_healthy, "there are findings of the severity {} or higher", severity.name());
    Ok(())
}

/// Prints the first line of a view whose standard output is a table that scripts read.
pub fn announce(health: &Health) {
    output::progress(output::escape(&health.to_string()));
}

impl Observation {
    /// Returns the last state, and the advice.
    pub async fn examine(
        &self,
        cluster: &Cluster,
        workers: Option<&Workers>,
    ) -> anyhow::Result<(State, Advice)> {
        let look = async || {
            let mut state = observe(cluster).await?;
            if let Some(workers) = workers {
                workers.observe(cluster, &mut state).await?;
            }
            anyhow::Ok(state)
        };

        let first = look().await?;
        let advice = advise(&first, None);
        // Without a controller, figures about load and lag are of no use to anybody.
        if self.seconds == 0 || first.is_stale() {
            return Ok((first, advice));
        }

        if matches!(advice.health.status, Status::Failing | Status::Degraded) {
            announce(&advice.health);
        }
        output::progress(format_args!("Observing the cluster for {} s.", self.seconds));
        tokio::time::sleep(Duration::from_secs(self.seconds)).await;

        let state = look().await?;
        let advice = advise(&state, Some(&first));
        Ok((state, advice))
    }
}

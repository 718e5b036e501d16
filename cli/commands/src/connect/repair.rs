//! `klamm connect repair`.

use super::verify;
use crate::output;
use anyhow::bail;
use clap::Args;
use klamm_connect_client::{RepairRequest, VerifyRequest, VerifyState};

#[derive(Args)]
#[group(id = "repair")]
pub struct Arguments {
    #[command(flatten)]
    copies: verify::Arguments,
    /// Write the missing and the changed rows, and delete the extra ones that this source has written
    #[arg(long)]
    execute: bool,
    /// Delete in this sink even if it is an archive or may have other writers, or if the database may be another one
    #[arg(long, value_name = "SINK")]
    delete_in: Vec<String>,
}

pub async fn run(Arguments { copies, execute, delete_in }: Arguments) -> anyhow::Result<()> {
    let verify::Arguments { sink: name, tables, rate, query } = copies;
    let worker = query.worker_of(&name).await?.client;

    let reports = if execute {
        let request = RepairRequest { tables, rate, delete_in: delete_in.clone() };
        verify::await_end(&worker, &name, &worker.repair(&name, &request).await?).await?
    } else {
        verify::compare(&worker, &name, &VerifyRequest { tables, rate }).await?
    };
    verify::print(query.output, &reports)?;
    verify::check_compared(&reports)?;

    if !execute {
        super::resync::tell_deletions(&reports, &delete_in);
        output::progress(
            "Nothing was changed. With --execute, the copies get the missing and the changed rows.",
        );
    } else if let Some(report) = reports.iter().find(|report| report.state == VerifyState::Different) {
        let advice = if report.extra > report.deleted {
            format!("; add `--delete-in {}` to delete the extra rows", report.sink)
        } else {
            String::new()
        };
        bail!("{}{advice}", output::escape(&report.describe_left(&report.table)));
    }
    Ok(())
}

//! `klamm connect`: runs the native worker or that of Apache Kafka, and shows what the tasks of a worker do.

mod choice;
mod debezium;
mod jars;
mod java;
mod maven;
mod repository;
mod settings;
mod spelling;
mod status;
mod tasks;
mod worker;

pub use choice::needs_java;

use crate::output::Format;
use clap::{Args, Subcommand};
use std::path::PathBuf;

/// Version of Apache Kafka whose worker is started.
const VERSION: &str = "4.3.1";

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
    /// Settings of the worker, as for connect-standalone.sh or connect-distributed.sh
    #[arg(required = true, value_name = "WORKER.properties")]
    worker: Option<PathBuf>,
    /// Settings of a connector, as .properties or JSON
    #[arg(value_name = "CONNECTOR.properties")]
    connectors: Vec<PathBuf>,
    /// Take this worker; otherwise the native one runs if it has all classes of the files
    #[arg(
        long = "worker",
        env = "KLAMM_CONNECT_WORKER",
        value_enum,
        ignore_case = true,
        value_name = "KIND"
    )]
    kind: Option<choice::Kind>,
    /// Check the files, and start nothing
    #[arg(long)]
    check: bool,
}

#[derive(Subcommand)]
enum Action {
    /// Show the state, speed, lag and errors of all tasks of a worker
    Status {
        /// REST address of the worker
        #[arg(long, env = "KLAMM_CONNECT", default_value = "http://localhost:8083", value_name = "URL")]
        url: String,
        /// Output format
        #[arg(long, short = 'o', value_enum, default_value_t = Format::Table)]
        output: Format,
    },
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    match (arguments.action, arguments.worker) {
        (Some(Action::Status { url, output }), _) => status::run(&url, output).await,
        (None, Some(worker)) => {
            worker::run(&worker, &arguments.connectors, arguments.kind, arguments.check).await
        }
        (None, None) => Ok(()), // clap requires the file of the worker
    }
}

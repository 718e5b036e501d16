//! `klamm connect`: runs the native worker or that of Apache Kafka, and shows what the tasks of a worker do.

mod choice;
mod classes;
mod control;
mod debezium;
mod guard;
mod jars;
mod java;
mod login;
mod maven;
pub mod pending_build;
mod repair;
mod repository;
mod resync;
mod settings;
mod spelling;
mod status;
mod tasks;
mod verify;
mod worker;

pub use choice::needs_java;
pub use login::{client, withheld_login, worker_login};

use crate::{connection::Connection, output::Format};
use anyhow::ensure;
use clap::{Args, Subcommand};
use std::path::{Path, PathBuf};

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
    /// List the connectors of a worker
    List(Query),
    /// Show the state, speed, lag and errors of all tasks of a worker
    Status(Query),
    /// Pause a connector and its tasks; a Connector resource with another spec.state undoes this
    Pause(control::Arguments),
    /// Resume a paused or stopped connector; a Connector resource with another spec.state undoes this
    Resume(control::Arguments),
    /// Restart a connector and its tasks; one that is paused stays paused
    Restart(control::Restart),
    /// Clear the notices and the counts of changed values of a connector, without a repair
    Accept(control::Accept),
    /// Write the rows in which a copy differs from its source, and publish nothing; shows them, and acts with --execute
    Repair(repair::Arguments),
    /// Send all rows of a source's tables again, and make their copies equal to them; shows what it would delete, and acts with --execute
    Resync(resync::Arguments),
    /// Compare the tables of a sink with their source; exits with 1 if they differ
    Verify(verify::Arguments),
}

#[derive(Args)]
struct Query {
    /// REST address of the worker
    #[arg(long, env = "KLAMM_CONNECT", default_value = "http://localhost:8083", value_name = "URL")]
    url: String,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table)]
    output: Format,
    #[command(flatten)]
    connection: Connection,
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    match (arguments.action, arguments.worker) {
        (Some(Action::List(query)), _) => status::list(&query.url, &query.connection, query.output).await,
        (Some(Action::Status(query)), _) => status::run(&query.url, &query.connection, query.output).await,
        (Some(Action::Pause(arguments)), _) => control::pause(&arguments).await,
        (Some(Action::Resume(arguments)), _) => control::resume(&arguments).await,
        (Some(Action::Restart(arguments)), _) => control::restart(&arguments).await,
        (Some(Action::Accept(arguments)), _) => control::accept(&arguments).await,
        (Some(Action::Repair(arguments)), _) => repair::run(arguments).await,
        (Some(Action::Resync(arguments)), _) => resync::run(arguments).await,
        (Some(Action::Verify(arguments)), _) => verify::run(arguments).await,
        (None, Some(worker)) => {
            refuse_unknown_command(&worker)?;
            worker::run(&worker, &arguments.connectors, arguments.kind, arguments.check).await
        }
        (None, None) => Ok(()), // clap requires the file of the worker
    }
}

/// A plain word that names no file, such as `delete`, was meant as a command.
fn refuse_unknown_command(worker: &Path) -> anyhow::Result<()> {
    let word = worker.to_string_lossy();
    let is_command = word != "-" && !word.contains(['.', '/']) && (worker.is_dir() || !worker.exists());

    ensure!(
        !is_command,
        "{word} is neither a command nor a file. `klamm connect list` shows connectors, `klamm connect status` shows \
         tasks, and `klamm connect WORKER.properties` starts a worker. To create or delete a connector, \
         use the console or the worker's REST API"
    );
    Ok(())
}

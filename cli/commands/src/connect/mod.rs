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
mod offsets;
pub mod pending_build;
mod query;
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
pub use classes::has_plugin;
pub use debezium::debezium_sources;
pub use login::{client, withheld_login, worker_login};

use anyhow::ensure;
use clap::{Args, Subcommand};
use query::Query;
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
    /// For `klamm up`: the class of a Debezium source that will come through the REST API
    #[arg(long, hide = true, value_name = "CLASS")]
    debezium: Vec<String>,
}

#[derive(Subcommand)]
enum Action {
    /// List the connectors
    List(Query),
    /// Show the state, speed, lag and errors of all tasks
    Status(Query),
    /// Pause a connector and its tasks; a Connector resource with another spec.state undoes this
    Pause(control::Arguments),
    /// Resume a paused or stopped connector; a Connector resource with another spec.state undoes this
    Resume(control::Arguments),
    /// Stop a connector and end its tasks; it keeps its settings and offsets
    Stop(control::Arguments),
    /// Delete a connector; its offsets and its data stay
    Delete(control::Arguments),
    /// Show the offsets of a connector, or rewind it; shows the change, and acts with --execute
    Offsets(offsets::Arguments),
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

pub async fn run(mut arguments: Arguments) -> anyhow::Result<()> {
    match (arguments.action.take(), arguments.worker.take()) {
        (Some(Action::List(query)), _) => status::list(&query).await,
        (Some(Action::Status(query)), _) => status::run(&query).await,
        (Some(Action::Pause(arguments)), _) => control::pause(&arguments).await,
        (Some(Action::Resume(arguments)), _) => control::resume(&arguments).await,
        (Some(Action::Stop(arguments)), _) => control::stop(&arguments).await,
        (Some(Action::Delete(arguments)), _) => control::delete(&arguments).await,
        (Some(Action::Offsets(arguments)), _) => offsets::run(&arguments).await,
        (Some(Action::Restart(arguments)), _) => control::restart(&arguments).await,
        (Some(Action::Accept(arguments)), _) => control::accept(&arguments).await,
        (Some(Action::Repair(arguments)), _) => repair::run(arguments).await,
        (Some(Action::Resync(arguments)), _) => resync::run(arguments).await,
        (Some(Action::Verify(arguments)), _) => verify::run(arguments).await,
        (None, Some(worker)) => {
            refuse_unknown_command(&worker)?;
            worker::run(&worker, &arguments).await
        }
        (None, None) => Ok(()), // clap requires the file of the worker
    }
}

/// A plain word that names no file, such as `create`, was meant as a command.
fn refuse_unknown_command(worker: &Path) -> anyhow::Result<()> {
    let word = worker.to_string_lossy();
    let is_command = word != "-" && !word.contains(['.', '/']) && (worker.is_dir() || !worker.exists());

    ensure!(
        !is_command,
        "{word} is neither a command nor a file. `klamm connect list` shows connectors, `klamm connect status` shows \
         tasks, and `klamm connect WORKER.properties` starts a worker. To create a connector, use \
         `klamm up -f`, the console or the worker's REST API"
    );
    Ok(())
}

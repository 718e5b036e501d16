//! The commands of `klamm`: they run a cluster on this machine, and work with the topics, records and groups of any
//! Kafka cluster. Each command is a module with its `Arguments` and `run`.
//!
//! Exit codes: 0 success, 1 failure with one line on standard error, 2 wrong usage. `klamm run` passes others on.

#![deny(clippy::print_stdout, clippy::print_stderr)] // these macros panic when the reader closes the pipe: use `output`

mod acls;
mod backup;
mod bench;
mod cluster;
mod completions;
mod configs;
mod connect;
mod connection;
mod console;
mod consume;
mod doctor;
mod down;
mod duration;
mod groups;
mod input;
mod local;
mod login;
mod migrate;
mod optimisation;
mod output;
mod pipe;
mod place;
mod plan;
mod produce;
mod profiles;
mod quotas;
mod report;
mod resources;
mod schemas;
mod spellings;
mod staleness;
mod standby;
mod timeline;
mod topics;
mod trace;
mod transactions;
mod up;
mod users;

use clap::{Parser, Subcommand};
use std::process::ExitCode;

/// Run a Kafka-compatible cluster on this machine, and work with topics, records and consumer groups
#[derive(Parser)]
#[command(name = "klamm", version, arg_required_else_help = true)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Start a cluster on this machine, or change the running one
    Up(up::Arguments),
    /// Run a command, such as your tests, beside a temporary cluster on free ports
    Run(up::temporary::run::Arguments),
    /// Own the processes of a cluster of `klamm up`
    #[command(hide = true)]
    Supervise(local::supervise::Arguments),
    /// Keep the sample data of `klamm up` moving
    #[command(hide = true)]
    SampleData(up::sample::Arguments),
    /// Stop the cluster that `klamm up` started, or one of its brokers
    Down(down::Arguments),
    /// Show what runs in the cluster of `klamm up`, and where
    Status(up::status::Arguments),
    /// Print or follow the logs of the cluster of `klamm up`
    Logs(up::logs::Arguments),
    /// Show what a changed Cluster will restart and move on Kubernetes, and whether changed Schemas are compatible
    Plan(plan::Arguments),
    /// Print the partitions for `klamm plan`, inside a broker's pod
    #[command(hide = true)]
    Placement(plan::placement::Arguments),
    /// Print an answer of the schema registry for `klamm plan`, inside a broker's pod
    #[command(hide = true)]
    ReadRegistry(plan::schemas::Arguments),
    /// List, describe, create, change, delete and restore topics
    Topics(topics::Arguments),
    /// List, describe, reset and delete groups
    Groups(groups::Arguments),
    /// Show brokers, quorum and health; elect leaders, move replicas and change settings
    Cluster(cluster::Arguments),
    /// Describe and verify a backup, and hold its restore points
    Backup(backup::Arguments),
    /// Show the state of a standby cluster, promote it, fail over to it, and switch back
    Standby(standby::Arguments),
    /// List, describe and abort transactions
    Transactions(transactions::Arguments),
    /// List, create and delete users with passwords
    Users(users::Arguments),
    /// List, add and delete permissions
    Acls(acls::Arguments),
    /// List, set and delete the quotas of users, client ids and addresses
    Quotas(quotas::Arguments),
    /// Save the address and credentials of each cluster under a name
    Profiles(profiles::Arguments),
    /// Log in with your company account (single sign-on); the profile keeps and renews the token
    Login(login::LoginArguments),
    /// Delete and revoke the tokens of `klamm login`
    Logout(login::Arguments),
    /// List, show, register, check, compare and import the schemas of records
    Schemas(schemas::Arguments),
    /// Send each line of standard input, or each row of CSV, as a record
    Produce(produce::Arguments),
    /// Print the records of topics
    Consume(Box<consume::Arguments>),
    /// Show the slowest produced batches, with the time of each stage
    Trace(trace::Arguments),
    /// Find what is wrong with machines, cluster, topics, clients and groups, and what to change
    Doctor(doctor::Arguments),
    /// Show what happened and who did it: elections, restarts, and changes of topics, configuration and ACLs
    Timeline(timeline::Arguments),
    /// Replace Apache Kafka in place, node by node
    Migrate(migrate::Arguments),
    /// Measure a cluster with your records, and show what batch size, compression and partitions would gain
    Bench(bench::Arguments),
    /// Collect a bug report without records and secrets
    Report(report::Arguments),
    /// Run a worker of Kafka Connect, and show and control connectors
    Connect(connect::Arguments),
    /// Serve web pages about a cluster: brokers, topics, records, groups, schemas, connectors and permissions
    Console(console::Arguments),
    /// Print the completion script of a shell
    Completions { shell: clap_complete::Shell },
    /// Print the names that complete the last word, for the completion scripts
    #[command(hide = true)]
    CompleteNames { words: Vec<String> },
}

impl Command {
    /// What a person at a terminal reads if the command has shown nothing for a while.
    fn waiting_hint(&self) -> &'static str {
        match self {
            Self::Consume(arguments) => arguments.waiting_hint(),
            Self::Produce(_) => "sending the records of standard input until it ends",
            Self::Logs(_) => "waiting for new lines; Ctrl-C ends it",
            Self::Down(_) => "waiting for the processes to stop",
            Self::Up(_) | Self::Run(_) => "waiting for the cluster",
            _ => "waiting for an answer; Ctrl-C ends it",
        }
    }
}

/// Ends the program with the exit code of another one, which has already explained itself.
#[derive(Debug, thiserror::Error)]
#[error("exit code {0}")]
struct Exit(i32);

/// Runs the command in the arguments of this process.
pub fn main() -> ExitCode {
    let arguments = Arguments::parse_from(spellings::translate(std::env::args_os().collect()));
    output::break_silence(arguments.command.waiting_hint());
    match complete(run(arguments.command)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) if error.is::<output::Closed>() => ExitCode::SUCCESS,
        // `ExitCode` has only 8 of the 32 bits of Windows.
        Err(ref error) if let Some(Exit(code)) = error.downcast_ref::<Exit>() => std::process::exit(*code),
        Err(error) => {
            let hint = if connection::lacks_local_cluster(&error) {
                "; `klamm up` starts a cluster, and -b names another one"
            } else {
                ""
            };
            output::progress(format_args!("klamm: {error:#}{hint}"));
            ExitCode::FAILURE
        }
    }
}

/// Runs a command, and waits only briefly for work that it has given up.
///
/// A name lookup cannot be cancelled, and takes ten seconds or more if the resolver is silent. Dropping the runtime
/// would wait for it.
fn complete(command: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let result = runtime.block_on(command);

    runtime.shutdown_timeout(std::time::Duration::from_secs(1));
    result
}

async fn run(command: Command) -> anyhow::Result<()> {
    match command {
        Command::Up(arguments) => up::run(arguments).await,
        Command::Run(arguments) => up::temporary::run::run(arguments).await,
        Command::Supervise(arguments) => local::supervise::run(arguments).await,
        Command::SampleData(arguments) => up::sample::run(arguments).await,
        Command::Down(arguments) => down::run(&arguments).await,
        Command::Status(arguments) => up::status::run(&arguments).await,
        Command::Logs(arguments) => up::logs::run(&arguments).await,
        Command::Plan(arguments) => plan::run(&arguments).await,
        Command::ReadRegistry(arguments) => plan::schemas::read_registry(arguments).await,
        Command::Placement(arguments) => plan::placement::run(arguments).await,
        Command::Topics(arguments) => topics::run(arguments).await,
        Command::Backup(arguments) => backup::run(arguments).await,
        Command::Standby(arguments) => standby::run(arguments).await,
        Command::Groups(arguments) => groups::run(arguments).await,
        Command::Transactions(arguments) => transactions::run(arguments).await,
        Command::Users(arguments) => users::run(arguments).await,
        Command::Schemas(arguments) => schemas::run(arguments).await,
        Command::Produce(arguments) => produce::run(arguments).await,
        Command::Consume(arguments) => consume::run(*arguments).await,
        Command::Trace(arguments) => trace::run(arguments).await,
        Command::Console(arguments) => console::run(arguments).await,
        Command::Doctor(arguments) => doctor::run(arguments).await,
        Command::Timeline(arguments) => timeline::run(arguments).await,
        Command::Migrate(arguments) => migrate::run(arguments).await,
        Command::Bench(arguments) => bench::run(arguments).await,
        Command::Report(arguments) => report::run(arguments).await,
        Command::Connect(arguments) => connect::run(arguments).await,
        Command::Cluster(arguments) => cluster::run(arguments).await,
        Command::Acls(arguments) => acls::run(arguments).await,
        Command::Quotas(arguments) => quotas::run(arguments).await,
        Command::Profiles(arguments) => profiles::run(arguments),
        Command::Login(arguments) => login::log_in(arguments).await,
        Command::Logout(arguments) => login::log_out(arguments).await,
        Command::Completions { shell } => completions::print_script::<Arguments>(shell),
        Command::CompleteNames { words } => completions::print_names::<Arguments>(words).await,
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn options_do_not_collide() {
        <super::Arguments as clap::CommandFactory>::command().debug_assert();
    }

    #[test]
    fn a_command_ends_before_a_lookup_that_it_has_given_up() {
        let (answer, answered) = std::sync::mpsc::channel::<()>();
        let (begin, begun) = tokio::sync::oneshot::channel();

        let result = super::complete(async {
            tokio::task::spawn_blocking(move || {
                begin.send(()).unwrap();
                answered.recv_timeout(std::time::Duration::from_secs(60))
            });
            Ok(begun.await?)
        });

        assert!(result.is_ok());
        assert!(answer.send(()).is_ok(), "the command has waited for the end of the lookup");
    }
}

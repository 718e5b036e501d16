//! The program `klamm-worker`.

mod plugins;
mod reference;

pub use klamm_connect_api::panics::is_caught as catches_panic;

use clap::Parser;
use klamm_worker::{CheckOptions, Checked, Loggers, Refusal};
use klamm_world::real::platform::{self, Shutdown};
use std::{io, path::PathBuf, process::ExitCode};
use tokio_util::sync::CancellationToken;

/// A task uses one thread at a time, and each thread has its own memory in the allocator.
const THREADS_MAX: usize = 8;

/// A worker of Kafka Connect that needs no Java. It is distributed if its settings have group.id.
#[derive(Parser)]
#[command(name = "klamm-worker", version)]
#[command(
    after_help = "Exit status: 1 after a failure, 2 for invalid files, 3 if the files need Kafka's Java worker."
)]
struct Arguments {
    /// Settings of the worker
    #[arg(required_unless_present_any = ["classes", "settings"], value_name = "WORKER.properties")]
    worker: Option<PathBuf>,
    /// Settings of a connector, as .properties or JSON
    #[arg(value_name = "CONNECTOR.properties")]
    connectors: Vec<PathBuf>,
    /// Check the files, and start nothing
    #[arg(long)]
    check: bool,
    /// For `klamm connect`: a CDC connector that last ran on Java needs Java
    #[arg(long, hide = true)]
    keep_java: bool,
    /// For `klamm connect`: the check only precedes a start, so it reads no topics
    #[arg(long, hide = true)]
    before_start: bool,
    /// List the classes of connectors
    #[arg(long, conflicts_with = "worker")]
    classes: bool,
    /// Describe the settings and the metrics of all connectors, as Markdown
    #[arg(long, conflicts_with_all = ["worker", "classes"])]
    settings: bool,
    /// Log as JSON
    #[arg(long, env = "KLAMM_LOG_JSON")]
    log_json: bool,
}

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    platform::prepare_terminal();
    platform::raise_open_files(); // macOS begins with 256

    let arguments = Arguments::parse();
    let threads = std::thread::available_parallelism().map_or(1, usize::from).clamp(2, THREADS_MAX);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(threads).enable_all().build();
    let outcome = runtime.map_err(|error| error.to_string()).and_then(|runtime| {
        let outcome = runtime.block_on(run(arguments));
        // A read of the standard input would never end.
        runtime.shutdown_background();
        outcome
    });
    outcome.unwrap_or_else(|reason| {
        eprintln!("klamm-worker: {reason}");
        ExitCode::FAILURE
    })
}

async fn run(arguments: Arguments) -> Result<ExitCode, String> {
    let plugins = plugins::all();
    if arguments.settings {
        print!("{}", reference::page(&plugins.0.iter().map(|plugin| plugin.about()).collect::<Vec<_>>()));
        return Ok(ExitCode::SUCCESS);
    }
    let Some(worker) = &arguments.worker else {
        plugins.0.iter().flat_map(|plugin| plugin.about().classes).for_each(|class| println!("{class}"));
        return Ok(ExitCode::SUCCESS);
    };
    let (loggers, mut report) = (Loggers::install(arguments.log_json), Vec::new());
    let options = CheckOptions {
        keeps_java: arguments.keep_java,
        reads_topics: arguments.check && !arguments.before_start,
    };
    let checked = Checked::of(worker, &arguments.connectors, plugins, options, &mut report).await;
    report.iter().for_each(|line| eprintln!("{line}"));
    match checked {
        Err(Refusal::Invalid) => Ok(ExitCode::from(2)),
        Err(Refusal::NeedsJava) => Ok(ExitCode::from(3)),
        Ok(_) if arguments.check => Ok(ExitCode::SUCCESS),
        Ok(checked) => {
            let stop = stop_on_signal().map_err(|error| error.to_string())?;
            klamm_worker::serve(checked, loggers, stop).await.map(|()| ExitCode::SUCCESS)
        }
    }
}

/// Further signals change nothing: a terminal and `klamm connect` both send one.
fn stop_on_signal() -> io::Result<CancellationToken> {
    let stop = CancellationToken::new();
    let requested = stop.clone();
    let mut shutdown = Shutdown::listen()?;

    tokio::spawn(async move {
        shutdown.requested().await;
        requested.cancel();
    });
    Ok(stop)
}

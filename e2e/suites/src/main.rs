//! The suites that start brokers as processes. `cargo xtask` builds this program and hands its arguments to it.

mod broker;
mod clients;
mod compare;
mod installation;
mod protocol;

use std::path::PathBuf;

use clap::Parser;
use klamm_tools::shell;

#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Suite {
    /// Test a broker with Kafka clients and tools of other projects
    Clients(clients::Args),
    /// Send the same requests to Apache Kafka and to Klamm, and compare the answers (needs Maven and Java)
    Compare(compare::Args),
    /// Compare the protocol with Kafka's own definitions and classes (needs Maven and Java)
    CompareProtocol,
    /// Run a cluster from the programs of an archive
    Archive { archive: PathBuf },
    /// Run a cluster from the programs that `cargo install` builds
    CargoInstall,
}

fn main() -> anyhow::Result<()> {
    match Suite::parse() {
        Suite::Clients(args) => clients::run(&args),
        Suite::Compare(args) => compare::run(&args),
        Suite::CompareProtocol => protocol::compare(),
        Suite::Archive { archive } => installation::archive(&archive),
        Suite::CargoInstall => installation::cargo_install(),
    }
}

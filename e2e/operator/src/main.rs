//! `local-kubernetes` runs a real Kubernetes on this machine, for tests and for manual use.
//! See `e2e/operator/README.md`.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::Parser;
use klamm_e2e::kubernetes::{Family, Machine, Tools, inside};

/// Commands for local Kubernetes clusters.
#[derive(Parser)]
#[command(name = "local-kubernetes", about = "A real Kubernetes on one Linux machine, without Docker")]
enum Command {
    /// Start a cluster and print its folder when all nodes are ready
    Up {
        /// Number of nodes
        #[arg(long, default_value_t = 3)]
        nodes: usize,
        /// Give nodes, pods and Services only IPv6 addresses
        #[arg(long)]
        ipv6: bool,
    },
    /// Stop a cluster, or all of them, and remove everything that belongs to it
    Down { folder: Option<PathBuf> },
    /// Print the folders of the running clusters
    List,
    /// Import image archives into every node
    Load { folder: PathBuf, archives: Vec<PathBuf> },
    /// Print the path of the Go program with all components. The node image for kind contains it, too
    Program,
    /// Run a program in the network of a cluster, with KUBECONFIG set
    Enter {
        folder: PathBuf,
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, required = true)]
        program: Vec<String>,
    },
    /// First process of a cluster. `up` starts it
    #[command(hide = true)]
    Inside { folder: PathBuf, nodes: usize },
}

fn main() -> Result<()> {
    match Command::parse() {
        Command::Up { nodes, ipv6 } => {
            let family = if ipv6 { Family::V6 } else { Family::V4 };
            println!("{}", Machine::start(nodes, family)?.folder().display());
        }
        Command::Down { folder: Some(folder) } => Machine::at(&folder)?.stop()?,
        Command::Down { folder: None } => {
            Machine::running().iter().try_for_each(|f| Machine::at(f)?.stop())?
        }
        Command::List => Machine::running().iter().for_each(|folder| println!("{}", folder.display())),
        Command::Load { folder, archives } => load(&Machine::at(&folder)?, &archives)?,
        Command::Program => {
            println!("{}", std::fs::canonicalize(Tools::prepare()?.program("kubectl"))?.display())
        }
        Command::Enter { folder, program } => {
            let error = Machine::at(&folder)?.enter(&program)?.exec();
            return Err(error).with_context(|| format!("{} could not be started", program[0]));
        }
        Command::Inside { folder, nodes } => inside::run(&folder, nodes)?,
    }
    Ok(())
}

fn load(machine: &Machine, archives: &[PathBuf]) -> Result<()> {
    for number in 1..=machine.nodes() {
        for archive in archives {
            machine.node(number).load(archive)?;
        }
    }
    Ok(())
}

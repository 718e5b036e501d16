//! `launch-broker`: the launcher for suites that are not written in Rust.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;

use anyhow::{Context, Result, bail};
use clap::Parser;
use klamm_launcher::{Kind, Member, Node, Topology, clock, disk, unused_port};

#[derive(Parser)]
#[command(name = "launch-broker", about = "Configures, formats and starts a broker of Klamm or Apache Kafka")]
enum Command {
    /// Print unused ports of loopback, one in each line
    Ports { count: usize },
    /// Write the settings of a node
    Configure(Settings),
    /// Write the settings of a node and format its log directory
    Format {
        #[command(flatten)]
        settings: Settings,
        /// More options of the broker's own `format`
        #[arg(last = true)]
        options: Vec<String>,
    },
    /// Replace this process by the broker, whose output goes to broker.log in its folder
    Start {
        #[command(flatten)]
        place: Place,
        /// Start the broker in the background and print its process id
        #[arg(long)]
        detach: bool,
        /// Options of Kafka's JVM
        #[arg(last = true)]
        java_options: Vec<String>,
    },
    /// Delay each write and sync of a broker, or those of some files, from the output "attached" until SIGTERM
    DelayWrites { pid: i32, seconds: u32, files: Vec<PathBuf> },
    /// Block all writes to a file system on a loop device, from the first line of output until the input closes
    FreezeDisk { mount: PathBuf },
    /// Take all free space of a file system
    FillDisk { mount: PathBuf },
    /// Free the space that fill-disk has taken
    FreeDisk { mount: PathBuf },
    /// Set the offset of a node's wall clock, such as +8d, and print the variables that the node must start with
    SetClock {
        folder: PathBuf,
        #[arg(allow_hyphen_values = true)]
        offset: String,
    },
}

#[derive(clap::Args)]
struct Place {
    #[arg(value_parser = ["klamm", "kafka"])]
    broker: String,
    /// Folder of the node
    folder: PathBuf,
    /// Klamm's program
    #[arg(long, env = "KLAMM_BROKER", default_value = "klamm-broker")]
    program: PathBuf,
    /// Kafka's class path
    #[arg(long, env = "JARS", required_if_eq("broker", "kafka"))]
    jars: Option<String>,
}

#[derive(clap::Args)]
struct Settings {
    #[command(flatten)]
    place: Place,
    /// Id of the node
    id: i32,
    /// Each node of the cluster, as ID,CLIENTS,CONTROLLERS. A node without an address for controllers does not vote
    #[arg(required = true, value_parser = member)]
    members: Vec<Member>,
    /// Use controller.quorum.voters in place of a dynamic quorum
    #[arg(long)]
    static_quorum: bool,
    /// More lines of settings
    #[arg(long, default_value = "")]
    more: String,
}

fn member(text: &str) -> Result<Member> {
    let [id, clients, controllers] = text.split(',').collect::<Vec<_>>()[..] else {
        bail!("expected ID,CLIENTS,CONTROLLERS")
    };
    let address = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let votes = !controllers.is_empty();
    Ok(Member { id: id.parse()?, clients: address(clients), controllers: address(controllers), votes })
}

impl Place {
    fn node(&self) -> Result<Node> {
        let kind = match &self.jars {
            Some(jars) if self.broker == "kafka" => Kind::Kafka(jars.clone()),
            _ => Kind::Klamm(self.program.clone()),
        };
        Node::new(kind, &self.folder)
    }
}

impl Settings {
    fn topology(&self) -> Topology {
        Topology { members: self.members.clone(), static_quorum: self.static_quorum }
    }
}

fn main() -> Result<()> {
    match Command::parse() {
        Command::Ports { count } => (0..count).try_for_each(|_| {
            println!("{}", unused_port()?);
            Ok(())
        }),
        Command::Configure(settings) => {
            settings.place.node()?.configure(&settings.topology(), settings.id, &settings.more)
        }
        Command::Format { settings, options } => {
            let options: Vec<&str> = options.iter().map(String::as_str).collect();
            settings.place.node()?.format(&settings.topology(), settings.id, &settings.more, &options)
        }
        Command::Start { place, detach, java_options } => {
            let mut node = place.node()?;
            node.java_options = java_options;
            let mut command = node.start_command()?;
            let child = if detach { command.spawn() } else { Err(command.exec()) };
            println!("{}", child.with_context(|| format!("cannot start {command:?}"))?.id());
            Ok(())
        }
        Command::DelayWrites { pid, seconds, files } => {
            Err(disk::delay_command(pid, seconds, &files).exec()).context("cannot start strace")
        }
        Command::FreezeDisk { mount } => Err(disk::freeze_command(&mount)?.exec()).context("cannot start sh"),
        Command::FillDisk { mount } => disk::fill(&mount),
        Command::FreeDisk { mount } => disk::free(&mount),
        Command::SetClock { folder, offset } => {
            clock::set_offset(&folder, &offset)?;
            println!("{}", clock::variables(&std::path::absolute(folder)?, &clock::WALL_ONLY).join("\n"));
            Ok(())
        }
    }
}

//! `klamm report`: writes what a bug report needs into one JSON file, without records and without secrets.
//!
//! A part that cannot be read is replaced by its error, because a report is needed most when the cluster is broken.

mod cluster;
mod logs;
mod secrets;

use crate::{
    connection::Connection,
    doctor::Observation,
    local::{DataFolder, write_secret},
    output,
};
use clap::Args;
use klamm_security::redaction::Secrets;
use serde_json::json;
use std::path::{Path, PathBuf};

#[derive(Args)]
pub struct Arguments {
    /// File to write; - is standard output
    #[arg(long, short, default_value = "klamm-report.json", value_name = "FILE")]
    file: PathBuf,
    /// Log of a broker to include, in addition to those of `klamm up`; can be repeated
    #[arg(long, value_name = "FILE")]
    log: Vec<PathBuf>,
    #[command(flatten)]
    observation: Observation,
    #[command(flatten)]
    data: DataFolder,
    #[command(flatten)]
    connection: Connection,
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let (client, mut secrets) = (arguments.connection.cluster()?, Secrets::default());
    arguments.connection.properties()?.iter().for_each(|(name, value)| secrets.learn(name, value));
    let mut logs = arguments.log.iter().map(|file| logs::read(file)).collect::<anyhow::Result<Vec<_>>>()?;

    let (cluster, advice) = match arguments.observation.examine(&client, None).await {
        Ok((state, advice)) => (cluster::describe(&client, &state).await, Some(advice)),
        Err(error) => {
            output::progress(format_args!("The report lacks the cluster: {error:#}"));
            (json!({"error": format!("{error:#}")}), None)
        }
    };
    logs.extend(logs::of_local_cluster(&arguments.data.path, cluster["id"].as_str(), &mut secrets));
    let logs: Vec<_> = logs.iter().map(|log| log.without(&secrets)).collect();

    let report = json!({
        "time": format!("{:.0}", jiff::Timestamp::now()),
        "command": {
            "version": env!("CARGO_PKG_VERSION"),
            "kernel": klamm_world::real::platform::kernel_release(),
            "architecture": std::env::consts::ARCH,
        },
        "advice": advice,
        "cluster": cluster,
        "logs": logs,
    });
    if arguments.file == Path::new("-") {
        return output::json(&report);
    }
    write_secret(&arguments.file, &*output::escape_lines(&format!("{report:#}\n")))?;
    output::line(format_args!(
        "Wrote {}. It has no records, passwords or keys, but it names hosts, topics, groups and users: read it before \
         you send it.",
        arguments.file.display()
    ))
}

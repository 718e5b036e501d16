//! `klamm backup hold`, `release` and `holds`. They ask the cluster, because it decides what expires.

use super::{iso, parse_past_time};
use crate::{
    connection::Connection,
    output::{self, Format},
};
use anyhow::{Context, bail};
use clap::Subcommand;
use klamm_private::{ChangeHold, Failure, ListHolds, PrivateRequest};
use klamm_types::{Str, Wall};
use serde_json::json;

#[derive(Subcommand)]
pub enum Action {
    /// Keep a restore point of a running cluster, and all later ones, until it is released
    Hold {
        /// Name of the hold
        #[arg(default_value = "default")]
        name: String,
        /// Time such as 2027-01-31T09:30:00Z, or 10m (ago) [default: the latest restore point]
        #[arg(long, value_parser = parse_past_time)]
        time: Option<i64>,
        #[command(flatten)]
        connection: Connection,
    },
    /// Let a held restore point expire
    Release {
        /// Name of the hold
        #[arg(default_value = "default")]
        name: String,
        #[command(flatten)]
        connection: Connection,
    },
    /// List the held restore points
    Holds {
        #[command(flatten)]
        connection: Connection,
    },
}

pub async fn run(action: Action, format: Format) -> anyhow::Result<()> {
    match action {
        Action::Hold { name, time, connection } => {
            let time = time.map(|time| format!("@{time}").into());
            let change = ChangeHold::Hold { name: name.as_str().into(), time };
            let held = ask(&connection, &change).await?.pop();
            let (_, time) = held.context("the cluster has not named the restore point")?;

            let text = format!("restore point {time} is held until `klamm backup release {name}`");
            output::done(format, text, &json!({ "name": name, "time": time }))
        }
        Action::Release { name, connection } => {
            let change = ChangeHold::Release { name: name.as_str().into() };
            ask(&connection, &change).await?;

            output::done(format, format!("hold {name} released"), &json!({ "name": name }))
        }
        Action::Holds { connection } => {
            let holds = ask(&connection, &ListHolds).await?;
            let rows: Vec<_> = holds.into_iter().map(|(name, time)| vec![name.into(), time.into()]).collect();

            output::rows(format, &["NAME", "TIME"], &rows)
        }
    }
}

/// Returns the names and times of the holds in the response.
async fn ask<R: PrivateRequest<Response = Vec<(Str, Wall)>>>(
    connection: &Connection,
    request: &R,
) -> anyhow::Result<Vec<(String, String)>> {
    match connection.cluster()?.call(None, request).await? {
        Ok(holds) => Ok(holds.into_iter().map(|(name, time)| (name.to_string(), iso(time))).collect()),
        Err(Failure::Unsupported) => {
            bail!("this cluster has no holds: it is Apache Kafka")
        }
        Err(Failure::Malformed) => bail!("the cluster's answer is malformed"),
        Err(Failure::Refused(code, message)) => bail!("{}", message.as_deref().unwrap_or(code.message())),
    }
}

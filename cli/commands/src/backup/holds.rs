//! `klamm backup hold`, `release` and `holds`. They ask the cluster, because it decides what expires.

use super::{iso, parse_past_time};
use crate::{
    connection::Connection,
    output::{self, Format},
};
use anyhow::{Context, bail};
use clap::Subcommand;
use klamm_protocol::{
    ErrorCode, IncrementalAlterConfigsRequest,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};
use klamm_tiering::HOLD_RESOURCE_TYPE;
use klamm_types::Wall;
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
            let value = time.map(|time| format!("@{time}").into());
            let change = AlterableConfig { name: "hold".into(), value, ..Default::default() };
            let held = ask(&connection, &name, Some(change)).await?.pop();
            let (_, time) = held.context("the cluster has not named the restore point")?;

            let text = format!("restore point {time} is held until `klamm backup release {name}`");
            output::done(format, text, &json!({ "name": name, "time": time }))
        }
        Action::Release { name, connection } => {
            let change = AlterableConfig { name: "release".into(), ..Default::default() };
            ask(&connection, &name, Some(change)).await?;

            output::done(format, format!("hold {name} released"), &json!({ "name": name }))
        }
        Action::Holds { connection } => {
            let holds = ask(&connection, "", None).await?;
            let rows: Vec<_> = holds.into_iter().map(|(name, time)| vec![name.into(), time.into()]).collect();

            output::rows(format, &["NAME", "TIME"], &rows)
        }
    }
}

/// Returns the names and times of the holds in the response.
async fn ask(
    connection: &Connection,
    name: &str,
    change: Option<AlterableConfig>,
) -> anyhow::Result<Vec<(String, String)>> {
    let resource = AlterConfigsResource {
        resource_type: HOLD_RESOURCE_TYPE,
        resource_name: name.into(),
        configs: change.into_iter().collect(),
    };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let response =
        connection.cluster()?.ask(&request).await?.responses.pop().context("the cluster has not answered")?;

    let message = response.error_message.as_deref();
    match ErrorCode::from_code(response.error_code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => {}
        ErrorCode::InvalidRequest => {
            bail!("this cluster has no holds: it is Apache Kafka, or an earlier Klamm")
        }
        code => bail!("{}", message.unwrap_or(code.message())),
    }

    let parse = |line: &str| {
        let (name, millis) = line.split_once(' ')?;
        Some((name.to_owned(), iso(Wall(millis.parse().ok()?))))
    };
    message
        .unwrap_or_default()
        .lines()
        .map(|line| parse(line).context("the cluster's answer is malformed"))
        .collect()
}

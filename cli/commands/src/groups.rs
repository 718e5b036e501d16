//! `klamm groups`.

use crate::{
    connection::Connection,
    output::{self, Format},
};
use clap::{Args, Subcommand};
use klamm_types::Str;
use serde_json::Value;
use std::time::Duration;

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    connection: Connection,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table, global = true)]
    output: Format,
}

#[derive(Subcommand)]
enum Action {
    /// List all groups with their lag (the default)
    List,
    /// Show the committed offsets and the lag of a group
    Describe { group: String },
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let mut client = arguments.connection.client()?;
    match arguments.action.unwrap_or(Action::List) {
        Action::List => {
            let (mut rows, mut is_reachable) = (Vec::new(), true);
            for group in client.groups().await? {
                let mut lag = [Value::Null, Value::Null];
                if is_reachable {
                    match client.group_lags(&group.id).await {
                        Ok(lags) => lag = total(&lags),
                        Err(error) => {
                            output::progress(format!("The lag of group {} is unknown: {error}", group.id));
                            is_reachable = !error.is_retriable(); // each further group could take the whole timeout
                        }
                    }
                }
                rows.push([[group.id.as_str().into(), group.state.as_str().into()], lag].concat());
            }
            output::rows(arguments.output, &["GROUP", "STATE", "LAG", "SECONDS"], &rows)
        }
        Action::Describe { group } => {
            let lags = client.group_lags(&Str::from(group)).await?;
            let row = |lag: &klamm_client::Lag| {
                vec![
                    lag.topic.as_str().into(),
                    lag.partition.0.into(),
                    lag.committed.0.into(),
                    lag.end.0.into(),
                    lag.messages.into(),
                    seconds(lag.age),
                ]
            };
            let headers = ["TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "SECONDS"];
            output::rows(arguments.output, &headers, &lags.iter().map(row).collect::<Vec<_>>())
        }
    }
}

fn total(lags: &[klamm_client::Lag]) -> [Value; 2] {
    let age = lags.iter().try_fold(Duration::ZERO, |oldest, lag| Some(oldest.max(lag.age?)));
    [lags.iter().map(|lag| lag.messages).sum::<i64>().into(), seconds(age)]
}

fn seconds(age: Option<Duration>) -> Value {
    age.map(|age| (age.as_secs_f64() * 10.0).round() / 10.0).into()
}

//! `klamm timeline`: elections, restarts and changes, as the brokers have recorded them.

use crate::{
    connection::Connection,
    output::{self, Colour, Format},
};
use anyhow::ensure;
use clap::Args;
use jiff::Timestamp;
use klamm_evidence::history::{
    event::{Event, Level},
    period::Period,
};
use serde_json::{Value, json};

#[derive(Args)]
pub struct Arguments {
    /// Start of the period: 90m (ago), 03:00 (UTC), 03:00+02:00 or "2026-01-31 03:00" [default: 24h before its end]
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// End of the period, in the same forms [default: now]
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Show the ten minutes before and after a time, such as 03:12 (UTC) or 03:12+02:00
    #[arg(long, value_name = "TIME", conflicts_with_all = ["since", "until"])]
    around: Option<String>,
    /// Show only the changes and denials of this user or principal, such as alice or User:alice
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    #[command(flatten)]
    connection: Connection,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table)]
    output: Format,
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let Arguments { since, until, around, user, connection, output: format } = arguments;
    let now = Timestamp::now().as_millisecond();
    let period = Period::parse(since.as_deref(), until.as_deref(), around.as_deref(), now)?;

    let mut timeline = klamm_observer::history::timeline(&connection.cluster()?, period).await?;
    ensure!(timeline.is_known, "no broker has returned a timeline. {}", timeline.gaps.join(" "));
    timeline.events.retain(|event| user.as_deref().is_none_or(|user| event.is_by(user)));

    if format == Format::Json {
        return output::json(&json!({
            "since": rfc_3339(period.since),
            "until": rfc_3339(period.until),
            "events": Vec::from_iter(timeline.events.iter().map(object)),
            "gaps": timeline.gaps,
        }));
    }

    output::progress(format_args!("{} {period}", output::counted(timeline.events.len(), "event")));
    print_table(&timeline.events)?;
    for gap in &timeline.gaps {
        output::progress(output::escape(gap));
    }
    Ok(())
}

fn print_table(events: &[Event]) -> anyhow::Result<()> {
    let row = |event: &Event| {
        let time = klamm_units::time(event.id.at);
        vec![
            json!(time),
            json!(event.level),
            json!(event.id.node),
            json!(event.principal),
            json!(event.message()),
        ]
    };
    let colour = |index: usize| match events[index].level {
        Level::Info => None,
        Level::Warning => Some(Colour::Yellow),
        Level::Critical => Some(Colour::Red),
    };

    let headers = ["TIME (UTC)", "SEVERITY", "NODE", "PRINCIPAL", "EVENT"];
    output::rows_in_colour(Format::Table, &headers, &Vec::from_iter(events.iter().map(row)), colour)
}

fn object(event: &Event) -> Value {
    let audit = event.audit.as_ref().map(|audit| {
        json!({
            "server": audit.server,
            "address": audit.address,
            "operation": audit.operation,
            "resource": audit.resource,
            "result": audit.result,
            "detail": event.detail,
            "via": audit.via,
            "repeats": audit.repeats,
        })
    });

    json!({
        "time": rfc_3339(event.id.at),
        "kind": event.kind,
        "severity": event.level,
        "node": event.id.node,
        "principal": event.principal,
        "message": event.message(),
        "audit": audit,
    })
}

/// Returns `None` for the end of an open period.
fn rfc_3339(millis: i64) -> Option<String> {
    Timestamp::from_millisecond(millis).ok().map(|time| format!("{time:.3}"))
}

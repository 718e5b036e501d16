//! `klamm groups reset`.

use super::{explain, find};
use crate::{
    output::{self, Format},
    place::Place,
    topics,
};
use anyhow::{Context, bail};
use clap::{ArgGroup, Args, ValueEnum};
use klamm_sdk::{Cluster, OffsetChange, PartitionKey, ResetPlan, ResetTo};
use klamm_types::Str;

#[derive(Args)]
#[command(group(ArgGroup::new("target").required(true).args(["to", "shift_by"])))]
pub struct Arguments {
    group: String,
    /// New offset: start, end, a number, or a time such as 2h, 2026-01-31T08:00:00Z or @MILLISECONDS
    #[arg(long, aliases = ["to-offset", "to-datetime", "by-duration"], value_name = "OFFSET_OR_TIME")]
    #[arg(value_parser = Place::parse)]
    to: Option<Place>,
    /// Move each offset by this number of records; a negative one moves it back
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true)]
    shift_by: Option<i64>,
    /// Topic, or some of its partitions as orders:0,2; can be given several times [default: all that have an offset]
    #[arg(long, short)]
    topic: Vec<String>,
    /// Type of a group that does not exist yet; all but share begin as classic, until their first member joins
    #[arg(long = "type", value_enum, value_name = "TYPE")]
    kind: Option<Kind>,
    /// Move the offsets; without this option the command only shows them
    #[arg(long)]
    execute: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Kind {
    Classic,
    Consumer,
    Share,
    Streams,
}

pub async fn run(cluster: &Cluster, arguments: &Arguments, format: Format) -> anyhow::Result<()> {
    let group = Str::from(arguments.group.as_str());
    if let Some(kind) = arguments.kind {
        check_kind(cluster, &group, kind).await?;
    }

    let to = arguments.to.map_or(ResetTo::Shift(arguments.shift_by.unwrap_or(0)), ResetTo::from);
    let mut partitions = Vec::new();
    for topic in &arguments.topic {
        partitions.extend(select(cluster, topic).await?);
    }

    let selected = (!partitions.is_empty()).then_some(&partitions[..]);
    let now = jiff::Timestamp::now().as_millisecond();
    let ResetPlan { changes, warnings } = ResetPlan::new(cluster, &group, selected, to, now).await?;
    if changes.is_empty() {
        find(cluster, &group).await?;
        bail!("group {} has no offset to move; --topic and --to set the first ones", output::escape(&group));
    }
    for warning in warnings {
        output::progress(format_args!("warning: {warning}"));
    }

    match arguments.execute {
        true if arguments.kind == Some(Kind::Share) => {
            cluster.reset_share_offsets(&group, &changes).await.map_err(|error| explain(&group, error))?;
        }
        true => cluster.reset_offsets(&group, &changes).await.map_err(|error| explain(&group, error))?,
        false => output::progress("This is a preview. --execute moves the offsets."),
    }
    let row = |OffsetChange { partition: (topic, index), current, target, watermarks }: &OffsetChange| {
        vec![
            topic.as_str().into(),
            index.0.into(),
            current.map(|offset| offset.0).into(),
            target.0.into(),
            current.map(|offset| target.0 - offset.0).into(),
            watermarks.end.0.into(),
        ]
    };
    let headers = ["TOPIC", "PARTITION", "OLD", "NEW", "SHIFT", "END"];
    output::rows(format, &headers, &changes.iter().map(row).collect::<Vec<_>>())
}

/// Refuses an existing group that members of this kind could not join. An empty group changes its kind only from or to
/// the classic one, and a share group never does.
async fn check_kind(cluster: &Cluster, group: &Str, wanted: Kind) -> anyhow::Result<()> {
    let Some(found) = cluster.group(group).await? else { return Ok(()) };

    // older versions of Kafka name no type
    let kinds = [wanted, Kind::from_str(&found.kind, true).unwrap_or(Kind::Classic)];
    if kinds[0] == kinds[1] || (kinds.contains(&Kind::Classic) && !kinds.contains(&Kind::Share)) {
        return Ok(());
    }
    bail!(
        "group {} exists with the type {}; `klamm groups delete` removes it with its offsets",
        output::escape(group),
        output::escape(&found.kind)
    )
}

pub async fn select(cluster: &Cluster, text: &str) -> anyhow::Result<Vec<PartitionKey>> {
    let (name, indexes) = match text.split_once(':') {
        Some((name, list)) => (name, list.split(',').map(|index| index.trim().parse()).collect()),
        None => (text, Ok(Vec::new())),
    };
    let indexes: Vec<i32> =
        indexes.ok().with_context(|| format!("--topic {text}: the form is orders:0,2"))?;
    topics::select(&topics::find(cluster, name).await?, &indexes)
}

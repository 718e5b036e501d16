//! `klamm groups discarded`.

use super::{find, reset::select};
use crate::output::{self, Format};
use anyhow::{Context, bail};
use clap::Args;
use klamm_sdk::{Cluster, DiscardAction, DiscardedRecords};
use klamm_types::Str;
use serde_json::{Value, json};
use std::{collections::BTreeSet, ops::RangeInclusive};

#[derive(Args)]
pub struct Arguments {
    group: String,
    /// Only this topic, or some of its partitions as jobs:0,2; can be given several times
    #[arg(long, short)]
    topic: Vec<String>,
    /// Only this offset, or a range such as 100-199
    #[arg(long, value_name = "OFFSETS", value_parser = parse_offsets, requires = "topic")]
    offset: Option<RangeInclusive<i64>>,
    /// Only records that were discarded for this reason
    #[arg(long, value_parser = ["delivery-limit", "rejected"])]
    cause: Option<String>,
    /// Deliver the records to this group again, with all their attempts; its consumers can keep running
    #[arg(long)]
    redeliver: bool,
    /// Also redeliver a range whose exact offsets are no longer known, including the accepted records in it
    #[arg(long, requires = "redeliver")]
    with_accepted: bool,
    /// Remove the records from the list; they stay in their topic
    #[arg(long, conflicts_with = "redeliver")]
    forget: bool,
}

fn parse_offsets(text: &str) -> anyhow::Result<RangeInclusive<i64>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let parse = |text: &str| text.trim().parse::<i64>().ok();
    let range = parse(first).zip(parse(last)).map(|(first, last)| first..=last);
    range.filter(|range| !range.is_empty()).context("the form is 100 or 100-199")
}

pub async fn run(cluster: &Cluster, arguments: &Arguments, format: Format) -> anyhow::Result<()> {
    let group = Str::from(arguments.group.as_str());
    find(cluster, &group).await?;

    let mut partitions = BTreeSet::new();
    for topic in &arguments.topic {
        let selected = select(cluster, topic).await?.into_iter();
        partitions.extend(selected.map(|(topic, index)| (topic.to_string(), index.0)));
    }
    let mut summaries = cluster.discards(&group, None).await?;
    summaries.retain(|one| partitions.is_empty() || partitions.contains(&(one.topic.clone(), one.partition)));
    let summaries: Vec<_> = summaries.into_iter().filter_map(|one| arguments.narrow(one)).collect();

    let action = match arguments {
        Arguments { forget: true, .. } => DiscardAction::Forget,
        Arguments { with_accepted: true, .. } => DiscardAction::RedeliverWithAccepted,
        Arguments { redeliver: true, .. } => DiscardAction::Redeliver,
        _ => {
            let rows: Vec<_> =
                ranges(cluster, &group, arguments, &summaries).await?.iter().map(row).collect();
            return output::rows(format, &["TOPIC", "PARTITION", "FIRST", "LAST", "RECORDS", "CAUSE"], &rows);
        }
    };

    let mut records = 0;
    for summary in &summaries {
        records += cluster.change_discards(&group, summary.clone(), action).await?;
    }
    let counted = output::counted(records as usize, "record");
    let (text, field) = match action {
        DiscardAction::Forget => (format!("group {group} has forgotten {counted}"), "forgotten"),
        _ => (format!("group {group} gets {counted} again"), "redelivered"),
    };
    output::done(format, text, &json!({"group": arguments.group, field: records}))?;

    let rest = ranges(cluster, &group, arguments, &summaries).await?;
    if let Some(one) = rest.iter().find(|one| one.records <= one.last - one.first) {
        bail!(
            "{} records between the offsets {} and {} of {}-{} remain, because their exact offsets are no longer \
             known; only --forget and --redeliver --with-accepted apply to them, and only to the whole range",
            one.records,
            one.first,
            one.last,
            one.topic,
            one.partition
        );
    }
    Ok(())
}

impl Arguments {
    /// Applies `--cause` and `--offset`.
    fn narrow(&self, mut entry: DiscardedRecords) -> Option<DiscardedRecords> {
        if let Some(offsets) = &self.offset {
            entry.first = entry.first.max(*offsets.start());
            entry.last = entry.last.min(*offsets.end());
        }
        let has_cause = self.cause.as_ref().is_none_or(|cause| cause == entry.cause.name());
        (has_cause && entry.first <= entry.last).then_some(entry)
    }
}

/// Returns the whole ranges that the arguments touch.
async fn ranges(
    cluster: &Cluster,
    group: &Str,
    arguments: &Arguments,
    summaries: &[DiscardedRecords],
) -> anyhow::Result<Vec<DiscardedRecords>> {
    let partitions: BTreeSet<_> = summaries.iter().map(|one| (one.topic.clone(), one.partition)).collect();
    let mut all = Vec::new();
    for partition in partitions {
        all.extend(cluster.discards(group, Some(partition)).await?);
    }
    all.retain(|one| arguments.narrow(one.clone()).is_some());
    Ok(all)
}

fn row(one: &DiscardedRecords) -> Vec<Value> {
    vec![
        one.topic.as_str().into(),
        one.partition.into(),
        one.first.into(),
        one.last.into(),
        one.records.into(),
        one.cause.name().into(),
    ]
}

/// Mentions the discarded records of a group on standard error, because its lag leaves them out.
pub async fn note(cluster: &Cluster, group: &Str) {
    let text = match cluster.discards(group, None).await {
        Ok(summaries) if summaries.is_empty() => return,
        Ok(summaries) => {
            let records: i64 = summaries.iter().map(|one| one.records).sum();
            let records = output::counted(records as usize, "discarded record");
            format!("The lag leaves out {records}; `klamm groups discarded {group}` has the list.")
        }
        Err(error) => format!("The discarded records are unknown: {error}"),
    };
    output::progress(output::escape(&text));
}

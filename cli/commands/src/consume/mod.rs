//! `klamm consume`: prints the records of topics, of some partitions, or of those that a group assigns.

mod codecs;
mod decoder;
mod formats;
mod group;
pub mod last;
mod layout;
mod printer;
mod properties;
mod sieve;
mod signals;
mod undecoded;
mod unread;
mod writer;

pub use decoder::{Decoded, Decoder};
pub use formats::Formats;

use crate::{connection::Connection, duration, output, place::Place, topics};
use anyhow::{bail, ensure};
use clap::{ArgGroup, Args, ValueEnum};
use codecs::{Formatter, Type};
use klamm_console_core::{
    decoders::Codec,
    filter::{BadFilter, Filter},
};
use klamm_pattern::{Pattern, Profile, Refusal};
use klamm_sdk::{Cluster, Offsets, PartitionKey};
use klamm_types::Str;
use layout::Template;
use printer::Printer;
use properties::Property;
use std::time::Duration;

#[derive(Args)]
#[command(group(ArgGroup::new("start").args(["from_beginning", "offset", "since", "last"])))]
#[command(group(ArgGroup::new("layout").args(["output", "format", "key_separator"])))]
pub struct Arguments {
    /// Names of one or more topics
    #[arg(required_unless_present = "include", value_name = "TOPIC")]
    topics: Vec<String>,
    /// Read the topics whose whole name matches this regular expression; a group also reads those created later
    #[arg(long, alias = "whitelist", value_name = "PATTERN", value_parser = parse_pattern, conflicts_with = "topics")]
    include: Option<Pattern>,
    /// Print the records of these partitions only, separated by commas
    #[arg(long, short, value_delimiter = ',')]
    partition: Vec<i32>,
    /// Start with the oldest record, not with the next new one
    #[arg(long, short = 'f')]
    from_beginning: bool,
    /// Start at this offset, or at `start` or `end`
    #[arg(long, value_parser = Place::parse)]
    offset: Option<Place>,
    /// Start at this time: 10m (ago), 2026-01-31T08:00:00Z or @MILLISECONDS
    #[arg(long, value_name = "TIME", value_parser = Place::parse_time)]
    since: Option<Place>,
    /// Start this many records before the end of each partition
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(i64).range(0..))]
    last: Option<i64>,
    /// Exit before this offset or time, at the latest at the present end; the start is the oldest record by default
    #[arg(long, value_name = "OFFSET_OR_TIME", value_parser = Place::parse)]
    until: Option<Place>,
    /// The same as `--until end`
    #[arg(long, conflicts_with = "until")]
    to_end: bool,
    /// Join this consumer group, continue at its offsets, and commit them
    #[arg(long, short, short_alias = 'G', conflicts_with_all = ["partition", "offset", "since", "last"])]
    group: Option<String>,
    /// `read_committed` leaves out aborted transactions, and waits for open ones
    #[arg(long, value_name = "LEVEL", value_parser = ["read_uncommitted", "read_committed"])]
    #[arg(default_value = "read_committed")]
    isolation_level: String,
    /// Print only the records that match, such as 'value.total > 100 and headers.source = shop'
    #[arg(long, value_name = "CONDITION", value_parser = parse_filter)]
    filter: Option<Filter>,
    /// Print at most this number of records per second
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    rate: Option<u64>,
    /// Exit after printing this number of records
    #[arg(long, short = 'n', short_alias = 'c', alias = "max-messages", value_name = "COUNT")]
    max: Option<u64>,
    /// Exit when no record has arrived for this time, in seconds or such as 2m
    #[arg(long, short, value_name = "SECONDS", value_parser = duration::parse_seconds)]
    exit_after: Option<Duration>,
    /// Kafka's spelling of --exit-after
    #[arg(long, hide = true, conflicts_with = "exit_after", value_parser = duration::parse_millis)]
    timeout_ms: Option<Duration>,
    /// Print the value, or also place, time, key and headers, or JSON that `klamm produce --json` reads [default:
    /// value]
    #[arg(long, short = 'o', value_enum)]
    output: Option<Output>,
    /// Print this text for each record: %t topic, %p partition, %o offset, %T milliseconds, %d time, %k key, %s value,
    /// %h headers, %K and %S sizes, \n, \t
    #[arg(long, short = 'F', value_name = "TEXT", value_parser = Template::parse)]
    format: Option<Template>,
    /// Print the key and this text before each value
    #[arg(long, short = 'k', short_alias = 'K', value_name = "TEXT")]
    key_separator: Option<String>,
    /// Print the bytes of records with a registered schema, not their JSON
    #[arg(long)]
    raw: bool,
    /// Print the records of an internal topic as JSON, as Kafka's formatter does; its class name works too
    #[arg(long, value_name = "NAME", value_enum, ignore_case = true)]
    formatter: Option<Formatter>,
    /// Kafka's spelling of --format, --key-as and --value-as
    #[arg(long, aliases = ["formatter-property", "reader-property"], hide = true, value_name = "NAME=VALUE")]
    #[arg(value_parser = Property::parse)]
    property: Vec<Property>,
    #[command(flatten)]
    formats: Formats,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Output {
    Value,
    Wide,
    Json,
}

fn parse_pattern(text: &str) -> Result<Pattern, Refusal> {
    Pattern::new(text, Profile::BROKER)
}

pub fn parse_filter(text: &str) -> Result<Filter, BadFilter> {
    Filter::parse(text, jiff::Timestamp::now().as_millisecond())
}

impl Arguments {
    /// For keys and for values.
    fn codecs(&self) -> [Option<Codec>; 2] {
        let mut types = [self.formats.key_as, self.formats.value_as];
        for property in &self.property {
            match property {
                Property::KeyDeserializer(chosen) => types[0] = Some(*chosen),
                Property::ValueDeserializer(chosen) => types[1] = Some(*chosen),
                _ => {}
            }
        }
        types.map(|chosen| chosen.map(|Type(codec)| codec).or(self.formatter.and_then(Formatter::codec)))
    }

    pub fn waiting_hint(&self) -> &'static str {
        match (self.until(), self.start()) {
            (None, Place::End) if self.last.is_none() && self.group.is_none() => {
                "waiting for new records; --from-beginning also prints the earlier ones, and Ctrl-C ends it"
            }
            (None, _) => "waiting for records; Ctrl-C ends it",
            (Some(_), _) => "reading the records; Ctrl-C ends it",
        }
    }

    fn has_layout(&self) -> bool {
        self.output.is_some() || self.format.is_some() || self.key_separator.is_some()
    }

    fn until(&self) -> Option<Place> {
        self.until.or(self.to_end.then_some(Place::End))
    }

    /// Without an option, a command that exits at the end would print nothing if it started there.
    fn start(&self) -> Place {
        let is_oldest = self.from_beginning || (self.until().is_some() && self.last.is_none());
        self.offset.or(self.since).unwrap_or(if is_oldest { Place::Start } else { Place::End })
    }

    fn silence_max(&self) -> Option<Duration> {
        self.exit_after.or(self.timeout_ms)
    }

    fn reads_committed(&self) -> bool {
        self.isolation_level == "read_committed"
    }
}

pub async fn run(mut arguments: Arguments) -> anyhow::Result<()> {
    ensure!(
        !arguments.has_layout() || properties::template(&arguments.property).is_none(),
        "--property chooses the layout, so --output, --format and --key-separator cannot"
    );

    arguments.formats.load_messages(&arguments.connection).await?;
    let cluster = arguments.connection.cluster()?;
    if let Some(group) = &arguments.group {
        return group::run(&cluster, group, &arguments).await;
    }
    let partitions = partitions(&cluster, &arguments).await?;
    let starts = starts(&cluster, &partitions, &arguments).await?;
    let mut printer = Printer::new(&cluster, &arguments);
    printer.assign(starts, &stops(&cluster, &partitions, &arguments).await?);
    while !printer.is_done() {
        printer.step().await?;
    }
    Ok(())
}

async fn partitions(cluster: &Cluster, arguments: &Arguments) -> anyhow::Result<Vec<PartitionKey>> {
    if let Some(pattern) = &arguments.include {
        let mut found = Vec::new();
        for topic in cluster.metadata(None).await?.topics {
            let given_up =
                |limit| anyhow::anyhow!("--include was given up for the topic {}: {limit}", topic.name);
            if !topic.internal && pattern.matches(&topic.name).map_err(given_up)? {
                found.push(topic);
            }
        }

        ensure!(!found.is_empty(), "no topic matches --include; `klamm topics` lists all topics");
        let selected = found.iter().map(|topic| topics::select(topic, &arguments.partition));
        return Ok(selected.collect::<anyhow::Result<Vec<_>>>()?.concat());
    }

    let names: Vec<Str> = arguments.topics.iter().map(|name| Str::from(name.as_str())).collect();
    let (found, mut partitions) = (cluster.metadata(Some(&names)).await?.topics, Vec::new());
    for name in &names {
        partitions.extend(match found.binary_search_by(|topic| topic.name.cmp(name)) {
            Ok(index) => topics::select(&found[index], &arguments.partition)?,
            Err(_) => topics::select(&topics::find(cluster, name).await?, &arguments.partition)?,
        });
    }
    Ok(partitions)
}

/// The offsets of `place`. A reader of committed records ends at the first open transaction.
async fn offsets(
    cluster: &Cluster,
    partitions: &[PartitionKey],
    place: Place,
    arguments: &Arguments,
) -> klamm_sdk::Result<Offsets> {
    match place {
        Place::End if arguments.reads_committed() => cluster.stable_offsets(partitions).await,
        place => place.offsets(cluster, partitions).await,
    }
}

async fn starts(
    cluster: &Cluster,
    partitions: &[PartitionKey],
    arguments: &Arguments,
) -> anyhow::Result<Offsets> {
    let mut starts = offsets(cluster, partitions, arguments.start(), arguments).await?;
    if let Some(count) = arguments.last {
        let oldest = Place::Start.offsets(cluster, partitions).await?;
        starts = last::starts(cluster, &oldest, starts, count, arguments.reads_committed()).await?;
    } else if let Place::Offset(offset) = arguments.start() {
        let ends = Place::End.offsets(cluster, partitions).await?;
        if let Some(((topic, index), end)) =
            ends.iter().max_by_key(|(_, end)| **end).filter(|(_, end)| **end < offset)
        {
            bail!("offset {offset} is out of range: {topic}-{index} ends at {end}");
        }
    }
    Ok(starts)
}

/// The first offsets that are not printed. Empty if the command waits for new records.
async fn stops(
    cluster: &Cluster,
    partitions: &[PartitionKey],
    arguments: &Arguments,
) -> klamm_sdk::Result<Offsets> {
    let Some(until) = arguments.until() else { return Ok(Offsets::new()) };
    // These come first, so that only an open transaction can give a lower stop.
    let ends = Place::End.offsets(cluster, partitions).await?;
    let wanted = if until == Place::End { ends.clone() } else { until.offsets(cluster, partitions).await? };

    let mut stops = offsets(cluster, partitions, Place::End, arguments).await?;
    for (key, offset) in wanted {
        let Some(stop) = stops.get_mut(&key) else { continue };
        if offset.min(ends[&key]) > *stop {
            let (topic, index) = &key;
            output::progress(format_args!(
                "klamm: {topic}-{index} is read up to offset {stop}, where an open transaction begins; \
                 --isolation-level read_uncommitted reads on"
            ));
        }
        *stop = offset.min(*stop);
    }
    Ok(stops)
}

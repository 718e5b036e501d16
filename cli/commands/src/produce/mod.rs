//! `klamm produce`: sends each line of standard input as a record. Values are bytes in any encoding.

mod csv;
mod encoder;
mod ids;
mod json;
mod lines;
mod sender;
mod separator;
mod subjects;
pub mod text;
mod times;

use crate::{
    connection::Connection,
    input,
    output::{self, Bar},
    pipe,
};
use anyhow::{Context, ensure};
use clap::{ArgGroup, Args};
use klamm_records::Compression;
use klamm_world::real::platform;
use lines::Chunks;
use sender::Sender;
use std::{
    io::{IsTerminal, Read},
    time::Duration,
};
use text::Encoding;
use tokio::{
    sync::mpsc::Receiver,
    time::{Instant, timeout},
};

/// All batches are sent when no line has arrived for this time,
const LINGER: Duration = Duration::from_millis(20);

/// and at the latest after this one.
const DELAY_MAX: Duration = Duration::from_millis(200);

/// Brokers accept no request above 100 MiB by default.
const LINE_BYTES_MAX: usize = 64 << 20;

/// JSON writes a control character as six bytes.
const JSON_LINE_BYTES_MAX: usize = 6 * LINE_BYTES_MAX;

#[derive(Args)]
#[command(group(ArgGroup::new("keys").args(["key_separator", "key", "json", "key_column"])))]
pub struct Arguments {
    /// Name of the topic; with --json it replaces that of each line
    #[arg(required_unless_present = "json")]
    topic: Option<String>,
    /// Partition of all records [default: chosen by the key, else in turn]
    #[arg(long, short)]
    partition: Option<i32>,
    /// Text between key and value, or \t for a tab; without it the whole line is the value
    #[arg(long, short = 'k', short_alias = 'K', value_name = "TEXT")]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    key_separator: Option<String>,
    /// Key of all records
    #[arg(long, value_name = "TEXT")]
    key: Option<String>,
    /// Header of all records; can be given several times
    #[arg(long, short = 'H', value_name = "NAME=VALUE")]
    header: Vec<String>,
    /// Send an empty value as a tombstone
    #[arg(long, short = 'Z')]
    tombstones: bool,
    /// Read each line as a record in JSON, as `klamm consume -o json` prints it
    #[arg(long)]
    json: bool,
    /// Ignore the partition in each line of JSON
    #[arg(long, requires = "json", conflicts_with = "partition")]
    repartition: bool,
    /// Send all of standard input as one value
    #[arg(long, conflicts_with_all = ["json", "key_separator"])]
    whole: bool,
    /// Send records without a schema also into a topic that has one
    #[arg(long)]
    raw: bool,
    /// Encoding of standard input; UTF-16 is sent as UTF-8 [default: auto, but bytes for --whole without a schema]
    #[arg(long = "encoding", value_name = "ENCODING", value_enum, ignore_case = true)]
    input_encoding: Option<Encoding>,
    /// Compression of the batches: none, gzip, snappy, lz4 or zstd
    #[arg(long, short = 'z', alias = "compression-codec", value_name = "CODEC", default_value = "none")]
    #[arg(value_parser = parse_compression)]
    compression: Compression,
    /// `1` waits only for the leader; a failure can then lose or duplicate records
    #[arg(long, alias = "request-required-acks", value_parser = ["all", "-1", "1"], default_value = "all")]
    #[arg(allow_negative_numbers = true)]
    acks: String,
    /// Kafka's spelling; `spellings` translates the properties that work
    #[arg(long = "property", alias = "reader-property", hide = true, value_name = "NAME=VALUE")]
    #[arg(value_parser = refuse_property)]
    _property: Vec<String>,
    #[command(flatten)]
    csv: csv::Options,
    #[command(flatten)]
    encoding: encoder::Options,
    #[command(flatten)]
    connection: Connection,
}

impl Arguments {
    fn input_encoding(&self) -> Encoding {
        let is_binary = self.whole && !self.encoding.has_schema(encoder::Part::Value);
        self.input_encoding.unwrap_or(if is_binary { Encoding::Bytes } else { Encoding::Auto })
    }
}

fn refuse_property(_: &str) -> Result<String, &'static str> {
    Err("klamm has parse.key and key.separator; --json reads records with headers and tombstones")
}

fn parse_compression(text: &str) -> Result<Compression, &'static str> {
    let found = Compression::ALL.into_iter().find(|codec| format!("{codec:?}").eq_ignore_ascii_case(text));
    found.ok_or("write none, gzip, snappy, lz4 or zstd")
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    arguments.key_separator.iter().for_each(|text| separator::warn_if_it_is_a_word(text));
    let mut sender = Sender::new(&arguments).await?;
    let result = produce(&mut sender, &arguments).await;
    let summary = sender.summary();
    result.with_context(|| format!("stopped after {summary}"))?;
    output::progress(summary);
    Ok(())
}

async fn produce(sender: &mut Sender<'_>, arguments: &Arguments) -> anyhow::Result<()> {
    // The writer of a pipe takes what was read for delivered, as `klamm consume --group` does.
    if tokio::task::spawn_blocking(pipe::await_input).await? {
        sender.look_up_topic().await?;
    }
    let of_group = pipe::marked_input()?;
    ensure!(
        of_group.is_none() || !(arguments.whole || arguments.csv.csv),
        "--csv and --whole read ahead, so `klamm consume --group` would commit records before they are delivered; save \
         them to a file first"
    );
    input::prompt(match arguments.whole || arguments.csv.csv {
        true => "reading standard input",
        false => "each line that you type is a record",
    });

    // Nobody types a mark, and the search for one would hold back a short first line.
    let encoding = if std::io::stdin().is_terminal() { Encoding::Bytes } else { arguments.input_encoding() };
    let input = text::decode(std::io::stdin(), encoding);
    if arguments.csv.csv {
        let is_key_json = arguments.encoding.has_schema(encoder::Part::Key);
        let converter =
            csv::Converter { options: arguments.csv.clone(), schema: sender.schema().await?, is_key_json };
        return pump(sender, converter.spawn(input), async |sender, rows| sender.push_rows(&rows?).await)
            .await;
    }

    let line_bytes_max = if arguments.json { JSON_LINE_BYTES_MAX } else { LINE_BYTES_MAX };
    if let Some(input) = of_group {
        return relay(sender, Chunks::new(input, line_bytes_max, false)).await;
    }

    let bar = platform::file_length(std::io::stdin()).map(|total| (Bar::new("producing"), total));
    let mut read = 0;
    let mut shown_at = Instant::now();
    pump(sender, Chunks::new(input, line_bytes_max, arguments.whole).spawn(), async |sender, chunk| {
        let chunk = chunk.with_context(|| format!("line {}", sender.lines + 1))?;
        read += chunk.len() as u64;
        if shown_at.elapsed() >= DELAY_MAX {
            shown_at = Instant::now();
            bar.iter().for_each(|(bar, total)| bar.show(read, *total));
        }
        sender.push_chunk(&chunk).await
    })
    .await
}

/// Reads on only after the brokers have all lines so far. So `klamm consume --group` commits no record that is lost here.
async fn relay(
    sender: &mut Sender<'_>,
    mut chunks: Chunks<impl Read + Send + 'static>,
) -> anyhow::Result<()> {
    loop {
        let chunk;
        (chunk, chunks) = tokio::task::spawn_blocking(move || (chunks.next(), chunks)).await?;
        let Some(chunk) = chunk.with_context(|| format!("line {}", sender.lines + 1))? else { return Ok(()) };

        sender.push_chunk(&chunk).await?;
        sender.flush().await?;
    }
}

/// Gives each piece of the input to `push`, and sends the batches in time.
async fn pump<'a, T>(
    sender: &mut Sender<'a>,
    mut input: Receiver<T>,
    mut push: impl AsyncFnMut(&mut Sender<'a>, T) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut sealed_at = Instant::now();
    loop {
        let piece = match timeout(LINGER, input.recv()).await {
            Ok(piece) => piece,
            Err(_) => {
                sender.flush().await?;
                input.recv().await
            }
        };
        let Some(piece) = piece else { return sender.flush().await };

        let pushed = push(sender, piece).await;
        if pushed.is_err() {
            // The lines before it are sent, so that the user knows where to continue.
            return sender.flush().await.and(pushed);
        }

        let is_due = sealed_at.elapsed() >= DELAY_MAX;
        if is_due {
            sealed_at = Instant::now();
        }
        sender.send(is_due).await?;
    }
}

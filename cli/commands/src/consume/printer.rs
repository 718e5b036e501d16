//! Prints the records of a reader, and knows up to which offsets it has printed.

use super::{Arguments, decoder::Decoder, layout::Layout};
use crate::{output, place::Place};
use klamm_client::Offsets;
use klamm_records::Record;
use klamm_sdk::{Cluster, PartitionKey, Reader, ReaderSettings};
use klamm_types::Offset;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// With `--rate`, records are printed this many times per second.
const STEPS_PER_SECOND: u64 = 10;

/// A step ends when it has this much text.
const WRITE_BYTES: usize = 64 << 10;

/// The records of a partition that were fetched and are not printed yet.
struct Unprinted {
    partition: PartitionKey,
    records: Box<dyn Iterator<Item = klamm_sdk::Result<Record>>>,
    next: Offset,
}

pub struct Printer<'a> {
    arguments: &'a Arguments,
    reader: Reader,
    decoder: Decoder<'a>,
    layout: Layout,
    unprinted: Option<Unprinted>,
    positions: Offsets,
    text: Vec<u8>,
    left: u64,
    last_record: Instant,
    /// Earliest time of the next output.
    due: Instant,
}

impl<'a> Printer<'a> {
    pub fn new(cluster: &Cluster, arguments: &'a Arguments) -> Self {
        let mut settings = ReaderSettings {
            read_committed: arguments.reads_committed(),
            rewind_past_end: arguments.start() == Place::Start,
            ..ReaderSettings::default()
        };
        // Few records need no large response.
        if arguments.rate.is_some() || arguments.max.is_some_and(|max| max <= 100) {
            (settings.fetch_bytes, settings.partition_bytes) = (1 << 20, 256 << 10);
        }
        Self {
            arguments,
            reader: Reader::new(cluster, settings),
            decoder: Decoder::new(arguments),
            layout: Layout::new(arguments),
            unprinted: None,
            positions: Offsets::new(),
            text: Vec::new(),
            left: arguments.max.unwrap_or(u64::MAX),
            last_record: Instant::now(),
            due: Instant::now(),
        }
    }

    pub fn assign(&mut self, positions: Offsets, stops: &Offsets) {
        self.reader.clear();
        for (key, from) in &positions {
            self.reader.assign(key.clone(), *from, stops.get(key).copied());
        }
        (self.positions, self.unprinted, self.last_record) = (positions, None, Instant::now());
    }

    /// The offsets of the first records that are not printed yet.
    pub fn positions(&self) -> &Offsets {
        &self.positions
    }

    pub fn is_done(&self) -> bool {
        let is_silent = |time| self.last_record.elapsed() >= time && self.reader.is_caught_up();
        let is_finished = || self.arguments.until().is_some() && self.reader.is_finished();
        self.left == 0
            || (self.unprinted.is_none()
                && (is_finished() || self.arguments.silence_max().is_some_and(is_silent)))
    }

    /// Prints some records of one partition. If this is cancelled, the positions stay correct, and no step may follow.
    pub async fn step(&mut self) -> anyhow::Result<()> {
        let Some(mut unprinted) = self.unprinted.take() else { return self.fetch().await };
        let mut count_max = self.left;
        if let Some(rate) = self.arguments.rate {
            count_max = count_max.min(rate.div_ceil(STEPS_PER_SECOND));
            sleep_until(self.due).await;
        }
        let (mut count, mut position, mut failure) = (0, None, None);
        self.text.clear();
        while count < count_max && self.text.len() < WRITE_BYTES && position != Some(unprinted.next) {
            match unprinted.records.next() {
                Some(Ok(record)) => {
                    let decoded = self.decoder.decode(&unprinted.partition.0, &record).await;
                    self.layout.append(&unprinted.partition, &record, &decoded, &mut self.text);
                    (count, position) = (count + 1, Some(record.offset.plus(1)));
                }
                Some(Err(error)) => {
                    failure = Some(error);
                    break;
                }
                None => position = Some(unprinted.next),
            }
        }
        output::write(&self.text)?;
        self.positions.extend(position.map(|position| (unprinted.partition.clone(), position)));
        if count > 0 {
            (self.left, self.last_record) = (self.left - count, Instant::now());
            let pause = self.arguments.rate.map_or(0.0, |rate| count as f64 / rate as f64);
            self.due = self.last_record + Duration::from_secs_f64(pause);
        }
        self.unprinted = (position != Some(unprinted.next)).then_some(unprinted);
        failure.map_or(Ok(()), |error| Err(error.into()))
    }

    async fn fetch(&mut self) -> anyhow::Result<()> {
        output::check_open()?;
        if self.reader.is_finished() {
            // a member without partitions
            tokio::time::sleep(Duration::from_millis(100)).await;
        } else if let Some(fetched) = self.reader.next().await? {
            let (partition, next) = (fetched.partition.clone(), fetched.next);
            fetched.lost.iter().for_each(|lost| tell_lost(&partition, lost.start, lost.end));
            self.unprinted = Some(Unprinted { partition, next, records: Box::new(fetched.into_records()) });
        }
        Ok(())
    }
}

pub fn tell_lost((topic, index): &PartitionKey, lost: Offset, next: Offset) {
    output::progress(format_args!(
        "klamm: offset {lost} of {topic}-{index} is out of range; continuing at {next}"
    ));
}

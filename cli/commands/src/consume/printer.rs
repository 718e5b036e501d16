//! Prints the records of a reader, and knows up to which offsets it has printed.

use super::{
    Arguments,
    decoder::Decoder,
    layout::Layout,
    sieve::Sieve,
    unread::Unread,
    writer::{Writer, Writing},
};
use crate::{output, pipe, place::Place};
use klamm_records::{Record, TimestampType};
use klamm_sdk::{Cluster, Fetched, Offsets, PartitionKey, Reader, ReaderSettings};
use klamm_types::Offset;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// With `--rate`, records are printed this many times per second.
const STEPS_PER_SECOND: u64 = 10;

/// A step ends when it has this much text.
const WRITE_BYTES: usize = 64 << 10;

/// A step ends when the filter has left out this many records, so that a group commits and rebalances in time.
const LEFT_OUT_MAX: usize = 10_000;

/// A step waits this long for the output.
const STEP_MAX: Duration = Duration::from_millis(200);

/// The records of a partition that were fetched and are not printed yet.
struct Unprinted {
    partition: PartitionKey,
    records: Box<dyn Iterator<Item = anyhow::Result<Record>>>,
    next: Offset,
    /// The first offset of each batch, with the type of its timestamps.
    clocks: Vec<(Offset, TimestampType)>,
}

impl Unprinted {
    fn new(fetched: Fetched) -> Self {
        let headers = fetched.batches().iter().map(|batch| batch.header());
        Self {
            partition: fetched.partition.clone(),
            next: fetched.next,
            clocks: headers.map(|header| (header.base_offset, header.attributes.timestamps())).collect(),
            records: Box::new(fetched.into_records().map(|record| record.map_err(Into::into))),
        }
    }
}

fn clock(clocks: &[(Offset, TimestampType)], offset: Offset) -> TimestampType {
    let begun = clocks.partition_point(|(first, _)| *first <= offset);
    clocks[..begun].last().map(|(_, clock)| *clock).unwrap_or_default()
}

/// The records that the writer has.
struct Printing {
    writing: Writing,
    /// `None` if the partition was lost in the meantime.
    partition: Option<PartitionKey>,
    /// The position after each record.
    positions: Vec<Offset>,
    /// The end of each record in the text.
    ends: Vec<usize>,
    /// Number of records that the printer has counted as printed.
    counted: usize,
}

pub struct Printer<'a> {
    arguments: &'a Arguments,
    reader: Reader,
    decoder: Decoder<'a>,
    sieve: Sieve<'a>,
    layout: Layout,
    unprinted: Option<Unprinted>,
    /// Without a group, nothing else needs to happen while a write blocks.
    writer: Option<Writer>,
    printing: Option<Printing>,
    positions: Offsets,
    unread: Unread,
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
        let is_few = arguments.rate.is_some() || arguments.max.is_some_and(|max| max <= 100);
        if is_few && arguments.filter.is_none() {
            (settings.fetch_bytes, settings.partition_bytes) = (1 << 20, 256 << 10);
        }
        Self {
            arguments,
            reader: Reader::new(cluster, settings),
            decoder: Decoder::new(arguments),
            sieve: Sieve::new(arguments),
            layout: Layout::new(arguments),
            unprinted: None,
            writer: arguments.group.is_some().then(Writer::spawn),
            printing: None,
            positions: Offsets::new(),
            unread: Unread::default(),
            text: Vec::new(),
            left: arguments.max.unwrap_or(u64::MAX),
            last_record: Instant::now(),
            due: Instant::now(),
        }
    }

    /// If a step came before, [`Printer::stop`] must lie between. A record that is half written is not read again if
    /// its partition keeps its position.
    pub fn assign(&mut self, positions: Offsets, stops: &Offsets) {
        let mut starts = positions.clone();
        if let Some(printing) = &mut self.printing {
            printing.partition.take_if(|key| positions.get(&*key) != self.positions.get(&*key));
            let last_begun = printing.positions[..printing.writing.progress().begun].last();
            starts.extend(printing.partition.clone().zip(last_begun.copied()));
        }

        self.unread.retain(|key| positions.get(key) == self.positions.get(key));
        self.reader.clear();
        for (key, from) in starts {
            let until = stops.get(&key).copied();
            self.reader.assign(key, from, until);
        }
        (self.positions, self.unprinted, self.last_record) = (positions, None, Instant::now());
    }

    /// The offsets of the first records that are neither printed nor left out yet.
    pub fn positions(&self) -> &Offsets {
        &self.positions
    }

    /// The same, without the records that the reader of the output has not taken yet.
    pub fn taken_positions(&mut self) -> Offsets {
        self.unread.update(pipe::unread_output());
        self.unread.hold_back(self.positions.clone())
    }

    /// Returns the number of printed records that the reader of the output has not taken yet.
    pub fn count_unread(&mut self) -> usize {
        self.unread.update(pipe::unread_output());
        self.unread.count()
    }

    pub fn is_done(&self) -> bool {
        let is_silent = |time| self.last_record.elapsed() >= time && self.reader.is_caught_up();
        let is_finished = || self.arguments.until().is_some() && self.reader.is_finished();
        self.left == 0
            || (self.unprinted.is_none()
                && self.printing.is_none()
                && (is_finished() || self.arguments.silence_max().is_some_and(is_silent)))
    }

    /// Prints some records of one partition. If this is cancelled, the positions stay correct, and no step may follow.
    pub async fn step(&mut self) -> anyhow::Result<()> {
        if self.printing.is_some() {
            return self.wait_for_output(STEP_MAX).await;
        }
        let Some(mut unprinted) = self.unprinted.take() else { return self.fetch().await };
        let mut count_max = self.left;
        if let Some(rate) = self.arguments.rate {
            count_max = count_max.min(rate.div_ceil(STEPS_PER_SECOND));
            sleep_until(self.due).await;
        }

        let mut ends = Vec::new();
        let mut positions = Vec::new();
        let mut left_out = 0;
        let mut is_exhausted = false;
        self.text.clear();
        while (ends.len() as u64) < count_max && self.text.len() < WRITE_BYTES && left_out < LEFT_OUT_MAX {
            let Some(record) = unprinted.records.next() else {
                is_exhausted = true;
                break;
            };

            match self.append(&unprinted.partition, record, &unprinted.clocks).await {
                Ok((next, true)) => {
                    ends.push(self.text.len());
                    positions.push(next);
                }
                Ok((next, false)) => {
                    // The position passes it only together with the printed record before it.
                    left_out += 1;
                    match positions.last_mut() {
                        Some(last) => *last = next,
                        None => drop(self.positions.insert(unprinted.partition.clone(), next)),
                    }
                }
                Err(error) if ends.is_empty() => return Err(error),
                Err(error) => {
                    // The records before it are printed first.
                    unprinted.records = Box::new(std::iter::once(Err(error)));
                    break;
                }
            }
        }
        if left_out > 0 {
            self.last_record = Instant::now();
            tokio::task::yield_now().await; // for heartbeats and signals
        }

        // Markers of transactions can follow the last record.
        let partition = unprinted.partition.clone();
        match positions.last_mut() {
            _ if !is_exhausted => self.unprinted = Some(unprinted),
            Some(last) => *last = unprinted.next,
            None => drop(self.positions.insert(partition.clone(), unprinted.next)),
        }
        self.print(partition, ends, positions)
    }

    /// Adds a record to the text if it passes the filter. Returns the offset after it, and true if it has passed.
    async fn append(
        &mut self,
        partition: &PartitionKey,
        record: anyhow::Result<Record>,
        clocks: &[(Offset, TimestampType)],
    ) -> anyhow::Result<(Offset, bool)> {
        let record = record?;
        let decoded = self.decoder.decode(&partition.0, &record).await;

        let passes = self.sieve.passes(partition, &record, &decoded, self.decoder.outage.as_deref())?;
        if passes {
            self.decoder.report_undecoded(partition, &record, &decoded);
            self.layout.append(partition, &record, clock(clocks, record.offset), &decoded, &mut self.text);
        }
        Ok((record.offset.plus(1), passes))
    }

    fn print(
        &mut self,
        partition: PartitionKey,
        ends: Vec<usize>,
        positions: Vec<Offset>,
    ) -> anyhow::Result<()> {
        let Some(&last) = positions.last() else { return Ok(()) };
        match &self.writer {
            Some(writer) => {
                let writing = writer.start(std::mem::take(&mut self.text), ends.clone());
                self.printing =
                    Some(Printing { writing, partition: Some(partition), positions, ends, counted: 0 });
            }
            None => {
                output::write(&self.text)?;
                self.positions.insert(partition, last);
                self.count(positions.len());
            }
        }
        Ok(())
    }

    fn count(&mut self, printed: usize) {
        self.left -= printed as u64;
        self.last_record = Instant::now();
        let pause = self.arguments.rate.map_or(0.0, |rate| printed as f64 / rate as f64);
        self.due = self.last_record + Duration::from_secs_f64(pause);
    }

    async fn wait_for_output(&mut self, patience: Duration) -> anyhow::Result<()> {
        let Some(printing) = &mut self.printing else { return Ok(()) };
        let outcome = printing.writing.wait(patience).await;

        let written = printing.writing.progress().written;
        let new = std::mem::replace(&mut printing.counted, written)..written;
        for index in new.clone() {
            let start = index.checked_sub(1).map_or(0, |before| printing.ends[before]);
            let place = printing.partition.clone().and_then(|partition| {
                let from = self.positions.insert(partition.clone(), printing.positions[index])?;
                Some((partition, from))
            });
            self.unread.push(place, printing.ends[index] - start);
        }
        if !new.is_empty() {
            self.unread.update(pipe::unread_output());
            self.count(new.len());
        }

        let Some(outcome) = outcome else { return Ok(()) };
        self.printing = None;
        outcome
    }

    /// Takes back the records that are not begun, and waits for the others. Only an assignment may follow.
    pub async fn stop(&mut self, patience: Duration) -> anyhow::Result<()> {
        self.printing.iter().for_each(|printing| printing.writing.stop());
        self.wait_for_output(patience).await
    }

    /// After [`Printer::stop`], returns true if a record is half written.
    pub fn is_writing(&self) -> bool {
        self.printing.is_some()
    }

    async fn fetch(&mut self) -> anyhow::Result<()> {
        output::check_open()?;
        if self.reader.is_finished() {
            // a member without partitions
            tokio::time::sleep(Duration::from_millis(100)).await;
        } else if let Some(fetched) = self.reader.next().await? {
            fetched.lost.iter().for_each(|lost| tell_lost(&fetched.partition, lost.start, lost.end));
            self.unprinted = Some(Unprinted::new(fetched));
        }
        Ok(())
    }
}

pub fn tell_lost((topic, index): &PartitionKey, lost: Offset, next: Offset) {
    output::progress(format_args!(
        "klamm: offset {lost} of {topic}-{index} is out of range; continuing at {next}"
    ));
}

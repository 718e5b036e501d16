//! The records of a dead-letter topic (KIP-1191).

mod originals;
#[cfg(test)]
mod tests;

pub use originals::LogExcerpt;

use crate::{Cause, DeadLetters};
use klamm_records::{Batch, BatchBuilder, Compression, Record};
use klamm_types::{Offset, PartitionIndex, Str, Wall};
use originals::{Omission, Original, Originals};
use std::borrow::Cow;

/// Builds the dead letters of some offsets of one share partition.
#[derive(Clone, Debug)]
pub struct DeadLetterWriter {
    pub group: Str,
    pub topic: Str,
    pub partition: PartitionIndex,
    pub letters: DeadLetters,
    pub now: Wall,
    /// `errors.deadletterqueue.copy.record.enable`
    pub copies: bool,
    /// The largest batch of the dead-letter topic.
    pub bytes_max: usize,
    /// The compression that the dead-letter topic prescribes.
    pub compression: Option<Compression>,
}

/// The dead letters of the offsets before `end`.
#[derive(Debug)]
pub struct DeadLetterBatch {
    /// `None` if these offsets have no records.
    pub batch: Option<Batch>,
    pub end: Offset,
    /// The number of letters that lack parts of their records.
    pub incomplete: u64,
}

impl DeadLetterWriter {
    /// Covers at least the first offset. `log` is what the log has there.
    #[must_use]
    pub fn next_batch(&self, log: &LogExcerpt) -> DeadLetterBatch {
        let Originals { records, mut end, compression } =
            Originals::find(log, &self.letters.offsets, self.copies);
        let mut batch = BatchBuilder::new(Offset(0), self.compression.unwrap_or(Compression::None));
        let mut incomplete = 0;

        for original in records {
            // half of the limit, since a prescribed compression can also enlarge records
            if batch.size_bytes() + self.alone(&original, Compression::None).size_bytes() > self.bytes_max / 2
            {
                if batch.is_empty() {
                    return self.fit(original, compression);
                }
                end = original.record.offset;
                break;
            }
            self.push(&mut batch, &original);
            incomplete += u64::from(original.omission.is_some());
        }
        DeadLetterBatch { batch: (!batch.is_empty()).then(|| batch.build()), end, incomplete }
    }

    /// Builds the batch of one large record. If no compression makes it fit, it loses its value, then its headers, and
    /// at last its key.
    fn fit(&self, mut original: Original, of_source: Compression) -> DeadLetterBatch {
        let mut compressions = match self.compression {
            Some(prescribed) => vec![prescribed],
            None => vec![of_source, Compression::Zstd],
        };
        compressions.dedup();

        let cuts: [fn(&mut Record); 3] =
            [|one| one.value = None, |one| one.headers.clear(), |one| one.key = None];
        let mut fitting = None;
        for cut in cuts {
            let mut attempts =
                compressions.iter().map(|compression| self.alone(&original, *compression).build());
            fitting = attempts.find(|batch| batch.bytes().len() <= self.bytes_max);
            if fitting.is_some() {
                break;
            }
            cut(&mut original.record);
            original.omission.get_or_insert(Omission::TooLarge);
        }

        // a topic that refuses even the origin holds the record, like any topic that cannot be written
        let batch = fitting.unwrap_or_else(|| self.alone(&original, compressions[0]).build());
        let incomplete = u64::from(original.omission.is_some());
        DeadLetterBatch { batch: Some(batch), end: original.record.offset.plus(1), incomplete }
    }

    fn alone(&self, original: &Original, compression: Compression) -> BatchBuilder {
        let mut batch = BatchBuilder::new(Offset(0), compression);
        self.push(&mut batch, original);
        batch
    }

    fn push(&self, batch: &mut BatchBuilder, Original { record, omission }: &Original) {
        let message = match self.letters.cause {
            Cause::Rejected => "a consumer has rejected the record",
            Cause::Exhausted => "the record has reached share.delivery.count.limit",
        };
        let mut origin: Vec<(&str, Cow<'_, str>)> = vec![
            ("__dlq.errors.topic", self.topic.as_str().into()),
            ("__dlq.errors.partition", self.partition.to_string().into()),
            ("__dlq.errors.offset", record.offset.to_string().into()),
            ("__dlq.errors.group", self.group.as_str().into()),
            ("__dlq.errors.delivery.count", self.letters.deliveries.to_string().into()),
            ("__dlq.errors.message", message.into()),
        ];
        let reason = omission.map(|omission| match omission {
            Omission::TooLarge => "too-large",
            Omission::Deleted => "deleted",
            Omission::Unreadable => "unreadable",
        });
        origin.extend(reason.map(|reason| ("__dlq.errors.copy.omitted", reason.into())));

        // the name of a header is text, and Java's consumers replace its invalid bytes in the same way
        let names: Vec<_> =
            record.headers.iter().map(|header| String::from_utf8_lossy(&header.key)).collect();
        let own = names.iter().zip(&record.headers).map(|(name, header)| (&**name, header.value.as_deref()));
        let headers: Vec<_> =
            own.chain(origin.iter().map(|(key, value)| (*key, Some(value.as_bytes())))).collect();
        batch.push(self.now, record.key.as_deref(), record.value.as_deref(), &headers);
    }
}

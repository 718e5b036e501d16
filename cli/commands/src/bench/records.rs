//! The values that the runs write: the lines of a file, or generated text.

use crate::produce::text::{self, Encoding};
use anyhow::ensure;
use std::{
    fs::File,
    io::{Read, Write},
    ops::Range,
    path::Path,
};

/// More than the largest batch, so that no batch has a record twice, which would compress to nothing.
const GENERATED_BYTES: usize = 2 << 20;

/// The rest of a larger file is not read.
const SAMPLE_BYTES_MAX: usize = 64 << 20;

/// At least one record, and none is empty.
pub struct Records {
    bytes: Vec<u8>,
    ranges: Vec<Range<usize>>,
    pub is_generated: bool,
}

impl Records {
    /// Cuts the records from JSON events with random values.
    pub fn generate(size: usize) -> Self {
        const KINDS: [&str; 4] = ["created", "paid", "shipped", "returned"];
        let count = GENERATED_BYTES.div_ceil(size);
        let (mut bytes, mut random) = (Vec::new(), 1u64);
        while bytes.len() < count * size {
            // Marsaglia's xorshift
            random ^= random << 13;
            random ^= random >> 7;
            random ^= random << 17;
            let (kind, customer, cents) = (KINDS[(random >> 62) as usize], random % 100_003, random % 49_999);
            let _ = write!(
                bytes,
                r#"{{"id":"{random:016x}","kind":"{kind}","customer":{customer},"cents":{cents}}},"#
            );
        }
        Self { bytes, ranges: (0..count).map(|at| at * size..(at + 1) * size).collect(), is_generated: true }
    }

    pub fn read(file: &Path) -> anyhow::Result<Self> {
        Self::of_input(File::open(file)?)
    }

    fn of_input(input: impl Read + Send) -> anyhow::Result<Self> {
        let mut bytes = Vec::new();
        text::decode(input, Encoding::Auto).take(SAMPLE_BYTES_MAX as u64).read_to_end(&mut bytes)?;
        if bytes.len() == SAMPLE_BYTES_MAX {
            let end = bytes.iter().rposition(|byte| *byte == b'\n');
            ensure!(
                end.is_some(),
                "its first {} MiB are one line; a line is a record",
                SAMPLE_BYTES_MAX >> 20
            );
            bytes.truncate(end.unwrap_or_default());
        }
        Self::of_lines(bytes)
    }

    fn of_lines(bytes: Vec<u8>) -> anyhow::Result<Self> {
        let mut start = 0;
        let mut ranges = Vec::new();
        for line in bytes.split(|byte| *byte == b'\n') {
            let length = line.strip_suffix(b"\r").unwrap_or(line).len();
            ranges.extend((length > 0).then_some(start..start + length));
            start += line.len() + 1;
        }
        ensure!(!ranges.is_empty(), "it has no records; a line is a record");
        Ok(Self { bytes, ranges, is_generated: false })
    }

    pub fn cycle(&self) -> impl Iterator<Item = &[u8]> {
        self.ranges.iter().cycle().map(|range| &self.bytes[range.clone()])
    }

    pub fn total_bytes(&self) -> usize {
        self.ranges.iter().map(Range::len).sum()
    }

    pub fn mean_bytes(&self) -> usize {
        self.total_bytes() / self.ranges.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_give_the_same_records_however_they_are_saved() {
        for file in [&b"a\nbc"[..], b"a\nbc\n", b"\xef\xbb\xbfa\r\n\r\nbc\r\n", b"\xff\xfea\0\n\0b\0c\0"] {
            let records = Records::of_input(file).unwrap();
            assert_eq!(records.cycle().take(3).collect::<Vec<_>>(), [&b"a"[..], b"bc", b"a"]);
        }
        assert!(
            Records::of_input(&b"\n\r\n"[..]).is_err_and(|error| error.to_string().contains("no records"))
        );
    }
}

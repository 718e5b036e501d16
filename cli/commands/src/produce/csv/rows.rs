//! The header and the rows of CSV. Each row has the cells that the header names.

use anyhow::{Context, anyhow, bail, ensure};
use csv::{ByteRecord, ReaderBuilder, StringRecord, Terminator};
use std::io::{Chain, Read, Take};

/// The library takes the rest of the input for one cell if a quote stays open. This last line then is in that cell.
const END: &str = "\n\0end of input\0\n";

const READ_BYTES: usize = 256 << 10;
const ROW_BYTES_MAX: u64 = 64 << 20;

const HEADER_FIRST: &str = "the first line must name each column once, so remove any lines above the header";

pub struct Cells {
    /// The line on which the row begins.
    pub line: u64,
    pub record: StringRecord,
}

pub struct Rows<R> {
    reader: csv::Reader<Take<Chain<R, &'static [u8]>>>,
    pub header: Vec<String>,
    /// It includes the columns without a name at the end, which spreadsheets leave.
    width: usize,
}

impl<R: Read> Rows<R> {
    pub fn open(input: R, delimiter: Option<u8>) -> anyhow::Result<Self> {
        let mut builder = ReaderBuilder::new();
        // If CR ended a row too, the position after a row would not tell its line.
        builder
            .buffer_capacity(READ_BYTES)
            .has_headers(false)
            .flexible(true)
            .terminator(Terminator::Any(b'\n'));
        let reader =
            builder.delimiter(delimiter.unwrap_or(b',')).from_reader(input.chain(END.as_bytes()).take(0));

        let mut rows = Self { reader, header: Vec::new(), width: 0 };
        let Cells { line, record } = rows.read()?.context("the input is empty, and CSV needs a header")?;
        rows.header = names(&record, delimiter.is_some()).with_context(|| format!("line {line}"))?;
        rows.width = record.len();
        Ok(rows)
    }

    /// Skips the rows without any content.
    fn read(&mut self) -> anyhow::Result<Option<Cells>> {
        loop {
            self.reader.get_mut().set_limit(ROW_BYTES_MAX);
            let mut bytes = ByteRecord::with_capacity(256, self.width + 1);
            if !self.reader.read_byte_record(&mut bytes).context("cannot read standard input")? {
                return Ok(None);
            }

            let breaks = memchr::memchr_iter(b'\n', bytes.as_slice()).count() as u64;
            let after = self.reader.position().line() - breaks;
            ensure!(
                self.reader.get_ref().limit() > 0,
                "line {after}: the row is longer than {} MiB, or a quote is never closed",
                ROW_BYTES_MAX >> 20
            );
            ensure!(!bytes.as_slice().ends_with(END.as_bytes()), "line {after}: a quote is never closed");
            if bytes.as_slice() == END.trim().as_bytes() {
                return Ok(None);
            }

            let line = after - 1;
            let record = StringRecord::from_byte_record(bytes)
                .map_err(|_| anyhow!("line {line}: the text is not UTF-8; save the file as CSV UTF-8"))?;
            if !record.as_slice().trim().is_empty() {
                return Ok(Some(Cells { line, record: without_return(record) }));
            }
        }
    }

    fn check(&self, cells: Cells) -> anyhow::Result<Cells> {
        let Cells { line, record } = &cells;
        let named = self.header.len();
        if record.len() < named
            || record.len() > self.width
            || record.iter().skip(named).any(|cell| !cell.trim().is_empty())
        {
            bail!(
                "line {line} has {} cells, and the header names {named}; a cell with the delimiter needs quotes, and \
                 {HEADER_FIRST}",
                record.len()
            );
        }

        // The library keeps such quotes as text, and cuts the cell at a delimiter between them.
        let is_late = |cell: &str| cell.starts_with(' ') && cell.trim_start().starts_with('"');
        ensure!(
            !record.iter().any(is_late),
            "line {line} has a space before a quote; remove the spaces between the cells"
        );
        Ok(cells)
    }
}

impl<R: Read> Iterator for Rows<R> {
    type Item = anyhow::Result<Cells>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose().map(|cells| self.check(cells?))
    }
}

/// Removes the CR of a line that ends with CRLF.
fn without_return(mut record: StringRecord) -> StringRecord {
    if let Some(last) = record.iter().next_back().and_then(|cell| cell.strip_suffix('\r')).map(str::to_owned)
    {
        record.truncate(record.len() - 1);
        record.push_field(&last);
    }
    record
}

fn names(header: &StringRecord, is_delimiter_given: bool) -> anyhow::Result<Vec<String>> {
    let text = header.as_slice();
    ensure!(
        !text.replace("\r\n", "").contains('\r'),
        "the lines end with CR alone; save the file with LF or CRLF"
    );
    ensure!(
        !text.contains('\0'),
        "the text has zero bytes; --encoding names UTF-16 without a byte order mark"
    );
    for (delimiter, name, option) in
        [(';', "semicolons", "';'"), ('\t', "tabs", r"'\t'"), ('|', "bars", "'|'")]
    {
        ensure!(
            is_delimiter_given || !text.contains(delimiter),
            "the header has {name}; add --delimiter {option}"
        );
    }

    let mut names: Vec<String> = header.iter().map(|name| name.trim().to_owned()).collect();
    while names.pop_if(|name| name.is_empty()).is_some() {}

    let mut seen = std::collections::BTreeSet::new();
    for (index, name) in names.iter().enumerate() {
        ensure!(!name.is_empty(), "column {} has no name; {HEADER_FIRST}", index + 1);
        ensure!(
            !name.starts_with('"'),
            "the header has a space before a quote; remove the spaces between the cells"
        );
        ensure!(seen.insert(name), "two columns are named {name}; {HEADER_FIRST}");
        let is_number =
            name.starts_with(|letter: char| letter.is_ascii_digit()) && name.parse::<f64>().is_ok();
        ensure!(
            !is_number,
            "the number {name} stands where a column's name should; the input needs a header"
        );
    }
    Ok(names)
}

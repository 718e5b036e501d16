//! `klamm produce --csv`: each row becomes a JSON object with the names of the header.

mod columns;
mod rows;
#[cfg(test)]
mod tests;

use anyhow::{Context, bail};
use clap::Args;
use columns::Column;
use klamm_registry_formats::{Reader, Schema};
use rows::{Cells, Rows};
use std::{
    cell::RefCell,
    io::{self, Read},
};
use tokio::sync::mpsc;

/// Without an Avro schema, so many rows decide the types of the columns.
const SAMPLE_ROWS: usize = 1000;

#[derive(Args, Clone, Default)]
#[group(id = "csv-options")]
pub struct Options {
    /// Read CSV with a header, and send each row as a JSON object, or with --schema as a record of that schema
    #[arg(long, conflicts_with_all = ["json", "whole", "key_separator", "tombstones"])]
    pub csv: bool,
    /// Character between the cells, such as ';', or \t for a tab [default: a comma]
    #[arg(long, requires = "csv", value_name = "CHARACTER", value_parser = parse_delimiter)]
    delimiter: Option<u8>,
    /// Decimal separator of the numbers [default: a point]
    #[arg(long, requires = "csv", value_name = "CHARACTER", value_parser = [".", ","])]
    decimal: Option<String>,
    /// Columns whose cells are sent as text, exactly as they are written; separated by commas
    #[arg(long, requires = "csv", value_name = "COLUMN", value_delimiter = ',')]
    text: Vec<String>,
    /// Column with the key of each record
    #[arg(long, requires = "csv", value_name = "COLUMN")]
    key_column: Option<String>,
}

fn parse_delimiter(text: &str) -> Result<u8, &'static str> {
    match text.as_bytes() {
        br"\t" | b"tab" => Ok(b'\t'),
        [byte] if !b"\"\r\n".contains(byte) => Ok(*byte),
        _ => Err("write one ASCII character, or \\t for a tab"),
    }
}

pub struct Row {
    pub line: u64,
    pub key: Option<String>,
    pub json: String,
}

pub struct Converter {
    pub options: Options,
    pub schema: Option<Schema>,
    /// The key is encoded with a schema, which reads JSON.
    pub is_key_json: bool,
}

type Queue = mpsc::Sender<anyhow::Result<Vec<Row>>>;

/// Hands the converted rows over before each read, which may wait for long.
struct Handover<'a, R> {
    input: R,
    rows: &'a RefCell<Vec<Row>>,
    queue: &'a Queue,
}

impl<R: Read> Read for Handover<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.queue.blocking_send(Ok(self.rows.take())).map_err(|_| io::ErrorKind::BrokenPipe)?;
        self.input.read(buffer)
    }
}

impl Converter {
    /// A thread reads the input. The channel closes at its end, and after an error.
    pub fn spawn(self, input: impl Read + Send + 'static) -> mpsc::Receiver<anyhow::Result<Vec<Row>>> {
        let (queue, receiver) = mpsc::channel(4);
        std::thread::spawn(move || {
            let rows = RefCell::default();
            let outcome = self
                .convert(Handover { input, rows: &rows, queue: &queue }, |row| rows.borrow_mut().push(row));

            // Both fail only if the command has ended.
            let _ = queue.blocking_send(Ok(rows.take()));
            if let Err(error) = outcome {
                let _ = queue.blocking_send(Err(error));
            }
        });
        receiver
    }

    fn convert(&self, input: impl Read, mut emit: impl FnMut(Row)) -> anyhow::Result<()> {
        let mut rows = Rows::open(input, self.options.delimiter)?;
        let header = rows.header.clone();
        let position = |option: &str, name: &String| {
            let found = header.iter().position(|column| column == name.trim());
            found.with_context(|| {
                format!("{option}: the header has no column {name}, only {}", header.join(", "))
            })
        };
        self.options.text.iter().try_for_each(|name| position("--text", name).map(drop))?;
        let key = self.options.key_column.as_ref().map(|name| position("--key-column", name)).transpose()?;

        let mut sample = Vec::new();
        let columns = match self.schema.as_ref().map(Schema::reader) {
            Some(Reader::Avro(model)) => Column::of_avro(&header, model, &self.options)?,
            other => {
                sample = rows.by_ref().take(SAMPLE_ROWS).collect::<anyhow::Result<_>>()?;
                Column::of_sample(&header, &sample, other.is_some(), &self.options)?
            }
        };

        for cells in sample.into_iter().map(Ok).chain(rows) {
            let cells = cells?;
            emit(self.row(&columns, &cells, key).with_context(|| format!("line {}", cells.line))?);
        }
        Ok(())
    }

    fn row(&self, columns: &[Column], cells: &Cells, key: Option<usize>) -> anyhow::Result<Row> {
        let mut json = String::from("{");
        for (column, cell) in columns.iter().zip(&cells.record) {
            if let Some(value) = column.value(cell, &self.options)? {
                json.extend([if json.len() > 1 { "," } else { "" }, &column.quoted_field, ":", &value]);
            }
        }
        json.push('}');

        let key = match key.map(|index| (&columns[index], &cells.record[index])) {
            None => None,
            Some((column, cell)) if cell.trim().is_empty() => {
                bail!("the key in the column {} is empty", column.name)
            }
            Some((column, cell)) if self.is_key_json => column.value(cell, &self.options)?.map(Into::into),
            Some((column, cell)) => Some(column.text(cell).to_owned()),
        };
        Ok(Row { line: cells.line, key, json })
    }
}

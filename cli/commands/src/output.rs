//! Standard output and standard error. Every command prints through this module, so that `klamm … | head` ends quietly.

use clap::ValueEnum;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use serde_json::Value;
use std::{
    fmt::{Display, Formatter},
    io::{ErrorKind, Write},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    Table,
    Json,
}

/// The reader of standard output has closed it. The program then ends without a message.
#[derive(Debug)]
pub struct Closed;

impl Display for Closed {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        f.write_str("standard output is closed")
    }
}

impl std::error::Error for Closed {}

/// Writes to standard output. Fails with [`Closed`] once nobody reads it.
pub fn write(bytes: &[u8]) -> anyhow::Result<()> {
    let mut out = std::io::stdout().lock();
    out.write_all(bytes).and_then(|()| out.flush()).map_err(|error| match error.kind() {
        ErrorKind::BrokenPipe => Closed.into(),
        _ => anyhow::Error::new(error).context("cannot write to standard output"),
    })
}

/// Fails with [`Closed`] if nobody reads standard output any more, also when there is nothing to write.
pub fn check_open() -> anyhow::Result<()> {
    let out = std::io::stdout();
    let mut events = [PollFd::new(&out, PollFlags::empty())];
    let polled = poll(&mut events, Some(&Timespec::default()));
    match polled {
        Ok(_) if events[0].revents().contains(PollFlags::ERR) => Err(Closed.into()),
        _ => Ok(()),
    }
}

/// Writes a line to standard output.
pub fn line(text: impl Display) -> anyhow::Result<()> {
    write(format!("{text}\n").as_bytes())
}

/// Writes a line to standard error. A message that cannot be written is dropped.
pub fn progress(text: impl Display) {
    let _ = writeln!(std::io::stderr(), "{text}");
}

/// Writes a part of a line to standard error.
pub fn progress_part(text: impl Display) {
    let mut out = std::io::stderr();
    let _ = write!(out, "{text}").and_then(|()| out.flush());
}

/// Prints a table, or a JSON array with an object per row whose keys are the headers in lower case.
pub fn rows(format: Format, headers: &[&str], rows: &[Vec<Value>]) -> anyhow::Result<()> {
    match format {
        Format::Json => {
            let object = |row: &Vec<Value>| {
                let fields =
                    headers.iter().zip(row).map(|(header, value)| (header.to_lowercase(), value.clone()));
                Value::Object(fields.collect())
            };
            line(serde_json::to_string_pretty(&rows.iter().map(object).collect::<Vec<_>>())?)
        }
        Format::Table => write(table(headers, rows).as_bytes()),
    }
}

fn table(headers: &[&str], rows: &[Vec<Value>]) -> String {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), ToOwned::to_owned);
    let mut lines = vec![headers.iter().map(|header| (*header).to_owned()).collect::<Vec<_>>()];
    lines.extend(rows.iter().map(|row| row.iter().map(text).collect()));
    let widths: Vec<usize> = (0..headers.len())
        .map(|column| lines.iter().map(|line| line[column].chars().count()).max().unwrap_or(0))
        .collect();
    let line = |cells: &Vec<String>| {
        let padded = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}"));
        padded.collect::<Vec<_>>().join("  ").trim_end().to_owned() + "\n"
    };
    lines.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_aligns_its_columns() {
        let rows = [vec![Value::from("orders"), Value::from(12)], vec![Value::from("x"), Value::from(1)]];
        assert_eq!(table(&["TOPIC", "PARTITIONS"], &rows), "TOPIC   PARTITIONS\norders  12\nx       1\n");
    }
}

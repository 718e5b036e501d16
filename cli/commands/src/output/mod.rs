//! Standard output and standard error. Every command prints through this module, so that `klamm … | head` ends quietly.
//!
//! Names and records come from other people. Their control characters reach no table, message or terminal.

mod bar;
mod escape;
mod silence;
mod table;

pub use bar::Bar;
pub use escape::{escape, escape_lines, push_escaped};
pub use klamm_units::bytes_in_column as bytes;
pub use silence::break_silence;
pub use table::{objects, rows, rows_in_colour};

use clap::ValueEnum;
use klamm_world::real::platform;
use serde_json::Value;
use std::{
    fmt::{Display, Formatter},
    io::{ErrorKind, IsTerminal, Write},
    sync::LazyLock,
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
    if is_terminal() {
        silence::note_shown();
    }
    let mut out = std::io::stdout().lock();
    out.write_all(bytes).and_then(|()| out.flush()).map_err(|error| match error.kind() {
        ErrorKind::BrokenPipe => Closed.into(),
        _ => anyhow::Error::new(error).context("cannot write to standard output"),
    })
}

/// Fails with [`Closed`] if nobody reads standard output any more, also when there is nothing to write.
pub fn check_open() -> anyhow::Result<()> {
    if platform::is_output_closed() { Err(Closed.into()) } else { Ok(()) }
}

/// Writes a line to standard output. A pipe or a file gets the text as it is.
pub fn line(text: impl Display) -> anyhow::Result<()> {
    let text = format!("{text}\n");
    match is_terminal() {
        true => write(escape_lines(&text).as_bytes()),
        false => write(text.as_bytes()),
    }
}

/// Writes one JSON document.
pub fn json(document: &Value) -> anyhow::Result<()> {
    write((escape_lines(&serde_json::to_string_pretty(document)?).into_owned() + "\n").as_bytes())
}

/// Tells what a command has changed, as a sentence or as a document.
pub fn done(format: Format, text: impl Display, document: &Value) -> anyhow::Result<()> {
    match format {
        Format::Table => line(escape(&text.to_string())),
        Format::Json => json(document),
    }
}

/// Writes a line to standard error. A message that cannot be written is dropped.
pub fn progress(text: impl Display) {
    silence::note_shown();
    let _ = writeln!(std::io::stderr(), "{}", escape_lines(&text.to_string()));
}

/// Writes a part of a line to standard error, as it is.
pub fn progress_part(text: impl Display) {
    silence::note_shown();
    let mut out = std::io::stderr();
    let _ = write!(out, "{text}").and_then(|()| out.flush());
}

/// Returns true if standard output is a terminal.
pub fn is_terminal() -> bool {
    static IS_TERMINAL: LazyLock<bool> = LazyLock::new(|| std::io::stdout().is_terminal());
    *IS_TERMINAL
}

/// The values are the terminal's codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Colour {
    Bold = 1,
    Dim = 2,
    Red = 31,
    Green = 32,
    Yellow = 33,
}

/// Returns the escaped text for [`write()`], in colour if standard output is a terminal and `NO_COLOR` is not set.
pub fn paint(colour: Colour, text: impl Display) -> String {
    static HAS_COLOURS: LazyLock<bool> = LazyLock::new(|| {
        let variable = |name| std::env::var_os(name).unwrap_or_default();
        is_terminal() && variable("NO_COLOR").is_empty() && variable("TERM") != "dumb"
    });
    let text = text.to_string();
    match *HAS_COLOURS {
        true => format!("\x1b[{}m{}\x1b[0m", colour as u8, escape(&text)),
        false => escape(&text).into_owned(),
    }
}

/// A cell with a size: a number in JSON, and with a unit in a table.
pub fn size(format: Format, count: Option<u64>) -> Value {
    match format {
        Format::Table => count.map(bytes).into(),
        Format::Json => count.into(),
    }
}

/// Returns `1 record` or `2 records`.
pub fn counted(count: impl TryInto<u64>, noun: &str) -> String {
    let count = count.try_into().unwrap_or(0);
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

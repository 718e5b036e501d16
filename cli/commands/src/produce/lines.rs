//! Lines of any bytes. A thread reads them, so that the producer continues while the input waits.

use anyhow::{Context, ensure};
use std::io::{ErrorKind, Read};
use tokio::sync::mpsc;

const READ_BYTES: usize = 256 << 10;

/// Pieces of the input that end at the end of a line.
pub struct Chunks<R> {
    input: R,
    buffer: Box<[u8]>,
    /// The beginning of the next line.
    rest: Vec<u8>,
    /// Limits the memory of this process.
    line_bytes_max: usize,
    /// Line feeds end no line.
    is_whole: bool,
    is_ended: bool,
}

impl<R: Read + Send + 'static> Chunks<R> {
    pub fn new(input: R, line_bytes_max: usize, is_whole: bool) -> Self {
        let buffer = vec![0; READ_BYTES].into();
        Self { input, buffer, rest: Vec::new(), line_bytes_max, is_whole, is_ended: false }
    }

    /// The channel closes at the end of the input, and after an error.
    pub fn spawn(mut self) -> mpsc::Receiver<anyhow::Result<Vec<u8>>> {
        let (sender, receiver) = mpsc::channel(4);
        std::thread::spawn(move || {
            while let Some(chunk) = self.next().transpose() {
                let is_last = chunk.is_err();
                if sender.blocking_send(chunk).is_err() || is_last {
                    break;
                }
            }
        });
        receiver
    }

    pub fn next(&mut self) -> anyhow::Result<Option<Vec<u8>>> {
        while !self.is_ended {
            let count = match self.input.read(&mut self.buffer) {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                count => count.context("cannot read standard input")?,
            };
            let read = &self.buffer[..count];
            if count == 0 {
                self.is_ended = true;
                return Ok((self.is_whole || !self.rest.is_empty()).then(|| std::mem::take(&mut self.rest)));
            }
            if let Some(last) = memchr::memrchr(b'\n', read).filter(|_| !self.is_whole) {
                self.rest.extend_from_slice(&read[..=last]);
                return Ok(Some(std::mem::replace(&mut self.rest, read[last + 1..].to_vec())));
            }
            self.rest.extend_from_slice(read);
            ensure!(
                self.rest.len() <= self.line_bytes_max,
                "the line is longer than {} MiB",
                self.line_bytes_max >> 20
            );
        }
        Ok(None)
    }
}

/// Removes the next line from `chunk`, and returns it without its LF or CRLF.
pub fn take_line<'a>(chunk: &mut &'a [u8]) -> Option<&'a [u8]> {
    let Some(end) = memchr::memchr(b'\n', chunk) else {
        return Some(std::mem::take(chunk)).filter(|line| !line.is_empty());
    };
    let line = &chunk[..end];
    *chunk = &chunk[end + 1..];
    Some(line.strip_suffix(b"\r").unwrap_or(line))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_bytes() {
        let input = (&b"a\ncaf\xe9\r"[..]).chain(&b"\n\n\r"[..]).chain(&b"\0\nlast"[..]);
        let (mut chunks, mut lines) = (Chunks::new(input, 100, false), Vec::new());
        while let Some(chunk) = chunks.next().unwrap() {
            let mut rest = &chunk[..];
            lines.extend(std::iter::from_fn(|| take_line(&mut rest).map(<[u8]>::to_vec)));
        }
        assert_eq!(lines, [&b"a"[..], b"caf\xe9", b"", b"\r\0", b"last"]);
    }

    #[test]
    fn endless_line_is_refused() {
        let error = Chunks::new(std::io::repeat(0), 2 << 20, false).next().unwrap_err();
        assert_eq!(error.to_string(), "the line is longer than 2 MiB");
    }
}

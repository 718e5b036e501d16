//! Lines of any bytes.

use anyhow::bail;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt};

/// Limits the memory of this process. Brokers accept far shorter records (`max.message.bytes`).
const LINE_BYTES_MAX: usize = 64 << 20;

pub struct Lines<R> {
    input: R,
    line: Vec<u8>,
    /// Number of the last complete line; the first is 1.
    pub number: u64,
}

impl<R: AsyncBufRead + Unpin> Lines<R> {
    pub fn new(input: R) -> Self {
        Self { input, line: Vec::new(), number: 0 }
    }

    /// Returns the next line without its LF or CRLF, and none at the end of the input. A call that is cancelled loses no bytes.
    pub async fn next(&mut self) -> anyhow::Result<Option<Vec<u8>>> {
        let room = LINE_BYTES_MAX - self.line.len();
        (&mut self.input).take(room as u64).read_until(b'\n', &mut self.line).await?;
        if self.line.is_empty() {
            return Ok(None);
        }
        self.number += 1;
        let mut line = std::mem::take(&mut self.line);
        if line.pop_if(|last| *last == b'\n').is_some() {
            line.pop_if(|last| *last == b'\r');
        } else if line.len() >= LINE_BYTES_MAX {
            bail!("the line is longer than {} MiB", LINE_BYTES_MAX >> 20);
        }
        Ok(Some(line))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn lines_are_bytes() {
        let mut lines = Lines::new(&b"a\ncaf\xe9\r\n\n\r\0\nlast"[..]);
        for expected in [&b"a"[..], b"caf\xe9", b"", b"\r\0", b"last"] {
            assert_eq!(lines.next().await.unwrap().as_deref(), Some(expected));
        }
        assert_eq!(lines.next().await.unwrap(), None);
        assert_eq!(lines.number, 5);
    }

    #[tokio::test]
    async fn endless_line_is_refused() {
        let mut lines = Lines::new(tokio::io::BufReader::new(tokio::io::repeat(0)));
        assert_eq!(lines.next().await.unwrap_err().to_string(), "the line is longer than 64 MiB");
    }
}

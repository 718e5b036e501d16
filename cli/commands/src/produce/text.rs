//! Input that Windows has saved: PowerShell writes UTF-16, and many programs begin UTF-8 with a byte order mark.
//!
//! Only a mark proves an encoding. All other input is bytes, because values need not be text.

use crate::output;
use clap::ValueEnum;
use std::io::{self, Cursor, ErrorKind, Read};

pub const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";

/// A mark that begins with another one comes first. `None` is UTF-32.
const MARKS: [(&[u8], Option<Encoding>); 5] = [
    (b"\xff\xfe\0\0", None),
    (b"\0\0\xfe\xff", None),
    (b"\xff\xfe", Some(Encoding::Utf16Le)),
    (b"\xfe\xff", Some(Encoding::Utf16Be)),
    (UTF8_MARK, Some(Encoding::Bytes)),
];

const READ_BYTES: usize = 64 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Encoding {
    /// Follow a byte order mark, and remove it
    Auto,
    /// Send the bytes as they are
    Bytes,
    #[value(name = "utf-16le")]
    Utf16Le,
    #[value(name = "utf-16be")]
    Utf16Be,
}

/// The input, with UTF-8 in place of UTF-16 and without its first mark.
pub struct Text<R> {
    input: R,
    encoding: Encoding,
    is_begun: bool,
    /// The command has `--encoding`, so messages name it.
    has_option: bool,
    /// Read and not decoded: the beginning of a character, or something invalid.
    pending: Vec<u8>,
    decoded: Cursor<Vec<u8>>,
}

impl<R: Read> Text<R> {
    pub fn new(input: R, encoding: Encoding) -> Self {
        let is_begun = encoding == Encoding::Bytes;
        Self { input, encoding, is_begun, has_option: true, pending: Vec::new(), decoded: Cursor::default() }
    }

    /// For a command without `--encoding`.
    pub fn following_mark(input: R) -> Self {
        Self { has_option: false, ..Self::new(input, Encoding::Auto) }
    }

    /// Returns false at the end of the input.
    fn read_more(&mut self) -> io::Result<bool> {
        let mut buffer = vec![0; READ_BYTES];
        let count = self.input.read(&mut buffer)?;
        self.pending.extend_from_slice(&buffer[..count]);
        Ok(count > 0)
    }

    /// It waits for no more bytes than a mark needs, because a person may type them.
    fn begin(&mut self) -> io::Result<()> {
        let is_open =
            |start: &[u8]| MARKS.iter().any(|(mark, _)| mark.len() > start.len() && mark.starts_with(start));
        while is_open(&self.pending) && self.read_more()? {}

        match MARKS.iter().find(|(mark, _)| self.pending.starts_with(mark)) {
            Some((_, None)) => return Err(invalid("it is UTF-32; save it as UTF-8", self.has_option)),
            Some((mark, Some(encoding))) => {
                self.pending.drain(..mark.len());
                self.encoding = *encoding;
            }
            None if self.encoding == Encoding::Auto => {
                if let Some(name) = guess_utf16(&self.pending).filter(|_| self.has_option) {
                    output::progress(format_args!(
                        "klamm: the input looks like UTF-16 without a byte order mark, and is sent as bytes; \
                         --encoding {name} decodes it"
                    ));
                }
                self.encoding = Encoding::Bytes;
            }
            None => {}
        }

        if self.encoding == Encoding::Bytes {
            self.decoded = Cursor::new(std::mem::take(&mut self.pending));
        }
        self.is_begun = true;
        Ok(())
    }

    /// Decodes at least one character, unless the input has ended. The text before a fault is returned first.
    fn decode_utf16(&mut self) -> io::Result<()> {
        let unit = if self.encoding == Encoding::Utf16Le { u16::from_le_bytes } else { u16::from_be_bytes };
        loop {
            let units = self.pending.as_chunks::<2>().0.iter().copied().map(unit);
            let text: String = char::decode_utf16(units).map_while(Result::ok).collect();
            if !text.is_empty() {
                self.pending.drain(..2 * text.encode_utf16().count());
                self.decoded = Cursor::new(text.into_bytes());
                return Ok(());
            }

            // No character has more than four bytes.
            if self.pending.len() >= 4 || !self.read_more()? {
                return if self.pending.is_empty() {
                    Ok(())
                } else {
                    Err(invalid("it is not valid UTF-16", self.has_option))
                };
            }
        }
    }
}

impl<R: Read> Read for Text<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if !self.is_begun {
            self.begin()?;
        }
        match self.decoded.read(buffer)? {
            0 if self.encoding == Encoding::Bytes => self.input.read(buffer),
            0 => {
                self.decode_utf16()?;
                self.decoded.read(buffer)
            }
            count => Ok(count),
        }
    }
}

fn invalid(reason: &str, has_option: bool) -> io::Error {
    let hint = if has_option { " (--encoding bytes sends it as it is)" } else { "" };
    io::Error::new(ErrorKind::InvalidData, format!("{reason}{hint}"))
}

/// Returns the name of the encoding if the input begins with three characters of ASCII in UTF-16.
fn guess_utf16(start: &[u8]) -> Option<&'static str> {
    let units = start.first_chunk::<6>()?.as_chunks::<2>().0;
    let is_text = |unit: u16| matches!(unit, 0x20..0x7f | 0x09 | 0x0a | 0x0d);
    let fits = |unit: fn([u8; 2]) -> u16| units.iter().copied().map(unit).all(is_text);
    fits(u16::from_le_bytes).then_some("utf-16le").or(fits(u16::from_be_bytes).then_some("utf-16be"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `Ċ` has the byte of a line feed in UTF-16.
    const TEXT: &str = "Müller:Ċ😀\r\n";

    fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    /// The input arrives in two pieces, which meet at each of its bytes in turn.
    fn check(input: &[u8], encoding: Encoding, expected: &[u8], error: Option<&str>) {
        for cut in 0..=input.len() {
            let mut read = Vec::new();
            let outcome = Text::new(input[..cut].chain(&input[cut..]), encoding).read_to_end(&mut read);
            assert_eq!(read, expected, "{input:x?} at {cut}");
            assert_eq!(
                outcome.err().map(|error| error.to_string()),
                error.map(|one| invalid(one, true).to_string())
            );
        }
    }

    #[test]
    fn a_mark_selects_the_encoding() {
        let marked = format!("\u{feff}{TEXT}");
        for input in
            [marked.clone().into_bytes(), utf16(&marked, u16::to_le_bytes), utf16(&marked, u16::to_be_bytes)]
        {
            check(&input, Encoding::Auto, TEXT.as_bytes(), None);
            check(&input, Encoding::Bytes, &input, None);
        }
        check(b"\xff\xfe", Encoding::Auto, b"", None);
        check(&utf16(TEXT, u16::to_be_bytes), Encoding::Utf16Be, TEXT.as_bytes(), None);
    }

    #[test]
    fn other_input_stays_as_it_is() {
        for input in [&b""[..], b"\xff", b"\xef\xbb", b"\0\0\0\0\x01\x02", b"caf\xe9\n"] {
            check(input, Encoding::Auto, input, None);
        }
        assert_eq!(guess_utf16(&utf16("a:b", u16::to_le_bytes)), Some("utf-16le"));
        assert_eq!(guess_utf16(b"\0\0\0\0\x01\x02"), None);
    }

    #[test]
    fn a_fault_comes_after_the_text_before_it() {
        let broken = Some("it is not valid UTF-16");
        check(b"\xff\xfea\0\n\0b", Encoding::Auto, b"a\n", broken);
        check(b"\xff\xfea\0\x3d\xd8b\0c\0", Encoding::Auto, b"a", broken);
        check(b"\xff\xfe\0\0a\0\0\0", Encoding::Auto, b"", Some("it is UTF-32; save it as UTF-8"));
    }
}

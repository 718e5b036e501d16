//! Input that Windows has saved: PowerShell writes UTF-16, and many programs begin UTF-8 with a byte order mark.
//!
//! Only a mark proves an encoding. All other input is bytes, because values need not be text.

use clap::ValueEnum;
use encoding_rs::{UTF_16BE, UTF_16LE};
use encoding_rs_io::DecodeReaderBytesBuilder;
use std::io::Read;

pub const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";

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

/// The input, with UTF-8 in place of UTF-16 and without its first mark. Invalid UTF-16 becomes U+FFFD. Unless it is
/// bytes, nothing comes out before three bytes have arrived.
pub fn decode<'a>(input: impl Read + Send + 'a, encoding: Encoding) -> Box<dyn Read + Send + 'a> {
    let unmarked = match encoding {
        Encoding::Bytes => return Box::new(input),
        Encoding::Auto => None,
        Encoding::Utf16Le => Some(UTF_16LE),
        Encoding::Utf16Be => Some(UTF_16BE),
    };
    let mut builder = DecodeReaderBytesBuilder::new();
    // With `utf8_passthru`, the mark of UTF-8 would not replace a given encoding.
    builder.encoding(unmarked).bom_override(true).utf8_passthru(unmarked.is_none()).strip_bom(true);
    Box::new(builder.build(input))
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
    fn check(input: &[u8], encoding: Encoding, expected: &[u8]) {
        for cut in 0..=input.len() {
            let mut read = Vec::new();
            decode(input[..cut].chain(&input[cut..]), encoding).read_to_end(&mut read).unwrap();
            assert_eq!(read, expected, "{input:x?} at {cut}");
        }
    }

    #[test]
    fn a_mark_selects_the_encoding() {
        let marked = format!("\u{feff}{TEXT}");
        for input in
            [marked.clone().into_bytes(), utf16(&marked, u16::to_le_bytes), utf16(&marked, u16::to_be_bytes)]
        {
            check(&input, Encoding::Auto, TEXT.as_bytes());
            check(&input, Encoding::Utf16Le, TEXT.as_bytes());
            check(&input, Encoding::Bytes, &input);
        }
        check(b"\xff\xfe", Encoding::Auto, b"");
        check(&utf16(TEXT, u16::to_be_bytes), Encoding::Utf16Be, TEXT.as_bytes());
    }

    #[test]
    fn other_input_stays_as_it_is() {
        for input in [&b""[..], b"\xff", b"\xef\xbb", b"\0\0\0\0\x01\x02", b"caf\xe9\n"] {
            check(input, Encoding::Auto, input);
        }
        check(b"\xef\xbb\xbfcaf\xe9", Encoding::Auto, b"caf\xe9");
    }

    #[test]
    fn invalid_utf16_is_replaced() {
        check(b"\xff\xfea\0\x3d\xd8b\0c", Encoding::Auto, "a\u{fffd}b\u{fffd}".as_bytes());
    }
}

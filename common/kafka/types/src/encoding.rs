//! Text files in the encodings that editors and shells write. PowerShell's `>` writes UTF-16 with a byte order mark.

use std::fmt;

/// The reason why the bytes of a file are not text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BadEncoding {
    Utf32,
    /// The text begins as UTF-16, and a later character is not UTF-16.
    BrokenUtf16,
    NotUtf8 {
        /// Number of the line, from 1.
        line: usize,
        byte: u8,
    },
}

impl std::error::Error for BadEncoding {}

impl fmt::Display for BadEncoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Utf32 => f.write_str("the text is in UTF-32; save it as UTF-8"),
            Self::BrokenUtf16 => {
                f.write_str("the text begins as UTF-16 and has other bytes in it; save it as UTF-8")
            }
            Self::NotUtf8 { line, byte } => {
                write!(f, "line {line}: the byte 0x{byte:02x} is not UTF-8; save the file as UTF-8")
            }
        }
    }
}

/// Decodes UTF-8 and UTF-16. Without a byte order mark, UTF-16 is recognised by the zero byte of the first character.
///
/// # Errors
/// See [`BadEncoding`].
pub fn decode_text(bytes: &[u8]) -> Result<String, BadEncoding> {
    decode(bytes, utf8)
}

/// Decodes a file that is in ISO-8859-1 if it is neither UTF-8 nor UTF-16. Java writes `.properties` files in ISO-8859-1.
///
/// # Errors
/// [`BadEncoding::Utf32`] and [`BadEncoding::BrokenUtf16`].
pub fn decode_text_or_latin1(bytes: &[u8]) -> Result<String, BadEncoding> {
    decode(bytes, |bytes| Ok(utf8(bytes).unwrap_or_else(|_| bytes.iter().copied().map(char::from).collect())))
}

fn decode(
    bytes: &[u8],
    one_byte_units: impl Fn(&[u8]) -> Result<String, BadEncoding>,
) -> Result<String, BadEncoding> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, ..] | [_, 0, 0, 0, ..] => Err(BadEncoding::Utf32),
        [0xff, 0xfe, text @ ..] | text @ [_, 0, ..] => utf16(text, u16::from_le_bytes),
        [0xfe, 0xff, text @ ..] | text @ [0, _, ..] => utf16(text, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, text @ ..] | text => one_byte_units(text),
    }
}

fn utf8(bytes: &[u8]) -> Result<String, BadEncoding> {
    std::str::from_utf8(bytes).map(ToOwned::to_owned).map_err(|error| {
        let (valid, rest) = bytes.split_at(error.valid_up_to());
        let line = 1 + valid.iter().filter(|byte| **byte == b'\n').count();
        BadEncoding::NotUtf8 { line, byte: rest[0] }
    })
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, BadEncoding> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let text = char::decode_utf16(pairs.iter().copied().map(unit)).collect::<Result<String, _>>();
    text.ok().filter(|_| rest.is_empty()).ok_or(BadEncoding::BrokenUtf16)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `latin1`: the text of a file that may be in ISO-8859-1.
    fn check(bytes: &[u8], text: Result<&str, &str>, latin1: Result<&str, &str>) {
        type Decode = fn(&[u8]) -> Result<String, BadEncoding>;
        for (decode, expected) in [(decode_text as Decode, text), (decode_text_or_latin1 as Decode, latin1)] {
            let decoded = decode(bytes).map_err(|error| error.to_string());
            assert_eq!(decoded.as_deref().map_err(String::as_str), expected, "{bytes:02x?}");
        }
    }

    fn utf16_bytes(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn utf8_and_utf16_are_decoded() {
        let check = |bytes: &[u8], text| check(bytes, Ok(text), Ok(text));
        check(b"", "");
        check(b"a", "a");
        check("ä: 1\r\n".as_bytes(), "ä: 1\r\n");
        check("\u{feff}a: 1".as_bytes(), "a: 1");
        for unit in [u16::to_le_bytes, u16::to_be_bytes] {
            check(&utf16_bytes("\u{feff}a: ä\r\n", unit), "a: ä\r\n");
            check(&utf16_bytes("a: ä", unit), "a: ä");
        }
    }

    #[test]
    fn other_encodings_are_named() {
        let is_latin1 = "line 2: the byte 0xe9 is not UTF-8; save the file as UTF-8";
        check(b"a: 1\nb: \xe9\n", Err(is_latin1), Ok("a: 1\nb: é\n"));
        let check = |bytes: &[u8], error| check(bytes, Err(error), Err(error));
        let broken = "the text begins as UTF-16 and has other bytes in it; save it as UTF-8";
        check(b"\xff\xfea\0b", broken);
        check(b"\xff\xfe\x00\xd8", broken);
        check(b"\xff\xfe\0\0a\0\0\0", "the text is in UTF-32; save it as UTF-8");
        check(b"a\0\0\0", "the text is in UTF-32; save it as UTF-8");
    }
}

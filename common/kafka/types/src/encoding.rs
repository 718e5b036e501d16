//! Text files: UTF-8, or UTF-16 with a byte order mark, as PowerShell's `>` writes it.

use std::fmt;

/// A line of a file is in another encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotText {
    /// From 1.
    pub line: usize,
}

impl std::error::Error for NotText {}

impl fmt::Display for NotText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {} is not UTF-8; save the file as UTF-8", self.line)
    }
}

/// Decodes a file, and removes its byte order mark.
///
/// # Errors
/// The first line with invalid bytes or a null character. UTF-16 without a mark and UTF-32 are full of those.
pub fn decode_text(bytes: &[u8]) -> Result<String, NotText> {
    let text = decode_with_nulls(bytes);
    match text.split_once('\0') {
        Some((before, _)) => Err(NotText { line: 1 + before.matches('\n').count() }),
        None => Ok(text),
    }
}

/// For a format whose comments may be in any encoding. Invalid bytes become null characters, which the caller must
/// refuse everywhere else.
#[must_use]
pub fn decode_with_nulls(bytes: &[u8]) -> String {
    let (text, _, has_invalid_bytes) = encoding_rs::UTF_8.decode(bytes);
    if has_invalid_bytes { text.replace(char::REPLACEMENT_CHARACTER, "\0") } else { text.into_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf8_and_marked_utf16_are_decoded() {
        for text in ["", "a", "ä: 😀\r\nb: \u{fffd}\r\n"] {
            let marked = format!("\u{feff}{text}");
            let wide = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect::<Vec<_>>();
            for bytes in
                [text.as_bytes(), marked.as_bytes(), &wide(u16::to_le_bytes), &wide(u16::to_be_bytes)]
            {
                assert_eq!(decode_text(bytes).as_deref(), Ok(text), "{bytes:02x?}");
            }
        }
    }

    #[test]
    fn another_encoding_is_refused_with_its_line() {
        for (bytes, line) in [
            (&b"a: \xc3\xa9\r\nb: \xe9\r\n"[..], 2),
            (b"a\0:\0", 1),
            (b"\xff\xfea\0\n\0b", 2),
            (b"\xff\xfe\0\0a\0\0\0", 1),
        ] {
            assert_eq!(decode_text(bytes), Err(NotText { line }), "{bytes:02x?}");
        }
    }
}

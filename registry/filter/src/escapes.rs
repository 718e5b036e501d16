//! The escapes in the strings of JSON. Writers differ in what they escape: Python writes `ü` as `\u00fc`, PHP `/` as
//! `\/`, and Go `<` as `\u003c`. People search and read the text that these stand for.

use std::borrow::Cow;

/// Bytes as they are, or one escape.
pub struct Piece<'a> {
    pub source: &'a [u8],
    /// The character that an escape stands for.
    pub letter: Option<char>,
}

/// Splits `bytes` at its escapes. A backslash that begins none, and half of a surrogate pair, stay as they are.
pub fn pieces(mut bytes: &[u8]) -> impl Iterator<Item = Piece<'_>> {
    std::iter::from_fn(move || {
        let after_first = bytes.get(1..)?;
        let (letter, length) = match escape(bytes) {
            Some((letter, length)) => (Some(letter), length),
            None => (None, memchr::memchr(b'\\', after_first).map_or(bytes.len(), |at| at + 1)),
        };

        let source = bytes.split_off(..length)?;
        Some(Piece { source, letter })
    })
}

/// Returns the character and the length of the escape with which `bytes` begins.
fn escape(bytes: &[u8]) -> Option<(char, usize)> {
    let letter = match bytes.strip_prefix(b"\\")?.first()? {
        b'u' => {
            let units = [code_unit(bytes), bytes.get(6..).and_then(code_unit)];
            let letter = char::decode_utf16(units.into_iter().map_while(|unit| unit)).next()?.ok()?;
            return Some((letter, 6 * letter.len_utf16()));
        }
        b'b' => '\u{8}',
        b'f' => '\u{c}',
        b'n' => '\n',
        b'r' => '\r',
        b't' => '\t',
        same @ (b'"' | b'\\' | b'/') => char::from(*same),
        _ => return None,
    };
    Some((letter, 2))
}

fn code_unit(bytes: &[u8]) -> Option<u16> {
    let digits = bytes.strip_prefix(b"\\u")?.get(..4)?;
    digits.iter().try_fold(0, |unit: u16, digit| Some(unit << 4 | char::from(*digit).to_digit(16)? as u16))
}

/// Returns true for a character that would not show as itself.
pub fn is_hidden(letter: char) -> bool {
    letter.is_control()
        || matches!(letter, '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{feff}')
        || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{2069}')
}

/// Writes JSON, or its beginning, with only the escapes that it needs and those of invisible characters. The result is
/// the same JSON. Other text stays as it is.
pub fn readable(text: &str) -> Cow<'_, str> {
    if !text.contains('\\') || !text.trim_start().starts_with(['{', '[', '"']) {
        return Cow::Borrowed(text);
    }

    let mut out = String::with_capacity(text.len());
    for piece in pieces(text.as_bytes()) {
        match piece.letter.filter(|letter| !is_hidden(*letter) && !matches!(letter, '"' | '\\')) {
            Some(letter) => out.push(letter),
            None => out.push_str(&String::from_utf8_lossy(piece.source)),
        }
    }
    Cow::Owned(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readable_json_is_the_same_json() {
        let json = r#"["M\u00FCller \ud83d\ude00 a\/b", "\\u00fc \u0022 \" \n \u202e \u005c"]"#;
        let shown = readable(json);
        assert_eq!(shown, r#"["Müller 😀 a/b", "\\u00fc \u0022 \" \n \u202e \u005c"]"#);

        let parse = |text: &str| serde_json::from_str::<Vec<String>>(text).unwrap();
        assert_eq!(parse(&shown), parse(json));
    }

    #[test]
    fn other_text_stays() {
        for text in [r"C:\u00fc", r#""\ud83d x\ude00 \ä \u+0fc \u00"#, r#"{"a":"\"#] {
            assert_eq!(readable(text), text);
        }
    }
}

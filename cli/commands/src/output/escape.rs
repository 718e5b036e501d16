//! Makes text harmless for a terminal. The escapes are those of JSON, so a JSON document keeps its meaning.

use std::{borrow::Cow, fmt::Write};

/// Control characters, and those that change the direction of the text around them.
fn is_dangerous(letter: char) -> bool {
    letter.is_control() || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Returns text of one line.
pub fn escape(text: &str) -> Cow<'_, str> {
    escape_where(text, is_dangerous)
}

/// Keeps line feeds and tabs.
pub fn escape_lines(text: &str) -> Cow<'_, str> {
    escape_where(text, |letter| is_dangerous(letter) && !matches!(letter, '\n' | '\t'))
}

/// Like [`escape_lines`], for any bytes. One that is not UTF-8 becomes `\xe9`.
pub fn push_escaped(bytes: &[u8], out: &mut Vec<u8>) {
    for chunk in bytes.utf8_chunks() {
        out.extend_from_slice(escape_lines(chunk.valid()).as_bytes());
        out.extend(chunk.invalid().escape_ascii());
    }
}

fn escape_where(text: &str, is_escaped: impl Fn(char) -> bool) -> Cow<'_, str> {
    if !text.chars().any(&is_escaped) {
        return text.into();
    }
    let mut escaped = String::with_capacity(text.len() + 16);
    for letter in text.chars() {
        match letter {
            _ if !is_escaped(letter) => escaped.push(letter),
            '\n' | '\r' | '\t' => escaped.extend(letter.escape_default()),
            _ => write!(escaped, "\\u{:04x}", u32::from(letter)).expect("a string takes any text"),
        }
    }
    escaped.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_become_text() {
        assert_eq!(escape("é\x1b[31m\n\r\u{9b}\u{202e}"), r"é\u001b[31m\n\r\u009b\u202e");
        let mut out = Vec::new();
        push_escaped(b"a\tb\n\x07caf\xe9\x9b", &mut out);
        assert_eq!(out, b"a\tb\n\\u0007caf\\xe9\\x9b");
    }

    #[test]
    fn json_keeps_its_meaning() {
        let text = "\x7f\u{9b}\x1b\n\u{2066}";
        let json = serde_json::to_string(text).unwrap();
        assert_eq!(serde_json::from_str::<String>(&escape_lines(&json)).unwrap(), text);
    }
}

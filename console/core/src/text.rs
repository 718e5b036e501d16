//! Names and records as text. Clients choose them, so each character that would not show as itself is written as an
//! escape: control characters, and those that are invisible or change the direction of the text.

pub use crate::escapes::is_hidden;
use crate::{
    escapes,
    json::{self, Indenter, Kind},
};
use maud::{Output, ToHtml};
use std::{borrow::Cow, fmt::Write};

/// Renders a name on one line.
pub struct Name<'a>(pub &'a str);

impl ToHtml for Name<'_> {
    fn append_html_to(&self, output: &mut Output) {
        let (head, rest) = self.0.split_at(self.0.floor_char_boundary(300));
        output.push(line(head));
        output.push(if rest.is_empty() { "" } else { "…" });
    }
}

pub fn line(text: &str) -> Cow<'_, str> {
    escape(text, is_hidden)
}

/// Like [`line()`], but keeps line ends and tabs.
pub fn block(text: &str) -> Cow<'_, str> {
    escape(text, |letter| is_hidden(letter) && !matches!(letter, '\n' | '\t'))
}

fn escape(text: &str, needs_escape: impl Fn(char) -> bool) -> Cow<'_, str> {
    if !text.contains(&needs_escape) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 8);
    for letter in text.chars() {
        let _ = match letter {
            _ if !needs_escape(letter) => out.write_char(letter),
            '\n' | '\r' | '\t' => write!(out, "{}", letter.escape_default()),
            '\0'..='\x7f' => write!(out, "\\x{:02x}", u32::from(letter)),
            _ => write!(out, "\\u{:04x}", u32::from(letter)),
        };
    }
    Cow::Owned(out)
}

/// Returns the text in the first `limit` bytes, or `None` if they are binary: no UTF-8, or with a zero byte, as most
/// numbers have.
pub fn head(bytes: &[u8], limit: usize) -> Option<&str> {
    let head = &bytes[..limit.min(bytes.len())];
    let text = match str::from_utf8(head) {
        Ok(text) => text,
        Err(cut) if cut.error_len().is_none() && head.len() < bytes.len() => {
            str::from_utf8(&head[..cut.valid_up_to()]).ok()?
        }
        Err(_) => return None,
    };
    (!text.contains('\0')).then_some(text)
}

/// The beginning of a key or a value, for a cell of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Preview {
    /// Hexadecimal if the bytes are binary.
    pub text: String,
    pub is_binary: bool,
}

pub fn preview(bytes: &[u8], limit: usize) -> Preview {
    let (mut text, shown, is_binary) = match head(bytes, limit) {
        Some(text) => (line(&escapes::readable(text)).into_owned(), limit, false),
        None => (hex(&bytes[..bytes.len().min(limit / 6)]), limit / 6, true),
    };
    text.extend((bytes.len() > shown).then_some('…'));
    Preview { text, is_binary }
}

pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().join(" ")
}

pub fn hex_dump(bytes: &[u8]) -> String {
    let letter = |byte: &u8| if (b' '..=b'~').contains(byte) { char::from(*byte) } else { '.' };
    let row = |(index, row): (usize, &[u8])| {
        format!("{:08x}  {:47}  {}\n", index * 16, hex(row), row.iter().map(letter).collect::<String>())
    };
    bytes.chunks(16).enumerate().map(row).collect()
}

/// Indents a JSON object or array. It changes only white space, so large numbers and the order of keys stay.
pub fn indent_json(text: &str) -> Option<String> {
    if !json::is_document(text, false) {
        return None;
    }

    let mut out = String::new();
    let mut indenter = Indenter::default();
    for token in json::tokens(text).filter(|token| token.kind != Kind::Space) {
        indenter.separate(token.kind, &mut out);
        out.push_str(token.text);
    }
    Some(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_text() {
        let name = Name("<b>\"\x1b[2J\n\u{202e}\u{9b}ä").to_html().into_string();
        assert_eq!(name, "&lt;b&gt;&quot;\\x1b[2J\\n\\u202e\\u009bä");
        assert_eq!(block("a\n\tb\r"), "a\n\tb\\r");
    }

    #[test]
    fn previews_are_short() {
        let check = |bytes: &[u8], text: &str, is_binary| {
            assert_eq!(preview(bytes, 12), Preview { text: text.to_owned(), is_binary });
        };
        check(b"", "", false);
        check("12345678901ä".as_bytes(), "12345678901…", false);
        check(br#""M\u00fc""#, "\"Mü\"", false);
        check(b"\0\x01", "00 01", true);
        check(b"ab\xc3", "61 62…", true);
    }

    #[test]
    fn json_changes_only_in_white_space() {
        let indented = indent_json(r#"{"z": 12345678901234567890123,"a":[ ],"s":["\"{,\\"]}"#);
        let expected =
            "{\n  \"z\": 12345678901234567890123,\n  \"a\": [],\n  \"s\": [\n    \"\\\"{,\\\\\"\n  ]\n}";
        assert_eq!(indented.as_deref(), Some(expected));
        assert_eq!(indent_json("{]"), None);
    }
}

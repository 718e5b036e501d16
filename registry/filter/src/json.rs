//! JSON as the text that it is. No tree is built, so the digits of numbers, the order of members and repeated names
//! stay, and neither depth nor size costs memory.

use crate::escapes;
use serde::de::IgnoredAny;
use std::borrow::Cow;

/// Deeper levels are not indented further, so the result stays in proportion to the input.
pub const INDENT_MAX: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Space,
    /// `{` or `[`.
    Open,
    Close,
    Comma,
    Colon,
    String,
    Number,
    /// `true`, `false` or `null`.
    Word,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Token<'a> {
    pub kind: Kind,
    pub text: &'a str,
}

/// Returns true for one value of any depth.
pub fn is_valid(text: &str) -> bool {
    serde_json::from_str::<IgnoredAny>(text).is_ok()
}

pub fn is_number(text: &str) -> bool {
    let is_bare = text.starts_with(|first: char| first == '-' || first.is_ascii_digit())
        && text.ends_with(|last: char| last.is_ascii_digit());
    is_bare && is_valid(text)
}

/// Returns true for an object or an array, and with `is_cut` also for the beginning of one.
pub fn is_document(text: &str, is_cut: bool) -> bool {
    // The parser takes a number that is cut after its sign, point or `e` for a wrong one.
    let text = if is_cut { text.trim_end_matches(['-', '+', '.', 'e', 'E']) } else { text };
    text.trim_start().starts_with(['{', '['])
        && serde_json::from_str::<IgnoredAny>(text).err().is_none_or(|error| is_cut && error.is_eof())
}

/// Splits JSON or its beginning. The tokens together are the text, whatever it is.
pub fn tokens(mut text: &str) -> impl Iterator<Item = Token<'_>> + Clone {
    std::iter::from_fn(move || {
        let token = first_token(text)?;
        text = &text[token.text.len()..];
        Some(token)
    })
}

fn first_token(text: &str) -> Option<Token<'_>> {
    let bytes = text.as_bytes();
    let run = |belongs: fn(&u8) -> bool| bytes.iter().take_while(|byte| belongs(byte)).count();

    let (kind, length) = match bytes.first()? {
        b'{' | b'[' => (Kind::Open, 1),
        b'}' | b']' => (Kind::Close, 1),
        b',' => (Kind::Comma, 1),
        b':' => (Kind::Colon, 1),
        b'"' => (Kind::String, string_length(bytes)),
        b'-' | b'0'..=b'9' => (Kind::Number, run(|byte| b"0123456789+-.eE".contains(byte))),
        b'a'..=b'z' => (Kind::Word, run(u8::is_ascii_lowercase)),
        // a line end between two tokens, as `text::line` writes it
        b'\\' if bytes.get(1).is_some_and(u8::is_ascii) => (Kind::Space, 2),
        _ => (Kind::Space, text.ceil_char_boundary(run(u8::is_ascii_whitespace).max(1))),
    };
    Some(Token { kind, text: &text[..length] })
}

fn string_length(bytes: &[u8]) -> usize {
    let mut at = 1;
    while let Some(found) = bytes.get(at..).and_then(|rest| memchr::memchr2(b'"', b'\\', rest)) {
        if bytes[at + found] == b'"' {
            return at + found + 1;
        }
        at += found + 2;
    }
    bytes.len()
}

/// Returns the elements of a valid array, or the members of a valid object with their names in quotes.
pub fn children(json: &str) -> impl Iterator<Item = (Option<&str>, &str)> {
    let mut at = if json.starts_with(['{', '[']) { 1 } else { json.len() };
    std::iter::from_fn(move || {
        let mut name = None;
        let mut start = at;
        let mut depth = 0;
        loop {
            let token = first_token(&json[at..])?;
            let before = &json[start..at];
            at += token.text.len();

            match (token.kind, depth) {
                (Kind::Comma | Kind::Close, 0) => {
                    return Some((name, before.trim_ascii())).filter(|(_, value)| !value.is_empty());
                }
                (Kind::Colon, 0) => {
                    name = Some(before.trim_ascii());
                    start = at;
                }
                (Kind::Open, _) => depth += 1_usize,
                (Kind::Close, _) => depth -= 1,
                _ => {}
            }
        }
    })
}

/// Returns the text that a valid string stands for, or `None` for another value.
pub fn unquote(json: &str) -> Option<Cow<'_, str>> {
    Some(unescape(json.strip_prefix('"')?.strip_suffix('"')?))
}

pub fn unescape(text: &str) -> Cow<'_, str> {
    if !text.contains('\\') {
        return Cow::Borrowed(text);
    }

    let mut out = String::with_capacity(text.len());
    for piece in escapes::pieces(text.as_bytes()) {
        match piece.letter {
            Some(letter) => out.push(letter),
            None => out.push_str(&String::from_utf8_lossy(piece.source)),
        }
    }
    Cow::Owned(out)
}

/// Writes the white space between the tokens of indented JSON.
#[derive(Default)]
pub struct Indenter {
    depth: usize,
    last: Option<Kind>,
}

impl Indenter {
    pub fn separate(&mut self, next: Kind, out: &mut String) {
        self.depth = self.depth.saturating_sub(usize::from(next == Kind::Close));
        match (self.last, next) {
            (Some(Kind::Open), Kind::Close) => {}
            (Some(Kind::Open | Kind::Comma), _) | (_, Kind::Close) => {
                out.push('\n');
                out.extend(std::iter::repeat_n("  ", self.depth.min(INDENT_MAX)));
            }
            (Some(Kind::Colon), _) => out.push(' '),
            _ => {}
        }

        self.depth += usize::from(next == Kind::Open);
        self.last = Some(next);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const JSON: &str = r#"{ "a:\"" : [1.10e-3, {"b":"},\\"}] ,"ä":true,"a:\"":{}}"#;

    #[test]
    fn children_keep_their_text() {
        let name = Some(r#""a:\"""#);
        let array = r#"[1.10e-3, {"b":"},\\"}]"#;
        assert_eq!(
            children(JSON).collect::<Vec<_>>(),
            [(name, array), (Some("\"ä\""), "true"), (name, "{}")]
        );
        assert_eq!(children(array).count(), 2);
        assert!(["[ ]", "{}", "\"a\"", "12"].iter().all(|json| children(json).next().is_none()));
    }

    #[test]
    fn each_beginning_is_one() {
        for end in (1..JSON.len()).filter(|end| JSON.is_char_boundary(*end)) {
            let head = &JSON[..end];
            assert!(is_document(head, true) && !is_document(head, false), "{head}");
            assert_eq!(tokens(head).map(|token| token.text).collect::<String>(), head);
        }
        assert!(!is_document("[INFO] started", true));
    }
}

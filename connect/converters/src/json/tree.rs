//! JSON that keeps the order of members and the digits of numbers, and borrows from its text.

use crate::{DEPTH_MAX, bad};
use klamm_connect_core::DataError;
use std::borrow::Cow;

#[derive(Debug)]
pub enum Json<'a> {
    Null,
    Boolean(bool),
    Number(&'a str),
    String(Cow<'a, str>),
    Array(Vec<Json<'a>>),
    /// The members, and the text of the whole.
    Object(Vec<(Cow<'a, str>, Json<'a>)>, &'a str),
}

impl<'a> Json<'a> {
    pub fn members(&self) -> &[(Cow<'a, str>, Json<'a>)] {
        if let Self::Object(members, _) = self { members } else { &[] }
    }

    pub fn items(&self) -> &[Json<'a>] {
        if let Self::Array(items) = self { items } else { &[] }
    }

    /// Of two members with one name, the last counts.
    pub fn get(&self, name: &str) -> Option<&Json<'a>> {
        self.members().iter().rfind(|member| member.0 == name).map(|member| &member.1)
    }

    pub fn as_str(&self) -> Option<&str> {
        if let Self::String(text) = self { Some(text) } else { None }
    }

    pub fn text(&self, name: &str) -> Option<&str> {
        self.get(name)?.as_str()
    }

    pub fn number(&self, name: &str) -> Option<i32> {
        if let Self::Number(digits) = self.get(name)? { digits.parse().ok() } else { None }
    }
}

/// As for Kafka, an empty text is null.
pub fn parse(bytes: &[u8]) -> Result<Json<'_>, DataError> {
    let text = std::str::from_utf8(bytes).or_else(|_| bad("it is no JSON, because it is not UTF-8"))?;
    let mut parser = Parser { text: text.strip_prefix('\u{feff}').unwrap_or(text), at: 0 };
    if parser.peek().is_none() {
        return Ok(Json::Null);
    }
    match parser.value(0) {
        Some(json) if parser.peek().is_none() => Ok(json),
        _ if bytes.starts_with(&[0]) => {
            bad("it is no JSON; it looks like a record with a schema of the registry")
        }
        _ => bad(format!("it is no JSON, or nests deeper than {DEPTH_MAX} (at byte {})", parser.at)),
    }
}

struct Parser<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Parser<'a> {
    fn rest(&self) -> &'a [u8] {
        &self.text.as_bytes()[self.at..]
    }

    fn peek(&mut self) -> Option<u8> {
        self.at += self.rest().iter().take_while(|byte| matches!(byte, b' ' | b'\n' | b'\r' | b'\t')).count();
        self.rest().first().copied()
    }

    fn take(&mut self, word: &str) -> Option<()> {
        self.peek();
        self.rest().starts_with(word.as_bytes()).then(|| self.at += word.len())
    }

    fn value(&mut self, depth: usize) -> Option<Json<'a>> {
        match self.peek().filter(|_| depth <= DEPTH_MAX)? {
            b'n' => self.take("null").map(|()| Json::Null),
            b't' => self.take("true").map(|()| Json::Boolean(true)),
            b'f' => self.take("false").map(|()| Json::Boolean(false)),
            b'"' => self.string().map(Json::String),
            b'[' => self.list("]", |this| this.value(depth + 1)).map(Json::Array),
            b'{' => {
                let start = self.at;
                let members = self.list("}", |this| {
                    Some((this.string()?, this.take(":").and_then(|()| this.value(depth + 1))?))
                })?;
                Some(Json::Object(members, &self.text[start..self.at]))
            }
            _ => self.number(),
        }
    }

    fn list<T>(&mut self, end: &str, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        self.at += 1;
        let mut items = Vec::new();
        while self.take(end).is_none() {
            if !items.is_empty() {
                self.take(",")?;
            }
            items.push(item(self)?);
        }
        Some(items)
    }

    fn string(&mut self) -> Option<Cow<'a, str>> {
        self.take("\"")?;
        let (start, mut has_escapes) = (self.at, false);
        loop {
            self.at += self.rest().iter().position(|byte| matches!(byte, b'"' | b'\\' | ..b' '))? + 1;
            match self.text.as_bytes()[self.at - 1] {
                b'"' if has_escapes => {
                    return serde_json::from_str::<String>(&self.text[start - 1..self.at])
                        .ok()
                        .map(Cow::Owned);
                }
                b'"' => return Some(Cow::Borrowed(&self.text[start..self.at - 1])),
                b'\\' if !self.rest().is_empty() => (self.at, has_escapes) = (self.at + 1, true),
                _ => return None,
            }
        }
    }

    fn number(&mut self) -> Option<Json<'a>> {
        let start = self.at;
        self.one_of(b"-");
        if !self.one_of(b"0") {
            self.digits()?;
        }
        if self.one_of(b".") {
            self.digits()?;
        }
        if self.one_of(b"eE") {
            self.one_of(b"+-");
            self.digits()?;
        }
        Some(Json::Number(&self.text[start..self.at]))
    }

    fn one_of(&mut self, bytes: &[u8]) -> bool {
        let found = self.rest().first().is_some_and(|byte| bytes.contains(byte));
        self.at += usize::from(found);
        found
    }

    fn digits(&mut self) -> Option<()> {
        let count = self.rest().iter().take_while(|byte| byte.is_ascii_digit()).count();
        (count > 0).then(|| self.at += count)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_json_is_read() {
        for text in [r#" {"a":[1,-0.5e+3,"\"ü\n",null,{}]} "#, "", "0"] {
            assert!(super::parse(text.as_bytes()).is_ok(), "{text}");
        }
        for text in ["01", "[1,]", "{\"a\"}", "\"\\", "\"\\ü\"", "1 2", "nul", "\"\n\"", &"[".repeat(100_000)]
        {
            assert!(super::parse(text.as_bytes()).is_err(), "{text}");
        }
    }
}

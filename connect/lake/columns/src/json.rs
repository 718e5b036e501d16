//! From JSON to a [`Datum`] that borrows its names, strings and digits.
//!
//! Most bytes of most tables pass here. serde_json rounds numbers before its caller sees them, and the registry's tree
//! copies each name and sorts each object.

use crate::Datum;
use klamm_connect_core::DataError;
use klamm_registry_formats::limits::MAX_RECORD_DEPTH;
use std::borrow::Cow;

pub fn parse(bytes: &[u8]) -> Result<Datum<'_>, DataError> {
    let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
    let text = str::from_utf8(bytes).map_err(|error| DataError(error.to_string()))?;
    let mut parser = Parser { text, bytes, at: 0 };

    let value = parser.value(MAX_RECORD_DEPTH)?;
    parser.next_token();
    if parser.at < bytes.len() {
        return parser.fail("trailing characters");
    }
    Ok(value)
}

struct Parser<'a> {
    text: &'a str,
    bytes: &'a [u8],
    at: usize,
}

impl<'a> Parser<'a> {
    fn value(&mut self, levels: usize) -> Result<Datum<'a>, DataError> {
        match self.next_token() {
            b'"' => Ok(Datum::Text(self.string()?)),
            b'-' | b'0'..=b'9' => self.number(),
            b'[' | b'{' if levels == 0 => {
                self.fail(&format!("more than {MAX_RECORD_DEPTH} levels of nesting"))
            }
            b'[' => self.list(levels - 1),
            b'{' => self.object(levels - 1),
            b't' => self.word("true", Datum::Boolean(true)),
            b'f' => self.word("false", Datum::Boolean(false)),
            _ => self.word("null", Datum::Null),
        }
    }

    fn list(&mut self, levels: usize) -> Result<Datum<'a>, DataError> {
        let mut items = Vec::new();
        self.at += 1;

        while !self.eat(b']') {
            if !items.is_empty() && !self.eat(b',') {
                return self.fail("expected `,` or `]`");
            }
            items.push(self.value(levels)?);
        }
        Ok(Datum::List(items))
    }

    fn object(&mut self, levels: usize) -> Result<Datum<'a>, DataError> {
        let mut members = Vec::new();
        self.at += 1;

        while !self.eat(b'}') {
            if !members.is_empty() && !self.eat(b',') {
                return self.fail("expected `,` or `}`");
            }
            if self.next_token() != b'"' {
                return self.fail("expected a name");
            }
            let name = self.string()?;
            if !self.eat(b':') {
                return self.fail("expected `:`");
            }
            members.push((name, self.value(levels)?));
        }
        Ok(Datum::Object(members))
    }

    fn string(&mut self) -> Result<Cow<'a, str>, DataError> {
        let start = self.at;
        let mut end = start + 1;
        let mut is_plain = true;
        while end < self.bytes.len() {
            match self.bytes[end] {
                b'"' => break,
                b'\\' | ..b' ' => {
                    is_plain = false;
                    end += 2;
                }
                _ => end += 1,
            }
        }
        if end >= self.bytes.len() {
            return self.fail("a string without an end");
        }

        self.at = end + 1;
        if is_plain {
            return Ok(Cow::Borrowed(&self.text[start + 1..end]));
        }
        match serde_json::from_str(&self.text[start..=end]) {
            Ok(text) => Ok(Cow::Owned(text)),
            Err(_) => self.fail("a control character or a wrong escape in the string that ends"),
        }
    }

    fn number(&mut self) -> Result<Datum<'a>, DataError> {
        let start = self.at;
        self.at += usize::from(self.peek() == b'-');
        if self.peek() == b'0' {
            self.at += 1;
        } else {
            self.digits()?;
        }

        let whole_end = self.at;
        if self.peek() == b'.' {
            self.at += 1;
            self.digits()?;
        }
        if matches!(self.peek(), b'e' | b'E') {
            self.at += 1;
            self.at += usize::from(matches!(self.peek(), b'+' | b'-'));
            self.digits()?;
        }

        let digits = &self.text[start..self.at];
        if self.at == whole_end
            && let Ok(number) = digits.parse()
        {
            return Ok(Datum::Long(number));
        }
        Ok(Datum::Number(Cow::Borrowed(digits)))
    }

    fn digits(&mut self) -> Result<(), DataError> {
        let start = self.at;
        while let b'0'..=b'9' = self.peek() {
            self.at += 1;
        }
        if self.at > start { Ok(()) } else { self.fail("expected a digit") }
    }

    fn word(&mut self, word: &str, value: Datum<'a>) -> Result<Datum<'a>, DataError> {
        if !self.bytes[self.at..].starts_with(word.as_bytes()) {
            return self.fail("expected a value");
        }
        self.at += word.len();
        Ok(value)
    }

    /// Returns 0 at the end, which is no token.
    fn peek(&self) -> u8 {
        if self.at < self.bytes.len() { self.bytes[self.at] } else { 0 }
    }

    fn next_token(&mut self) -> u8 {
        loop {
            match self.peek() {
                b' ' | b'\t' | b'\r' | b'\n' => self.at += 1,
                token => return token,
            }
        }
    }

    fn eat(&mut self, token: u8) -> bool {
        let is_next = self.next_token() == token;
        self.at += usize::from(is_next);
        is_next
    }

    #[cold]
    fn fail<T>(&self, reason: &str) -> Result<T, DataError> {
        Err(DataError(format!("{reason} at byte {}", self.at)))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    #[test]
    fn each_change_of_one_byte_is_judged_as_by_serde() {
        let valid = r#" {"a\n":[1,-20.5e+1,true,null,{}],"é":"\ud83d\ude00\\","c":[false,[]]}"#.as_bytes();
        for at in 0..valid.len() {
            for other in b"\0\n \"\\,:[]{}0-.ex\xff".chunks(1).chain([&[][..]]) {
                for end in [&valid[at + 1..], &valid[at..], &[]] {
                    let text = [&valid[..at], other, end].concat();
                    let ours =
                        super::parse(&text).ok().map(|value| value.to_string().parse::<Value>().unwrap());
                    assert_eq!(ours, serde_json::from_slice(&text).ok(), "{}", text.escape_ascii());
                }
            }
        }
    }
}

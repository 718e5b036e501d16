//! The parser of JSON. Schemas may have comments, as in Avro's Java library; records may not.

use std::collections::BTreeMap;

use super::{Json, Object};
use crate::error::shorten;
use crate::limits::{MAX_JSON_VALUES, MAX_NESTING, MAX_RECORD_DEPTH};
use crate::{BadRecord, Fault, Invalid};

pub fn parse_schema(text: &str) -> Result<Json, Invalid> {
    Parser { text, at: 0, values: 0, dialect: Dialect::Schema }.document(MAX_NESTING)
}

/// Refuses what would not arrive unchanged: a member that occurs twice, and half of a surrogate pair.
pub fn parse_record(text: &str) -> Result<Json, BadRecord> {
    parse_as(Dialect::Record, text)
}

/// Reads a record as Kafka Connect does. Of two members with one name, the last counts. Half of a surrogate pair
/// becomes `?`, as it does when Java writes it in UTF-8. The number of values has no limit.
pub fn parse_like_jackson(text: &str) -> Result<Json, BadRecord> {
    parse_as(Dialect::Jackson, text)
}

fn parse_as(dialect: Dialect, text: &str) -> Result<Json, BadRecord> {
    Parser { text, at: 0, values: 0, dialect }.document(MAX_RECORD_DEPTH).map_err(|invalid| {
        let fault = if invalid.is_past_limit() { Fault::PastLimit } else { Fault::Mismatch };
        BadRecord::of(fault, invalid.to_string())
    })
}

/// Parses the value that begins at `at` in a text of another language. Returns it with its end.
pub fn parse_embedded(text: &str, at: usize) -> Result<(Json, usize), Invalid> {
    let mut parser = Parser { text, at, values: 0, dialect: Dialect::Schema };
    let value = parser.value(MAX_NESTING)?;
    Ok((value, parser.at))
}

/// A member that occurs twice keeps its first place and its last value, as in Java, Python and JavaScript.
fn keep_last_values(members: Vec<(String, Json)>) -> Vec<(String, Json)> {
    let mut places = BTreeMap::new();
    let mut kept = Vec::with_capacity(members.len());
    for member in members {
        let place = *places.entry(member.0.clone()).or_insert(kept.len());
        match kept.get_mut(place) {
            Some(earlier) => *earlier = member,
            None => kept.push(member),
        }
    }
    kept
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Dialect {
    Schema,
    Record,
    Jackson,
}

struct Parser<'a> {
    text: &'a str,
    at: usize,
    values: usize,
    dialect: Dialect,
}

impl<'a> Parser<'a> {
    fn document(mut self, levels: usize) -> Result<Json, Invalid> {
        let value = self.value(levels)?;
        self.skip_space()?;
        if self.rest().is_empty() { Ok(value) } else { Err(self.error("text follows after the end")) }
    }

    fn value(&mut self, levels: usize) -> Result<Json, Invalid> {
        self.values += 1;
        if self.values > MAX_JSON_VALUES && self.dialect != Dialect::Jackson {
            return Err(Invalid::past_limit("JSON values", MAX_JSON_VALUES));
        }
        self.skip_space()?;
        match self.rest().as_bytes().first() {
            Some(b'[' | b'{') if levels == 0 => {
                let limit = if self.dialect == Dialect::Schema { MAX_NESTING } else { MAX_RECORD_DEPTH };
                Err(Invalid::past_limit("levels of nesting", limit))
            }
            Some(b'[') => self.list("]", |parser| parser.value(levels - 1)).map(Json::Array),
            Some(b'{') => self.object(levels - 1),
            Some(b'"') => self.string().map(Json::String),
            Some(b'-' | b'0'..=b'9') => self.number(),
            _ if self.eat("null") => Ok(Json::Null),
            _ if self.eat("true") => Ok(Json::Bool(true)),
            _ if self.eat("false") => Ok(Json::Bool(false)),
            _ => Err(self.error("expected a value")),
        }
    }

    fn object(&mut self, levels: usize) -> Result<Json, Invalid> {
        let members = self.list("}", |parser| {
            parser.skip_space()?;
            let name = parser.string()?;
            parser.skip_space()?;
            if parser.eat(":") {
                Ok((name, parser.value(levels)?))
            } else {
                Err(parser.error("expected ':'"))
            }
        })?;

        let object = Object::new(members);
        let object = match object.repeated_name() {
            None => object,
            // Parsers disagree on which of two members counts, so a check of either would prove nothing.
            Some(name) if self.dialect == Dialect::Record => {
                let name = shorten(name);
                return Err(self.error(&format!("the object that ends here has the member \"{name}\" twice")));
            }
            Some(_) => Object::new(keep_last_values(object.members)),
        };
        Ok(Json::Object(Box::new(object)))
    }

    fn list<T>(
        &mut self,
        end: &str,
        item: impl Fn(&mut Self) -> Result<T, Invalid>,
    ) -> Result<Vec<T>, Invalid> {
        self.at += 1;
        self.skip_space()?;
        let mut items = Vec::new();
        while !self.eat(end) {
            if !items.is_empty() && !self.eat(",") {
                return Err(self.error(&format!("expected ',' or '{end}'")));
            }
            items.push(item(self)?);
            self.skip_space()?;
        }
        Ok(items)
    }

    fn string(&mut self) -> Result<String, Invalid> {
        if !self.eat("\"") {
            return Err(self.error("expected a name in double quotes"));
        }

        let mut string = String::new();
        loop {
            let rest = self.rest();
            let plain = rest.bytes().position(|byte| matches!(byte, b'"' | b'\\' | ..b' ')).unwrap_or(0);
            string.push_str(&rest[..plain]);
            self.at += plain;
            if self.eat("\"") {
                return Ok(string);
            }

            let code = self.escape();
            let code =
                code.ok_or_else(|| self.error("the string has a line break, a wrong escape or no end"))?;
            let letter = char::from_u32(code).or((self.dialect == Dialect::Jackson).then_some('?'));
            string.push(letter.ok_or_else(|| self.error("the string has half of a surrogate pair"))?);
        }
    }

    /// Takes an escape, or the two of a surrogate pair. Returns the code point.
    fn escape(&mut self) -> Option<u32> {
        let Some(first) = self.peek_utf16_unit() else {
            let known = "\"\\/bfnrt".find(self.rest().strip_prefix('\\')?.chars().next()?)?;
            self.at += 2;
            return Some(b"\"\\/\x08\x0c\n\r\t"[known].into());
        };

        self.at += 6;
        match (first, self.peek_utf16_unit()) {
            (0xd800..0xdc00, Some(second @ 0xdc00..0xe000)) => {
                self.at += 6;
                Some(0x10000 + ((first - 0xd800) << 10) + (second - 0xdc00))
            }
            _ => Some(first),
        }
    }

    fn peek_utf16_unit(&self) -> Option<u32> {
        let digits = self.rest().strip_prefix("\\u")?.get(..4)?;
        digits.chars().try_fold(0, |unit, digit| Some(unit * 16 + digit.to_digit(16)?))
    }

    fn number(&mut self) -> Result<Json, Invalid> {
        let start = self.at;
        self.eat("-");
        let whole = self.eat("0") || self.digits();
        let fraction = !self.eat(".") || self.digits();
        let exponent = !(self.eat("e") || self.eat("E")) || {
            let _sign = self.eat("+") || self.eat("-");
            self.digits()
        };
        if whole && fraction && exponent {
            Ok(Json::Number(self.text[start..self.at].to_owned()))
        } else {
            Err(self.error("expected a digit"))
        }
    }

    fn digits(&mut self) -> bool {
        let count = self.rest().bytes().take_while(u8::is_ascii_digit).count();
        self.at += count;
        count > 0
    }

    fn skip_space(&mut self) -> Result<(), Invalid> {
        loop {
            self.at += self.rest().bytes().take_while(|byte| b" \t\r\n".contains(byte)).count();
            if self.dialect == Dialect::Schema && self.eat("//") {
                self.at += self.rest().find(['\n', '\r']).unwrap_or(self.rest().len());
            } else if self.dialect == Dialect::Schema && self.eat("/*") {
                self.at += 2 + self.rest().find("*/").ok_or_else(|| self.error("the comment has no end"))?;
            } else {
                return Ok(());
            }
        }
    }

    fn eat(&mut self, token: &str) -> bool {
        let found = self.rest().starts_with(token);
        self.at += if found { token.len() } else { 0 };
        found
    }

    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn error(&self, reason: &str) -> Invalid {
        let before = &self.text[..self.at];
        let line = before.matches('\n').count() + 1;
        let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
        Invalid::new(format!("not JSON at line {line}, column {column}: {reason}"))
    }
}

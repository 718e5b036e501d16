//! The language of filters.
//!
//! ```text
//! any       = all {"or" all}
//! all       = one {"and" one}
//! one       = "not" one | "(" any ")" | field test
//! field     = root {"." name | "." quoted | "[" quoted "]" | "[" index "]"}
//! test      = operator literal | "contains" literal | "exists" | "is" ["not"] "null"
//! ```

use crate::{Condition, Field, Literal, Step, Test, json, moment::Moment};
use klamm_registry_formats::{framing::Part, json::Number};
use std::cmp::Ordering::{self, Equal, Greater, Less};

const BYTES_MAX: usize = 16 << 10;

/// Of parentheses, and of a path. Each step of a path reads its part of the record again.
const DEPTH_MAX: usize = 32;

/// An operator that begins with another one comes first.
const ORDERS: [(&str, &[Ordering]); 4] =
    [("<=", &[Less, Equal]), (">=", &[Greater, Equal]), ("<", &[Less]), (">", &[Greater])];

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadFilter {
    #[error("the filter has more than {BYTES_MAX} bytes or {DEPTH_MAX} levels")]
    TooLarge,
    #[error("the filter needs {expected} {}", place(.rest))]
    Syntax { expected: &'static str, rest: String },
}

fn place(rest: &str) -> String {
    if rest.is_empty() { "at its end".to_owned() } else { format!("at `{rest}`") }
}

type Parsed<T> = Result<T, BadFilter>;

/// Without `now_millis` there are no ages.
pub(crate) fn parse(text: &str, now_millis: Option<i64>) -> Parsed<Condition> {
    if text.len() > BYTES_MAX {
        return Err(BadFilter::TooLarge);
    }

    let mut parser = Parser { rest: text, now_millis };
    let condition = parser.any(0)?;
    if parser.rest.trim().is_empty() {
        Ok(condition)
    } else {
        Err(parser.needs("`and`, `or`, or quotes around a text with spaces"))
    }
}

#[derive(Clone, Copy)]
struct Parser<'a> {
    rest: &'a str,
    now_millis: Option<i64>,
}

fn is_in_name(letter: char) -> bool {
    letter.is_alphanumeric() || "_-$@".contains(letter)
}

impl<'a> Parser<'a> {
    fn any(&mut self, depth: usize) -> Parsed<Condition> {
        let mut conditions = vec![self.all(depth)?];
        while self.word("or") || self.symbol("||") {
            conditions.push(self.all(depth)?);
        }
        Ok(Condition::Any(conditions))
    }

    fn all(&mut self, depth: usize) -> Parsed<Condition> {
        let mut conditions = vec![self.one(depth)?];
        while self.word("and") || self.symbol("&&") {
            conditions.push(self.one(depth)?);
        }
        Ok(Condition::All(conditions))
    }

    fn one(&mut self, depth: usize) -> Parsed<Condition> {
        if depth > DEPTH_MAX {
            return Err(BadFilter::TooLarge);
        }
        if self.word("not") {
            return Ok(Condition::Not(Box::new(self.one(depth + 1)?)));
        }
        if self.symbol("(") {
            let inner = self.any(depth + 1)?;
            return if self.symbol(")") { Ok(inner) } else { Err(self.needs("`)`")) };
        }

        let field = self.field()?;
        let test = self.test(&field)?;
        Ok(Condition::Test(field, test))
    }

    fn field(&mut self) -> Parsed<Field> {
        self.rest = self.rest.trim_start();
        let before = *self;

        Ok(match self.take(is_in_name).to_lowercase().as_str() {
            "key" => Field::Content(Part::Key, self.path()?),
            "value" => Field::Content(Part::Value, self.path()?),
            "header" | "headers" => {
                // A header has no parts, so dots belong to its name.
                let names: Vec<String> = self.path()?.into_iter().map(|step| step.name).collect();
                if names.is_empty() { Field::Headers } else { Field::Header(names.join(".")) }
            }
            "topic" => Field::Topic,
            "partition" => Field::Partition,
            "offset" => Field::Offset,
            "timestamp" => Field::Timestamp,
            _ => {
                return Err(before
                    .needs("key, value, value.NAME, headers.NAME, topic, partition, offset or timestamp"));
            }
        })
    }

    fn path(&mut self) -> Parsed<Vec<Step>> {
        let mut steps = Vec::new();
        while let Some(rest) = self.rest.strip_prefix(['.', '[']) {
            let has_brackets = self.rest.starts_with('[');
            self.rest = rest;

            let name = match self.quoted()? {
                Some(name) => name,
                None if self.rest.starts_with(is_in_name) => self.take(is_in_name).to_owned(),
                None => return Err(self.needs("a name, in quotes if it has other than letters and digits,")),
            };
            if has_brackets && !self.symbol("]") {
                return Err(self.needs("`]`"));
            }
            steps.push(Step { index: name.parse().ok(), name });
        }
        if steps.len() > DEPTH_MAX { Err(BadFilter::TooLarge) } else { Ok(steps) }
    }

    fn test(&mut self, field: &Field) -> Parsed<Test> {
        if self.word("exists") {
            return Ok(Test::Exists);
        }
        if self.word("contains") {
            return Ok(Test::Contains(self.literal()?));
        }
        if matches!(field, Field::Headers) {
            return Err(self.needs("the name of a header, as in headers.NAME, or `contains`"));
        }
        if self.word("is") {
            let test = if self.word("not") { Test::Differs } else { Test::Equals };
            return if self.word("null") { Ok(test(Literal::null())) } else { Err(self.needs("`null`")) };
        }
        if self.symbol("!=") || self.symbol("<>") {
            return Ok(Test::Differs(self.operand(field)?));
        }
        if self.symbol("==") || self.symbol("=") {
            return Ok(Test::Equals(self.operand(field)?));
        }

        let Some((_, orders)) = ORDERS.into_iter().find(|(operator, _)| self.symbol(operator)) else {
            return Err(self.needs("=, !=, <, <=, >, >=, contains or exists"));
        };
        let before = *self;
        match self.operand(field)? {
            Literal { is_null: true, .. } => Err(before.needs("a number or a text")),
            literal => Ok(Test::Ordered(orders, literal)),
        }
    }

    /// Refuses a literal that the field can never have.
    fn operand(&mut self, field: &Field) -> Parsed<Literal> {
        let before = *self;
        let literal = self.literal()?;

        match field {
            Field::Partition | Field::Offset if !json::is_number(&literal.text) => {
                Err(before.needs("a number"))
            }
            Field::Timestamp => {
                let at = |now| klamm_units::parse_time_or_number(&literal.text, now).ok();
                let (millis, expected) = match self.now_millis {
                    Some(now) => {
                        (at(now), "a time such as 2026-01-31T14:30, an age such as 15m, or @MILLISECONDS")
                    }
                    // Only an age depends on the present.
                    None => {
                        (at(0).filter(|_| at(0) == at(i64::MAX)), "a fixed time such as 2026-01-31T14:30")
                    }
                };
                millis
                    .map(|millis| Literal::new(millis.to_string(), false))
                    .ok_or_else(|| before.needs(expected))
            }
            _ => Ok(literal),
        }
    }

    fn literal(&mut self) -> Parsed<Literal> {
        self.rest = self.rest.trim_start();
        if let Some(text) = self.quoted()? {
            return Ok(Literal::new(text, true).with_time(self.now_millis));
        }

        let before = *self;
        let word = self.take(|letter| !letter.is_whitespace() && !"()\"'“”‘’=<>&|".contains(letter));
        // As texts, `.5` and `+5` would silently match no number.
        let is_odd_number =
            word.contains(['.', '+']) && word.parse::<f64>().is_ok() && !json::is_number(word);
        match word {
            "" => Err(before.needs("a number, a word, or a text in straight quotes")),
            _ if is_odd_number => Err(before.needs("a number as JSON writes it, or quotes")),
            _ if word.eq_ignore_ascii_case("null") => Ok(Literal::null()),
            _ => Ok(Literal::new(word.to_owned(), false).with_time(self.now_millis)),
        }
    }

    /// Double quotes have the escapes of JSON. Single quotes have none, but two of them stand for one, as in SQL.
    fn quoted(&mut self) -> Parsed<Option<String>> {
        let before = *self;
        if self.rest.starts_with('"') {
            let source = json::tokens(self.rest).next().map_or("", |token| token.text);
            self.rest = &self.rest[source.len()..];
            let text = serde_json::from_str(source).map(Some);
            return text.map_err(|_| before.needs("a closing quote, and \\\\ for each backslash,"));
        }

        let mut pieces = Vec::new();
        while let Some(rest) = self.rest.strip_prefix('\'') {
            let (piece, rest) = rest.split_once('\'').ok_or_else(|| before.needs("a closing quote"))?;
            pieces.push(piece);
            self.rest = rest;
        }
        Ok((!pieces.is_empty()).then(|| pieces.join("'")))
    }

    fn word(&mut self, word: &str) -> bool {
        let mut after = Parser { rest: self.rest.trim_start(), ..*self };
        let is_found = after.take(is_in_name).eq_ignore_ascii_case(word);
        if is_found {
            *self = after;
        }
        is_found
    }

    fn symbol(&mut self, symbol: &str) -> bool {
        let after = self.rest.trim_start().strip_prefix(symbol);
        self.rest = after.unwrap_or(self.rest);
        after.is_some()
    }

    fn take(&mut self, belongs: impl Fn(char) -> bool) -> &'a str {
        let end = self.rest.find(|letter: char| !belongs(letter)).unwrap_or(self.rest.len());
        let (taken, rest) = self.rest.split_at(end);
        self.rest = rest;
        taken
    }

    fn needs(&self, expected: &'static str) -> BadFilter {
        BadFilter::Syntax { expected, rest: self.rest.trim().chars().take(30).collect() }
    }
}

impl Literal {
    fn new(text: String, is_quoted: bool) -> Self {
        Self {
            number: json::is_number(&text).then(|| Number::new(&text)),
            time: None,
            text,
            is_quoted,
            is_null: false,
        }
    }

    fn with_time(self, now_millis: Option<i64>) -> Self {
        Self { time: Moment::parse(&self.text, now_millis), ..self }
    }

    fn null() -> Self {
        Self { is_null: true, ..Self::new("null".to_owned(), false) }
    }
}

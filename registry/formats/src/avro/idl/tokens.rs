//! The words, signs and comments of IDL.

use crate::Invalid;
use crate::json::{self, Json};

/// Always stands at the start of a token.
pub struct Tokens<'a> {
    text: &'a str,
    rest: &'a str,
    /// The content of the `/** … */` before this token.
    doc: Option<&'a str>,
}

impl<'a> Tokens<'a> {
    pub fn new(text: &'a str) -> Self {
        let mut tokens = Tokens { text, rest: text, doc: None };
        tokens.advance(0);
        tokens
    }

    /// Some editors of DOS end a file with Ctrl-Z.
    pub fn is_at_end(&self) -> bool {
        self.rest.is_empty() || self.rest.starts_with('\u{1a}')
    }

    pub fn eat(&mut self, token: &str) -> bool {
        let after = self.rest.strip_prefix(token);
        let is_found =
            after.is_some_and(|after| !(token.ends_with(is_in_name) && after.starts_with(is_in_name)));
        if is_found {
            self.advance(token.len());
        }
        is_found
    }

    pub fn expect(&mut self, token: &str) -> Result<(), Invalid> {
        if self.eat(token) { Ok(()) } else { Err(self.expected(&format!("'{token}'"))) }
    }

    /// Backticks make a name of a keyword.
    pub fn name(&mut self) -> Result<String, Invalid> {
        let length = self.rest.find(|c| !is_in_name(c)).unwrap_or(self.rest.len());
        if length == 0 {
            return Err(self.expected("a name"));
        }
        let name = self.rest[..length].replace('`', "");
        self.advance(length);
        Ok(name)
    }

    pub fn value(&mut self) -> Result<Json, Invalid> {
        if let Some(word) = ["NaN", "Infinity", "-Infinity"].into_iter().find(|word| self.eat(word)) {
            return Ok(Json::String(word.to_owned()));
        }
        let (value, length) = if let Some(literal) = java_number(self.rest).or_else(|| java_string(self.rest))
        {
            literal
        } else {
            let start = self.text.len() - self.rest.len();
            json::parse_embedded(self.text, start).map(|(value, end)| (value, end - start))?
        };
        self.advance(length);
        Ok(value)
    }

    /// Returns the documentation without its margin, as Avro's own tool does: it is part of a schema's identity.
    pub fn doc(&self) -> Option<String> {
        let text = self.doc?.trim().replace("\r\n", "\n");
        let lines: Vec<&str> = text.split('\n').collect();
        for stars in ["**", "*"] {
            let bare: Option<Vec<&str>> =
                lines.iter().map(|line| line.trim_start().strip_prefix(stars)).collect();
            if let Some(bare) = bare {
                return Some(
                    Vec::from_iter(bare.iter().map(|line| line.strip_prefix(BLANKS).unwrap_or(line)))
                        .join("\n"),
                );
            }
        }

        let margin = lines[1..].iter().map(|line| line.len() - line.trim_start_matches(BLANKS).len()).min();
        Some(
            lines[1..]
                .iter()
                .fold(lines[0].to_owned(), |text, line| text + "\n" + &line[margin.unwrap_or(0)..]),
        )
    }

    pub fn expected(&self, what: &str) -> Invalid {
        let line = self.text[..self.text.len() - self.rest.len()].matches('\n').count() + 1;
        Invalid::new(format!("not Avro IDL at line {line}: expected {what}"))
    }

    fn advance(&mut self, length: usize) {
        self.rest = &self.rest[length..];
        self.doc = None;
        loop {
            self.rest = self.rest.trim_start();
            if self.rest.starts_with("//") {
                self.rest = self.rest.trim_start_matches(|c| c != '\n' && c != '\r');
            } else if let Some((comment, rest)) =
                self.rest.strip_prefix("/*").and_then(|rest| rest.split_once("*/"))
            {
                self.doc = comment.strip_prefix('*').or(self.doc);
                self.rest = rest;
            } else {
                return;
            }
        }
    }
}

/// Reads a number such as `5L`, `0x1F`, `010` or `.5f`. Returns it with its length.
fn java_number(text: &str) -> Option<(Json, usize)> {
    let length = text.find(|c: char| !c.is_ascii_alphanumeric() && !"+-._".contains(c))?;
    let literal = text[..length].replace('_', "").to_ascii_lowercase();
    let (sign, digits) = literal.strip_prefix('-').map_or(("", literal.as_str()), |digits| ("-", digits));

    let whole = digits.trim_end_matches('l');
    let integer = match whole.strip_prefix("0x") {
        Some(hex) => u128::from_str_radix(hex, 16),
        None => u128::from_str_radix(whole, if whole.starts_with('0') { 8 } else { 10 }),
    };
    let number = match integer {
        Ok(integer) => format!("{sign}{integer}"),
        Err(_) => format!(
            "{:?}",
            literal.trim_end_matches(['f', 'd']).parse().ok().filter(|x: &f64| x.is_finite())?
        ),
    };
    Some((Json::Number(number), length))
}

/// Reads a string, which unlike JSON's may have `\'`. Returns it with its length.
fn java_string(text: &str) -> Option<(Json, usize)> {
    let mut characters = text.strip_prefix('"')?.chars();
    let mut json = String::new();
    loop {
        match characters.next()? {
            '"' => break,
            '\\' => match characters.next()? {
                '\'' => json.push('\''),
                other => json.extend(['\\', other]),
            },
            other => json.push(other),
        }
    }
    Some((json::parse_schema(&format!("\"{json}\"")).ok()?, text.len() - characters.as_str().len()))
}

const BLANKS: [char; 2] = [' ', '\t'];

fn is_in_name(c: char) -> bool {
    c.is_alphanumeric() || "_.-`".contains(c)
}

//! Tokens as Java's `StreamTokenizer` reads them with Kafka's settings.

use std::{iter::Peekable, str::Chars};

#[derive(PartialEq, Eq)]
pub(super) enum Token {
    /// A word or a quoted text.
    Text(String),
    /// A text that begins like a number. Kafka accepts it nowhere.
    Number,
    Symbol(char),
}

pub(super) struct Tokens<'a>(Peekable<Chars<'a>>);

impl<'a> Tokens<'a> {
    pub fn new(text: &'a str) -> Self {
        Self(text.chars().peekable())
    }
}

impl Iterator for Tokens<'_> {
    type Item = Token;

    fn next(&mut self) -> Option<Token> {
        loop {
            let character = self.0.next()?;
            return Some(match character {
                '\0'..=' ' => continue,
                '/' => {
                    self.skip_comment();
                    continue;
                }
                '-' if !self.0.peek().copied().is_some_and(is_numeric) => Token::Symbol('-'),
                '-' | '.' | '0'..='9' => {
                    self.skip_number(character == '.');
                    Token::Number
                }
                '"' | '\'' => Token::Text(self.quoted(character)),
                _ if is_letter(character) => Token::Text(self.word(character)),
                _ => Token::Symbol(character),
            });
        }
    }
}

impl Tokens<'_> {
    fn word(&mut self, first: char) -> String {
        let mut word = String::from(first);
        while let Some(next) = self.0.next_if(|next| is_letter(*next) || is_numeric(*next) || *next == '-') {
            word.push(next);
        }
        word
    }

    /// Skips digits, and a point if there was none.
    fn skip_number(&mut self, mut has_point: bool) {
        while let Some(next) = self.0.next_if(|next| next.is_ascii_digit() || (*next == '.' && !has_point)) {
            has_point |= next == '.';
        }
    }

    /// Reads up to the closing quote, which is missing if the line ends before it.
    fn quoted(&mut self, quote: char) -> String {
        let mut text = String::new();
        while let Some(character) = self.0.next_if(|next| !matches!(next, '\n' | '\r')) {
            match character {
                '\\' => text.extend(self.escaped()),
                _ if character == quote => break,
                _ => text.push(character),
            }
        }
        text
    }

    fn escaped(&mut self) -> Option<char> {
        Some(match self.0.next()? {
            'a' => '\x07',
            'b' => '\x08',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            first @ '0'..='7' => self.octal(first),
            other => other,
        })
    }

    /// Reads up to three octal digits, at most `\377`.
    fn octal(&mut self, first: char) -> char {
        let digits = if first <= '3' { 3 } else { 2 };
        let mut code = first.to_digit(8).unwrap_or(0);
        for _ in 1..digits {
            let Some(digit) = self.0.next_if(|next| next.is_digit(8)) else { break };
            code = code * 8 + digit.to_digit(8).unwrap_or(0);
        }
        char::from_u32(code).unwrap_or_default()
    }

    /// Skips `/* … */`, or else the rest of the line, for which one slash is enough.
    fn skip_comment(&mut self) {
        if self.0.next() == Some('*') {
            let mut previous = ' ';
            while let Some(next) = self.0.next().filter(|next| (previous, *next) != ('*', '/')) {
                previous = next;
            }
        } else {
            while self.0.next_if(|next| !matches!(next, '\n' | '\r')).is_some() {}
        }
    }
}

fn is_letter(character: char) -> bool {
    character.is_ascii_alphabetic() || matches!(character, '_' | '$' | '\u{a0}'..)
}

fn is_numeric(character: char) -> bool {
    character.is_ascii_digit() || character == '.'
}

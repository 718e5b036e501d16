//! Java's regular expressions and replacements, for the crate `regex`.

use regex::{Captures, Regex};

/// A pattern of Java. Look-around and back references are refused, and possessive quantifiers are greedy.
#[derive(Clone, Debug)]
pub(super) struct JavaRegex {
    /// Matches only whole texts.
    whole: Regex,
    part: Regex,
}

/// Part of a replacement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Piece {
    Text(char),
    Group(usize),
}

impl JavaRegex {
    pub fn new(pattern: &str) -> Result<Self, regex::Error> {
        let pattern = translate(pattern);
        Ok(Self { whole: Regex::new(&format!(r"\A(?:{pattern})\z"))?, part: Regex::new(&pattern)? })
    }

    pub fn matches(&self, text: &str) -> bool {
        self.whole.is_match(text)
    }

    /// Replaces all matches as Java does: it also finds an empty match directly behind another match.
    pub fn replace_all(&self, text: &str, replacement: &[Piece]) -> String {
        let mut result = String::new();
        let (mut copied, mut from) = (0, 0);
        while from <= text.len()
            && let Some(groups) = self.part.captures_at(text, from)
            && let Some(found) = groups.get(0)
        {
            result.push_str(&text[copied..found.start()]);
            expand(&mut result, &groups, replacement);
            copied = found.end();
            from = if found.is_empty() { next_character(text, copied) } else { copied };
        }
        result.push_str(&text[copied..]);
        result
    }

    pub fn replace_first(&self, text: &str, replacement: &[Piece]) -> String {
        let expanded = |groups: &Captures| {
            let mut result = String::new();
            expand(&mut result, groups, replacement);
            result
        };
        self.part.replace(text, expanded).into_owned()
    }

    /// Parses a replacement: `$1` and `${name}` are groups, and a backslash makes the next character plain text. A group that the
    /// pattern does not have is plain text too, if it has any group.
    pub fn replacement(&self, text: &str) -> Result<Vec<Piece>, &'static str> {
        let last_group = self.part.captures_len() - 1;
        let mut pieces = Vec::new();
        let mut rest = text.chars();
        while let Some(character) = rest.next() {
            pieces.push(match character {
                '\\' => Piece::Text(rest.next().ok_or("the replacement ends with a backslash")?),
                '$' => match digit(&rest) {
                    Some(group) if group <= last_group => {
                        rest.next();
                        Piece::Group(longer_group(group, last_group, &mut rest))
                    }
                    Some(_) if last_group > 0 => Piece::Text('$'),
                    Some(_) => return Err("the replacement names a group, but the pattern has none"),
                    None => Piece::Group(self.named_group(&mut rest)?),
                },
                other => Piece::Text(other),
            });
        }
        Ok(pieces)
    }

    fn named_group(&self, rest: &mut std::str::Chars) -> Result<usize, &'static str> {
        const EXPECTED: &str = "a $ in the replacement needs the number or {name} of a group behind it";
        let (name, after) =
            rest.as_str().strip_prefix('{').and_then(|rest| rest.split_once('}')).ok_or(EXPECTED)?;
        *rest = after.chars();
        self.part.capture_names().position(|one| one == Some(name)).ok_or(EXPECTED)
    }
}

fn digit(rest: &std::str::Chars) -> Option<usize> {
    rest.clone().next()?.to_digit(10).map(|digit| digit as usize)
}

/// Reads further digits of a group's number as long as the pattern has such a group.
fn longer_group(mut group: usize, last: usize, rest: &mut std::str::Chars) -> usize {
    while let Some(longer) = digit(rest).map(|digit| group * 10 + digit)
        && longer <= last
    {
        rest.next();
        group = longer;
    }
    group
}

fn expand(result: &mut String, groups: &Captures, replacement: &[Piece]) {
    for piece in replacement {
        match piece {
            Piece::Text(character) => result.push(*character),
            Piece::Group(group) => result.push_str(groups.get(*group).map_or("", |one| one.as_str())),
        }
    }
}

fn next_character(text: &str, position: usize) -> usize {
    position + text[position..].chars().next().map_or(1, char::len_utf8)
}

/// Writes the escapes that differ: Java's classes are ASCII, and Java accepts a backslash before every character that is no letter.
fn translate(pattern: &str) -> String {
    let mut result = String::new();
    let mut rest = pattern.chars();
    while let Some(character) = rest.next() {
        if character != '\\' {
            result.push(character);
            continue;
        }
        match rest.next() {
            Some('d') => result.push_str("[0-9]"),
            Some('D') => result.push_str("[^0-9]"),
            Some('w') => result.push_str("[a-zA-Z_0-9]"),
            Some('W') => result.push_str("[^a-zA-Z_0-9]"),
            Some('s') => result.push_str(r"[ \t\n\x0B\f\r]"),
            Some('S') => result.push_str(r"[^ \t\n\x0B\f\r]"),
            Some(plain) if plain == '<' || plain == '>' || !plain.is_ascii() => result.push(plain),
            Some(other) => result.extend(['\\', other]),
            None => result.push('\\'),
        }
    }
    result
}

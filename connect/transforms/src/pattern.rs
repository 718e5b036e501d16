//! Java's regular expressions and their replacements.

use fancy_regex::Regex;
use klamm_connect_core::{DataError, Key, Problem, Settings};

pub struct Pattern {
    anywhere: Regex,
    whole: Regex,
}

pub enum Piece {
    Letter(char),
    Group(usize),
}

impl Pattern {
    pub fn new(settings: &Settings, key: &Key) -> Result<Self, Problem> {
        let text = translate(settings.text(key));
        let compile = |text: &str| {
            Regex::new(text)
                .map_err(|error| Problem::error(key.name, format!("is no regular expression: {error}")))
        };
        Ok(Self { anywhere: compile(&text)?, whole: compile(&format!(r"\A(?:{text})\z"))? })
    }

    pub fn matches(&self, text: &str) -> Result<bool, DataError> {
        self.whole.is_match(text).map_err(|error| DataError(error.to_string()))
    }

    /// Reads `$1`, `${name}` and `\$`. As in Java, `$12` is group 1 and a 2 unless there are twelve groups.
    pub fn replacement(&self, text: &str) -> Option<Vec<Piece>> {
        let (mut pieces, mut letters, groups) =
            (Vec::new(), text.chars().peekable(), self.anywhere.captures_len());
        while let Some(letter) = letters.next() {
            pieces.push(match letter {
                '\\' => Piece::Letter(letters.next()?),
                '$' if letters.next_if_eq(&'{').is_some() => {
                    let name: String = letters.by_ref().take_while(|letter| *letter != '}').collect();
                    Piece::Group(self.anywhere.capture_names().position(|one| one == Some(&name))?)
                }
                '$' => {
                    let mut group = letters.next()?.to_digit(10)? as usize;
                    while let Some(longer) = letters
                        .peek()
                        .and_then(|next| next.to_digit(10))
                        .map(|digit| group * 10 + digit as usize)
                        && longer < groups
                    {
                        group = longer;
                        letters.next();
                    }
                    (group < groups).then_some(Piece::Group(group))?
                }
                _ => Piece::Letter(letter),
            });
        }
        Some(pieces)
    }

    pub fn replace_first(&self, text: &str, replacement: &[Piece]) -> Result<String, DataError> {
        let groups = self.anywhere.captures(text).map_err(|error| DataError(error.to_string()))?;
        let Some((groups, found)) = groups.as_ref().and_then(|groups| Some((groups, groups.get(0)?))) else {
            return Ok(text.to_owned());
        };
        let mut result = text[..found.start()].to_owned();
        for piece in replacement {
            match piece {
                Piece::Letter(letter) => result.push(*letter),
                Piece::Group(number) => result.extend(groups.get(*number).map(|group| group.as_str())),
            }
        }
        Ok(result + &text[found.end()..])
    }
}

/// Rewrites `\Q…\E` and the classes of POSIX.
fn translate(pattern: &str) -> String {
    let (mut result, mut rest) = (String::new(), pattern);
    while let Some((before, quoted)) = rest.split_once(r"\Q") {
        let literal;
        (literal, rest) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
        result.extend([before, &fancy_regex::escape(literal)]);
    }
    let classes = ["Lower", "Upper", "Alpha", "Digit", "Alnum", "Punct", "XDigit", "Space"];
    classes.iter().fold(result + rest, |text, class| {
        text.replace(&format!(r"\p{{{class}}}"), &format!("[[:{}:]]", class.to_lowercase()))
    })
}

//! Java's `replaceFirst`.

use super::{Pattern, Refusal, compile, translate::Groups};
use crate::Problem;
use fancy_regex::Regex;

/// Changes the names that match a pattern.
pub struct Replacement {
    pattern: Pattern,
    anywhere: Regex,
    pieces: Vec<Piece>,
}

enum Piece {
    Letter(char),
    Group(usize),
}

impl Replacement {
    /// `text` is the value of `setting`, with `$1` or `${name}` for a group and `\$` for a dollar sign.
    pub fn new(pattern: Pattern, setting: &str, text: &str) -> Result<Self, Problem> {
        let translation = &pattern.translation;
        let pieces = parse(text, &translation.groups).ok_or_else(|| {
            Problem::error(setting, format!("names a group that {} does not have", pattern.setting))
        })?;

        let uses_inexact_group = pieces.iter().any(
            |piece| matches!(piece, Piece::Group(number) if translation.groups.inexact.contains(number)),
        );
        let anywhere = if translation.repeats_empty {
            Err(Refusal::NeedsJava("a repeated group that can be empty"))
        } else if uses_inexact_group {
            Err(Refusal::NeedsJava("the text of a group inside a look-around, atomic or repeated group"))
        } else {
            compile(&translation.source)
        };
        let anywhere = anywhere.map_err(|refusal| refusal.problem(&pattern.setting, &pattern.text))?;

        Ok(Self { pattern, anywhere, pieces })
    }

    /// Returns `None` unless the whole name matches. As in Kafka's RegexRouter, the first match is replaced then, which
    /// can be shorter: `a|ab` finds `a` in `ab`.
    pub fn apply(&self, name: &str) -> Result<Option<String>, Problem> {
        if !self.pattern.matches(name)? {
            return Ok(None);
        }

        let groups = self.anywhere.captures(name).map_err(|_| self.pattern.too_many_steps(name))?;
        let groups = groups.expect("a name that matches as a whole contains a match");
        let found = groups.get(0).expect("group 0 is the match");

        let mut result = name[..found.start()].to_owned();
        for piece in &self.pieces {
            match piece {
                Piece::Letter(letter) => result.push(*letter),
                Piece::Group(number) => result.extend(groups.get(*number).map(|group| group.as_str())),
            }
        }
        Ok(Some(result + &name[found.end()..]))
    }
}

/// As in Java, `$12` is group 1 and a 2 unless there are twelve groups.
fn parse(text: &str, groups: &Groups) -> Option<Vec<Piece>> {
    let mut pieces = Vec::new();
    let mut letters = text.chars();

    while let Some(letter) = letters.next() {
        pieces.push(match letter {
            '\\' => Piece::Letter(letters.next()?),
            '$' if letters.as_str().starts_with('{') => {
                let (name, rest) = letters.as_str()[1..].split_once('}')?;
                letters = rest.chars();
                Piece::Group(*groups.names.get(name)?)
            }
            '$' => {
                let mut number = letters.next()?.to_digit(10)? as usize;
                while let Some(longer) = groups.append_digit(number, letters.clone().next()) {
                    number = longer;
                    letters.next();
                }
                (number <= groups.count).then_some(Piece::Group(number))?
            }
            _ => Piece::Letter(letter),
        });
    }
    Some(pieces)
}

//! Java's regular expressions, as settings contain them.
//!
//! A pattern is read with the grammar of `java.util.regex` in Java 17, and written again for `fancy-regex`. The same
//! text often means something else there: `\w` and `(?i)` cover Unicode, `\h` is a hexadecimal digit, and `\<` is a
//! boundary. A pattern without an exact translation needs Java.

mod classes;
mod escapes;
mod perl;
mod reader;
mod replacement;
#[cfg(test)]
mod tests;
mod translate;

pub use replacement::Replacement;

use crate::{Key, Problem, Settings};
use fancy_regex::{Regex, RegexBuilder};
use translate::Translation;

/// The most steps back in one match. Patterns without look-around and back references take none.
const BACKTRACKS_MAX: usize = 1_000_000;

#[derive(Clone, Copy, Debug)]
enum Refusal {
    /// Java refuses the pattern too, for this reason.
    Invalid(&'static str),
    /// This feature has no exact translation.
    NeedsJava(&'static str),
}

impl Refusal {
    fn problem(self, setting: &str, pattern: &str) -> Problem {
        match self {
            Self::Invalid(reason) => {
                Problem::error(setting, format!("{pattern:?} is no regular expression: {reason}"))
            }
            Self::NeedsJava(feature) => {
                Problem::feature_needs_java(setting, &format!("{feature} in {pattern:?}"))
            }
        }
    }
}

pub struct Pattern {
    setting: String,
    text: String,
    translation: Translation,
    whole: Regex,
}

impl Pattern {
    /// Problems, also those of later matches, name `setting`.
    pub fn new(setting: &str, text: &str) -> Result<Self, Problem> {
        let translation = match translate::translate(text) {
            Err(invalid @ Refusal::Invalid(_)) => perl::read(text).ok_or(invalid),
            java if perl::has_posix_class(text) => perl::read(text).map_or(java, Ok),
            java => java,
        };
        let translation = translation.map_err(|refusal| refusal.problem(setting, text))?;

        // A final `$` adds nothing to a whole match, and its look-ahead would select the slower engine.
        let source = translation.source.strip_suffix(escapes::END_OF_TEXT).unwrap_or(&translation.source);
        let whole =
            compile(&format!(r"\A(?:{source})\z")).map_err(|refusal| refusal.problem(setting, text))?;

        Ok(Self { setting: setting.to_owned(), text: text.to_owned(), translation, whole })
    }

    /// Returns true if the whole name matches. A match that exceeds the limit of steps is an error.
    pub fn matches(&self, name: &str) -> Result<bool, Problem> {
        self.whole.is_match(name).map_err(|_| self.too_many_steps(name))
    }

    fn too_many_steps(&self, name: &str) -> Problem {
        let message = format!("{:?} takes too many steps for {name:?}; simplify the expression", self.text);
        Problem::error(&self.setting, message)
    }
}

/// The grammar was checked before, so an error is a limit of the engine.
fn compile(source: &str) -> Result<Regex, Refusal> {
    // The optimizer merges nested quantifiers, which shortens the first match of `(a+?)*`.
    let regex = RegexBuilder::new(source).optimize(false).backtrack_limit(BACKTRACKS_MAX).build();
    regex.map_err(|_| Refusal::NeedsJava("the size or a construct"))
}

/// The patterns of a setting that is a list.
pub struct Patterns(Vec<Pattern>);

impl Patterns {
    pub fn new(setting: &str, texts: &[&str]) -> Result<Self, Problem> {
        texts.iter().map(|text| Pattern::new(setting, text)).collect::<Result<_, _>>().map(Self)
    }

    pub fn of(settings: &Settings, key: &Key) -> Result<Self, Problem> {
        Self::new(key.name, &settings.list(key))
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns true if one of the patterns matches the whole name.
    pub fn matches(&self, name: &str) -> Result<bool, Problem> {
        for pattern in &self.0 {
            if pattern.matches(name)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

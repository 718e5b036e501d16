//! Translates a pattern of RE2 for the crate `regex`, which reads many patterns differently: it has nested classes,
//! `&&` and `--`, but neither `\Q` nor a literal `{`.
//!
//! No text is passed through. Each character and class becomes a list of the letters of topic names that it matches,
//! which also keeps `\pL{249}` small. Captures, greed and the flags for lines cannot change whether a whole name
//! matches, so they are checked and left out.

mod letters;

use letters::Letters;
use std::collections::BTreeSet;

/// RE2's limit for the numbers in `{n,m}`.
const COUNT_MAX: u32 = 1000;

/// The reason why a text is no pattern.
pub(super) struct SyntaxError(pub(super) &'static str);

const BAD_ESCAPE: SyntaxError = SyntaxError("it has an unknown escape sequence");
const BAD_CLASS: SyntaxError = SyntaxError("it names an unknown class of characters");
const BAD_GROUP: SyntaxError = SyntaxError("`(?` is followed by neither flags nor a new name");

#[derive(Default)]
struct Translator<'a> {
    rest: &'a str,
    ignores_case: bool,
    /// The value of `ignores_case` outside of each open group.
    outer: Vec<bool>,
    names: BTreeSet<&'a str>,
}

/// The result matches whole names only.
pub(super) fn translate(pattern: &str) -> Result<String, SyntaxError> {
    let mut translator = Translator { rest: pattern, ..Translator::default() };
    let mut translated = String::new();
    while !translator.rest.is_empty() {
        let Some(repetition) = translator.repetition()? else {
            translated += &translator.element()?;
            continue;
        };
        translated += repetition;
        translator.eat("?");
        if translator.repetition()?.is_some() {
            return Err(SyntaxError("a repetition follows another one"));
        }
    }

    if !translator.outer.is_empty() {
        return Err(SyntaxError("a group is not closed"));
    }
    Ok(format!("^(?:{translated})$"))
}

impl<'a> Translator<'a> {
    fn eat(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    fn take(&mut self, bytes: usize) -> Option<&'a str> {
        let (taken, rest) = self.rest.split_at_checked(bytes)?;
        self.rest = rest;
        Some(taken)
    }

    /// Returns the text before `end`, and continues after `end`.
    fn take_until(&mut self, end: &str) -> Option<&'a str> {
        let (taken, rest) = self.rest.split_once(end)?;
        self.rest = rest;
        Some(taken)
    }

    fn take_char(&mut self) -> Result<char, SyntaxError> {
        let first =
            self.rest.chars().next().ok_or(SyntaxError("it ends in a class or an escape sequence"))?;
        self.take(first.len_utf8());
        Ok(first)
    }

    /// Reads a repetition if one follows. Braces with anything else than numbers are literal text.
    fn repetition(&mut self) -> Result<Option<&'a str>, SyntaxError> {
        for (operator, counts) in [("*", "{0,}"), ("+", "{1,}"), ("?", "{0,1}")] {
            if self.eat(operator) {
                return Ok(Some(counts));
            }
        }

        let Some(inside) = self.rest.strip_prefix('{') else { return Ok(None) };
        let after = inside.trim_start_matches(|one: char| one.is_ascii_digit() || one == ',');
        let counts = &inside[..inside.len() - after.len()];
        let (least, most) = counts.split_once(',').unwrap_or((counts, ""));
        let bounds = parse_count(least).zip(parse_count(if most.is_empty() { least } else { most }));
        match bounds.filter(|_| after.starts_with('}')) {
            None => Ok(None),
            Some((least, most)) if least <= most && most <= COUNT_MAX => Ok(self.take(counts.len() + 2)),
            Some(_) => Err(SyntaxError("the numbers of a repetition must ascend, and be at most 1000")),
        }
    }

    /// Translates anything but a repetition.
    fn element(&mut self) -> Result<String, SyntaxError> {
        const PLAIN: [(&str, &str); 7] = [
            ("|", "|"),
            ("^", "^"),
            ("$", "$"),
            (r"\A", "^"),
            (r"\z", "$"),
            (r"\b", r"(?-u:\b)"),
            (r"\B", r"(?-u:\B)"),
        ];
        if let Some((_, translated)) = PLAIN.into_iter().find(|(text, _)| self.eat(text)) {
            return Ok(translated.to_owned());
        }

        if self.eat("(") {
            self.open_group().map(str::to_owned)
        } else if self.eat(")") {
            self.ignores_case = self.outer.pop().ok_or(SyntaxError("a `)` closes no group"))?;
            Ok(")".to_owned())
        } else if self.eat(r"\Q") {
            let quoted = self.take_until(r"\E").unwrap_or_else(|| std::mem::take(&mut self.rest));
            Ok(quoted.chars().map(|one| self.literal(one.into())).collect())
        } else if self.eat(".") {
            Ok("[!-z]".to_owned())
        } else if self.eat("[") {
            Ok(self.bracketed_class()?.to_class())
        } else if let Some(letters) = self.escaped_class()? {
            Ok(letters.to_class())
        } else {
            self.character().map(|code| self.literal(code))
        }
    }

    /// Reads what follows a `(`. Flags without a colon open no group, and apply to the rest of the present one.
    fn open_group(&mut self) -> Result<&'static str, SyntaxError> {
        let outside = self.ignores_case;
        if self.eat("?P<") || self.eat("?<") {
            let name = self.take_until(">").ok_or(BAD_GROUP)?;
            let is_word =
                !name.is_empty() && name.bytes().all(|one| one.is_ascii_alphanumeric() || one == b'_');
            if !is_word || !self.names.insert(name) {
                return Err(BAD_GROUP);
            }
        } else if self.eat("?") {
            let flags = self.rest.find([':', ')']).and_then(|end| self.take(end)).ok_or(BAD_GROUP)?;
            let (on, off) = flags.split_once('-').unwrap_or((flags, ""));
            if flags.ends_with('-') || !on.chars().chain(off.chars()).all(|flag| "imsU".contains(flag)) {
                return Err(BAD_GROUP);
            }

            self.ignores_case = (outside || on.contains('i')) && !off.contains('i');
            if self.take_char()? == ')' {
                return Ok("");
            }
        }
        self.outer.push(outside);
        Ok("(?:")
    }

    fn literal(&self, code: u32) -> String {
        self.finish(Letters::between(code..=code), false).to_class()
    }

    /// The other case is added before the negation, so that `(?i)[^a]` matches no `A`.
    fn finish(&self, letters: Letters, is_negated: bool) -> Letters {
        let letters = if self.ignores_case { letters.in_both_cases() } else { letters };
        if is_negated { !letters } else { letters }
    }

    /// Reads what follows a `[`. A class has at least one item, so a `]` at its start is literal.
    fn bracketed_class(&mut self) -> Result<Letters, SyntaxError> {
        let is_negated = self.eat("^");
        let mut letters = self.class_item()?;
        while !self.eat("]") {
            letters = letters | self.class_item()?;
        }
        Ok(self.finish(letters, is_negated))
    }

    fn class_item(&mut self) -> Result<Letters, SyntaxError> {
        if self.rest.starts_with("[:")
            && let Some(text) = self.take_until(":]")
        {
            return self.named_class(text.get(2..).unwrap_or_default(), Letters::of_posix);
        }
        if let Some(letters) = self.escaped_class()? {
            return Ok(letters);
        }

        let first = self.character()?;
        let last = if !self.rest.starts_with("-]") && self.eat("-") { self.character()? } else { first };
        if last < first {
            return Err(SyntaxError("a range of characters ends before its start"));
        }
        Ok(Letters::between(first..=last))
    }

    fn named_class(&self, name: &str, find: fn(&str) -> Option<Letters>) -> Result<Letters, SyntaxError> {
        let letters = find(name.strip_prefix('^').unwrap_or(name)).ok_or(BAD_CLASS)?;
        Ok(self.finish(letters, name.starts_with('^')))
    }

    /// Reads a class such as `\d` or `\pL` if one follows.
    fn escaped_class(&mut self) -> Result<Option<Letters>, SyntaxError> {
        const SHORT: [(&str, &str); 6] = [
            (r"\d", "digit"),
            (r"\D", "^digit"),
            (r"\s", "space"),
            (r"\S", "^space"),
            (r"\w", "word"),
            (r"\W", "^word"),
        ];
        if let Some((_, name)) = SHORT.into_iter().find(|(text, _)| self.eat(text)) {
            return self.named_class(name, Letters::of_posix).map(Some);
        }

        let is_negated = self.eat(r"\P");
        if !is_negated && !self.eat(r"\p") {
            return Ok(None);
        }
        let name = if self.eat("{") { self.take_until("}") } else { self.take(1) };
        let letters = self.named_class(name.ok_or(BAD_CLASS)?, Letters::of_unicode)?;
        Ok(Some(self.finish(letters, is_negated)))
    }

    /// Reads one character, which may be escaped, and returns its code.
    fn character(&mut self) -> Result<u32, SyntaxError> {
        if !self.eat("\\") {
            return self.take_char().map(u32::from);
        }

        // a single digit other than 0 would refer to a group, which RE2 does not allow
        let octal = self.rest.chars().take(3).take_while(|digit| digit.is_digit(8)).count();
        if octal > 1 || self.rest.starts_with('0') {
            return parse_code(self.take(octal), 8);
        }
        match self.take_char()? {
            'x' => parse_code(if self.eat("{") { self.take_until("}") } else { self.take(2) }, 16),
            'a' => Ok(0x07),
            't' => Ok(0x09),
            'n' => Ok(0x0a),
            'v' => Ok(0x0b),
            'f' => Ok(0x0c),
            'r' => Ok(0x0d),
            other if other.is_ascii_alphanumeric() => Err(BAD_ESCAPE),
            other => Ok(other.into()),
        }
    }
}

/// A number of a repetition has no leading zero.
fn parse_count(digits: &str) -> Option<u32> {
    let is_number = digits == "0" || !(digits.is_empty() || digits.starts_with('0') || digits.contains(','));
    is_number.then(|| digits.parse().unwrap_or(u32::MAX))
}

fn parse_code(digits: Option<&str>, radix: u32) -> Result<u32, SyntaxError> {
    let digits = digits.filter(|digits| !digits.starts_with('+')).ok_or(BAD_ESCAPE)?;
    u32::from_str_radix(digits, radix).ok().filter(|code| *code <= u32::from(char::MAX)).ok_or(BAD_ESCAPE)
}

//! Sets of the characters that the name of a topic can have. No other character of a pattern can ever match.

use std::ops::{BitOr, Not, RangeInclusive};

/// One bit for each character of ASCII.
#[derive(Clone, Copy, Default)]
pub(super) struct Letters(u128);

/// Unicode's general categories that have no character of a name.
const OTHER_CATEGORIES: &str = "C Cc Cf Co Cs Lm Lo Lt M Mc Me Mn Nl No Pe Pf Pi Ps S Sc Sk Sm So Z Zl Zp Zs";

fn alphabet() -> impl Iterator<Item = u8> {
    (b'0'..=b'9').chain(b'A'..=b'Z').chain(b'a'..=b'z').chain(*b"-._")
}

impl Letters {
    fn select(has: impl Fn(&u8) -> bool) -> Self {
        Self(alphabet().filter(has).map(|letter| 1 << letter).sum())
    }

    fn contains(self, letter: u8) -> bool {
        self.0 & (1 << letter) != 0
    }

    pub(super) fn between(codes: RangeInclusive<u32>) -> Self {
        Self::select(|letter| codes.contains(&u32::from(*letter)))
    }

    /// The class `[:name:]`.
    pub(super) fn of_posix(name: &str) -> Option<Self> {
        Some(match name {
            "alnum" => Self::select(u8::is_ascii_alphanumeric),
            "alpha" => Self::select(u8::is_ascii_alphabetic),
            "digit" => Self::select(u8::is_ascii_digit),
            "lower" => Self::select(u8::is_ascii_lowercase),
            "punct" => Self::select(u8::is_ascii_punctuation),
            "upper" => Self::select(u8::is_ascii_uppercase),
            "xdigit" => Self::select(u8::is_ascii_hexdigit),
            "word" => Self::select(|letter| !b"-.".contains(letter)),
            "ascii" | "graph" | "print" => !Self(0),
            "blank" | "cntrl" | "space" => Self(0),
            _ => return None,
        })
    }

    /// The class `\p{name}`. Of the scripts it knows the two that a name can have.
    pub(super) fn of_unicode(name: &str) -> Option<Self> {
        match name {
            "Any" => Self::of_posix("ascii"),
            "L" | "Latin" => Self::of_posix("alpha"),
            "Common" => Self::of_posix("alpha").map(Not::not),
            "Ll" => Self::of_posix("lower"),
            "Lu" => Self::of_posix("upper"),
            "N" | "Nd" => Self::of_posix("digit"),
            "P" => Self::of_posix("punct"),
            "Pc" => Some(Self(1 << b'_')),
            "Pd" => Some(Self(1 << b'-')),
            "Po" => Some(Self(1 << b'.')),
            _ => OTHER_CATEGORIES.split(' ').any(|other| other == name).then_some(Self(0)),
        }
    }

    pub(super) fn in_both_cases(self) -> Self {
        Self::select(|one| self.contains(one.to_ascii_lowercase()) || self.contains(one.to_ascii_uppercase()))
    }

    /// The set in the syntax of the crate `regex`. A class cannot be empty, so that set is a space, which no name has.
    pub(super) fn to_class(self) -> String {
        let letters: Vec<u8> = alphabet().filter(|letter| self.contains(*letter)).collect();
        let runs = letters.chunk_by(|a, b| a + 1 == *b);
        let ranges: Vec<_> = runs.map(|run| format!(r"\x{:x}-\x{:x}", run[0], run[run.len() - 1])).collect();
        if ranges.is_empty() { " ".to_owned() } else { format!("[{}]", ranges.concat()) }
    }
}

impl Not for Letters {
    type Output = Self;

    fn not(self) -> Self {
        Self(!self.0)
    }
}

impl BitOr for Letters {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

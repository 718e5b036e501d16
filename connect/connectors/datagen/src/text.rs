//! Random texts that match a regular expression and have a wanted length.

use crate::error::{Unusable, invalid};
use fastrand::Rng;
use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, Hir, HirKind};
use std::ops::Range;

/// The repetitions that `*` and `+` add at most, unless `length` asks for more.
const REPEATS: usize = 8;
/// The characters of a text, and the repetitions that make it.
const MOST: usize = 1 << 20;
/// A part knows only its shortest and its longest text, so `(aa|bbbb)+` can miss a length.
const ATTEMPTS: usize = 100;

pub struct Texts {
    root: Part,
    /// In characters.
    lengths: Option<Range<usize>>,
}

struct Part {
    shape: Shape,
    shortest: usize,
    longest: usize,
}

enum Shape {
    Literal(String),
    Class(ClassUnicode),
    Sequence(Vec<Part>),
    Choice(Vec<Part>),
    Repetition { part: Box<Part>, min: usize, max: usize },
}

struct Draft<'a> {
    text: String,
    /// In characters.
    length: usize,
    steps: usize,
    random: &'a mut Rng,
}

impl Texts {
    pub fn new(regex: &str, lengths: Option<Range<usize>>) -> Result<Self, Unusable> {
        let tree =
            regex_syntax::parse(regex).map_err(|_| Unusable::NeedsJava(format!("the regex {regex:?}")))?;
        let root = Part::new(&tree).ok_or_else(|| invalid("the regex matches no text"))?;

        let allowed = lengths.clone().unwrap_or(0..MOST);
        if root.shortest >= allowed.end || root.longest < allowed.start {
            return Err(invalid(format!(
                "the regex matches no text of {} to {} characters",
                allowed.start,
                allowed.end - 1
            )));
        }
        Ok(Self { root, lengths })
    }

    /// Returns `None` if it finds no text of the length.
    pub fn draw(&self, random: &mut Rng) -> Option<String> {
        let allowed = self.lengths.clone().unwrap_or(0..MOST);
        let mut draft = Draft { text: String::new(), length: 0, steps: 4 * MOST, random };

        for _ in 0..ATTEMPTS {
            let possible = allowed.start.max(self.root.shortest)..=self.root.longest.min(allowed.end - 1);
            let exact = self.lengths.is_some().then(|| draft.random.usize(possible));
            self.root.write(&mut draft, exact.unwrap_or(0), exact.unwrap_or(MOST))?;
            if allowed.contains(&draft.length) {
                return Some(draft.text);
            }

            draft.text.clear();
            draft.length = 0;
        }
        None
    }
}

impl Part {
    fn new(tree: &Hir) -> Option<Self> {
        let shape = match tree.kind() {
            HirKind::Capture(group) => return Self::new(&group.sub),
            HirKind::Empty | HirKind::Look(_) => Shape::Literal(String::new()),
            HirKind::Literal(literal) => Shape::Literal(String::from_utf8(literal.0.to_vec()).ok()?),
            HirKind::Class(Class::Unicode(class)) => Shape::Class(readable(class)?),
            HirKind::Class(Class::Bytes(class)) => Shape::Class(readable(&class.to_unicode_class()?)?),
            HirKind::Concat(parts) => Shape::Sequence(parts.iter().map(Self::new).collect::<Option<_>>()?),
            HirKind::Alternation(parts) => Shape::Choice(parts.iter().map(Self::new).collect::<Option<_>>()?),
            HirKind::Repetition(repetition) => Shape::Repetition {
                part: Box::new(Self::new(&repetition.sub)?),
                min: repetition.min as usize,
                max: repetition.max.map_or(usize::MAX, |max| max as usize),
            },
        };

        let (shortest, longest) = match &shape {
            Shape::Literal(text) => (text.chars().count(), text.chars().count()),
            Shape::Class(_) => (1, 1),
            Shape::Sequence(parts) => measure(parts),
            Shape::Choice(parts) => {
                (parts.iter().map(|part| part.shortest).min()?, parts.iter().map(|part| part.longest).max()?)
            }
            Shape::Repetition { part, min, max } => {
                (part.shortest.saturating_mul(*min), part.longest.saturating_mul(*max))
            }
        };
        // The limit keeps the sums and products of `write` small.
        Some(Self { shape, shortest: shortest.min(2 * MOST), longest: longest.min(2 * MOST) })
    }

    /// Tries to leave the whole draft with `least` to `most` characters. Returns `None` after too many steps.
    fn write(&self, draft: &mut Draft, least: usize, most: usize) -> Option<()> {
        draft.steps = draft.steps.checked_sub(1).filter(|_| draft.length <= MOST)?;
        let needed = least.saturating_sub(draft.length);
        let room = most.saturating_sub(draft.length);

        match &self.shape {
            Shape::Literal(text) => {
                draft.text.push_str(text);
                draft.length += self.shortest;
            }
            Shape::Class(class) => {
                let position = draft.random.usize(..characters(class).count());
                draft.text.extend(characters(class).nth(position));
                draft.length += 1;
            }
            Shape::Sequence(parts) => {
                let (mut shortest_rest, mut longest_rest) = measure(parts);
                for part in parts {
                    shortest_rest -= part.shortest;
                    longest_rest -= part.longest;
                    part.write(
                        draft,
                        least.saturating_sub(longest_rest),
                        most.saturating_sub(shortest_rest),
                    )?;
                }
            }
            Shape::Choice(parts) => {
                let fitting: Vec<_> =
                    parts.iter().filter(|part| part.longest >= needed && part.shortest <= room).collect();
                draft.random.choice(fitting).unwrap_or(&parts[0]).write(draft, least, most)?;
            }
            Shape::Repetition { part, min, max } => {
                let fewest = needed.div_ceil(part.longest.max(1)).clamp(*min, *max);
                let usual = if *max == usize::MAX { fewest + REPEATS } else { *max };
                let count = draft.random.usize(fewest..=(room / part.shortest.max(1)).clamp(fewest, usual));
                for rest in (0..count).rev() {
                    part.write(
                        draft,
                        least.saturating_sub(rest * part.longest),
                        most.saturating_sub(rest * part.shortest),
                    )?;
                }
            }
        }
        Some(())
    }
}

/// Returns the shortest and the longest length of a sequence.
fn measure(parts: &[Part]) -> (usize, usize) {
    (parts.iter().map(|part| part.shortest).sum(), parts.iter().map(|part| part.longest).sum())
}

fn characters(class: &ClassUnicode) -> impl Iterator<Item = char> {
    class.iter().flat_map(|range| range.start()..=range.end())
}

/// Narrows wide classes such as `.`, `\d` and `[^a]` to printable ASCII. Returns `None` for an empty class.
fn readable(class: &ClassUnicode) -> Option<ClassUnicode> {
    let mut ascii = ClassUnicode::new([ClassUnicodeRange::new(' ', '~')]);
    ascii.intersect(class);

    match characters(class).count() {
        0 => None,
        256.. if !ascii.ranges().is_empty() => Some(ascii),
        _ => Some(class.clone()),
    }
}

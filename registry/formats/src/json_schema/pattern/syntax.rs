//! The parser of patterns. It reads ECMAScript, which JSON Schema prescribes, with the tolerance of web browsers, and
//! Java's additions such as `\Q…\E`, `\A`, `(?i)` and `a++`.

use super::class::{Class, Member, Tables};
use crate::Invalid;
use crate::limits::MAX_NESTING;

pub const UNBOUNDED: u32 = u32::MAX;
pub const LINE_ENDS: [char; 4] = ['\n', '\r', '\u{2028}', '\u{2029}'];

pub struct Tree {
    pub root: Expression,
    /// The names of the capturing groups, from group 1 on.
    pub groups: Vec<Option<String>>,
    pub has_back_references: bool,
}

pub enum Expression {
    Class(Class),
    Anchor(Anchor),
    Sequence(Vec<Expression>),
    Alternatives(Vec<Expression>),
    Repeat(Box<Expression>, Count),
    /// With its position in [`Tree::groups`].
    Capture(Box<Expression>, usize),
    /// Several groups can have one name.
    BackReference {
        groups: Vec<usize>,
        ignores_case: bool,
    },
    Look {
        body: Box<Expression>,
        is_behind: bool,
        is_negated: bool,
    },
    Atomic(Box<Expression>),
}

#[derive(Debug, Clone, Copy)]
pub enum Anchor {
    Start,
    End,
    EndOfLastLine,
    LineStart,
    LineEnd,
    WordBoundary,
    NoWordBoundary,
}

#[derive(Debug, Clone, Copy)]
pub struct Count {
    pub min: u32,
    pub max: u32,
    pub is_lazy: bool,
}

#[derive(Clone, Copy, Default)]
struct Flags {
    ignores_case: bool,
    is_multiline: bool,
    dot_matches_all: bool,
    ignores_space: bool,
}

/// Reads the pattern twice, because `\2` is a back reference only if there are two groups, which may follow it.
pub fn parse(text: &str, tables: &mut Tables) -> Result<Tree, Invalid> {
    let text = without_quotations(text);
    let groups = parse_with(&text, tables, &[])?.groups;
    parse_with(&text, tables, &groups)
}

fn parse_with(text: &str, tables: &mut Tables, all_groups: &[Option<String>]) -> Result<Tree, Invalid> {
    let mut parser = Parser {
        rest: text,
        tables,
        all_groups,
        groups: Vec::new(),
        flags: Flags::default(),
        has_back_references: false,
    };
    let root = parser.alternatives(0)?;
    if !parser.rest.is_empty() {
        return Err(Invalid::new("a ) closes no group"));
    }
    Ok(Tree { root, groups: parser.groups, has_back_references: parser.has_back_references })
}

/// Replaces each character between `\Q` and `\E` with its escape.
fn without_quotations(text: &str) -> String {
    let mut out = String::new();
    let mut characters = text.chars();
    while let Some(c) = characters.next() {
        if let Some(rest) = characters.as_str().strip_prefix('Q').filter(|_| c == '\\') {
            let (quoted, after) = rest.split_once(r"\E").unwrap_or((rest, ""));
            out.extend(quoted.escape_unicode());
            characters = after.chars();
        } else {
            out.push(c);
            out.extend(if c == '\\' { characters.next() } else { None });
        }
    }
    out
}

struct Parser<'a> {
    rest: &'a str,
    tables: &'a mut Tables,
    all_groups: &'a [Option<String>],
    groups: Vec<Option<String>>,
    flags: Flags,
    has_back_references: bool,
}

impl<'a> Parser<'a> {
    fn alternatives(&mut self, depth: usize) -> Result<Expression, Invalid> {
        if depth > MAX_NESTING {
            return Err(Invalid::past_limit("levels of nesting", MAX_NESTING));
        }
        let mut branches = vec![self.sequence(depth)?];
        while self.eat("|") {
            branches.push(self.sequence(depth)?);
        }
        Ok(Expression::Alternatives(branches))
    }

    fn sequence(&mut self, depth: usize) -> Result<Expression, Invalid> {
        let mut parts = Vec::new();
        let mut counts_in_a_row = 0;
        loop {
            self.skip_space();
            if self.rest.is_empty() || self.rest.starts_with(['|', ')']) {
                return Ok(Expression::Sequence(parts));
            }
            let Some(count) = self.count() else {
                parts.push(self.atom(depth)?);
                counts_in_a_row = 0;
                continue;
            };

            // Stored schemas may have a{2}{3}. Each further count would be one more level of recursion.
            counts_in_a_row += 1;
            let body = parts.pop().filter(|_| counts_in_a_row <= 2);
            let body =
                body.ok_or_else(|| Invalid::new("a repetition follows nothing that it could repeat"))?;
            if count.min > count.max {
                return Err(Invalid::new("the numbers of a repetition are in the wrong order"));
            }
            let repeat = Expression::Repeat(Box::new(body), count);
            parts.push(if self.eat("+") { Expression::Atomic(Box::new(repeat)) } else { repeat });
        }
    }

    /// A brace that begins no count is a plain character.
    fn count(&mut self) -> Option<Count> {
        let (min, max, length) = match self.rest.as_bytes().first()? {
            b'*' => (0, UNBOUNDED, 1),
            b'+' => (1, UNBOUNDED, 1),
            b'?' => (0, 1, 1),
            b'{' => {
                let (numbers, _) = self.rest[1..].split_once('}')?;
                let (min, max) = numbers.split_once(',').unwrap_or((numbers, numbers));
                let max = if max.is_empty() { UNBOUNDED } else { max.parse().ok()? };
                (min.parse().ok()?, max, numbers.len() + 2)
            }
            _ => return None,
        };
        self.rest = &self.rest[length..];
        Some(Count { min, max, is_lazy: self.eat("?") })
    }

    fn atom(&mut self, depth: usize) -> Result<Expression, Invalid> {
        Ok(match self.character()? {
            '(' => return self.group(depth),
            '[' => return self.bracketed(),
            '\\' => return self.escape(),
            '^' => {
                Expression::Anchor(if self.flags.is_multiline { Anchor::LineStart } else { Anchor::Start })
            }
            '$' => Expression::Anchor(if self.flags.is_multiline { Anchor::LineEnd } else { Anchor::End }),
            '.' if self.flags.dot_matches_all => self.class(Vec::new(), true),
            '.' => self.class(LINE_ENDS.map(single).into(), true),
            other => self.class(vec![single(other)], false),
        })
    }

    fn group(&mut self, depth: usize) -> Result<Expression, Invalid> {
        let outer = self.flags;
        let group = if let Some(look) = ["?=", "?!", "?<=", "?<!"].into_iter().find(|look| self.eat(look)) {
            Expression::Look {
                body: self.body(depth)?,
                is_behind: look.contains('<'),
                is_negated: look.contains('!'),
            }
        } else if self.eat("?>") {
            Expression::Atomic(self.body(depth)?)
        } else if self.eat("?<") || self.eat("?P<") {
            let name = self.until('>')?;
            self.capture(Some(name.to_owned()), depth)?
        } else if self.eat("?") {
            if self.read_flags()? == ')' {
                // The flags hold until the end of the enclosing group.
                return Ok(Expression::Sequence(Vec::new()));
            }
            *self.body(depth)?
        } else {
            self.capture(None, depth)?
        };
        self.flags = outer;
        Ok(group)
    }

    fn capture(&mut self, name: Option<String>, depth: usize) -> Result<Expression, Invalid> {
        let position = self.groups.len();
        self.groups.push(name);
        Ok(Expression::Capture(self.body(depth)?, position))
    }

    fn body(&mut self, depth: usize) -> Result<Box<Expression>, Invalid> {
        let body = self.alternatives(depth + 1)?;
        self.until(')')?;
        Ok(Box::new(body))
    }

    /// Returns the character that ends them.
    fn read_flags(&mut self) -> Result<char, Invalid> {
        let mut is_on = true;
        loop {
            match self.character()? {
                '-' => is_on = false,
                'i' => self.flags.ignores_case = is_on,
                'm' => self.flags.is_multiline = is_on,
                's' => self.flags.dot_matches_all = is_on,
                'x' => self.flags.ignores_space = is_on,
                // Cases and properties are always those of Unicode.
                'u' | 'U' => {}
                end @ (':' | ')') => return Ok(end),
                _ => return Err(Invalid::new("a group has an unknown flag")),
            }
        }
    }

    fn bracketed(&mut self) -> Result<Expression, Invalid> {
        let is_negated = self.eat("^");
        let mut members = Vec::new();
        while !self.eat("]") {
            let first = self.member()?;
            if self.rest.starts_with("-]") || !self.eat("-") {
                members.push(first);
                continue;
            }
            match (first, self.member()?) {
                (Member::Range(low, _), Member::Range(high, _)) if low > high => {
                    return Err(Invalid::new("the ends of a range are in the wrong order"));
                }
                (Member::Range(low, _), Member::Range(high, _)) => members.push(Member::Range(low, high)),
                // as in [\w-.]
                (first, last) => members.extend([first, single('-'), last]),
            }
        }
        Ok(self.class(members, is_negated))
    }

    fn member(&mut self) -> Result<Member, Invalid> {
        if self.eat("\\") { self.escaped_member() } else { self.character().map(single) }
    }

    fn escape(&mut self) -> Result<Expression, Invalid> {
        let anchors = [
            ("b", Anchor::WordBoundary),
            ("B", Anchor::NoWordBoundary),
            ("A", Anchor::Start),
            ("G", Anchor::Start),
            ("z", Anchor::End),
            ("Z", Anchor::EndOfLastLine),
        ];
        if let Some((_, anchor)) = anchors.into_iter().find(|(letter, _)| self.eat(letter)) {
            return Ok(Expression::Anchor(anchor));
        }
        if self.eat("R") {
            return parse_with(r"\r\n|[\n-\r\x85\u2028\u2029]", self.tables, &[]).map(|tree| tree.root);
        }
        if let Some(groups) = self.referenced_groups() {
            self.has_back_references = true;
            return Ok(Expression::BackReference { groups, ignores_case: self.flags.ignores_case });
        }
        let member = self.escaped_member()?;
        Ok(self.class(vec![member], false))
    }

    fn referenced_groups(&mut self) -> Option<Vec<usize>> {
        let all = 0..self.all_groups.len();
        let (groups, rest): (Vec<usize>, _) = if let Some(named) = self.rest.strip_prefix("k<") {
            let (name, rest) = named.split_once('>')?;
            (all.filter(|at| self.all_groups[*at].as_deref() == Some(name)).collect(), rest)
        } else {
            let (digits, rest) = self.rest.split_at(self.rest.bytes().take_while(u8::is_ascii_digit).count());
            let number: usize = digits.parse().ok().filter(|_| !digits.starts_with('0'))?;
            (all.filter(|at| at + 1 == number).collect(), rest)
        };
        if groups.is_empty() {
            return None;
        }
        self.rest = rest;
        Some(groups)
    }

    fn escaped_member(&mut self) -> Result<Member, Invalid> {
        if let Some(octal) = (1..=3).rev().find_map(|length| self.digits(length, 8)) {
            return Ok(single(octal));
        }
        let letter = self.character()?;
        let table = match letter.to_ascii_lowercase() {
            'd' => self.tables.get("[0-9]"),
            'w' => self.tables.get("[0-9A-Za-z_]"),
            's' => self.tables.get(r"[\t-\r\p{Z}\uFEFF]"),
            'h' => self.tables.get(r"[\t\p{Zs}\u180E]"),
            'p' => {
                let name =
                    if self.eat("{") { self.until('}')?.to_owned() } else { self.character()?.to_string() };
                self.tables.property(&name)
            }
            _ => return self.code_point(letter).map(single),
        };
        let table =
            table.ok_or_else(|| Invalid::new(r"\p names no category, script or property of Unicode"))?;
        Ok(Member::Table { table, is_negated: letter.is_ascii_uppercase() })
    }

    fn code_point(&mut self, letter: char) -> Result<u32, Invalid> {
        let point = match letter {
            'a' => Some(0x07),
            'b' => Some(0x08),
            't' => Some(0x09),
            'n' => Some(0x0a),
            'v' => Some(0x0b),
            'f' => Some(0x0c),
            'r' => Some(0x0d),
            'e' => Some(0x1b),
            'c' => Some(u32::from(self.character()?) % 32),
            'x' | 'u' | 'U' if self.eat("{") => {
                let point = u32::from_str_radix(self.until('}')?, 16);
                Some(point.map_err(|_| Invalid::new("a code point is not hexadecimal"))?)
            }
            'x' => self.digits(2, 16),
            'u' => self.digits(4, 16).map(|unit| self.surrogate_pair(unit).unwrap_or(unit)),
            'U' => self.digits(8, 16),
            _ => None,
        };
        Ok(point.unwrap_or(letter.into()))
    }

    fn surrogate_pair(&mut self, high: u32) -> Option<u32> {
        let (digits, rest) = self.rest.strip_prefix(r"\u")?.split_at_checked(4)?;
        let units = [high as u16, u16::from_str_radix(digits, 16).ok()?];
        let joined = char::decode_utf16(units).next()?.ok().filter(|c| c.len_utf16() == 2)?;
        self.rest = rest;
        Some(joined.into())
    }

    fn digits(&mut self, length: usize, radix: u32) -> Option<u32> {
        let (digits, rest) = self.rest.split_at_checked(length)?;
        let value = u32::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with('+'))?;
        self.rest = rest;
        Some(value)
    }

    fn class(&self, members: Vec<Member>, is_negated: bool) -> Expression {
        Expression::Class(Class { members, is_negated, ignores_case: self.flags.ignores_case })
    }

    fn skip_space(&mut self) {
        while self.flags.ignores_space {
            self.rest = self.rest.trim_start();
            if !self.eat("#") {
                break;
            }
            self.rest = self.rest.trim_start_matches(|c| c != '\n');
        }
    }

    fn until(&mut self, end: char) -> Result<&'a str, Invalid> {
        let (text, rest) =
            self.rest.split_once(end).ok_or_else(|| Invalid::new(format!("a {end} is missing")))?;
        self.rest = rest;
        Ok(text)
    }

    fn character(&mut self) -> Result<char, Invalid> {
        let c = self.rest.chars().next().ok_or_else(|| Invalid::new("it ends too early"))?;
        self.rest = &self.rest[c.len_utf8()..];
        Ok(c)
    }

    fn eat(&mut self, token: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(token) else { return false };
        self.rest = rest;
        true
    }
}

fn single(point: impl Into<u32>) -> Member {
    let point = point.into();
    Member::Range(point, point)
}

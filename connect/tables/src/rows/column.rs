//! One column, and the rules by which its type changes.

use super::MILLIS;
use arrow_array::types::Decimal128Type;
use iceberg::spec::PrimitiveType as P;
use std::{borrow::Cow, fmt};

const DEEPEST: u8 = 20;

/// The names and types that the format allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    Iceberg,
    Delta,
    Hudi,
}

#[derive(Clone, Copy)]
pub struct Rules {
    pub dialect: Dialect,
    /// A stored column of whole numbers may become one of fractions, for which the table is written again.
    pub may_retype: bool,
    pub evolves: bool,
    pub depth: u8,
}

pub enum Refusal {
    /// The record needs other columns, and [`Rules::evolves`] is false.
    Evolves,
    Bad(String),
}

#[derive(Clone, Copy)]
pub enum Scalar<'a> {
    Boolean(bool),
    Int(i32),
    Long(i64),
    /// Above the range of a long.
    Huge(u64),
    Float(f32),
    Double(f64),
    /// Its digits, and its scale.
    Decimal(&'a str, u32),
    Days(i32),
    TimeMillis(i32),
    Millis(i64),
    Text(&'a str),
    Bytes(&'a [u8]),
}

pub struct Column {
    pub name: String,
    /// The name as the last record spelled it.
    pub spelling: String,
    /// `None` until a commit has the column.
    pub id: Option<i32>,
    pub former_id: Option<i32>,
    pub doc: Option<String>,
    pub is_pinned: bool,
    pub valid: Vec<bool>,
    pub cells: Cells,
}

/// Offsets begin with 0, and have one element more than the column has rows.
pub enum Cells {
    /// It has had only nulls.
    Unknown,
    /// Also booleans, dates and times.
    Whole(P, Vec<i64>),
    Fraction(P, Vec<f64>),
    Decimal(P, Vec<i128>),
    Bytes(P, Vec<i32>, Vec<u8>),
    /// Another program has added a type that no record can fill.
    Foreign(P),
    Struct(Vec<Column>),
    List(Vec<i32>, Box<Column>),
    Map(Vec<i32>, Box<[Column; 2]>),
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Evolves => "the record needs other columns",
            Self::Bad(reason) => reason,
        })
    }
}

impl Dialect {
    pub fn column_name(self, name: &str) -> String {
        let allows = |c: char| match self {
            Self::Iceberg => c != '.',
            Self::Delta => !" ,;{}()\n\t=.".contains(c),
            Self::Hudi => c.is_ascii_alphanumeric(),
        };
        let needs_prefix = name.chars().next().is_none_or(|c| self == Self::Hudi && c.is_ascii_digit());
        needs_prefix
            .then_some('_')
            .into_iter()
            .chain(name.chars().map(|c| if allows(c) { c } else { '_' }))
            .collect()
    }

    /// Most readers of Delta and Hudi cannot promote a type, so their columns are wide from the start.
    pub fn column_type(self, kind: P) -> P {
        match kind {
            P::Int | P::Time if self != Self::Iceberg => P::Long,
            P::Float if self != Self::Iceberg => P::Double,
            kind => kind,
        }
    }
}

impl Rules {
    pub fn evolve(self) -> Result<(), Refusal> {
        self.evolves.then_some(()).ok_or(Refusal::Evolves)
    }

    pub fn deeper(self) -> Result<Self, Refusal> {
        let too_deep = || Refusal::Bad(format!("the value is nested more than {DEEPEST} levels deep"));
        (self.depth < DEEPEST).then_some(Self { depth: self.depth + 1, ..self }).ok_or_else(too_deep)
    }
}

impl<'a> Scalar<'a> {
    fn kind(self) -> P {
        match self {
            Self::Boolean(_) => P::Boolean,
            Self::Int(_) => P::Int,
            Self::Long(_) => P::Long,
            Self::Huge(_) => P::Decimal { precision: 38, scale: 0 },
            Self::Float(_) => P::Float,
            Self::Double(_) => P::Double,
            Self::Decimal(_, scale) => P::Decimal { precision: 38, scale: scale.min(38) },
            Self::Days(_) => P::Date,
            Self::TimeMillis(_) => P::Time,
            Self::Millis(_) => P::Timestamptz,
            Self::Text(_) => P::String,
            Self::Bytes(_) => P::Binary,
        }
    }

    fn whole(self, kind: &P) -> Option<i64> {
        let micros = |millis: i64| MILLIS.contains(&millis).then(|| millis * 1000);
        match (kind, self) {
            (P::Boolean, Self::Boolean(value)) => Some(value.into()),
            (P::Int | P::Long, Self::Int(value)) | (P::Long, Self::TimeMillis(value)) => Some(value.into()),
            (P::Date, Self::Days(days)) => micros(i64::from(days) * 86_400_000).map(|_| days.into()),
            (P::Int, Self::Long(value)) => i32::try_from(value).ok().map(i64::from),
            (P::Long, Self::Long(value)) => Some(value),
            (P::Time, Self::TimeMillis(millis)) => micros(millis.into()),
            (P::Timestamptz | P::Timestamp, Self::Millis(millis) | Self::Long(millis)) => micros(millis),
            (P::Timestamptz | P::Timestamp, Self::Days(days)) => micros(i64::from(days) * 86_400_000),
            (P::Timestamptz | P::Timestamp, Self::Text(text)) => parse_micros(text),
            (P::Date, Self::Text(text)) => Some(parse_micros(text)?.div_euclid(86_400_000_000)),
            _ => None,
        }
    }

    fn fraction(self) -> Option<f64> {
        match self {
            Self::Int(value) => Some(value.into()),
            Self::Long(value) => Some(value as f64),
            Self::Huge(value) => Some(value as f64),
            Self::Float(value) => Some(value.into()),
            Self::Double(value) => Some(value),
            _ => None,
        }
    }

    fn text(self) -> Option<Cow<'a, str>> {
        Some(Cow::Owned(match self {
            Self::Text(text) | Self::Decimal(text, _) => return Some(Cow::Borrowed(text)),
            Self::Boolean(value) => value.to_string(),
            Self::Int(value) => value.to_string(),
            Self::Long(value) => value.to_string(),
            Self::Huge(value) => value.to_string(),
            Self::Float(value) => value.to_string(),
            Self::Double(value) => value.to_string(),
            _ => return None,
        }))
    }

    /// Never rounds.
    fn decimal(self, kind: &P) -> Option<i128> {
        let (P::Decimal { precision, scale }, text) = (kind, self.text()?) else { return None };
        let places = text.split_once('.').map_or(0, |(_, places)| places.trim_end_matches('0').len());
        let is_plain = text.bytes().all(|byte| byte.is_ascii_digit() || b"-.".contains(&byte));
        let parse =
            || arrow_cast::parse::parse_decimal::<Decimal128Type>(&text, *precision as u8, *scale as i8).ok();
        let fits = |digits: &i128| digits.unsigned_abs() < 10_u128.pow(*precision);
        (is_plain && text.len() <= 41 && places <= *scale as usize).then(parse)?.filter(fits)
    }
}

/// A time without an offset is in UTC.
fn parse_micros(text: &str) -> Option<i64> {
    let civil = || jiff::tz::Offset::UTC.to_timestamp(text.parse().ok()?).ok();
    let time = text.parse::<jiff::Timestamp>().ok().or_else(civil)?;
    MILLIS.contains(&time.as_millisecond()).then(|| time.as_microsecond())
}

impl Cells {
    pub fn of(kind: P) -> Self {
        match kind {
            P::Boolean | P::Int | P::Long | P::Date | P::Time | P::Timestamp | P::Timestamptz => {
                Self::Whole(kind, Vec::new())
            }
            P::Float | P::Double => Self::Fraction(kind, Vec::new()),
            P::Decimal { .. } => Self::Decimal(kind, Vec::new()),
            P::String | P::Binary => Self::Bytes(kind, vec![0], Vec::new()),
            _ => Self::Foreign(kind),
        }
    }

    pub fn list() -> Self {
        Self::List(vec![0], Box::new(Column::new("element", Self::Unknown)))
    }

    pub fn map() -> Self {
        Self::Map(vec![0], Box::new(["key", "value"].map(|name| Column::new(name, Self::Unknown))))
    }

    pub fn primitive(&self) -> Option<&P> {
        match self {
            Self::Whole(kind, _) | Self::Fraction(kind, _) | Self::Decimal(kind, _) => Some(kind),
            Self::Bytes(kind, ..) | Self::Foreign(kind) => Some(kind),
            _ => None,
        }
    }

    pub fn children(&self) -> &[Column] {
        match self {
            Self::Struct(children) => children,
            Self::List(_, element) => std::slice::from_ref(element),
            Self::Map(_, entry) => entry.as_slice(),
            _ => &[],
        }
    }

    fn store(&mut self, value: Scalar<'_>) -> Option<()> {
        match (self, value) {
            (Self::Whole(kind, values), _) => values.push(value.whole(kind)?),
            (Self::Fraction(P::Float, _), Scalar::Double(_) | Scalar::Long(_)) => return None,
            (Self::Fraction(_, values), _) => values.push(value.fraction()?),
            (Self::Decimal(kind, values), _) => values.push(value.decimal(kind)?),
            (Self::Bytes(kind, offsets, data), _) => {
                match value {
                    Scalar::Bytes(bytes) if *kind == P::Binary => data.extend_from_slice(bytes),
                    _ => data.extend_from_slice(value.text()?.as_bytes()),
                }
                offsets.push(data.len() as i32);
            }
            _ => return None,
        }
        Some(())
    }
}

impl Column {
    pub fn new(name: &str, cells: Cells) -> Self {
        let (name, spelling) = (name.to_owned(), name.to_owned());
        Self {
            name,
            spelling,
            id: None,
            former_id: None,
            doc: None,
            is_pinned: false,
            valid: Vec::new(),
            cells,
        }
    }

    /// Gives a type to a column of nulls.
    pub fn assume(&mut self, cells: Cells) {
        self.cells = cells;
        self.resize(self.valid.len());
    }

    pub fn mismatch(&self, found: impl fmt::Display) -> Refusal {
        let kind = match &self.cells {
            Cells::Struct(_) => "struct".to_owned(),
            Cells::List(..) => "list".to_owned(),
            cells => cells.primitive().map_or_else(|| "map".to_owned(), P::to_string),
        };
        Refusal::Bad(format!("the column `{}` has the type {kind}, and cannot hold this {found}", self.name))
    }

    pub fn push(&mut self, value: Scalar<'_>, rules: Rules) -> Result<(), Refusal> {
        if self.cells.store(value).is_none() {
            rules.evolve()?;
            self.widen(value.kind(), rules);
            self.cells.store(value).ok_or_else(|| self.mismatch(value.kind()))?;
        }
        self.valid.push(true);
        Ok(())
    }

    /// Changes the type so that it holds `found`, if the table allows that.
    pub fn widen(&mut self, found: P, rules: Rules) {
        let promotes = rules.dialect == Dialect::Iceberg;
        let retypes = self.id.is_none() || (rules.may_retype && !self.is_pinned);
        match (&mut self.cells, found) {
            (Cells::Unknown, found) => self.assume(Cells::of(rules.dialect.column_type(found))),
            (Cells::Whole(kind @ P::Int, _), P::Long) if promotes => *kind = P::Long,
            (Cells::Fraction(kind, _), P::Double | P::Long) if promotes => *kind = P::Double,
            (Cells::Whole(P::Int | P::Long, values), P::Float | P::Double) if retypes && !self.is_pinned => {
                self.cells = Cells::Fraction(P::Double, values.iter().map(|value| *value as f64).collect());
                self.former_id = self.id.take();
            }
            _ => {}
        }
    }

    pub fn begin_struct(&mut self, rules: Rules) -> Result<(), Refusal> {
        if matches!(self.cells, Cells::Unknown) && !self.is_pinned {
            rules.evolve()?;
            self.assume(Cells::Struct(Vec::new()));
        }
        matches!(self.cells, Cells::Struct(_)).then_some(()).ok_or_else(|| self.mismatch("object"))
    }

    /// The field of a struct that the current row has not filled yet. `hint` is where the search begins, because
    /// records mostly have their fields in the same order. Case does not count, as in SQL.
    pub fn child(&mut self, name: &str, hint: &mut usize, rules: Rules) -> Result<&mut Self, Refusal> {
        self.begin_struct(rules)?;
        let rows = self.valid.len();
        let Cells::Struct(children) = &mut self.cells else { unreachable!("begin_struct has checked it") };
        let from = (*hint).min(children.len());
        let index = match (from..children.len()).chain(0..from).find(|at| children[*at].spelling == name) {
            Some(index) => index,
            None => {
                let column = rules.dialect.column_name(name);
                let lower = column.to_lowercase();
                let known = children.iter().position(|child| child.name.to_lowercase() == lower);
                if known.is_none() {
                    rules.evolve()?;
                    if children.len() > super::MOST_COLUMNS {
                        return Err(Refusal::Bad("the record has too many fields for a table".to_owned()));
                    }
                    children.push(Self { valid: vec![false; rows], ..Self::new(&column, Cells::Unknown) });
                }
                let index = known.unwrap_or(children.len() - 1);
                name.clone_into(&mut children[index].spelling);
                index
            }
        };
        *hint = index + 1;
        let child = &mut children[index];
        if child.valid.len() > rows {
            return Err(Refusal::Bad(format!("the record has two values for the column `{}`", child.name)));
        }
        Ok(child)
    }

    pub fn element(&mut self, rules: Rules) -> Result<&mut Self, Refusal> {
        if matches!(self.cells, Cells::Unknown) && !self.is_pinned {
            rules.evolve()?;
            self.assume(Cells::list());
        }
        match self.cells {
            Cells::List(_, ref mut element) => Ok(element),
            _ => Err(self.mismatch("array")),
        }
    }

    /// Completes the row of a struct, list or map.
    pub fn end(&mut self) {
        self.valid.push(true);
        let rows = self.valid.len();
        match &mut self.cells {
            Cells::Struct(children) => {
                children
                    .iter_mut()
                    .filter(|child| child.valid.len() < rows)
                    .for_each(|child| child.resize(rows));
            }
            Cells::List(offsets, element) => offsets.push(element.valid.len() as i32),
            Cells::Map(offsets, entry) => offsets.push(entry[0].valid.len() as i32),
            _ => {}
        }
    }

    pub fn push_null(&mut self) {
        self.resize(self.valid.len() + 1);
    }

    /// Fills with nulls, or cuts rows off, also half a row.
    pub fn resize(&mut self, rows: usize) {
        let end = |offsets: &mut Vec<i32>| {
            offsets.resize(rows + 1, offsets.last().copied().unwrap_or(0));
            offsets[rows] as usize
        };
        self.valid.resize(rows, false);
        match &mut self.cells {
            Cells::Unknown | Cells::Foreign(_) => {}
            Cells::Whole(_, values) => values.resize(rows, 0),
            Cells::Fraction(_, values) => values.resize(rows, 0.0),
            Cells::Decimal(_, values) => values.resize(rows, 0),
            Cells::Bytes(_, offsets, data) => data.truncate(end(offsets)),
            Cells::Struct(children) => children.iter_mut().for_each(|child| child.resize(rows)),
            Cells::List(offsets, element) => element.resize(end(offsets)),
            Cells::Map(offsets, entry) => entry.iter_mut().for_each(|half| half.resize(end(offsets))),
        }
    }

    pub fn empty_copy(&self) -> Self {
        let cells = match &self.cells {
            Cells::Struct(children) => Cells::Struct(children.iter().map(Self::empty_copy).collect()),
            Cells::List(_, element) => Cells::List(vec![0], Box::new(element.empty_copy())),
            Cells::Map(_, entry) => Cells::Map(vec![0], Box::new(entry.each_ref().map(Self::empty_copy))),
            cells => cells.primitive().cloned().map_or(Cells::Unknown, Cells::of),
        };
        Self { id: self.id, is_pinned: self.is_pinned, ..Self::new(&self.name, cells) }
    }

    pub fn count(&self) -> usize {
        self.cells.children().iter().map(|child| 1 + child.count()).sum()
    }

    pub fn bytes(&self) -> usize {
        let data = if let Cells::Bytes(_, _, data) = &self.cells { data.len() } else { 0 };
        9 * self.valid.len() + data + self.cells.children().iter().map(Self::bytes).sum::<usize>()
    }
}

//! One column, and the rules by which its type changes.

use super::{
    is_large,
    rules::{Dialect, Refusal, Rules},
    scalar::Scalar,
};
use iceberg::spec::PrimitiveType as P;
use std::{collections::HashSet, fmt};

pub struct Column {
    pub name: String,
    /// The name as the last record spelled it.
    pub spelling: String,
    /// `None` until a commit has the column.
    pub id: Option<i32>,
    pub former_id: Option<i32>,
    pub doc: Option<String>,
    pub is_pinned: bool,
    /// Its name belongs to a partition, so a field of that name gets another column.
    pub is_reserved: bool,
    /// It must not become a double, which would round its numbers and give it a new id.
    pub stays_whole: bool,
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
            is_reserved: false,
            stays_whole: false,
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

    pub fn push(&mut self, value: Scalar<'_>, rules: Rules<'_>) -> Result<(), Refusal> {
        if self.cells.store(value).is_none() {
            rules.evolve()?;
            self.widen(value.kind(), rules);
            self.cells.store(value).ok_or_else(|| self.mismatch(value.kind()))?;
        }
        self.stays_whole |= matches!(value, Scalar::Long(number) if is_large(number));
        self.valid.push(true);
        Ok(())
    }

    /// Changes the type so that it holds `found`, if the table allows that.
    pub fn widen(&mut self, found: P, rules: Rules<'_>) {
        let promotes = rules.dialect == Dialect::Iceberg;
        let retypes = (self.id.is_none() || rules.may_retype) && !self.is_pinned && !self.stays_whole;
        match (&mut self.cells, found) {
            (Cells::Unknown, found) => self.assume(Cells::of(rules.dialect.column_type(found))),
            (Cells::Whole(kind @ P::Int, _), P::Long) if promotes => *kind = P::Long,
            (Cells::Fraction(kind, _), P::Double | P::Long) if promotes => *kind = P::Double,
            (Cells::Whole(P::Int | P::Long, values), P::Float | P::Double) if retypes => {
                self.cells = Cells::Fraction(P::Double, values.iter().map(|value| *value as f64).collect());
                self.former_id = self.id.take();
            }
            _ => {}
        }
    }

    pub fn begin_struct(&mut self, rules: Rules<'_>) -> Result<(), Refusal> {
        if matches!(self.cells, Cells::Unknown) && !self.is_pinned {
            rules.evolve()?;
            self.assume(Cells::Struct(Vec::new()));
        }
        matches!(self.cells, Cells::Struct(_)).then_some(()).ok_or_else(|| self.mismatch("object"))
    }

    /// The field of a struct that the current row has not filled yet. `hint` is where the search begins, because
    /// records mostly have their fields in the same order. Case does not count, as in SQL.
    pub fn child(&mut self, name: &str, hint: &mut usize, rules: Rules<'_>) -> Result<&mut Self, Refusal> {
        self.begin_struct(rules)?;
        let (index, rows) = (self.child_index(name, *hint, rules)?, self.valid.len());
        let Cells::Struct(children) = &mut self.cells else { unreachable!("begin_struct has checked it") };
        *hint = index + 1;
        let child = &mut children[index];
        if child.valid.len() > rows {
            return Err(Refusal::Bad(format!("the record has two values for the column `{}`", child.name)));
        }
        Ok(child)
    }

    fn child_index(&mut self, name: &str, hint: usize, rules: Rules<'_>) -> Result<usize, Refusal> {
        let rows = self.valid.len();
        let Cells::Struct(children) = &mut self.cells else { unreachable!("begin_struct has checked it") };
        let from = hint.min(children.len());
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
                    rules.add_nulls(rows)?;
                    children.push(Self { valid: vec![false; rows], ..Self::new(&column, Cells::Unknown) });
                }
                let index = known.unwrap_or(children.len() - 1);
                name.clone_into(&mut children[index].spelling);
                index
            }
        };
        if children[index].is_reserved && rules.depth > 0 {
            self.child_index(&format!("{name}_"), hint, rules)
        } else {
            Ok(index)
        }
    }

    pub fn element(&mut self, rules: Rules<'_>) -> Result<&mut Self, Refusal> {
        if matches!(self.cells, Cells::Unknown) && !self.is_pinned {
            rules.evolve()?;
            self.assume(Cells::list());
        }
        match self.cells {
            Cells::List(_, ref mut element) => Ok(element),
            _ => Err(self.mismatch("array")),
        }
    }

    /// Completes the row of a struct, list or map. Returns the number of nulls that it has added.
    pub fn end(&mut self) -> usize {
        self.valid.push(true);
        let rows = self.valid.len();
        match &mut self.cells {
            Cells::Struct(children) => {
                return children
                    .iter_mut()
                    .filter(|child| child.valid.len() < rows)
                    .map(Self::push_null)
                    .sum();
            }
            Cells::List(offsets, element) => offsets.push(element.valid.len() as i32),
            Cells::Map(offsets, entry) => offsets.push(entry[0].valid.len() as i32),
            _ => {}
        }
        0
    }

    /// Returns the number of nulls, with those of its fields.
    pub fn push_null(&mut self) -> usize {
        if let Cells::Struct(children) = &mut self.cells {
            self.valid.push(false);
            return 1 + children.iter_mut().map(Self::push_null).sum::<usize>();
        }
        self.resize(self.valid.len() + 1);
        1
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
        Self {
            id: self.id,
            is_pinned: self.is_pinned,
            is_reserved: self.is_reserved,
            stays_whole: self.stays_whole,
            ..Self::new(&self.name, cells)
        }
    }

    pub fn count(&self) -> usize {
        self.cells.children().iter().map(|child| 1 + child.count()).sum()
    }

    /// The most rows of this column and of those below it.
    pub fn longest(&self) -> usize {
        self.cells.children().iter().map(Self::longest).fold(self.valid.len(), usize::max)
    }

    pub fn has_retyped(&self) -> bool {
        self.former_id.is_some() || self.cells.children().iter().any(Self::has_retyped)
    }

    pub fn keep_whole(&mut self, ids: &HashSet<i32>) {
        self.stays_whole |= self.id.is_some_and(|id| ids.contains(&id));
        match &mut self.cells {
            Cells::Struct(children) => children.iter_mut().for_each(|child| child.keep_whole(ids)),
            Cells::List(_, element) => element.keep_whole(ids),
            Cells::Map(_, entry) => entry.iter_mut().for_each(|half| half.keep_whole(ids)),
            _ => {}
        }
    }

    pub fn bytes(&self) -> usize {
        let data = if let Cells::Bytes(_, _, data) = &self.cells { data.len() } else { 0 };
        9 * self.valid.len() + data + self.cells.children().iter().map(Self::bytes).sum::<usize>()
    }
}

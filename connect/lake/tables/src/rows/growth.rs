//! The ways in which the columns of a table change, and their limits.

use super::{
    Dialect, Need,
    column::{self, Column, Notes, is_untyped, untyped},
};
use iceberg::spec::Transform;
use klamm_connect_columns::{Cells, Datum, Primitive, Shape};
use klamm_connect_core::logical::{Meaning, Unit};

const MOST_COLUMNS: usize = 1000;
/// Only for scalars of the top level, so that an object with ids as its names does not shut them out.
const SPARE_COLUMNS: usize = 100;
const DEEPEST: u8 = 20;
/// Each absent field takes a cell, so a short record with a long list of sparse objects can need gigabytes.
const MOST_NULLS: usize = 4_000_000;

pub struct Growth {
    pub dialect: Dialect,
    /// A stored column of whole numbers may get another type, for which the table is written again.
    pub may_retype: bool,
    /// [`Notes::is_large`] includes the stored rows.
    pub knows_large: bool,
    pub columns: usize,
    /// Those in nested and in new columns.
    pub nulls: usize,
    /// A commit would free memory.
    pub has_rows: bool,
}

impl Growth {
    /// Returns false if this record alone has too many nulls.
    pub fn has_memory(&self) -> Result<bool, Need> {
        match self.nulls {
            ..=MOST_NULLS => Ok(true),
            _ if self.has_rows => Err(Need::Commit),
            _ => Ok(false),
        }
    }

    /// Returns the position of the column for a field, which it adds if the limits allow that. Case does not count, as
    /// in SQL. `depth` is that of `parent`, and 0 for the row.
    pub fn locate(&mut self, parent: &mut Column, name: &str, depth: u8) -> Result<Option<usize>, Need> {
        let mut name = self.dialect.column_name(name);
        while let Some(&at) = parent.notes.positions.get(&name.to_lowercase()) {
            if !parent.children()[at].notes.is_reserved {
                return Ok(Some(at));
            }
            name.push('_');
        }

        let most = if depth == 0 { MOST_COLUMNS + SPARE_COLUMNS } else { MOST_COLUMNS };
        if self.columns >= most {
            return Ok(None);
        }
        self.nulls += parent.rows();
        if parent.rows() > 0 && !self.has_memory()? {
            return Ok(None);
        }

        self.columns += 1;
        Ok(Some(column::add_child(parent, untyped(&name))))
    }

    /// Removes the field that [`Growth::locate`] has added after the first `known`, if it has got no type.
    pub fn drop_unused(&mut self, parent: &mut Column, known: usize) {
        if parent.children().get(known).is_some_and(is_untyped) {
            column::remove_last_child(parent);
            self.columns -= 1;
            self.nulls -= parent.rows();
        }
    }

    /// Makes an untyped column a struct, list or map, if the limits allow that. [`Growth::settle`] must follow.
    pub fn nest(&mut self, column: &mut Column, cells: Cells<Notes>, depth: u8) {
        if depth < DEEPEST && self.columns < MOST_COLUMNS && column.notes.transform.is_none() {
            column.assume(cells);
            self.columns += column::count_below(column);
        }
    }

    /// Takes [`Growth::nest`] back if no scalar has followed. Returns true if the column stays.
    pub fn settle(&mut self, column: &mut Column) -> bool {
        let stays = column::is_storable(column);
        if !stays {
            self.columns -= column::count_below(column);
            column.cells = Cells::Untyped;
            column.notes.positions.clear();
        }
        stays
    }

    pub fn give_type(&self, column: &mut Column, found: Primitive) {
        let kind = match column.notes.transform {
            Some(Transform::Hour) if found == Primitive::Date => Primitive::Instant,
            Some(Transform::Year | Transform::Month | Transform::Day | Transform::Hour)
                if !found.has_day() =>
            {
                Primitive::Instant
            }
            _ => found,
        };
        column.assume(Cells::of(self.dialect.column_type(kind)));
    }

    /// Adds the columns of a schema, so that they have its types and exist before their first value.
    pub fn declare(&mut self, column: &mut Column, shape: &Shape, depth: u8) -> Result<(), Need> {
        let is_new = is_untyped(column);
        match shape {
            _ if !is_new => {}
            Shape::Any => {}
            // A long of Delta and Hudi has milliseconds.
            Shape::Temporal(Meaning::Time(Unit::Micros | Unit::Nanos), _)
                if self.dialect != Dialect::Iceberg =>
            {
                self.give_type(column, Primitive::String);
            }
            Shape::Plain(kind) | Shape::Temporal(_, kind) => self.give_type(column, *kind),
            Shape::Decimal { scale } => self.give_type(column, Primitive::decimal(*scale)),
            Shape::VariableDecimal => self.give_type(column, Primitive::ANY_DECIMAL),
            Shape::Json => self.give_type(column, Primitive::String),
            Shape::List(_) => self.nest(column, Cells::list(untyped("element")), depth),
            Shape::Map(_) => self.nest(column, Cells::map(untyped("key"), untyped("value")), depth),
            Shape::Struct(_) => self.nest(column, Cells::Struct(Vec::new()), depth),
        }

        match (&mut column.cells, shape) {
            (Cells::List(_, element), Shape::List(shape)) => self.declare(element, shape, depth + 1)?,
            (Cells::Map(_, entry), Shape::Map(shapes)) => {
                self.declare(&mut entry[0], &shapes[0], depth + 1)?;
                self.declare(&mut entry[1], &shapes[1], depth + 1)?;
            }
            (Cells::Struct(_), Shape::Struct(slots)) => {
                for slot in slots.iter() {
                    let known = column.children().len();
                    if let Some(at) = self.locate(column, &slot.name, depth)? {
                        self.declare(&mut column.children_mut()[at], &slot.shape, depth + 1)?;
                        self.drop_unused(column, known);
                    }
                }
            }
            _ => {}
        }

        if is_new {
            self.settle(column);
        }
        Ok(())
    }

    /// Changes the type so that it holds a scalar, if the table allows that and no other row changes its value.
    pub fn widen(&mut self, column: &mut Column, value: &Datum<'_>) -> Result<(), Need> {
        use Primitive as P;
        let Some(found) = P::of(value) else { return Ok(()) };
        if is_untyped(column) {
            self.give_type(column, found);
            return Ok(());
        }

        let notes = &mut column.notes;
        let promotes = self.dialect == Dialect::Iceberg;
        let retypes = (notes.id.is_none() || self.may_retype) && !notes.keeps_id;
        match (&mut column.cells, found) {
            (Cells::Whole(kind @ P::Int, _), P::Long) if promotes => *kind = P::Long,
            (Cells::Fraction(kind, _), P::Double) if promotes => *kind = P::Double,
            (Cells::Whole(P::Int | P::Long, cells), P::Float | P::Double) if retypes && !notes.is_large => {
                if notes.id.is_some() && !self.knows_large {
                    return Err(Need::LargeColumns);
                }
                column.cells = Cells::Fraction(P::Double, cells.iter().map(|cell| *cell as f64).collect());
                notes.former_id = notes.id.take();
            }
            (Cells::Whole(P::Int | P::Long, cells), P::Decimal { .. })
                if retypes && matches!(value, Datum::Number(_)) =>
            {
                column.cells = Cells::Decimal(found, cells.iter().copied().map(i128::from).collect());
                notes.former_id = notes.id.take();
            }
            _ => {}
        }
        Ok(())
    }
}

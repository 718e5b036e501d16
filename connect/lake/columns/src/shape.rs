//! The columns and values that a schema of any format describes.

use crate::{Datum, Member, Primitive, Slot};
use base64::{Engine, prelude::BASE64_STANDARD};
use klamm_connect_core::{
    Kind, Logical, Schema, Value,
    evolution::ColumnType,
    logical::{Exact, Meaning, Unit, iso},
};
use klamm_registry_formats::json::{Number, exact_float};
use std::{mem::take, sync::Arc};

#[derive(Clone, Debug, PartialEq)]
pub enum Shape {
    /// The values decide.
    Any,
    Plain(Primitive),
    /// The unscaled number is in bytes.
    Decimal {
        precision: Option<i32>,
        scale: i32,
    },
    /// A number or a text that stands for a value of this type.
    Temporal(Meaning, Primitive),
    /// Debezium's struct of `scale` and `value`.
    VariableDecimal,
    /// A type that contains itself. Its values become the text of their JSON.
    Json,
    List(Box<Self>),
    Map(Box<[Self; 2]>),
    /// Also a union, with a field for each branch.
    Struct(Arc<[Slot]>),
}

impl Shape {
    #[must_use]
    pub fn of(schema: &Schema) -> Self {
        if let Some(Logical::Decimal { scale }) = schema.logical() {
            return Self::Decimal { precision: schema.precision(), scale };
        }
        match Meaning::of(schema).or_else(|| Meaning::with_hint(schema)) {
            // No number is a month, so all intervals are text.
            Some(meaning @ Meaning::Duration(Unit::Micros)) => {
                return Self::Temporal(meaning, Primitive::String);
            }
            Some(meaning) if let Some(shape) = Self::of_meaning(meaning) => return shape,
            _ => {}
        }

        match &schema.kind {
            Kind::Boolean => Self::Plain(Primitive::Boolean),
            Kind::Int8 | Kind::Int16 | Kind::Int32 => Self::Plain(Primitive::Int),
            Kind::Int64 => Self::Plain(Primitive::Long),
            Kind::Float32 => Self::Plain(Primitive::Float),
            Kind::Float64 => Self::Plain(Primitive::Double),
            Kind::String => Self::Plain(Primitive::String),
            Kind::Bytes => Self::Plain(Primitive::Binary),
            Kind::Array(element) => Self::List(Box::new(Self::of(element))),
            Kind::Map(key, value) => Self::map(Self::of(key), Self::of(value)),
            Kind::Struct(fields) => {
                Self::Struct(fields.iter().map(|field| Slot::of(field, schema)).collect())
            }
        }
    }

    /// Returns `None` for a meaning that no type of column has.
    #[must_use]
    pub fn of_meaning(meaning: Meaning) -> Option<Self> {
        let kind = match meaning {
            Meaning::Date => Primitive::Date,
            Meaning::Time(_) => Primitive::Time,
            Meaning::LocalTimestamp(_) => Primitive::LocalTimestamp,
            Meaning::Instant(_) => Primitive::Instant,
            Meaning::VariableDecimal => return Some(Self::VariableDecimal),
            _ => return None,
        };
        Some(Self::Temporal(meaning, kind))
    }

    /// Returns `None` unless it is a scalar.
    #[must_use]
    pub fn column_type(&self) -> Option<ColumnType> {
        match self {
            Self::Plain(kind) => Some(kind.column_type()),
            Self::Decimal { precision, scale } => Some(ColumnType::decimal(*precision, *scale)),
            // Sources also use Connect's Timestamp for a timestamp without a zone.
            Self::Temporal(Meaning::Instant(Unit::Millis), _) => {
                ColumnType::of_meaning(Meaning::LocalTimestamp(Unit::Millis))
            }
            // Stored histories know the field as a number.
            Self::Temporal(Meaning::Duration(_), _) => Some(Primitive::Long.column_type()),
            Self::Temporal(meaning, _) => ColumnType::of_meaning(*meaning),
            Self::VariableDecimal => Some(ColumnType::Number),
            _ => None,
        }
    }

    #[must_use]
    pub fn map(key: Self, value: Self) -> Self {
        Self::Map(Box::new([key, value]))
    }

    #[must_use]
    pub fn field(&self, name: &str) -> Option<&Self> {
        let Self::Struct(slots) = self else { return None };
        slots.iter().find(|slot| slot.name == name).map(|slot| &slot.shape)
    }

    /// Gives the parts of a value their meaning. A part that contradicts the schema stays as it is.
    pub fn apply(&self, value: &mut Datum<'_>) {
        match (self, &mut *value) {
            (Self::Any, _) | (_, Datum::Null) => {}
            (Self::Json, _) => *value = Datum::Text(value.to_string().into()),
            (Self::Struct(slots), Datum::Object(members)) => apply_to_members(slots, members),
            (Self::Struct(_), Datum::Branch(branch)) => {
                self.field(&branch.0).unwrap_or(&Self::Any).apply(&mut branch.1)
            }
            (Self::List(element), Datum::List(items)) => {
                items.iter_mut().for_each(|item| element.apply(item))
            }
            (Self::Map(entry), Datum::Object(members)) => {
                members.iter_mut().for_each(|one| entry[1].apply(&mut one.1))
            }
            (Self::Map(entry), Datum::Map(entries)) => {
                for (key, value) in entries {
                    entry[0].apply(key);
                    entry[1].apply(value);
                }
            }
            (Self::Map(_), Datum::List(pairs)) => {
                if let Some(entries) = pairs.iter().map(split_pair).collect() {
                    *value = Datum::Map(entries);
                    self.apply(value);
                }
            }
            (Self::Temporal(meaning, _), _) => add_meaning(read_time(*meaning, value), value),
            (Self::VariableDecimal, Datum::Object(members)) => {
                members.iter_mut().for_each(|member| Self::Plain(Primitive::Binary).apply(&mut member.1));
                add_meaning(read_variable_decimal(value), value);
            }
            _ => {
                if let Some(decoded) = self.decode(value) {
                    *value = decoded;
                }
            }
        }
    }

    fn decode(&self, value: &Datum<'_>) -> Option<Datum<'static>> {
        use Primitive as P;
        match (self, value) {
            (Self::Decimal { scale, .. }, Datum::Bytes(bytes)) => Datum::decimal(bytes, *scale),
            (Self::Decimal { scale, .. }, Datum::Text(text)) => {
                Datum::decimal(&BASE64_STANDARD.decode(&**text).ok()?, *scale)
            }
            (Self::Plain(P::Binary), Datum::Text(text)) => {
                Some(Datum::Bytes(BASE64_STANDARD.decode(&**text).ok()?.into()))
            }
            (Self::Plain(P::Float), Datum::Number(digits)) => exact_float(digits).map(Datum::Float),
            (Self::Plain(P::Float | P::Double), Datum::Text(text))
                if matches!(&**text, "NaN" | "Infinity" | "-Infinity") =>
            {
                text.parse().ok().map(Datum::Float)
            }
            (Self::Plain(P::Int | P::Long), Datum::Number(digits)) => {
                Number::new(digits).scaled(0)?.try_into().ok().map(Datum::Long)
            }
            _ => None,
        }
    }
}

fn apply_to_members(slots: &[Slot], members: &mut Vec<Member<'_>>) {
    for slot in slots {
        if let Some(default) = &slot.default
            && members.iter().all(|member| member.0 != slot.name)
        {
            members.push((slot.name.clone().into(), default.clone()));
        }
    }

    // Members mostly have the order of their schema.
    let mut next = 0;
    for (name, value) in members {
        if let Some(at) = (next..slots.len()).chain(0..next).find(|at| slots[*at].name == *name) {
            slots[at].shape.apply(value);
            next = at + 1;
        }
    }
}

/// Converters write a map whose keys are not text as a list of pairs.
fn split_pair<'a>(pair: &Datum<'a>) -> Option<(Datum<'a>, Datum<'a>)> {
    match pair {
        Datum::List(halves) if halves.len() == 2 => Some((halves[0].clone(), halves[1].clone())),
        Datum::Object(halves) if halves.len() == 2 => {
            pair.get("key").cloned().zip(pair.get("value").cloned())
        }
        _ => None,
    }
}

fn add_meaning<'a>(meant: Option<Datum<'a>>, value: &mut Datum<'a>) {
    if let Some(meant) = meant {
        *value = Datum::Logical { meant: Box::new(meant), plain: Box::new(take(value)) };
    }
}

fn read_time(meaning: Meaning, value: &Datum<'_>) -> Option<Datum<'static>> {
    let plain = match value {
        Datum::Long(micros) if meaning == Meaning::Duration(Unit::Micros) => {
            return Some(Datum::Text(iso::format_duration(*micros).into()));
        }
        Datum::Long(number) => Value::Int64(*number),
        // A column reads such a text itself, and notices that it drops the offset.
        Datum::Text(text) if matches!(meaning, Meaning::Instant(_)) && !text.ends_with('Z') => return None,
        Datum::Text(text) => Value::String(text.to_string()),
        _ => return None,
    };

    Some(match meaning.read(&plain).ok()? {
        Exact::Date(days) => Datum::Date(days.into()),
        Exact::Time(nanos) => Datum::Time(nanos),
        Exact::Timestamp(nanos) => Datum::Timestamp(nanos),
        Exact::Infinity => Datum::Text("infinity".into()),
        Exact::MinusInfinity => Datum::Text("-infinity".into()),
        _ => return None,
    })
}

fn read_variable_decimal(value: &Datum<'_>) -> Option<Datum<'static>> {
    let Datum::Bytes(unscaled) = value.get("value")? else { return None };
    Datum::decimal(unscaled, value.long("scale")?.try_into().ok()?)
}

//! Compares the type of a column with its field and its values. A database rounds without an error.

use super::layout::Part;
use crate::{
    database::{Column, Dialect, MOST_PLACES, Parameter, SqlType},
    rest,
};
use bigdecimal::BigDecimal;
use klamm_connect_core::{Kind, Logical, Value, evolution::ColumnType};

const MYSQL_PRECISION: u32 = 65;
const MYSQL_SCALE: u32 = 30;

/// An array has the type of its items. Connect's times get their microseconds from a header.
pub fn field_type(part: &Part) -> Option<ColumnType> {
    match (part.origin.as_deref(), part.schema.logical(), &part.schema.kind) {
        (Some(rest::UNSIGNED), ..) => Some(ColumnType::Integer { bits: 65 }),
        (Some(rest::YEAR), ..) => None,
        (_, Some(Logical::Time), _) => Some(ColumnType::Time { places: MOST_PLACES }),
        (_, Some(Logical::Timestamp), _) => {
            Some(ColumnType::Timestamp { places: MOST_PLACES, is_zoned: false })
        }
        (.., Kind::Array(item)) => ColumnType::of(item),
        _ => ColumnType::of(&part.schema),
    }
}

/// The wider type that the column needs, within the limits of its database.
pub fn widened(dialect: Dialect, column: ColumnType, field: ColumnType) -> Option<ColumnType> {
    let decimal = |scale| ColumnType::Decimal { whole: MYSQL_PRECISION - scale, scale };
    let has_most_places = column.digits().is_some_and(|(_, scale)| scale >= MYSQL_SCALE);

    let wider = match (dialect, column.widened_for(field)?) {
        (Dialect::MySql, ColumnType::Number) if has_most_places => return None,
        (Dialect::Postgres, ColumnType::Decimal { .. } | ColumnType::Integer { bits: 65.. }) => {
            ColumnType::Number
        }
        (Dialect::MySql, ColumnType::Integer { bits: 65.. }) => decimal(0),
        (Dialect::MySql, ColumnType::Decimal { scale: scale @ ..=MYSQL_SCALE, .. }) => decimal(scale),
        (Dialect::MySql, ColumnType::Decimal { .. }) => ColumnType::Text,
        (Dialect::MySql, ColumnType::Number) => decimal(MYSQL_SCALE),
        (_, ColumnType::Time { .. }) => ColumnType::Time { places: MOST_PLACES },
        (Dialect::Postgres, ColumnType::Timestamp { is_zoned, .. }) => {
            ColumnType::Timestamp { places: MOST_PLACES, is_zoned }
        }
        // MySQL's type with a zone ends in 2038.
        (Dialect::MySql, ColumnType::Timestamp { .. }) => {
            let is_zoned = matches!(column, ColumnType::Timestamp { is_zoned: true, .. });
            ColumnType::Timestamp { places: MOST_PLACES, is_zoned }
        }
        (_, wider) => wider,
    };
    (wider != column).then_some(wider)
}

/// The type of a column that can round values of the field.
pub fn narrow_type(column: &Column, field: Option<ColumnType>) -> Option<ColumnType> {
    let is_narrow = |kind: &ColumnType| field.and_then(|field| kind.join(field)) != Some(*kind);
    column.fixed_point.or(column.column_type().filter(is_narrow))
}

/// True if a user has chosen the precision of the column, and so asks for its rounding. The sink itself creates only
/// floats and the most digits that the database has, and no time for a plain text.
pub fn is_declared(column: &Column, part: &Part, may_be_own: bool) -> bool {
    match column.column_type() {
        Some(ColumnType::Decimal { whole, scale }) => whole + scale != MYSQL_PRECISION,
        Some(ColumnType::Time { places } | ColumnType::Timestamp { places, .. }) => {
            places < MOST_PLACES || field_type(part) == Some(ColumnType::Text)
        }
        Some(ColumnType::Float | ColumnType::Double) => column.fixed_point.is_some() || !may_be_own,
        _ => false,
    }
}

/// True if the column would round the value. The database itself refuses a number that is too large.
/// `sent` is its parameter.
pub fn is_misfit(column: ColumnType, value: &Value, sent: &Parameter) -> bool {
    match (column, sent) {
        (ColumnType::Date, Parameter::Text(text)) => has_digits_after(text, &[' ', 'T'], 0),
        (ColumnType::Time { places } | ColumnType::Timestamp { places, .. }, Parameter::Text(text)) => {
            has_digits_after(text, &['.'], places as usize)
        }
        (
            ColumnType::Integer { .. } | ColumnType::Decimal { .. } | ColumnType::Float | ColumnType::Double,
            _,
        ) => number_of(value).is_some_and(|number| !holds(column, &number)),
        _ => false,
    }
}

/// Debezium sends MySQL's `FLOAT(M,D)` as a double, such as 1.100000023841858 for 1.1. A float keeps those digits.
pub fn narrowed(column: SqlType, value: &Value) -> Option<Value> {
    let (SqlType::Float32, Value::Float64(double)) = (column, value) else { return None };
    let single = *double as f32;

    (f64::from(single) == *double).then_some(Value::Float32(single))
}

/// True if the clock after `mark` has more than zeros beyond its first `kept` characters.
fn has_digits_after(text: &str, mark: &[char], kept: usize) -> bool {
    let (_, rest) = text.split_once(mark).unwrap_or_default();
    let clock = rest.bytes().take_while(|byte| matches!(byte, b'0'..=b'9' | b':' | b'.'));

    clock.skip(kept).any(|byte| matches!(byte, b'1'..=b'9'))
}

/// A float counts as its shortest digits.
pub fn number_of(value: &Value) -> Option<BigDecimal> {
    const LONGEST_TEXT: usize = 1000;
    match value {
        Value::Int8(number) => Some((*number).into()),
        Value::Int16(number) => Some((*number).into()),
        Value::Int32(number) => Some((*number).into()),
        Value::Int64(number) => Some((*number).into()),
        Value::Float32(number) => number.to_string().parse().ok(),
        Value::Float64(number) => number.to_string().parse().ok(),
        Value::Decimal(number) => Some(number.clone()),
        Value::String(text) if text.len() <= LONGEST_TEXT => text.parse().ok(),
        _ => None,
    }
}

fn holds(column: ColumnType, number: &BigDecimal) -> bool {
    let number = number.normalized();
    let is_same = |digits: String| digits.parse::<BigDecimal>().is_ok_and(|stored| stored == number);

    if let Some((_, scale)) = column.digits() {
        return number.fractional_digit_count() <= scale.into();
    }

    let double: f64 = number.to_string().parse().unwrap_or(f64::NAN);
    let single = double as f32;
    match column {
        ColumnType::Float => {
            !single.is_finite() || is_same(single.to_string()) || f64::from(single) == double
        }
        _ => !double.is_finite() || is_same(double.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_that_its_column_would_change_is_found() {
        let cents = ColumnType::decimal(Some(4), 2);
        let millis = ColumnType::Timestamp { places: 3, is_zoned: true };

        for (column, exact, changed) in [
            (cents, "99.9900", "0.0049"),
            (cents, "1e999999999", "1e-999999999"),
            (ColumnType::Integer { bits: 8 }, "-128.0", "1.5"),
            (ColumnType::Float, "0.1", "16777217"),
            (ColumnType::Double, "0.1", "9007199254740993"),
            (ColumnType::Date, "0044-03-15 00:00:00.000000 BC", "2024-02-29 00:00:01"),
            (millis, "2024-02-29T12:00:00.123+02:00", "2024-02-29 12:00:00.123400"),
        ] {
            let found = [exact, changed]
                .map(|text| is_misfit(column, &Value::String(text.into()), &Parameter::Text(text.into())));
            assert_eq!(found, [false, true], "{column:?}");
        }
    }
}

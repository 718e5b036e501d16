//! The shared rules of schema evolution for BigQuery, which widens a column in place only among numbers.

use crate::columns::Column;
use klamm_connect_api::Misfit;
use klamm_connect_core::{
    DataError, Schema, Value,
    evolution::ColumnType,
    logical::{Exact, Meaning},
};

pub const UNAVAILABLE: Misfit = Misfit {
    cause: "unavailable",
    remedy: "The rows have Debezium's placeholder for an unchanged large value, which an earlier row of the same key \
             has. Give the source's table REPLICA IDENTITY FULL.",
};

fn type_of(column: &Column) -> Option<ColumnType> {
    let parameter = |name: &str| column.rest.get(name)?.as_str()?.parse::<i32>().ok();
    let decimal = |whole, scale| match parameter("precision") {
        None => ColumnType::Decimal { whole, scale },
        precision => ColumnType::decimal(precision, parameter("scale").unwrap_or(0)),
    };

    Some(match column.kind.as_str() {
        "BOOLEAN" | "BOOL" => ColumnType::Boolean,
        "INTEGER" | "INT64" => ColumnType::Integer { bits: 64 },
        "FLOAT" | "FLOAT64" => ColumnType::Double,
        "NUMERIC" => decimal(29, 9),
        "BIGNUMERIC" => decimal(38, 38),
        "DATE" => ColumnType::Date,
        _ => return None,
    })
}

/// BigQuery would round a decimal without an error. Only a user declares a precision, and so asks for that.
pub fn check_digits(
    column: &Column,
    value: &Value,
    meaning: Option<Meaning>,
    allows_rounding: bool,
) -> Result<(), DataError> {
    let Some(ColumnType::Decimal { whole, scale }) = type_of(column) else { return Ok(()) };
    let number = match (value, meaning.map(|meaning| meaning.read(value))) {
        (Value::Decimal(number), _) => number.normalized(),
        (_, Some(Ok(Exact::Decimal(number)))) => number.normalized(),
        _ => return Ok(()),
    };

    let places = number.fractional_digit_count();
    if places > scale.into() && !allows_rounding && !column.rest.contains_key("precision") {
        let why = "the number has more decimal places than its column (klamm.accept.changed.values=rounded allows it)";
        return Err(DataError(why.to_owned()));
    }
    // The widest type has a part of one more digit, so BigQuery decides there.
    if whole < 38 && (number.digits() as i64).saturating_sub(places) > whole.max(1).into() {
        return Err(DataError("the number is too large for its column".to_owned()));
    }
    Ok(())
}

/// The type that the column needs for the field, if that is another one.
fn wider_type(column: &Column, field: &Schema) -> Option<&'static str> {
    let field = ColumnType::of(field)?;
    let is_big = column.kind == "BIGNUMERIC";
    let is_widest = is_big && !column.rest.contains_key("precision");

    Some(match type_of(column)?.widened_for(field)? {
        ColumnType::Number if matches!(field, ColumnType::Float | ColumnType::Double) => "FLOAT64",
        ColumnType::Decimal { whole: ..=29, scale: ..=9 } if !is_big => "NUMERIC",
        ColumnType::Decimal { .. } | ColumnType::Number if !is_widest => "BIGNUMERIC",
        ColumnType::Integer { .. } => "INT64",
        ColumnType::Timestamp { .. } => "TIMESTAMP",
        _ => "STRING",
    })
}

fn is_alterable(column: &Column, wider: &str) -> bool {
    matches!(
        (column.kind.as_str(), wider),
        ("INTEGER" | "INT64" | "NUMERIC", "NUMERIC" | "BIGNUMERIC" | "FLOAT64")
            | ("BIGNUMERIC", "BIGNUMERIC")
    )
}

/// The column after a widening that the sink may do itself. `FLOAT64` would round the stored rows.
pub fn widened(column: &Column, field: &Schema) -> Option<Column> {
    let kind = wider_type(column, field).filter(|kind| *kind != "FLOAT64" && is_alterable(column, kind))?;
    Some(Column { kind: kind.to_owned(), rest: serde_json::Map::new(), ..column.clone() })
}

/// Adds the remedy to the error of a value whose field is wider than its column.
pub fn with_remedy(error: DataError, column: &Column, field: Option<&Schema>) -> DataError {
    let Some(wider) = field.and_then(|field| wider_type(column, field)) else { return error };

    let name = &column.name;
    let remedy = if is_alterable(column, wider) {
        format!("Run ALTER TABLE with ALTER COLUMN `{name}` SET DATA TYPE {wider}")
    } else {
        format!("Replace the table by SELECT * REPLACE (CAST(`{name}` AS {wider}) AS `{name}`)")
    };
    DataError(format!("{error}. {remedy}, and restart the task."))
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_connect_core::{Kind, Logical};

    fn column(kind: &str) -> Column {
        serde_json::from_value(serde_json::json!({"name": "c", "type": kind})).unwrap()
    }

    #[test]
    fn a_wider_field_is_refused_with_its_remedy() {
        for (number, fits) in
            [("0.1234567890", true), ("0.1234567891", false), ("9e28", true), ("1e29", false)]
        {
            let value = Value::Decimal(number.parse().unwrap());
            assert_eq!(check_digits(&column("NUMERIC"), &value, None, false).is_ok(), fits);
            assert_eq!(check_digits(&column("NUMERIC"), &value, None, true).is_ok(), number != "1e29");
        }

        for (kind, field, remedy) in [
            ("NUMERIC", Schema::of_logical(Logical::Decimal { scale: 10 }), "SET DATA TYPE BIGNUMERIC"),
            ("INTEGER", Schema::of(Kind::Float64), "SET DATA TYPE FLOAT64"),
            ("INTEGER", Schema::of(Kind::String), "CAST(`c` AS STRING)"),
            ("DATE", Schema::of_logical(Logical::Timestamp), "CAST(`c` AS TIMESTAMP)"),
        ] {
            let error = with_remedy(DataError(String::new()), &column(kind), Some(&field));
            assert!(error.0.contains(remedy), "{error}");
        }
    }
}

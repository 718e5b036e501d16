//! The type of each column, and the JSON of its cells. A cell that does not fit is an error, and never another type.

use super::{Options, rows::Cells};
use crate::{output, produce::times};
use anyhow::{Context, bail, ensure};
use klamm_registry_formats::{
    avro::{Kind, Logical, Model, Primitive, Type},
    json::quote,
};
use serde::de::IgnoredAny;
use std::{borrow::Cow, cell::Cell};

/// A number in a column of timestamps is at least this many seconds after 1970. A smaller one has another unit, or is
/// a spreadsheet's count of days.
const TIMESTAMP_SECONDS_MIN: i128 = 100_000_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Content {
    Text,
    Number,
    Boolean,
    Time(Logical),
}

pub struct Column {
    pub name: String,
    pub quoted_field: String,
    /// `None` until the column has a value.
    content: Cell<Option<Content>>,
    /// The JSON of an empty cell. Without it, the field is left out.
    empty: Option<&'static str>,
    keeps_spaces: bool,
    is_inferred: bool,
}

impl Column {
    fn new(name: &str, field: &str, options: &Options) -> Self {
        Self {
            name: name.to_owned(),
            quoted_field: quote(field),
            content: Cell::new(None),
            empty: None,
            keeps_spaces: options.text.iter().any(|column| column.trim() == name),
            is_inferred: false,
        }
    }

    /// Each column takes the type of the field with its name, or else with that name in another case.
    pub fn of_avro(header: &[String], model: &Model, options: &Options) -> anyhow::Result<Vec<Self>> {
        let Kind::Record { fields, .. } = &model.get(model.root).kind else {
            bail!("--csv needs the schema of a record");
        };

        let mut columns = Vec::<Self>::new();
        for name in header {
            let exact = fields.iter().find(|field| field.name == *name);
            let field = exact.or_else(|| fields.iter().find(|field| field.name.eq_ignore_ascii_case(name)));
            let field = field.with_context(|| {
                let names = Vec::from_iter(fields.iter().map(|field| field.name.as_str())).join(", ");
                format!("the header has the column {name}, and the schema has only the fields {names}")
            })?;

            let mut column = Self::new(name, &field.name, options);
            let contents: Vec<_> =
                times::branches(model, field.of).into_iter().filter_map(content_of).collect();
            let content = contents.iter().find(|content| **content == Content::Text).or(contents.first());
            let content =
                content.with_context(|| format!("the field {name} has a type that no cell can hold"))?;
            column.content.set(Some(*content));

            let is_null = |id: &usize| model.get(*id).is_null();
            column.empty = match &model.get(field.of).kind {
                Kind::Union(branches) if branches.iter().any(is_null) => Some("null"),
                Kind::Primitive(Primitive::String) => Some("\"\""),
                _ => None,
            };
            ensure!(
                columns.iter().all(|other| other.quoted_field != column.quoted_field),
                "two columns of the header mean the field {}",
                field.name
            );
            columns.push(column);
        }
        Ok(columns)
    }

    /// A column that is empty in the sample takes the type of its first value.
    pub fn of_sample(
        header: &[String],
        sample: &[Cells],
        has_schema: bool,
        options: &Options,
    ) -> anyhow::Result<Vec<Self>> {
        let mut columns = Vec::new();
        for (index, name) in header.iter().enumerate() {
            let cells = sample.iter().map(|row| row.record[index].trim()).filter(|cell| !cell.is_empty());
            let cells = Vec::from_iter(cells);

            let mut column = Self::new(name, name, options);
            column.content.set(match column.keeps_spaces {
                true => Some(Content::Text),
                false => (!cells.is_empty()).then(|| content_of_cells(&cells)),
            });
            column.empty = (!has_schema).then_some("null");
            column.is_inferred = true;

            // The user learns of a wrong type before the first record is sent.
            for row in sample {
                column.value(&row.record[index], options).with_context(|| format!("line {}", row.line))?;
            }
            columns.push(column);
        }

        let describe = |column: &Self| match column.content.get() {
            Some(Content::Number) => format!("{} (number)", column.name),
            Some(Content::Boolean) => format!("{} (boolean)", column.name),
            Some(_) => format!("{} (text)", column.name),
            None => format!("{} (empty so far)", column.name),
        };
        output::progress(format_args!(
            "columns: {}",
            Vec::from_iter(columns.iter().map(describe)).join(", ")
        ));
        Ok(columns)
    }

    pub fn text<'a>(&self, cell: &'a str) -> &'a str {
        if self.keeps_spaces && self.content.get() == Some(Content::Text) { cell } else { cell.trim() }
    }

    /// Returns the JSON of a cell, or `None` if the field is left out.
    pub fn value<'a>(&self, cell: &'a str, options: &Options) -> anyhow::Result<Option<Cow<'a, str>>> {
        let cell = self.text(cell);
        if cell.is_empty() {
            return Ok(self.empty.map(Cow::from));
        }

        let content = self.content.get().unwrap_or_else(|| content_of_cells(&[cell]));
        self.content.set(Some(content));

        let value = match content {
            Content::Text => Ok(quote(cell).into()),
            Content::Boolean => boolean(cell).map(Cow::from).ok_or("is neither true nor false"),
            Content::Number => number(cell, options),
            Content::Time(logical) => time(cell, logical).map(|number| number.to_string().into()),
        };
        value.map(Some).or_else(|problem| {
            let shown: String = cell.chars().take(40).collect();
            let name = &self.name;
            let remedy = if self.is_inferred {
                format!("; `--text {name}` sends the column as text")
            } else {
                String::new()
            };
            bail!("{shown:?} in the column {name} {problem}{remedy}")
        })
    }
}

/// A column has numbers or booleans if at least half of these cells do. Its other cells are errors then, such as `n/a`
/// or the word in a row of totals. Digits after a leading zero make it a column of codes.
fn content_of_cells(cells: &[&str]) -> Content {
    let are_most = |fits: fn(&str) -> bool| 2 * cells.iter().filter(|cell| fits(cell)).count() >= cells.len();

    if are_most(looks_like_number) && !cells.iter().copied().any(is_code) {
        Content::Number
    } else if are_most(|cell| boolean(cell).is_some()) {
        Content::Boolean
    } else {
        Content::Text
    }
}

fn content_of(one: &Type) -> Option<Content> {
    Some(match (one.logical(), &one.kind) {
        (Some(logical), _) if times::is_time(logical) => Content::Time(logical),
        (Some(Logical::Decimal(_)), _) => Content::Number,
        (_, Kind::Primitive(Primitive::Boolean)) => Content::Boolean,
        (_, Kind::Primitive(Primitive::Int | Primitive::Long | Primitive::Float | Primitive::Double)) => {
            Content::Number
        }
        (_, Kind::Primitive(Primitive::String) | Kind::Enum { .. }) => Content::Text,
        _ => return None,
    })
}

fn boolean(cell: &str) -> Option<&'static str> {
    ["true", "false"].into_iter().find(|word| cell.eq_ignore_ascii_case(word))
}

fn is_json_number(text: &str) -> bool {
    text.starts_with(|letter: char| letter.is_ascii_digit() || letter == '-')
        && serde_json::from_str::<IgnoredAny>(text).is_ok()
}

/// Includes `1,5` and `1.234,5`, which must not pass as text without a word.
fn looks_like_number(cell: &str) -> bool {
    let is_separator = |letter: char| ",.".contains(letter) || letter.is_whitespace();
    let digits = cell.strip_prefix('-').unwrap_or(cell);

    is_json_number(cell)
        || (digits.contains(',')
            && digits.starts_with(|letter: char| letter.is_ascii_digit())
            && digits.chars().all(|letter| letter.is_ascii_digit() || is_separator(letter)))
}

fn is_code(cell: &str) -> bool {
    cell.len() > 1 && cell.starts_with('0') && cell.bytes().all(|byte| byte.is_ascii_digit())
}

/// The digits stay as they are written.
fn number<'a>(cell: &'a str, options: &Options) -> Result<Cow<'a, str>, &'static str> {
    if options.decimal.as_deref() == Some(",") {
        let number = cell.replace(',', ".");
        let is_valid = !cell.contains('.') && is_json_number(&number);
        return if is_valid { Ok(number.into()) } else { Err("is not a number such as 1234,5") };
    }
    if !is_json_number(cell) {
        return Err(match cell.contains(',') {
            true => "is not a number such as 1234.5; remove thousands separators, or add `--decimal ,`",
            false => "is not a number such as 1234.5",
        });
    }

    // Spreadsheets write semicolons where the comma is the decimal separator.
    let may_be_thousands = |(whole, rest): (&str, &str)| {
        whole.len() <= 3 && whole != "0" && rest.len() == 3 && rest.bytes().all(|byte| byte.is_ascii_digit())
    };
    let is_in_doubt = options.decimal.is_none() && options.delimiter == Some(b';');
    if is_in_doubt && cell.trim_start_matches('-').split_once('.').is_some_and(may_be_thousands) {
        return Err("may have a thousands separator; remove that, or add `--decimal .`");
    }
    Ok(cell.into())
}

fn time(cell: &str, logical: Logical) -> Result<i64, &'static str> {
    let stored = match (logical, cell.parse::<i64>()) {
        (Logical::Timestamp(unit) | Logical::LocalTimestamp(unit), Ok(number)) => {
            let seconds = i128::from(number) * times::nanos_in(unit) / 1_000_000_000;
            let is_plausible = (TIMESTAMP_SECONDS_MIN..100 * TIMESTAMP_SECONDS_MIN).contains(&seconds);
            is_plausible.then_some(number)
        }
        _ => times::to_number(logical, cell),
    };

    stored.ok_or(match logical {
        Logical::Date => "is not a date such as 2026-01-31",
        Logical::Time(_) => "is not a time such as 14:30:00, with the field's precision",
        Logical::Timestamp(_) => "is not a time such as 2026-01-31T14:30:00Z, with the field's precision",
        _ => "is not a time such as 2026-01-31T14:30:00, with the field's precision",
    })
}

//! FilterByValue keeps the records that match a condition in the language of `klamm consume --filter`.
//!
//! A record is dropped only if the condition is false. If that is unknown, the record is bad, except for a tombstone:
//! the record that it deletes may have passed, so it passes too.

use crate::{Built, parts::Side};
use klamm_connect_core::{
    Data, DataError, Key, Kind, Problem, Record, Schema, Settings, Type, Value,
    carried::{Carried, Cause},
    evolution::is_unavailable,
    java, literal,
    logical::{Exact, Meaning, Unit},
};
use klamm_record_filter::{Candidate, Fields, Filter, Input, Reading};
use klamm_registry_formats::{
    avro::{self, Logical},
    framing::Part,
    json::quote,
};
use klamm_types::{Bytes, Offset, Wall};

pub const CLASS: &str = "klamm.FilterByValue";

const KEEP: Key = Key::required(
    "keep",
    Type::String,
    "It is the condition of the records that stay, such as value.total > 100.",
);
pub const KEYS: &[Key] = &[KEEP];

pub fn build(settings: &Settings, _: Side) -> Built {
    let filter = Filter::parse_strict(settings.text(&KEEP))
        .map_err(|bad| Problem::error(KEEP.name, bad.to_string()))?;
    Ok(Box::new(move |record, context| keeps(&filter, record, context.offset)))
}

pub fn reads_headers(settings: &Settings) -> bool {
    Filter::parse_strict(settings.text(&KEEP)).is_ok_and(|filter| filter.reads(Input::Headers))
}

/// Returns the end of a message about a class that only Java has. It is empty unless this filter can replace it.
#[must_use]
pub fn native_alternative(class: &str) -> &'static str {
    match class {
        "io.debezium.transforms.Filter" => {
            ", with Debezium's scripting jar and a script engine. The native worker has klamm.FilterByValue instead"
        }
        _ if class.starts_with("io.confluent.connect.transforms.Filter") => {
            ". The native worker has klamm.FilterByValue instead"
        }
        _ => "",
    }
}

fn keeps(filter: &Filter, record: &Record, offset: Option<i64>) -> Result<bool, DataError> {
    let number = |input: Input, name: &str, number: Option<i64>| match number {
        None if filter.reads(input) => {
            Err(DataError(format!("the filter cannot decide: the record has no {name}")))
        }
        _ => Ok(number.unwrap_or_default()),
    };
    let partition = number(Input::Partition, "partition", record.partition.map(i64::from))? as i32;

    let carried = Carried::of(record);
    let view = |part: Part, data| filter.reads(Input::Content(part)).then(|| View::new(part, data, &carried));
    let views = [view(Part::Key, &record.key), view(Part::Value, &record.value)];
    let [key, value] = views.each_ref().map(|view| view.as_ref().and_then(|view| view.bytes.clone()));

    let headers =
        record.headers.iter().filter(|_| filter.reads(Input::Headers)).map(|header| klamm_records::Header {
            key: header.name.clone().into(),
            value: match &header.data.value {
                Value::Null => None,
                Value::Bytes(bytes) => Some(bytes.clone()),
                other => Some(literal::print(other).into()),
            },
        });
    let raw = klamm_records::Record {
        offset: Offset(number(Input::Offset, "offset", offset)?),
        timestamp: Wall(number(Input::Timestamp, "timestamp", record.timestamp)?),
        key,
        value,
        headers: headers.collect(),
    };

    let is_tombstone = record.value.value.is_null();
    let mut readings = views.each_ref().map(|view| view.as_ref().map_or(Reading::Raw, View::reading));
    if is_tombstone {
        readings[Part::Value as usize] = Reading::Failed("is deleted");
    }
    match filter.matches(&Candidate { topic: &record.topic, partition, record: &raw, readings }) {
        Ok(is_match) => Ok(is_match),
        Err(_) if is_tombstone => Ok(true),
        Err(undecided) => Err(DataError(format!("the filter cannot decide: {undecided}"))),
    }
}

/// A key or a value, as the filter reads it.
#[derive(Debug)]
struct View<'a> {
    data: &'a Data,
    /// A string and bytes are as in the topic, so JSON in them has fields. All else is printed as JSON.
    bytes: Option<Bytes>,
    /// The paths of the fields whose true value is only in a header.
    inexact: Vec<&'a [String]>,
}

impl<'a> View<'a> {
    fn new(part: Part, data: &'a Data, carried: &'a [Carried]) -> Self {
        let bytes = match &data.value {
            Value::Null => None,
            Value::Bytes(bytes) => Some(bytes.clone()),
            Value::String(text) => Some(text.clone().into()),
            other => {
                let mut json = String::new();
                print(other, &mut json);
                Some(json.into())
            }
        };
        let inexact = carried.iter().filter(|one| {
            one.is_of_key() == (part == Part::Key) && !matches!(one.cause, Cause::Spelling | Cause::OtherKey)
        });
        Self { data, bytes, inexact: inexact.map(Carried::fields).collect() }
    }

    fn reading(&self) -> Reading<'_> {
        match (&self.data.value, &self.bytes) {
            (Value::Bytes(_) | Value::String(_), _) | (_, None) => Reading::Raw,
            (_, Some(json)) => Reading::Typed(str::from_utf8(json).expect("it was a string"), self),
        }
    }

    fn find(&self, path: &[&str]) -> Option<(Option<&'a Schema>, &'a Value)> {
        let root = (self.data.schema.as_deref(), &self.data.value);
        path.iter().try_fold(root, |(schema, value), name| {
            let inner = match schema.map(|schema| &schema.kind) {
                Some(Kind::Array(inner) | Kind::Map(_, inner)) => Some(&**inner),
                _ => None,
            };
            Some(match value {
                Value::Struct(row) => {
                    let at = row.schema.position(name)?;
                    (Some(&*row.schema.fields()[at].schema), row.values.get(at)?)
                }
                Value::Array(items) => (inner, items.get(name.parse::<usize>().ok()?)?),
                _ => (inner, value.field(name)?),
            })
        })
    }
}

impl Fields for View<'_> {
    fn logical(&self, path: &[&str]) -> Option<Logical> {
        let unit = |unit| match unit {
            Unit::Millis => avro::Unit::Millis,
            Unit::Micros => avro::Unit::Micros,
            Unit::Nanos => avro::Unit::Nanos,
        };
        let meaning = match self.find(path)? {
            (_, Value::Date(_)) => Meaning::Date,
            (_, Value::Time(_)) => Meaning::Time(Unit::Millis),
            (_, Value::Timestamp(_)) => Meaning::Instant(Unit::Millis),
            (schema, _) => Meaning::with_hint(schema?)?,
        };

        match meaning {
            Meaning::Date => Some(Logical::Date),
            Meaning::Time(step) => Some(Logical::Time(unit(step))),
            Meaning::Instant(step) => Some(Logical::Timestamp(unit(step))),
            Meaning::LocalTimestamp(step) => Some(Logical::LocalTimestamp(unit(step))),
            _ => None,
        }
    }

    fn doubt(&self, path: &[&str]) -> Option<&'static str> {
        let is_within = |inexact: &&[String]| {
            inexact.len() <= path.len() && inexact.iter().zip(path).all(|(one, other)| one == other)
        };
        if self.inexact.iter().any(is_within) {
            return Some("has a field whose type cannot hold the database's value");
        }

        match self.find(path)?.1 {
            Value::Float32(number) if number.is_infinite() => Some("has an infinite number"),
            Value::Float64(number) if number.is_infinite() => Some("has an infinite number"),
            value => is_unavailable(value).then_some("lacks a large field that the update has not changed"),
        }
    }
}

/// Unlike a converter, it writes each decimal as a number.
fn print(value: &Value, out: &mut String) {
    match value {
        Value::String(text) => out.push_str(&quote(text)),
        Value::Float32(number) if number.is_finite() => out.push_str(&java::float(number)),
        Value::Float64(number) if number.is_finite() => out.push_str(&java::float(number)),
        Value::Float32(_) | Value::Float64(_) | Value::Bytes(_) => out.push_str(&quote(&java::text(value))),
        Value::Date(number) | Value::Time(number) => out.push_str(&number.to_string()),
        Value::Timestamp(number) => out.push_str(&number.to_string()),
        Value::Array(items) => print_list(['[', ']'], items.iter().map(|item| (None, item)), out),
        Value::Map(entries) => {
            print_list(
                ['{', '}'],
                entries.iter().map(|(key, item)| (Some(quote(&java::text(key))), item)),
                out,
            );
        }
        Value::Struct(row) => match Meaning::of(&row.schema).map(|meaning| meaning.read(value)) {
            Some(Ok(Exact::Decimal(number))) => out.push_str(&java::decimal(&number)),
            _ => {
                print_list(['{', '}'], row.iter().map(|(field, item)| (Some(quote(&field.name)), item)), out)
            }
        },
        _ => out.push_str(&java::text(value)),
    }
}

fn print_list<'a>(
    [open, close]: [char; 2],
    items: impl Iterator<Item = (Option<String>, &'a Value)>,
    out: &mut String,
) {
    out.push(open);
    for (at, (name, item)) in items.enumerate() {
        out.extend((at > 0).then_some(','));
        out.extend(name.map(|name| name + ":"));
        print(item, out);
    }
    out.push(close);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Chain;
    use klamm_connect_core::{Field, Header, Struct, carried::VALUE};

    fn settings(keep: &str) -> Settings {
        Settings::from([("transforms", "t"), ("transforms.t.type", CLASS), ("transforms.t.keep", keep)])
    }

    fn record(value: Data) -> Record {
        let text = |text: &str| Data::schemaless(Value::String(text.to_owned()));
        let headers = vec![Header { name: "code".to_owned(), data: text("007") }];
        Record { topic: "t".into(), key: text("ann"), value, headers, ..Record::default() }
    }

    /// The conditions are separated by semicolons.
    fn check(record: &Record, kept: &str, dropped: &str, undecided: &str) {
        for (conditions, expected) in [(kept, Some(true)), (dropped, Some(false)), (undecided, None)] {
            for keep in conditions.split(';').filter(|keep| !keep.is_empty()) {
                let outcome = Chain::new(&settings(keep)).unwrap().apply(record.clone(), None);
                assert_eq!(outcome.ok().map(|passed| passed.is_some()), expected, "{keep}");
            }
        }
    }

    fn row(fields: Vec<(&str, Schema, Value)>) -> Data {
        let field = |(name, schema, value): (&str, Schema, Value)| {
            (Field { name: name.to_owned(), schema: schema.shared() }, value)
        };
        let (fields, values) = fields.into_iter().map(field).unzip();
        let schema = Schema::of(Kind::Struct(fields)).shared();
        Data::new(&schema, Value::Struct(Struct { schema: schema.clone(), values }))
    }

    #[test]
    fn plain_json_has_the_same_answers_with_each_converter() {
        let json = r#"{"id":9007199254740993,"total":100.5,"note":"1,500","none":null,"tags":["a"]}"#;
        let text = |text: &str| Value::String(text.to_owned());
        let map = Value::Map(vec![
            (text("id"), Value::Int64(9_007_199_254_740_993)),
            (text("total"), Value::Float64(100.5)),
            (text("note"), text("1,500")),
            (text("none"), Value::Null),
            (text("tags"), Value::Array(vec![text("a")])),
        ]);

        for value in [map, text(json), Value::Bytes(json.into())] {
            check(
                &record(Data::schemaless(value)),
                "value.total > 100; value.id > 9007199254740992; value.tags contains a; key = ann; headers.code = 007;
                 value.none = null; value.note > 1 or topic = t",
                "value.total > 100.5; value.id = 9007199254740992; value.none > 1; value.absent > 1; value.note = 7d",
                "value.note > 1; value.tags > 1; value.total > 1,000; value.id > 15m; offset > 1; partition = 0",
            );
        }
        check(&record(Data::schemaless(text("{broken"))), "value contains ok", "", "value.total > 1");
    }

    #[test]
    fn decimals_and_times_of_a_schema_are_exact() {
        let price = Value::Decimal("100.000000000000000000001".parse().unwrap());
        let micros = Schema::of(Kind::Int64).named("io.debezium.time.MicroTimestamp");
        let numeric = Schema::of(Kind::Struct(Vec::new())).named("io.debezium.data.VariableScaleDecimal");
        let Value::Struct(mut variable) = row(vec![
            ("scale", Schema::of(Kind::Int32), Value::Int32(1)),
            ("value", Schema::of(Kind::Bytes), Value::Bytes(vec![125].into())),
        ])
        .value
        else {
            panic!("a row is a struct")
        };
        variable.schema = Schema { kind: variable.schema.kind.clone(), ..numeric }.shared();

        let value = row(vec![
            ("price", Schema::of_logical(klamm_connect_core::Logical::Decimal { scale: 21 }), price),
            ("any", Schema::clone(&variable.schema), Value::Struct(variable)),
            ("day", Schema::of_logical(klamm_connect_core::Logical::Date), Value::Date(1)),
            ("at", micros, Value::Int64(1)),
            ("ratio", Schema::of(Kind::Float32), Value::Float32(0.1)),
        ]);
        check(
            &record(value),
            "value.price > 100; value.any = 12.5; value.day = 1970-01-02; value.at > 1970-01-01; value.ratio = 0.1",
            "value.price = 100; value.day < 1970-01-02; value.at > 1970-01-01T00:00:00.000001",
            "value.at > 1970-01-01T00:00Z",
        );
    }

    #[test]
    fn a_field_without_its_true_value_gives_no_answer() {
        let text = Schema::of(Kind::String);
        let mut record = record(row(vec![
            ("day", Schema::of(Kind::Int32).optional(true), Value::Null),
            ("large", text, Value::String("__debezium_unavailable_value".to_owned())),
            ("ratio", Schema::of(Kind::Float64), Value::Float64(f64::INFINITY)),
            ("n", Schema::of(Kind::Int32), Value::Int32(1)),
        ]));
        Carried::store(
            &[Carried::new(&[VALUE, "day"], Cause::ZeroDate, Some("0000-00-00".into()))],
            &mut record,
        );

        check(
            &record,
            "value.n = 1",
            "value.n = 2",
            "value.day = null; value.large contains a; value.ratio > 1",
        );
    }

    #[test]
    fn a_tombstone_passes_unless_no_value_could_match() {
        check(
            &record(Data::default()),
            "value.total > 100; not value.total > 100; value = abc; value = null; value.a = 1 and key = ann",
            "value.total > 100 and value != null; value.total > 100 and key = bob; headers.code = 7",
            "",
        );
    }

    #[test]
    fn mistakes_and_scripts_are_named() {
        for (keep, expected) in [("total > 1", "at `total > 1`"), ("timestamp > 15m", "a fixed time")] {
            let problem = Chain::check(&settings(keep))[0].to_string();
            assert!(problem.starts_with("transforms.t.keep: ") && problem.contains(expected), "{problem}");
        }
        assert!(Chain::check(&settings("timestamp > 2026-01-31")).is_empty());

        let script =
            Settings::from([("transforms", "t"), ("transforms.t.type", "io.debezium.transforms.Filter")]);
        assert!(Chain::check(&script)[0].message.contains(CLASS));
    }
}

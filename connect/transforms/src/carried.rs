//! Takes the header with a source's exact values through an SMT.
//!
//! The SMT also gets a copy of the record that has a marker in each of their fields. A value belongs wherever its
//! marker comes out unchanged. So a renamed field keeps its value, and a masked or dropped one loses it, although the
//! record itself may have had null there, or no such field. No SMT needs to know the header.

use crate::{Step, StepContext, filter};
use klamm_connect_core::{
    Record, Value,
    carried::{Carried, KEY, UNKNOWN_TYPE, VALUE, VALUES_HEADER},
    evolution::header_text,
};

const MARKER: &str = "\0klamm.carried.";

pub struct Probe {
    record: Record,
    carried: Vec<Carried>,
    /// The entries for fields inside of bytes or a text, each with that value. No SMT reaches them.
    unread: Vec<(Carried, Value)>,
}

fn root<'a>(record: &'a Record, carried: &Carried) -> &'a Value {
    if carried.is_of_key() { &record.key.value } else { &record.value.value }
}

impl Probe {
    /// Takes the record before the step, and the entries of its header.
    pub fn of(record: &Record, carried: Vec<Carried>) -> Option<Self> {
        let carried = Some(carried).filter(|all| !all.is_empty())?;
        let unread = carried.iter().map(|one| (one, root(record, one))).filter(|(one, value)| {
            !one.fields().is_empty() && matches!(value, Value::Bytes(_) | Value::String(_))
        });
        let unread = unread.map(|(one, value)| (one.clone(), value.clone())).collect();
        let mut record = record.clone();

        for (index, one) in carried.iter().enumerate() {
            one.put(&mut record, Some(format!("{MARKER}{index}")), &UNKNOWN_TYPE);
        }
        Some(Self { record, carried, unread })
    }

    /// Corrects the header of the record that the step has made, and returns its entries.
    pub fn follow(
        mut self,
        class: &str,
        step: &mut Step,
        offset: Option<i64>,
        record: &mut Record,
    ) -> Vec<Carried> {
        if header_text(&record.headers, VALUES_HEADER).is_none() {
            return Vec::new();
        }

        let mut moved = Vec::new();
        match step(&mut self.record, &mut StepContext { offset, ..StepContext::default() }) {
            Ok(_) => {
                self.find(&self.record.key.value, &mut vec![KEY], &mut moved);
                self.find(&self.record.value.value, &mut vec![VALUE], &mut moved);
            }
            // These cannot read a marker. They hide nothing, and leave each field in its place.
            Err(_)
                if class.contains(".Cast$")
                    || class.contains(".TimestampConverter$")
                    || class == filter::CLASS =>
            {
                return self.carried;
            }
            Err(_) => {}
        }
        moved.extend(
            self.unread.into_iter().filter(|(one, value)| root(record, one) == value).map(|one| one.0),
        );
        Carried::store(&moved, record);
        moved
    }

    fn find<'a>(&self, value: &'a Value, path: &mut Vec<&'a str>, moved: &mut Vec<Carried>) {
        let mut visit = |name: &'a str, value: &'a Value| {
            path.push(name);
            self.find(value, path, moved);
            path.pop();
        };

        match value {
            Value::Struct(row) => row.iter().for_each(|(field, value)| visit(&field.name, value)),
            Value::Map(entries) => {
                for (name, value) in entries {
                    if let Value::String(name) = name {
                        visit(name, value);
                    }
                }
            }
            Value::String(text) => {
                let index = text.strip_prefix(MARKER).and_then(|digits| digits.parse::<usize>().ok());
                let found = index.and_then(|index| self.carried.get(index));
                let path = || path.iter().map(|name| (*name).to_owned()).collect();
                moved.extend(found.map(|one| Carried { path: path(), ..one.clone() }));
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Chain;
    use klamm_connect_core::{Data, Field, Kind, Schema, Settings, Struct, carried::Cause};

    /// The row has the field `n`, and lacks the column `u`.
    fn check(own: &str, expected: &[&str]) {
        let mut settings = Settings::from([("transforms", "t")]);
        for (name, value) in own.split(' ').filter_map(|pair| pair.split_once('=')) {
            settings.0.insert(format!("transforms.t.{name}"), value.to_owned());
        }

        let field = Field { name: "n".to_owned(), schema: Schema::of(Kind::Int32).optional(true).shared() };
        let schema = Schema::of(Kind::Struct(vec![field])).shared();
        let row = Value::Struct(Struct { schema: schema.clone(), values: vec![Value::Null] });
        let mut record = Record { value: Data::new(&schema, row), ..Record::default() };
        let entry = |name: &str, cause| Carried::new(&[VALUE, name], cause, Some(name.to_owned()));
        Carried::store(&[entry("n", Cause::ZeroDate), entry("u", Cause::UnknownType)], &mut record);

        let record = Chain::new(&settings).unwrap().apply(record, None).unwrap().unwrap();
        let shown = |one: Carried| format!("{}={}", one.path.join("."), one.text.unwrap());
        assert_eq!(Vec::from_iter(Carried::of(&record).into_iter().map(shown)), expected, "{own}");
    }

    #[test]
    fn a_record_of_bytes_keeps_its_values() {
        let settings = Settings::from([("transforms", "t"), ("transforms.t.type", "TimestampRouter")]);
        let all = [Carried::new(&[VALUE, "n"], Cause::ZeroDate, Some("0000-00-00".to_owned()))];
        let value = Data::schemaless(Value::Bytes("{}".into()));
        let mut record = Record { value, timestamp: Some(0), ..Record::default() };
        Carried::store(&all, &mut record);

        assert_eq!(Carried::of(&Chain::new(&settings).unwrap().apply(record, None).unwrap().unwrap()), all);
    }

    #[test]
    fn a_value_shares_the_fate_of_its_field() {
        check("type=MaskField$Value fields=n,u", &[]);
        check("type=MaskField$Value fields=u replacement=x", &["value.n=n"]);
        check("type=ReplaceField$Value exclude=n renames=u:v", &["value.v=u"]);
        check("type=ReplaceField$Value include=n", &["value.n=n"]);
        check("type=HoistField$Value field=row", &["value.row.n=n", "value.row.u=u"]);
        check("type=ExtractField$Value field=n", &["value=n"]);
        check("type=ValueToKey fields=n", &["key.n=n", "value.n=n", "value.u=u"]);
        check("type=Cast$Value spec=n:int64", &["value.n=n", "value.u=u"]);
        check("type=FilterByValue keep=value!=null", &["value.n=n", "value.u=u"]);
        check("type=DropHeaders headers=__klamm.values", &[]);
    }
}

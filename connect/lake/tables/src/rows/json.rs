//! From the bytes of JSON into the columns, without a tree of values.

use super::{
    column::{Cells, Column},
    rules::{Refusal, Rules},
    scalar::Scalar,
};
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use std::{borrow::Cow, fmt};

pub fn push_fields(root: &mut Column, bytes: &[u8], rules: Rules<'_>) -> Result<(), Refusal> {
    let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
    let not_object =
        |cause: &dyn fmt::Display| Refusal::Bad(format!("the value is not a JSON object: {cause}"));
    let text = str::from_utf8(bytes).map_err(|error| not_object(&error))?;
    let mut refusal = None;
    let mut parser = serde_json::Deserializer::from_str(text);
    let parsed = parser.deserialize_map(Cell { column: root, rules, refusal: &mut refusal });
    parsed.and_then(|()| parser.end()).map_err(|error| refusal.unwrap_or_else(|| not_object(&error)))
}

struct Cell<'a> {
    column: &'a mut Column,
    rules: Rules<'a>,
    /// serde's errors carry only text.
    refusal: &'a mut Option<Refusal>,
}

fn keep<T, E: de::Error>(result: Result<T, Refusal>, slot: &mut Option<Refusal>) -> Result<T, E> {
    result.map_err(|refusal| {
        *slot = Some(refusal);
        E::custom("")
    })
}

impl Cell<'_> {
    fn push<E: de::Error>(self, value: Scalar<'_>) -> Result<(), E> {
        keep(self.column.push(value, self.rules), self.refusal)
    }
}

impl<'de> DeserializeSeed<'de> for Cell<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Result<(), D::Error> {
        parser.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Cell<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_unit<E: de::Error>(self) -> Result<(), E> {
        keep(self.rules.add_nulls(self.column.push_null()), self.refusal)
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<(), E> {
        self.push(Scalar::Boolean(value))
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<(), E> {
        self.push(Scalar::Long(value))
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> Result<(), E> {
        self.push(i64::try_from(value).map_or(Scalar::Huge(value), Scalar::Long))
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> Result<(), E> {
        self.push(Scalar::Double(value))
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<(), E> {
        self.push(Scalar::Text(value))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let Self { column, rules, refusal } = self;
        let rules = keep(rules.deeper(), refusal)?;
        let element = keep(column.element(rules), refusal)?;
        while items.next_element_seed(Cell { column: element, rules, refusal })?.is_some() {}
        column.end();
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        let Self { column, rules, refusal } = self;
        let is_root = rules.depth == 0;
        let rules = keep(rules.deeper(), refusal)?;
        if let Cells::Map(_, entry) = &mut column.cells {
            while let Some(name) = fields.next_key_seed(Name)? {
                keep(entry[0].push(Scalar::Text(&name), rules), refusal)?;
                fields.next_value_seed(Cell { column: &mut entry[1], rules, refusal })?;
            }
        } else {
            keep(column.begin_struct(rules), refusal)?;
            let mut hint = 0;
            while let Some(name) = fields.next_key_seed(Name)? {
                let child = keep(column.child(&name, &mut hint, rules), refusal)?;
                fields.next_value_seed(Cell { column: child, rules, refusal })?;
            }
        }
        if !is_root {
            keep(rules.add_nulls(column.end()), refusal)?;
        }
        Ok(())
    }
}

/// The name of a field, which is copied only if it has escapes.
struct Name;

impl<'de> DeserializeSeed<'de> for Name {
    type Value = Cow<'de, str>;

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Result<Self::Value, D::Error> {
        parser.deserialize_str(self)
    }
}

impl<'de> Visitor<'de> for Name {
    type Value = Cow<'de, str>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a name")
    }

    fn visit_borrowed_str<E: de::Error>(self, name: &'de str) -> Result<Self::Value, E> {
        Ok(Cow::Borrowed(name))
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<Self::Value, E> {
        Ok(Cow::Owned(name.to_owned()))
    }
}

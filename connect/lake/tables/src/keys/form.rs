//! The form of a key: all that its bytes have beside its values.
//!
//! Each row stores its key as it arrived. After a schema change the same row has a key with other bytes, so the writer
//! also spells each key in the other forms that the table has.

use super::{Digest, digest};
use klamm_connect_columns::{Datum, json};
use klamm_registry_formats::json::quote;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Random bytes can look like any number of schema ids.
const MOST_FORMS: usize = 256;
const MIDNIGHT: &str = "T00:00:00.000Z";

/// The current names of fields, by their former ones.
pub type Renames = BTreeMap<String, String>;
/// The current names of a key's fields, sorted.
pub type FieldSet = Vec<String>;

/// Files of tombstones store it as JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Form {
    /// The JSON object of a change event.
    Fields {
        fields: Vec<(String, Kind)>,
        /// A space follows each colon and comma.
        is_spaced: bool,
        #[serde(skip)]
        set: FieldSet,
    },
    /// It begins like a record with this schema id.
    Registered(i32),
    Enveloped(EnvelopeSchema),
}

/// The schema that `JsonConverter` writes into each key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnvelopeSchema {
    /// The text before the payload.
    pub prefix: String,
    pub name: Option<String>,
    /// Equal payloads mean the same if this is equal.
    pub types: String,
}

impl EnvelopeSchema {
    /// Returns the name and the type of each field.
    fn fields(&self) -> Option<Vec<(String, String)>> {
        let text = format!("{}null}}", self.prefix);
        let envelope = json::parse(text.as_bytes()).ok()?;
        let Datum::List(fields) = envelope.get("schema")?.get("fields")? else { return None };

        let mut described = Vec::new();
        for mut field in fields.iter().cloned() {
            let name = field.take("field")?.to_name().into_owned();
            described.push((name, describe_types(&field)));
        }
        Some(described)
    }
}

/// Leaves out defaults, documentation, versions and the width of integers.
fn describe_types(schema: &Datum<'_>) -> String {
    let [field, name, parameters] = ["field", "name", "parameters"].map(|part| schema.get(part));
    let scale = parameters.and_then(|all| all.get("scale"));
    let kind = schema.text("type").map(|kind| kind.trim_end_matches(char::is_numeric));
    let fields: Vec<_> = match schema.get("fields") {
        Some(Datum::List(fields)) => fields.iter().map(describe_types).collect(),
        _ => Vec::new(),
    };

    format!("{:?}({})", (field, name, scale, kind), fields.join(","))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    Number { scale: usize },
    Date,
    Text,
    Other,
}

impl Kind {
    fn of(value: &Datum<'_>) -> Self {
        match value {
            Datum::Long(_) => Self::Number { scale: 0 },
            Datum::Number(digits) if !digits.contains(['e', 'E']) => {
                Self::Number { scale: digits.split_once('.').map_or(0, |(_, fraction)| fraction.len()) }
            }
            Datum::Text(text) if matches!(text.as_bytes(), [_, _, _, _, b'-', _, _, b'-', _, _]) => {
                Self::Date
            }
            Datum::Text(_) => Self::Text,
            _ => Self::Other,
        }
    }

    /// Returns the JSON of the same value in this kind. Only a schema makes a text a time.
    fn convert(self, value: &Datum<'_>) -> Option<String> {
        // The key of plain JSON has no types, although its row has.
        if let Datum::Logical { meant, plain } = value {
            return self.convert(meant).or_else(|| self.convert(plain).filter(|_| self != Self::Text));
        }
        let written = value.to_string();
        let plain = json::parse(written.as_bytes()).ok()?;
        let text = plain.to_name();

        match (self, value, Self::of(&plain)) {
            (_, _, kind) if kind == self => Some(written.clone()),
            (Self::Number { scale }, _, Self::Number { .. }) => with_scale(&text, scale),
            (Self::Number { scale }, _, Self::Text) => with_scale(&text, scale).filter(|same| *same == text),
            (Self::Text, _, Self::Number { .. }) => Some(quote(&text)),
            (Self::Text, Datum::Date(_), _) => Some(quote(&format!("{text}{MIDNIGHT}"))),
            (Self::Date, Datum::Timestamp(_), _) => text.strip_suffix(MIDNIGHT).map(quote),
            _ => None,
        }
    }
}

fn without_trailing_zeros(digits: &str) -> &str {
    let is_fraction = digits.contains('.') && !digits.contains(['e', 'E']);
    if is_fraction { digits.trim_end_matches('0').trim_end_matches('.') } else { digits }
}

fn with_scale(digits: &str, scale: usize) -> Option<String> {
    let Kind::Number { .. } = Kind::of(&json::parse(digits.as_bytes()).ok()?) else { return None };
    let digits = without_trailing_zeros(digits);
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));

    let point = if scale > 0 { "." } else { "" };
    let zeros = "0".repeat(scale.checked_sub(fraction.len())?);
    Some([whole, point, fraction, &zeros].concat())
}

/// The forms that the keys of a table have had since it was opened. Their numbers never change.
#[derive(Default)]
pub struct Forms {
    pub all: Vec<Form>,
    pub renames: Renames,
    /// Those that the source has stated. They follow the user's.
    stated: Renames,
}

impl Forms {
    /// Returns the number of the form of a change event's key.
    pub fn of_event(&mut self, key: &[u8]) -> Option<usize> {
        let Datum::Object(members) = json::parse(key).ok()? else { return None };
        let is_spaced = key.iter().skip_while(|byte| **byte != b':').nth(1) == Some(&b' ');

        let known = self.all.iter().position(|form| {
            let found = members.iter().map(|(name, value)| (&**name, Kind::of(value)));
            form.fields().iter().map(|(name, kind)| (name.as_str(), *kind)).eq(found)
                && form.is_spaced() == is_spaced
        });

        known.or_else(|| {
            let fields = members.iter().map(|(name, value)| (name.to_string(), Kind::of(value))).collect();
            self.add(Form::Fields { fields, is_spaced, set: FieldSet::new() })
        })
    }

    /// Returns `None` for a key that names no schema. Only its bytes identify it.
    pub fn of_record(&mut self, key: &[u8]) -> Option<usize> {
        if let [0, a, b, c, d, ..] = *key {
            return self.add(Form::Registered(i32::from_be_bytes([a, b, c, d])));
        }
        if !key.starts_with(br#"{"schema":{"#) {
            return None;
        }

        let has_prefix = |form: &Form| match form {
            Form::Enveloped(schema) => key.starts_with(schema.prefix.as_bytes()),
            _ => false,
        };
        self.all.iter().position(has_prefix).or_else(|| {
            let envelope = json::parse(key).ok()?;
            let schema = envelope.get("schema")?;

            let form = Form::Enveloped(EnvelopeSchema {
                prefix: format!(r#"{{"schema":{schema},"payload":"#),
                name: schema.text("name").map(str::to_owned),
                types: describe_types(schema),
            });
            has_prefix(&form).then(|| self.add(form))?
        })
    }

    /// Returns the number of the form, which may be known already.
    pub fn add(&mut self, mut form: Form) -> Option<usize> {
        if let Form::Fields { fields, set, .. } = &mut form {
            *set = fields.iter().map(|(name, _)| self.current_name(name).to_owned()).collect();
            set.sort();
        }
        if let Some(known) = self.all.iter().position(|known| *known == form) {
            return Some(known);
        }

        (self.all.len() < MOST_FORMS).then(|| {
            self.all.push(form);
            self.all.len() - 1
        })
    }

    /// Returns all forms but one, with their numbers.
    pub fn others(&self, own: usize) -> impl Iterator<Item = (usize, &Form)> {
        self.all.iter().enumerate().filter(move |(number, _)| *number != own)
    }

    pub fn current_name<'a>(&'a self, name: &'a str) -> &'a str {
        let name = self.renames.get(name).map_or(name, String::as_str);
        self.stated.get(name).map_or(name, String::as_str)
    }

    /// Returns true if the rows must be indexed again, because the fields of a key have other names now.
    pub fn follow_renames(&mut self, stated: Renames) -> bool {
        if self.stated == stated {
            return false;
        }

        self.stated = stated;
        let before = std::mem::take(&mut self.all);
        for form in &before {
            self.add(form.clone());
        }

        klamm_types::invariant("forms keep their numbers", self.all.len() == before.len());
        // The aliases between several forms come from columns, whose names have moved too.
        self.all != before || before.len() > 1
    }

    /// Finds a field under any of its names. Beside the current name, a former one is another field.
    pub fn value<'a, 'b>(&self, object: &'a Datum<'b>, field: &str) -> Option<&'a Datum<'b>> {
        let wanted = self.current_name(field);
        let renamed = || object.members().iter().find(|(name, _)| self.current_name(name) == wanted);
        object.get(wanted).or_else(|| renamed().map(|(_, value)| value))
    }

    /// Spells a key in another schema of `JsonConverter`, if only the names of renamed fields differ.
    pub fn rename_key(&self, key: &[u8], from: &EnvelopeSchema, to: &EnvelopeSchema) -> Option<Vec<u8>> {
        let own = from.fields()?;
        let others = to.fields()?;
        let envelope = json::parse(key).ok()?;
        let payload = envelope.get("payload")?;

        // The stored key has the values as its converter has printed them.
        let reprinted = format!("{}{payload}}}", from.prefix);
        if own.len() != others.len() || reprinted.as_bytes() != key {
            return None;
        }

        let mut members = Vec::new();
        for ((name, kind), (other, other_kind)) in own.iter().zip(&others) {
            if kind != other_kind || self.current_name(name) != self.current_name(other) {
                return None;
            }
            members.push(format!("{}:{}", quote(other), payload.get(name)?));
        }
        let renamed = format!("{{{}}}", members.join(","));
        Some(format!("{}{renamed}}}", to.prefix).into_bytes())
    }

    /// Returns the JSON of the key that a row has in `form`. The first of the `sources` that has a field gives it.
    pub fn spell(&self, form: &Form, sources: &[&Datum<'_>]) -> Option<String> {
        let (colon, comma) = if form.is_spaced() { (": ", ", ") } else { (":", ",") };
        let members = form.fields().iter().map(|(name, kind)| {
            let value = sources.iter().find_map(|source| self.value(source, name))?;
            Some(format!("{}{colon}{}", quote(name), kind.convert(value)?))
        });

        Some(format!("{{{}}}", members.collect::<Option<Vec<_>>>()?.join(comma)))
    }
}

impl Form {
    fn is_spaced(&self) -> bool {
        matches!(self, Self::Fields { is_spaced: true, .. })
    }

    fn fields(&self) -> &[(String, Kind)] {
        if let Self::Fields { fields, .. } = self { fields } else { &[] }
    }

    /// Empty unless it is the key of a change event.
    pub fn set(&self) -> &[String] {
        if let Self::Fields { set, .. } = self { set } else { &[] }
    }
}

/// Identifies a row by the values of some fields, whatever types their columns have. `json_of` returns a value as JSON.
pub fn alias(fields: &[String], json_of: impl Fn(&str) -> Option<String>) -> Option<Digest> {
    let mut members = Vec::new();

    for field in fields {
        let written = json_of(field)?;
        let text = match json::parse(written.as_bytes()).ok()? {
            Datum::Null => return None,
            Datum::Number(digits) => without_trailing_zeros(&digits).to_owned(),
            // A partition column turns both ISO 8601 and epoch milliseconds into timestamps.
            Datum::Text(text) if let Ok(time) = text.parse::<jiff::Timestamp>() => {
                let nanos = time.as_nanosecond();
                let millis = format!("{}.{:06}", nanos.div_euclid(1_000_000), nanos.rem_euclid(1_000_000));
                without_trailing_zeros(&millis).to_owned()
            }
            other => other.to_name().into_owned(),
        };
        members.push((field.as_str().into(), Datum::Text(text.into())));
    }
    Some(digest(&[b"alias", Datum::Object(members).to_string().as_bytes()]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(value: Datum<'_>, kind: Kind, wanted: Option<&str>) {
        assert_eq!(kind.convert(&value).as_deref(), wanted, "{value}");
    }

    #[test]
    fn only_an_equal_value_has_another_spelling() {
        let text = |text: &'static str| Datum::Text(text.into());

        check(Datum::Long(50), Kind::Text, Some(r#""50""#));
        check(Datum::Long(50), Kind::Number { scale: 2 }, Some("50.00"));
        check(Datum::Decimal("50.1000".into()), Kind::Number { scale: 2 }, Some("50.10"));
        check(Datum::Decimal("50.1010".into()), Kind::Number { scale: 2 }, None);
        check(text("9007199254740993"), Kind::Number { scale: 0 }, Some("9007199254740993"));
        check(text("050"), Kind::Number { scale: 0 }, None);
        check(text("50.0"), Kind::Number { scale: 0 }, None);
        check(Datum::Timestamp(0), Kind::Date, Some(r#""1970-01-01""#));
        check(Datum::Timestamp(1000), Kind::Date, None);
        check(Datum::Date(0), Kind::Text, Some(&Datum::Timestamp(0).to_string()));
        check(text("1970-01-01T00:00:00.000Z"), Kind::Date, None);
    }
}

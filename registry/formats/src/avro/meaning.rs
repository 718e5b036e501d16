//! A text that is equal for schemas which Avro's Java library takes as equal.
//!
//! A Java serializer sends what that library prints: references are resolved, numbers have Java's spelling, and
//! attributes with a reserved name are gone.

use std::collections::{BTreeMap, BTreeSet};

use super::{Field, Kind, Model, Primitive, Properties, TypeId};
use crate::json::Json;

const RESERVED: [&str; 9] =
    ["aliases", "doc", "fields", "items", "name", "namespace", "size", "symbols", "values"];

/// Has one line for each type, in the order in which the root reaches them. Lines refer to each other by number, so it
/// does not matter where a type was defined.
pub fn meaning(model: &Model) -> String {
    let mut lines = Lines { model, reached: Vec::new(), numbers: BTreeMap::new() };
    lines.number(model.root);

    let mut text = String::new();
    let mut next = 0;
    while let Some(&id) = lines.reached.get(next) {
        text += &lines.line(id);
        next += 1;
    }
    text
}

struct Lines<'a> {
    model: &'a Model,
    reached: Vec<TypeId>,
    numbers: BTreeMap<TypeId, usize>,
}

impl Lines<'_> {
    fn number(&mut self, id: TypeId) -> usize {
        *self.numbers.entry(self.model.resolve(id)).or_insert_with(|| {
            self.reached.push(id);
            self.reached.len()
        })
    }

    fn line(&mut self, id: TypeId) -> String {
        let one = self.model.get(id);
        let content = match &one.kind {
            Kind::Primitive(_) | Kind::Use(_) => String::new(),
            Kind::Array(inner) | Kind::Map(inner) => self.number(*inner).to_string(),
            Kind::Union(branches) => {
                format!("{:?}", Vec::from_iter(branches.iter().map(|id| self.number(*id))))
            }
            Kind::Fixed(size) => size.to_string(),
            Kind::Enum { symbols, default } => format!("{symbols:?} {default:?}"),
            Kind::Record { fields, is_error } => {
                fields.iter().fold(is_error.to_string(), |text, field| text + &self.field(field))
            }
        };
        let notes = one.name.as_ref().map(|name| (&name.doc, BTreeSet::from_iter(&name.aliases)));
        format!("{:?} {content} {notes:?} {:?}\n", one.label(), properties(&one.properties, &RESERVED))
    }

    fn field(&mut self, field: &Field) -> String {
        let is_float =
            matches!(self.model.get(field.of).kind, Kind::Primitive(Primitive::Float | Primitive::Double));
        let default = field.default.as_ref().map(|default| match default.as_digits() {
            Some(digits) if is_float && default.as_str().is_some() => {
                format!("{:?}", digits.parse().unwrap_or(f64::NAN))
            }
            _ => default.canonical_as_doubles(),
        });
        let notes = (
            &field.doc,
            &field.order,
            BTreeSet::from_iter(&field.aliases),
            properties(&field.properties, &[]),
        );
        format!(" {} {} {default:?} {notes:?}", field.name, self.number(field.of))
    }
}

fn properties<'a>(all: &'a Properties, ignored: &[&str]) -> BTreeMap<&'a str, String> {
    let kept = all.iter().filter(|(name, _)| !ignored.contains(&name.as_str()));
    kept.map(|(name, value)| (name.as_str(), Json::canonical_as_doubles(value))).collect()
}

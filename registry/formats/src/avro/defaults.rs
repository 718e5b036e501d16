//! The check of the defaults of a new schema. Like Avro's Java library it looks only at the kind of a value: any text
//! passes for an enum or a fixed type. A comparison is stricter, because a reader must use the default.

use super::print::describe;
use super::{Kind, Model, Primitive, TypeId};
use crate::Invalid;
use crate::json::Json;
use crate::limits::{Budget, MAX_NESTING};
use crate::schema::Order;

pub fn check_defaults(model: &Model) -> Result<(), Invalid> {
    let mut check = Check { model, budget: Budget::for_comparison() };
    for one in &model.types[model.first_own..] {
        let Kind::Record { fields, .. } = &one.kind else { continue };
        for field in fields {
            if field.default.as_ref().is_some_and(|default| !check.fits(field.of, default, 0)) {
                let invalid =
                    Invalid::new(format!("the default is no value of {}", describe(model, field.of)));
                return Err(invalid.within(format_args!("{}.{}", one.label(), field.name)));
            }
        }
    }
    Ok(())
}

struct Check<'a> {
    model: &'a Model,
    budget: Budget,
}

impl Check<'_> {
    fn fits(&mut self, id: TypeId, value: &Json, depth: usize) -> bool {
        use Primitive::{Boolean, Bytes, Double, Float, Int, Long, Null};
        if depth > MAX_NESTING || !self.budget.spend(1) {
            return false;
        }
        match (&self.model.get(id).kind, value) {
            (Kind::Primitive(Null), Json::Null)
            | (Kind::Primitive(Boolean), Json::Bool(_))
            | (Kind::Primitive(Float | Double), Json::Number(_))
            | (
                Kind::Primitive(Primitive::String | Bytes) | Kind::Enum { .. } | Kind::Fixed(_),
                Json::String(_),
            ) => true,
            (Kind::Primitive(Int), Json::Number(digits)) => digits.parse::<i32>().is_ok(),
            (Kind::Primitive(Long), Json::Number(digits)) => digits.parse::<i64>().is_ok(),
            (Kind::Primitive(Float | Double), Json::String(text)) => {
                text.len() < 100 && text.parse::<f64>().is_ok()
            }
            (Kind::Union(branches), _) => branches.iter().any(|branch| self.fits(*branch, value, depth + 1)),
            (Kind::Array(of), Json::Array(items)) => items.iter().all(|item| self.fits(*of, item, depth + 1)),
            (Kind::Map(of), Json::Object(entries)) => {
                entries.iter(Order::AsWritten).all(|(_, entry)| self.fits(*of, entry, depth + 1))
            }
            (Kind::Record { fields, .. }, Json::Object(members)) => fields.iter().all(|field| {
                let member = members.get(&field.name).or(field.default.as_ref());
                member.is_some_and(|member| self.fits(field.of, member, depth + 1))
            }),
            _ => false,
        }
    }
}

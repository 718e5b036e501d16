//! The stored text of a schema, and its outline. Attributes have the order of Avro's Java library, in which other
//! registries store them.

use std::collections::BTreeSet;

use super::{Field, Kind, Model, Name, Properties, Type, TypeId, split_name};
use crate::Invalid;
use crate::changes::Outline;
use crate::error::shorten;
use crate::json::quote;
use crate::limits::MAX_NESTING;
use crate::schema::Order;

pub fn print(model: &Model, order: Order) -> String {
    Printer::new(model, order, model.types.len()).any(model.root, "")
}

/// Prints a schema that needs no references.
pub fn print_resolved(model: &Model) -> Result<String, Invalid> {
    Printer::new(model, Order::AsWritten, 0).within_limit()
}

pub(super) fn print_in_order_of_use(model: &Model) -> Result<String, Invalid> {
    Printer::new(model, Order::AsWritten, model.first_own).within_limit()
}

struct Printer<'a> {
    model: &'a Model,
    order: Order,
    /// The named types from this one on are defined where they are first used.
    first_moved: TypeId,
    defined: BTreeSet<&'a str>,
    depth: usize,
    /// Moved definitions can form a chain that is deeper than any of the texts.
    is_too_deep: bool,
}

/// Names of members with their values in JSON.
type Members<'a> = Vec<(&'a str, String)>;

impl<'a> Printer<'a> {
    fn new(model: &'a Model, order: Order, first_moved: TypeId) -> Self {
        Printer { model, order, first_moved, defined: BTreeSet::new(), depth: 0, is_too_deep: false }
    }

    fn within_limit(mut self) -> Result<String, Invalid> {
        let text = self.any(self.model.root, "");
        if self.is_too_deep { Err(Invalid::past_limit("levels of nesting", MAX_NESTING)) } else { Ok(text) }
    }

    fn any(&mut self, id: TypeId, enclosing: &str) -> String {
        let target = self.model.resolve(id);
        let id = match &self.model.types[target].name {
            Some(name) if target >= self.first_moved => {
                if !self.defined.insert(&name.full) {
                    return quote(&relative(&name.full, enclosing));
                }
                target
            }
            _ => id,
        };
        if self.depth > MAX_NESTING {
            self.is_too_deep = true;
            return String::new();
        }

        self.depth += 1;
        let text = self.in_place(id, enclosing);
        self.depth -= 1;
        text
    }

    fn in_place(&mut self, id: TypeId, enclosing: &str) -> String {
        let one = &self.model.types[id];
        let namespace = one.name.as_ref().map_or(enclosing, |name| split_name(&name.full).0);
        let (kind, own) = match &one.kind {
            Kind::Use(target) => return quote(&relative(self.model.get(*target).label(), enclosing)),
            Kind::Union(branches) => return array(branches.iter().map(|id| self.any(*id, enclosing))),
            Kind::Primitive(_) if one.properties.is_empty() => return quote(one.label()),
            Kind::Primitive(_) => (one.label(), Vec::new()),
            Kind::Array(items) => ("array", vec![("items", self.any(*items, enclosing))]),
            Kind::Map(values) => ("map", vec![("values", self.any(*values, enclosing))]),
            Kind::Fixed(size) => ("fixed", vec![("size", size.to_string())]),
            Kind::Enum { symbols, default } => {
                let mut own = vec![("symbols", array(symbols.iter().map(|symbol| quote(symbol))))];
                own.extend(default.as_deref().map(|default| ("default", quote(default))));
                ("enum", own)
            }
            Kind::Record { fields, is_error } => {
                let fields = array(fields.iter().map(|field| self.field(field, namespace)));
                (if *is_error { "error" } else { "record" }, vec![("fields", fields)])
            }
        };
        let mut members = vec![("type", quote(kind))];
        members.extend(one.name.iter().flat_map(|name| name_members(name, enclosing)));
        members.extend(own);
        members.extend(self.properties(&one.properties));
        let aliases = one.name.iter().flat_map(|name| &name.aliases);
        members.extend(self.aliases(aliases.map(|alias| relative(alias, namespace)).collect()));
        object(&members)
    }

    fn field(&mut self, field: &Field, namespace: &str) -> String {
        let mut members = vec![("name", quote(&field.name)), ("type", self.any(field.of, namespace))];
        members.extend(field.doc.as_deref().map(|doc| ("doc", quote(doc))));
        members.extend(field.default.as_ref().map(|default| ("default", default.print(self.order))));
        members.extend(field.order.as_deref().map(|order| ("order", quote(order))));
        members.extend(self.aliases(field.aliases.clone()));
        members.extend(self.properties(&field.properties));
        object(&members)
    }

    fn aliases(&self, mut aliases: Vec<String>) -> Option<(&'static str, String)> {
        if self.order == Order::Sorted {
            aliases.sort();
        }
        (!aliases.is_empty()).then(|| ("aliases", array(aliases.iter().map(|alias| quote(alias)))))
    }

    fn properties<'p>(&self, properties: &'p Properties) -> Members<'p> {
        let mut members: Members<'p> =
            properties.iter().map(|(key, value)| (key.as_str(), value.print(self.order))).collect();
        if self.order == Order::Sorted {
            members.sort();
        }
        members
    }
}

fn name_members(name: &Name, enclosing: &str) -> Members<'static> {
    let (namespace, simple) = split_name(&name.full);
    let mut members = vec![("name", quote(simple))];
    members.extend((namespace != enclosing).then(|| ("namespace", quote(namespace))));
    members.extend(name.doc.as_deref().map(|doc| ("doc", quote(doc))));
    members
}

fn relative(full: &str, enclosing: &str) -> String {
    let is_primitive = |name| super::PRIMITIVES.iter().any(|(primitive, _)| *primitive == name);
    match split_name(full) {
        (namespace, simple) if namespace == enclosing && !is_primitive(simple) => simple.to_owned(),
        ("", simple) if !enclosing.is_empty() => format!(".{simple}"),
        _ => full.to_owned(),
    }
}

pub(super) fn array(items: impl Iterator<Item = String>) -> String {
    format!("[{}]", items.collect::<Vec<_>>().join(","))
}

pub(super) fn object(members: &Members<'_>) -> String {
    let members: Vec<String> = members.iter().map(|(key, value)| format!("{}:{value}", quote(key))).collect();
    format!("{{{}}}", members.join(","))
}

pub fn outline(model: &Model) -> Outline {
    let mut outline = Outline::new();
    if model.get(model.root).name.is_none() {
        outline.insert("schema".to_owned(), describe(model, model.root));
    }
    for one in &model.types {
        let Some(name) = &one.name else { continue };
        let description = match &one.kind {
            Kind::Record { fields, .. } => {
                let path = |field: &Field| format!("{}.{}", name.full, field.name);
                outline.extend(fields.iter().map(|field| (path(field), describe_field(model, field))));
                "record".to_owned()
            }
            Kind::Enum { symbols, default } => {
                outline.extend(
                    symbols.iter().map(|symbol| (format!("{}.{symbol}", name.full), "symbol".into())),
                );
                default.as_ref().map_or("enum".to_owned(), |default| format!("enum = {default}"))
            }
            Kind::Fixed(size) => format!("fixed({size}){}", logical_type(one)),
            _ => continue,
        };
        outline.insert(name.full.clone(), description);
    }
    outline
}

fn describe_field(model: &Model, field: &Field) -> String {
    let default =
        field.default.as_ref().map(|default| format!(" = {}", shorten(&default.print(Order::Sorted))));
    describe(model, field.of) + &default.unwrap_or_default()
}

pub(super) fn describe(model: &Model, id: TypeId) -> String {
    describe_levels(model, id, 3)
}

fn describe_levels(model: &Model, id: TypeId, levels: usize) -> String {
    let describe =
        |model, id| if levels == 0 { "…".to_owned() } else { describe_levels(model, id, levels - 1) };
    let one = model.get(id);
    match &one.kind {
        Kind::Array(inner) | Kind::Map(inner) => format!("{}<{}>", one.label(), describe(model, *inner)),
        Kind::Union(branches) => {
            let shown: Vec<String> = branches.iter().take(20).map(|id| describe(model, *id)).collect();
            format!("[{}{}]", shown.join(", "), if branches.len() > shown.len() { ", …" } else { "" })
        }
        Kind::Primitive(_) => format!("{}{}", one.label(), logical_type(one)),
        _ => one.label().to_owned(),
    }
}

fn logical_type(one: &Type) -> String {
    match (one.decimal(), one.property("logicalType").and_then(|name| name.as_str())) {
        (Some(decimal), _) => format!(" (decimal {},{})", decimal.precision, decimal.scale),
        (None, Some(name)) => format!(" ({})", shorten(name)),
        (None, None) => String::new(),
    }
}

//! From the JSON of a schema to its types.

use std::collections::{BTreeMap, BTreeSet};

use super::idl::Idl;
use super::print::print_in_order_of_use;
use super::{Field, Kind, Model, Name, PRIMITIVES, Properties, Type, TypeId, split_name};
use crate::error::shorten;
use crate::json::{self, Json, Object};
use crate::limits::{MAX_ALL_NAMES_BYTES, MAX_NAME_BYTES};
use crate::schema::{Order, check_sizes};
use crate::{Import, Invalid};

pub fn parse(text: &str, imports: &[Import<'_>]) -> Result<Model, Invalid> {
    let json = if Idl::recognizes(text) {
        Idl::parse(text)?.to_json(None, imports)?
    } else {
        let (model, _) = parse_together([(text, "")], imports)?;
        if !model
            .types
            .iter()
            .enumerate()
            .skip(model.first_own)
            .any(|(id, one)| matches!(one.kind, Kind::Use(to) if to > id))
        {
            return Ok(model);
        }
        // Only Java's library reads a use before the definition, and it too moves the definition there.
        print_in_order_of_use(&model)?
    };
    check_sizes(&json, imports)?;
    parse_together([(json.as_str(), "")], imports).map(|(model, _)| model)
}

/// Parses texts that may use each other's names, each within its namespace. Returns their types; the last is the root.
pub(super) fn parse_together<'a>(
    texts: impl IntoIterator<Item = (&'a str, &'a str)>,
    imports: &[Import<'_>],
) -> Result<(Model, Vec<TypeId>), Invalid> {
    let mut parser = Parser::default();
    for import in imports {
        let parsed = json::parse_schema(import.text).and_then(|json| parser.parse(&json, ""));
        parsed.map_err(|invalid| invalid.within(format_args!("reference {}", shorten(import.name))))?;
        parser.imported.append(&mut parser.defined);
    }
    // Imports come in any order, so their uses are resolved when all are read.
    parser.resolve_pending()?;
    let first_own = parser.types.len();
    let roots =
        texts.into_iter().map(|(text, namespace)| parser.parse(&json::parse_schema(text)?, namespace));
    let roots: Vec<TypeId> = roots.collect::<Result<_, _>>()?;
    let root = *roots.last().ok_or_else(|| Invalid::new("the schema declares no type"))?;
    parser.resolve_pending()?;
    let model = Model { types: parser.types, root, first_own, expanded_bytes: 4 * parser.name_bytes };
    check_unions(&model)?;
    Ok((model, roots))
}

#[derive(Default)]
struct Parser {
    types: Vec<Type>,
    /// The names of the current document. They hide imported ones.
    defined: BTreeMap<String, TypeId>,
    imported: BTreeMap<String, TypeId>,
    /// Uses of names that the document had not defined at that place, each with the names to try.
    pending: Vec<(TypeId, [String; 2])>,
    name_bytes: usize,
}

impl Parser {
    fn parse(&mut self, json: &Json, namespace: &str) -> Result<TypeId, Invalid> {
        match json {
            Json::String(name) => self.by_name(name, namespace, Vec::new()),
            Json::Array(branches) => {
                let branches = branches.iter().map(|branch| self.parse(branch, namespace));
                let kind = Kind::Union(branches.collect::<Result<_, _>>()?);
                Ok(self.add(kind, Vec::new()))
            }
            Json::Object(object) => self.complex(object, namespace),
            other => Err(Invalid::new(format!("expected a type, found {}", other.kind()))),
        }
    }

    fn complex(&mut self, object: &Object, namespace: &str) -> Result<TypeId, Invalid> {
        match text(object, "type")? {
            "array" => {
                let items = self.parse(required(object, "items")?, namespace)?;
                Ok(self.add(Kind::Array(items), properties(object, &["type", "items"])))
            }
            "map" => {
                let values = self.parse(required(object, "values")?, namespace)?;
                Ok(self.add(Kind::Map(values), properties(object, &["type", "values"])))
            }
            kind @ ("record" | "error" | "enum" | "fixed") => self.named(kind, object, namespace),
            name => self.by_name(name, namespace, properties(object, &["type"])),
        }
    }

    fn by_name(&mut self, name: &str, namespace: &str, properties: Properties) -> Result<TypeId, Invalid> {
        if let Some((_, primitive)) = PRIMITIVES.iter().find(|(known, _)| *known == name) {
            return Ok(self.add(Kind::Primitive(*primitive), properties));
        }
        let candidates = [qualify(name, namespace, &mut self.name_bytes)?, name.to_owned()];
        let target = candidates.iter().find_map(|name| self.defined.get(name)).copied();
        let id = self.add(Kind::Use(target.unwrap_or_default()), Vec::new());
        self.pending.extend(target.is_none().then_some((id, candidates)));
        Ok(id)
    }

    fn named(&mut self, kind: &str, object: &Object, namespace: &str) -> Result<TypeId, Invalid> {
        let name = name_of(object, namespace, &mut self.name_bytes)?;
        let full = name.full.clone();
        let id = self.add(Kind::Fixed(0), Vec::new());
        if self.defined.insert(full.clone(), id).is_some() {
            return Err(Invalid::new(format!("{full} is defined twice; use its name the second time")));
        }
        let (kind, own): (_, &[&str]) = match kind {
            "enum" => (enumeration(object), &["symbols", "default"]),
            "fixed" => (fixed(object), &["size"]),
            _ => (self.record(object, split_name(&full).0, kind == "error"), &["fields"]),
        };
        let kind = kind.map_err(|invalid| invalid.within(&full))?;
        let known = [&["type", "name", "namespace", "doc", "aliases"], own].concat();
        self.types[id] = Type { kind, name: Some(name), properties: properties(object, &known) };
        Ok(id)
    }

    fn record(&mut self, object: &Object, namespace: &str, is_error: bool) -> Result<Kind, Invalid> {
        let not_a_list = || Invalid::new("\"fields\" must be an array of objects");
        let mut fields = Vec::new();
        for field in required(object, "fields")?.as_array().ok_or_else(not_a_list)? {
            let field = field.as_object().ok_or_else(not_a_list)?;
            let name = identifier(text(field, "name")?)?;
            let parsed = self.field(name, field, namespace);
            fields.push(parsed.map_err(|invalid| invalid.within(format_args!("field {name}")))?);
        }
        check_distinct("field", fields.iter().map(|field| field.name.as_str()))?;
        Ok(Kind::Record { fields, is_error })
    }

    fn field(&mut self, name: &str, object: &Object, namespace: &str) -> Result<Field, Invalid> {
        let order = optional_text(object, "order")?.map(|order| order.to_ascii_lowercase());
        if !matches!(order.as_deref(), None | Some("ascending" | "descending" | "ignore")) {
            return Err(Invalid::new("\"order\" must be ascending, descending or ignore"));
        }
        Ok(Field {
            name: name.to_owned(),
            of: self.parse(required(object, "type")?, namespace)?,
            doc: optional_text(object, "doc")?,
            default: object.get("default").cloned(),
            order: order.filter(|order| order != "ascending"),
            aliases: texts(object, "aliases")?,
            properties: properties(object, &["name", "type", "doc", "default", "order", "aliases"]),
        })
    }

    fn add(&mut self, kind: Kind, properties: Properties) -> TypeId {
        self.types.push(Type { kind, name: None, properties });
        self.types.len() - 1
    }

    fn resolve_pending(&mut self) -> Result<(), Invalid> {
        for (id, candidates) in std::mem::take(&mut self.pending) {
            let imported = candidates.iter().find_map(|name| self.imported.get(name));
            let target = imported
                .or_else(|| candidates.iter().find_map(|name| self.defined.get(name)))
                .ok_or_else(|| {
                    let name = shorten(&candidates[0]);
                    Invalid::new(format!("the type {name} is unknown; define it, or add a reference"))
                })?;
            self.types[id].kind = Kind::Use(*target);
        }
        Ok(())
    }
}

fn enumeration(object: &Object) -> Result<Kind, Invalid> {
    required(object, "symbols")?;
    let symbols = texts(object, "symbols")?;
    symbols.iter().try_for_each(|symbol| identifier(symbol).map(drop))?;
    check_distinct("symbol", symbols.iter().map(String::as_str))?;
    match optional_text(object, "default")? {
        Some(default) if !symbols.contains(&default) => {
            Err(Invalid::new("the default is none of the symbols"))
        }
        default => Ok(Kind::Enum { symbols, default }),
    }
}

fn fixed(object: &Object) -> Result<Kind, Invalid> {
    let size = required(object, "size")?.as_integer::<i32>().and_then(|size| size.try_into().ok());
    size.map(Kind::Fixed).ok_or_else(|| Invalid::new("\"size\" must be a number of bytes"))
}

fn name_of(object: &Object, enclosing: &str, total: &mut usize) -> Result<Name, Invalid> {
    let namespace = optional_text(object, "namespace")?;
    let full = qualify(text(object, "name")?, namespace.as_deref().unwrap_or(enclosing), total)?;
    // Any namespace is accepted: connectors derive them from topic names, which can have hyphens.
    let (namespace, simple) = split_name(&full);
    identifier(simple)?;
    if namespace.starts_with('.') || namespace.contains(char::is_control) {
        return Err(Invalid::new(format!("\"{}\" is not a namespace", shorten(namespace))));
    }
    if PRIMITIVES.iter().any(|(primitive, _)| *primitive == full) {
        return Err(Invalid::new(format!("{full} is the name of a primitive type")));
    }
    let aliases = texts(object, "aliases")?.into_iter().map(|alias| qualify(&alias, namespace, total));
    Ok(Name { aliases: aliases.collect::<Result<_, _>>()?, doc: optional_text(object, "doc")?, full })
}

/// Adds the length of the full name to `total`.
fn qualify(name: &str, namespace: &str, total: &mut usize) -> Result<String, Invalid> {
    let full = match name.rsplit_once('.') {
        Some(("", simple)) => simple.to_owned(),
        None if !namespace.is_empty() => format!("{namespace}.{name}"),
        _ => name.to_owned(),
    };
    *total += full.len();
    if *total > MAX_ALL_NAMES_BYTES {
        Err(Invalid::past_limit("bytes in all full names", MAX_ALL_NAMES_BYTES))
    } else if full.len() > MAX_NAME_BYTES {
        Err(Invalid::past_limit("bytes in a name", MAX_NAME_BYTES))
    } else {
        Ok(full)
    }
}

fn identifier(name: &str) -> Result<&str, Invalid> {
    if name.len() > MAX_NAME_BYTES {
        return Err(Invalid::past_limit("bytes in a name", MAX_NAME_BYTES));
    }
    let begins_well = name.starts_with(|c: char| c.is_alphabetic() || c == '_');
    if begins_well && name.chars().all(|c| c.is_alphanumeric() || c == '_') {
        return Ok(name);
    }
    let rule = "a name has letters, digits and _, and does not begin with a digit";
    Err(Invalid::new(format!("\"{}\" is not a name: {rule}", shorten(name))))
}

fn check_unions(model: &Model) -> Result<(), Invalid> {
    for one in &model.types {
        let Kind::Union(branches) = &one.kind else { continue };
        if branches.iter().any(|id| matches!(model.get(*id).kind, Kind::Union(_))) {
            return Err(Invalid::new("a union cannot be a branch of a union"));
        }
        check_distinct("union branch", branches.iter().map(|id| model.get(*id).label()))?;
    }
    Ok(())
}

fn check_distinct<'a>(what: &str, mut names: impl Iterator<Item = &'a str>) -> Result<(), Invalid> {
    let mut seen = BTreeSet::new();
    match names.find(|name| !seen.insert(*name)) {
        Some(name) => Err(Invalid::new(format!("the {what} {name} occurs twice"))),
        None => Ok(()),
    }
}

fn required<'a>(object: &'a Object, key: &str) -> Result<&'a Json, Invalid> {
    object.get(key).ok_or_else(|| Invalid::new(format!("\"{key}\" is missing")))
}

fn text<'a>(object: &'a Object, key: &str) -> Result<&'a str, Invalid> {
    required(object, key)?.as_str().ok_or_else(|| Invalid::new(format!("\"{key}\" must be a string")))
}

fn optional_text(object: &Object, key: &str) -> Result<Option<String>, Invalid> {
    match object.get(key) {
        None | Some(Json::Null) => Ok(None),
        Some(_) => text(object, key).map(|text| Some(text.to_owned())),
    }
}

fn texts(object: &Object, key: &str) -> Result<Vec<String>, Invalid> {
    let Some(list) = object.get(key) else { return Ok(Vec::new()) };
    let texts =
        list.as_array().and_then(|items| items.iter().map(|item| item.as_str().map(String::from)).collect());
    texts.ok_or_else(|| Invalid::new(format!("\"{key}\" must be an array of strings")))
}

fn properties(object: &Object, known: &[&str]) -> Properties {
    let others = object.iter(Order::AsWritten).filter(|(key, _)| !known.contains(key));
    others.map(|(key, value)| (key.to_owned(), value.clone())).collect()
}

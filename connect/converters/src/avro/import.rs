//! From the types of an Avro schema to its nodes.

use super::{ANY_PRECISION, ENTRY, ENUM, NAMESPACE, Node, UNION, Wire};
use crate::{DEPTH_MAX, TYPES_MAX, annotate, bad, json::read, options::Options};
use klamm_connect_core::{
    DataError, Field, Kind, Logical, Schema, Value, java,
    logical::{Meaning, Unit},
};
use klamm_registry_formats::avro::{self, Model, Primitive, Type, TypeId};
use klamm_registry_formats::json::Json;
use std::{collections::BTreeMap, sync::Arc};

pub fn import(model: &Model, options: Options) -> Result<Node, DataError> {
    Importer { model, options, nodes: BTreeMap::new() }.node(model.root, 0)
}

struct Importer<'a> {
    model: &'a Model,
    options: Options,
    /// A type has no node until all of its parts have one.
    nodes: BTreeMap<TypeId, Option<Node>>,
}

fn node(wire: Wire, schema: Schema) -> Result<Node, DataError> {
    let children: Vec<&Node> = match &wire {
        Wire::Array(item) | Wire::Map(item) | Wire::Entries(item) => vec![item],
        Wire::Record(nodes) | Wire::Union(nodes, _) => nodes.iter().collect(),
        _ => Vec::new(),
    };
    let size = 1 + children.iter().map(|child| child.size).sum::<usize>();
    let height = 1 + children.iter().map(|child| child.height).max().unwrap_or(0);
    if size > TYPES_MAX || height > DEPTH_MAX {
        return bad(format!("the schema has more than {TYPES_MAX} types or {DEPTH_MAX} levels"));
    }
    Ok(Node { wire: Arc::new(wire), schema: schema.shared(), default: None, size, height })
}

impl Importer<'_> {
    fn node(&mut self, id: TypeId, depth: usize) -> Result<Node, DataError> {
        let id = self.model.resolve(id);
        let one = self.model.get(id);
        match self.nodes.get(&id) {
            Some(Some(known)) => return Ok(known.clone()),
            Some(None) => {
                return bad(format!(
                    "the type {} contains itself, which only Java's worker supports",
                    one.label()
                ));
            }
            None if depth >= DEPTH_MAX => return bad(format!("the schema has more than {DEPTH_MAX} levels")),
            None => self.nodes.insert(id, None),
        };

        let (wire, schema) = self.plain(one, depth + 1)?;
        let mut schema = annotated(schema, one);
        if let Some(json) = one.property("connect.default") {
            schema.default = default(&schema, json);
        }

        let node = node(wire, schema)?;
        self.nodes.insert(id, Some(node.clone()));
        Ok(node)
    }

    fn plain(&mut self, one: &Type, depth: usize) -> Result<(Wire, Schema), DataError> {
        Ok(match &one.kind {
            avro::Kind::Primitive(Primitive::Null) => (Wire::Null, Schema::of(Kind::String).optional(true)),
            avro::Kind::Primitive(Primitive::Boolean) => (Wire::Boolean, Schema::of(Kind::Boolean)),
            avro::Kind::Primitive(Primitive::Int) => (Wire::Int, Schema::of(Kind::Int32)),
            avro::Kind::Primitive(Primitive::Long) => (Wire::Long, Schema::of(Kind::Int64)),
            avro::Kind::Primitive(Primitive::Float) => (Wire::Float, Schema::of(Kind::Float32)),
            avro::Kind::Primitive(Primitive::Double) => (Wire::Double, Schema::of(Kind::Float64)),
            avro::Kind::Primitive(Primitive::String) => (Wire::String, Schema::of(Kind::String)),
            avro::Kind::Primitive(Primitive::Bytes) => (Wire::Bytes, Schema::of(Kind::Bytes)),
            avro::Kind::Fixed(size) => (Wire::Fixed(*size), Schema::of(Kind::Bytes).named(one.label())),
            avro::Kind::Enum { symbols, .. } => {
                let mut schema = Schema::of(Kind::String).named(one.label());
                schema.parameters.insert(ENUM.to_owned(), one.label().to_owned());
                schema.parameters.extend(symbols.iter().map(|one| (format!("{ENUM}.{one}"), one.clone())));
                (Wire::Enum(symbols.clone()), schema)
            }
            avro::Kind::Array(items) => array(self.node(*items, depth)?),
            avro::Kind::Map(values) => {
                let values = self.node(*values, depth)?;
                (
                    Wire::Map(values.clone()),
                    Schema::of(Kind::Map(Schema::of(Kind::String).shared(), values.schema)),
                )
            }
            avro::Kind::Union(branches) => self.union(branches, depth)?,
            avro::Kind::Record { fields, .. } => self.record(one.label(), fields, depth)?,
            avro::Kind::Use(target) => self.plain(self.model.get(*target), depth)?,
        })
    }

    fn union(&mut self, branches: &[TypeId], depth: usize) -> Result<(Wire, Schema), DataError> {
        let nodes = branches.iter().map(|id| self.node(*id, depth)).collect::<Result<Vec<_>, _>>()?;
        let members = nodes.iter().zip(branches).filter(|(node, _)| !node.is_null()).map(|(node, id)| {
            let full = self.model.get(*id).label();
            let name = full.rsplit('.').next().filter(|_| !self.options.is_enhanced_avro).unwrap_or(full);
            Field { name: name.to_owned(), schema: Schema::clone(&node.schema).optional(true).shared() }
        });
        let members: Vec<_> = members.collect();

        let is_optional = members.len() < nodes.len();
        let is_struct = members.len() != 1;
        let schema = if is_struct {
            Schema::of(Kind::Struct(members)).named(UNION)
        } else {
            Schema::clone(&members[0].schema)
        };
        Ok((Wire::Union(nodes, is_struct), schema.optional(is_optional)))
    }

    fn record(&mut self, name: &str, own: &[avro::Field], depth: usize) -> Result<(Wire, Schema), DataError> {
        let mut nodes = Vec::new();
        let mut fields = Vec::new();
        for field in own {
            let mut node = self.node(field.of, depth)?;
            node.default = field.default.as_ref().and_then(|json| default(&node.schema, json));
            if node.default.is_some() && !node.schema.optional {
                node.schema =
                    Schema { default: node.default.clone(), ..Schema::clone(&node.schema) }.shared();
            }
            if !field.aliases.is_empty() {
                node.schema =
                    Schema { aliases: field.aliases.clone(), ..Schema::clone(&node.schema) }.shared();
            }
            fields.push(Field { name: field.name.clone(), schema: node.schema.clone() });
            nodes.push(node);
        }

        let name =
            Some(name.to_owned()).filter(|name| !name.starts_with(&format!("{NAMESPACE}.ConnectDefault")));
        Ok((Wire::Record(nodes), Schema { name, ..Schema::of(Kind::Struct(fields)) }))
    }
}

fn array(item: Node) -> (Wire, Schema) {
    let is_entry = item.schema.name.as_ref().is_some_and(|name| name.starts_with(ENTRY));
    match (&*item.wire, item.schema.fields()) {
        (Wire::Record(_), [key, value]) if is_entry => {
            (Wire::Entries(item.clone()), Schema::of(Kind::Map(key.schema.clone(), value.schema.clone())))
        }
        _ => (Wire::Array(item.clone()), Schema::of(Kind::Array(item.schema.clone()))),
    }
}

/// Adds the logical type, and the properties that `export` writes.
fn annotated(plain: Schema, one: &Type) -> Schema {
    let mut schema = match (one.text("logicalType").or(one.text("connect.type")), &plain.kind) {
        (Some("decimal"), Kind::Bytes) => {
            let mut schema = Schema::of_logical(Logical::Decimal {
                scale: one.property("scale").and_then(Json::as_integer).unwrap_or(0),
            });
            let precision = one
                .property("precision")
                .and_then(Json::as_integer::<i32>)
                .filter(|precision| ![64, ANY_PRECISION].contains(precision));
            schema
                .parameters
                .extend(precision.map(|digits| (Schema::PRECISION.to_owned(), digits.to_string())));
            schema
        }
        (Some("date"), Kind::Int32) => Schema::of_logical(Logical::Date),
        (Some("time-millis"), Kind::Int32) => Schema::of_logical(Logical::Time),
        (Some("timestamp-millis"), Kind::Int64) => Schema::of_logical(Logical::Timestamp),
        (Some("int8"), Kind::Int32) => Schema::of(Kind::Int8),
        (Some("int16"), Kind::Int32) => Schema::of(Kind::Int16),
        (Some(name), Kind::Int64) => Schema { hint: hint(name), ..plain },
        _ => plain,
    };
    let entry = one.text("connect.internal.type").filter(|word| *word == "MapEntry").map(|_| ENTRY);
    schema.name = entry.or(one.text("connect.name")).map(str::to_owned).or(schema.name);
    annotate(schema, |name| one.property(name))
}

fn hint(logical_type: &str) -> Option<Meaning> {
    Some(match logical_type {
        "time-micros" => Meaning::Time(Unit::Micros),
        "timestamp-micros" => Meaning::Instant(Unit::Micros),
        "timestamp-nanos" => Meaning::Instant(Unit::Nanos),
        "local-timestamp-millis" => Meaning::LocalTimestamp(Unit::Millis),
        "local-timestamp-micros" => Meaning::LocalTimestamp(Unit::Micros),
        "local-timestamp-nanos" => Meaning::LocalTimestamp(Unit::Nanos),
        _ => return None,
    })
}

fn default(schema: &Schema, json: &Json) -> Option<Value> {
    match (&schema.kind, json) {
        (Kind::Bytes, _) => {
            let bytes: Vec<u8> =
                json.as_str()?.chars().map(|letter| u8::try_from(letter).ok()).collect::<Option<_>>()?;
            match schema.logical() {
                Some(Logical::Decimal { scale }) => java::decimal_from_bytes(&bytes, scale).ok(),
                _ => Some(Value::Bytes(bytes.into())),
            }
        }
        (Kind::Array(of), Json::Array(items)) => {
            items.iter().map(|item| default(of, item)).collect::<Option<_>>().map(Value::Array)
        }
        (Kind::Map(..), Json::Object(_)) if json.members().is_empty() => Some(Value::Map(Vec::new())),
        (kind, _) => read::scalar(kind, schema.logical(), json),
    }
}

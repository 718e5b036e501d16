//! From the text of a schema of Avro to its nodes. The registry has checked that it is valid.

use super::{ENTRY, NAMESPACE, Node, UNION, Wire};
use crate::{
    DEPTH_MAX, TYPES_MAX, bad,
    json::{
        read,
        tree::{self, Json},
    },
};
use klamm_connect_core::{DataError, Field, Kind, Logical, Schema, Value, java};
use std::{collections::BTreeMap, sync::Arc};

/// `imports` has the texts of the references.
pub fn import(text: &str, imports: &BTreeMap<String, String>) -> Result<Node, DataError> {
    let imports = imports.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
    Importer { imports, named: BTreeMap::new(), depth: 0 }.node(&tree::parse(text.as_bytes())?, "")
}

struct Importer<'a> {
    /// Those that are not read yet.
    imports: BTreeMap<&'a str, &'a str>,
    /// A record has no node until its last field is read.
    named: BTreeMap<String, Option<Node>>,
    depth: usize,
}

fn node(wire: Wire, schema: Schema) -> Result<Node, DataError> {
    let children: Vec<&Node> = match &wire {
        Wire::Array(item) => vec![item],
        Wire::Map(key, value) => vec![key, value],
        Wire::Record(nodes) | Wire::Union(nodes, _) => nodes.iter().collect(),
        _ => Vec::new(),
    };
    let size = 1 + children.iter().map(|child| child.size).sum::<usize>();
    let height = 1 + children.iter().map(|child| child.height).max().unwrap_or(0);
    if size > TYPES_MAX || height > DEPTH_MAX {
        return bad(format!("the schema has more than {TYPES_MAX} types or {DEPTH_MAX} levels"));
    }
    Ok(Node { wire: Arc::new(wire), schema: schema.shared(), size, height })
}

fn primitive(word: &str) -> Option<(Wire, Schema)> {
    let (wire, kind) = match word {
        "null" => return Some((Wire::Null, Schema::of(Kind::String).optional(true))),
        "boolean" => (Wire::Boolean, Kind::Boolean),
        "int" => (Wire::Int, Kind::Int32),
        "long" => (Wire::Long, Kind::Int64),
        "float" => (Wire::Float, Kind::Float32),
        "double" => (Wire::Double, Kind::Float64),
        "string" => (Wire::String, Kind::String),
        "bytes" => (Wire::Bytes, Kind::Bytes),
        _ => return None,
    };
    Some((wire, Schema::of(kind)))
}

fn full_name(name: &str, namespace: &str) -> String {
    if name.contains('.') || namespace.is_empty() { name.to_owned() } else { format!("{namespace}.{name}") }
}

impl Importer<'_> {
    fn node(&mut self, json: &Json, namespace: &str) -> Result<Node, DataError> {
        self.depth += 1;
        let result = match json {
            _ if self.depth > DEPTH_MAX => bad(format!("the schema has more than {DEPTH_MAX} levels")),
            Json::String(word) => self.by_name(word, namespace),
            Json::Array(branches) => self.union(branches, namespace),
            _ => self.definition(json, namespace),
        };
        self.depth -= 1;
        result
    }

    fn by_name(&mut self, word: &str, namespace: &str) -> Result<Node, DataError> {
        if let Some((wire, schema)) = primitive(word) {
            return node(wire, schema);
        }
        let full = full_name(word, namespace);
        loop {
            match self.named.get(&full).or_else(|| self.named.get(word)) {
                Some(Some(known)) => return Ok(known.clone()),
                Some(None) => {
                    return bad(format!(
                        "the type {full} contains itself, which only Java's worker supports"
                    ));
                }
                None => {}
            }
            let text =
                self.imports.remove(&*full).or_else(|| self.imports.pop_first().map(|import| import.1));
            let Some(text) = text else { return bad(format!("the schema does not define {full}")) };
            self.node(&tree::parse(text.as_bytes())?, "")?;
        }
    }

    fn union(&mut self, branches: &[Json], namespace: &str) -> Result<Node, DataError> {
        let nodes = branches.iter().map(|json| self.node(json, namespace)).collect::<Result<Vec<_>, _>>()?;
        let member = |(node, json): (&Node, &Json)| {
            let name = json.as_str().or(json.text("name")).or(json.text("type")).unwrap_or_default();
            let schema = Schema::clone(&node.schema).optional(true).shared();
            Field { name: name.rsplit('.').next().unwrap_or(name).to_owned(), schema }
        };
        let members: Vec<_> =
            nodes.iter().zip(branches).filter(|(node, _)| !node.is_null()).map(member).collect();
        let (is_optional, is_struct) = (members.len() < nodes.len(), members.len() != 1);
        let schema = if is_struct {
            Schema::of(Kind::Struct(members)).named(UNION)
        } else {
            Schema::clone(&members[0].schema)
        };
        node(Wire::Union(nodes, is_struct), schema.optional(is_optional))
    }

    fn definition(&mut self, json: &Json, outer: &str) -> Result<Node, DataError> {
        let part =
            |name: &str| json.get(name).map_or_else(|| bad(format!("a type of the schema lacks {name}")), Ok);
        let full = full_name(json.text("name").unwrap_or_default(), json.text("namespace").unwrap_or(outer));
        let word = json.text("type").unwrap_or_default();
        let (wire, schema) = match word {
            "record" | "error" => self.record(json, &full)?,
            "enum" => {
                let symbols: Vec<_> =
                    part("symbols")?.items().iter().filter_map(Json::as_str).map(str::to_owned).collect();
                let mut schema = Schema::of(Kind::String).named(&full);
                schema.parameters.insert(format!("{NAMESPACE}.Enum"), full.clone());
                schema
                    .parameters
                    .extend(symbols.iter().map(|one| (format!("{NAMESPACE}.Enum.{one}"), one.clone())));
                (Wire::Enum(symbols), schema)
            }
            "fixed" => {
                (Wire::Fixed(json.number("size").unwrap_or(0) as usize), Schema::of(Kind::Bytes).named(&full))
            }
            "array" => array(self.node(part("items")?, outer)?),
            "map" => map(self.by_name("string", "")?, self.node(part("values")?, outer)?),
            _ => match primitive(word) {
                Some(primitive) => primitive,
                None => return self.node(part("type")?, outer),
            },
        };
        let result = node(wire, annotated(schema, json))?;
        if ["record", "error", "enum", "fixed"].contains(&word) {
            self.named.insert(full, Some(result.clone()));
        }
        Ok(result)
    }

    fn record(&mut self, json: &Json, full: &str) -> Result<(Wire, Schema), DataError> {
        self.named.insert(full.to_owned(), None);
        let (mut nodes, mut fields) = (Vec::new(), Vec::new());
        for field in json.get("fields").into_iter().flat_map(Json::items) {
            let mut node = self.node(
                field.get("type").unwrap_or(&Json::Null),
                full.rsplit_once('.').map_or("", |parts| parts.0),
            )?;
            if let Some(default) = field.get("default").and_then(|json| default(&node.schema, json)) {
                node.schema = Schema { default: Some(default), ..Schema::clone(&node.schema) }.shared();
            }
            fields.push(Field {
                name: field.text("name").unwrap_or_default().to_owned(),
                schema: node.schema.clone(),
            });
            nodes.push(node);
        }
        let name =
            Some(full.to_owned()).filter(|name| !name.starts_with(&format!("{NAMESPACE}.ConnectDefault")));
        Ok((Wire::Record(nodes), Schema { name, ..Schema::of(Kind::Struct(fields)) }))
    }
}

fn array(item: Node) -> (Wire, Schema) {
    let is_entry = item.schema.name.as_ref().is_some_and(|name| name.starts_with(ENTRY));
    match &*item.wire {
        Wire::Record(pair) if is_entry && pair.len() == 2 => map(pair[0].clone(), pair[1].clone()),
        _ => (Wire::Array(item.clone()), Schema::of(Kind::Array(item.schema))),
    }
}

fn map(key: Node, value: Node) -> (Wire, Schema) {
    let schema = Schema::of(Kind::Map(key.schema.clone(), value.schema.clone()));
    (Wire::Map(key, value), schema)
}

/// Adds the logical type, and the properties that `export` writes.
fn annotated(plain: Schema, json: &Json) -> Schema {
    let mut schema = match (json.text("logicalType").or(json.text("connect.type")), &plain.kind) {
        (Some("decimal"), Kind::Bytes) => {
            let mut schema =
                Schema::of_logical(Logical::Decimal { scale: json.number("scale").unwrap_or(0) });
            let precision = json.number("precision").filter(|precision| *precision != 64);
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
        _ => plain,
    };
    let entry = json.text("connect.internal.type").filter(|word| *word == "MapEntry").map(|_| ENTRY);
    schema.name = entry.or(json.text("connect.name")).map(str::to_owned).or(schema.name);
    crate::json_schema::annotate(schema, json)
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
        (Kind::Array(_), Json::Array(items)) if items.is_empty() => Some(Value::Array(Vec::new())),
        (Kind::Map(..), Json::Object(members, _)) if members.is_empty() => Some(Value::Map(Vec::new())),
        (kind, _) => read::scalar(kind, schema.logical(), json),
    }
}

//! From a schema of Connect to the text of one of Avro.

use super::{NAMESPACE, UNION};
use crate::{identifier, json};
use klamm_connect_core::{DataError, Field, Kind, Logical, Schema, Value, java};
use serde_json::json;

/// With `has_metadata`, properties such as `connect.name` keep what Avro has no place for.
pub fn export(schema: &Schema, has_metadata: bool) -> Result<String, DataError> {
    Exporter { has_metadata, named: Vec::new() }.nullable(schema)
}

struct Exporter {
    has_metadata: bool,
    /// The records so far: the wanted name, the type, and the name that it got.
    named: Vec<(String, Kind, String)>,
}

type Members = Vec<(&'static str, String)>;

fn quoted(text: &str) -> String {
    json!(text).to_string()
}

fn object(members: &Members) -> String {
    let members: Vec<_> = members.iter().map(|(name, text)| format!("\"{name}\":{text}")).collect();
    format!("{{{}}}", members.join(","))
}

impl Exporter {
    /// A default must have the type of the first branch.
    fn nullable(&mut self, schema: &Schema) -> Result<String, DataError> {
        let mut branches = match &schema.kind {
            Kind::Struct(fields) if schema.name.as_deref() == Some(UNION) => {
                fields.iter().map(|field| self.required(&field.schema)).collect::<Result<_, _>>()?
            }
            _ if schema.optional => vec![self.required(schema)?],
            _ => return self.required(schema),
        };
        if schema.optional {
            branches.insert(usize::from(default(schema)?.is_some()), quoted("null"));
        }
        Ok(format!("[{}]", branches.join(",")))
    }

    fn required(&mut self, schema: &Schema) -> Result<String, DataError> {
        let of = |word: &str| vec![("type", quoted(word))];
        let mut members = match &schema.kind {
            Kind::Boolean => of("boolean"),
            Kind::Int8 | Kind::Int16 | Kind::Int32 => of("int"),
            Kind::Int64 => of("long"),
            Kind::Float32 => of("float"),
            Kind::Float64 => of("double"),
            Kind::String => of("string"),
            Kind::Bytes => of("bytes"),
            Kind::Array(item) => [of("array"), vec![("items", self.nullable(item)?)]].concat(),
            Kind::Map(key, value) if key.kind == Kind::String && !key.optional => {
                [of("map"), vec![("values", self.nullable(value)?)]].concat()
            }
            Kind::Map(key, value) => {
                let fields = [("key", key), ("value", value)]
                    .map(|(name, schema)| Field { name: name.to_owned(), schema: schema.clone() });
                let entry = self.record(super::ENTRY, &Kind::Struct(fields.into()))?;
                let entry = entry.map_or_else(
                    |name| name,
                    |entry| object(&[entry, vec![("connect.internal.type", quoted("MapEntry"))]].concat()),
                );
                [of("array"), vec![("items", entry)]].concat()
            }
            Kind::Struct(_) => match self.record(
                schema.name.as_deref().unwrap_or(&format!("{NAMESPACE}.ConnectDefault")),
                &schema.kind,
            )? {
                Ok(members) => members,
                Err(name) => return Ok(name),
            },
        };
        members.extend(self.properties(schema)?);
        Ok(if members.len() == 1 { members.remove(0).1 } else { object(&members) })
    }

    /// The inner error is the name of an equal record that is already defined.
    fn record(&mut self, wanted: &str, kind: &Kind) -> Result<Result<Members, String>, DataError> {
        let wanted = wanted.split('.').map(identifier).collect::<Vec<_>>().join(".");
        let namesakes = || self.named.iter().filter(|known| known.0 == wanted);
        // Inside a namespace, no reference can name a type that has none.
        if let Some(known) = namesakes().find(|known| known.1 == *kind && wanted.contains('.')) {
            return Ok(Err(quoted(&known.2)));
        }
        let full = match namesakes().count() {
            0 => wanted.clone(),
            count => format!("{wanted}{}", count + 1),
        };
        self.named.push((wanted, kind.clone(), full.clone()));
        let (namespace, name) = full.rsplit_once('.').unwrap_or(("", &full));
        let mut members = vec![("type", quoted("record")), ("name", quoted(name))];
        members.extend(
            (!namespace.is_empty() || self.named.len() > 1).then(|| ("namespace", quoted(namespace))),
        );
        let fields = if let Kind::Struct(fields) = kind { &fields[..] } else { &[] };
        let fields = fields.iter().map(|field| self.field(field)).collect::<Result<Vec<_>, _>>()?;
        members.push(("fields", format!("[{}]", fields.join(","))));
        Ok(Ok(members))
    }

    fn field(&mut self, Field { name, schema }: &Field) -> Result<String, DataError> {
        let mut members = vec![("name", quoted(&identifier(name))), ("type", self.nullable(schema)?)];
        let default = default(schema)?.or(schema.optional.then(|| "null".to_owned()));
        members.extend(default.map(|text| ("default", text)));
        Ok(object(&members))
    }

    fn properties(&self, schema: &Schema) -> Result<Members, DataError> {
        let mut members = Members::new();
        if let Some(Logical::Decimal { scale }) = schema.logical() {
            let precision = schema.parameters.get(Schema::PRECISION).and_then(|text| text.parse().ok());
            members
                .extend([("scale", scale.to_string()), ("precision", precision.unwrap_or(64).to_string())]);
        }
        if self.has_metadata {
            members.extend(schema.doc.as_deref().map(|doc| ("connect.doc", quoted(doc))));
            members.extend(schema.version.map(|version| ("connect.version", version.to_string())));
            let parameters: Vec<_> =
                schema.parameters.iter().map(|(name, text)| [quoted(name), quoted(text)].join(":")).collect();
            members.extend(
                (!parameters.is_empty())
                    .then(|| ("connect.parameters", format!("{{{}}}", parameters.join(",")))),
            );
            members.extend(default(schema)?.map(|text| ("connect.default", text)));
            members.extend(schema.name.as_deref().map(|name| ("connect.name", quoted(name))));
            members.extend((schema.kind == Kind::Int8).then(|| ("connect.type", quoted("int8"))));
            members.extend((schema.kind == Kind::Int16).then(|| ("connect.type", quoted("int16"))));
        }
        let logical = schema.logical().map(|logical| match logical {
            Logical::Decimal { .. } => "decimal",
            Logical::Date => "date",
            Logical::Time => "time-millis",
            Logical::Timestamp => "timestamp-millis",
        });
        members.extend(logical.map(|word| ("logicalType", quoted(word))));
        Ok(members)
    }
}

/// Avro has one character for each byte. Of arrays, maps and structs, only an empty default is kept.
fn default(schema: &Schema) -> Result<Option<String>, DataError> {
    let letters = |bytes: &[u8]| quoted(&bytes.iter().copied().map(char::from).collect::<String>());
    Ok(match (&schema.default, schema.logical()) {
        (None | Some(Value::Struct(_)), _) => None,
        (Some(Value::Array(items)), _) if !items.is_empty() => None,
        (Some(Value::Map(entries)), _) if !entries.is_empty() => None,
        (Some(Value::Bytes(bytes)), _) => Some(letters(bytes)),
        (Some(Value::Decimal(number)), Some(Logical::Decimal { scale })) => {
            Some(letters(&java::decimal_bytes(number, scale)?))
        }
        (Some(value), _) => {
            let mut text = Vec::new();
            json::write::value(Some(schema), value, json::Style::default(), &mut text)?;
            String::from_utf8(text).ok()
        }
    })
}

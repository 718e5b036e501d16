//! From a schema of Connect to the text of one of Avro.

use super::{ANY_PRECISION, ENTRY, ENUM, NAMESPACE, UNION};
use crate::json::{
    Dialect, Style,
    write::{object, text},
};
use crate::{names, options::Options};
use klamm_connect_core::{DataError, Field, Kind, Logical, Schema, Value, java};
use klamm_registry_formats::json::quote;
use std::borrow::Cow;

pub fn export(schema: &Schema, options: Options) -> Result<String, DataError> {
    Exporter { options, namespace: String::new(), named: Vec::new() }.nullable(schema)
}

struct Exporter {
    options: Options,
    /// That of the record around the present type.
    namespace: String,
    /// The named types so far: the wanted name, the type, and the name that it got.
    named: Vec<(String, Kind, String)>,
}

type Members<'a> = Vec<(&'a str, String)>;

enum Named {
    New(Members<'static>),
    /// An equal type is defined already, with this name.
    Known(String),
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
            branches.insert(usize::from(self.default(schema)?.is_some()), quote("null"));
        }
        Ok(format!("[{}]", branches.join(",")))
    }

    fn required(&mut self, schema: &Schema) -> Result<String, DataError> {
        let schema = &*self.with_valid_scale(schema);
        let of = |word: &str| vec![("type", quote(word))];
        let mut members = match &schema.kind {
            Kind::Boolean => of("boolean"),
            Kind::Int8 | Kind::Int16 | Kind::Int32 => of("int"),
            Kind::Int64 => of("long"),
            Kind::Float32 => of("float"),
            Kind::Float64 => of("double"),
            Kind::String if self.options.is_enhanced_avro && schema.parameters.contains_key(ENUM) => {
                let symbols =
                    schema.parameters.keys().filter_map(|name| name.strip_prefix(ENUM)?.strip_prefix('.'));
                let symbols = format!("[{}]", symbols.map(quote).collect::<Vec<_>>().join(","));
                match self.define("enum", &schema.parameters[ENUM], &schema.kind)? {
                    Named::New(members) => [members, vec![("symbols", symbols)]].concat(),
                    Named::Known(name) => return Ok(name),
                }
            }
            Kind::String => of("string"),
            Kind::Bytes => of("bytes"),
            Kind::Array(item) => [of("array"), vec![("items", self.nullable(item)?)]].concat(),
            Kind::Map(key, value)
                if key.kind == Kind::String && (!key.optional || self.options.allows_optional_keys) =>
            {
                [of("map"), vec![("values", self.nullable(value)?)]].concat()
            }
            Kind::Map(key, value) => {
                let name = schema.name.as_deref().unwrap_or(ENTRY);
                let entry =
                    match self.define("record", name, &Kind::Struct(crate::entry(key, value).into()))? {
                        Named::New(mut members) => {
                            let needs_mark = name != ENTRY || members[1].1 != quote("MapEntry");
                            members.extend(needs_mark.then(|| ("connect.internal.type", quote("MapEntry"))));
                            object(members)
                        }
                        Named::Known(name) => name,
                    };
                [of("array"), vec![("items", entry)]].concat()
            }
            Kind::Struct(_) => match self.define(
                "record",
                schema.name.as_deref().unwrap_or(&format!("{NAMESPACE}.ConnectDefault")),
                &schema.kind,
            )? {
                Named::New(members) => members,
                Named::Known(name) => return Ok(name),
            },
        };
        members.extend(self.properties(schema)?);
        Ok(if members.len() == 1 { members.remove(0).1 } else { object(members) })
    }

    fn with_valid_scale<'a>(&self, schema: &'a Schema) -> Cow<'a, Schema> {
        let (true, Some(Logical::Decimal { scale: scale @ ..0 })) =
            (self.options.repairs_scale, schema.logical())
        else {
            return Cow::Borrowed(schema);
        };

        let mut integer = schema.clone();
        integer.parameters.extend(Schema::of_logical(Logical::Decimal { scale: 0 }).parameters);
        if let Some(digits) = schema.precision() {
            integer.parameters.insert(Schema::PRECISION.to_owned(), digits.saturating_sub(scale).to_string());
        }
        Cow::Owned(integer)
    }

    fn define(&mut self, word: &str, wanted: &str, kind: &Kind) -> Result<Named, DataError> {
        let wanted =
            wanted.split('.').map(|part| names::for_avro(part, self.options)).collect::<Vec<_>>().join(".");
        let namesakes = || self.named.iter().filter(|known| known.0 == wanted);
        // Inside a namespace, no reference can name a type that has none.
        let can_name = wanted.contains('.') || self.namespace.is_empty();
        if let Some(known) = namesakes().find(|known| known.1 == *kind && can_name) {
            return Ok(Named::Known(quote(&known.2)));
        }
        let full = match namesakes().count() {
            0 => wanted.clone(),
            count => format!("{wanted}{}", count + 1),
        };
        self.named.push((wanted, kind.clone(), full.clone()));
        let (namespace, name) = full.rsplit_once('.').unwrap_or(("", &full));
        let mut members = vec![("type", quote(word)), ("name", quote(name))];
        members
            .extend((!namespace.is_empty() || self.named.len() > 1).then(|| ("namespace", quote(namespace))));

        if let Kind::Struct(fields) = kind {
            let outer = std::mem::replace(&mut self.namespace, namespace.to_owned());
            let fields = fields.iter().map(|field| self.field(field)).collect::<Result<Vec<_>, _>>()?;
            self.namespace = outer;
            members.push(("fields", format!("[{}]", fields.join(","))));
        }
        Ok(Named::New(members))
    }

    fn field(&mut self, Field { name, schema }: &Field) -> Result<String, DataError> {
        let mut members =
            vec![("name", quote(&names::for_avro(name, self.options))), ("type", self.nullable(schema)?)];
        let default = self.default(schema)?.or(schema.optional.then(|| "null".to_owned()));
        members.extend(default.map(|text| ("default", text)));
        Ok(object(members))
    }

    fn properties<'a>(&self, schema: &'a Schema) -> Result<Members<'a>, DataError> {
        let parameters = schema.parameters.iter().map(|(name, text)| (name.as_str(), quote(text)));
        let mut members = Members::new();
        if let Some(Logical::Decimal { scale }) = schema.logical() {
            let precision = schema.parameters.get(Schema::PRECISION).and_then(|text| text.parse().ok());
            let mut precision = precision.unwrap_or(64);
            if self.options.repairs_precision && precision < scale {
                precision = ANY_PRECISION;
            }
            members.extend([("scale", scale.to_string()), ("precision", precision.to_string())]);
        }
        if !self.options.omits_metadata {
            members.extend(schema.doc.as_deref().map(|doc| ("connect.doc", quote(doc))));
            members.extend(schema.version.map(|version| ("connect.version", version.to_string())));
            members.extend(
                (!schema.parameters.is_empty()).then(|| ("connect.parameters", object(parameters.clone()))),
            );
            members.extend(self.default(schema)?.map(|text| ("connect.default", text)));
            members.extend(schema.name.as_deref().map(|name| ("connect.name", quote(name))));
            members.extend((schema.kind == Kind::Int8).then(|| ("connect.type", quote("int8"))));
            members.extend((schema.kind == Kind::Int16).then(|| ("connect.type", quote("int16"))));
        }
        let logical = schema.logical().map(|logical| match logical {
            Logical::Decimal { .. } => "decimal",
            Logical::Date => "date",
            Logical::Time => "time-millis",
            Logical::Timestamp => "timestamp-millis",
        });
        members.extend(logical.map(|word| ("logicalType", quote(word))));
        members.extend(parameters.filter(|(name, _)| name.starts_with("avro")));
        Ok(members)
    }

    fn default(&self, schema: &Schema) -> Result<Option<String>, DataError> {
        schema.default.as_ref().map_or(Ok(None), |value| self.literal(schema, value))
    }

    /// Avro has one character for each byte. Returns `None` for structs, and for maps that have entries.
    fn literal(&self, schema: &Schema, value: &Value) -> Result<Option<String>, DataError> {
        let schema = &*self.with_valid_scale(schema);
        let letters = |bytes: &[u8]| quote(&bytes.iter().copied().map(char::from).collect::<String>());
        Ok(match (value, &schema.kind, schema.logical()) {
            (Value::Struct(_), ..) => None,
            (Value::Map(entries), ..) if !entries.is_empty() => None,
            (Value::Array(items), Kind::Array(of), _) => {
                let items: Option<Vec<_>> =
                    items.iter().map(|item| self.literal(of, item)).collect::<Result<_, _>>()?;
                items.map(|items| format!("[{}]", items.join(",")))
            }
            (Value::Bytes(bytes), ..) => Some(letters(bytes)),
            (Value::Decimal(number), _, Some(Logical::Decimal { scale })) => {
                Some(letters(&java::decimal_bytes(number, scale)?))
            }
            _ => Some(text(schema, value, Dialect::kafka(Style::default()))?),
        })
    }
}

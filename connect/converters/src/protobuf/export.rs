//! From a schema of Connect to the text of a `.proto` file. A field's number is its position.

use super::{DATE, DECIMAL, TIME, TIMESTAMP, WRAPPERS, wrapper};
use crate::{bad, in_field, names::for_protobuf, options::Options};
use klamm_connect_core::{DataError, Field, Kind, Logical, Schema};

const META: &str = "confluent/meta";

/// Confluent's converter registers Google's file for a scalar. Its options decide about the id too.
const WRAPPERS_HEAD: &str = r#"syntax = "proto3"; package google.protobuf;
    option java_package = "com.google.protobuf"; option java_outer_classname = "WrappersProto";
    option java_multiple_files = true; option go_package = "google.golang.org/protobuf/types/known/wrapperspb";
    option cc_enable_arenas = true; option objc_class_prefix = "GPB";
    option csharp_namespace = "Google.Protobuf.WellKnownTypes";"#;

pub fn export(schema: &Schema, options: Options) -> Result<String, DataError> {
    if wrapper(schema).is_some() {
        let messages = WRAPPERS.map(|(name, word)| format!("message {name} {{ {word} value = 1; }}"));
        return Ok(WRAPPERS_HEAD.to_owned() + &messages.concat());
    }
    let Kind::Struct(fields) = &schema.kind else {
        return bad(
            "ProtobufConverter writes only structs and plain scalars; the HoistField SMT makes a struct",
        );
    };

    let name = schema.name.as_deref().unwrap_or("ConnectDefault1");
    let mut parts: Vec<_> = name.split('.').map(|part| for_protobuf(part, options)).collect();
    let count = usize::from(schema.name.is_none());
    let mut exporter = Exporter { options, imports: Vec::new(), count };
    let message = exporter.message(&parts.pop().unwrap_or_default(), fields)?;

    exporter.imports.sort_by_key(|file| *file == META);
    let package = if parts.is_empty() { String::new() } else { format!("package {};\n", parts.join(".")) };
    let imports: String = exporter.imports.iter().map(|file| format!("import \"{file}.proto\";\n")).collect();
    Ok(format!("syntax = \"proto3\";\n{package}{imports}{message}"))
}

struct Exporter {
    options: Options,
    /// In the order of their first use.
    imports: Vec<&'static str>,
    /// Of the names that were made up so far.
    count: usize,
}

/// The messages within one message: the name, the type and the text.
type Nested<'a> = Vec<(String, &'a Kind, String)>;

impl Exporter {
    fn message(&mut self, name: &str, fields: &[Field]) -> Result<String, DataError> {
        let mut lines = String::new();
        let mut nested = Nested::new();
        for (number, Field { name, schema }) in (1..).zip(fields) {
            let (label, item) = match &schema.kind {
                Kind::Array(item) if matches!(item.kind, Kind::Array(_) | Kind::Map(..)) => {
                    return bad(format!("field {name}: Protobuf has no arrays of arrays or maps"));
                }
                Kind::Array(item) => ("repeated ", item),
                Kind::Map(..) => ("repeated ", schema),
                _ => (if self.options.marks_optional && schema.optional { "optional " } else { "" }, schema),
            };
            let field = for_protobuf(name, self.options);
            let word = self.word(item, &field, &mut nested).map_err(in_field(name))?;
            lines += &format!("{label}{word} {field} = {number}{};\n", self.options(item));
        }

        lines.extend(nested.into_iter().map(|(.., text)| text));
        Ok(format!("message {name} {{\n{lines}}}\n"))
    }

    /// Returns the name of the type, and adds its definition to `nested`.
    fn word<'a>(
        &mut self,
        schema: &'a Schema,
        field: &str,
        nested: &mut Nested<'a>,
    ) -> Result<String, DataError> {
        if let Some(logical) = schema.logical() {
            let (file, word) = match logical {
                Logical::Decimal { .. } => ("confluent/type/decimal", DECIMAL),
                Logical::Date => ("google/type/date", DATE),
                Logical::Time => ("google/type/timeofday", TIME),
                Logical::Timestamp => ("google/protobuf/timestamp", TIMESTAMP),
            };
            self.import(file);
            return Ok(format!(".{word}"));
        }
        match wrapper(schema) {
            Some((name, _)) if self.options.wraps_optional && schema.optional => {
                self.import("google/protobuf/wrappers");
                return Ok(format!(".google.protobuf.{name}"));
            }
            Some((_, word)) => return Ok(word.to_owned()),
            None => {}
        }

        let name = self.name(schema, field);
        if !nested.iter().any(|known| known.0 == name && *known.1 == schema.kind) {
            let text = match &schema.kind {
                Kind::Map(keys, values) => self.message(&name, &crate::entry(keys, values))?,
                _ => self.message(&name, schema.fields())?,
            };
            nested.push((name.clone(), &schema.kind, text));
        }
        Ok(name)
    }

    /// Returns the name of the message for a struct or a map.
    fn name(&mut self, schema: &Schema, field: &str) -> String {
        let own = schema.name.as_deref().and_then(|name| name.rsplit('.').next());
        self.count += usize::from(own.is_none());
        let name = own
            .map_or_else(|| format!("ConnectDefault{}", self.count), |own| for_protobuf(own, self.options));

        match schema.kind {
            Kind::Map(..) if name.contains('_') => {
                let words = name.split('_').filter_map(|word| word.split_at_checked(1));
                words.map(|(first, rest)| first.to_uppercase() + &rest.to_lowercase()).collect::<String>()
                    + "Entry"
            }
            Kind::Map(..) => name + "Entry",
            _ if name == field => name + "Message",
            _ => name,
        }
    }

    fn import(&mut self, file: &'static str) {
        if !self.imports.contains(&file) {
            self.imports.push(file);
        }
    }

    fn options(&mut self, schema: &Schema) -> String {
        let parameters = match (&schema.kind, schema.logical()) {
            (Kind::Int8, _) => vec![("connect.type", "int8".to_owned())],
            (Kind::Int16, _) => vec![("connect.type", "int16".to_owned())],
            (_, Some(Logical::Decimal { scale })) => {
                let precision =
                    schema.parameters.get(Schema::PRECISION).and_then(|text| text.parse::<u32>().ok());
                precision
                    .map(|digits| ("precision", digits.to_string()))
                    .into_iter()
                    .chain([("scale", scale.to_string())])
                    .collect()
            }
            _ => return String::new(),
        };
        self.import(META);
        let pairs: Vec<_> =
            parameters.iter().map(|(key, value)| format!("{{key: \"{key}\", value: \"{value}\"}}")).collect();
        format!(" [(confluent.field_meta) = {{params: [{}]}}]", pairs.join(", "))
    }
}

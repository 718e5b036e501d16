//! Apache Avro. Its Java library is the specification where the written one leaves a choice.

mod compare;
mod decode;
mod defaults;
mod encode;
pub mod idl;
mod meaning;
mod parse;
mod print;

pub use compare::problems;
pub use decode::{check, to_json};
pub use defaults::check_defaults;
pub use encode::from_json;
pub use meaning::meaning;
pub use parse::parse;
pub use print::{outline, print, print_resolved};

use crate::json::Json;

/// A position in `Model::types`.
type TypeId = usize;

/// Attributes without a meaning to Avro's encoding, such as `logicalType`.
type Properties = Vec<(String, Json)>;

#[derive(Debug)]
pub struct Model {
    types: Vec<Type>,
    root: TypeId,
    /// The types before this one come from references.
    first_own: TypeId,
    /// The memory of the full names, which can be far larger than the text.
    pub expanded_bytes: usize,
}

#[derive(Debug)]
struct Type {
    kind: Kind,
    /// Records, enums and fixed types have one.
    name: Option<Name>,
    properties: Properties,
}

#[derive(Debug)]
enum Kind {
    Primitive(Primitive),
    Array(TypeId),
    Map(TypeId),
    Union(Vec<TypeId>),
    Record {
        fields: Vec<Field>,
        is_error: bool,
    },
    Enum {
        symbols: Vec<String>,
        default: Option<String>,
    },
    Fixed(usize),
    /// The use of a named type. It never points to another use.
    Use(TypeId),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Primitive {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
}

const PRIMITIVES: [(&str, Primitive); 8] = [
    ("null", Primitive::Null),
    ("boolean", Primitive::Boolean),
    ("int", Primitive::Int),
    ("long", Primitive::Long),
    ("float", Primitive::Float),
    ("double", Primitive::Double),
    ("bytes", Primitive::Bytes),
    ("string", Primitive::String),
];

#[derive(Debug)]
struct Name {
    full: String,
    /// Full names.
    aliases: Vec<String>,
    doc: Option<String>,
}

#[derive(Debug)]
struct Field {
    name: String,
    of: TypeId,
    doc: Option<String>,
    default: Option<Json>,
    /// `None` is ascending.
    order: Option<String>,
    aliases: Vec<String>,
    properties: Properties,
}

impl Model {
    pub fn record_name(&self) -> Option<String> {
        self.get(self.root).name.as_ref().map(|name| name.full.clone())
    }

    /// Confluent's serializers write a record of the type `bytes` without its length. A decimal keeps it here: stored
    /// records of the worker have it, and would be read as other numbers.
    fn is_raw(&self) -> bool {
        let root = self.get(self.root);
        matches!(root.kind, Kind::Primitive(Primitive::Bytes)) && root.decimal().is_none()
    }

    fn resolve(&self, id: TypeId) -> TypeId {
        if let Kind::Use(target) = self.types[id].kind { target } else { id }
    }

    fn get(&self, id: TypeId) -> &Type {
        &self.types[self.resolve(id)]
    }

    /// A union of one type and null is shown in JSON without the name of the branch.
    fn is_optional(&self, branches: &[TypeId]) -> bool {
        branches.len() < 2 || (branches.len() == 2 && branches.iter().any(|id| self.get(*id).is_null()))
    }
}

impl Type {
    /// The name that tells the branches of a union apart.
    fn label(&self) -> &str {
        match (&self.name, &self.kind) {
            (Some(name), _) => &name.full,
            (None, Kind::Primitive(primitive)) => PRIMITIVES[*primitive as usize].0,
            (None, Kind::Array(_)) => "array",
            (None, Kind::Map(_)) => "map",
            (None, _) => "union",
        }
    }

    fn is_null(&self) -> bool {
        matches!(self.kind, Kind::Primitive(Primitive::Null))
    }

    fn property(&self, name: &str) -> Option<&Json> {
        self.properties.iter().find(|(key, _)| key == name).map(|(_, value)| value)
    }

    fn decimal(&self) -> Option<Decimal> {
        let has_bytes = matches!(self.kind, Kind::Primitive(Primitive::Bytes) | Kind::Fixed(_));
        if !has_bytes || self.property("logicalType")?.as_str()? != "decimal" {
            return None;
        }
        let scale = self.property("scale").map_or(Some(0), Json::as_integer)?;
        let precision = self.property("precision")?.as_integer()?;
        (precision > 0 && scale <= precision).then_some(Decimal { precision, scale })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Decimal {
    precision: u32,
    scale: u32,
}

/// Returns the namespace, which may be empty, and the simple name.
fn split_name(full: &str) -> (&str, &str) {
    full.rsplit_once('.').unwrap_or(("", full))
}

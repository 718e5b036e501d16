//! Apache Avro. Its Java library is the specification where the written one leaves a choice.

mod compare;
mod decode;
mod defaults;
mod encode;
pub(crate) mod idl;
mod meaning;
mod parse;
mod print;
mod raw;
mod show;

pub use crate::wire::write_zigzag as write_long;
pub(crate) use compare::problems;
pub(crate) use decode::check;
pub use decode::{Scalar, Step, Visitor};
pub(crate) use defaults::check_defaults;
pub(crate) use encode::from_json;
pub(crate) use meaning::meaning;
pub(crate) use parse::parse;
pub(crate) use print::{outline, print, print_resolved};
pub use raw::pad_decimal;
pub(crate) use show::{other_reading, to_json};

use crate::json::Json;

/// A position in `Model::types`.
pub type TypeId = usize;

/// Attributes without a meaning to Avro's encoding, such as `logicalType`.
pub type Properties = Vec<(String, Json)>;

#[derive(Debug)]
pub struct Model {
    types: Vec<Type>,
    pub root: TypeId,
    /// The types before this one come from references.
    first_own: TypeId,
    /// The memory of the full names, which can be far larger than the text.
    pub(crate) expanded_bytes: usize,
}

#[derive(Debug)]
pub struct Type {
    pub kind: Kind,
    /// Records, enums and fixed types have one.
    pub name: Option<Name>,
    pub properties: Properties,
}

#[derive(Debug)]
pub enum Kind {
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
    /// The use of a named type. It never points to another use, and [`Model::get`] never returns one.
    Use(TypeId),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Primitive {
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
pub struct Name {
    pub full: String,
    /// Full names.
    pub aliases: Vec<String>,
    pub doc: Option<String>,
}

#[derive(Debug)]
pub struct Field {
    pub name: String,
    pub of: TypeId,
    pub doc: Option<String>,
    pub default: Option<Json>,
    /// `None` is ascending.
    order: Option<String>,
    pub aliases: Vec<String>,
    pub properties: Properties,
}

impl Model {
    pub fn record_name(&self) -> Option<String> {
        self.get(self.root).name.as_ref().map(|name| name.full.clone())
    }

    /// Confluent's serializers write a record of the type `bytes` without its length.
    pub fn is_raw(&self) -> bool {
        matches!(self.get(self.root).kind, Kind::Primitive(Primitive::Bytes))
    }

    /// Returns the same id for all uses of a named type. A record can contain itself.
    pub fn resolve(&self, id: TypeId) -> TypeId {
        if let Kind::Use(target) = self.types[id].kind { target } else { id }
    }

    pub fn get(&self, id: TypeId) -> &Type {
        &self.types[self.resolve(id)]
    }

    /// A union of one type and null is shown in JSON without the name of the branch.
    fn is_optional(&self, branches: &[TypeId]) -> bool {
        branches.len() < 2 || (branches.len() == 2 && branches.iter().any(|id| self.get(*id).is_null()))
    }
}

impl Type {
    /// The name that tells the branches of a union apart.
    pub fn label(&self) -> &str {
        match (&self.name, &self.kind) {
            (Some(name), _) => &name.full,
            (None, Kind::Primitive(primitive)) => PRIMITIVES[*primitive as usize].0,
            (None, Kind::Array(_)) => "array",
            (None, Kind::Map(_)) => "map",
            (None, _) => "union",
        }
    }

    pub fn is_null(&self) -> bool {
        matches!(self.kind, Kind::Primitive(Primitive::Null))
    }

    pub fn property(&self, name: &str) -> Option<&Json> {
        self.properties.iter().find(|(key, _)| key == name).map(|(_, value)| value)
    }

    /// Returns a property that is a string, such as `connect.name`.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.property(name)?.as_str()
    }

    /// Returns `None` also for a `logicalType` that is unknown or does not fit the type, as the specification demands.
    pub fn logical(&self) -> Option<Logical> {
        use Primitive::{Int, Long};
        Some(match (self.text("logicalType")?, &self.kind) {
            ("decimal", _) => Logical::Decimal(self.decimal()?),
            ("uuid", Kind::Primitive(Primitive::String) | Kind::Fixed(16)) => Logical::Uuid,
            ("duration", Kind::Fixed(12)) => Logical::Duration,
            ("date", Kind::Primitive(Int)) => Logical::Date,
            ("time-millis", Kind::Primitive(Int)) => Logical::Time(Unit::Millis),
            ("time-micros", Kind::Primitive(Long)) => Logical::Time(Unit::Micros),
            ("timestamp-millis", Kind::Primitive(Long)) => Logical::Timestamp(Unit::Millis),
            ("timestamp-micros", Kind::Primitive(Long)) => Logical::Timestamp(Unit::Micros),
            ("timestamp-nanos", Kind::Primitive(Long)) => Logical::Timestamp(Unit::Nanos),
            ("local-timestamp-millis", Kind::Primitive(Long)) => Logical::LocalTimestamp(Unit::Millis),
            ("local-timestamp-micros", Kind::Primitive(Long)) => Logical::LocalTimestamp(Unit::Micros),
            ("local-timestamp-nanos", Kind::Primitive(Long)) => Logical::LocalTimestamp(Unit::Nanos),
            _ => return None,
        })
    }

    /// Connect also has decimals that Avro does not allow, such as those with a negative scale.
    fn is_meant_as_decimal(&self) -> bool {
        self.text("logicalType") == Some("decimal")
            || self.text("connect.name") == Some("org.apache.kafka.connect.data.Decimal")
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
pub enum Logical {
    /// The bytes are the unscaled value in two's complement, with the highest byte first.
    Decimal(Decimal),
    Uuid,
    Duration,
    Date,
    Time(Unit),
    Timestamp(Unit),
    LocalTimestamp(Unit),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    Millis,
    Micros,
    Nanos,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Decimal {
    pub precision: u32,
    pub scale: u32,
}

/// Returns the namespace, which may be empty, and the simple name.
fn split_name(full: &str) -> (&str, &str) {
    full.rsplit_once('.').unwrap_or(("", full))
}

//! Model of a message. All version ranges are resolved: the range of a field lies within that of its structure.

/// A range of versions. Both ends are included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Versions {
    pub from: i16,
    pub to: i16,
}

impl Versions {
    /// Returns the versions that both ranges have.
    #[must_use]
    pub fn clip(self, outer: Versions) -> Option<Versions> {
        let both = Versions { from: self.from.max(outer.from), to: self.to.min(outer.to) };
        (both.from <= both.to).then_some(both)
    }

    #[must_use]
    pub fn contains(self, version: i16) -> bool {
        (self.from..=self.to).contains(&version)
    }
}

impl std::fmt::Display for Versions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.from == self.to {
            return write!(f, "{}", self.from);
        }
        write!(f, "{}–{}", self.from, self.to)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Header of a request or a response.
    Header,
    Request,
    Response,
    /// Anything else: control records, files, and data that clients put into opaque fields.
    Data,
    /// A record of the metadata log.
    Metadata,
    /// Key of a record in a coordinator's topic.
    CoordinatorKey,
    /// Value of a record in a coordinator's topic.
    CoordinatorValue,
}

/// A message. The first structure is its body; the others are nested in it.
#[derive(Clone, Debug, PartialEq)]
pub struct Message {
    pub kind: Kind,
    /// Name of the message in Kafka, such as `MetadataRequest`.
    pub name: String,
    /// API key of a request or response, or type of a record.
    pub key: Option<i16>,
    pub versions: Versions,
    /// The first flexible version (KIP-482).
    pub flexible: Option<i16>,
    pub structures: Vec<Structure>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Structure {
    /// Name of the structure in Kafka, such as `MetadataRequestTopic`.
    pub name: String,
    pub versions: Versions,
    /// Fields in the order of the wire. Tagged fields may be anywhere among them.
    pub fields: Vec<Field>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    /// Name of the field in Kafka, such as `ThrottleTimeMs`.
    pub name: String,
    pub kind: Type,
    pub versions: Versions,
    /// Versions that allow null.
    pub nullable: Option<Versions>,
    /// Tag of a tagged field (KIP-482).
    pub tag: Option<u32>,
    /// The value may be dropped in versions without the field.
    pub ignorable: bool,
    /// Flexible versions use the old encoding too (client id of the request header).
    pub inflexible: bool,
    /// Value in versions without the field.
    pub default: Default,
}

/// Default value of a field.
#[derive(Clone, Debug, PartialEq)]
pub enum Default {
    /// Zero, false or empty.
    Zero,
    Null,
    True,
    Number(i64),
}

/// Type of a field.
#[derive(Clone, Debug, PartialEq)]
pub enum Type {
    /// One byte.
    Bool,
    /// A number, with the name of its Rust type.
    Number(&'static str),
    String,
    /// Opaque bytes.
    Bytes,
    /// Record batches, opaque here.
    Records,
    /// 16 bytes.
    Uuid,
    /// A structure of the message, by name.
    Structure(String),
    Array(Box<Type>),
}

impl Type {
    /// Parses a type of Kafka's message definitions, such as `[]int32`.
    #[must_use]
    pub fn named(name: &str) -> Type {
        match name {
            "bool" => Type::Bool,
            "int8" => Type::Number("i8"),
            "int16" => Type::Number("i16"),
            "int32" => Type::Number("i32"),
            "int64" => Type::Number("i64"),
            "uint16" => Type::Number("u16"),
            "uint32" => Type::Number("u32"),
            "float64" => Type::Number("f64"),
            "string" => Type::String,
            "bytes" => Type::Bytes,
            "records" => Type::Records,
            "uuid" => Type::Uuid,
            other => match other.strip_prefix("[]") {
                Some(element) => Type::Array(Box::new(Type::named(element))),
                None => Type::Structure(other.to_owned()),
            },
        }
    }
}

impl Message {
    /// Returns true if the version has compact lengths and tagged fields (KIP-482).
    #[must_use]
    pub fn is_flexible(&self, version: i16) -> bool {
        self.flexible.is_some_and(|from| version >= from)
    }

    #[must_use]
    pub fn structure(&self, name: &str) -> Option<&Structure> {
        self.structures.iter().find(|structure| structure.name == name)
    }

    /// Minimum size in bytes of an encoded value of this type.
    #[must_use]
    pub fn min_size(&self, kind: &Type, version: i16) -> usize {
        let flexible = self.is_flexible(version);
        match kind {
            Type::Bool => 1,
            Type::Number(name) => name[1..].parse::<usize>().expect("numbers are named after their bits") / 8,
            Type::Uuid => 16,
            Type::String => {
                if flexible {
                    1
                } else {
                    2
                }
            }
            Type::Bytes | Type::Records | Type::Array(_) => {
                if flexible {
                    1
                } else {
                    4
                }
            }
            Type::Structure(name) => self.structure(name).map_or(0, |s| self.min_structure_size(s, version)),
        }
    }

    /// Minimum size in bytes of an encoded structure.
    #[must_use]
    pub fn min_structure_size(&self, structure: &Structure, version: i16) -> usize {
        let present = |field: &&Field| field.tag.is_none() && field.versions.contains(version);
        let least = |field: &Field| match (&field.kind, field.nullable) {
            (Type::Structure(_), Some(nullable)) if nullable.contains(version) => 1,
            (Type::String, _) if field.inflexible => 2,
            (kind, _) => self.min_size(kind, version),
        };
        let tags = usize::from(self.is_flexible(version));
        structure.fields.iter().filter(present).map(least).sum::<usize>() + tags
    }
}

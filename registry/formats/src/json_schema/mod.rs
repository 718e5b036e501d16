//! JSON Schema, drafts 4 to 2020-12. A schema is compiled into a graph with one node for each constraint, in which
//! the drafts no longer differ. Validation and comparison both read that graph.

mod compare;
mod compile;
mod facts;
mod keywords;
mod link;
mod outline;
mod pattern;
mod subschema;
mod uri;
mod validate;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use compare::problems;
pub use compile::parse;
pub use outline::outline;
use pattern::Pattern;
pub use subschema::Subschema;
pub use validate::{check, to_json};

use crate::json::{Json, Number};
use crate::schema::Order;

/// A position in `Model::nodes`.
type NodeId = usize;

/// The first node of each model accepts everything.
const ANYTHING: NodeId = 0;

/// Levels of recursion in validation and comparison. One level of a record takes two to six of them.
const MAX_DEPTH: usize = 400;

#[derive(Debug)]
pub struct Model {
    document: Json,
    /// The documents of the references, by name.
    imported: BTreeMap<String, Json>,
    nodes: Vec<Node>,
    root: NodeId,
    has_patterns: bool,
    /// The memory of what can be far larger than its text: paths, patterns and copies.
    pub expanded_bytes: usize,
}

#[derive(Debug)]
struct Node {
    rule: Rule,
    children: Vec<NodeId>,
    /// The JSON pointer of the subschema, after the name of its reference.
    path: Arc<str>,
    /// For alternatives that all list their values: those that list each value, by its canonical text.
    by_value: Option<BTreeMap<String, Vec<NodeId>>>,
}

/// Two nodes are equivalent if their rules are equal and their children are equivalent.
#[derive(Debug, PartialEq)]
enum Rule {
    /// A subschema, whose children are its keywords, its `$ref` and its `allOf`.
    All,
    AnyOf,
    OneOf,
    Not,
    /// The children are `if`, `then` and `else`.
    If,
    /// `false` has no type.
    Type(Types),
    Enum(Values),
    Bound(Bound),
    MultipleOf(Number),
    Pattern(Pattern),
    /// Only a comparison looks at it. Validators may ignore formats, and ours does.
    Format(String),
    Required(String),
    /// The children are those of `names` (sorted), those of `patterns`, and `additionalProperties` if it is given.
    Members {
        names: Vec<String>,
        patterns: Vec<Pattern>,
    },
    PropertyNames,
    /// The child applies to an object with this member.
    Dependent(String),
    /// The children are those of the first items, and the schema of all others if it is given.
    Items {
        prefix: usize,
    },
    Unique,
    Contains {
        min: u64,
        max: Option<u64>,
    },
    /// The children are the other keywords of the subschema, and the schema for what they leave.
    UnevaluatedMembers,
    UnevaluatedItems,
}

impl Rule {
    /// Returns how many of `children` apply to the value itself, and not to a part of it.
    fn in_place(&self, children: usize) -> usize {
        match self {
            Rule::All | Rule::AnyOf | Rule::OneOf | Rule::Not | Rule::If | Rule::Dependent(_) => children,
            Rule::UnevaluatedMembers | Rule::UnevaluatedItems => 1,
            _ => 0,
        }
    }
}

#[derive(Debug)]
struct Values {
    list: Vec<Json>,
    canonical: BTreeSet<String>,
}

impl PartialEq for Values {
    fn eq(&self, other: &Values) -> bool {
        self.canonical == other.canonical
    }
}

#[derive(Debug, Clone, PartialEq)]
struct Bound {
    /// The bound is on the value of a number, or on the length of a string, an array or an object.
    of: Types,
    is_upper: bool,
    is_exclusive: bool,
    limit: Number,
}

impl Bound {
    fn admits(&self, value: &Number) -> bool {
        if *value == self.limit { !self.is_exclusive } else { (*value < self.limit) == self.is_upper }
    }

    fn describe(&self) -> String {
        let side = if self.is_upper { "max" } else { "min" };
        let keyword = match self.of {
            STRING => format!("{side}Length"),
            ARRAY => format!("{side}Items"),
            OBJECT => format!("{side}Properties"),
            _ if self.is_exclusive => format!("exclusiveM{}imum", &side[1..]),
            _ => format!("{side}imum"),
        };
        format!("{keyword} {}", self.limit)
    }
}

/// A set of JSON's types, one bit each. A number is an integer or has a fraction.
type Types = u8;

const NULL: Types = 1;
const BOOLEAN: Types = 2;
const INTEGER: Types = 4;
const FRACTION: Types = 8;
const NUMBER: Types = INTEGER | FRACTION;
const STRING: Types = 16;
const ARRAY: Types = 32;
const OBJECT: Types = 64;
const ALL_TYPES: Types = 127;

const TYPE_NAMES: [(&str, Types); 7] = [
    ("null", NULL),
    ("boolean", BOOLEAN),
    ("number", NUMBER),
    ("integer", INTEGER),
    ("string", STRING),
    ("array", ARRAY),
    ("object", OBJECT),
];

fn type_of(value: &Json) -> Types {
    match value {
        Json::Null => NULL,
        Json::Bool(_) => BOOLEAN,
        Json::Number(digits) if Number::new(digits).is_integer() => INTEGER,
        Json::Number(_) => FRACTION,
        Json::String(_) => STRING,
        Json::Array(_) => ARRAY,
        Json::Object(_) => OBJECT,
    }
}

fn describe_types(types: Types) -> String {
    let is_shown = |bits: Types| if bits == NUMBER { types & FRACTION != 0 } else { types & bits != 0 };
    let shown =
        TYPE_NAMES.iter().filter(|(_, bits)| is_shown(*bits) && !(*bits == INTEGER && is_shown(NUMBER)));
    match types {
        0 => "no value".to_owned(),
        ALL_TYPES => "any value".to_owned(),
        _ => shown.map(|(name, _)| *name).collect::<Vec<_>>().join(" or "),
    }
}

/// Appends a name to a JSON pointer.
fn pointer(path: &str, name: &str) -> String {
    format!("{path}/{}", name.replace('~', "~0").replace('/', "~1"))
}

impl Model {
    pub fn print(&self, order: Order) -> String {
        self.document.print(order)
    }

    /// A text that does not depend on the spelling of numbers.
    pub fn meaning(&self, order: Order) -> String {
        self.document.print_by_value(order)
    }

    pub fn record_name(&self) -> Option<String> {
        self.document.as_object()?.get("title")?.as_str().map(str::to_owned)
    }
}

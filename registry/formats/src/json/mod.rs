//! JSON that keeps the order of members and the digits of numbers. `serde_json::Value` loses both, and stored
//! schemas and exact values need them.

mod number;
mod parse;

pub use number::{Number, exact_float};
pub(crate) use parse::{parse_embedded, parse_schema};
pub use parse::{parse_like_jackson, parse_record};

pub use crate::schema::Order;

#[derive(Debug, Clone, PartialEq)]
pub enum Json {
    Null,
    Bool(bool),
    /// As it was written.
    Number(String),
    String(String),
    Array(Vec<Json>),
    Object(Box<Object>),
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Object {
    members: Vec<(String, Json)>,
    /// Positions in `members`, sorted by name.
    sorted: Vec<usize>,
}

impl Object {
    fn new(members: Vec<(String, Json)>) -> Object {
        let mut sorted: Vec<usize> = (0..members.len()).collect();
        sorted.sort_by_key(|at| &members[*at].0);
        Object { members, sorted }
    }

    fn repeated_name(&self) -> Option<&str> {
        let pair = self.sorted.windows(2).find(|pair| self.members[pair[0]].0 == self.members[pair[1]].0)?;
        Some(&self.members[pair[0]].0)
    }

    pub fn into_members(self) -> Vec<(String, Json)> {
        self.members
    }

    pub fn get(&self, name: &str) -> Option<&Json> {
        let at = self.sorted.binary_search_by_key(&name, |at| &self.members[*at].0).ok()?;
        Some(&self.members[self.sorted[at]].1)
    }

    pub(crate) fn len(&self) -> usize {
        self.members.len()
    }

    pub fn iter(&self, order: Order) -> impl Iterator<Item = (&str, &Json)> {
        (0..self.len()).map(move |at| {
            let (name, value) = &self.members[if order == Order::Sorted { self.sorted[at] } else { at }];
            (name.as_str(), value)
        })
    }
}

impl Json {
    /// Returns a member of an object.
    pub fn get(&self, name: &str) -> Option<&Json> {
        self.as_object()?.get(name)
    }

    /// Returns a member of an object, if it is a string.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.get(name)?.as_str()
    }

    /// Empty unless it is an object. Each name occurs once.
    pub fn members(&self) -> &[(String, Json)] {
        self.as_object().map_or(&[], |object| &object.members)
    }

    /// Empty unless it is an array.
    pub fn items(&self) -> &[Json] {
        self.as_array().unwrap_or_default()
    }

    pub fn as_str(&self) -> Option<&str> {
        if let Json::String(text) = self { Some(text) } else { None }
    }

    pub fn as_array(&self) -> Option<&[Json]> {
        if let Json::Array(items) = self { Some(items) } else { None }
    }

    pub fn as_object(&self) -> Option<&Object> {
        if let Json::Object(object) = self { Some(object) } else { None }
    }

    pub fn as_number(&self) -> Option<Number> {
        if let Json::Number(text) = self { Some(Number::new(text)) } else { None }
    }

    /// The text of a number, which may stand in quotes.
    pub fn as_digits(&self) -> Option<&str> {
        match self {
            Json::Number(digits) => Some(digits),
            Json::String(text) if matches!(parse_record(text), Ok(Json::Number(_))) => Some(text.trim()),
            _ => None,
        }
    }

    pub fn as_integer<T: TryFrom<i128>>(&self) -> Option<T> {
        let Json::Number(digits) = self else { return None };
        digits.parse::<i128>().ok().or_else(|| Number::new(digits).scaled(0))?.try_into().ok()
    }

    pub fn kind(&self) -> &'static str {
        match self {
            Json::Null => "null",
            Json::Bool(_) => "a boolean",
            Json::Number(_) => "a number",
            Json::String(_) => "a string",
            Json::Array(_) => "an array",
            Json::Object(_) => "an object",
        }
    }

    pub fn print(&self, order: Order) -> String {
        let mut out = String::new();
        self.write(&mut out, order, &|digits, out| out.push_str(digits));
        out
    }

    /// Returns a text that is the same for equal values, such as `1` and `1.0`.
    pub fn canonical(&self) -> String {
        self.print_by_value(Order::Sorted)
    }

    pub fn print_by_value(&self, order: Order) -> String {
        let mut out = String::new();
        self.write(&mut out, order, &|digits, out| out.push_str(&Number::new(digits).to_string()));
        out
    }

    /// Like [`Json::canonical`], for a reader that takes each number with a fraction or an exponent as a double.
    pub fn canonical_as_doubles(&self) -> String {
        let mut out = String::new();
        self.write(&mut out, Order::Sorted, &|digits, out| match digits.parse::<f64>() {
            Ok(value) if digits.contains(['.', 'e', 'E']) => out.push_str(&format!("{value:?}")),
            _ => out.push_str(digits),
        });
        out
    }

    fn write(&self, out: &mut String, order: Order, number: &dyn Fn(&str, &mut String)) {
        match self {
            Json::Null => out.push_str("null"),
            Json::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
            Json::Number(digits) => number(digits, out),
            Json::String(text) => out.push_str(&quote(text)),
            Json::Array(items) => {
                out.push('[');
                for (at, item) in items.iter().enumerate() {
                    out.push_str(if at > 0 { "," } else { "" });
                    item.write(out, order, number);
                }
                out.push(']');
            }
            Json::Object(object) => {
                out.push('{');
                for (at, (name, value)) in object.iter(order).enumerate() {
                    out.extend([if at > 0 { "," } else { "" }, &quote(name), ":"]);
                    value.write(out, order, number);
                }
                out.push('}');
            }
        }
    }
}

pub fn quote(text: &str) -> String {
    serde_json::to_string(text).expect("every string has a JSON form")
}

//! Filters on the fields of records, such as `value.total > 100 and headers.source = shop`.
//!
//! A filter has three answers. It cannot decide on a record whose field it cannot read, unless its other conditions
//! settle the matter. Callers count and name those records.

pub mod escapes;
pub mod json;
mod moment;
mod parse;
pub mod times;

use klamm_records::Record;
use klamm_registry_formats::{Schema, avro::Logical, framing::Part, json::Number};
pub use parse::BadFilter;
use std::{borrow::Cow, cell::OnceCell, cmp::Ordering, fmt::Debug};
use times::ValueType;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Filter {
    condition: Condition,
    is_strict: bool,
}

/// A part of a record that a filter can name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input {
    Content(Part),
    Headers,
    Topic,
    Partition,
    Offset,
    Timestamp,
}

/// The facts about the fields of a key or a value that its JSON does not show. A path has names and indexes.
pub trait Fields: Debug {
    /// Returns the type of a date or a time.
    fn logical(&self, path: &[&str]) -> Option<Logical>;

    /// Returns a reason that continues "the value …" if the JSON lacks the true content of the field.
    fn doubt(&self, _path: &[&str]) -> Option<&'static str> {
        None
    }
}

impl Fields for Schema {
    fn logical(&self, path: &[&str]) -> Option<Logical> {
        path.iter().try_fold(ValueType::root(self)?, |parent, name| parent.child(name))?.logical()
    }
}

/// The result of the decoder for a key or a value.
#[derive(Clone, Copy, Debug)]
pub enum Reading<'a> {
    /// The bytes are not decoded, or null.
    Raw,
    Json(&'a str),
    /// The JSON that this schema has printed.
    Schema(&'a str, &'a Schema),
    /// The JSON of a record of Connect.
    Typed(&'a str, &'a dyn Fields),
    Text(&'a str),
    /// With a reason that continues "the value …". For null bytes, a filter then only knows that they are null.
    Failed(&'a str),
}

pub struct Candidate<'a> {
    pub topic: &'a str,
    pub partition: i32,
    pub record: &'a Record,
    /// Of the key and of the value.
    pub readings: [Reading<'a>; 2],
}

/// The reason why a filter cannot tell whether a record matches.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the {} {reason}", .part.name())]
pub struct Undecided {
    pub part: Part,
    reason: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Condition {
    Any(Vec<Condition>),
    All(Vec<Condition>),
    Not(Box<Condition>),
    Test(Field, Test),
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Field {
    Content(Part, Vec<Step>),
    Header(String),
    /// All their names and values.
    Headers,
    Topic,
    Partition,
    Offset,
    Timestamp,
}

/// A member of an object, or an element of an array if the name is a number.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Step {
    name: String,
    index: Option<usize>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Test {
    Exists,
    Equals(Literal),
    Differs(Literal),
    /// The field is in one of these orders to the literal.
    Ordered(&'static [Ordering], Literal),
    Contains(Literal),
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Literal {
    text: String,
    /// The text as a number, if it is one.
    number: Option<Number>,
    time: Option<moment::Moment>,
    is_quoted: bool,
    is_null: bool,
}

/// The content of a field that exists.
enum Value<'a> {
    Null,
    /// A string, `true` or `false`, or text without JSON.
    Text(Cow<'a, str>),
    Number(Cow<'a, str>),
    /// An object or an array.
    Json(&'a str),
    /// A header that is no UTF-8.
    Binary(&'a [u8]),
}

impl Filter {
    /// An age in the filter counts back from `now_millis`.
    pub fn parse(text: &str, now_millis: i64) -> Result<Self, BadFilter> {
        Ok(Self { condition: parse::parse(text, Some(now_millis))?, is_strict: false })
    }

    /// For a filter that drops records for good. It has no ages, so that a replay gives the same answers. And it cannot
    /// decide on a text or an object that it must order against a number.
    pub fn parse_strict(text: &str) -> Result<Self, BadFilter> {
        Ok(Self { condition: parse::parse(text, None)?, is_strict: true })
    }

    pub fn reads(&self, input: Input) -> bool {
        self.condition.reads(input)
    }

    pub fn matches(&self, candidate: &Candidate<'_>) -> Result<bool, Undecided> {
        Judge { candidate, is_strict: self.is_strict, documents: Default::default() }.holds(&self.condition)
    }
}

impl Condition {
    fn reads(&self, input: Input) -> bool {
        match self {
            Self::Any(inner) | Self::All(inner) => inner.iter().any(|one| one.reads(input)),
            Self::Not(inner) => inner.reads(input),
            Self::Test(Field::Content(part, _), _) => input == Input::Content(*part),
            Self::Test(Field::Header(_) | Field::Headers, _) => input == Input::Headers,
            Self::Test(Field::Topic, _) => input == Input::Topic,
            Self::Test(Field::Partition, _) => input == Input::Partition,
            Self::Test(Field::Offset, _) => input == Input::Offset,
            Self::Test(Field::Timestamp, _) => input == Input::Timestamp,
        }
    }
}

struct Judge<'a> {
    candidate: &'a Candidate<'a>,
    is_strict: bool,
    /// The raw key and value if they are JSON. Each is checked once at most.
    documents: [OnceCell<Option<&'a str>>; 2],
}

impl<'a> Judge<'a> {
    fn holds(&self, condition: &Condition) -> Result<bool, Undecided> {
        match condition {
            Condition::Any(conditions) => self.settle(conditions, true),
            Condition::All(conditions) => self.settle(conditions, false),
            Condition::Not(inner) => Ok(!self.holds(inner)?),
            Condition::Test(field, test) => {
                let values = self.values(field, test)?;
                let Field::Content(part, path) = field else { return Ok(test.passes(&values)) };

                let answer = self.test_content(*part, path, test, &values);
                answer.map_err(|reason| Undecided { part: *part, reason: reason.to_owned() })
            }
        }
    }

    fn test_content(
        &self,
        part: Part,
        path: &[Step],
        test: &Test,
        values: &[Value<'_>],
    ) -> Result<bool, &'a str> {
        let fields: Option<&dyn Fields> = match self.candidate.readings[part as usize] {
            Reading::Schema(_, schema) => Some(schema),
            Reading::Typed(_, fields) => Some(fields),
            _ => None,
        };
        if let Some(fields) = fields {
            let path: Vec<&str> = path.iter().map(|step| step.name.as_str()).collect();
            if let Some(reason) = fields.doubt(&path).filter(|_| !path.is_empty() || test.looks_inside()) {
                return Err(reason);
            }
            if let [value] = values
                && let Some(answer) = moment::passes(test, value, fields, &path)
            {
                return answer;
            }
        }

        // "No" would hide all records from `> 1,000`, and from a date beside a field of milliseconds.
        match (test, values) {
            (Test::Ordered(_, Literal { number: None, .. }), [Value::Number(_)]) => {
                Err("has a number where the filter has none")
            }
            (Test::Ordered(_, literal), [value @ (Value::Text(_) | Value::Json(_))])
                if self.is_strict && value.order(literal).is_none() =>
            {
                Err("has a text, an object or an array that the filter cannot order")
            }
            _ => Ok(test.passes(values)),
        }
    }

    /// One condition with the `decisive` answer settles the matter, also beside undecided ones.
    fn settle(&self, conditions: &[Condition], decisive: bool) -> Result<bool, Undecided> {
        let mut otherwise = Ok(!decisive);
        for condition in conditions {
            match self.holds(condition) {
                Ok(answer) if answer == decisive => return Ok(decisive),
                Ok(_) => {}
                undecided => otherwise = otherwise.and(undecided),
            }
        }
        otherwise
    }

    /// Returns nothing for an absent field, and several values for a repeated header.
    fn values(&self, field: &Field, test: &Test) -> Result<Vec<Value<'a>>, Undecided> {
        let Candidate { topic, partition, record, .. } = *self.candidate;
        let number = |number: i64| vec![Value::Number(number.to_string().into())];

        Ok(match field {
            Field::Content(part, path) => {
                let found = if path.is_empty() { self.whole(*part, test) } else { self.inside(*part, path) };
                found.map_err(|reason| Undecided { part: *part, reason: reason.to_owned() })?
            }
            Field::Header(name) => {
                let named = record.headers.iter().filter(|header| header.key == name.as_bytes());
                named.map(|header| Value::of_header(header.value.as_deref())).collect()
            }
            Field::Headers => {
                let all =
                    record.headers.iter().flat_map(|header| [Some(&header.key[..]), header.value.as_deref()]);
                all.map(Value::of_header).collect()
            }
            Field::Topic => vec![Value::Text(topic.into())],
            Field::Partition => number(partition.into()),
            Field::Offset => number(record.offset.0),
            Field::Timestamp => number(record.timestamp.0),
        })
    }

    fn whole(&self, part: Part, test: &Test) -> Result<Vec<Value<'a>>, &'a str> {
        let reading = self.candidate.readings[part as usize];
        let source = match (reading, self.bytes(part)) {
            (Reading::Failed(reason), _) if test.looks_inside() => return Err(reason),
            (_, None) => return Ok(vec![Value::Null]),
            (Reading::Json(json) | Reading::Schema(json, _) | Reading::Typed(json, _), _) => {
                if !matches!(test, Test::Contains(_)) {
                    return Ok(vec![Value::of_json(json)]);
                }
                json
            }
            (Reading::Text(text), _) => text,
            (_, Some(bytes)) if !test.looks_inside() => return Ok(vec![Value::Binary(bytes)]),
            // Most numbers have a zero byte.
            (_, Some(bytes)) => str::from_utf8(bytes)
                .ok()
                .filter(|text| !text.contains('\0'))
                .ok_or("is binary, and needs a decoder")?,
        };

        // Text that is JSON also counts as what it stands for: `"abc"` as `abc`, and `M\u00fcller` as `Müller`.
        let mut values = vec![Value::Text(source.into())];
        match test {
            Test::Contains(_) if source.contains('\\') && json::is_valid(source) => {
                values.push(Value::Text(json::unescape(source)));
            }
            Test::Ordered(..) if source.starts_with('"') && json::is_valid(source) => {
                values = vec![Value::of_json(source)];
            }
            _ if source.starts_with('"') && json::is_valid(source) => values.push(Value::of_json(source)),
            _ => {}
        }
        Ok(values)
    }

    fn inside(&self, part: Part, path: &[Step]) -> Result<Vec<Value<'a>>, &'a str> {
        let document = match (self.candidate.readings[part as usize], self.bytes(part)) {
            (Reading::Failed(reason), _) => return Err(reason),
            (_, None) => return Ok(Vec::new()),
            (Reading::Json(json) | Reading::Schema(json, _) | Reading::Typed(json, _), _) => json,
            (Reading::Text(_), _) => return Err("is not shown as JSON"),
            (Reading::Raw, Some(bytes)) => {
                self.documents[part as usize].get_or_init(|| document(bytes)).ok_or("is not JSON")?
            }
        };

        let found = path.iter().try_fold(document.trim_ascii(), |json, step| step.follow(json));
        Ok(found.map(Value::of_json).into_iter().collect())
    }

    fn bytes(&self, part: Part) -> Option<&'a [u8]> {
        let record = self.candidate.record;
        if part == Part::Key { record.key.as_deref() } else { record.value.as_deref() }
    }
}

fn document(bytes: &[u8]) -> Option<&str> {
    let text = str::from_utf8(bytes).ok()?.trim_start_matches('\u{feff}');
    json::is_valid(text).then_some(text)
}

impl Step {
    /// Of two members with one name the last counts, as in Java, Python and JavaScript.
    fn follow<'a>(&self, json: &'a str) -> Option<&'a str> {
        let mut children = json::children(json);
        let found = if json.starts_with('[') {
            children.nth(self.index?)
        } else {
            children
                .filter(|(name, _)| name.and_then(json::unquote).is_some_and(|name| name == self.name))
                .last()
        };
        found.map(|(_, value)| value)
    }
}

impl Test {
    fn looks_inside(&self) -> bool {
        !matches!(
            self,
            Self::Exists
                | Self::Equals(Literal { is_null: true, .. })
                | Self::Differs(Literal { is_null: true, .. })
        )
    }

    /// An absent field passes no test.
    fn passes(&self, values: &[Value<'_>]) -> bool {
        let mut all = values.iter();
        match self {
            Self::Exists => !values.is_empty(),
            Self::Equals(literal) => all.any(|value| value.equals(literal)),
            Self::Differs(literal) => !values.is_empty() && !all.any(|value| value.equals(literal)),
            Self::Ordered(orders, literal) => {
                all.any(|value| value.order(literal).is_some_and(|order| orders.contains(&order)))
            }
            Self::Contains(literal) => all.any(|value| value.contains(literal)),
        }
    }
}

impl<'a> Value<'a> {
    fn of_json(json: &'a str) -> Self {
        let json = json.trim_ascii();
        match json.as_bytes().first() {
            Some(b'n') => Self::Null,
            Some(b'{' | b'[') => Self::Json(json),
            Some(b'-' | b'0'..=b'9') => Self::Number(json.into()),
            _ => Self::Text(json::unquote(json).unwrap_or(json.into())),
        }
    }

    fn of_header(bytes: Option<&'a [u8]>) -> Self {
        let Some(bytes) = bytes else { return Self::Null };
        str::from_utf8(bytes).map_or(Self::Binary(bytes), |text| Self::Text(text.into()))
    }

    /// Keys, headers and Protobuf's JSON have numbers as text, so a number in the filter also compares with those.
    fn number(&self) -> Option<Number> {
        match self {
            Self::Number(digits) => Some(Number::new(digits)),
            Self::Text(text) if json::is_number(text) => Some(Number::new(text)),
            _ => None,
        }
    }

    fn equals(&self, literal: &Literal) -> bool {
        match self {
            Self::Null => literal.is_null,
            _ if literal.is_null => false,
            _ if literal.number.is_some() && !literal.is_quoted => self.number() == literal.number,
            Self::Text(text) | Self::Number(text) => *text == literal.text,
            Self::Json(json) => *json == literal.text,
            Self::Binary(_) => false,
        }
    }

    fn order(&self, literal: &Literal) -> Option<Ordering> {
        match self {
            Self::Text(text) if literal.is_quoted || literal.number.is_none() => {
                Some(str::cmp(text, &literal.text))
            }
            _ => Some(self.number()?.cmp(literal.number.as_ref()?)),
        }
    }

    fn contains(&self, literal: &Literal) -> bool {
        match self {
            Self::Null => false,
            Self::Text(text) | Self::Number(text) => text.contains(&literal.text),
            Self::Json(json) if json.starts_with('[') => json::children(json)
                .map(|(_, element)| Value::of_json(element))
                .any(|element| match element {
                    Value::Json(inner) => json::unescape(inner).contains(&literal.text),
                    scalar => scalar.equals(literal),
                }),
            Self::Json(json) => json::unescape(json).contains(&literal.text),
            Self::Binary(bytes) => memchr::memmem::find(bytes, literal.text.as_bytes()).is_some(),
        }
    }
}

#[cfg(test)]
mod tests;

//! From a valid Avro schema to its rules. Each step removes the `arg.properties` that it uses, so the rest is reported.

use crate::{
    error::{Unusable, invalid},
    numbers::{NumberType, Numbers, lengths},
    rule::{Field, Middle, Rule},
    text::Texts,
};
use serde_json::{Value as Json, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

const PROPERTIES: &str = "arg.properties";
const USUAL_LENGTHS: Range<usize> = 8..16;
/// The values and characters of all options.
const OPTION_STEPS: usize = 1 << 22;
const PRECISION_MAX: i64 = 1000;

type Properties = serde_json::Map<String, Json>;

#[derive(Default)]
pub struct Compiler {
    pub remarks: BTreeSet<String>,
    pub counters: usize,
    /// A record has no entry until its last field is compiled.
    named: BTreeMap<String, Arc<Rule>>,
    option_steps: usize,
}

impl Compiler {
    pub fn compile(&mut self, json: &Json, outer: &str) -> Result<Arc<Rule>, Unusable> {
        if let Json::Array(_) = json {
            let branches = some_items(json)?.iter().map(|branch| self.compile(branch, outer));
            return Ok(Arc::new(Rule::Union(branches.collect::<Result<_, _>>()?)));
        }
        let word = json.as_str().or(json["type"].as_str()).unwrap_or_default();
        if let Some(rule) =
            self.named.get(&full_name(word, outer)).or(self.named.get(word)).filter(|_| json.is_string())
        {
            return Ok(rule.clone());
        }

        let mut properties = match &json[PROPERTIES] {
            Json::Null => Properties::new(),
            Json::Object(properties) => properties.clone(),
            _ => return Err(invalid("arg.properties must be an object")),
        };
        let is_named = matches!(word, "record" | "error" | "enum" | "fixed");
        let name = json["name"].as_str().filter(|_| is_named);
        let name = name.map(|name| full_name(name, json["namespace"].as_str().unwrap_or(outer)));
        let namespace = name.as_ref().map_or(outer, |name| name.rsplit_once('.').map_or("", |parts| parts.0));

        let rule = Arc::new(match properties.remove("options") {
            Some(options) => {
                let plain = self.plain(word, json, namespace, &mut Properties::new())?;
                self.options(plain, &options)?
            }
            None => self.plain(word, json, namespace, &mut properties)?,
        });
        self.remarks.extend(
            properties.keys().map(|unused| format!("{unused} in the {PROPERTIES} of a {word} has no effect")),
        );
        self.named.extend(name.map(|name| (name, rule.clone())));
        Ok(rule)
    }

    fn plain(
        &mut self,
        word: &str,
        json: &Json,
        namespace: &str,
        properties: &mut Properties,
    ) -> Result<Rule, Unusable> {
        Ok(match word {
            "null" => Rule::Null,
            "boolean" => self.boolean(properties)?,
            "int" => self.number(NumberType::Int, properties)?,
            "long" => self.number(NumberType::Long, properties)?,
            "float" => self.number(NumberType::Float, properties)?,
            "double" => self.number(NumberType::Double, properties)?,
            "bytes" | "fixed" if json["logicalType"] == "decimal" => {
                self.number(decimal_type(json)?, properties)?
            }
            "bytes" => Rule::Bytes(take_lengths(properties)?.unwrap_or(USUAL_LENGTHS)),
            "fixed" => Rule::Fixed(lengths(&json["size"])?.start),
            "string" => self.string(json, properties)?,
            "enum" => Rule::Enum(some_items(&json["symbols"])?.to_vec()),
            "array" => Rule::Array {
                lengths: take_lengths(properties)?.unwrap_or(USUAL_LENGTHS),
                item: self.compile(&json["items"], namespace)?,
            },
            "map" => {
                let keys = properties.remove("keys").unwrap_or_else(|| json!({"length": 1}));
                Rule::Map {
                    lengths: take_lengths(properties)?.unwrap_or(USUAL_LENGTHS),
                    key: self.compile(&json!({"type": "string", PROPERTIES: keys}), namespace)?,
                    value: self.compile(&json["values"], namespace)?,
                }
            }
            "record" | "error" => {
                let fields = json["fields"].as_array().into_iter().flatten();
                Rule::Record(fields.map(|field| self.field(field, namespace)).collect::<Result<_, _>>()?)
            }
            _ => return Err(Unusable::NeedsJava(format!("the type {word}"))),
        })
    }

    fn field(&mut self, json: &Json, namespace: &str) -> Result<Field, Unusable> {
        let name = json["name"].as_str().unwrap_or_default().to_owned();
        if json.get(PROPERTIES).is_some() {
            self.remarks
                .insert(format!("{PROPERTIES} of the field {name} has no effect; move it into its type"));
        }

        let rule = self.compile(&json["type"], namespace).map_err(|error| error.in_field(&name))?;
        Ok(Field { name, rule, default: json.get("default").cloned() })
    }

    fn options(&mut self, plain: Rule, options: &Json) -> Result<Rule, Unusable> {
        if options.is_object() {
            return Err(Unusable::NeedsJava("a file of options".to_owned()));
        }

        let mut steps = OPTION_STEPS - self.option_steps;
        let mut values = Vec::new();
        for (number, option) in (1..).zip(some_items(options)?) {
            match plain.encode(option, &mut steps) {
                Some(bytes) => values.push(bytes),
                None => {
                    return Err(invalid(format!("option {number} does not fit the type, or is too large")));
                }
            }
        }
        self.option_steps = OPTION_STEPS - steps;
        Ok(Rule::Options { values, plain: Box::new(plain) })
    }

    fn iteration(&mut self, kind: NumberType, iteration: &Json) -> Result<Numbers, Unusable> {
        self.counters += 1;
        Numbers::iteration(kind, iteration, self.counters - 1)
    }

    fn number(&mut self, kind: NumberType, properties: &mut Properties) -> Result<Rule, Unusable> {
        let numbers = match properties.remove("iteration") {
            Some(iteration) => self.iteration(kind, &iteration)?,
            None => Numbers::range(kind, properties.remove("range"))?,
        };
        Ok(Rule::Number(kind, numbers))
    }

    fn boolean(&mut self, properties: &mut Properties) -> Result<Rule, Unusable> {
        if let Some(iteration) = properties.remove("iteration") {
            let start = iteration["start"].as_bool().ok_or_else(|| invalid("start must be true or false"))?;
            let count = json!({"start": 0, "restart": 2, "initial": u8::from(start)});
            return Ok(Rule::Toggle(self.iteration(NumberType::Int, &count)?));
        }

        let odds = properties.remove("odds").map_or(Some(0.5), |odds| odds.as_f64());
        let odds = odds.filter(|odds| (0.0..=1.0).contains(odds));
        Ok(Rule::Boolean { odds: odds.ok_or_else(|| invalid("odds must be from 0 to 1"))? })
    }

    fn string(&mut self, json: &Json, properties: &mut Properties) -> Result<Rule, Unusable> {
        const UUID: &str = "[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}";

        let middle = match properties.remove("iteration") {
            Some(iteration) => Middle::Number(self.iteration(NumberType::Long, &iteration)?),
            None => Middle::Text(match (take_text(properties, "regex")?, take_lengths(properties)?) {
                (Some(regex), lengths) => Texts::new(&regex, lengths)?,
                (None, None) if json["logicalType"] == "uuid" => Texts::new(UUID, None)?,
                (None, lengths) => Texts::new("[a-zA-Z0-9]*", lengths.or(Some(USUAL_LENGTHS)))?,
            }),
        };

        let prefix = take_text(properties, "prefix")?.unwrap_or_default();
        let suffix = take_text(properties, "suffix")?.unwrap_or_default();
        Ok(Rule::String { prefix, middle, suffix })
    }
}

fn full_name(name: &str, namespace: &str) -> String {
    if name.contains('.') || namespace.is_empty() { name.to_owned() } else { format!("{namespace}.{name}") }
}

fn some_items(json: &Json) -> Result<&[Json], Unusable> {
    let items = json.as_array().filter(|items| !items.is_empty());
    Ok(items.ok_or_else(|| invalid("options, symbols and unions must be lists with at least one item"))?)
}

fn decimal_type(json: &Json) -> Result<NumberType, Unusable> {
    let precision = json["precision"].as_i64().unwrap_or(0);
    let scale = json["scale"].as_i64().unwrap_or(0);
    if !(1..=PRECISION_MAX).contains(&precision) || !(0..=precision).contains(&scale) {
        return Err(invalid(format!(
            "a decimal needs a precision up to {PRECISION_MAX}, and no greater scale"
        )));
    }

    let size = if json["type"] == "fixed" { Some(lengths(&json["size"])?.start) } else { None };
    Ok(NumberType::Decimal { precision, scale, size })
}

fn take_lengths(properties: &mut Properties) -> Result<Option<Range<usize>>, Unusable> {
    properties.remove("length").as_ref().map(lengths).transpose()
}

fn take_text(properties: &mut Properties, name: &str) -> Result<Option<String>, Unusable> {
    match properties.remove(name) {
        None => Ok(None),
        Some(Json::String(text)) => Ok(Some(text)),
        Some(_) => Err(invalid(format!("{name} must be a string"))),
    }
}

//! The records of a connector's schema.

use crate::{
    compile::Compiler,
    error::{Unusable, invalid},
    keys,
    rule::{Output, Rule},
    schema,
};
use fastrand::Rng;
use klamm_connect_converters::avro::Decoder;
use klamm_connect_core::{Data, DataError, Key, Kind, Problem, Schema, Settings, Value};
use std::sync::Arc;

pub struct Generator {
    pub warnings: Vec<Problem>,
    root: Arc<Rule>,
    decoder: Decoder,
    /// How many values each `iteration` has given.
    counters: Vec<i64>,
    key_field: Option<usize>,
    no_key: Data,
}

pub struct Sample {
    pub key: Data,
    pub value: Data,
    /// Its bytes and values.
    pub cost: usize,
}

impl Generator {
    pub fn new(settings: &Settings) -> Result<Self, Problem> {
        let mut sources = vec![keys::QUICKSTART, keys::TEXT, keys::FILE];
        sources.retain(|key| !settings.text(key).is_empty());
        let [source] = &sources[..] else {
            return Err(Problem::error(
                keys::QUICKSTART.name,
                "set exactly one of quickstart, schema.string and schema.filename",
            ));
        };

        let (json, usual_key) =
            schema::load(source, settings.text(source)).map_err(|error| error.into_problem(source))?;
        let mut generator = Self::compile(&json, source).map_err(|error| error.into_problem(source))?;

        if let Some(name) = settings.get(&keys::KEY_FIELD).filter(|name| !name.is_empty()).or(usual_key) {
            let Some(position) = generator.decoder.schema().position(name) else {
                return Err(Problem::error(keys::KEY_FIELD.name, format!("the schema has no field {name}")));
            };
            generator.key_field = Some(position);
        }
        Ok(generator)
    }

    fn compile(json: &str, source: &Key) -> Result<Self, Unusable> {
        let mut compiler = Compiler::default();
        let tree: serde_json::Value = serde_json::from_str(json).map_err(invalid)?;
        if tree["type"] != "record" {
            return Err(invalid("the schema must be a record"));
        }

        // The decoder limits the depth of a schema, and so that of the recursion in the rules.
        let decoder = Decoder::new(json).map_err(|_| {
            Unusable::NeedsJava("a schema that contains itself, or is this large,".to_owned())
        })?;
        Ok(Self {
            root: compiler.compile(&tree, "")?,
            decoder,
            warnings: compiler
                .remarks
                .into_iter()
                .map(|remark| Problem::warning(source.name, remark))
                .collect(),
            counters: vec![0; compiler.counters],
            key_field: None,
            no_key: Data::new(&Schema::of(Kind::String).optional(true).shared(), Value::Null),
        })
    }

    /// As in Java, each `iteration` goes on as if each record had used it once.
    pub fn skip(&mut self, records: i64) {
        self.counters.fill(records);
    }

    pub fn generate(&mut self, random: &mut Rng) -> Result<Sample, DataError> {
        let mut output = Output { bytes: Vec::new(), values: 0, random, counters: &mut self.counters };
        self.root.generate(&mut output)?;
        let value = self.decoder.read(&output.bytes)?;

        let key = match (&value, self.key_field) {
            (Value::Struct(row), Some(at)) => {
                let schema = &row.schema.fields()[at].schema;
                // In Avro the default belongs to the field, and the key has only its type.
                let bare = schema
                    .default
                    .is_some()
                    .then(|| Schema { default: None, ..Schema::clone(schema) }.shared());
                Data::new(bare.as_ref().unwrap_or(schema), row.values[at].clone())
            }
            _ => self.no_key.clone(),
        };
        Ok(Sample { key, value: Data::new(self.decoder.schema(), value), cost: output.cost() })
    }
}

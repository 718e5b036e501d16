//! The topic and the schemas of one version of a table.

use super::{columns::Edit, names};
use crate::{
    Config, Row, Table, TableName, carried, generated, settings,
    source_block::{field, versioned},
};
use klamm_connect_core::{
    Data, Field, Header, Kind, Problem, Schema, SchemaRef, Struct, Value,
    carried::{Carried, Cause, KEY, UNKNOWN_TYPE, VALUE, key_text},
    evolution::{Stamp, UNAVAILABLE_TEXTS, unchanged_header},
};
use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

pub struct Layout {
    pub table: Arc<Table>,
    pub topic: Arc<str>,
    pub envelope: SchemaRef,
    pub stamp: Option<Header>,
    /// Set if its rows get [numbers](super::Numbers).
    pub series: Option<String>,
    key_columns: Vec<usize>,
    key_schema: SchemaRef,
    row_schema: SchemaRef,
    /// The record has the column as a field.
    is_included: Vec<bool>,
    /// The field of each column that the filters let pass.
    names: Vec<Option<String>>,
    edits: Vec<(usize, Edit)>,
    /// See [`Carried::inputs`].
    inputs: HashMap<usize, Vec<String>>,
}

impl Layout {
    pub fn new(
        config: &Config,
        table: &Arc<Table>,
        source: &SchemaRef,
        transaction: &SchemaRef,
    ) -> Result<Self, Problem> {
        let topic = table_topic(config, &table.name);
        let mode = config.settings.choice(&settings::SCHEMA_NAMES);
        let name = |suffix: &str| names::adjust(&format!("{topic}.{suffix}"), mode, true);

        let computed = table.inputs.iter().map(|(index, inputs)| (&table.columns[*index].name, inputs));
        let withheld = generated::withheld(config, &table.name, computed)?;

        let mut fields = Vec::new();
        let mut is_included = Vec::new();
        let mut field_names = Vec::new();
        let mut edits = Vec::new();
        for (index, column) in table.columns.iter().enumerate() {
            let is_wanted =
                config.filter.has_column(&table.name, &column.name)? && !withheld.contains(&&column.name);
            let spelling = config.settings.choice(&settings::FIELD_NAMES);
            field_names.push(is_wanted.then(|| names::adjust(&column.name, spelling, false)));
            is_included.push(is_wanted && column.schema != *UNKNOWN_TYPE);

            if is_wanted {
                let mut schema = Schema::clone(&column.schema);
                schema.optional |= table.relaxed.contains(&index);
                let length = table.lengths.get(index).copied().flatten();
                let edit = config.column_rules.edit(
                    &format!("{}.{}", table.name, column.name),
                    length,
                    &mut schema,
                )?;

                edits.extend(edit.map(|edit| (index, edit)));
                fields.extend(
                    is_included[index].then(|| Field { name: column.name.clone(), schema: schema.shared() }),
                );
            }
        }
        let row_schema = struct_of(config, fields)?.named(name("Value")).optional(true).shared();

        let key_columns = key_columns(config, table)?;
        let mut key_names = key_columns.iter().map(|index| &table.columns[*index].name);
        if let Some(column) = key_names.find(|column| withheld.contains(column)) {
            return Err(generated::refuse_key(&table.name, column));
        }
        let key_fields = key_columns.iter().map(|index| table.columns[*index].clone()).collect();
        let key_schema = struct_of(config, key_fields)?.named(name("Key")).shared();

        let blocks = [
            ("before", &row_schema),
            ("after", &row_schema),
            ("source", source),
            ("transaction", transaction),
        ];
        let mut fields =
            Vec::from(blocks.map(|(name, schema)| Field { name: name.to_owned(), schema: schema.clone() }));
        fields.push(field("op", Kind::String, false));
        fields.extend(["ts_ms", "ts_us", "ts_ns"].map(|name| field(name, Kind::Int64, true)));
        let envelope = versioned(&name("Envelope"), 2, fields).shared();

        let stamp = table.stamp.clone().filter(|_| config.settings.flag(&settings::CONTEXT_HEADERS));
        let stamp = stamp.map(|mut stamp| {
            let is_sent = |index: usize| field_names[index].is_some() || key_columns.contains(&index);
            stamp.retain(|name| {
                table.columns.iter().position(|column| column.name == name).is_some_and(is_sent)
            });
            stamp.writer = config.writer(&table.name);

            let mode = config.settings.choice(&settings::FIELD_NAMES);
            stamp.with_names(|name| names::adjust(name, mode, false))
        });
        let is_numbered = key_columns.is_empty() && !config.is_routed(&table.name)?;

        Ok(Self {
            stamp: stamp.as_ref().map(Stamp::header),
            series: stamp.filter(|_| is_numbered).map(|stamp| stamp.series()),
            table: table.clone(),
            topic: topic.into(),
            envelope,
            key_columns,
            key_schema,
            row_schema,
            is_included,
            names: field_names,
            edits,
            inputs: shown_inputs(config, table)?,
        })
    }

    /// `found` gets the true values that the key lacks.
    pub fn key(&self, row: &Row, found: &mut Vec<Carried>) -> Data {
        if self.key_columns.is_empty() {
            return Data::default();
        }

        let values = self.key_columns.iter().zip(self.key_schema.fields()).map(|(index, field)| {
            let mut value = row[*index].clone();
            if let Some((cause, text)) = carried::take(&mut value) {
                found.push(Carried::new(&[KEY, &field.name], cause, Some(text)));
            }
            value
        });
        super::data(&self.key_schema, values.collect())
    }

    /// Lets a sink take the large values that a changed key lacks from the row of the former key.
    pub fn other_key(key: &Data) -> Vec<Carried> {
        let Value::Struct(key) = &key.value else { return Vec::new() };
        key.iter()
            .map(|(field, value)| Carried::new(&[KEY, &field.name], Cause::OtherKey, Some(key_text(value))))
            .collect()
    }

    pub fn has_same_key(&self, one: &Row, other: &Row) -> bool {
        self.key_columns.iter().all(|index| match (&one[*index], &other[*index]) {
            // NaN is a valid key.
            (Value::Float32(one), Value::Float32(other)) => one.to_bits() == other.to_bits(),
            (Value::Float64(one), Value::Float64(other)) => one.to_bits() == other.to_bits(),
            (one, other) => one == other,
        })
    }

    /// Names the unchanged values for whose type there is no placeholder.
    pub fn unchanged(&self, row: &Row, unavailable: &[usize]) -> Option<Header> {
        let nulls = unavailable.iter().filter(|index| self.is_included[**index] && row[**index].is_null());

        let mut names = nulls.filter_map(|index| self.names[*index].as_deref()).peekable();
        names.peek().is_some().then(|| unchanged_header(names))
    }

    /// Filters and masks the row in place. `found` gets the true values that `block` of the event lacks.
    pub fn value(&self, mut row: Row, unavailable: &[usize], block: &str, found: &mut Vec<Carried>) -> Value {
        assert_eq!(row.len(), self.is_included.len(), "a mask must not hit another column");

        let mut edits = self.edits.iter().peekable();
        for (index, value) in row.iter_mut().enumerate() {
            let Some(name) = &self.names[index] else { continue };
            let mut exact = carried::take(value).map(|(cause, text)| (cause, Some(text)));

            if let Some((_, edit)) = edits.next_if(|edit| edit.0 == index) {
                edit.apply(value, unavailable.contains(&index));
                // An edit changes only text and bytes, and leaves a text behind if it masks.
                exact.take_if(|_| matches!(value, Value::String(_) | Value::Bytes(_)));
            }
            if !self.is_included[index] {
                let text = match std::mem::take(value) {
                    Value::String(text) => Some(text),
                    _ => unavailable.contains(&index).then(|| UNAVAILABLE_TEXTS[0].to_owned()),
                };
                exact = Some((Cause::UnknownType, text));
            }
            found.extend(exact.map(|(cause, text)| Carried {
                inputs: self.inputs.get(&index).cloned().unwrap_or_default(),
                ..Carried::new(&[VALUE, block, name], cause, text)
            }));
        }

        let mut is_included = self.is_included.iter();
        row.retain(|_| is_included.next() == Some(&true));
        Value::Struct(Struct { schema: self.row_schema.clone(), values: row })
    }
}

pub fn table_topic(config: &Config, name: &TableName) -> String {
    let parts = [config.prefix.as_str(), &name.namespace, &name.table];
    names::topic(&parts.join(config.settings.text(&settings::DELIMITER)))
}

/// A column with an input that the source hides is sent only because the user has named it.
fn shown_inputs(config: &Config, table: &Table) -> Result<HashMap<usize, Vec<String>>, Problem> {
    let mode = config.settings.choice(&settings::FIELD_NAMES);
    let mut shown: HashMap<_, Vec<_>> = HashMap::new();

    for (index, inputs) in &table.inputs {
        for input in inputs {
            if !config.hides_column(&table.name, input)? {
                shown.entry(*index).or_default().push(names::adjust(input, mode, false));
            }
        }
    }
    Ok(shown)
}

fn key_columns(config: &Config, table: &Table) -> Result<Vec<usize>, Problem> {
    let mut ranked = Vec::new();
    for (index, column) in
        table.columns.iter().enumerate().filter(|(_, column)| column.schema != *UNKNOWN_TYPE)
    {
        let rank = config.column_rules.key_rank(&format!("{}.{}", table.name, column.name))?;
        ranked.extend(rank.map(|rank| (rank, index)));
    }

    ranked.sort_unstable();
    Ok(if ranked.is_empty() {
        table.key.clone()
    } else {
        ranked.into_iter().map(|(_, index)| index).collect()
    })
}

fn struct_of(config: &Config, mut fields: Vec<Field>) -> Result<Schema, Problem> {
    let mode = config.settings.choice(&settings::FIELD_NAMES);
    let mut taken = HashSet::new();

    for field in &mut fields {
        field.name = names::adjust(&field.name, mode, false);
        if !taken.insert(field.name.clone()) {
            let message = format!("gives two columns the name {}. Use avro_unicode.", field.name);
            return Err(Problem::error(settings::FIELD_NAMES.name, message));
        }
    }
    Ok(Schema::of(Kind::Struct(fields)))
}

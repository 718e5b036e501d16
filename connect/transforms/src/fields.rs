//! The fields of a struct, or of a map without a schema.

use klamm_connect_core::{Data, DataError, Defaults, Field, Kind, Schema, SchemaRef, Struct, Value};

#[derive(Default)]
pub struct Fields {
    pub schema: Option<SchemaRef>,
    pub values: Vec<(String, Value)>,
}

impl Fields {
    pub fn of(data: Data, defaults: Defaults) -> Result<Self, DataError> {
        match (data.schema, data.value) {
            (Some(_), Value::Struct(Struct { schema, values })) => {
                let named = schema.fields().iter().zip(values).map(|(field, value)| {
                    let default = defaults.for_null(&field.schema).filter(|_| value.is_null());
                    (field.name.clone(), default.cloned().unwrap_or(value))
                });
                Ok(Self { values: named.collect(), schema: Some(schema) })
            }
            (None, Value::Map(entries)) => {
                let named = entries.into_iter().map(|entry| match entry {
                    (Value::String(name), value) => Ok((name, value)),
                    _ => Err(DataError("the keys of a map are not strings".to_owned())),
                });
                Ok(Self { values: named.collect::<Result<_, _>>()?, schema: None })
            }
            (_, Value::Null) => {
                Err(DataError("null has no fields; RecordIsTombstone can skip it".to_owned()))
            }
            _ => Err(DataError("it has no fields; check the converter, or use HoistField first".to_owned())),
        }
    }

    pub fn get(&self, name: &str) -> Value {
        self.values.iter().find(|one| one.0 == name).map(|one| one.1.clone()).unwrap_or_default()
    }

    pub fn put(&mut self, name: &str, value: Value) {
        match self.values.iter_mut().find(|one| one.0 == name) {
            Some(one) => one.1 = value,
            None => self.values.push((name.to_owned(), value)),
        }
    }

    /// A map gets a field that it lacks, and a struct does not.
    pub fn change(
        &mut self,
        name: &str,
        change: impl FnOnce(Value) -> Result<Value, DataError>,
    ) -> Result<(), DataError> {
        if self.schema.is_none() || self.values.iter().any(|one| one.0 == name) {
            let value =
                change(self.get(name)).map_err(|error| DataError(format!("field {name}: {error}")))?;
            self.put(name, value);
        }
        Ok(())
    }

    pub fn field(&self, name: &str) -> Result<Option<&Field>, DataError> {
        self.schema.as_ref().map(|schema| field(schema, name)).transpose()
    }

    /// Replaces the schema, if there is one. The values must be in the order of its fields.
    pub fn finish(
        self,
        schema: impl FnOnce(&SchemaRef) -> Result<SchemaRef, DataError>,
    ) -> Result<Data, DataError> {
        let Some(schema) = self.schema.as_ref().map(schema).transpose()? else {
            let entries = self.values.into_iter().map(|(name, value)| (Value::String(name), value));
            return Ok(Data::schemaless(Value::Map(entries.collect())));
        };
        let values = self.values.into_iter().map(|one| one.1).collect();
        Ok(Data::new(&schema, Value::Struct(Struct { schema: schema.clone(), values })))
    }
}

pub fn field<'a>(schema: &'a Schema, name: &str) -> Result<&'a Field, DataError> {
    let found = schema.fields().iter().find(|field| field.name == name);
    found.ok_or_else(|| DataError(format!("the record has no field {name}")))
}

/// A struct with the name, version, description and parameters of `old`.
pub fn structure(old: &Schema, fields: Vec<Field>) -> Result<Schema, DataError> {
    let mut names = std::collections::BTreeSet::new();
    if let Some(twice) = fields.iter().find(|field| !names.insert(&field.name)) {
        return Err(DataError(format!("the record would have the field {} twice", twice.name)));
    }
    Ok(Schema { kind: Kind::Struct(fields), optional: false, default: None, ..old.clone() })
}

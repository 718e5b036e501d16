//! The shared parts of the transformations.

use crate::Built;
use klamm_connect_core::{Data, DataError, Distortions, Key, Problem, Record, SchemaRef, Settings, Type};
use std::sync::Arc;

pub const DEFAULTS: Key =
    Key::new("replace.null.with.default", Type::Boolean, "true", "The default of a field stands for null.");

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Key,
    Value,
}

impl Side {
    pub fn of(self, record: &mut Record) -> &mut Data {
        if self == Self::Key { &mut record.key } else { &mut record.value }
    }

    /// A step that replaces the key or the value.
    pub fn step(self, mut change: impl FnMut(Data) -> Result<Data, DataError> + Send + 'static) -> Built {
        self.lossy_step(move |data, _| change(data))
    }

    /// The same, for a change that can distort values.
    pub fn lossy_step(
        self,
        mut change: impl FnMut(Data, &mut Distortions) -> Result<Data, DataError> + Send + 'static,
    ) -> Built {
        Ok(Box::new(move |record, context| {
            let data = self.of(record);
            *data = change(std::mem::take(data), &mut context.distortions)?;
            Ok(true)
        }))
    }

    /// Like [`Side::step`], but null passes unchanged.
    pub fn unless_null(
        self,
        mut change: impl FnMut(Data) -> Result<Data, DataError> + Send + 'static,
    ) -> Built {
        self.step(move |data| if data.value.is_null() { Ok(data) } else { change(data) })
    }
}

/// The schemas that a step made of the last ones that it saw. Equal input gives the same `Arc`.
#[derive(Default)]
pub struct Schemas(Vec<(SchemaRef, SchemaRef)>);

impl Schemas {
    const MOST: usize = 64;

    pub fn get(
        &mut self,
        old: &SchemaRef,
        make: impl FnOnce() -> Result<klamm_connect_core::Schema, DataError>,
    ) -> Result<SchemaRef, DataError> {
        let same = self.0.iter().find(|(known, _)| Arc::ptr_eq(known, old));
        if let Some((_, new)) = same.or_else(|| self.0.iter().find(|(known, _)| known == old)) {
            return Ok(new.clone());
        }
        let new = make()?.shared();
        self.0.truncate(Self::MOST - 1);
        self.0.insert(0, (old.clone(), new.clone()));
        Ok(new)
    }
}

pub fn names(settings: &Settings, key: &Key) -> Vec<String> {
    settings.list(key).into_iter().map(str::to_owned).collect()
}

pub fn some_names(settings: &Settings, key: &Key) -> Result<Vec<String>, Problem> {
    Some(names(settings, key))
        .filter(|names| !names.is_empty())
        .ok_or_else(|| Problem::error(key.name, "is empty"))
}

//! The shared parts of the transformations.

use crate::{Built, StepContext};
use klamm_connect_core::{Data, DataError, Defaults, Distortion, Key, Problem, Record, SchemaRef, Settings};
use std::sync::Arc;

pub const DEFAULTS: Key = Defaults::KEY;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Key,
    Value,
}

impl Side {
    pub fn defaults(self, settings: &Settings) -> Defaults {
        Defaults::of(settings, self == Self::Key)
    }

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
        mut change: impl FnMut(Data, &mut Findings<'_>) -> Result<Data, DataError> + Send + 'static,
    ) -> Built {
        Ok(Box::new(move |record, context| {
            let data = self.of(record);
            *data = change(std::mem::take(data), &mut Findings { side: self, context })?;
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

/// Where a step notes the values that Java's conversion gets wrong.
pub struct Findings<'a> {
    side: Side,
    context: &'a mut StepContext,
}

impl Findings<'_> {
    pub fn add_if(&mut self, is_changed: bool, distortion: Distortion, field: &str) {
        match self.side {
            _ if !is_changed => {}
            Side::Key => self.context.of_key.add(distortion, field),
            Side::Value => self.context.of_value.add(distortion, field),
        }
    }

    /// Chooses the right result, unless the user has accepted Java's. A key must keep its bytes, so it gets Java's,
    /// as a distortion.
    pub fn choose<T: PartialEq>(&mut self, right: T, java: T, distortion: Distortion, field: &str) -> T {
        if right == java || self.side == Side::Key || self.context.accepted.contains(&distortion) {
            self.add_if(right != java, distortion, field);
            return java;
        }
        self.context.corrected.add(distortion, field);
        right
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

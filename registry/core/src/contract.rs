//! The contract of a topic: its records name schemas of its subject, and may have to decode with them.

use crate::{
    Error, Store,
    store::{CACHE_BYTES, Version},
    subject::{DEFAULT_CONTEXT, Subject},
};
pub use klamm_registry_formats::framing::Part;
use klamm_registry_formats::{
    Schema,
    framing::{self, SchemaId},
    limits::Budget,
};
use std::collections::{BTreeMap, btree_map::Entry};

/// Checks the keys or the values of one batch.
pub struct ContractCheck<'a> {
    store: &'a Store,
    subject: Subject,
    part: Part,
    decodes: bool,
    /// The schema of the last record. Most batches have only one.
    last: Option<(SchemaId, &'a Version)>,
    /// A record without a header meets the contract if it begins with these bytes.
    accepted_prefix: Option<[u8; 5]>,
    has_missed: bool,
    /// By id. The batch keeps its schemas, or records that take turns could have each other's evicted and parsed again.
    schemas: BTreeMap<i32, Result<Schema, Error>>,
    schema_bytes: usize,
    budget: Budget,
}

impl<'a> ContractCheck<'a> {
    #[must_use]
    pub fn new(store: &'a Store, topic: &str, part: Part, decodes: bool) -> Self {
        let subject = Subject::within(DEFAULT_CONTEXT, &format!("{topic}-{}", part.name()));
        Self {
            store,
            subject: store.without_alias(&subject),
            part,
            decodes,
            last: None,
            accepted_prefix: None,
            has_missed: false,
            schemas: BTreeMap::new(),
            schema_bytes: 0,
            budget: Budget::for_batch(),
        }
    }

    /// Returns true if a record has named a schema that the subject lacks. A newer store may have it.
    #[must_use]
    pub fn has_missed(&self) -> bool {
        self.has_missed
    }

    /// Returns the reason if `data` breaks the contract. `header` is the value of [`Part::header`].
    #[inline]
    pub fn check(&mut self, header: Option<&[u8]>, data: &[u8]) -> Result<(), String> {
        if header.is_none() && self.accepted_prefix.is_some_and(|prefix| data.starts_with(&prefix)) {
            return Ok(());
        }
        self.check_fully(header, data)
    }

    fn check_fully(&mut self, header: Option<&[u8]>, data: &[u8]) -> Result<(), String> {
        let part = self.part.name();
        let framed =
            framing::read(header, data).map_err(|error| format!("its {part} names no schema: {error}"))?;
        let version = match self.last {
            Some((id, version)) if id == framed.id => version,
            _ => self.find(framed.id)?,
        };
        if !self.decodes {
            let is_prefixed = header.is_none() && matches!(framed.id, SchemaId::Id(_));
            self.accepted_prefix = data.first_chunk().copied().filter(|_| is_prefixed);
            return Ok(());
        }
        let id = version.id;
        let schema = match self.schemas.entry(id) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(_) if self.schema_bytes > CACHE_BYTES => {
                return Err("the batch names too many large schemas; send smaller batches".to_owned());
            }
            Entry::Vacant(new) => {
                let parsed = self.store.parsed(&self.subject, &version.stored);
                self.schema_bytes += parsed.as_ref().map_or(0, Schema::memory_bytes);
                new.insert(parsed)
            }
        };
        let schema =
            schema.as_ref().map_err(|error| format!("the schema {id} of its {part} is unusable: {error}"))?;
        schema
            .check_within(&framed.payload(), &mut self.budget)
            .map_err(|error| format!("its {part} does not decode with the schema {id}: {error}"))
    }

    fn find(&mut self, id: SchemaId) -> Result<&'a Version, String> {
        let found = self.store.visible(&self.subject, false).rev().find(|one| match id {
            SchemaId::Id(id) => one.id == id,
            SchemaId::Guid(guid) => one.stored.guid.0 == guid,
        });
        self.last = found.map(|version| (id, version));
        self.has_missed |= found.is_none();
        let (part, subject) = (self.part.name(), &self.subject);
        found.ok_or_else(|| {
            format!("its {part} names the schema {id}, which is no version of the subject {subject}")
        })
    }
}

//! The parsed schemas that were used last. All snapshots of a store share them.

#![expect(clippy::disallowed_types, reason = "the lock guards a cache, on whose content no answer depends")]

use super::Stored;
use klamm_registry_formats::{Invalid, Schema};
use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

/// A schema that is larger than this stays until the next one is parsed.
pub const CACHE_BYTES: usize = 64 << 20;

/// A failure is kept too, since it takes as long to find.
pub type Parsed = Result<Schema, Invalid>;

#[derive(Debug, Default)]
pub struct Cache(Mutex<Entries>);

#[derive(Debug, Default)]
struct Entries {
    /// By [`Stored::cache_key`], with the tick of the last use.
    by_key: BTreeMap<u64, (Parsed, u64)>,
    keys_by_use: BTreeMap<u64, u64>,
    ticks: u64,
    bytes: usize,
}

impl Cache {
    pub fn get(&self, stored: &Stored) -> Option<Parsed> {
        let key = *stored.cache_key.get()?;
        let entries = &mut *self.lock();
        let (parsed, last_use) = entries.by_key.get_mut(&key)?;

        entries.ticks += 1;
        entries.keys_by_use.remove(last_use);
        entries.keys_by_use.insert(entries.ticks, key);
        *last_use = entries.ticks;
        Some(parsed.clone())
    }

    pub fn insert(&self, stored: &Stored, parsed: Parsed) {
        // Declared first, so that the schemas are freed after the lock.
        let mut evicted = Vec::new();
        let entries = &mut *self.lock();
        entries.ticks += 1;
        let key = *stored.cache_key.get_or_init(|| entries.ticks);
        if entries.by_key.contains_key(&key) {
            return; // another thread has parsed it meanwhile
        }

        entries.bytes += bytes_of(&parsed);
        while entries.bytes > CACHE_BYTES
            && let Some((_, oldest)) = entries.keys_by_use.pop_first()
        {
            let (old, _) = entries.by_key.remove(&oldest).expect("both maps have the same keys");
            entries.bytes -= bytes_of(&old);
            evicted.push(old);
        }
        entries.by_key.insert(key, (parsed, entries.ticks));
        entries.keys_by_use.insert(entries.ticks, key);
    }

    fn lock(&self) -> MutexGuard<'_, Entries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn bytes_of(parsed: &Parsed) -> usize {
    parsed.as_ref().map_or_else(|invalid| 1024 + invalid.to_string().len(), Schema::memory_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Store, subject::Subject};
    use klamm_registry_formats::Format;

    #[test]
    fn the_schemas_that_were_not_used_for_longest_make_room() {
        let large =
            Schema::parse(Format::Json, &format!(r#"{{"title":"{}"}}"#, "x".repeat(500_000)), &[]).unwrap();
        let room = CACHE_BYTES / large.memory_bytes();
        let mut store = Store::default();
        for id in 1..=room + 2 {
            let key = format!(r#"{{"keytype":"SCHEMA","subject":"a","version":{id}}}"#);
            store
                .apply_encoded(key.as_bytes(), Some(format!(r#"{{"id":{id},"schema":""}}"#).as_bytes()))
                .unwrap();
        }

        let versions = store.versions(&Subject::from("a".to_owned()));
        for version in versions {
            store.cache.insert(&version.stored, Ok(large.clone()));
            store.cache.get(&versions[0].stored);
        }
        let evicted = versions.iter().filter(|one| store.cache.get(&one.stored).is_none());
        assert_eq!(Vec::from_iter(evicted.map(|one| one.id)), [2, 3]);
    }
}

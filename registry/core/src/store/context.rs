//! The ids of one context.

use super::{Place, Stored};
use crate::content::{Content, Guid};
use klamm_registry_formats::Format;
use klamm_types::SharedMap;
use std::sync::{Arc, OnceLock};

#[derive(Clone, Debug, Default)]
pub struct Context {
    pub(super) ids: SharedMap<i32, Identified>,
    /// Indexes that end with the id, because an import may bring one content under several ids.
    pub(super) by_guid: SharedMap<(Guid, i32), ()>,
    pub(super) by_fingerprint: SharedMap<((Guid, Format), i32), ()>,
    /// The highest id that was ever used.
    pub last_id: i32,
}

/// What an id stands for. It exists as long as a version has it.
#[derive(Clone, Debug)]
pub struct Identified {
    pub stored: Arc<Stored>,
    pub uses: Arc<Vec<Place>>,
}

impl Context {
    pub fn get(&self, id: i32) -> Option<&Identified> {
        self.ids.get(&id)
    }

    pub fn id_count(&self) -> usize {
        self.ids.len()
    }

    pub fn with_guid(&self, guid: Guid) -> Option<(i32, &Identified)> {
        let ((found, id), ()) = self.by_guid.floor_by(|(one, _)| one.cmp(&guid))?;
        Some((*id, self.get(*id).filter(|_| *found == guid)?))
    }

    pub fn with_content(&self, content: &Content) -> Option<(i32, &Identified)> {
        let key = (content.fingerprint(), content.format);
        let ((_, id), ()) = self.by_fingerprint.floor_by(|(one, _)| one.cmp(&key))?;
        Some((*id, self.get(*id).filter(|found| found.stored.content == *content)?))
    }

    pub(super) fn reserve(&mut self, id: i32) {
        self.last_id = self.last_id.max(id);
    }

    /// If the log has two contents for one id, the later one gets the id, as in Confluent's registry.
    pub(super) fn add_use(
        &mut self,
        id: i32,
        guid: Option<Guid>,
        content: Content,
        place: Place,
    ) -> Arc<Stored> {
        self.reserve(id);
        let (old, mut uses) = match self.take(id) {
            Some(Identified { stored, uses }) => (Some(stored), uses),
            None => (None, Arc::new(Vec::with_capacity(1))),
        };
        let stored = old.filter(|old| old.content == content).unwrap_or_else(|| {
            let fingerprint = content.fingerprint();
            Arc::new(Stored {
                content,
                guid: guid.unwrap_or(fingerprint),
                fingerprint,
                cache_key: OnceLock::new(),
            })
        });
        Arc::make_mut(&mut uses).push(place);
        self.put(id, Identified { stored: Arc::clone(&stored), uses });
        stored
    }

    pub(super) fn remove_use(&mut self, id: i32, place: &Place) {
        let Some(mut identified) = self.take(id) else { return };
        Arc::make_mut(&mut identified.uses).retain(|one| one != place);
        if !identified.uses.is_empty() {
            self.put(id, identified);
        }
    }

    fn take(&mut self, id: i32) -> Option<Identified> {
        let identified = self.ids.remove(&id)?;
        let stored = &identified.stored;
        self.by_guid.remove(&(stored.guid, id));
        self.by_fingerprint.remove(&((stored.fingerprint, stored.content.format), id));
        Some(identified)
    }

    fn put(&mut self, id: i32, identified: Identified) {
        let stored = &identified.stored;
        self.by_guid.insert((stored.guid, id), ());
        self.by_fingerprint.insert(((stored.fingerprint, stored.content.format), id), ());
        self.ids.insert(id, identified);
    }
}

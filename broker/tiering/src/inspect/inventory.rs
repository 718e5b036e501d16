//! The listing of a whole bucket, in about 80 bytes for each object.

use crate::{error::Result, store::Store};
use klamm_world::{ListKind, ListedObject};
use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering},
};

/// Each kind is read after those that link to it.
const KINDS: [&str; 9] =
    ["identity", "entry", "point", "metadata", "head", "change", "page", "journal", "records"];

pub(super) fn kind_of(key: &str) -> &str {
    key.rsplit(['.', '/']).next().unwrap_or_default()
}

pub(super) struct Item {
    name: Box<str>,
    pub size: u64,
    /// One more than the last entry of the history that needs the object, or 0.
    needed_until: AtomicU64,
}

impl Item {
    pub fn need(&self, entry: u64) {
        self.needed_until.fetch_max(entry.saturating_add(1), Ordering::Relaxed);
    }

    pub fn needed_by(&self) -> Option<u64> {
        self.needed_until.load(Ordering::Relaxed).checked_sub(1)
    }
}

/// For each kind, the sorted objects of each folder.
#[derive(Default)]
pub(super) struct Inventory([BTreeMap<String, Vec<Item>>; KINDS.len()]);

/// Returns the index of the kind, the folder and the name.
fn split(key: &str) -> Option<(usize, &str, &str)> {
    let (folder, name) = key.rsplit_once('/')?;
    let kind = kind_of(name);

    Some((KINDS.iter().position(|known| *known == kind)?, folder, name))
}

impl Inventory {
    pub async fn list(store: &Store) -> Result<Self> {
        let mut inventory = Self::default();
        store.for_each_page("cluster", ListKind::Objects, |page| inventory.add(&page.objects)).await?;

        for items in inventory.0.iter_mut().flat_map(BTreeMap::values_mut) {
            items.sort_unstable_by(|a, b| a.name.cmp(&b.name));
            items.shrink_to_fit();
        }
        Ok(inventory)
    }

    fn add(&mut self, objects: &[ListedObject]) {
        for object in objects {
            let Some((kind, folder, name)) = split(&object.key) else { continue };

            let item = Item { name: name.into(), size: object.size, needed_until: AtomicU64::new(0) };
            self.0[kind].entry(folder.to_owned()).or_default().push(item);
        }
    }

    pub fn get(&self, key: &str) -> Option<&Item> {
        let (kind, folder, name) = split(key)?;
        let items = self.0[kind].get(folder)?;

        items.binary_search_by(|item| (*item.name).cmp(name)).ok().map(|index| &items[index])
    }

    pub fn bytes(&self) -> u64 {
        self.0.iter().flat_map(BTreeMap::values).flatten().map(|item| item.size).sum()
    }

    /// The objects with their keys, in the order in which they must be read.
    pub fn items(&self) -> Box<dyn Iterator<Item = (String, &Item)> + Send + '_> {
        let folders = self.0.iter().flatten();

        Box::new(folders.flat_map(|(folder, items)| {
            items.iter().map(move |item| (format!("{folder}/{}", item.name), item))
        }))
    }
}

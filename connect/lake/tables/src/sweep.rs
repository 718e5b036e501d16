//! Which files a table may delete.
//!
//! A folder can have the files of several tables: a catalog gives the location of a renamed or dropped table to the
//! next one of that name. So a file is deleted only on one of three proofs:
//!
//! 1. Its name has the [`Mark`] of this table.
//! 2. A worker has written it, and a version of this table had it. Such files are older than the marks, or belong to
//!    a file group of Hudi.
//! 3. Another engine has written it into the table's own folders, and the [`Inventory`] says that a version had it.
//!    Files that were imported from elsewhere, or that no commit has named yet, lack this proof.

use crate::{error::Result, formats::Format, inventory::Inventory, keys::digest, store::MARK};
use klamm_world::ListedObject;
use std::{
    collections::{HashMap, HashSet},
    fmt,
};

const UUID_LENGTH: usize = 36;

/// The first half of the UUIDs in the names of one table's files.
pub struct Mark(String);

impl Mark {
    pub fn of(table_id: &str) -> Self {
        let [hash, _] = digest(&[table_id.as_bytes()]);
        Self(format!("{MARK}{:04x}-{:04x}-", hash >> 48, hash & 0xffff))
    }

    pub fn new_uuid(&self) -> String {
        format!("{self}{}", &uuid::Uuid::new_v4().to_string()[self.0.len()..])
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Default)]
pub struct Sweep {
    /// The UUIDs for the second proof. `None` before the first sweep.
    inherited: Option<HashSet<String>>,
    /// The seeded bug: each file of a worker counts as one of this table.
    #[cfg(test)]
    pub ignores_mark: bool,
}

/// The table's folders before a commit.
pub struct Survey {
    /// The keys with the first or second proof.
    own: Vec<String>,
    /// The keys with the third proof.
    foreign: Vec<String>,
    /// The time at which each listed object was written.
    times_ms: HashMap<String, i64>,
}

impl Survey {
    pub fn written_ms(&self, key: &str) -> Option<i64> {
        self.times_ms.get(key).copied()
    }
}

fn name(key: &str) -> &str {
    key.rsplit_once('/').map_or(key, |(_, name)| name)
}

fn uuid(key: &str) -> Option<&str> {
    let name = name(key);
    name[name.find(MARK)?..].get(..UUID_LENGTH)
}

fn folder(key: &str) -> &str {
    &key[..key.len() - name(key).len()]
}

impl Sweep {
    /// Lists the files that are provably the table's own. It must come before a commit, which lets versions expire.
    pub async fn survey(&mut self, format: &mut dyn Format) -> Result<Survey> {
        let listing = format.store().list("").await?;
        let own = self.find_own(format, &listing).await?;
        let foreign = find_foreign(format, &listing).await?;
        format.allow_expiry();

        let times_ms = listing.into_iter().map(|object| (object.key, object.modified_ms)).collect();
        Ok(Survey { own, foreign, times_ms })
    }

    async fn find_own(&mut self, format: &dyn Format, listing: &[ListedObject]) -> Result<Vec<String>> {
        let mark = format.mark();
        let lacks_mark = |uuid: &&str| !uuid.starts_with(&mark.0);
        let mut keys: Vec<String> = listing.iter().map(|object| object.key.clone()).collect();
        keys.retain(|key| uuid(key).is_some());
        #[cfg(test)]
        if self.ignores_mark {
            return Ok(keys);
        }

        let mut known: HashSet<String> = format.state().files.iter().map(|file| file.key.clone()).collect();
        if self.inherited.is_none() && keys.iter().any(|key| uuid(key).filter(lacks_mark).is_some()) {
            known.extend(format.older_files().await?);
        }
        let inherited = self.inherited.get_or_insert_default();
        inherited.extend(known.iter().filter_map(|key| uuid(key)).filter(lacks_mark).map(str::to_owned));

        keys.retain(|key| uuid(key).filter(lacks_mark).is_none_or(|uuid| inherited.contains(uuid)));
        Ok(keys)
    }
}

async fn find_foreign(format: &dyn Format, listing: &[ListedObject]) -> Result<Vec<String>> {
    if !format.collects_garbage() {
        return Ok(Vec::new());
    }

    let stored = Inventory::read(format, listing).await?;
    let mut objects: Vec<&ListedObject> = listing.iter().collect();
    objects.retain(|object| !name(&object.key).contains(MARK) && format.may_own(&object.key));

    if !objects.iter().all(|object| stored.has(object)) {
        let in_versions = format.older_files().await?;
        objects.retain(|object| stored.has(object) || in_versions.contains(&object.key));
    }

    let inventory = Inventory::of(&objects);
    if inventory != stored {
        inventory.write(format).await?;
    }
    Ok(objects.into_iter().map(|object| object.key.clone()).collect())
}

/// Deletes the files that no version needs. `survey` was made before the commit that has just succeeded. Whoever wrote
/// one of these files did so on top of an earlier commit and is fenced now, or has committed it. So no clock is needed.
pub async fn delete(format: &dyn Format, survey: &Survey, needed: &HashSet<String>) -> Result<()> {
    // Somebody may keep a copy of the table in a folder below it.
    let folders: HashSet<&str> = needed.iter().map(|key| folder(key)).chain([format.folder()]).collect();

    // Another program can spell the path of our file in another way, but not its name.
    let names: HashSet<&str> = needed.iter().map(|key| name(key)).collect();
    let keeps_rows = format.state().files.iter().all(|file| needed.contains(&file.key));
    klamm_types::invariant("a sweep keeps the files of the current version", keeps_rows);

    // Other engines may repeat a name in each partition, so there a name only counts if its path was not listed.
    let unlisted: HashSet<&str> =
        needed.iter().filter(|key| !survey.times_ms.contains_key(*key)).map(|key| name(key)).collect();

    let own = survey.own.iter().filter(|key| !names.contains(name(key)) && folders.contains(folder(key)));
    let foreign = survey.foreign.iter().filter(|key| !needed.contains(*key) && !unlisted.contains(name(key)));
    let unneeded = own.chain(foreign).cloned().collect();
    format.store().delete_all(unneeded).await
}

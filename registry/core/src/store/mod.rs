//! The state that the records of `_schemas` give. Copies are cheap, so each request works on a snapshot.
//!
//! A store accepts any sequence of records, also one that another registry has written or that compaction has thinned.
//! It parses no schema: that happens at the first use.

mod cache;
mod context;
mod invariants;

pub(crate) use cache::CACHE_BYTES;
pub(crate) use context::{Context, Identified};

use crate::{
    Code, Error, Record, UnreadableRecord,
    config::{Config, Mode},
    content::{Content, Guid},
    record::VersionValue,
    subject::Subject,
};
use klamm_types::SharedMap;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

/// The source of a restore is taken to have given out fewer ids than this after the restore point.
const RESTORE_ID_MARGIN: i32 = 100_000;

#[derive(Clone, Debug, Default)]
pub struct Store {
    /// The versions of each subject, in rising order. No list is empty.
    subjects: SharedMap<Subject, Arc<Vec<Version>>>,
    contexts: BTreeMap<Arc<str>, Context>,
    /// For a version, the versions whose references name it.
    referrers: SharedMap<Place, Arc<Vec<Place>>>,
    configs: SharedMap<Subject, Arc<Config>>,
    modes: SharedMap<Subject, Mode>,
    /// For a key as we write it, the other spellings under which the log has a value.
    spellings: SharedMap<String, Arc<Vec<String>>>,
    /// New ids are greater than this, in all contexts.
    pub(crate) last_lost_id: i32,
    pub(crate) cache: Arc<cache::Cache>,
}

/// The name of a version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Place {
    pub subject: Subject,
    pub version: i32,
}

#[derive(Clone, Debug)]
pub struct Version {
    pub number: i32,
    pub id: i32,
    /// It is soft-deleted: its id still finds the schema.
    pub deleted: bool,
    pub stored: Arc<Stored>,
}

/// A content, which all versions with its id share.
#[derive(Debug)]
pub struct Stored {
    pub content: Content,
    pub guid: Guid,
    fingerprint: Guid,
    /// Set when it is first parsed.
    cache_key: OnceLock<u64>,
}

/// A version as a request names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Wanted {
    Latest,
    Number(i32),
}

impl Store {
    /// Applies a record of the log. An unreadable one changes nothing, except that its id is not given again.
    pub fn apply_encoded(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), UnreadableRecord> {
        match Record::decode(key, value) {
            Ok(record) => {
                self.note_spelling(&record, key);
                self.apply(record);
            }
            Err(error) => {
                self.apply(Record::salvage(key, value.unwrap_or_default()).unwrap_or(Record::Other));
                return Err(error);
            }
        }
        Ok(())
    }

    /// Notes that the log was restored up to here. Clients, caches and exported records still have the ids of later
    /// schemas, so no other schema may get them.
    pub fn skip_lost_ids(&mut self) {
        let last = self.contexts.values().map(|context| context.last_id).fold(self.last_lost_id, i32::max);
        self.last_lost_id = last.checked_add(RESTORE_ID_MARGIN).unwrap_or(self.last_lost_id);
    }

    fn note_spelling(&mut self, record: &Record, key: &[u8]) {
        let Some(own) = record.key().filter(|own| own.as_bytes() != key) else { return };
        let key = String::from_utf8_lossy(key).into_owned();
        edit(&mut self.spellings, &own, |all| {
            all.retain(|one| *one != key);
            all.extend((!record.is_tombstone()).then_some(key));
        });
    }

    /// Compaction compares the bytes of keys. So a value that another registry has written outlives our tombstone,
    /// unless its own spelling of the key gets one too.
    pub(crate) fn foreign_tombstones(&self, records: &[Record]) -> Vec<Record> {
        let keys = records.iter().filter(|record| record.is_tombstone()).filter_map(Record::key);
        let spellings = keys.filter_map(|key| self.spellings.get(&key)).flat_map(|all| all.iter());
        spellings.map(|key| Record::ForeignTombstone(key.clone())).collect()
    }

    pub fn apply(&mut self, record: Record) {
        match record {
            Record::Version { subject, version, value } => {
                self.set_version(Place { subject, version }, value)
            }
            Record::DeleteSubject { subject, version: Some(last) } => {
                edit(&mut self.subjects, &subject, |versions| {
                    versions.iter_mut().filter(|one| one.number <= last).for_each(|one| one.deleted = true);
                })
            }
            Record::Config { scope, config: Some(config) } => drop(self.configs.insert(scope, config.into())),
            Record::Config { scope, config: None } => drop(self.configs.remove(&scope)),
            Record::Mode { scope, mode: Some(mode) } => drop(self.modes.insert(scope, mode)),
            Record::Mode { scope, mode: None } => drop(self.modes.remove(&scope)),
            Record::LastIds(ids) => {
                ids.into_iter().for_each(|(name, id)| self.context_mut(&name).reserve(id))
            }
            Record::DeleteSubject { version: None, .. } | Record::ForeignTombstone(_) | Record::Other => {}
        }
    }

    fn set_version(&mut self, place: Place, value: Option<VersionValue>) {
        if let Some(old) = self.version(&place).cloned() {
            self.context_mut(place.subject.context()).remove_use(old.id, &place);
            for target in targets(&place.subject, &old.stored.content) {
                edit(&mut self.referrers, &target, |all| all.retain(|one| *one != place));
            }
        }
        let new = value.map(|VersionValue { id, guid, content, deleted }| {
            for target in targets(&place.subject, &content) {
                edit(&mut self.referrers, &target, |all| all.push(place.clone()));
            }
            let stored = self.context_mut(place.subject.context()).add_use(id, guid, content, place.clone());
            Version { number: place.version, id, deleted, stored }
        });
        edit(&mut self.subjects, &place.subject, |versions| {
            let found = versions.binary_search_by_key(&place.version, |one| one.number);
            versions.splice(found.map_or_else(|at| at..at, |at| at..at + 1), new);
        });
    }

    fn context_mut(&mut self, name: &str) -> &mut Context {
        self.contexts.entry(name.into()).or_default()
    }

    #[must_use]
    pub fn subject_count(&self) -> usize {
        self.subjects.len()
    }

    /// The number of ids in all contexts.
    #[must_use]
    pub fn schema_count(&self) -> usize {
        self.contexts.values().map(Context::id_count).sum()
    }

    pub(crate) fn subjects(&self) -> impl Iterator<Item = (&Subject, &[Version])> {
        self.subjects.iter().map(|(subject, versions)| (subject, versions.as_slice()))
    }

    /// All versions of a subject, also the soft-deleted ones.
    pub(crate) fn versions(&self, subject: &Subject) -> &[Version] {
        self.subjects.get(subject).map_or(&[], |versions| versions)
    }

    /// The versions of a subject in rising order, with the soft-deleted ones if `deleted` is set.
    pub(crate) fn visible<'a>(
        &'a self,
        subject: &Subject,
        deleted: bool,
    ) -> impl DoubleEndedIterator<Item = &'a Version> + use<'a> {
        self.versions(subject).iter().filter(move |one| deleted || !one.deleted)
    }

    pub(crate) fn version(&self, place: &Place) -> Option<&Version> {
        let versions = self.versions(&place.subject);
        versions.binary_search_by_key(&place.version, |one| one.number).ok().map(|at| &versions[at])
    }

    pub(crate) fn find(&self, subject: &Subject, wanted: Wanted, deleted: bool) -> Result<&Version, Error> {
        let latest = self.visible(subject, deleted).next_back().ok_or_else(|| subject.not_found())?;
        let Wanted::Number(version) = wanted else { return Ok(latest) };
        let found =
            self.version(&Place { subject: subject.clone(), version }).filter(|one| deleted || !one.deleted);
        found.ok_or_else(|| Code::VersionNotFound.because(format!("Version {version} not found.")))
    }

    pub(crate) fn context(&self, name: &str) -> Option<&Context> {
        self.contexts.get(name)
    }

    pub(crate) fn contexts(&self) -> impl Iterator<Item = (&str, &Context)> {
        self.contexts.iter().map(|(name, context)| (&**name, context))
    }

    pub(crate) fn referrers(&self, place: &Place) -> &[Place] {
        self.referrers.get(place).map_or(&[], |all| all)
    }

    pub(crate) fn is_deleted(&self, place: &Place) -> bool {
        self.version(place).is_none_or(|version| version.deleted)
    }

    pub(crate) fn own_config(&self, scope: &Subject) -> Option<&Config> {
        self.configs.get(scope).map(|config| &**config)
    }

    /// The settings in force. Each field comes from the subject, its context or the registry.
    pub(crate) fn config(&self, scope: &Subject) -> Config {
        let config = scope
            .scopes()
            .iter()
            .filter_map(|one| self.own_config(one))
            .fold(Config::default(), Config::over);
        Config { compatibility_level: Some(config.level()), ..config }
    }

    pub(crate) fn own_mode(&self, scope: &Subject) -> Option<Mode> {
        self.modes.get(scope).copied()
    }

    /// The mode in force.
    pub(crate) fn mode(&self, scope: &Subject) -> Mode {
        let modes = scope.scopes().map(|one| self.own_mode(&one));
        let overriding = Some(Mode::ReadOnlyOverride).filter(|mode| modes.contains(&Some(*mode)));
        overriding.or(modes.into_iter().flatten().next()).unwrap_or_default()
    }

    /// The names that have settings of their own.
    pub(crate) fn configured(&self) -> impl Iterator<Item = &Subject> {
        self.configs.iter().map(|(scope, _)| scope)
    }

    /// The subject for which a name stands.
    pub(crate) fn without_alias(&self, subject: &Subject) -> Subject {
        let alias = self.own_config(subject).and_then(|config| config.alias.as_deref());
        let alias = alias.filter(|alias| !alias.is_empty() && !subject.name().is_empty());
        alias.map_or_else(|| subject.clone(), |alias| Subject::within(subject.context(), alias))
    }
}

/// The versions that a content of `subject` refers to.
pub(crate) fn targets<'a>(subject: &'a Subject, content: &'a Content) -> impl Iterator<Item = Place> + 'a {
    let references = content.references.iter();
    references
        .map(|one| Place { subject: Subject::within(subject.context(), &one.subject), version: one.version })
}

/// Changes a list, and removes it if it is empty then. The list leaves the map meanwhile, so that it is copied only if
/// a snapshot shares it.
fn edit<K: Ord + Clone, T: Clone>(
    map: &mut SharedMap<K, Arc<Vec<T>>>,
    key: &K,
    change: impl FnOnce(&mut Vec<T>),
) {
    let mut list = map.remove(key).unwrap_or_else(|| Arc::new(Vec::with_capacity(1)));
    change(Arc::make_mut(&mut list));
    if !list.is_empty() {
        map.insert(key.clone(), list);
    }
}

//! The files of one table.
//!
//! The key of a file is its path below the table's folder. Iceberg allows a file anywhere: the key of one that is
//! elsewhere is its whole URL.

use crate::{
    error::{Failure, Result},
    overlap::{IN_FLIGHT, overlap},
    storage::{Location, Service, Storage, Target},
};
use bytes::Bytes;
use iceberg::spec::TableMetadata;
use klamm_bucket::Options;
use klamm_connect_api::MemoryBudget;
use klamm_world::{BoxFuture, ListedObject, ObjectError, ObjectFuture, Objects, When};
use std::{
    ops::Range,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Semaphore;
use uuid::Uuid;

/// All UUIDs in the names of our files begin with this, so that the files of other programs are never deleted.
pub const MARK: &str = "6b6c616d-";
/// No table has this name. The object stays, so that workers that test at the same time do not disturb each other.
const PROBE: &str = "klamm=probe";
const ATTEMPTS: u32 = 4;
const FIRST_PAUSE: Duration = Duration::from_millis(200);
/// Only ends a call that hangs: the largest file passes in this time at 1 Mbit/s.
const DEADLINE: Duration = Duration::from_secs(600);

/// The usual folders of Iceberg's files, and the properties that name others. The first that is set counts.
const FOLDERS: [(&str, &[&str]); 2] =
    [("data/", &["write.data.path", "write.folder-storage.path"]), ("metadata/", &["write.metadata.path"])];

#[derive(Clone)]
pub struct Store {
    /// The URL of the folder, with a slash at the end.
    root: String,
    /// `None` if `storage` opens the folder.
    objects: Option<Arc<dyn Objects>>,
    /// The folder in `objects`: empty, or with a slash at the end.
    prefix: String,
    /// Opens whole URLs.
    storage: Option<Arc<Storage>>,
    /// Usual folders, with the keys of those that take their new files.
    folders: Vec<(&'static str, String)>,
    /// False for a copy of a table, which would otherwise go on with the files of its original.
    allows_other_folders: bool,
    may_be_moved: bool,
    memory: MemoryBudget,
    /// A permit for each request in flight.
    requests: Arc<Semaphore>,
}

pub fn marked_uuid() -> String {
    format!("{MARK}{}", &Uuid::new_v4().to_string()[MARK.len()..])
}

/// A path in a store has no empty part.
fn is_url(key: &str) -> bool {
    key.contains("://")
}

/// The query of a URL that another program has written may be a signature.
fn shown(url: &str) -> &str {
    url.split('?').next().unwrap_or_default()
}

impl Store {
    pub fn new(objects: Arc<dyn Objects>, prefix: &str) -> Self {
        let store = Self::at(format!("{}/{prefix}", objects.url()));
        Self { objects: Some(objects), prefix: prefix.to_owned(), ..store }
    }

    fn at(root: String) -> Self {
        Self {
            root,
            objects: None,
            prefix: String::new(),
            storage: None,
            folders: Vec::new(),
            allows_other_folders: false,
            may_be_moved: false,
            memory: MemoryBudget::default(),
            requests: Arc::new(Semaphore::new(IN_FLIGHT)),
        }
    }

    /// New files in a bucket get the catalog's spelling, because the readers are set up for that.
    pub fn in_catalog(url: &str, storage: Storage) -> Result<Self> {
        let location = Location::new(url);
        let store = match location.service {
            Service::Folder => {
                let folder = if url.starts_with('/') { url.to_owned() } else { location.url() };
                Self::new(klamm_bucket::open(&folder, &Options::default()).map_err(Failure::Fatal)?, "")
            }
            Service::Other => {
                let scheme = location.scheme;
                return Err(Failure::Fatal(format!(
                    "the catalog has the table at a `{scheme}:` location: Klamm writes to S3, Google Cloud Storage, \
                     Azure and absolute paths"
                )));
            }
            _ if url.contains('?') || location.bucket.contains(':') => {
                return Err(Failure::Fatal(
                    "the location of the table has credentials or options".to_owned(),
                ));
            }
            _ => Self::at(format!("{}/", url.trim_end_matches('/'))),
        };
        Ok(Self { allows_other_folders: true, ..store.with_storage(Some(Arc::new(storage))) })
    }

    pub fn with_storage(self, storage: Option<Arc<Storage>>) -> Self {
        Self { storage, ..self }
    }

    pub fn with_memory(self, memory: &MemoryBudget) -> Self {
        Self { memory: memory.clone(), ..self }
    }

    /// See [`overlap`].
    pub fn overlap<'a, I: Send + 'a, T: Send + 'a, F: Future<Output = Result<T>> + Send + 'a>(
        &'a self,
        items: Vec<I>,
        bytes: impl Fn(&I) -> usize + Send + Sync + 'a,
        work: impl Fn(I) -> F + Send + Sync + 'a,
    ) -> BoxFuture<'a, Result<Vec<T>>> {
        overlap(&self.memory, items, bytes, work)
    }

    /// Takes the folders for new files from the properties of an Iceberg table.
    pub fn follow(&mut self, metadata: &TableMetadata) -> Result<()> {
        let is_original = Location::new(metadata.location()).below(&Location::new(&self.root)) == Some("");
        self.allows_other_folders |= is_original || self.may_be_moved;

        self.folders.clear();
        for (usual, names) in FOLDERS {
            let url =
                names.iter().find_map(|name| metadata.properties().get(*name).filter(|url| !url.is_empty()));
            if let Some(url) = url.filter(|_| self.allows_other_folders) {
                self.folders.push((usual, self.key(url)?.trim_end_matches('/').to_owned()));
            }
        }
        Ok(())
    }

    /// Moves the key of a new file to the folder that the table's properties name.
    pub fn place(&self, key: String) -> String {
        let found = self.folders.iter().find_map(|(usual, folder)| Some((folder, key.strip_prefix(usual)?)));
        found
            .map(|(folder, name)| format!("{folder}/{name}").trim_start_matches('/').to_owned())
            .unwrap_or(key)
    }

    /// Returns false for a file outside of the folders that the table writes to. The worker may have no keys for it.
    pub fn has(&self, key: &str) -> bool {
        !is_url(key)
            || self.other_folders().any(|folder| Location::new(key).below(&Location::new(folder)).is_some())
    }

    fn other_folders(&self) -> impl Iterator<Item = &str> {
        self.folders.iter().map(|(_, folder)| folder.as_str()).filter(|folder| is_url(folder))
    }

    /// Iceberg names its files by their whole URLs, which a copy of the bucket does not change.
    pub fn moved(self, may_be_moved: bool) -> Self {
        Self { may_be_moved, ..self }
    }

    pub fn location(&self) -> String {
        self.url("").trim_end_matches('/').to_owned()
    }

    pub fn url(&self, key: &str) -> String {
        if is_url(key) { key.to_owned() } else { format!("{}{key}", self.root) }
    }

    /// Programs spell the scheme differently: `file:/`, `file:///`, `s3a://`.
    pub fn key(&self, url: &str) -> Result<String> {
        let location = Location::new(url);
        let moved =
            url.rsplit_once(&format!("/{}", self.prefix)).filter(|_| self.may_be_moved).map(|(_, key)| key);
        match location.below(&Location::new(&self.root)).or(moved) {
            Some(key) if !is_url(key) => Ok(key.to_owned()),
            _ if !self.allows_other_folders => Err(self.outside(url)),
            _ if is_url(url) => Ok(url.to_owned()),
            _ if location.service == Service::Other => Ok(format!("{}://{}", location.scheme, location.path)),
            _ => Ok(location.url()),
        }
    }

    fn outside(&self, url: &str) -> Failure {
        Failure::Fatal(format!("the table's file {} is not in {}", shown(url), self.location()))
    }

    async fn target(&self, key: &str) -> Result<Target> {
        if let Some(objects) = self.objects.as_ref().filter(|_| !is_url(key)) {
            let key = format!("{}{key}", self.prefix).trim_end_matches('/').to_owned();
            return Ok(Target { objects: objects.clone(), key });
        }

        // Whoever can write a table in a bucket must not reach the files of the worker's machine through it.
        let url = self.url(key);
        let is_allowed = match Location::new(&url).service {
            Service::Folder => Location::new(&self.root).service == Service::Folder,
            service => service != Service::Other,
        };
        self.storage.as_ref().filter(|_| is_allowed).ok_or_else(|| self.outside(&url))?.open(&url).await
    }

    /// The inner error is the store's last answer. The outer one says that the store cannot be asked.
    async fn retry<T>(
        &self,
        key: &str,
        call: impl for<'a> Fn(&'a dyn Objects, &'a str) -> ObjectFuture<'a, T>,
    ) -> Result<Result<T, ObjectError>> {
        let mut attempt = 1;
        // The keys of a catalog can end before their time, so the first refusal asks for new ones.
        let mut renewable = self.storage.as_ref();
        let _permit = self.requests.acquire().await;
        loop {
            let target = self.target(key).await?;
            let began = Instant::now();
            let silent = |_| Err(ObjectError::Unavailable("the bucket does not answer".to_owned()));
            match tokio::time::timeout(DEADLINE, call(&*target.objects, &target.key))
                .await
                .unwrap_or_else(silent)
            {
                Err(ObjectError::Unavailable(_)) if attempt < ATTEMPTS => {}
                Err(refusal @ ObjectError::Refused(_)) => match renewable.take() {
                    Some(storage) if storage.renew(began).await? => continue,
                    _ => return Ok(Err(refusal)),
                },
                result => return Ok(result),
            }
            tokio::time::sleep(FIRST_PAUSE * attempt * attempt).await;
            attempt += 1;
        }
    }

    fn allows_deletion(&self, key: &str) -> bool {
        let url = self.url(key);
        self.has(key)
            && self.storage.as_ref().is_none_or(|storage| storage.allows_deletion(&Location::new(&url)))
    }

    fn failure(&self, key: &str, error: &ObjectError) -> Failure {
        Failure::Restart(format!("{}: {error}", shown(&self.url(key))))
    }

    pub async fn find(&self, key: &str, range: Option<Range<u64>>) -> Result<Option<Bytes>> {
        match self.retry(key, |objects, key| objects.get(key, range.clone())).await? {
            Ok(object) => Ok(Some(object.bytes)),
            Err(ObjectError::NotFound) => Ok(None),
            Err(error) => Err(self.failure(key, &error)),
        }
    }

    pub async fn read(&self, key: &str, range: Option<Range<u64>>) -> Result<Bytes> {
        self.find(key, range).await?.ok_or_else(|| self.failure(key, &ObjectError::NotFound))
    }

    pub async fn get(&self, key: &str) -> Result<Bytes> {
        self.read(key, None).await
    }

    async fn write(&self, key: &str, bytes: Bytes, when: When) -> Result<()> {
        match self.retry(key, |objects, key| objects.put(key, vec![bytes.clone()], when.clone())).await? {
            Err(ObjectError::Conflict) if when == When::Absent => Ok(()),
            result => result.map(drop).map_err(|error| self.failure(key, &error)),
        }
    }

    pub async fn put(&self, key: &str, bytes: impl Into<Bytes>) -> Result<()> {
        self.write(key, bytes.into(), When::Always).await
    }

    /// Writes the object unless it exists. Only a read tells who has won: a conflict may be with an earlier attempt.
    pub async fn offer(&self, key: &str, bytes: impl Into<Bytes>) -> Result<()> {
        self.write(key, bytes.into(), When::Absent).await
    }

    /// Does nothing where deletion is the work of others.
    pub async fn delete(&self, key: &str) -> Result<()> {
        if !self.allows_deletion(key) {
            return Ok(());
        }
        self.retry(key, |objects, key| objects.delete(key)).await?.map_err(|error| self.failure(key, &error))
    }

    /// The files go in any order.
    pub async fn delete_all(&self, keys: Vec<String>) -> Result<()> {
        self.overlap(keys, |_| 0, |key| async move { self.delete(&key).await }).await.map(drop)
    }

    /// The empty name lists what a sweep may delete: the table's folder and those that its properties name, but none
    /// in which deletion is the work of others.
    pub async fn list(&self, folder: &str) -> Result<Vec<ListedObject>> {
        if !folder.is_empty() {
            return self.list_folder(folder).await;
        }

        let mut folders: Vec<&str> = self.other_folders().chain([""]).collect();
        folders.retain(|folder| self.allows_deletion(folder));
        let mut listed = Vec::new();
        for folder in folders {
            listed.extend(self.list_folder(folder).await?);
        }
        Ok(listed)
    }

    async fn list_folder(&self, folder: &str) -> Result<Vec<ListedObject>> {
        let start = self.target(folder).await?.key.len();
        let listed = self.retry(folder, |objects, folder| objects.list(folder)).await?;
        let mut listed = listed.map_err(|error| self.failure(folder, &error))?;

        for object in &mut listed {
            let below = object.key[start..].trim_start_matches('/');
            let key = format!("{}/{below}", folder.trim_end_matches('/'));
            // Another folder may contain that of the table.
            object.key = if is_url(&key) { self.key(&key)? } else { key.trim_start_matches('/').to_owned() };
        }
        Ok(listed)
    }

    /// Exactly once depends on this condition, and some stores ignore it.
    pub async fn check_conditions(&self) -> Result<()> {
        self.offer(PROBE, "first").await?;
        self.offer(PROBE, "second").await?;
        let is_refused = self.get(PROBE).await? == "first";
        if !is_refused {
            self.delete(PROBE).await?;
        }
        let cause =
            || format!("the object storage of {} ignores If-None-Match, which tables need", self.location());
        is_refused.then_some(()).ok_or_else(|| Failure::Fatal(cause()))
    }
}

//! The folder of one table.

use crate::error::{Failure, Result};
use bytes::Bytes;
use klamm_world::{ListedObject, ObjectError, ObjectFuture, Objects, When};
use std::{ops::Range, sync::Arc, time::Duration};
use uuid::Uuid;

/// All UUIDs in the names of our files begin with this, so that the files of other programs are never deleted.
pub const MARK: &str = "6b6c616d-";
/// No table has this name. The object stays, so that workers that test at the same time do not disturb each other.
const PROBE: &str = "klamm=probe";
const ATTEMPTS: u32 = 4;
const FIRST_PAUSE: Duration = Duration::from_millis(200);
/// Only ends a call that hangs: the largest file passes in this time at 1 Mbit/s.
const DEADLINE: Duration = Duration::from_secs(600);

#[derive(Clone)]
pub struct Store {
    objects: Arc<dyn Objects>,
    /// Empty, or with a slash at the end.
    prefix: String,
    may_be_moved: bool,
}

pub fn marked_uuid() -> String {
    format!("{MARK}{}", &Uuid::new_v4().to_string()[MARK.len()..])
}

impl Store {
    pub fn new(objects: Arc<dyn Objects>, prefix: &str) -> Self {
        Self { objects, prefix: prefix.to_owned(), may_be_moved: false }
    }

    /// Iceberg names its files by their whole URLs, which a copy of the bucket does not change.
    pub fn moved(self, may_be_moved: bool) -> Self {
        Self { may_be_moved, ..self }
    }

    pub fn location(&self) -> String {
        self.url("").trim_end_matches('/').to_owned()
    }

    pub fn url(&self, key: &str) -> String {
        format!("{}/{}{key}", self.objects.url(), self.prefix)
    }

    /// Programs spell the scheme differently: `file:/`, `file:///`, `s3a://`.
    pub fn key(&self, url: &str) -> Result<String> {
        fn path(url: &str) -> &str {
            url.split_once(":/").map_or(url, |(_, path)| path).trim_start_matches('/')
        }
        let moved =
            url.rsplit_once(&format!("/{}", self.prefix)).filter(|_| self.may_be_moved).map(|(_, key)| key);
        let key = path(url).strip_prefix(path(&self.url(""))).or(moved).map(str::to_owned);
        key.ok_or_else(|| Failure::Fatal(format!("the table's file {url} is not in {}", self.location())))
    }

    async fn retry<'a, T>(&self, call: impl Fn() -> ObjectFuture<'a, T>) -> Result<T, ObjectError> {
        let mut attempt = 1;
        loop {
            let silent = |_| Err(ObjectError::Unavailable("the bucket does not answer".to_owned()));
            match tokio::time::timeout(DEADLINE, call()).await.unwrap_or_else(silent) {
                Err(ObjectError::Unavailable(_)) if attempt < ATTEMPTS => {}
                result => return result,
            }
            tokio::time::sleep(FIRST_PAUSE * attempt * attempt).await;
            attempt += 1;
        }
    }

    fn failure(&self, key: &str, error: &ObjectError) -> Failure {
        Failure::Restart(format!("{}: {error}", self.url(key)))
    }

    pub async fn find(&self, key: &str, range: Option<Range<u64>>) -> Result<Option<Bytes>> {
        let full = format!("{}{key}", self.prefix);
        match self.retry(|| self.objects.get(&full, range.clone())).await {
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
        let full = format!("{}{key}", self.prefix);
        match self.retry(|| self.objects.put(&full, vec![bytes.clone()], when.clone())).await {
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

    pub async fn delete(&self, key: &str) -> Result<()> {
        let full = format!("{}{key}", self.prefix);
        self.retry(|| self.objects.delete(&full)).await.map_err(|error| self.failure(key, &error))
    }

    pub async fn list(&self, folder: &str) -> Result<Vec<ListedObject>> {
        let full = format!("{}{folder}", self.prefix);
        let listed = self.retry(|| self.objects.list(full.trim_end_matches('/'))).await;
        let mut listed = listed.map_err(|error| self.failure(folder, &error))?;
        for object in &mut listed {
            object.key.drain(..self.prefix.len());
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
        let cause = || format!("the store of {} ignores If-None-Match, which tables need", self.location());
        is_refused.then_some(()).ok_or_else(|| Failure::Fatal(cause()))
    }
}

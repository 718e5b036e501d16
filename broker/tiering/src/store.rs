//! Calls of a store, with deadlines and with errors that name the object.

use super::error::{BucketError, Result, if_present};
use crate::BucketRequests;
use klamm_archive::{BadObject, Extent, Footer, Head, Journal, Page, names};
use klamm_types::{Bytes, Mono, TopicIdPartition};
use klamm_world::{ListedObject, Object, ObjectError, ObjectFuture, ObjectVersion, Objects, When, World};
use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};
use tokio::sync::Mutex;

/// The limit of a call on a healthy store, and the rate from which a large one gets more time.
const CALL_MAX: Duration = Duration::from_secs(10);
const BYTES_PER_SECOND_MIN: u64 = 1 << 20;

/// The limit of large calls doubles after each one that misses it, so that a slow link still makes progress. Small
/// calls keep theirs, and so notice soon when an outage is over.
const DOUBLINGS_MAX: u32 = 5;
const LARGE_BYTES: u64 = 256 << 10;

const REOPEN_AFTER: Duration = Duration::from_secs(2);

/// The index of most journal objects is within this many bytes of their end.
const TAIL_BYTES: u64 = 64 << 10;

/// Opens a store with the present credentials. It sends no request, and may read files.
pub type OpenStore = Arc<dyn Fn() -> std::result::Result<Arc<dyn Objects>, String> + Send + Sync>;

#[derive(Clone, Default)]
pub struct Stores {
    /// `klamm.bucket.url`
    pub own: Option<OpenStore>,
    /// `klamm.restore.url`
    pub source: Option<OpenStore>,
}

struct Opened {
    objects: Arc<dyn Objects>,
    at: Mono,
    /// A call was refused. The keys may have been replaced since.
    is_doubted: bool,
}

pub(super) struct Store {
    pub world: World,
    open: OpenStore,
    opened: Mutex<Option<Opened>>,
    doublings: AtomicU32,
    requests: BucketRequests,
}

impl Store {
    pub fn new(world: World, open: OpenStore, requests: BucketRequests) -> Self {
        Self { world, open, opened: Mutex::default(), doublings: AtomicU32::new(0), requests }
    }

    async fn objects(&self) -> Result<Arc<dyn Objects>> {
        let (mut opened, now) = (self.opened.lock().await, self.world.clock.now().mono);
        if let Some(one) = opened.as_ref().filter(|one| !one.is_doubted || now.since(one.at) < REOPEN_AFTER) {
            return Ok(Arc::clone(&one.objects));
        }
        let open = Arc::clone(&self.open);
        let objects = self.world.blocking(move || open()).await.map_err(BucketError::Refused)?;
        *opened = Some(Opened { objects: Arc::clone(&objects), at: now, is_doubted: false });
        Ok(objects)
    }

    /// The URL of an object, or of the prefix for an empty key.
    pub async fn url(&self, key: &str) -> String {
        let opened = self.opened.lock().await;
        let prefix = opened.as_ref().map_or("the bucket", |one| one.objects.url());
        if key.is_empty() { prefix.to_owned() } else { format!("{prefix}/{key}") }
    }

    async fn call<T>(
        &self,
        method: &'static str,
        key: &str,
        bytes: u64,
        call: ObjectFuture<'_, T>,
    ) -> Result<T> {
        let is_large = bytes >= LARGE_BYTES || method == "list";
        let doublings = if is_large { self.doublings.load(Ordering::Relaxed) } else { 0 };
        let limit = (CALL_MAX + Duration::from_secs(bytes / BYTES_PER_SECOND_MIN)) * (1 << doublings);
        let began = self.world.clock.now().mono;
        self.requests.count(method);
        let Ok(result) = self.world.deadline(began.plus(limit), call).await else {
            if is_large {
                self.doublings.fetch_max((doublings + 1).min(DOUBLINGS_MAX), Ordering::Relaxed);
            }
            let text =
                format!("{}: the store has not answered within {} s", self.url("").await, limit.as_secs());
            return Err(BucketError::Unavailable(text));
        };
        if result.is_ok() && self.world.clock.now().mono.since(began) < limit / 4 && doublings > 0 {
            self.doublings.fetch_min(doublings.saturating_sub(1), Ordering::Relaxed);
        }
        let error = match result {
            Ok(value) => return Ok(value),
            Err(ObjectError::NotFound) => return Err(BucketError::Missing(self.url(key).await)),
            Err(ObjectError::Conflict) => return Err(BucketError::Conflict),
            Err(ObjectError::Refused(cause)) => BucketError::Refused(cause),
            Err(ObjectError::Unavailable(cause)) => BucketError::Unavailable(cause),
        };
        // the address of the store is among the credentials
        self.opened.lock().await.iter_mut().for_each(|opened| opened.is_doubted = true);
        Err(error)
    }

    pub async fn get(&self, key: &str, range: Option<Range<u64>>) -> Result<Object> {
        let (objects, bytes) =
            (self.objects().await?, range.as_ref().map_or(0, |range| range.end - range.start));
        let object = self.call("get", key, bytes, objects.get(key, range)).await?;
        self.requests.downloaded.inc_by(object.bytes.len() as u64);
        Ok(object)
    }

    pub async fn put(&self, key: &str, parts: Vec<Bytes>, when: When) -> Result<ObjectVersion> {
        let (objects, bytes) = (self.objects().await?, parts.iter().map(|part| part.len() as u64).sum());
        let version = self.call("put", key, bytes, objects.put(key, parts, when)).await?;
        self.requests.uploaded.inc_by(bytes);
        Ok(version)
    }

    pub async fn list(&self, folder: &str) -> Result<Vec<ListedObject>> {
        self.call("list", folder, 0, self.objects().await?.list(folder)).await
    }

    pub async fn folders(&self, folder: &str) -> Result<Vec<String>> {
        self.call("list", folder, 0, self.objects().await?.folders(folder)).await
    }

    pub async fn delete(&self, key: String) -> Result<()> {
        self.call("delete", &key, 0, self.objects().await?.delete(&key)).await
    }

    /// Names the object in the error of its decoding.
    pub async fn checked<T>(&self, key: &str, decoded: std::result::Result<T, BadObject>) -> Result<T> {
        match decoded {
            Ok(value) => Ok(value),
            Err(cause) => Err(BucketError::Damaged { url: self.url(key).await, cause }),
        }
    }

    /// `None` if the partition has no head.
    pub async fn head(&self, id: TopicIdPartition) -> Result<Option<(Head, ObjectVersion)>> {
        let key = names::head(id);
        let Some(object) = if_present(self.get(&key, None).await)? else { return Ok(None) };
        Ok(Some((self.checked(&key, Head::decode(object.bytes)).await?, object.version)))
    }

    pub async fn page(&self, id: TopicIdPartition, extent: Extent) -> Result<Page> {
        let key = extent.object.key(id);
        self.checked(&key, Page::decode(self.get(&key, Some(extent.index_range())).await?.bytes)).await
    }

    pub async fn footer(&self, id: TopicIdPartition, extent: Extent) -> Result<Footer> {
        let key = extent.object.key(id);
        self.checked(&key, Footer::decode(self.get(&key, Some(extent.index_range())).await?.bytes)).await
    }

    pub async fn journal(&self, object: &ListedObject) -> Result<Journal> {
        let (key, tail_start) = (&object.key, object.size.saturating_sub(TAIL_BYTES));
        let tail = self.get(key, Some(tail_start..object.size)).await?.bytes;
        let range = self.checked(key, Journal::index_range(tail_start + tail.len() as u64, &tail)).await?;
        let index = match range.start.checked_sub(tail_start) {
            Some(from) => tail.slice(from as usize..tail.len() - 4),
            None => self.get(key, Some(range)).await?.bytes,
        };
        self.checked(key, Journal::decode(index)).await
    }
}

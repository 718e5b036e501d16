//! Calls of a store, with deadlines, repetitions, and errors that name the object.
//!
//! S3, Google, Azure and R2 answer some requests of a healthy client with 408, 429 or 5xx, and expect it to repeat them
//! after growing, random pauses. So a call fails only if the store has failed for seconds.

mod link;
mod listing;
#[cfg(test)]
pub(crate) mod memory;
mod parent;
#[cfg(test)]
mod tests;

pub use parent::OpenUrl;

use super::error::{BucketError, Result, if_present};
use crate::BucketRequests;
use klamm_archive::{BadObject, Extent, Footer, Head, Journal, Page, names};
use klamm_types::{Backoff, Bytes, Mono, TopicIdPartition};
use klamm_world::{ListedObject, Object, ObjectError, ObjectFuture, ObjectVersion, Objects, When, World};
use link::{Link, SMALL_CALL_MAX, Transfer};
use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::sync::Mutex;

/// The pauses add up to between 1.5 and 3.1 s, which outlasts a limit of one write a second for each name.
const ATTEMPTS_MAX: u32 = 6;
const PAUSES: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));

/// From this size on, the time of a call depends on the rate of the link.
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
    /// The buckets from which those two were restored.
    pub parents: Option<OpenUrl>,
    /// `klamm.replication.bucket.url`
    pub transit: Option<OpenStore>,
}

struct Opened {
    objects: Arc<dyn Objects>,
    at: Mono,
    /// A call was refused. The keys may have been replaced since.
    is_doubted: bool,
}

#[derive(Clone, Copy)]
struct Request<'a> {
    method: &'static str,
    key: &'a str,
    /// `None` if only the answer shows the size.
    bytes: Option<u64>,
}

enum Attempt<T> {
    Ended(std::result::Result<T, ObjectError>),
    /// The store has not answered within this time.
    Silent(Duration),
}

pub(super) struct Store {
    pub world: World,
    open: OpenStore,
    opened: Mutex<Option<Opened>>,
    link: Link,
    parent: parent::ParentLink,
    /// A call has used up its attempts, and the store has served none since. Calls then have one attempt, so that an
    /// outage multiplies neither the requests nor the time of a round.
    is_down: AtomicBool,
    requests: BucketRequests,
}

impl Store {
    pub fn new(world: World, open: OpenStore, requests: BucketRequests) -> Self {
        Self {
            world,
            open,
            opened: Mutex::default(),
            link: Link::default(),
            parent: Default::default(),
            is_down: AtomicBool::new(false),
            requests,
        }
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
        let (store, key) = self.resolve(key);
        let opened = store.opened.lock().await;
        let prefix = opened.as_ref().map_or("the bucket", |one| one.objects.url());
        if key.is_empty() { prefix.to_owned() } else { format!("{prefix}/{key}") }
    }

    /// `transfer` is `None` for a small call.
    async fn attempt<T>(&self, transfer: Option<Transfer<'_>>, mut call: ObjectFuture<'_, T>) -> Attempt<T> {
        let began = self.world.clock.now().mono;
        let mut limit = transfer.as_ref().map_or(SMALL_CALL_MAX, Transfer::limit_alone);
        let mut beside_others = transfer.as_ref().map_or(SMALL_CALL_MAX, Transfer::limit);
        loop {
            let ended = self.world.deadline(began.plus(limit), &mut call).await;
            let Some(transfer) = &transfer else {
                return ended.map_or(Attempt::Silent(limit), Attempt::Ended);
            };

            let now = self.world.clock.now().mono;
            // later calls may have taken a part of the link
            beside_others = beside_others.max(transfer.limit());
            match ended {
                Ok(result) => return Attempt::Ended(result.inspect(|_| transfer.note_success(began, now))),
                Err(_) if beside_others > limit && !transfer.is_overtaken() => limit = beside_others,
                Err(_) => {
                    transfer.note_miss(now);
                    return Attempt::Silent(limit);
                }
            }
        }
    }

    async fn call<'a, T>(
        &self,
        request: Request<'_>,
        mut send: impl FnMut() -> ObjectFuture<'a, T>,
    ) -> Result<T> {
        let Request { method, key, bytes } = request;
        let mut attempts_left = if self.is_down.load(Ordering::Relaxed) { 1 } else { ATTEMPTS_MAX };
        let mut is_large = bytes.is_some_and(|bytes| bytes >= LARGE_BYTES) || method == "list";
        let mut pauses = PAUSES;

        let result = loop {
            self.requests.count(method);
            attempts_left -= 1;
            let transfer = is_large.then(|| self.link.begin(bytes.unwrap_or(0)));
            let cause = match self.attempt(transfer, send()).await {
                Attempt::Ended(Err(ObjectError::Unavailable(cause))) => cause,
                Attempt::Ended(result) => break result,
                Attempt::Silent(limit) => {
                    // One more attempt gets past a dead connection. A writer has newer content by now.
                    attempts_left = if method == "put" { 0 } else { attempts_left.min(1) };
                    is_large |= bytes.is_none();
                    format!(
                        "{}: the object storage has not answered within {} s",
                        self.url("").await,
                        limit.as_secs()
                    )
                }
            };
            if attempts_left == 0 {
                break Err(ObjectError::Unavailable(cause));
            }

            let percent = 50 + (self.world.random_u64() % 51) as u32;
            self.world.sleep(pauses.next_pause() * percent / 100).await;
        };

        self.is_down.store(matches!(result, Err(ObjectError::Unavailable(_))), Ordering::Relaxed);
        let error = match result {
            Ok(value) => return Ok(value),
            Err(ObjectError::NotFound) => return Err(BucketError::Missing(self.url(key).await)),
            Err(ObjectError::Conflict) => return Err(BucketError::Conflict),
            Err(ObjectError::Archived) => {
                return Err(BucketError::Damaged { url: self.url(key).await, cause: BadObject::Archived });
            }
            Err(ObjectError::Refused(cause)) => BucketError::Refused(cause),
            Err(ObjectError::Unavailable(cause)) => BucketError::Unavailable(cause),
        };
        // the address of the store is among the credentials
        self.opened.lock().await.iter_mut().for_each(|opened| opened.is_doubted = true);
        Err(error)
    }

    pub async fn get(&self, key: &str, range: Option<Range<u64>>) -> Result<Object> {
        if let Some(key) = key.strip_prefix(names::IN_PARENT) {
            return self.get_in_parent(key, range).await;
        }

        let objects = self.objects().await?;
        let request =
            Request { method: "get", key, bytes: range.as_ref().map(|range| range.end - range.start) };
        let object = self.call(request, || objects.get(key, range.clone())).await?;
        self.requests.downloaded.inc_by(object.bytes.len() as u64);
        Ok(object)
    }

    /// `Conflict` means that the write had no effect. After `Unavailable` it may have had one, or have one later.
    ///
    /// All attempts have the same condition and content, so at most one of a conditional write takes effect. But a
    /// repetition may conflict with an attempt whose answer was lost. The object then decides: with our content the
    /// write has succeeded. With another the outcome stays unknown, since its writer may have built on ours.
    ///
    /// A failed attempt without a condition can arrive after the call has succeeded, and write the content again.
    pub async fn put(&self, key: &str, parts: Vec<Bytes>, when: When) -> Result<ObjectVersion> {
        let (result, attempts) = self.put_counting(key, &parts, when).await;
        let is_unclear = attempts > 1 && matches!(result, Err(BucketError::Conflict));
        if !is_unclear {
            return result;
        }

        match if_present(self.get(key, None).await)? {
            Some(object) if object.bytes == parts.concat() => Ok(object.version),
            _ => Err(BucketError::Unavailable(format!(
                "{}: a write has failed, and another node has written the object",
                self.url(key).await
            ))),
        }
    }

    /// Returns true if the store refuses a write because of its condition.
    pub async fn refuses_put(&self, key: &str, parts: Vec<Bytes>, when: When) -> Result<bool> {
        match self.put_counting(key, &parts, when).await.0 {
            Err(BucketError::Conflict) => Ok(true),
            other => other.map(|_| false),
        }
    }

    /// Returns the result of the last attempt, and the number of attempts.
    async fn put_counting(&self, key: &str, parts: &[Bytes], when: When) -> (Result<ObjectVersion>, u32) {
        let objects = match self.objects().await {
            Ok(objects) => objects,
            Err(error) => return (Err(error), 0),
        };
        let bytes = parts.iter().map(|part| part.len() as u64).sum();

        let mut attempts = 0;
        let send = || {
            attempts += 1;
            objects.put(key, parts.to_vec(), when.clone())
        };
        let result = self.call(Request { method: "put", key, bytes: Some(bytes) }, send).await;
        if result.is_ok() {
            self.requests.uploaded.inc_by(bytes);
        }
        (result, attempts)
    }

    pub async fn delete(&self, key: String) -> Result<()> {
        let objects = self.objects().await?;
        self.call(Request { method: "delete", key: &key, bytes: Some(0) }, || objects.delete(&key)).await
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

//! A store in memory that delays calls, refuses them, loses answers and applies writes late.

use bytes::Bytes;
use klamm_world::{ListedObject, Object, ObjectError, ObjectFuture, ObjectVersion, Objects, When};
use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

pub struct Memory {
    inner: Mutex<Inner>,
    url: &'static str,
}

#[derive(Default)]
pub struct Inner {
    pub objects: BTreeMap<String, Bytes>,
    pub seed: u64,
    pub has_faults: bool,
    pub written_bytes: usize,
    pub requests: u64,
    /// Replaces the random delay.
    pub latency_ms: Option<u64>,
    late: Vec<(String, Bytes, When)>,
    /// The number of calls that fail next.
    outage: u64,
}

fn unavailable<T>() -> Result<T, ObjectError> {
    Err(ObjectError::Unavailable("no answer".into()))
}

impl Inner {
    pub fn below(&mut self, limit: u64) -> u64 {
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.seed >> 33) % limit
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.has_faults && self.below(count) == 0
    }

    fn apply(&mut self, (key, bytes, when): (String, Bytes, When)) -> Result<ObjectVersion, ObjectError> {
        if when == When::Absent && self.objects.contains_key(&key) {
            return Err(ObjectError::Conflict);
        }
        self.written_bytes += bytes.len();
        self.objects.insert(key, bytes);
        Ok(ObjectVersion::default())
    }

    pub fn heal(&mut self) {
        (self.has_faults, self.outage) = (false, 0);
        while let Some(write) = self.late.pop() {
            let _ = self.apply(write);
        }
    }
}

impl Default for Memory {
    fn default() -> Self {
        Self::at("s3://memory")
    }
}

impl Memory {
    pub fn at(url: &'static str) -> Self {
        Self { inner: Mutex::default(), url }
    }

    pub fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap()
    }

    async fn call<T>(
        &self,
        effect: impl FnOnce(&mut Inner) -> Result<T, ObjectError>,
    ) -> Result<T, ObjectError> {
        let longest = if self.inner().one_in(60) { 20_000 } else { 20 };
        let delay = self.inner().below(longest);
        let delay = self.inner().latency_ms.unwrap_or(delay);
        tokio::time::sleep(Duration::from_millis(delay)).await;
        let mut inner = self.inner();
        inner.requests += 1;
        if !inner.late.is_empty() && inner.one_in(25) {
            let write = inner.late.remove(0);
            let _ = inner.apply(write);
        }
        if inner.one_in(150) {
            inner.outage = inner.below(8);
        }
        if inner.outage > 0 {
            inner.outage -= 1;
            return unavailable();
        }
        effect(&mut inner)
    }
}

impl Objects for Memory {
    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> ObjectFuture<'a, Object> {
        Box::pin(self.call(move |inner| {
            let bytes = inner.objects.get(key).ok_or(ObjectError::NotFound)?;
            let size = bytes.len() as u64;
            let range = range.unwrap_or(0..size);
            let bytes = bytes.slice(range.start as usize..range.end.min(size) as usize);
            Ok(Object { bytes, size, version: ObjectVersion::default() })
        }))
    }

    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>, when: When) -> ObjectFuture<'a, ObjectVersion> {
        Box::pin(self.call(move |inner| {
            let odds = if when == When::Absent { 4 } else { 30 };
            let write = (key.to_owned(), parts.concat().into(), when);
            if inner.one_in(odds) {
                inner.late.push(write);
            } else if inner.one_in(odds) {
                let _ = inner.apply(write);
            } else {
                return inner.apply(write);
            }
            inner.outage = inner.below(5);
            unavailable()
        }))
    }

    fn list<'a>(&'a self, folder: &'a str) -> ObjectFuture<'a, Vec<ListedObject>> {
        Box::pin(self.call(move |inner| {
            let inside = inner.objects.iter().filter(|(key, _)| key.starts_with(&format!("{folder}/")));
            Ok(inside
                .map(|(key, bytes)| ListedObject {
                    key: key.clone(),
                    size: bytes.len() as u64,
                    modified_ms: 0,
                })
                .collect())
        }))
    }

    fn folders<'a>(&'a self, _: &'a str) -> ObjectFuture<'a, Vec<String>> {
        Box::pin(async { Err(ObjectError::Refused("tables do not ask for this".into())) })
    }

    fn delete<'a>(&'a self, key: &'a str) -> ObjectFuture<'a, ()> {
        Box::pin(self.call(move |inner| {
            inner.objects.remove(key);
            Ok(())
        }))
    }

    fn url(&self) -> &str {
        self.url
    }
}

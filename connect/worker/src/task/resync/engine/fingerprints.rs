//! A set that takes about five bytes for each member.
//!
//! It keeps 48 bits of a hash. Among ten million members, one stranger in 28 million passes for a member. A member is
//! always found, so a confirmed row is never deleted.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher},
};

#[derive(Default)]
pub struct Fingerprints {
    /// Each is sorted.
    buckets: BTreeMap<u16, Vec<u32>>,
    count: usize,
}

fn split(member: &impl Hash) -> (u16, u32) {
    let mut hasher = DefaultHasher::new();
    member.hash(&mut hasher);

    let hash = hasher.finish();
    ((hash >> 32) as u16, hash as u32)
}

impl Fingerprints {
    pub fn count(&self) -> usize {
        self.count
    }

    pub fn contains(&self, member: &impl Hash) -> bool {
        let (bucket, rest) = split(member);
        self.buckets.get(&bucket).is_some_and(|bucket| bucket.binary_search(&rest).is_ok())
    }

    pub fn insert(&mut self, member: &impl Hash) {
        let (bucket, rest) = split(member);
        let bucket = self.buckets.entry(bucket).or_default();
        let Err(place) = bucket.binary_search(&rest) else { return };

        // All buckets fill at the same pace, so they would all double at once.
        if bucket.len() == bucket.capacity() {
            bucket.reserve_exact(4 + bucket.len() / 4);
        }
        bucket.insert(place, rest);
        self.count += 1;
    }

    pub fn remove(&mut self, member: &impl Hash) {
        let (bucket, rest) = split(member);
        if let Some(bucket) = self.buckets.get_mut(&bucket)
            && let Ok(place) = bucket.binary_search(&rest)
        {
            bucket.remove(place);
            self.count -= 1;
        }
    }
}

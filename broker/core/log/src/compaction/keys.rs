//! A map from keys to offsets, in bounded memory.

use klamm_types::Offset;
use std::hash::{DefaultHasher, Hasher};

/// Memory for one key of any length.
const SLOT_BYTES: usize = size_of::<u128>();
/// Growth factor of the table. While it grows, the old and the new table exist at the same time.
const GROWTH: usize = 4;
const SLOTS_MIN: usize = 1024;

/// Stores the last offset of each key. Keys are compared by a hash of 96 bits; Kafka uses 128.
pub struct KeyOffsets {
    /// Hash in the upper 96 bits, offset relative to `first`, plus one, in the lower 32 bits. 0 is a free slot.
    slots: Vec<u128>,
    used: usize,
    slots_max: usize,
    load_factor: f64,
    first: Offset,
}

impl KeyOffsets {
    /// Creates a map for offsets from `first` on, which never uses more than `memory_bytes`.
    #[must_use]
    pub fn new(first: Offset, memory_bytes: usize, load_factor: f64) -> Self {
        // both tables must fit while it grows
        let mut slots = (memory_bytes / SLOT_BYTES * GROWTH / (GROWTH + 1)).max(2);
        let mut slots_max = 1;
        while slots / GROWTH >= SLOTS_MIN {
            slots /= GROWTH;
            slots_max *= GROWTH;
        }
        slots_max *= slots;
        Self { slots: vec![0; slots], used: 0, slots_max, load_factor: load_factor.clamp(0.1, 0.95), first }
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.used
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.used == 0
    }

    /// Current size of the table.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        self.slots.len() * SLOT_BYTES
    }

    /// Sets the offset of `key`, which must be greater than all earlier offsets. Returns false if the map is full.
    #[must_use]
    pub fn insert(&mut self, key: &[u8], offset: Offset) -> bool {
        let Ok(relative) = u32::try_from(offset.0 - self.first.0 + 1) else { return false };
        let hash = hash_of(key);
        let mut at = self.slot_of(hash);
        if self.slots[at] == 0 {
            if self.used >= capacity(self.slots.len(), self.load_factor) {
                if self.slots.len() == self.slots_max {
                    return false;
                }
                self.grow();
                at = self.slot_of(hash);
            }
            self.used += 1;
        }
        self.slots[at] = hash | u128::from(relative);
        true
    }

    #[must_use]
    pub fn last_offset(&self, key: &[u8]) -> Option<Offset> {
        self.offset_in(self.slots[self.slot_of(hash_of(key))])
    }

    /// Returns the last offsets of all keys, in no order.
    pub fn last_offsets(&self) -> impl Iterator<Item = Offset> {
        self.slots.iter().filter_map(|slot| self.offset_in(*slot))
    }

    fn offset_in(&self, slot: u128) -> Option<Offset> {
        (slot != 0).then(|| self.first.plus(i64::from(slot as u32) - 1))
    }

    /// Returns the slot with this hash, or the free slot for it.
    fn slot_of(&self, hash: u128) -> usize {
        let count = self.slots.len();
        let mut at = ((hash >> 64) as u64 % count as u64) as usize;
        while self.slots[at] != 0 && self.slots[at] >> 32 != hash >> 32 {
            at = if at + 1 == count { 0 } else { at + 1 };
        }
        at
    }

    fn grow(&mut self) {
        let count = self.slots.len() * GROWTH;
        let old = std::mem::replace(&mut self.slots, vec![0; count]);
        for slot in old.into_iter().filter(|slot| *slot != 0) {
            let at = self.slot_of(slot);
            self.slots[at] = slot;
        }
    }
}

/// At least one key fits. One slot is always free, because it ends a search.
fn capacity(slots: usize, load_factor: f64) -> usize {
    ((slots as f64 * load_factor) as usize).clamp(1, slots - 1)
}

/// Returns a hash of 96 bits, followed by 32 zero bits.
fn hash_of(key: &[u8]) -> u128 {
    let mut hasher = DefaultHasher::new();
    hasher.write(key);
    let high = hasher.finish();
    hasher.write_u8(1);
    (u128::from(high) << 64) | (u128::from(hasher.finish() as u32) << 32)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn the_last_offset_of_each_key_is_found() {
        let mut map = KeyOffsets::new(Offset(1_000), 1 << 20, 0.9);
        let mut model = BTreeMap::new();
        for step in 0..60_000i64 {
            let key = (step * step % 20_011).to_string();
            assert!(map.insert(key.as_bytes(), Offset(1_000 + step)));
            model.insert(key, Offset(1_000 + step));
        }
        assert_eq!(map.len(), model.len());
        for (key, offset) in &model {
            assert_eq!(map.last_offset(key.as_bytes()), Some(*offset));
        }
        assert_eq!(map.last_offset(b"another"), None);
    }

    #[test]
    fn memory_is_bounded() {
        for memory_bytes in [0, 100, 50_000, 1 << 20] {
            let mut map = KeyOffsets::new(Offset(0), memory_bytes, 0.9);
            let keys = (0..).take_while(|key: &i64| map.insert(&key.to_be_bytes(), Offset(*key))).count();
            let expected = memory_bytes as f64 / 16.0 * 0.8 * 0.9;
            assert!(keys >= 1 && keys as f64 >= expected * 0.99 - 2.0, "{keys} keys in {memory_bytes} bytes");
            assert!(map.memory_bytes() <= (memory_bytes * 4 / 5).max(32));
            assert!(map.insert(&0i64.to_be_bytes(), Offset(keys as i64)), "a key that is there has room");
        }
    }

    #[test]
    fn offsets_end_at_32_bits() {
        let mut map = KeyOffsets::new(Offset(5), 1000, 0.9);
        let last = Offset(5 + i64::from(u32::MAX) - 1);
        assert!(map.insert(b"a", last));
        assert_eq!(map.last_offset(b"a"), Some(last));
        assert!(!map.insert(b"a", last.plus(1)));
    }
}

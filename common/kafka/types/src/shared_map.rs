//! An ordered map whose copies share unchanged entries.

use std::{cmp::Ordering, sync::Arc};

/// Largest number of entries in a leaf. A change copies one leaf and the list of leaves. For 10,000 entries both have about 100
/// elements.
const LEAF: usize = 128;

type Leaf<K, V> = Arc<Vec<(K, V)>>;

/// An ordered map with cheap copies. A copy increments one reference count. A change copies one leaf and the list of leaves, or
/// nothing if no other copy shares them.
///
/// Invariants: no leaf is empty; keys rise strictly within a leaf and from leaf to leaf.
#[derive(Clone, Debug)]
pub struct SharedMap<K, V> {
    leaves: Arc<Vec<Leaf<K, V>>>,
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self { leaves: Arc::default() }
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.iter().eq(other.iter())
    }
}

impl<K, V> SharedMap<K, V> {
    /// All entries, ordered by key.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.leaves.iter().flat_map(|leaf| leaf.iter()).map(|(key, value)| (key, value))
    }

    /// All values, ordered by key.
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.leaves.iter().map(|leaf| leaf.len()).sum()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.leaves.is_empty()
    }
}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    /// Index of the leaf for `key`, and the result of the binary search in that leaf.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(usize, Result<usize, usize>)>
    where
        K: std::borrow::Borrow<Q>,
    {
        let after = self.leaves.partition_point(|leaf| leaf[0].0.borrow() <= key);
        let leaf = after.saturating_sub(1);
        let entries = self.leaves.get(leaf)?;
        Some((leaf, entries.binary_search_by(|(one, _)| one.borrow().cmp(key))))
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: std::borrow::Borrow<Q>,
    {
        let (leaf, place) = self.find(key)?;
        Some(&self.leaves[leaf][place.ok()?].1)
    }

    /// Last entry whose key `compare` orders before or at the wanted place. `compare` must follow the order of the keys.
    pub fn floor_by(&self, compare: impl Fn(&K) -> Ordering) -> Option<(&K, &V)> {
        let after = self.leaves.partition_point(|leaf| compare(&leaf[0].0).is_le());
        let leaf = self.leaves.get(after.checked_sub(1)?)?;
        let after = leaf.partition_point(|(key, _)| compare(key).is_le());
        leaf.get(after.checked_sub(1)?).map(|(key, value)| (key, value))
    }

    /// Returns the previous value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let Some((leaf, place)) = self.find(&key) else {
            Arc::make_mut(&mut self.leaves).push(Arc::new(vec![(key, value)]));
            return None;
        };
        let leaves = Arc::make_mut(&mut self.leaves);
        let entries = Arc::make_mut(&mut leaves[leaf]);
        match place {
            Ok(place) => Some(std::mem::replace(&mut entries[place].1, value)),
            Err(place) => {
                entries.insert(place, (key, value));
                if entries.len() > LEAF {
                    let upper = entries.split_off(LEAF / 2);
                    leaves.insert(leaf + 1, Arc::new(upper));
                }
                None
            }
        }
    }

    /// Returns the removed value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: std::borrow::Borrow<Q>,
    {
        let (leaf, place) = self.find(key)?;
        let place = place.ok()?;
        let leaves = Arc::make_mut(&mut self.leaves);
        let (_, value) = Arc::make_mut(&mut leaves[leaf]).remove(place);
        if leaves[leaf].is_empty() {
            leaves.remove(leaf);
        }
        Some(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn behaves_like_a_btree_map_and_copies_do_not_change() {
        let (mut shared, mut model) = (SharedMap::default(), BTreeMap::new());
        let mut copies = Vec::new();
        // a linear congruential sequence: each key occurs several times, in no order
        let mut number = 1u32;
        for step in 0..4000u32 {
            number = number.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            let key = number >> 22;
            if number & 0x30000 == 0 {
                assert_eq!(shared.remove(&key), model.remove(&key));
            } else {
                assert_eq!(shared.insert(key, step), model.insert(key, step));
            }
            if step % 500 == 0 {
                copies.push((shared.clone(), model.clone()));
            }
        }
        for (shared, model) in copies {
            assert!(shared.iter().eq(model.iter()));
            assert_eq!(shared.len(), model.len());
        }
        assert!((0..1024).all(|key| shared.get(&key) == model.get(&key)));
        assert!((0..1024).all(|key| shared.floor_by(|one| one.cmp(&key)) == model.range(..=key).next_back()));
    }
}

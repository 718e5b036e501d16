//! A map that forgets unused entries, such as those of deleted topics and users.

use klamm_types::Mono;
use std::{collections::BTreeMap, time::Duration};

/// An entry stays for at least this time. Leaders keep an idle producer id for a day, so new ones should be rare.
const IDLE_MIN: Duration = Duration::from_secs(60 * 60);

pub(super) struct IdleMap<K, V> {
    entries: BTreeMap<K, (Mono, V)>,
    next_sweep: Mono,
}

impl<K, V> Default for IdleMap<K, V> {
    fn default() -> Self {
        Self { entries: BTreeMap::new(), next_sweep: Mono::default() }
    }
}

impl<K: Ord, V: Default> IdleMap<K, V> {
    pub fn entry(&mut self, key: K, now: Mono) -> &mut V {
        if now >= self.next_sweep {
            self.next_sweep = now.plus(IDLE_MIN);
            self.entries.retain(|_, (used, _)| now < used.plus(IDLE_MIN));
        }

        let (used, value) = self.entries.entry(key).or_default();
        *used = now;
        value
    }
}

//! Producers that wait for an acknowledgement, ordered by the offset that the high watermark must reach.

use klamm_types::Offset;
use std::collections::VecDeque;

/// Entries with the same offset stay in the order of their arrival.
#[derive(Clone, Debug)]
pub(crate) struct AckQueue<T>(VecDeque<(Offset, T)>);

impl<T> Default for AckQueue<T> {
    fn default() -> Self {
        Self(VecDeque::new())
    }
}

impl<T> AckQueue<T> {
    /// Appends have rising offsets and go to the end. Only a duplicate of an earlier batch needs a search.
    pub(crate) fn push(&mut self, end: Offset, token: T) {
        let place = match self.0.back() {
            Some((last, _)) if *last > end => self.0.partition_point(|(other, _)| *other <= end),
            _ => self.0.len(),
        };
        self.0.insert(place, (end, token));
    }

    /// Removes the next entry whose records are all before `high_watermark`.
    pub(crate) fn pop(&mut self, high_watermark: Offset) -> Option<T> {
        let (end, _) = self.0.front()?;
        if *end > high_watermark { None } else { self.0.pop_front().map(|(_, token)| token) }
    }

    /// Removes all entries in order, and releases the memory, so that an idle partition uses none.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = T> + use<T> {
        std::mem::take(&mut self.0).into_iter().map(|(_, token)| token)
    }

    pub(crate) fn tokens(&self) -> impl Iterator<Item = &T> {
        self.0.iter().map(|(_, token)| token)
    }

    /// The lowest offset that an entry waits for.
    pub(crate) fn first(&self) -> Option<Offset> {
        self.0.front().map(|(end, _)| *end)
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }
}

//! Encoded items that wait for their export.

use std::collections::VecDeque;

const QUEUE_BYTES_MAX: usize = 4 << 20;

/// Collectors accept requests of 4 MiB by default.
const REQUEST_BYTES: usize = 512 << 10;

#[derive(Default)]
pub struct Queue {
    items: VecDeque<Vec<u8>>,
    bytes: usize,
}

impl Queue {
    /// Adds all items, or none if they do not fit. Returns true if they were added.
    pub fn push(&mut self, items: Vec<Vec<u8>>) -> bool {
        let bytes = self.bytes + items.iter().map(Vec::len).sum::<usize>();
        if bytes <= QUEUE_BYTES_MAX {
            self.items.extend(items);
            self.bytes = bytes;
        }
        bytes <= QUEUE_BYTES_MAX
    }

    pub fn item_count(&self) -> usize {
        self.items.len()
    }

    /// Removes the items of the next request.
    pub fn pop(&mut self) -> Vec<Vec<u8>> {
        let items = fill_request(std::iter::from_fn(|| self.items.pop_front()));
        self.bytes -= items.iter().map(Vec::len).sum::<usize>();
        items
    }
}

/// Takes items until they fill a request.
pub fn fill_request(mut items: impl Iterator<Item = Vec<u8>>) -> Vec<Vec<u8>> {
    let (mut request, mut bytes) = (Vec::new(), 0);
    while bytes < REQUEST_BYTES
        && let Some(item) = items.next()
    {
        bytes += item.len();
        request.push(item);
    }
    request
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_refuses_items_until_a_request_leaves() {
        let item = |number| vec![number; REQUEST_BYTES / 2];
        let mut queue = Queue::default();
        assert_eq!((0..20).filter(|number| queue.push(vec![item(*number)])).count(), 16);
        assert!(queue.pop() == [item(0), item(1)]);
        assert!(!queue.push(vec![item(0); 3]));
        assert!(queue.push(vec![item(0); 2]));
    }
}

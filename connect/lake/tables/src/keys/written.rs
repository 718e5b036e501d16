//! The keys in the files of a commit, which the index then need not read from the store.
//!
//! It only saves requests: the index takes an entry once the table has its file, and reads a file that has none.

use arrow_array::RecordBatch;
use klamm_connect_api::{MemoryPool, MemoryShare};
use parking_lot::Mutex;
use std::collections::HashMap;

/// However much memory the worker has. Reading the keys of a larger commit takes a small part of its time.
const MOST_BYTES: usize = 16 << 20;

pub struct Written {
    pool: MemoryPool,
    held: Mutex<Held>,
}

#[derive(Default)]
struct Held {
    /// By the key of the file.
    files: HashMap<String, Vec<RecordBatch>>,
    bytes: usize,
    /// Between commits, it takes no share from the other tables.
    share: Option<MemoryShare>,
}

impl Written {
    pub fn new(pool: MemoryPool) -> Self {
        Self { pool, held: Mutex::default() }
    }

    /// Returns false if there is no memory to keep these rows until [`Written::clear`].
    pub fn reserve(&self, rows: &RecordBatch) -> bool {
        let Held { bytes, share, .. } = &mut *self.held.lock();
        let share = share.get_or_insert_with(|| self.pool.join());
        let wanted = *bytes + rows.get_array_memory_size();

        let fits = wanted <= MOST_BYTES.min(share.allowed());
        if fits {
            *bytes = wanted;
            share.set_used(wanted);
        }
        fits
    }

    /// Takes all rows of a file.
    pub fn insert(&self, key: String, rows: Vec<RecordBatch>) {
        self.held.lock().files.insert(key, rows);
    }

    pub fn take(&mut self, key: &str) -> Option<Vec<RecordBatch>> {
        self.held.get_mut().files.remove(key)
    }

    pub fn clear(&mut self) {
        *self.held.get_mut() = Held::default();
    }
}

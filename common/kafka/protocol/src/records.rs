//! Record batches in a message. They are opaque here and are never copied.

use klamm_types::{Bytes, Chunk, chunks_len};
use std::sync::Arc;

/// Record batches in memory or in files.
#[derive(Clone, Debug)]
pub enum Records {
    /// In memory, as after decoding.
    Bytes(Bytes),
    /// In chunks, some of them in files.
    Chunks(Vec<Chunk>),
}

impl Records {
    /// In bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        match self {
            Records::Bytes(bytes) => bytes.len(),
            Records::Chunks(chunks) => chunks_len(chunks),
        }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the bytes if they are in one piece of memory, as they always are after decoding.
    #[must_use]
    pub fn bytes(&self) -> Option<&Bytes> {
        match self {
            Records::Bytes(bytes) => Some(bytes),
            Records::Chunks(_) => None,
        }
    }
}

impl Default for Records {
    fn default() -> Self {
        Records::Bytes(Bytes::new())
    }
}

impl From<Bytes> for Records {
    fn from(bytes: Bytes) -> Self {
        Records::Bytes(bytes)
    }
}

impl From<Vec<Chunk>> for Records {
    fn from(chunks: Vec<Chunk>) -> Self {
        Records::Chunks(chunks)
    }
}

/// Ranges of files are equal if they have the same handle and position. Their content is not compared.
impl PartialEq for Records {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Records::Bytes(one), Records::Bytes(two)) => one == two,
            (Records::Chunks(one), Records::Chunks(two)) => {
                one.len() == two.len() && one.iter().zip(two).all(|(one, two)| same(one, two))
            }
            (Records::Bytes(bytes), Records::Chunks(chunks))
            | (Records::Chunks(chunks), Records::Bytes(bytes)) => {
                matches!(chunks.as_slice(), [Chunk::Bytes(only)] if only == bytes)
            }
        }
    }
}

fn same(one: &Chunk, two: &Chunk) -> bool {
    match (one, two) {
        (Chunk::Bytes(one), Chunk::Bytes(two)) => one == two,
        (Chunk::File(one), Chunk::File(two)) => {
            Arc::ptr_eq(&one.file, &two.file) && (one.position, one.length) == (two.position, two.length)
        }
        _ => false,
    }
}

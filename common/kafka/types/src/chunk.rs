//! Chunks of an outgoing message: bytes in memory, or a range of a file that `sendfile` sends without a copy.

use bytes::Bytes;
use std::{any::Any, fmt, io, sync::Arc};

/// An open file. The crates in `broker/core` only pass it on. `klamm-world` opens it and sends it to sockets.
pub trait FileHandle: Any + Send + Sync + fmt::Debug {
    /// Reads at `offset`, in bytes from the start of the file. Returns fewer bytes than `buffer` holds only at the
    /// end of the file.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Returns true if the bytes are in the page cache. Implementations may check samples only, and return true if
    /// the file system cannot tell.
    fn is_cached(&self, offset: u64, length: u64) -> bool;

    /// Starts to read the bytes into the page cache, without waiting for them.
    fn read_ahead(&self, offset: u64, length: u64);
}

/// A range of an open file. The handle keeps the bytes readable after the file is deleted.
#[derive(Clone, Debug)]
pub struct FileSlice {
    pub file: Arc<dyn FileHandle>,
    /// Offset of the first byte in the file.
    pub position: u64,
    /// In bytes.
    pub length: u32,
}

/// A piece of an outgoing message.
#[derive(Clone, Debug)]
pub enum Chunk {
    Bytes(Bytes),
    /// A range of a file. Connections without TLS send it with `sendfile`.
    File(FileSlice),
}

impl Chunk {
    /// In bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        match self {
            Chunk::Bytes(bytes) => bytes.len(),
            Chunk::File(slice) => slice.length as usize,
        }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// Total length in bytes of a message that is sent in chunks.
#[must_use]
pub fn chunks_len(chunks: &[Chunk]) -> usize {
    chunks.iter().map(Chunk::len).sum()
}

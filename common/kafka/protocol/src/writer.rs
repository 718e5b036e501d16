//! Encoder of the fields of a message. A first pass calculates the size, a second pass writes into a single
//! allocation. Large byte strings and files are not copied.

use crate::{EncodeError, Records};
use klamm_types::{BufMut, Bytes, BytesMut, Chunk, Str, Uuid};
use std::cell::RefCell;

/// Byte strings of at least this length become separate chunks. For shorter ones, a copy is cheaper than another
/// entry in a vectored write.
const SHARED_FROM: usize = 2048;

/// A frame that waits for a slow client keeps its whole block, so blocks are small.
const BLOCK_BYTES: usize = 8 << 10;

thread_local! {
    /// The unused part of the block for the frames of this thread.
    static BLOCK: RefCell<BytesMut> = RefCell::default();
}

pub(crate) type EncodeResult = Result<(), EncodeError>;

/// Size of an encoded message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// Total size in bytes.
    pub total: usize,
    /// Bytes that the writer copies into its buffer. The others are in separate chunks.
    pub copied: usize,
    /// Number of separate chunks.
    pub pieces: usize,
}

/// Encoder of one message.
#[derive(Debug, Default)]
pub struct Writer {
    buffer: BytesMut,
    chunks: Vec<Chunk>,
}

impl Writer {
    /// Creates a writer with the capacity for a message of this size.
    #[must_use]
    pub fn with_room(size: Size) -> Self {
        // copied bytes lie before, between and after the separate chunks
        let chunks = Vec::with_capacity(2 * size.pieces + 1);
        Self { buffer: BytesMut::with_capacity(size.copied), chunks }
    }

    /// Like [`Writer::with_room`], for a message that is dropped as soon as it is sent. Small ones share a block of
    /// their thread, which is used again when all of them are dropped.
    pub(crate) fn for_frame(size: Size) -> Self {
        if size.copied > BLOCK_BYTES / 4 {
            return Self::with_room(size);
        }

        let buffer = BLOCK.with_borrow_mut(|block| {
            if block.capacity() < size.copied && !block.try_reclaim(size.copied) {
                *block = BytesMut::with_capacity(BLOCK_BYTES);
            }
            let rest = block.split_off(size.copied);
            std::mem::replace(block, rest)
        });
        Self { buffer, chunks: Vec::with_capacity(2 * size.pieces + 1) }
    }

    /// Returns the message as chunks.
    #[must_use]
    pub fn finish(mut self) -> Vec<Chunk> {
        // Unlike `cut`, this needs no allocation for sharing the buffer.
        if !self.buffer.is_empty() {
            self.chunks.push(Chunk::Bytes(self.buffer.freeze()));
        }
        self.chunks
    }

    /// Returns the message in memory. Fails if a part of it is in a file.
    pub fn finish_bytes(self) -> Result<Bytes, EncodeError> {
        if self.chunks.is_empty() {
            return Ok(self.buffer.freeze());
        }
        let mut whole = BytesMut::new();
        for chunk in self.finish() {
            match chunk {
                Chunk::Bytes(bytes) => whole.extend_from_slice(&bytes),
                Chunk::File(_) => return Err(EncodeError::FileInMemory),
            }
        }
        Ok(whole.freeze())
    }

    /// Appends a big-endian number, such as the size before a message.
    pub fn put_i32(&mut self, value: i32) {
        self.buffer.put_i32(value);
    }

    /// Appends a big-endian number, such as the version before a record.
    pub fn put_i16(&mut self, value: i16) {
        self.buffer.put_i16(value);
    }

    /// Appends a variable-length number, such as the type before a metadata record.
    pub fn put_uvarint(&mut self, value: u32) {
        Sink::uvarint(self, value);
    }

    fn cut(&mut self) {
        if !self.buffer.is_empty() {
            self.chunks.push(Chunk::Bytes(self.buffer.split().freeze()));
        }
    }
}

/// Target of the encoder: a [`Writer`], or a [`Size`] that only counts.
pub trait Sink {
    /// Appends a copy of the bytes.
    fn put(&mut self, bytes: &[u8]);
    /// Appends a chunk without a copy.
    fn put_chunk(&mut self, chunk: &Chunk);

    /// Appends bytes. Copies them only if they are short.
    fn put_bytes(&mut self, bytes: &Bytes) {
        if bytes.len() < SHARED_FROM { self.put(bytes) } else { self.put_chunk(&Chunk::Bytes(bytes.clone())) }
    }

    /// See [`crate::Reader::uvarint`].
    fn uvarint(&mut self, mut value: u32) {
        let mut bytes = [0; 5];
        let mut count = 0;
        while value >= 0x80 {
            bytes[count] = value as u8 | 0x80;
            value >>= 7;
            count += 1;
        }
        bytes[count] = value as u8;
        self.put(&bytes[..=count]);
    }
}

impl Sink for Writer {
    fn put(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    fn put_chunk(&mut self, chunk: &Chunk) {
        self.cut();
        self.chunks.push(chunk.clone());
    }
}

impl Sink for Size {
    fn put(&mut self, bytes: &[u8]) {
        self.total += bytes.len();
        self.copied += bytes.len();
    }

    fn put_chunk(&mut self, chunk: &Chunk) {
        self.total += chunk.len();
        self.pieces += 1;
    }

    fn put_bytes(&mut self, bytes: &Bytes) {
        if bytes.len() < SHARED_FROM {
            return self.put(bytes);
        }
        self.total += bytes.len();
        self.pieces += 1;
    }
}

macro_rules! numbers {
    ($($name:ident),*) => {$(
        fn $name(&mut self, value: $name) -> EncodeResult {
            self.put(&value.to_be_bytes());
            Ok(())
        }
    )*};
}

/// Kafka's data types, for any [`Sink`].
pub(crate) trait Fields: Sink + Sized {
    numbers!(i8, i16, i32, i64, u16, f64);

    fn bool(&mut self, value: bool) -> EncodeResult {
        self.i8(i8::from(value))
    }

    fn uuid(&mut self, value: &Uuid) -> EncodeResult {
        self.put(&value.0);
        Ok(())
    }

    fn str(&mut self, text: &Str, flexible: bool) -> EncodeResult {
        let text = text.bytes();
        if flexible {
            self.compact_length(text.len())?;
        } else {
            self.i16(i16::try_from(text.len()).map_err(|_| EncodeError::TooLong { length: text.len() })?)?;
        }
        self.put(text);
        Ok(())
    }

    fn nullable_str(&mut self, text: Option<&Str>, flexible: bool) -> EncodeResult {
        match text {
            Some(text) => self.str(text, flexible),
            None if flexible => self.null(true),
            None => self.i16(-1),
        }
    }

    fn bytes(&mut self, bytes: &Bytes, flexible: bool) -> EncodeResult {
        self.length(bytes.len(), flexible)?;
        self.put_bytes(bytes);
        Ok(())
    }

    fn nullable_bytes(&mut self, bytes: Option<&Bytes>, flexible: bool) -> EncodeResult {
        match bytes {
            Some(bytes) => self.bytes(bytes, flexible),
            None => self.null(flexible),
        }
    }

    fn records(&mut self, records: &Records, flexible: bool) -> EncodeResult {
        self.length(records.len(), flexible)?;
        match records {
            Records::Bytes(bytes) => self.put_bytes(bytes),
            Records::Chunks(chunks) => chunks.iter().for_each(|chunk| match chunk {
                Chunk::Bytes(bytes) => self.put_bytes(bytes),
                Chunk::File(_) => self.put_chunk(chunk),
            }),
        }
        Ok(())
    }

    fn nullable_records(&mut self, records: Option<&Records>, flexible: bool) -> EncodeResult {
        match records {
            Some(records) => self.records(records, flexible),
            None => self.null(flexible),
        }
    }

    fn array<T>(
        &mut self,
        elements: &[T],
        flexible: bool,
        mut write: impl FnMut(&mut Self, &T) -> EncodeResult,
    ) -> EncodeResult {
        self.length(elements.len(), flexible)?;
        elements.iter().try_for_each(|element| write(self, element))
    }

    fn nullable_array<T>(
        &mut self,
        elements: Option<&Vec<T>>,
        flexible: bool,
        write: impl FnMut(&mut Self, &T) -> EncodeResult,
    ) -> EncodeResult {
        match elements {
            Some(elements) => self.array(elements, flexible, write),
            None => self.null(flexible),
        }
    }

    fn nullable<T>(
        &mut self,
        structure: Option<&T>,
        write: impl FnOnce(&mut Self, &T) -> EncodeResult,
    ) -> EncodeResult {
        let Some(structure) = structure else { return self.i8(-1) };
        self.i8(1)?;
        write(self, structure)
    }

    /// In a tagged field, Kafka marks a structure that is null with 0 in place of −1.
    fn tagged_nullable<T>(
        &mut self,
        structure: Option<&T>,
        write: impl FnOnce(&mut Self, &T) -> EncodeResult,
    ) -> EncodeResult {
        if structure.is_some() { self.nullable(structure, write) } else { self.i8(0) }
    }

    /// Writes the tag and the size of a tagged field. `size` measures the content, which the caller writes next.
    fn tag(&mut self, tag: u32, size: impl FnOnce(&mut Size) -> EncodeResult) -> EncodeResult {
        let mut measured = Size::default();
        size(&mut measured)?;
        self.uvarint(tag);
        self.uvarint(length(measured.total)?);
        Ok(())
    }

    fn length(&mut self, count: usize, flexible: bool) -> EncodeResult {
        if flexible {
            return self.compact_length(count);
        }
        self.i32(i32::try_from(count).map_err(|_| EncodeError::TooLong { length: count })?)
    }

    fn compact_length(&mut self, count: usize) -> EncodeResult {
        self.uvarint(length(count)? + 1);
        Ok(())
    }

    fn null(&mut self, flexible: bool) -> EncodeResult {
        if flexible {
            self.uvarint(0);
            return Ok(());
        }
        self.i32(-1)
    }
}

impl<S: Sink> Fields for S {}

fn length(count: usize) -> Result<u32, EncodeError> {
    i32::try_from(count).map(i32::cast_unsigned).map_err(|_| EncodeError::TooLong { length: count })
}

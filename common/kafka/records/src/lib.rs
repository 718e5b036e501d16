//! Record batches of version 2, the unit in which Kafka writes, replicates and reads. This crate has a view over the
//! bytes of a batch, validation of produced batches, patching, and a builder.
//!
//! ```text
//!  0        8        12       16   17      21    23      27         35        43        51     53      57      61
//!  ┌────────┬────────┬────────┬────┬───────┬─────┬───────┬──────────┬─────────┬─────────┬──────┬───────┬───────┬─────────
//!  │ base   │ batch  │ leader │mag-│ crc32c│attri│ last  │ base     │ max     │producer │produ-│ base  │ record│ records
//!  │ offset │ length │ epoch  │ic 2│ of 21…│butes│offset │ timestamp│timestamp│ id      │cer   │sequen-│ count │ (maybe
//!  │ i64    │ i32    │ i32    │ i8 │ u32   │ i16 │delta  │ i64      │ i64     │ i64     │epoch │ce i32 │ i32   │ compressed)
//!  └────────┴────────┴────────┴────┴───────┴─────┴─i32───┴──────────┴─────────┴─────────┴─i16──┴───────┴───────┴─────────
//!   patched  counts            not in the CRC: the leader patches base offset and leader epoch without touching the body
//!            from 12
//! ```
//!
//! This crate does no I/O and reads no clock.

mod attributes;
mod batch;
mod builder;
mod check;
mod compression;
mod contract;
mod control;
mod decoder;
mod encoder;
mod patch;
mod rebuild;
mod record;
mod stream;
mod validate;
mod varint;

pub use attributes::{Attributes, Compression, TimestampType};
pub use batch::{
    BATCH_LENGTH_END, Batch, BatchHeader, Batches, HEADER_BYTES, MAGIC, MalformedBatch, NO_TIMESTAMP, crc_of,
};
pub use builder::{BatchBuilder, Producer};
pub use check::RecordRules;
pub use compression::{CompressionError, decompress};
pub use contract::{Contract, RecordContent};
pub use control::{ControlKind, control_key};
pub use decoder::{DecodeLimits, Decoder};
pub use encoder::{Encoding, compress};
pub use patch::PatchedBatch;
pub use rebuild::BatchBody;
pub use record::{Header, MalformedRecord, Record, Records};
pub use stream::RecordSlice;
pub use validate::{InvalidBatch, ValidatedBatch};

//! Kafka's messages: a compact schema (`schema/`) and the codec generated from it (`cargo xtask gen protocol`).
//!
//! One struct covers all versions of a message. Fields that a version lacks have their defaults. Input is not
//! trusted: the codec never panics, and no length makes it allocate more than the input can fill.
//!
//! This crate does no I/O and does not decide how to answer a request.
//!
//! - [`Message`], [`Request`], [`Response`]: traits of all messages. [`Reader`] and [`Writer`] decode and encode
//!   their fields.
//! - [`RequestFrame`], [`encode_request`], [`encode_response`], [`decode_response`]: complete frames with headers.
//! - [`MetadataRecord`] and [`Coordinator`]: records of Kafka's internal topics.
//! - [`ApiKey`], [`ErrorCode`]: Kafka's API keys and error codes.

mod api_key;
pub mod coordinator;
mod error;
mod error_code;
mod frame;
mod generated;
mod message;
mod metadata_record;
mod reader;
mod records;
mod refused;
mod request_limit;
mod writer;

pub use error::{DecodeError, EncodeError};
pub use error_code::ErrorCode;
pub use frame::{FrameError, RequestFrame, decode_response, encode_request, encode_response};
pub use generated::api_key::ApiKey;
pub use generated::metadata_record::MetadataRecord;
pub use generated::*;
pub use message::{Coordinator, Message, Metadata, Request, Response};
pub use reader::Reader;
pub use records::Records;
pub use refused::Refused;
pub use request_limit::{ELEMENT_TEXT_BYTES, RequestLimit, STRING_BYTES_MAX};
pub use writer::{Size, Writer};

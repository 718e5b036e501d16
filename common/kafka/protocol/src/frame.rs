//! Complete frames of requests and responses.
//!
//! ```text
//! size: int32 (of what follows) │ header: key, version, correlation id, client id │ body
//! size: int32                   │ header: correlation id                          │ body
//! ```
//! The listener reads the size. The functions here decode the bytes after it.

use crate::{
    ApiKey, DecodeError, EncodeError, Message as _, Reader, Request, RequestHeader, Response, ResponseHeader,
    Size, Writer,
};
use klamm_types::{Bytes, Chunk, Str};

/// A request with a decoded header and an encoded body.
#[derive(Clone, Debug)]
pub struct RequestFrame {
    pub key: ApiKey,
    /// Not yet checked against the supported versions.
    pub version: i16,
    /// The response repeats it, so that the client can match both.
    pub correlation_id: i32,
    /// The client's `client.id`.
    pub client_id: Option<Str>,
    body: Reader,
}

/// The header of a request is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The schema does not have the API key.
    #[error("unknown API key {key} (version {version}, correlation id {correlation_id})")]
    UnknownKey { key: i16, version: i16, correlation_id: i32 },
    #[error(transparent)]
    Malformed(#[from] DecodeError),
}

impl RequestFrame {
    /// Decodes the header of a request. `frame` has the bytes after the size.
    pub fn decode(frame: Bytes) -> Result<Self, FrameError> {
        let mut peek = Reader::new(frame.clone());
        let (key, version, correlation_id) = (peek.i16()?, peek.i16()?, peek.i32()?);
        let key = ApiKey::from_code(key).ok_or(FrameError::UnknownKey { key, version, correlation_id })?;
        let mut body = Reader::new(frame);
        let header = RequestHeader::decode(&mut body, key.request_header_version(version))?;
        Ok(Self { key, version, correlation_id, client_id: header.client_id, body })
    }

    /// Decodes the body. Like Apache Kafka, ignores bytes after it: librdkafka 2.16 appends three extra bytes to its
    /// Metadata requests of version 13 for all topics.
    pub fn body<R: Request>(&self) -> Result<R, DecodeError> {
        debug_assert_eq!(self.key, R::KEY, "the caller dispatches on the key");
        let mut reader = self.body.clone().with_limit(self.key.request_limit())?;
        R::decode(&mut reader, self.version)
    }
}

/// Encodes a complete request: size, header, body.
pub fn encode_request<R: Request>(
    correlation_id: i32,
    client_id: Option<Str>,
    version: i16,
    request: &R,
) -> Result<Vec<Chunk>, EncodeError> {
    let header = RequestHeader {
        request_api_key: R::KEY.code(),
        request_api_version: version,
        correlation_id,
        client_id,
    };
    let header_version = R::KEY.request_header_version(version);
    let head = header.encoded_size(header_version)?;
    let mut writer = start_frame(head, request.encoded_size(version)?)?;
    header.encode(&mut writer, header_version)?;
    request.encode(&mut writer, version)?;
    Ok(writer.finish())
}

/// Encodes a complete response: size, header, body.
pub fn encode_response<R: Response>(
    correlation_id: i32,
    version: i16,
    response: &R,
) -> Result<Vec<Chunk>, EncodeError> {
    let header = ResponseHeader { correlation_id };
    let header_version = R::KEY.response_header_version(version);
    let head = header.encoded_size(header_version)?;
    let mut writer = start_frame(head, response.encoded_size(version)?)?;
    header.encode(&mut writer, header_version)?;
    response.encode(&mut writer, version)?;
    Ok(writer.finish())
}

/// Decodes a complete response into the correlation id and the body. `frame` has the bytes after the size.
pub fn decode_response<R: Response>(frame: Bytes, version: i16) -> Result<(i32, R), DecodeError> {
    let mut reader = Reader::new(frame);
    let header = ResponseHeader::decode(&mut reader, R::KEY.response_header_version(version))?;
    let response = R::decode(&mut reader, version)?;
    reader.finish()?;
    Ok((header.correlation_id, response))
}

/// Creates a writer with the capacity for a frame, and writes the size.
fn start_frame(head: Size, body: Size) -> Result<Writer, EncodeError> {
    let length = head.total + body.total;
    let size = i32::try_from(length).map_err(|_| EncodeError::TooLong { length })?;
    let copied = 4 + head.copied + body.copied;
    let mut writer = Writer::for_frame(Size { total: 4 + length, copied, pieces: head.pieces + body.pieces });
    writer.put_i32(size);
    Ok(writer)
}

//! The fields of `google.cloud.bigquery.storage.v1` that the sink uses.

use bytes::Bytes;
use prost::Message;
use prost_types::DescriptorProto;
use std::collections::BTreeMap;

/// The rows of such a stream are visible as soon as they are acknowledged.
pub const COMMITTED: i32 = 1;
pub const NULL_VALUE: i32 = 1;
/// A column for which the row has no value gets its default.
pub const DEFAULT_VALUE: i32 = 2;

#[derive(Clone, Message)]
pub struct CreateWriteStreamRequest {
    #[prost(string, tag = "1")]
    pub parent: String,
    #[prost(message, optional, tag = "2")]
    pub write_stream: Option<WriteStream>,
}

#[derive(Clone, Message)]
pub struct WriteStream {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(int32, tag = "2")]
    pub kind: i32,
}

#[derive(Clone, Message)]
pub struct AppendRowsRequest {
    #[prost(string, tag = "1")]
    pub write_stream: String,
    /// An `Int64Value`, so that 0 differs from none.
    #[prost(message, optional, tag = "2")]
    pub offset: Option<i64>,
    #[prost(message, optional, tag = "4")]
    pub proto_rows: Option<ProtoData>,
    /// By column.
    #[prost(btree_map = "string, int32", tag = "7")]
    pub missing_value_interpretations: BTreeMap<String, i32>,
    #[prost(int32, tag = "8")]
    pub default_missing_value_interpretation: i32,
}

#[derive(Clone, Message)]
pub struct ProtoData {
    #[prost(message, optional, tag = "1")]
    pub writer_schema: Option<ProtoSchema>,
    #[prost(message, optional, tag = "2")]
    pub rows: Option<ProtoRows>,
}

#[derive(Clone, Message)]
pub struct ProtoSchema {
    #[prost(message, optional, tag = "1")]
    pub proto_descriptor: Option<DescriptorProto>,
}

#[derive(Clone, Message)]
pub struct ProtoRows {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    pub serialized_rows: Vec<Bytes>,
}

#[derive(Clone, Message)]
pub struct AppendRowsResponse {
    #[prost(message, optional, tag = "2")]
    pub error: Option<RpcStatus>,
    #[prost(message, repeated, tag = "4")]
    pub row_errors: Vec<RowError>,
}

#[derive(Clone, Message)]
pub struct RpcStatus {
    #[prost(int32, tag = "1")]
    pub code: i32,
    #[prost(string, tag = "2")]
    pub message: String,
}

#[derive(Clone, Message)]
pub struct RowError {
    #[prost(int64, tag = "1")]
    pub index: i64,
    #[prost(string, tag = "3")]
    pub message: String,
}

//! Errors of the codec. The caller decides how to answer the peer.

/// The bytes are not a valid message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes end within a field.
    #[error("the field at byte {at} needs {needed} bytes, but only {remaining} remain")]
    UnexpectedEnd {
        /// Start of the field.
        at: usize,
        needed: usize,
        remaining: usize,
    },
    /// A length or count is negative or exceeds the remaining bytes.
    #[error("invalid length {length} at byte {at}: {remaining} bytes remain")]
    BadLength {
        /// Start of the length.
        at: usize,
        length: i64,
        remaining: usize,
    },
    /// A field is null, but this version does not allow it.
    #[error("the field at byte {at} is null, which this version does not allow")]
    Null {
        /// Start of the field.
        at: usize,
    },
    /// A string is not UTF-8.
    #[error("the string at byte {at} is not UTF-8")]
    NotUtf8 {
        /// Start of the string.
        at: usize,
    },
    /// A variable-length number exceeds 32 bits.
    #[error("the variable-length number at byte {at} exceeds 32 bits")]
    BadVarint {
        /// Start of the number.
        at: usize,
    },
    /// The content of a tagged field does not have the size that precedes it.
    #[error("tagged field {tag} ends at byte {at}, but its size requires byte {end}")]
    BadTagSize {
        tag: u32,
        /// Byte at which the content of the field ends.
        at: usize,
        /// Byte at which it has to end, given the size of the field.
        end: usize,
    },
    /// Bytes follow the end of the message.
    #[error("{count} bytes follow the end of the message at byte {at}")]
    TrailingBytes {
        /// End of the message.
        at: usize,
        count: usize,
    },
    /// A request is larger than its API allows. See [`crate::RequestLimit`].
    #[error("the request exceeds the limit of {max} {unit}")]
    ExceedsLimit { unit: &'static str, max: usize },
    /// The message does not have this version.
    #[error("{message} has no version {version}")]
    UnknownVersion { message: &'static str, version: i16 },
    /// The type of a metadata record or group record is unknown.
    #[error("unknown record type {kind}")]
    UnknownRecord { kind: i64 },
}

/// The message cannot be encoded in the requested version.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// The message does not have this version.
    #[error("{message} has no version {version}")]
    UnknownVersion { message: &'static str, version: i16 },
    /// A field is set that the version lacks and that must not be dropped.
    #[error("{structure}.{field} is set, but version {version} does not have this field")]
    FieldAbsent { structure: &'static str, field: &'static str, version: i16 },
    /// A field is null, but the version does not allow it.
    #[error("{structure}.{field} is null, which version {version} does not allow")]
    Null { structure: &'static str, field: &'static str, version: i16 },
    /// A string, byte string or array is too long for its length field.
    #[error("the length {length} does not fit into its field")]
    TooLong { length: usize },
    /// A range of a file cannot be encoded in memory.
    #[error("a range of a file cannot be encoded in memory")]
    FileInMemory,
}

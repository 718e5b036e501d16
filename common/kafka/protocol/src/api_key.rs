//! Versions of the headers before requests and responses (KIP-482, KIP-511).

use crate::ApiKey;

impl ApiKey {
    /// Version of the header before a request of this version.
    #[must_use]
    pub fn request_header_version(self, version: i16) -> i16 {
        if version >= self.flexible_from() { 2 } else { 1 }
    }

    /// Version of the header before a response of this version.
    ///
    /// It is always 0 for ApiVersions, so that clients can read the response to a version that the broker does not
    /// know (KIP-511).
    #[must_use]
    pub fn response_header_version(self, version: i16) -> i16 {
        if self != ApiKey::ApiVersions && version >= self.flexible_from() { 1 } else { 0 }
    }

    /// Number on the wire.
    #[must_use]
    pub fn code(self) -> i16 {
        self as i16
    }

    /// Returns true if the schema has this version. The server decides which versions it serves.
    #[must_use]
    pub fn knows(self, version: i16) -> bool {
        self.versions().contains(&version)
    }
}

impl std::fmt::Display for ApiKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.name())
    }
}

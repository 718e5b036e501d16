//! The room for records in a fetch response.

#[derive(Clone, Copy, Debug)]
pub struct ResponseRoom {
    max_bytes: u32,
    used_bytes: u32,
}

impl ResponseRoom {
    /// The room of an empty response.
    #[must_use]
    pub fn new(max_bytes: u32) -> Self {
        Self { max_bytes, used_bytes: 0 }
    }

    /// The limit for the next partition.
    #[must_use]
    pub fn left_bytes(self) -> u32 {
        self.max_bytes.saturating_sub(self.used_bytes)
    }

    /// Returns true while the response has no records. Its first batch may exceed all limits (KIP-74).
    #[must_use]
    pub fn is_unused(self) -> bool {
        self.used_bytes == 0
    }

    #[must_use]
    pub fn used_bytes(self) -> u32 {
        self.used_bytes
    }

    pub fn take(&mut self, bytes: u32) {
        self.used_bytes = self.used_bytes.saturating_add(bytes);
    }
}

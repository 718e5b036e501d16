//! Which of two records of a key is the later one.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    pub partition: i32,
    /// Negative if the record has no timestamp.
    pub time_ms: i64,
}

impl Stamp {
    #[must_use]
    pub fn new(partition: i32, time_ms: Option<i64>) -> Self {
        Self { partition, time_ms: time_ms.unwrap_or(-1) }
    }

    /// True if this record replaces one that was read before it. Within a partition the order of reading is that of
    /// the log. Between partitions it is chance, so the timestamps decide.
    #[must_use]
    pub fn replaces(self, earlier: Self) -> bool {
        self.partition == earlier.partition || self.time_ms < 0 || self.time_ms >= earlier.time_ms
    }
}

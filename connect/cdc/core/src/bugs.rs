//! Seeded bugs. They prove that the simulation finds bugs of their kind, and exist only in tests.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A chunk is sent as it was read, although the stream has changed its rows since.
    SendStaleChunk,
    /// An update with a TOAST placeholder is taken for the whole row.
    TrustPlaceholder,
    /// A row that moves behind the cursor without its TOAST value is not read.
    ForgetMovedRow,
    /// New state overwrites the state of the stored offset.
    OverwriteState,
    /// A small table that was read ahead is sent as it was read.
    SendStaleSmallTable,
    /// The rows of a thread extend a chunk that ends at another key.
    JoinAcrossGap,
}

#[cfg(test)]
thread_local! {
    pub static ACTIVE: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
}

impl Bug {
    #[cfg(test)]
    pub fn is_active(self) -> bool {
        ACTIVE.get() == Some(self)
    }

    #[cfg(not(test))]
    pub fn is_active(self) -> bool {
        false
    }
}

//! A leader writes a change before it removes anything from its head. The change keeps the old head for restores, and
//! is the only reason for which an object of a partition is ever deleted.

use crate::{
    Extent, Head, ObjectName,
    codec::{fields, sealed},
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// No restore point that was sampled after this entry of the history has the generation of `before`.
    pub entry: u64,
    /// The last head of a generation.
    pub before: Head,
    /// The first head of the next one. It replaces a head that is lost, or older.
    pub after: Head,
    /// Objects that `before` did not name although it had the whole log, such as those of failed uploads.
    pub strays: Vec<ObjectName>,
}

fields! {
    Change { entry, before, after, strays }
}
sealed!(Change);

impl Change {
    /// The change after its objects are deleted. The newest one stays in this form, to unmask an older head.
    #[must_use]
    pub fn executed(&self) -> Self {
        let before = Head { revision: self.before.revision, ..self.after.clone() };
        Self { before, strays: Vec::new(), ..self.clone() }
    }
}

impl Head {
    /// The extents, and those that are set aside.
    pub fn named(&self) -> impl Iterator<Item = Extent> {
        self.extents.iter().chain(&self.set_aside).copied()
    }
}

//! The name of a topic with the records that a rejoin has cut from another (docs/internals/standby.md).
//!
//! It has something at both ends, so that a subscription to a prefix or a suffix does not match it.

use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CutTopic<'a> {
    /// The topic that had the records. Its ACLs apply.
    pub origin: &'a str,
    /// The time of the rejoin, in seconds since 1970.
    pub rejoin: u64,
}

impl<'a> CutTopic<'a> {
    pub const PREFIX: &'static str = "_klamm-cut.";

    #[must_use]
    pub fn parse(name: &'a str) -> Option<Self> {
        let (origin, rejoin) = name.strip_prefix(Self::PREFIX)?.rsplit_once('.')?;
        Some(Self { origin, rejoin: rejoin.parse().ok()? })
    }
}

impl fmt::Display for CutTopic<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}.{}", Self::PREFIX, self.origin, self.rejoin)
    }
}

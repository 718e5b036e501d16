//! Which transactions a query sees. A commit reaches the stream before other sessions see it, and commits become
//! visible in another order than that of their LSNs, so only transaction ids can tell.

use crate::{
    client::{Connection, Failure},
    lsn::Lsn,
    slot::WAL_END,
};
use serde::{Deserialize, Serialize};

/// An MVCC snapshot, and the server's state just after it was taken.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct View {
    /// No transaction from this one on has ended.
    pub xmax: u64,
    /// The earlier ones that have not. A standby does not list them.
    running: Vec<u64>,
    /// The start of the next WAL record.
    pub inserted: Lsn,
    pub flushed: Lsn,
    pub micros: i64,
    pub is_standby: bool,
}

impl View {
    pub async fn take(connection: &mut Connection) -> Result<Self, Failure> {
        let sql = format!(
            "SELECT pg_snapshot_xmax(s)::text::int8 AS xmax, ARRAY(SELECT pg_snapshot_xip(s)::text::int8) AS running,
                CASE WHEN is_standby THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END AS inserted,
                {WAL_END} AS flushed, (extract(epoch FROM now()) * 1000000)::int8 AS micros, is_standby
             FROM pg_current_snapshot() s, pg_is_in_recovery() is_standby"
        );
        connection.select_one(&sql).await
    }

    /// The stream has only the lower 32 bits of an id, which wrap around.
    pub fn has_ended(&self, xid: u32) -> bool {
        let is_earlier = xid.wrapping_sub(self.xmax as u32).cast_signed() < 0;
        is_earlier && !self.running.iter().any(|running| *running as u32 == xid)
    }

    /// A number that grows with each transaction that ends.
    pub fn ended(&self) -> u64 {
        self.xmax - self.running.len() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_compared_across_a_wraparound() {
        let view =
            View { xmax: (1 << 32) + 5, running: vec![(1 << 32) - 2, (1 << 32) + 3], ..View::default() };
        let ended = [u32::MAX - 1, u32::MAX, 3, 4, 5].map(|xid| view.has_ended(xid));

        assert_eq!(ended, [false, true, false, true, false]);
    }
}

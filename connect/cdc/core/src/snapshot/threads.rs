//! Reads the chunks that follow the session's own on further connections (`snapshot.max.threads`).
//!
//! 1. The session proves its view, and starts its query for a number of rows behind the cursor.
//! 2. Each thread runs the same query in that view or a later one, and skips the rows of the threads before it. It
//!    keeps the key of the last row that it skips.
//! 3. Its rows extend the chunk only if the chunk ends at that key. Otherwise they are read again later. So the chunk
//!    has no gap, even if the views differ, and only the server has compared keys by order.
//!
//! The task gets one large chunk with one cursor. The session's mark must lie behind all the views.

use crate::{Chunk, Config, Cursor, Limits, Table, bugs::Bug, settings};
use klamm_connect_api::{Remarks, Result};
use tokio::task::JoinSet;

/// The size of a table's rows is unknown until its first chunk.
pub const FIRST_ROWS: usize = 256;
/// The server's work for the skipped rows grows with the square of the threads.
const THREADS_MAX: usize = 16;
/// With less, a connection's buffer would outweigh its rows.
const THREAD_BYTES_MIN: usize = 256 << 10;

/// The rows of one thread.
pub struct Part {
    /// The key of the row before them.
    pub after: Cursor,
    pub chunk: Chunk,
}

/// A thread returns its connection, and no part if the table has ended before it.
pub type PartRead<Connection> = Result<(Connection, Option<Part>)>;

pub struct Threads<Connection> {
    /// With the session's own.
    count: usize,
    remarks: Remarks,
    idle: Vec<Connection>,
    was_used: bool,
    /// A thread has failed since the last [`Threads::review`].
    is_paused: bool,
}

/// The threads of one chunk. They end when this is dropped.
pub struct Parts<Connection>(JoinSet<(usize, PartRead<Connection>)>);

impl<Connection> Default for Parts<Connection> {
    fn default() -> Self {
        Self(JoinSet::new())
    }
}

pub fn count(config: &Config) -> usize {
    (config.settings.number(&settings::THREADS) as usize).clamp(1, THREADS_MAX)
}

/// Has only the session's own connection.
impl<Connection> Default for Threads<Connection> {
    fn default() -> Self {
        Self { count: 1, remarks: Remarks::default(), idle: Vec::new(), was_used: false, is_paused: false }
    }
}

impl<Connection: Send + 'static> Threads<Connection> {
    #[must_use]
    pub fn new(config: &Config, remarks: &Remarks) -> Self {
        Self { count: count(config), remarks: remarks.clone(), ..Self::default() }
    }

    /// Returns the number of queries and the limits of each. Together they stay within `limits.bytes`.
    #[must_use]
    pub fn divide(&self, limits: Limits, row_bytes: Option<usize>, has_cursor: bool) -> (usize, Limits) {
        let Some(row_bytes) = row_bytes.map(|bytes| bytes.max(1)) else {
            return (1, Limits { rows: limits.rows.min(FIRST_ROWS), ..limits });
        };

        let wanted = if has_cursor && !self.is_paused { self.count } else { 1 };
        let count = wanted.min(limits.bytes / row_bytes.max(THREAD_BYTES_MIN)).max(1);
        let bytes = limits.bytes / count;

        // A query that reaches its bytes before its rows leaves a gap, which wastes the queries behind it.
        let planned_bytes = if count > 1 { bytes / 4 * 3 } else { bytes };
        (count, Limits { rows: (planned_bytes / row_bytes).min(limits.rows).max(1), bytes })
    }

    /// Starts all queries but the first. `read` gets an idle connection if there is one.
    pub fn start<Read>(
        &mut self,
        count: usize,
        rows: usize,
        mut read: impl FnMut(Option<Connection>, Slice) -> Read,
    ) -> Parts<Connection>
    where
        Read: Future<Output = PartRead<Connection>> + Send + 'static,
    {
        let mut running = JoinSet::new();
        self.was_used |= count > 1;

        for place in 1..count {
            let part = read(self.idle.pop(), Slice { offset: place * rows - 1, limit: rows + 2 });
            running.spawn(async move { (place, part.await) });
        }
        Parts(running)
    }

    /// Waits for the threads, and extends the chunk of the first query.
    ///
    /// The failure of a thread only ends the chunk early. If it concerns the rows, the session's own query meets it.
    pub async fn extend(&mut self, chunk: &mut Chunk, parts: Parts<Connection>) {
        let mut reads = parts.0.join_all().await;
        reads.sort_by_key(|(place, _)| *place);

        for (_, read) in reads {
            let part = match read {
                Ok((connection, part)) => {
                    self.idle.push(connection);
                    part
                }
                Err(error) => {
                    self.is_paused = true;
                    self.remarks.state_fact("last failure of a snapshot thread", error.to_string());
                    None
                }
            };

            let Some(Part { after, chunk: next }) = part else { continue };
            let is_adjacent = chunk.cursor.as_ref() == Some(&after) || Bug::JoinAcrossGap.is_active();
            if is_adjacent && !chunk.is_last && Table::is_same(&chunk.table, &next.table) {
                chunk.rows.extend(next.rows);
                chunk.bytes += next.bytes;
                chunk.cursor = next.cursor.or(Some(after));
                chunk.is_last = next.is_last;
            }
        }
    }

    /// Follows each listing. It closes the connections if no chunk has used them since the last one.
    pub fn review(&mut self) {
        if !std::mem::take(&mut self.was_used) {
            self.idle.clear();
        }
        self.is_paused = false;
    }
}

/// The rows of a query that one thread gets: the last skipped one, its part, and one that shows that more follow.
#[derive(Clone, Copy)]
pub struct Slice {
    pub offset: usize,
    pub limit: usize,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_threads_together_stay_within_the_bytes() {
        for (wanted, bytes, row_bytes, count, rows) in [
            (1, 2 << 20, 1024, 1, 2048),
            (4, 8 << 20, 1024, 4, 1536),
            (4, 8 << 20, 10, 4, 4096),
            (16, 1 << 20, 1024, 4, 192),
            (16, 8 << 20, 3 << 20, 2, 1),
            (16, 1, 1024, 1, 1),
        ] {
            let threads = Threads::<()> { count: wanted, ..Threads::default() };
            let (found, each) = threads.divide(Limits { rows: 4096, bytes }, Some(row_bytes), true);

            assert_eq!((found, each.rows), (count, rows), "{wanted} {bytes} {row_bytes}");
            assert!(found * each.bytes <= bytes);
        }
    }
}

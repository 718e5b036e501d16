//! Decides how far the floor of an overlap may rise, from the open transactions (docs/internals/polling.md).

use super::{
    cursor::Cursor,
    overlap::{MOST_ROWS, Overlap, Place, RowKeys},
    scan::Scan,
};
use crate::database::{Address, Connection, Database, Dialect, Failure, Row, Statement};
use std::{collections::BTreeSet, time::Duration};
use tokio::{sync::mpsc, time::Instant};

/// All users may read `pg_locks`. Our own locks name the tables behind a view or a query. A writer locks its table
/// before it takes an id, and until its rows are visible.
const LOCKS: &str = "WITH l AS (SELECT * FROM pg_locks), \
    t AS (SELECT c.oid, database FROM l JOIN pg_class c ON c.oid = relation \
    WHERE pid = pg_backend_pid() AND c.oid >= 16384 AND relkind IN ('r', 'p', 'm')) \
    SELECT (SELECT string_agg(virtualtransaction, ' ') FROM l \
    WHERE mode = 'RowExclusiveLock' AND (relation, database) IN (SELECT * FROM t) \
    AND pid IS DISTINCT FROM pg_backend_pid()), \
    (SELECT string_agg(virtualtransaction, ' ') FROM l \
    WHERE locktype IN ('virtualxid', 'transactionid') AND pid IS DISTINCT FROM pg_backend_pid()), \
    (SELECT sum(relfilenode::int8)::text FROM pg_class WHERE oid IN (SELECT oid FROM t UNION \
    SELECT objid FROM pg_depend JOIN pg_sequence ON seqrelid = objid WHERE refobjid IN (SELECT oid FROM t) \
    AND classid = 'pg_class'::regclass AND refclassid = classid))";

/// The poll holds a lock for which an `ALTER TABLE` may wait. This session would queue behind both.
const DIRTY_SESSION: [&str; 2] =
    ["SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED", "SET lock_wait_timeout = 1"];

type Transactions = BTreeSet<String>;

/// Empty for MySQL.
#[derive(Default)]
pub struct Locks {
    writers: Transactions,
    open: Transactions,
    /// It changes when one of the tables or of their sequences gets a new file, as by `TRUNCATE`.
    pub storage: Option<String>,
}

impl Locks {
    /// The transaction has locked the tables of the scan.
    pub async fn read(connection: &mut Connection) -> Result<Self, Failure> {
        if connection.dialect == Dialect::MySql {
            return Ok(Self::default());
        }

        let Some(row) = connection.row_if_allowed(Statement::new(LOCKS, &[])).await? else {
            return Ok(Self::default());
        };
        let list = |index| row.text(index).map(|text| text.split_whitespace().map(str::to_owned).collect());
        Ok(Self { writers: list(0)?, open: list(1)?, storage: Some(row.text(2)?.to_owned()) })
    }
}

/// What earlier polls have seen. A new task begins without it, and so only keeps its overlap for longer.
#[derive(Default)]
pub struct Writers {
    /// The rows up to this place are visible when these writers have ended.
    awaited: Option<(Place, Transactions)>,
    /// Where the cursor was at that time, and the transactions that were open, on any table.
    aging: Option<(Instant, Place, Transactions)>,
}

impl Writers {
    /// Ids or times up to `taken` were given out before `locks` were read. The poll reads its rows afterwards.
    pub fn observe(&mut self, locks: Locks, taken: Place, overlap: &Overlap, duration: Duration) -> Horizon {
        let passed = self.awaited.take_if(|(_, writers)| writers.is_disjoint(&locks.writers));
        let mut settled = taken.max(overlap.end());
        if !locks.writers.is_empty() {
            self.awaited.get_or_insert((settled, locks.writers));
            settled = passed.map_or(Place::FIRST, |(place, _)| place);
        }

        self.aging.take_if(|(_, place, _)| *place <= overlap.floor);
        let aged = self
            .aging
            .as_ref()
            .filter(|(since, _, open)| since.elapsed() >= duration && open.is_disjoint(&locks.open));
        let aged = aged.map_or(Place::FIRST, |(_, place, _)| *place);

        let span = i64::try_from(duration.as_micros()).ok().filter(|_| locks.open.is_empty());
        if !overlap.is_empty() {
            self.aging.get_or_insert((Instant::now(), overlap.end(), locks.open));
        }
        Horizon { settled, aged, span, was_full: false, uncommitted: None }
    }
}

/// The limits of the floor during one poll.
pub struct Horizon {
    /// No transaction that PostgreSQL shows as a writer has a row up to here.
    settled: Place,
    /// The rows up to here have been in the overlap for long enough.
    aged: Place,
    /// The duration of the overlap on the axis of times, unless an open transaction may have an earlier `now()`.
    span: Option<i64>,
    was_full: bool,
    uncommitted: Option<Uncommitted>,
}

impl Horizon {
    /// The poll has sent all rows up to `done` that it can see.
    pub async fn raise_floor(
        &mut self,
        overlap: &mut Overlap,
        done: Place,
        scan: &Scan,
        address: &Address,
        places: impl FnOnce(Cursor) -> Statement,
    ) -> Result<(), Failure> {
        let excess = overlap.excess();
        self.was_full |= excess.is_some();

        // While it catches up with old rows, this keeps the offsets small.
        let span = self.span.filter(|_| self.was_full && scan.mode.has_time());
        let old = span.map(|span| Place::after(done.0.saturating_sub(span)));

        let wanted = excess.max(old).unwrap_or(Place::FIRST).max(self.aged);
        let mut floor = wanted.min(done).min(self.settled);
        if floor <= overlap.floor {
            return Ok(());
        }

        if address.dialect == Dialect::MySql {
            let open = || Uncommitted::open(address.clone(), places(overlap.floor.cursor()));
            floor = self.uncommitted.get_or_insert_with(open).limit(floor, overlap, scan).await?;
        }
        overlap.raise(floor);
        Ok(())
    }
}

/// MySQL shows its transactions only to privileged users. But a second session, which begins after the poll's own
/// snapshot, can read the places of rows that are not committed.
struct Uncommitted {
    rows: mpsc::Receiver<Result<Option<Row>, Failure>>,
    keys: RowKeys,
    /// It has been read, and not yet found among the sent rows.
    pending: Option<Place>,
    /// All rows up to here have been found.
    complete: Place,
}

impl Uncommitted {
    fn open(address: Address, statement: Statement) -> Self {
        let (sender, rows) = mpsc::channel(256);
        tokio::spawn(async move {
            let mut database = Database::new(address);
            let outcome = forward(&mut database, statement, &sender).await;
            let is_at_end = matches!(outcome, Ok(true));

            let _ = sender.send(outcome.map(|_| None)).await; // fails if the poll has ended
            if is_at_end {
                database.close().await;
            }
        });
        Self { rows, keys: RowKeys::default(), pending: None, complete: Place::FIRST }
    }

    /// Returns `wanted`, or a place before the first row up to it that has not been sent.
    async fn limit(&mut self, wanted: Place, overlap: &Overlap, scan: &Scan) -> Result<Place, Failure> {
        let mut last = None;
        loop {
            if let Some(place) = self.pending {
                if place > wanted {
                    return Ok(wanted);
                }
                if let Some(last) = last.replace(place).filter(|last| *last < place) {
                    self.complete = last;
                }
                if !overlap.has_sent_as_many(place, self.keys.count) {
                    return Ok(self.complete.max(overlap.floor));
                }
            }

            let ended = || Failure::other("the reader of uncommitted rows has ended");
            self.pending = Some(match self.rows.recv().await.ok_or_else(ended)?? {
                Some(row) => self.keys.next(scan.place(&row)?, scan.has_prints().then_some(0)).0,
                None => Place::after(i64::MAX),
            });
        }
    }
}

/// Returns true at the end of the result. It reads a short rest that nobody wants, because the server would log an
/// aborted connection.
async fn forward(
    database: &mut Database,
    statement: Statement,
    sender: &mpsc::Sender<Result<Option<Row>, Failure>>,
) -> Result<bool, Failure> {
    let connection = database.connection().await?;
    for command in DIRTY_SESSION {
        connection.command(command).await?;
    }

    let mut rows = connection.stream(statement);
    let mut unwanted = 0;
    while let Some(row) = rows.next().await? {
        unwanted += usize::from(sender.send(Ok(Some(row))).await.is_err());
        if unwanted > 10 * MOST_ROWS {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::{super::cursor::Mode, *};

    #[test]
    fn a_writer_holds_the_floor_and_another_transaction_only_its_aging() {
        let place = |id| Place(i64::MIN, id);
        let list = |names: &str| names.chars().map(String::from).collect();
        let mut overlap = Overlap::at(Mode::Incrementing, place(1).cursor());
        overlap.cursor = place(5).cursor();

        let mut writers = Writers::default();
        for (writing, open, taken, settled, aged) in [
            ("a", "ax", 10, None, None),
            ("ab", "abx", 20, None, None),
            ("bc", "bcx", 30, Some(10), None),
            ("", "x", 40, Some(40), None),
            ("d", "d", 50, None, Some(5)),
        ] {
            let locks = Locks { writers: list(writing), open: list(open), storage: None };
            let horizon = writers.observe(locks, place(taken), &overlap, Duration::ZERO);
            let expected = [settled, aged].map(|id| id.map_or(Place::FIRST, place));
            assert_eq!([horizon.settled, horizon.aged], expected, "{taken}");
        }
    }
}

//! Opens a consistent read view that sees all transactions which the stream has delivered.
//!
//! A server logs a transaction before it makes it visible. With semisynchronous replication, seconds can lie in
//! between. Each kind of server has its own proof, and none needs a lock:
//!
//! - MariaDB tells the binlog position of a view.
//! - MySQL adds a GTID to `gtid_executed` after the commit.
//! - Without GTIDs, MySQL counts the transactions that are logged and not yet committed. It commits in the order of the
//!   log, so they are the last ones. If as many are known to follow the stream's position, none lies before it.

use crate::{
    binlog::{Coordinates, feed::Feed, transaction::Transaction},
    client::Connection,
    failure::{Failure, Result},
    gtid::GtidSet,
    position::StreamPosition,
    server::Server,
};
use serde::{Deserialize, Serialize};

pub const ISOLATION: &str = "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ";
const START: &str = "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY";

/// The transactions that a view is proven to see. It may see more.
pub enum Visible {
    Before(Coordinates),
    Gtids(GtidSet),
}

/// A [`Visible`] in the state of an offset.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StoredView {
    Before { server: String, file: String, position: u64 },
    Gtids(String),
}

impl Visible {
    pub fn store(&self, server: &Server) -> StoredView {
        match self {
            Self::Before(Coordinates { file, position }) => StoredView::Before {
                server: server.identity.to_string(),
                file: file.to_string(),
                position: *position,
            },
            Self::Gtids(gtids) => StoredView::Gtids(gtids.to_string()),
        }
    }

    /// Returns `None` for a position in the binlog of another server.
    pub fn restore(stored: &StoredView, current: &Server) -> Option<Self> {
        match stored {
            StoredView::Before { server, file, position } => (**server == *current.identity)
                .then(|| Self::Before(Coordinates { file: file.as_str().into(), position: *position })),
            StoredView::Gtids(text) => GtidSet::parse(text).ok().map(Self::Gtids),
        }
    }

    pub fn includes(&self, transaction: &Transaction) -> bool {
        match self {
            Self::Before(end) => transaction.end <= *end,
            Self::Gtids(gtids) => transaction.start.gtid.as_ref().is_some_and(|gtid| gtids.contains(gtid)),
        }
    }
}

/// The transactions that the stream has delivered.
pub struct Delivered<'a> {
    pub position: &'a StreamPosition,
    /// A transaction that is partly delivered.
    pub current: Option<&'a Transaction>,
    pub feed: &'a Feed,
}

/// Returns `None` if the proof is still missing. In both cases the caller ends the connection's transaction.
pub async fn open(
    server: &Server,
    connection: &mut Connection,
    stream: &Delivered<'_>,
) -> Result<Option<Visible>> {
    let StreamPosition { offset, passed, .. } = stream.position;
    if offset.delivered.is_some() && stream.current.is_none() {
        return Ok(None);
    }

    connection.query(ISOLATION).await?;
    let visible = if server.is_mariadb() {
        connection.query(START).await?;
        Some(Visible::Before(read_view_position(connection).await?))
    } else {
        let visible = match server.read_gtids(connection).await? {
            Some(executed) => Some(Visible::Gtids(executed)),
            None => find_committed_end(server, connection, stream).await?.map(Visible::Before),
        };
        connection.query(START).await?;
        visible
    };

    Ok(visible.filter(|visible| {
        let sees_passed = match visible {
            Visible::Before(end) => passed <= end && stream.position.first_head <= *end,
            Visible::Gtids(executed) => offset.gtids.as_ref().is_some_and(|gtids| executed.includes(gtids)),
        };
        sees_passed && stream.current.is_none_or(|current| visible.includes(current))
    }))
}

async fn read_view_position(connection: &mut Connection) -> Result<Coordinates> {
    let status = connection.query_pairs("SHOW SESSION STATUS LIKE 'binlog_snapshot_%'").await?;
    let file = status.get("Binlog_snapshot_file");
    let position = status.get("Binlog_snapshot_position").and_then(|position| position.parse().ok());

    let (file, position) =
        file.zip(position).ok_or_else(|| Failure::damaged("a view has no binlog position"))?;
    Ok(Coordinates { file: file.as_str().into(), position })
}

async fn find_committed_end(
    server: &Server,
    connection: &mut Connection,
    stream: &Delivered<'_>,
) -> Result<Option<Coordinates>> {
    const COUNT: &str = "SHOW GLOBAL STATUS LIKE 'Ongoing_anonymous_transaction_count'";

    let head = server.read_head(connection).await?;
    let following =
        stream.feed.transactions_seen() - stream.position.transactions - u64::from(stream.current.is_some());
    let uncommitted = connection.query_one(COUNT).await?.number(1)?;
    if uncommitted == 0 {
        return Ok(Some(head));
    }

    let is_proven = uncommitted <= following && server.variable("binlog_order_commits") == "ON";
    Ok(is_proven.then(|| stream.current.map_or(&stream.position.passed, |current| &current.end).clone()))
}

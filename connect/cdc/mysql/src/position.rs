//! The start of the stream, the proof that the server can continue there, and the movement of the offset.

use crate::{
    binlog::{
        Coordinates,
        reader::{Origin, Reader},
        transaction::{Outcome, Transaction},
    },
    client::Connection,
    failure::{Failure, Result, code},
    gtid::GtidSet,
    offset::{Offset, RowMark, WITNESS_FIELD, Witness},
    server::{self, Server},
};
use klamm_connect_api::Position;
use std::sync::Arc;

pub struct StreamPosition {
    pub offset: Offset,
    /// All transactions before it are delivered. Unlike a stored offset, it is always a position on this server.
    pub passed: Coordinates,
    /// The number of transactions that this session has delivered whole.
    pub transactions: u64,
    server: Arc<Server>,
    /// The end of the binlog when the session began. What earlier sessions delivered lies before it.
    pub first_head: Coordinates,
    /// For an offset without GTIDs on a server that has them: a set that is right from `first_head` on.
    future_gtids: Option<GtidSet>,
}

impl StreamPosition {
    /// The start of the binlog that the stream has not passed.
    pub fn origin(&self) -> Origin<'_> {
        if self.transactions > 0 { Origin::At(&self.passed) } else { self.offset.origin() }
    }

    pub async fn open(
        server: &Arc<Server>,
        connection: &mut Connection,
        stored: Option<Offset>,
    ) -> Result<(Self, Reader)> {
        let executed = server.read_gtids(connection).await?;
        let head = server.read_head(connection).await?;

        let mut offset = match stored {
            Some(stored) => verify(server, connection, stored, executed.as_ref()).await?,
            None => Offset {
                at: head.clone(),
                gtids: executed.clone(),
                seconds: server::read_clock(connection).await? as u64 / 1_000_000,
                ..Offset::default()
            },
        };
        let reader = match Reader::follow(server, offset.origin()).await {
            Err(failure) if failure.has_code(&[code::BINLOG_UNREADABLE]) => {
                return Err(lost(&offset, failure));
            }
            other => other?,
        };
        offset.witness.get_or_insert_with(|| witness(server, &reader.at, reader.file_created));

        let future_gtids = executed.filter(|_| offset.gtids.is_none());
        let passed = reader.at.clone();
        Ok((
            Self { offset, passed, transactions: 0, server: server.clone(), first_head: head, future_gtids },
            reader,
        ))
    }

    /// For an offset without definitions. They would begin anew with the former columns, which sinks would take for
    /// the newest. `floor` is the offset behind the last change of columns that the connector has passed.
    pub fn refuse_rewind(&self, floor: &Position) -> Result<()> {
        let earliest = Offset::parse(floor)?;
        let is_rewound = match (&self.offset.gtids, &earliest.gtids) {
            (Some(own), Some(needed)) => !own.includes(needed),
            _ => !earliest.is_of_another_server(&self.server.identity) && self.offset.at < earliest.at,
        };
        if !is_rewound {
            return Ok(());
        }

        Err(Failure::Refused(format!(
            "the offset was rewound to before a change of columns, so copies would get null in the newer columns. \
             Alter it to {} or later. To send all rows again, run `klamm connect resync` then",
            serde_json::Value::from(floor.clone())
        )))
    }

    /// Another server can divide the same transaction into other events, so there it is repeated whole.
    pub fn begin(&mut self, transaction: &Transaction) {
        if transaction.begin != self.offset.at {
            self.offset.delivered = None;
        }
    }

    pub fn deliver_row(&mut self, transaction: &Transaction, mark: RowMark) {
        // The rows of an XA transaction are not at its position, and Debezium would skip those of the next one.
        if transaction.outcome == Outcome::Ended && self.offset.delivered.replace(mark).is_none() {
            self.note_origin(transaction);
            self.move_offset(&transaction.begin, transaction.file_created);
        }
    }

    pub fn commit(&mut self, transaction: &Transaction) {
        let gtids = self.offset.gtids.as_mut().or(self.future_gtids.as_mut());
        if let (Some(gtids), Some(gtid)) = (gtids, &transaction.start.gtid) {
            gtids.add(gtid);
        }

        self.transactions += 1;
        self.offset.delivered = None;
        self.note_origin(transaction);
        self.pass(&transaction.end, transaction.file_created);
    }

    pub fn pass(&mut self, at: &Coordinates, file_created: u32) {
        self.passed = at.clone();

        // A server that searches for GTIDs reports positions on its way to the partly delivered transaction.
        if self.offset.delivered.is_some() && *at <= self.offset.at {
            return;
        }
        self.offset.delivered = None;
        self.move_offset(at, file_created);

        if let Some(gtids) = self.future_gtids.take_if(|_| self.first_head <= *at) {
            self.offset.gtids = Some(gtids);
        }
    }

    fn move_offset(&mut self, at: &Coordinates, file_created: u32) {
        self.offset.at = at.clone();
        self.offset.witness = Some(witness(&self.server, at, file_created));
    }

    fn note_origin(&mut self, transaction: &Transaction) {
        self.offset.server_id = transaction.server_id.into();
        self.offset.seconds = transaction.micros_or(transaction.end_seconds) as u64 / 1_000_000;
    }
}

fn witness(server: &Server, at: &Coordinates, file_created: u32) -> Witness {
    Witness {
        server: server.identity.clone(),
        file: at.file.clone(),
        file_created,
        includes_query: server.options.includes_query,
    }
}

/// Returns the offset without the parts that mean nothing on this server.
async fn verify(
    server: &Server,
    connection: &mut Connection,
    mut offset: Offset,
    executed: Option<&GtidSet>,
) -> Result<Offset> {
    let files = server::list_files(connection).await?;
    let is_other_server = offset.is_of_another_server(&server.identity);

    if let Some(witness) = &offset.witness {
        if !is_other_server && was_reset(server, witness, &files).await? {
            let cause = format!(
                "its binlog was reset or restored, because {} is not the file that the connector read. If this is a \
                 replica with the id of the former server, remove {WITNESS_FIELD} from the offset",
                witness.file
            );
            return Err(lost(&offset, cause));
        }
        if is_other_server || witness.includes_query != server.options.includes_query {
            offset.delivered = None;
        }
    }

    // After a loss of power the server can lack the end of a file, and then gives its GTIDs to other transactions.
    let file_end = files.iter().find(|end| end.file == offset.at.file);
    if let Some(end) =
        file_end.filter(|end| **end < offset.at && offset.witness.is_some() && !is_other_server)
    {
        return Err(lost(&offset, format!("the file ends at {}", end.position)));
    }

    // The server itself refuses a set after which it has purged a transaction.
    if let (Some(stored), Some(executed)) = (&offset.gtids, executed) {
        let lack = format!("it lacks transactions that the connector has read, and has only '{executed}'");
        return match executed.includes(stored) {
            true => Ok(offset),
            false if !server.is_mariadb() && read_logged_gtids(connection).await?.includes(stored) => {
                Ok(offset)
            }
            false if is_other_server && executed.is_related(stored) && may_catch_up(connection).await? => {
                Err(Failure::Outage(format!("waiting for the replica to reach '{stored}': {lack}")))
            }
            false => Err(lost(&offset, lack)),
        };
    }

    offset.gtids = None;
    if is_other_server {
        return Err(lost(&offset, "the offset is from another server, and a failover needs GTIDs"));
    }
    if file_end.is_none() {
        return Err(lost(&offset, "the binlog file is purged"));
    }
    Ok(offset)
}

/// MySQL sends a transaction before it commits it. Until then a thread owns the GTID, as in `uuid:8#41:9#42`.
async fn read_logged_gtids(connection: &mut Connection) -> Result<GtidSet> {
    let owned = connection.query_one("SELECT @@GLOBAL.gtid_owned").await?.text(0)?;
    let executed = connection.query_one("SELECT @@GLOBAL.gtid_executed").await?.text(0)?;

    let mut parts = owned.split('#');
    let mut text = format!("{executed},{}", parts.next().unwrap_or_default());
    text.extend(parts.map(|part| part.trim_start_matches(|digit: char| digit.is_ascii_digit())));
    GtidSet::parse(&text)
}

async fn may_catch_up(connection: &mut Connection) -> Result<bool> {
    Ok(server::is_replica(connection).await?.unwrap_or(true))
}

async fn was_reset(server: &Server, witness: &Witness, files: &[Coordinates]) -> Result<bool> {
    let start = Coordinates::start_of(&witness.file);

    if files.iter().any(|end| end.file == witness.file) {
        return Ok(Reader::scan(server, Origin::At(&start)).await?.file_created != witness.file_created);
    }
    // A purge removes only the oldest files.
    Ok(files.iter().any(|end| end.file_number() <= start.file_number()))
}

fn lost(offset: &Offset, cause: impl std::fmt::Display) -> Failure {
    let gtids = offset.gtids.as_ref().map(|gtids| format!(" (GTIDs {gtids})")).unwrap_or_default();
    let cause = format!("the server cannot continue at {}{gtids}: {cause}", offset.at);
    Failure::PositionLost { cause }
}

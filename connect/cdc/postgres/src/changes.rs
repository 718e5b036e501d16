//! Turns the messages of the stream into the task's events.

use crate::{
    generated::Request,
    layout::Layout,
    lsn::Lsn,
    offset::{Offset, Tracker},
    pgoutput::{self, Begin, Cell, Message, OldRow, Relation},
    reader::Damage,
    records::{Provenance, Records, now_micros},
    server::Context,
    tables::Tables,
};
use klamm_cdc::{Change, Config, Event, KeyMove, Operation, Transaction};
use klamm_connect_api::{Error, Result};

pub struct Changes {
    pub tracker: Tracker,
    pub records: Records,
    pub events: Vec<Event>,
    /// The values of generated columns that the events still lack.
    pub requests: Vec<Request>,
    pub at: Provenance,
    has_transaction_metadata: bool,
}

impl From<Damage> for Error {
    fn from(damage: Damage) -> Self {
        Self::Fatal(damage.to_string())
    }
}

impl Changes {
    pub fn new(config: &Config, offset: Offset, is_resumed: bool) -> Result<Self> {
        Ok(Self {
            at: Provenance { last_commit: is_resumed.then_some(offset.position), ..Provenance::default() },
            tracker: Tracker::new(offset),
            records: Records::new(config)?,
            events: Vec::new(),
            requests: Vec::new(),
            has_transaction_metadata: config.has_transaction_metadata,
        })
    }

    /// A relation is returned to the caller, because it needs the catalog.
    pub fn apply(
        &mut self,
        context: &Context,
        lsn: Lsn,
        bytes: &[u8],
        tables: &mut Tables,
    ) -> Result<Option<Relation>> {
        let message = pgoutput::decode(bytes)?;
        self.at.lsn = lsn;

        if let Some((kind, is_one_record)) = classify(&message)
            && !self.tracker.admit(lsn, kind, is_one_record)?
        {
            return Ok(None);
        }

        if let Message::Insert { relation, .. }
        | Message::Update { relation, .. }
        | Message::Delete { relation, .. } = message
            && let Some(table) = find_layout(tables, relation)?.map(|layout| layout.table.clone())
            && tables.claim(context, &table.name, relation)?
        {
            self.events.push(Event::Redefined(table.name.clone()));
        }

        match message {
            Message::Relation(relation) => return Ok(Some(relation)),
            Message::Type { oid, name, .. } => {
                tables.type_names.insert(oid, name.to_owned());
            }
            Message::Begin(begin) => {
                tables.unseen.push(begin.xid);
                self.begin(begin)?;
            }
            Message::Origin { lsn, name } => self.at.origin = Some((name.to_owned(), lsn)),
            Message::Commit { lsn, end, .. } => self.commit(lsn, end)?,
            Message::Insert { relation, new } => {
                if let Some(layout) = find_layout(tables, relation)? {
                    let operation = Operation::Insert { after: layout.row(&new)? };
                    self.request_generated(layout, None, Some(&new));
                    self.push(self.change(layout, operation), relation, tables);
                }
            }
            Message::Update { relation, old, new } => {
                if let Some(layout) = find_layout(tables, relation)? {
                    let change = self.update(layout, old.as_ref(), new)?;
                    self.push(change, relation, tables);
                }
            }
            Message::Delete { relation, old } => {
                if let Some(layout) = find_layout(tables, relation)? {
                    let operation = Operation::Delete { before: layout.old_row(&old)? };
                    self.request_generated(layout, Some(&old), None);
                    self.push(self.change(layout, operation), relation, tables);
                }
            }
            Message::Truncate { relations, .. } => {
                for relation in relations {
                    if let Some(layout) = find_layout(tables, relation)? {
                        self.push(self.change(layout, Operation::Truncate), relation, tables);
                    }
                }
            }
            Message::Logical { is_transactional, prefix, content, .. } => {
                // Its LSN is the end of its WAL record, like that of a commit.
                if !is_transactional {
                    self.tracker.pass(lsn);
                    self.at = Provenance {
                        lsn,
                        last_commit: Some(lsn),
                        micros: now_micros(),
                        xid: None,
                        origin: None,
                    };
                }

                let record = self.records.message(prefix, content, &self.at)?;
                self.events.extend(record.map(|record| Event::Record(record.into())));
            }
        }
        Ok(None)
    }

    fn begin(&mut self, begin: Begin) -> Result<(), Damage> {
        self.at = Provenance { xid: Some(begin.xid), micros: begin.micros, origin: None, ..self.at };

        if self.tracker.begin(begin)? {
            self.events.extend(self.transaction(begin).map(Event::Begin));
        }
        Ok(())
    }

    fn commit(&mut self, lsn: Lsn, end: Lsn) -> Result<(), Damage> {
        // The slot will be confirmed up to here, so both copies of the position must agree.
        if end != self.at.lsn {
            return Err(Damage::Inconsistent("its commit ends at another LSN"));
        }

        let begin = self.tracker.commit(lsn, end)?;
        self.at.last_commit = Some(end);
        self.events.extend(self.transaction(begin).map(Event::Commit));
        Ok(())
    }

    /// Debezium's id of a transaction has the LSN of each event in it.
    fn transaction(&self, begin: Begin) -> Option<Transaction> {
        self.has_transaction_metadata.then(|| Transaction {
            id: format!("{}:{}", begin.xid, self.at.lsn.signed()),
            time_ms: begin.micros.div_euclid(1000),
        })
    }

    fn update<'a>(
        &mut self,
        layout: &mut Layout,
        old: Option<&OldRow<'a>>,
        mut new: Vec<Cell<'a>>,
    ) -> Result<Change> {
        // The old row has the TOAST values of the replica identity.
        for (new, old) in new.iter_mut().zip(old.iter().flat_map(|old| &old.cells)) {
            if *new == Cell::Unchanged && *old != Cell::Null {
                *new = *old;
            }
        }

        let before = old.map(|old| layout.old_row(old)).transpose()?;
        let operation = Operation::Update { before, after: layout.row(&new)? };
        let unavailable = layout.unavailable(&new);
        self.request_generated(layout, old, Some(&new));

        let key_move = old
            .filter(|_| !unavailable.is_empty())
            .map(|old| Box::new(KeyMove { from: layout.cursor(&old.cells), to: layout.cursor(&new) }))
            .filter(|moved| moved.from != moved.to);
        Ok(Change { unavailable, key_move, ..self.change(layout, operation) })
    }

    /// For the next event.
    fn request_generated(&mut self, layout: &Layout, old: Option<&OldRow<'_>>, new: Option<&[Cell<'_>]>) {
        let event = self.events.len();

        for generator in &layout.generators {
            let before = old.filter(|old| old.is_complete);
            self.requests.extend(before.and_then(|old| generator.request_before(event, &old.cells)));
            self.requests.extend(new.map(|cells| generator.request_after(event, cells, old.is_none())));
        }
    }

    fn change(&self, layout: &Layout, operation: Operation) -> Change {
        let source = self.records.source(&layout.table.name, &self.at);
        Change::new(layout.table.clone(), operation, source)
    }

    fn push(&mut self, mut change: Change, oid: u32, tables: &Tables) {
        if let Some(begin) = self.tracker.transaction() {
            change.was_read = tables.has_read(oid, begin.xid, begin.commit);
            change.transaction_id = self.transaction(begin).map(|transaction| transaction.id);
        }
        self.events.push(Event::Change(change));
    }
}

/// Returns `None` if the table is not captured.
fn find_layout(tables: &mut Tables, oid: u32) -> Result<Option<&mut Layout>, Damage> {
    if tables.inserts.stopped.contains(&oid) {
        return Ok(None);
    }
    tables
        .layouts
        .get_mut(&oid)
        .map(Option::as_mut)
        .ok_or(Damage::Inconsistent("its table was not announced"))
}

/// For an event of a transaction, returns Debezium's `messageType` and whether it surely gives only one record.
fn classify(message: &Message<'_>) -> Option<(&'static str, bool)> {
    match message {
        Message::Insert { .. } => Some(("INSERT", true)),
        Message::Update { old, .. } => Some(("UPDATE", old.is_none())),
        Message::Delete { .. } => Some(("DELETE", false)),
        Message::Truncate { relations, .. } => Some(("TRUNCATE", relations.len() == 1)),
        Message::Logical { is_transactional: true, .. } => Some(("MESSAGE", true)),
        _ => None,
    }
}

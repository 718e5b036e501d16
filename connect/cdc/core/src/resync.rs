//! Decides which snapshots are resyncs, and tells the worker about them (docs/internals/resync.md).

use crate::{
    Config, ListedTable, TableName, alterations,
    records::table_topic,
    settings::{CONTEXT_HEADERS, IGNORES_DROPPED_PARTITIONS, SKIPPED},
    snapshot::{Demand, KnownTable, Snapshots},
};
use klamm_connect_api::{Deletes, DriftKind, Remarks, Result, SnapshotEvent, SourceTable, keys};
use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

/// Why all tables get a new snapshot.
pub struct Restart {
    pub cause: String,
    /// The log does not continue, so nothing shows why rows have gone, or that it is the same database.
    pub has_missed_deletes: bool,
    /// See [`KnownTable::was_emptied`] and [`KnownTable::was_archived`].
    pub emptied: Vec<TableName>,
}

pub struct Resyncs {
    config: Arc<Config>,
    remarks: Remarks,
    /// The next listing takes these two. The requests have an id for each table.
    pub restart: Option<Restart>,
    pub requests: BTreeMap<String, String>,
    pub events: Vec<SnapshotEvent>,
    /// Those of the last listing.
    pub tables: Vec<SourceTable>,
    columns: HashMap<TableName, Vec<String>>,
}

impl Resyncs {
    pub fn new(config: Arc<Config>, remarks: Remarks, restart: Option<Restart>) -> Self {
        Self {
            config,
            remarks,
            restart,
            requests: BTreeMap::new(),
            events: Vec::new(),
            tables: Vec::new(),
            columns: HashMap::new(),
        }
    }

    /// With `adopts_tables`, the tables have had their snapshot, as from Debezium.
    pub fn list(
        &mut self,
        snapshots: &mut Snapshots,
        tables: Vec<ListedTable>,
        adopts_tables: bool,
    ) -> Result<()> {
        let mut known: HashMap<_, _> =
            snapshots.progress().map(|(table, is_pending)| (&table.name, (table, is_pending))).collect();

        self.tables = tables.iter().map(|table| source_table(&self.config, table)).collect();
        let mut listed = Vec::new();
        for mut table in tables {
            table.is_streamed_whole &= self.restart.is_none();
            let before = self.columns.insert(table.name.clone(), table.columns.clone()).unwrap_or_default();
            if !before.is_empty() && !table.columns.iter().all(|column| before.contains(column)) {
                alterations::report_schema(&self.remarks, &table.name);
            }

            let is_wanted = !adopts_tables && self.config.wants_snapshot(&table.name)?;
            let demand = match self.decide(&table, known.remove(&table.name), is_wanted)? {
                Demand::Snapshot if self.config.is_routed(&table.name)? => Demand::Outbox,
                demand => demand,
            };

            if let Some(restart) = self.restart.as_ref().filter(|restart| restart.has_missed_deletes)
                && !matches!(demand, Demand::Resync(_))
            {
                alterations::report_missed_deletes(&self.config, &self.remarks, &table.name, &restart.cause);
            }
            listed.push((table, demand));
        }

        let unfinished =
            known.into_values().filter(|(table, is_pending)| *is_pending && table.resync.is_some());
        let unknown = std::mem::take(&mut self.requests).into_keys();
        let gone = unfinished.map(|(table, _)| table.name.to_string()).chain(unknown);
        self.events.extend(gone.map(|table| SnapshotEvent::Abandoned { table }));

        self.restart = None;
        snapshots.list(listed);
        if hides_removals(&self.config) {
            snapshots.mark_all_archived();
        }
        Ok(())
    }

    fn decide(
        &mut self,
        table: &ListedTable,
        known: Option<(&KnownTable, bool)>,
        is_wanted: bool,
    ) -> Result<Demand> {
        let name = &table.name;
        let last_id = known.and_then(|(known, _)| known.resync.as_ref());
        let is_pending = known.is_some_and(|(_, is_pending)| is_pending);
        let known = known.map(|(known, _)| known);

        // The snapshot of a new table has seen all earlier cascades.
        if known.map_or(table.is_streamed_whole && table.foreign_keys > 0, |known| {
            known.foreign_keys != table.foreign_keys
        }) {
            let cause = format!("a foreign key of {name} may have cascaded while it was added or dropped");
            self.remarks.suspect(&name.to_string(), DriftKind::Removal, cause);
        }

        // The copies of such a table may be the last place that has its former rows.
        let was_emptied = known.is_some_and(|known| known.was_emptied)
            || self.restart.as_ref().is_some_and(|restart| restart.emptied.contains(name));
        let is_replaced =
            table.successor.is_some() && table.successor != known.and_then(|known| known.successor);
        // While the setting lasts, the worker has a doubt that names it.
        let is_former_archive =
            known.is_some_and(|known| known.was_archived) && !hides_removals(&self.config);
        let is_continuous = !was_emptied && !is_replaced && !is_former_archive;

        if let Some(id) = self.requests.remove(&name.to_string()).filter(|id| Some(id) != last_id) {
            return Ok(self.begin(table, id, "it was requested".to_owned(), is_continuous));
        }
        let is_resyncing = is_pending && last_id.is_some();
        // Otherwise it gets the snapshot of a new table.
        if table.has_missed_changes && (known.is_some() || !is_wanted) {
            return Ok(self.begin(
                table,
                uuid::Uuid::new_v4().to_string(),
                alterations::RETURNED.to_owned(),
                false,
            ));
        }
        if !is_wanted && !is_resyncing {
            return Ok(Demand::Nothing);
        }

        let is_renewed = known.map_or(table.cause.is_some(), |known| known.identity != table.identity);
        let cause = if let Some(restart) = &self.restart {
            restart.cause.clone()
        } else if is_renewed && (is_resyncing || !table.is_streamed_whole) {
            table.cause.clone().unwrap_or_else(|| "its rows may have changed without events".to_owned())
        } else if was_emptied && is_resyncing {
            "a TRUNCATE was skipped during its resync".to_owned()
        } else {
            return Ok(Demand::Snapshot);
        };

        if !self.config.is_outbox(name)? {
            // A snapshot for which no setting asks deletes nothing without consent. After a table has gained a key,
            // copies would have each row twice: with its number, and with its key.
            let may_delete = self.restart.is_some() || cause == alterations::GAINED_KEY;
            // The notice asks whether copies should keep the partition's rows, and the user has not answered.
            let is_undecided = self.remarks.has_drift(&name.to_string(), alterations::DROPPED_PARTITION);
            return Ok(self.begin(
                table,
                uuid::Uuid::new_v4().to_string(),
                cause,
                may_delete && is_continuous && !is_undecided,
            ));
        }
        // The user has asked for this snapshot, and the events of a gap would be lost without it.
        if self.restart.is_some() || is_pending {
            return Ok(Demand::Snapshot);
        }
        self.remarks.record_incident(
            &format!("outbox {name}"),
            format!("the outbox {name} may have rows that were not published, because {cause}"),
            "Insert those rows again. One start with snapshot.mode=always publishes all rows again instead.",
        );
        Ok(Demand::Nothing)
    }

    fn begin(&mut self, table: &ListedTable, id: String, cause: String, may_delete: bool) -> Demand {
        self.remarks.state_fact("last repeated snapshot", format!("{}, because {cause}", table.name));

        // The resync clears the notice that says this.
        let addition = if self.remarks.has_drift(&table.name.to_string(), alterations::DROPPED_PARTITION) {
            ", after a partition was dropped, which klamm.ignore.dropped.partitions=true would accept"
        } else {
            ""
        };
        self.events.push(SnapshotEvent::Began {
            table: source_table(&self.config, table),
            id: id.clone(),
            has_missed_deletes: self.restart.as_ref().is_some_and(|restart| restart.has_missed_deletes)
                || alterations::has_missed_deletes(&self.remarks, &table.name),
            cause: cause + addition,
            is_same_database: may_delete
                && self.restart.as_ref().is_none_or(|restart| !restart.has_missed_deletes),
        });
        Demand::Resync(id)
    }

    pub fn end(&mut self, table: &TableName, id: String) {
        self.events.push(SnapshotEvent::Ended { table: table.to_string(), id });
    }
}

/// Few users have chosen the default, which skips truncates. A repair makes up for each of those.
fn skipping_setting(config: &Config, codes: [&str; 2]) -> Option<String> {
    let settings = &config.settings;
    let has_code = codes.iter().any(|code| settings.list(&SKIPPED).contains(code));
    (has_code && settings.given(&SKIPPED).is_some())
        .then(|| format!("{}={}", SKIPPED.name, settings.text(&SKIPPED)))
}

/// Returns the setting by which copies keep rows that the source has removed.
fn archive_setting(config: &Config) -> Option<String> {
    let keeps_partitions = config.settings.flag(&IGNORES_DROPPED_PARTITIONS);
    skipping_setting(config, ["d", "t"])
        .or_else(|| keeps_partitions.then(|| format!("{}=true", IGNORES_DROPPED_PARTITIONS.name)))
}

/// A skipped truncate does not count, because [`KnownTable::was_emptied`] records each one.
fn hides_removals(config: &Config) -> bool {
    config.settings.list(&SKIPPED).contains(&"d") || config.settings.flag(&IGNORES_DROPPED_PARTITIONS)
}

pub fn source_table(config: &Config, table: &ListedTable) -> SourceTable {
    let has_headers = config.settings.flag(&CONTEXT_HEADERS);
    let obstacles = [
        table.obstacle.clone(),
        (!table.has_key && !has_headers).then(|| "it has no key".to_owned()),
        table.is_filtered.then(|| "its publication leaves out rows or operations".to_owned()),
        skipping_setting(config, ["c", "u"]).map(|setting| format!("{setting} leaves out its changes")),
    ];

    SourceTable {
        name: table.name.to_string(),
        topic: table_topic(config, &table.name),
        writer: has_headers.then(|| config.writer(&table.name)),
        obstacle: obstacles.into_iter().flatten().next(),
        lacks_key: !table.has_key,
        deletes: archive_setting(config).map_or(Deletes::Sent, Deletes::Skipped),
        is_manual: !keys::repairs_unasked(&config.settings, config.wants_snapshot(&table.name) != Ok(true)),
        excluded: Vec::new(),
    }
}

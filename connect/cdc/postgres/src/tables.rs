//! A session's knowledge of the tables. It goes by OID, because names change.

mod layouts;
#[cfg(test)]
mod stored_ids;

use crate::{
    catalog::{self, Attribute, TableSummary},
    history::{self, ColumnHistory},
    holders::Holders,
    layout::{self, Layout},
    lsn::Lsn,
    publication::{Gap, Held, Inserts, NewTables, StoredInserts, Survey},
    server::Context,
    visibility::View,
};
use klamm_cdc::{
    ListedTable, TableName, alterations,
    coverage::Coverage,
    journal::{self, Journal, MapEdit},
};
use klamm_connect_api::{Error, Notice, Result};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
};

#[derive(Default)]
pub struct Tables {
    /// As the stream has announced them. `None` if a table is not captured.
    pub layouts: HashMap<u32, Option<Layout>>,
    pub type_names: HashMap<u32, String>,
    /// The last listing, with the identity of each table.
    pub listed: HashMap<TableName, (TableSummary, String)>,
    /// The transactions of the stream that no query has seen yet.
    pub unseen: Vec<u32>,
    pub inserts: Inserts,
    /// All tables that existed at the session's first listing.
    preexisting: Option<HashSet<u32>>,
    /// Dropped tables, each with an LSN from which on the stream has none of its rows.
    dropped: HashMap<u32, Lsn>,
    remembered: BTreeMap<u32, Remembered>,
    holders: Holders,
    new_tables: NewTables,
    coverage: Coverage,
    is_via_root: bool,
    /// Its copy has the other parts of the state as JSON.
    journal: Journal<(BTreeMap<u32, Remembered>, String)>,
    /// `None` if the state may have changed.
    encoded: Option<Arc<str>>,
}

/// It is stored with the offset.
#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(default)]
struct Remembered {
    name: String,
    former_names: BTreeSet<String>,
    /// The tables whose partition it is or was.
    ancestors: BTreeSet<String>,
    /// Counts the times at which its name got rows without events: renames, attached partitions and altered columns.
    generation: u32,
    /// Why its identity has last changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    cause: Option<String>,
    /// A resync with its cause, which waits until the stream has reached this LSN. Records from before the DDL would
    /// otherwise confirm rows with former keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    due: Option<(u64, String)>,
    /// Before this LSN the stream can have its inserts without their updates and deletes. They would overwrite the
    /// newer rows of a snapshot, which therefore waits.
    #[serde(skip_serializing_if = "Option::is_none")]
    joined: Option<u64>,
    /// Its membership in the publication at the last listing that had it.
    membership: Option<u32>,
    /// Its membership before `pg_upgrade` gave it another. It stays in the identity.
    #[serde(skip_serializing_if = "Option::is_none")]
    upgraded_membership: Option<u32>,
    /// Since that listing, the connector has not captured it at some time.
    has_left: bool,
    attached: BTreeSet<u32>,
    partitions: BTreeMap<u32, String>,
    columns: ColumnHistory,
    key: Option<Vec<Attribute>>,
    /// Its rows may have been sent without a key, so it needs a snapshot when it gains one.
    lacks_key: bool,
    /// The required columns when only its inserts were first sent. A registry would refuse a further required field,
    /// and a primary key that it gets later must not stop all tables.
    #[serde(skip_serializing_if = "Option::is_none")]
    required: Option<BTreeSet<String>>,
    /// The generated columns that could tell a hidden value. The stream can still have one that was dropped.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    revealing: BTreeSet<String>,
    /// The view of the last query over all its rows. The stream passes that view only later, maybe in another session.
    #[serde(skip_serializing_if = "Option::is_none")]
    read: Option<View>,
}

/// The parts of the state. Earlier versions have not stored the last.
#[derive(Deserialize)]
struct State(BTreeMap<u32, Remembered>, Holders, NewTables, #[serde(default)] StoredInserts);

/// A further line of the state: the tables that have changed, and the other parts if one of those has.
type Edit = (MapEdit<u32, Remembered>, Option<(Holders, NewTables, StoredInserts)>);

impl Remembered {
    /// Makes a new snapshot due.
    fn renew(&mut self, cause: impl Into<String>) {
        self.generation += 1;
        self.cause = Some(cause.into());
    }
}

fn encode(parts: &impl Serialize) -> String {
    serde_json::to_string(parts).expect("numbers are valid keys")
}

/// True if the connector has sent no row of this table, and none of another under its name.
fn has_no_records(remembered: &BTreeMap<u32, Remembered>, holders: &Holders, table: &TableSummary) -> bool {
    remembered.get(&table.oid).is_none_or(|known| known.membership.is_none())
        && holders.get(&table.table_name()).is_none_or(|holder| holder.oid == table.oid)
}

impl Tables {
    pub fn new(state: Option<&str>) -> Result<Self> {
        let first = || {
            let new_tables = NewTables::new(Held::of_new_connector());
            State(BTreeMap::new(), Holders::default(), new_tables, StoredInserts::default())
        };
        let (State(mut remembered, mut holders, mut new_tables, mut stored), edits): (_, Vec<Edit>) = state
            .map_or_else(|| Ok((first(), Vec::new())), journal::read)
            .map_err(|error| Error::Fatal(format!("cannot read the tables of the stored offset: {error}")))?;

        for (tables, others) in edits {
            tables.apply(&mut remembered);
            if let Some(others) = others {
                (holders, new_tables, stored) = others;
            }
        }
        Ok(Self { remembered, holders, new_tables, inserts: Inserts::new(stored), ..Self::default() })
    }

    pub fn state(&mut self) -> Arc<str> {
        let Self { remembered, holders, new_tables, inserts, journal, encoded, .. } = self;
        let others = (&*holders, &*new_tables, &inserts.stored);

        let follow = |(tables, others_text): &mut (BTreeMap<_, _>, String)| {
            let edit = MapEdit::follow(tables, remembered);
            let have_changed = std::mem::replace(others_text, encode(&others)) != *others_text;
            (have_changed || !edit.is_empty()).then_some((edit, have_changed.then_some(others)))
        };
        let whole = || {
            let text = if inserts.stored == StoredInserts::default() {
                encode(&(&*remembered, &*holders, &*new_tables))
            } else {
                encode(&(&*remembered, &*holders, &*new_tables, &inserts.stored))
            };
            (text, (remembered.clone(), encode(&others)))
        };
        encoded.get_or_insert_with(|| journal.update(follow, whole)).clone()
    }

    /// See [`Inserts::open`].
    pub async fn open_inserts(&mut self, context: &mut Context, is_new_slot: bool) -> Result<()> {
        let before = self.inserts.stored.clone();
        self.inserts.open(context, is_new_slot).await?;
        if self.inserts.stored != before {
            self.change_publications();
        }
        Ok(())
    }

    /// Takes the position of the stream.
    pub fn pass(&mut self, position: Lsn) {
        if self.inserts.pass(position) {
            self.change_publications();
        }
    }

    /// A table that is newer than the last listing may still be older than the stream's publications.
    fn change_publications(&mut self) {
        self.new_tables = NewTables::new(std::mem::take(&mut self.new_tables.held));
        self.encoded = None;
    }

    /// False for a database that was created anew or restored from a dump, whose tables have other OIDs.
    pub async fn has_known_table(&self, context: &mut Context) -> Result<bool> {
        let is_known = |table: &TableSummary| self.holds(&table.table_name(), table.oid);
        Ok(catalog::list_tables(context).await?.iter().any(is_known))
    }

    /// `pg_upgrade` keeps the OIDs of tables, but creates the publication and attaches the partitions anew.
    pub fn follow_upgrade(&mut self) {
        for known in self.remembered.values_mut().filter(|known| !known.has_left) {
            known.upgraded_membership = known.upgraded_membership.or(known.membership.take());
        }
    }

    pub async fn list_without_stream(&mut self, context: &mut Context) -> Result<Vec<ListedTable>> {
        let mut survey = Survey::take(context).await?;
        let Self { inserts, remembered, holders, new_tables, .. } = &mut *self;
        let is_fresh = |table: &TableSummary| has_no_records(remembered, holders, table);
        new_tables
            .held
            .review(&context.config, &mut survey, |table| inserts.sends_name(table) || is_fresh(table));

        let (mut sent, mut omitted) = (Vec::new(), BTreeMap::new());
        for (gap, index) in survey.plan.gaps.iter().filter(|(gap, _)| gap.omits_table()) {
            let table = &survey.tables[*index];
            let name = table.table_name();
            let explain = |gap| {
                let Notice { problem, remedy } = survey.explain(gap, &[table]).expect("it has a table");
                format!("{problem}. {}", remedy.trim_end_matches('.'))
            };

            let obstacle = match gap {
                Gap::InsertsOnly if inserts.sends(&name, table.oid) => {
                    sent.push(table);
                    continue;
                }
                Gap::InsertsOnly if is_fresh(table) => {
                    "it has no key, and the source has not begun to capture it. See its status".to_owned()
                }
                Gap::InsertsOnly => explain(Gap::NoIdentity),
                _ => explain(*gap),
            };
            omitted.insert(name, obstacle);
        }
        let streamed = || {
            survey.plan.streamed.iter().map(|(index, _)| &survey.tables[*index]).chain(sent.iter().copied())
        };

        self.is_via_root = survey.publication.is_via_root;
        self.listed = streamed().map(|table| (table.table_name(), (table.clone(), String::new()))).collect();
        let omitted = omitted.into_iter().map(|(name, obstacle)| ListedTable {
            obstacle: Some(obstacle),
            ..ListedTable::new(name, false)
        });
        Ok(streamed().map(|table| survey.listed(table, &context.config.settings)).chain(omitted).collect())
    }

    pub async fn take_view(&mut self, context: &mut Context) -> Result<View> {
        let view = View::take(&mut context.connection).await?;
        if view.is_standby != context.server.is_standby {
            return Err(Error::Retriable("the server was promoted, and has a new timeline".into()));
        }

        self.unseen.retain(|xid| !view.has_ended(*xid));
        Ok(view)
    }

    pub fn note_whole_read(&mut self, oid: u32, view: View) {
        self.remembered.entry(oid).or_default().read = Some(view).filter(|view| !view.is_standby);
        self.encoded = None;
    }

    /// True if the rows of a table without a key were read with the effect of this transaction.
    pub fn has_read(&self, oid: u32, xid: u32, commit: Lsn) -> bool {
        let view = self.remembered.get(&oid).and_then(|known| known.read.as_ref());
        view.is_some_and(|view| commit < view.inserted && view.has_ended(xid))
    }

    /// After a failover, other transactions can have the ids and LSNs that a view saw.
    pub fn forget_views(&mut self) {
        for known in self.remembered.values_mut() {
            known.read = None;
        }
    }

    /// `position` is that of the stream.
    pub async fn list(&mut self, context: &mut Context, position: Lsn) -> Result<Vec<ListedTable>> {
        self.take_view(context).await?;
        let is_catalog_current = self.unseen.is_empty();
        let (mut survey, born_published) = self.survey(context).await?;
        let mut plan = std::mem::take(&mut survey.plan);
        let Survey { publication, tables, .. } = &survey;

        let streamed = plan.streamed.iter().map(|(index, _)| &tables[*index]);
        let streamed = streamed.map(|table| (table.oid, table.table_name())).collect();
        self.observe_columns(context, &streamed).await?;
        self.report_lost_partitions(context, &streamed, plan.partitions);
        for table in tables.iter().filter(|table| !streamed.contains_key(&table.oid)) {
            self.observe_absence(table.oid);
        }

        let existing: HashSet<_> = tables.iter().map(|table| table.oid).collect();
        if is_catalog_current {
            self.forget_dropped(context, &existing, position).await?;
        }

        let mut listing = Vec::new();
        self.listed.clear();
        for (index, membership) in plan.streamed {
            let table = &tables[index];
            let name = table.table_name();
            self.observe_name(table.oid, &name);
            self.observe_partitions(table.oid, plan.attached.remove(&index).unwrap_or_default());
            let former = self.remembered[&table.oid].membership;
            if self.observe_membership(table.oid, membership) && self.holds(&name, table.oid) {
                alterations::report_missed_deletes(
                    &context.config,
                    &context.remarks,
                    &name,
                    alterations::RETURNED,
                );
            }
            self.observe_key(table.oid, table.has_key);
            if former != Some(membership) && table.has_identity {
                self.observe_joining(context, table, former.is_some()).await?;
            }

            // Otherwise its snapshot claims the name, behind the last change of the former table.
            if self.holders.get(&name).is_none() || !context.config.may_repeat(&name)? {
                self.claim(context, &name, table.oid)?;
            }

            let truncates = self.holders.get(&name).map_or(0, |holder| holder.truncates);
            let known = &self.remembered[&table.oid];
            let generation = known.generation + truncates;
            let membership = known.upgraded_membership.unwrap_or(membership);
            let is_successor = truncates > 0 || !self.holds(&name, table.oid);
            let cause =
                known.cause.clone().or_else(|| is_successor.then(|| alterations::REPLACED.to_owned()));
            let identity = format!("{}.{membership}.{generation}", table.oid);

            // A table that was unlogged has another file, and a former partition had the name of its root.
            let is_new = self.preexisting.as_ref().is_some_and(|oids| !oids.contains(&table.oid));
            let was_published =
                publication.has_all_tables && !publication.is_via_root && table.has_first_file;
            let is_streamed_whole = ((is_new && was_published) || born_published.contains(&table.oid))
                && generation == 0
                && self.holds(&name, table.oid);

            self.listed.insert(name, (table.clone(), identity.clone()));
            listing.push(ListedTable {
                identity,
                is_streamed_whole,
                cause,
                successor: is_successor.then_some(table.oid),
                ..survey.listed(table, &context.config.settings)
            });
        }

        self.preexisting.get_or_insert(existing);
        Ok(listing)
    }

    /// Also returns the new outboxes, if the stream has had all their inserts.
    async fn survey(&mut self, context: &mut Context) -> Result<(Survey, BTreeSet<u32>)> {
        let mut survey = Survey::reconcile(context).await?;
        let Self { inserts, remembered, holders, new_tables, .. } = &mut *self;
        let is_fresh = |table: &TableSummary| has_no_records(remembered, holders, table);

        let before = (new_tables.held.clone(), inserts.stored.clone());
        new_tables
            .held
            .review(&context.config, &mut survey, |table| inserts.sends_name(table) || is_fresh(table));
        inserts.review(context, &mut survey, is_fresh).await?;
        if new_tables.held != before.0 || inserts.stored != before.1 {
            self.encoded = None;
        }

        survey.report(context);
        survey.check_partitions(&context.config)?;
        self.coverage.report(&context.config, &context.remarks, survey.inventory())?;

        self.is_via_root = survey.publication.is_via_root;
        for table in &survey.tables {
            self.observe_ancestors(table.oid, &table.ancestors);
        }

        let mut born_published = BTreeSet::new();
        for table in survey.senders().filter(|table| self.inserts.has_all_tables && table.has_first_file) {
            if self.new_tables.is_new(table.oid) && context.config.is_routed(&table.table_name())? {
                born_published.insert(table.oid);
            }
        }

        // The inserts of other tables do not show that their updates were published.
        let streaming = self.layouts.keys().filter(|_| !self.inserts.has_all_tables);
        let streaming = streaming.chain(&born_published).copied().collect();
        if self.new_tables.review(context, &survey, &streaming).await? {
            self.encoded = None;
        }
        Ok((survey, born_published))
    }

    /// Takes a table that has joined the publication of all changes.
    async fn observe_joining(
        &mut self,
        context: &mut Context,
        table: &TableSummary,
        was_sent: bool,
    ) -> Result<()> {
        let may_have_inserts = self.inserts.is_streamed && (was_sent || self.inserts.has_all_tables);
        if !may_have_inserts || !context.config.may_repeat(&table.table_name())? {
            return Ok(());
        }

        let lsn = View::take(&mut context.connection).await?.flushed.0;
        let known = self.remembered.entry(table.oid).or_default();
        known.joined = Some(lsn);
        // In the resync that begins now, such an insert would confirm a row that was deleted since.
        if let Some(cause) = known.cause.clone().filter(|_| was_sent) {
            known.due = Some((lsn, cause));
        }
        Ok(())
    }

    /// True while the table's snapshot must wait for the stream.
    pub fn is_joining(&self, oid: u32) -> bool {
        self.remembered.get(&oid).is_some_and(|known| known.joined.is_some())
    }

    /// Returns the listed tables whose resync can begin at this position of the stream.
    pub fn renew_due(&mut self, position: Lsn) -> Vec<TableName> {
        let mut names = Vec::new();

        for (oid, known) in &mut self.remembered {
            if known.joined.take_if(|lsn| *lsn <= position.0).is_some() {
                self.encoded = None;
            }
            if let Some((_, cause)) = known.due.take_if(|(lsn, _)| *lsn <= position.0) {
                known.renew(cause);
                self.encoded = None;
                names.extend(
                    self.listed
                        .values()
                        .find(|(table, _)| table.oid == *oid)
                        .map(|(table, _)| table.table_name()),
                );
            }
        }
        names
    }

    async fn observe_columns(
        &mut self,
        context: &mut Context,
        streamed: &HashMap<u32, TableName>,
    ) -> Result<()> {
        let oids: Vec<_> = streamed.keys().copied().collect();

        for columns in history::list_columns(context, &oids).await? {
            let name = &streamed[&columns.oid];
            let known = self.remembered.entry(columns.oid).or_default();

            let before = known.columns.clone();
            let altered = known.columns.follow(&context.config, name, columns);
            if known.columns != before {
                self.encoded = None;
            }
            alterations::report_columns(&context.config, &context.remarks, name, &altered)?;
        }
        Ok(())
    }

    fn report_lost_partitions(
        &mut self,
        context: &Context,
        streamed: &HashMap<u32, TableName>,
        mut partitions: HashMap<u32, BTreeMap<u32, String>>,
    ) {
        for (oid, known) in &mut self.remembered {
            let mut current = partitions.remove(oid).unwrap_or_default();
            let lost = known.partitions.iter().filter(|(partition, _)| !current.contains_key(partition));
            let lost: Vec<_> = lost.map(|(_, name)| name.as_str()).collect();

            if !lost.is_empty() {
                let cause = format!("partitions were dropped or detached ({})", lost.join(", "));
                alterations::report_dropped_partition(&context.config, &context.remarks, &known.name, &cause);
            }

            if !streamed.contains_key(oid) {
                current.clear();
            }
            if known.partitions != current {
                known.partitions = current;
                self.encoded = None;
            }
        }
    }

    async fn forget_dropped(
        &mut self,
        context: &mut Context,
        existing: &HashSet<u32>,
        position: Lsn,
    ) -> Result<()> {
        let missing: Vec<_> = self.remembered.keys().copied().filter(|oid| !existing.contains(oid)).collect();
        if missing.is_empty() {
            return Ok(());
        }

        let end = self.take_view(context).await?.inserted;
        for oid in missing {
            if position >= *self.dropped.entry(oid).or_insert(end) {
                self.dropped.remove(&oid);
                self.layouts.remove(&oid);
                self.remembered.remove(&oid);
                self.encoded = None;
                context.remarks.withdraw(&layout::omissions_subject(oid));
            }
        }
        Ok(())
    }

    /// True if the topic of that name has the rows of this table.
    pub fn holds(&self, name: &TableName, oid: u32) -> bool {
        self.holders.get(name).is_some_and(|holder| holder.oid == oid)
    }

    /// Returns true if the name has passed to this table.
    pub fn claim(&mut self, context: &Context, name: &TableName, oid: u32) -> Result<bool> {
        if self.holds(name, oid) {
            return Ok(false);
        }

        self.encoded = None;
        self.holders.claim(context, name, oid)
    }

    fn observe_absence(&mut self, oid: u32) {
        if let Some(known) = self.remembered.get_mut(&oid)
            && known.membership.is_some()
            && !known.has_left
        {
            known.has_left = true;
            self.encoded = None;
        }
    }

    /// Returns true if the table has come back. A publication gives it a new membership each time that it is added.
    fn observe_membership(&mut self, oid: u32, membership: u32) -> bool {
        let known = self.remembered.entry(oid).or_default();
        let former = known.membership.replace(membership);
        let has_changed = std::mem::take(&mut known.has_left) || former != Some(membership);

        if has_changed {
            self.encoded = None;
        }

        let has_returned = has_changed && former.is_some();
        if has_returned {
            known.upgraded_membership = None;
            known.renew(alterations::RETURNED);
        }
        has_returned
    }

    fn observe_key(&mut self, oid: u32, has_key: bool) {
        let known = self.remembered.entry(oid).or_default();

        if known.lacks_key == has_key {
            if has_key {
                known.renew(alterations::GAINED_KEY);
            }
            known.lacks_key = !has_key;
            self.encoded = None;
        }
    }

    fn observe_name(&mut self, oid: u32, name: &TableName) {
        let name = name.to_string();
        let known = self.remembered.entry(oid).or_default();

        if known.name != name {
            if !known.name.is_empty() {
                known.renew("it was renamed");
                known.former_names.insert(known.name.clone());
            }
            known.name = name;
            self.encoded = None;
        }
    }

    fn observe_ancestors(&mut self, oid: u32, ancestors: &[String]) {
        for ancestor in ancestors {
            if self.remembered.entry(oid).or_default().ancestors.insert(ancestor.clone()) {
                self.encoded = None;
            }
        }
    }

    fn observe_partitions(&mut self, oid: u32, attached: BTreeSet<u32>) {
        let known = self.remembered.entry(oid).or_default();

        if known.attached != attached {
            let is_upgraded = known.membership.is_none() && known.upgraded_membership.is_some();
            if !is_upgraded && !attached.is_subset(&known.attached) {
                known.renew("a partition was attached");
            }
            known.attached = attached;
            self.encoded = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::offset::Offset;
    use serde_json::Value;

    #[test]
    fn the_offset_and_the_definitions_of_b3454a48_open_whole() {
        let fixture: Value = include_str!("../../core/fixtures/postgres-1.json").parse().unwrap();
        let mut stored = fixture["offset"].as_object().unwrap().clone();
        let offset = Offset::parse(&stored).unwrap();
        stored.remove("klamm");
        assert_eq!(offset.to_position(), stored);

        let definitions = fixture["definitions"].as_str().unwrap();
        let mut tables = super::Tables::new(Some(definitions)).unwrap();
        let used = definitions.replace(r#","added":[3]"#, "").replace(r#","added":[]"#, "");
        assert_eq!(tables.state().parse::<Value>().unwrap(), used.parse::<Value>().unwrap());
        assert!(tables.remembered.values().any(|table| table.former_names.contains("public.drafts")));
    }

    #[test]
    fn the_state_of_many_tables_grows_by_the_one_that_changes() {
        let fixture: Value = include_str!("../../core/fixtures/postgres-2.json").parse().unwrap();
        let mut tables = super::Tables::new(fixture["definitions"].as_str()).unwrap();
        let model = tables.remembered.values().next().unwrap().clone();
        tables.remembered.extend((1..=400).map(|oid| (oid, model.clone())));
        let first = tables.state();

        tables.observe_key(7, false);
        let second = tables.state();
        assert!(second.strip_prefix(&*first).unwrap().len() < first.len() / 300);

        tables.remembered.remove(&8);
        tables.change_publications();
        let third = tables.state();
        assert_eq!(third.lines().count(), 3);

        let mut restored = super::Tables::new(Some(&third)).unwrap();
        tables.journal = Default::default();
        tables.encoded = None;
        assert!(restored.state() == tables.state());
    }
}

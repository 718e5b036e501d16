//! Finds the [`Plan`] of each record, and creates or alters its table.

mod schemaless;

use super::{
    carried,
    cell::Encoder,
    evolve::{self, Evidence, Named},
    fit,
    histories::{Histories, refusal},
    intervals::Intervals,
    keyless, keys,
    layout::{self, Part},
    names::{find_table, fold},
    plain::Description,
    plan::{Basis, Plan, missing_table, stamp_text},
    state::{TableState, is_same_key},
    statement::{Action, Target},
    table::Table,
};
use crate::{
    database::{Address, Cause, Connection, Database, Dialect, Failure, Statement, TableName},
    time::now_ms,
};
use klamm_connect_api::{DriftKind, Remarks, SinkRecord};
use klamm_connect_core::{
    Distortion, Settings, common,
    evolution::{
        self, Alteration, Arrival, Backfill, DeclaredField, History, Identity, Moment, Role, Stamp,
        Transition,
    },
};
use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

const PLANS_OF_A_TOPIC: usize = 64;

pub struct Planner {
    settings: Settings,
    connector: String,
    address: Address,
    remarks: Remarks,
    pub histories: Histories,
    pub intervals: Intervals,
    plans: HashMap<Arc<str>, Vec<Arc<Plan>>>,
    /// By topic, for its records without a schema. Each set of members has a plan, so these must be cheap to make.
    descriptions: HashMap<Arc<str>, Description>,
    /// The copies into which this task has written.
    begun: BTreeSet<TableName>,
    /// No record in the tables has a later timestamp.
    newest_ms: i64,
    pub replaces_rows: bool,
    /// A column has another name, type or meaning now, so the plans that were handed out are wrong.
    pub has_altered: bool,
}

pub fn replaces_rows(settings: &Settings) -> bool {
    matches!(settings.choice(&keys::INSERT_MODE), "upsert" | "update")
        && settings.choice(&keys::PK_MODE) != "kafka"
}

/// Debezium names the schema of a row `PREFIX.SCHEMA.TABLE.Value`.
fn is_database_row(record: &SinkRecord) -> bool {
    let name = record.record.value.schema.as_ref().and_then(|schema| schema.name.as_ref());
    name.is_some_and(|name| name.ends_with(".Value"))
}

/// A table has one schema at a time, unlike the producers of a topic. The JDBC source names both the schema and the
/// topic after it.
fn is_from_table(record: &SinkRecord) -> bool {
    let name = record.record.value.schema.as_ref().and_then(|schema| schema.name.as_deref());
    is_database_row(record) || name.is_some_and(|name| record.origin.partition.0.ends_with(name))
}

impl Planner {
    pub fn new(settings: Settings, address: Address, connector: &str, remarks: &Remarks) -> Self {
        let reviewed_ms = settings.number(&evolution::REVIEWED);

        Self {
            connector: connector.to_owned(),
            address,
            remarks: remarks.clone(),
            histories: Histories::new(connector.to_owned(), reviewed_ms, remarks.clone()),
            intervals: Intervals::default(),
            plans: HashMap::new(),
            descriptions: HashMap::new(),
            begun: BTreeSet::new(),
            // What other tasks write is unknown.
            newest_ms: if settings.read(&common::TASKS_MAX) > 1 { i64::MAX } else { now_ms() },
            replaces_rows: replaces_rows(&settings),
            has_altered: false,
            settings,
        }
    }

    pub fn forget_plans(&mut self) {
        self.plans.clear();
        self.descriptions.clear();
        self.intervals = Intervals::default();
    }

    /// [`Cause::Row`] means that this record cannot be written.
    pub async fn plan(
        &mut self,
        connection: &mut Connection,
        encoder: &Encoder,
        record: &SinkRecord,
    ) -> Result<Arc<Plan>, Failure> {
        let topic = &record.record.topic;
        let arrival = self.arrival(record);
        self.newest_ms = self.newest_ms.max(arrival.at.time_ms);

        let plans = self.plans.get(topic).map_or(&[][..], Vec::as_slice);
        if let Some(plan) =
            plans.iter().rfind(|plan| plan.fits(record) && self.agrees_with_history(plan, &arrival))
        {
            return Ok(plan.clone());
        }

        let lock = self.exclude_other_tasks(stamp_text(record).is_some()).await?;
        let plan = self.prepare(connection, encoder, record, &arrival).await;
        lock.close().await;

        let plan = Arc::new(plan?);
        if !plan.target.columns.is_empty() || plan.basis.is_some() {
            let plans = self.plans.entry(topic.clone()).or_default();
            if plans.len() == PLANS_OF_A_TOPIC {
                plans.remove(0);
            }
            plans.push(plan.clone());
        }
        Ok(plan)
    }

    /// Only one task may make a rename. The lock has a connection of its own, so that it outlasts the commits of
    /// `ALTER TABLE` and cannot leak into a pool.
    async fn exclude_other_tasks(&self, is_needed: bool) -> Result<Database, Failure> {
        let mut database = Database::new(self.address.clone());
        if !is_needed || !self.settings.flag(&keys::EVOLVE) || self.settings.read(&common::TASKS_MAX) == 1 {
            return Ok(database);
        }

        let sql = match self.address.dialect {
            Dialect::MySql => "SELECT CONCAT(GET_LOCK(SHA2(?, 256), 30))",
            Dialect::Postgres => "SELECT '1' FROM pg_advisory_xact_lock(hashtext('klamm'), hashtext($1))",
        };
        let connection = database.connection().await?;
        connection.begin().await?;
        if connection.row(Statement::new(sql, &[&self.connector])).await?.text(0)? != "1" {
            return Err(Failure::new(Cause::Outage, "another task is altering a table"));
        }
        Ok(database)
    }

    /// The table of this topic equals its source.
    pub async fn confirm(&mut self, connection: &mut Connection, topic: &str) -> Result<(), Failure> {
        if !self.settings.flag(&keys::EVOLVE) {
            return Ok(());
        }

        let lock = self.exclude_other_tasks(true).await?;
        let (name, columns) = find_table(&self.settings, connection, topic).await?;
        let mut table = Table::new(connection, name, columns).await?;
        self.histories.open(table.connection, &table.name).await?;

        if let Some(mut state) = self.histories.get(&table.name).filter(|state| !state.is_key_due).cloned() {
            state.history.dismiss_findings(i64::MAX);
            state.is_key_confirmed = true;
            state.claimed_keys.clear();
            self.histories.store_and_rename(&mut table, &mut state).await?;

            evolve::establish_key(&mut table, &mut state).await?;
            self.histories.store(table.connection, &table.name, state).await?;
        }
        lock.close().await;
        Ok(())
    }

    /// Finds the columns that the parts of a record have now, without following its schema.
    pub fn locate<'a>(
        &self,
        history: &History,
        record: &SinkRecord,
        parts: &'a [Part],
    ) -> Vec<(String, &'a Part)> {
        let named = self.name(parts);
        let stamp = self.stamp(record);

        // An old record may have a type whose column was set aside.
        let old = stamp.as_ref().filter(|stamp| history.is_ahead_of(stamp));
        match old.and_then(|_| history.follow_stamp(&declare(&named), &self.arrival(record), old).targets) {
            Some(targets) => targets.into_iter().map(|target| target.column).zip(parts).collect(),
            None => named
                .iter()
                .map(|(name, part)| (history.column_of(name, stamp.as_ref()).to_owned(), *part))
                .collect(),
        }
    }

    fn name<'a>(&self, parts: &'a [Part]) -> Vec<(String, &'a Part)> {
        parts.iter().map(|part| (fold(&self.settings, self.address.dialect, &part.name), part)).collect()
    }

    fn stamp(&self, record: &SinkRecord) -> Option<Stamp> {
        let stamp = Stamp::parse(stamp_text(record)?)?;
        Some(stamp.with_names(|name| fold(&self.settings, self.address.dialect, name)))
    }

    fn arrival<'a>(&self, record: &'a SinkRecord) -> Arrival<'a> {
        let (topic, partition) = &record.origin.partition;
        let at = Moment { time_ms: record.record.timestamp.unwrap_or(-1), sequence: record.origin.offset };
        let is_newest = at.time_ms > self.newest_ms;

        let role = match self.replaces_rows {
            true if is_database_row(record) => Role::Replica,
            true => Role::Latest,
            false => Role::Log,
        };
        Arrival {
            topic,
            partition: *partition,
            at,
            logged: record.origin.logged,
            is_newest,
            role,
            now_ms: now_ms(),
        }
    }

    fn agrees_with_history(&self, plan: &Plan, arrival: &Arrival<'_>) -> bool {
        let Some(Basis { state, stamp, targets, fields, former_columns, superseded, is_settled }) =
            &plan.basis
        else {
            return true;
        };
        if self.histories.shared(&plan.target.table).is_none_or(|current| !Arc::ptr_eq(current, state)) {
            return false;
        }
        if plan.target.action == Action::Delete {
            return true;
        }

        let history = &state.history;
        let is_repeated = || {
            let transition = history.follow_stamp(fields, arrival, stamp.as_ref());
            transition.history == *history && transition.targets == *targets
        };
        if targets.is_some() {
            return *is_settled || is_repeated();
        }

        history.former_columns(arrival.at).eq(former_columns.iter().map(String::as_str))
            && superseded.iter().all(|field| history.is_superseded(field, arrival.at))
            && ((*is_settled && history.ignores(arrival)) || is_repeated())
    }

    async fn prepare(
        &mut self,
        connection: &mut Connection,
        encoder: &Encoder,
        record: &SinkRecord,
        arrival: &Arrival<'_>,
    ) -> Result<Plan, Failure> {
        let dialect = connection.dialect;
        let bad = |why| Failure::new(Cause::Row, why);
        if keyless::is_change(&self.settings, record) {
            let (table, _) = find_table(&self.settings, connection, &record.record.topic).await?;
            return Err(bad(keyless::refusal(&self.settings, &self.connector, &table, record)));
        }
        let mut parts = layout::parts(&self.settings, record).map_err(bad)?;
        self.name(&parts).iter().try_for_each(|(name, _)| dialect.check_name(name)).map_err(bad)?;
        if layout::is_plain(&self.settings, record) {
            return self.prepare_plain(connection, record, &parts).await;
        }

        let (name, columns) = find_table(&self.settings, connection, &record.record.topic).await?;
        crate::mapping::check_sink_key(&self.address, connection, &name, &columns).await?;
        let mut table = Table::new(connection, name, columns).await?;
        let is_new = table.columns.is_empty();
        if is_new && !self.settings.flag(&keys::CREATE) {
            return Err(Failure::other(missing_table(&table.name)));
        }

        keyless::fit_parts(&self.settings, &self.connector, &table, record, &mut parts).map_err(bad)?;
        let named = self.name(&parts);

        // A key alone does not tell the columns, and a table that does not exist has no row to delete.
        let mut plan = Plan::new(&self.settings, &table, record, &parts, self.replaces_rows);
        if is_new && plan.target.action == Action::Delete {
            return Ok(plan);
        }

        if is_new && self.replaces_rows && record.origin.offset > 0 && stamp_text(record).is_some() {
            let problem = format!(
                "{} was created after the first records of its topic, so it may lack rows",
                table.name
            );
            let remedy = format!("Run `klamm connect repair {}`.", self.connector);
            self.remarks.record_drift(
                arrival.topic,
                Some(DriftKind::Values),
                "missed records",
                problem,
                remedy,
            );
        }

        let evolves = self.settings.flag(&keys::EVOLVE);
        if evolves {
            self.histories.open(table.connection, &table.name).await?;
        }
        if is_new && evolves {
            // This replaces the history of a dropped table, and marks the columns as the sink's own.
            let empty = self.with_key_settings(TableState::default()).history;
            let transition = empty.follow_stamp(&declare(&named), arrival, self.stamp(record).as_ref());
            let filled = filled_fields(&parts, &transition);
            self.histories.store(table.connection, &table.name, transition.history.into()).await?;

            evolve::create_table(&mut table, encoder, &named, &filled).await?;
        } else if is_new {
            table.create(&named, |_| None).await?;
        }

        if evolves {
            self.evolve(&mut table, encoder, &mut plan, &parts, arrival, record).await?;
        } else {
            self.intervals.survey(&mut table, &named).await?;
            plan.bind(&table, &named, &TableState::default(), &self.intervals)?;
        }
        if self.needs_guard(&plan.target) {
            guard(table.connection.unique_keys(&table.name).await?.as_deref(), &mut plan.target)?;
        }
        self.notice_empty_copy(table.connection, &table.name, record).await?;
        Ok(plan)
    }

    /// It may be right that earlier records have deleted all rows, so that calls for a comparison, and for no notice.
    async fn notice_empty_copy(
        &mut self,
        connection: &mut Connection,
        table: &TableName,
        record: &SinkRecord,
    ) -> Result<(), Failure> {
        let is_native = stamp_text(record).and_then(|text| evolution::writer_of(text.as_bytes())).is_some();
        let is_copy = is_native && self.replaces_rows && self.settings.flag(&keys::DELETE);
        if !is_copy || record.record.value.value.is_null() || self.begun.contains(table) {
            return Ok(());
        }

        if record.origin.offset > 0 {
            let sql = format!("SELECT '' FROM {} LIMIT 1", table.quoted(connection.dialect));
            let first = connection.run(Statement::new(sql, &[])).await;
            if refusal(connection, first).await?.is_ok_and(|rows| rows.is_empty()) {
                let cause = format!("{table} was empty after the first records of its topic");
                self.remarks.suspect(&record.origin.partition.0, DriftKind::Values, cause);
            }
        }
        self.begun.insert(table.clone());
        Ok(())
    }

    fn with_key_settings(&self, mut state: TableState) -> TableState {
        let fields = self.settings.list(&keys::PK_FIELDS).join(",");
        state.history.choose_key(format!("{}:{fields}", self.settings.choice(&keys::PK_MODE)));
        state
    }

    /// The history is stored last, so a task that dies in between finds the same alterations again. Stated ones cannot
    /// be repeated, and are stored first ([`TableState`]).
    async fn evolve(
        &mut self,
        table: &mut Table<'_>,
        encoder: &Encoder,
        plan: &mut Plan,
        parts: &[Part],
        arrival: &Arrival<'_>,
        record: &SinkRecord,
    ) -> Result<(), Failure> {
        let stored = self.histories.get(&table.name).cloned();
        let stored = stored
            .unwrap_or_else(|| History::of_columns(table.columns.iter().map(|column| &column.name)).into());
        let mut stored = self.with_key_settings(stored);
        self.histories.store_and_rename(table, &mut stored).await?;

        let stamp = self.stamp(record);
        let mut named = self.name(parts);
        let fields = declare(&named);
        let located = self.locate(&stored.history, record, parts);
        let mut transition = stored.history.follow_stamp(&fields, arrival, stamp.as_ref());
        let is_skipped = self.skips_key(table, &stored, &located, &transition.alterations, record);
        if plan.target.action == Action::Delete {
            transition = Transition::unchanged(stored.history.clone());
        }

        let filled = filled_fields(parts, &transition);
        let Transition { history, alterations, is_settled, targets } = transition;
        let mut state = TableState { history, ..stored.clone() };
        let is_stated = targets.is_some();
        self.has_altered |= !alterations.is_empty();

        for (name, _) in
            named.iter().filter(|(name, _)| table.column(name).is_some() && !stored.history.owns(name))
        {
            state.history.inherit(name);
        }

        let mut superseded = Vec::new();
        if let Some(targets) = &targets {
            state.schedule(&alterations, stored.follows_key(table));
            if !alterations.is_empty() {
                self.histories.store_and_rename(table, &mut state).await?;
            }
            named = targets.iter().map(|target| target.column.clone()).zip(parts).collect();
        } else if plan.target.action == Action::Delete {
            named = located;
        } else {
            evolve::rename_columns(table, &alterations).await?;
            superseded.extend(
                fields.iter().filter(|field| state.history.is_superseded(field, arrival.at)).cloned(),
            );
            named.retain(|(name, _)| superseded.iter().all(|field| field.identity.name != *name));
            named = evolve::find_columns(table, &named, &state.history, arrival.at);
        }

        if !is_skipped {
            evolve::add_columns(table, encoder, &named, &filled, &mut state, arrival.now_ms).await?;

            let after = &state.history.clone();
            let is_from_table = is_from_table(record);
            let evidence =
                Evidence { before: &stored.history, after, at: arrival.at, is_from_table, is_stated };
            evolve::widen_columns(table, &named, &evidence).await?;
            carried::widen_columns(table, &named, record, &mut state.history).await?;
            self.intervals.convert(table, &named, &state.history).await?;
            if state.is_key_due {
                evolve::change_key(table, &mut state, self.settings.flag(&keys::DELETE)).await?;
            } else {
                evolve::follow_key(table, &alterations, &evidence).await?;
            }
            evolve::relax_columns(table, &named, plan, &evidence).await?;
            evolve::drop_defaults(table, &evidence).await?;
            self.report_refusals(table);

            plan.bind(table, &named, &state, &self.intervals)?;
        }

        if state.history.findings() != stored.history.findings()
            && let Some((problem, _)) =
                evolution::Finding::notice(state.history.findings(), &table.name.to_string())
        {
            self.remarks.suspect(arrival.topic, DriftKind::Values, problem);
        }

        let former_columns = state.history.former_columns(arrival.at).map(str::to_owned).collect();
        self.histories.store(table.connection, &table.name, state).await?;

        let state = self.histories.shared(&table.name).cloned();
        plan.basis = state.map(|state| Basis {
            state,
            stamp,
            targets,
            fields,
            former_columns,
            superseded,
            is_settled,
        });
        Ok(())
    }

    /// True for a record with another key than the table's that cannot be applied. A repair follows a change of
    /// the key.
    ///
    /// A new key moves a row to another partition, so a record of the former key can arrive after a later one. An
    /// archive applies it where it can, because no snapshot has its deleted rows.
    fn skips_key(
        &self,
        table: &Table<'_>,
        state: &TableState,
        located: &Named<'_>,
        alterations: &[Alteration],
        record: &SinkRecord,
    ) -> bool {
        if stamp_text(record).is_none() || !state.follows_key(table) {
            return false;
        }

        // Only a record that is ahead of the table has alterations.
        if !alterations.is_empty() {
            // A delete makes none of them, although its key may be a column that has taken the name of another.
            let is_unknown = |name: &String| {
                let is_replaced =
                    |one: &Alteration| matches!(one, Alteration::SetAside { from, .. } if from == name);
                table.column(name).is_none() || alterations.iter().any(is_replaced)
            };
            return record.record.value.value.is_null() && located.iter().any(|(name, _)| is_unknown(name));
        }

        let key = state.key();
        let own_key =
            Vec::from_iter(located.iter().filter(|(_, part)| part.is_key).map(|(name, _)| name.clone()));
        let has_value =
            |name: &String| located.iter().any(|(own, part)| own == name && !part.schema.optional);
        let is_archived = !self.settings.flag(&keys::DELETE) && key.iter().all(has_value);
        let is_skipped = !is_same_key(&key, &own_key) && !is_archived;

        if is_skipped && !state.is_key_confirmed {
            let problem =
                format!("{} has a new key, and late records with the former one were skipped", table.name);
            let remedy = format!("Run `klamm connect repair {}`.", self.connector);
            self.remarks.record_drift(
                &record.origin.partition.0,
                Some(DriftKind::Gap),
                "former key",
                problem,
                remedy,
            );
        }
        is_skipped
    }

    fn report_refusals(&self, table: &Table<'_>) {
        for (sql, error) in &table.refused {
            let problem = format!("the sink cannot alter {} for its records: {error}", table.name);
            self.remarks.notify(sql, problem, format!("Run `{sql}`, and restart the task."));
        }
    }

    /// PostgreSQL refuses an upsert without a unique index on its key. MySQL's names no key, so it adds or overwrites
    /// rows without an error.
    fn needs_guard(&self, target: &Target) -> bool {
        let is_exposed = target.dialect == Dialect::MySql && target.action == Action::Upsert;
        is_exposed && !target.columns.is_empty() && !Distortion::OtherRow.is_accepted(&self.settings)
    }
}

/// `unique` has the columns of each unique index, unless they are hidden.
fn guard(unique: Option<&[BTreeSet<String>]>, target: &mut Target) -> Result<(), Failure> {
    let key: BTreeSet<String> = target.conflict.iter().cloned().collect();
    if unique.is_some_and(|all| !all.iter().any(|one| one.is_subset(&key))) {
        let (table, key) = (&target.table, target.conflict.join(", "));
        return Err(Failure::other(format!(
            "{table} has no unique key on ({key}). {}",
            Distortion::OtherRow.remedy()
        )));
    }

    target.is_guarded = true;
    Ok(())
}

/// The fields whose default is also their value in the rows that are older than their column.
fn filled_fields(parts: &[Part], transition: &Transition) -> Vec<String> {
    let backfill = |at: usize| match &transition.targets {
        Some(targets) => targets[at].backfill,
        None => Backfill::of(&parts[at].schema),
    };
    (0..parts.len())
        .filter(|at| backfill(*at) == Backfill::Default)
        .map(|at| parts[at].name.clone())
        .collect()
}

fn declare(named: &Named<'_>) -> Vec<DeclaredField> {
    let fields = named.iter().map(|(name, part)| DeclaredField {
        identity: Identity::of(name, &part.schema),
        kind: fit::field_type(part),
        generation: part.generation,
        backfill: Backfill::of(&part.schema),
        is_required: !part.schema.optional,
        is_key: part.is_key,
    });
    fields.collect()
}

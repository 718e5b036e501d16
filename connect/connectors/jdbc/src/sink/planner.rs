//! Finds the [`Plan`] of each record, and creates or alters its table.

use super::{
    cell::Encoder,
    evolve::{self, Evidence, Named},
    fit,
    histories::Histories,
    keys,
    layout::{self, Part},
    names::{find_table, fold},
    plan::{Basis, Plan, missing_table},
    statement::{Action, Target},
    table::Table,
};
use crate::database::{Cause, Connection, Dialect, Failure};
use klamm_connect_api::{Context, Remarks, SinkRecord};
use klamm_connect_core::{
    Settings, common,
    evolution::{self, Arrival, Backfill, DeclaredField, History, Identity, Moment, Role, Transition},
};
use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

const PLANS_OF_A_TOPIC: usize = 16;

pub struct Planner {
    settings: Settings,
    remarks: Remarks,
    pub histories: Histories,
    plans: HashMap<Arc<str>, Vec<Arc<Plan>>>,
    /// No record in the tables has a later timestamp.
    newest_ms: i64,
    replaces_rows: bool,
    /// A column has another name, type or meaning now, so the plans that were handed out are wrong.
    pub has_altered: bool,
}

fn now_ms() -> i64 {
    jiff::Timestamp::now().as_millisecond()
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
    pub fn new(settings: Settings, context: &Context) -> Self {
        let reviewed_ms = settings.number(&evolution::REVIEWED);
        let replaces_rows = matches!(settings.choice(&keys::INSERT_MODE), "upsert" | "update")
            && settings.choice(&keys::PK_MODE) != "kafka";

        Self {
            remarks: context.remarks.clone(),
            histories: Histories::new(context.connector.clone(), reviewed_ms, context.remarks.clone()),
            plans: HashMap::new(),
            // What other tasks write is unknown.
            newest_ms: if settings.read(&common::TASKS_MAX) > 1 { i64::MAX } else { now_ms() },
            replaces_rows,
            has_altered: false,
            settings,
        }
    }

    pub fn forget_plans(&mut self) {
        self.plans.clear();
    }

    /// [`Cause::Row`] means that this record cannot be written.
    pub async fn plan(
        &mut self,
        connection: &mut Connection,
        encoder: &Encoder,
        record: &SinkRecord,
    ) -> Result<Arc<Plan>, Failure> {
        let topic = &record.record.topic;
        let arrival = self.arrive(record);
        let plans = self.plans.get(topic).map_or(&[][..], Vec::as_slice);
        if let Some(plan) =
            plans.iter().rfind(|plan| plan.fits(record) && self.agrees_with_history(plan, &arrival))
        {
            return Ok(plan.clone());
        }

        let plan = Arc::new(self.prepare(connection, encoder, record, &arrival).await?);
        if !plan.target.columns.is_empty() {
            let plans = self.plans.entry(topic.clone()).or_default();
            if plans.len() == PLANS_OF_A_TOPIC {
                plans.remove(0);
            }
            plans.push(plan.clone());
        }
        Ok(plan)
    }

    fn arrive<'a>(&mut self, record: &'a SinkRecord) -> Arrival<'a> {
        let (topic, partition) = &record.origin.partition;
        let at = Moment { time_ms: record.record.timestamp.unwrap_or(-1), sequence: record.origin.offset };
        let is_newest = at.time_ms > self.newest_ms;
        self.newest_ms = self.newest_ms.max(at.time_ms);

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
        let Some(Basis { history, fields, former_columns, superseded, is_settled }) = &plan.basis else {
            return true;
        };
        if self.histories.shared(&plan.target.table).is_none_or(|current| !Arc::ptr_eq(current, history)) {
            return false;
        }
        if plan.target.action == Action::Delete {
            return true;
        }

        history.former_columns(arrival.at).eq(former_columns.iter().map(String::as_str))
            && superseded.iter().all(|field| history.is_superseded(field, arrival.at))
            && ((*is_settled && history.ignores(arrival))
                || history.follow(fields, arrival).history == **history)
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
        let parts = layout::parts(&self.settings, record).map_err(bad)?;
        let named: Vec<_> =
            parts.iter().map(|part| (fold(&self.settings, dialect, &part.name), part)).collect();
        named.iter().try_for_each(|(name, _)| dialect.check_name(name)).map_err(bad)?;

        let (name, columns) = find_table(&self.settings, connection, &record.record.topic).await?;
        let mut table = Table::new(connection, name, columns).await?;
        let is_new = table.columns.is_empty();
        if is_new && !self.settings.flag(&keys::CREATE) {
            return Err(Failure::other(missing_table(&table.name)));
        }

        // A key alone does not tell the columns, and a table that does not exist has no row to delete.
        let mut plan = Plan::new(&self.settings, &table, record, &parts, self.replaces_rows);
        if is_new && plan.target.action == Action::Delete {
            return Ok(plan);
        }

        let evolves = self.settings.flag(&keys::EVOLVE);
        if evolves {
            self.histories.open(table.connection, &table.name).await?;
        }
        if is_new && evolves {
            // This replaces the history of a dropped table, and marks the columns as the sink's own.
            let fields: Vec<_> = named.iter().map(|(name, part)| declare(name, part)).collect();
            let history = self.with_key_settings(History::default()).follow(&fields, arrival).history;
            self.histories.store(table.connection, &table.name, history).await?;

            evolve::create_table(&mut table, encoder, &named).await?;
        } else if is_new {
            table.create(&named, |_| None).await?;
        }

        if evolves {
            self.evolve(&mut table, encoder, &mut plan, &named, arrival, is_from_table(record)).await?;
        } else {
            plan.bind(&table, &named, &History::default())?;
        }
        self.check_key(table.connection, &mut plan.target).await?;
        self.check_defaults(record, &parts);
        Ok(plan)
    }

    fn with_key_settings(&self, mut history: History) -> History {
        let fields = self.settings.list(&keys::PK_FIELDS).join(",");
        history.choose_key(format!("{}:{fields}", self.settings.choice(&keys::PK_MODE)));
        history
    }

    /// The history is stored last, so a task that dies in between finds the same alterations again.
    async fn evolve(
        &mut self,
        table: &mut Table<'_>,
        encoder: &Encoder,
        plan: &mut Plan,
        named: &Named<'_>,
        arrival: &Arrival<'_>,
        is_from_table: bool,
    ) -> Result<(), Failure> {
        let stored = self.histories.get(&table.name).cloned();
        let stored =
            stored.unwrap_or_else(|| History::of_columns(table.columns.iter().map(|column| &column.name)));
        let stored = self.with_key_settings(stored);
        self.histories.store(table.connection, &table.name, stored.clone()).await?;

        let action = plan.target.action;
        let fields: Vec<_> = named.iter().map(|(name, part)| declare(name, part)).collect();
        let Transition { mut history, alterations, is_settled } = match action {
            Action::Delete => {
                Transition { history: stored.clone(), alterations: Vec::new(), is_settled: true }
            }
            _ => stored.follow(&fields, arrival),
        };

        for (name, _) in named.iter().filter(|(name, _)| table.column(name).is_some() && !stored.owns(name)) {
            history.inherit(name);
        }

        evolve::rename_columns(table, &alterations).await?;
        let former_columns = history.former_columns(arrival.at).map(str::to_owned).collect();

        let mut superseded = fields.clone();
        superseded.retain(|field| history.is_superseded(field, arrival.at));
        let mut named = named.to_vec();
        named.retain(|(name, _)| superseded.iter().all(|field| field.identity.name != *name));

        let named = evolve::find_columns(table, &named, &history, arrival.at);
        evolve::add_columns(table, encoder, &named, &mut history, arrival.now_ms).await?;

        let evidence = Evidence { before: &stored, after: &history, at: arrival.at, is_from_table };
        evolve::widen_columns(table, &named, &evidence).await?;
        evolve::follow_key(table, &named, &alterations, &evidence).await?;
        evolve::relax_columns(table, &named, plan, &evidence).await?;
        evolve::drop_defaults(table, &evidence).await?;
        self.report_refusals(table);

        plan.bind(table, &named, &history)?;
        self.has_altered |= !alterations.is_empty();
        self.histories.store(table.connection, &table.name, history).await?;

        let history = self.histories.shared(&table.name).cloned();
        plan.basis = history.map(|history| Basis { history, fields, former_columns, superseded, is_settled });
        Ok(())
    }

    fn report_refusals(&self, table: &Table<'_>) {
        for (sql, error) in &table.refused {
            let problem = format!("the sink cannot alter {} for its records: {error}", table.name);
            self.remarks.notify(sql, problem, format!("Run `{sql}`, and restart the task."));
        }
    }

    /// PostgreSQL refuses an upsert without a unique index on its key. MySQL's names no key, so it adds or overwrites
    /// rows without an error.
    async fn check_key(&self, connection: &mut Connection, target: &mut Target) -> Result<(), Failure> {
        let is_exposed = target.dialect == Dialect::MySql && target.action == Action::Upsert;
        if !is_exposed || !self.settings.flag(&keys::CHECK_KEYS) {
            return Ok(());
        }

        let key: BTreeSet<String> = target.conflict.iter().cloned().collect();
        target.is_guarded = connection.unique_keys(&target.table).await?.is_none_or(|all| all.contains(&key));

        let subject = format!("key of {}", target.table);
        if target.is_guarded {
            self.remarks.withdraw(&subject);
        } else {
            let problem = format!(
                "{} has no unique key on ({}), so a record can duplicate its row or overwrite another",
                target.table,
                target.conflict.join(", ")
            );
            let remedy = "Make these columns the primary key and reset the offsets of the sink, or set pk.fields. If \
                          the table's own keys identify the rows, set klamm.check.keys=false.";
            self.remarks.notify(&subject, problem, remedy);
        }
        Ok(())
    }

    /// The converter may have replaced NULL already, so only the schema shows the danger.
    fn check_defaults(&self, record: &SinkRecord, parts: &[Part]) {
        if is_database_row(record)
            && !self.settings.0.contains_key(keys::DEFAULTS.name)
            && let Some(part) =
                parts.iter().find(|part| part.schema.optional && part.schema.default.is_some())
        {
            let problem =
                format!("NULL in {}.{} is written as the column's default", record.record.topic, part.name);
            let remedy = "Set replace.null.with.default=false in this sink, in its transforms, and in the value \
                          converters of source and sink. Then take a new snapshot. Set it to true to keep defaults.";
            self.remarks.notify("defaults", problem, remedy);
        }
    }
}

fn declare(name: &str, part: &Part) -> DeclaredField {
    DeclaredField {
        identity: Identity::of(name, &part.schema),
        kind: fit::field_type(part),
        generation: part.generation,
        backfill: Backfill::of(&part.schema),
        is_required: !part.schema.optional,
        is_key: part.is_key,
    }
}

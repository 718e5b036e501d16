//! The publication, which decides whose changes the server sends.
//!
//! The connector changes a publication only if its comment names the connector's slot. It publishes no table without a
//! replica identity, because the server would then refuse the application's updates and deletes.
//! [`Inserts`] has those.

mod held;
mod inserts;
mod late;
mod plan;

pub use held::Held;
pub use inserts::{Inserts, StoredInserts, check_outbox};
pub use late::NewTables;
pub use plan::{Gap, Plan};

use crate::{
    catalog::{self, TableSummary},
    client::{Failure, identifier, literal, qualified},
    server::Context,
    settings::{self, AUTOCREATE, DATABASE, PUBLICATION, SLOT, VIA_ROOT},
};
use klamm_cdc::{
    Config, ListedTable, TableName,
    coverage::{self, Inventory},
    held::name_or_exclude,
    settings::SKIPPED,
};
use klamm_connect_api::{Error, Notice, Result};
use klamm_connect_core::{Problem, Settings};
use serde::Deserialize;

#[derive(Clone, Debug, Default, Deserialize)]
pub struct Publication {
    pub name: String,
    pub has_all_tables: bool,
    pub is_via_root: bool,
    pub is_managed: bool,
    /// True for each of inserts, updates, deletes and truncates that it lacks.
    lacks: [bool; 4],
}

/// All tables of the database, and which of them the stream has.
pub struct Survey {
    pub publication: Publication,
    pub tables: Vec<TableSummary>,
    pub plan: Plan,
}

/// Debezium leaves out PostGIS's own table.
pub fn is_captured(config: &Config, name: &TableName) -> Result<bool, Problem> {
    Ok(name.table != "spatial_ref_sys" && config.filter.has_table(name)?)
}

fn comment(settings: &Settings) -> String {
    literal(&format!("Managed by Klamm for the slot {}", settings.text(&SLOT)))
}

impl Publication {
    pub async fn find(context: &mut Context) -> Result<Option<Self>, Failure> {
        let settings = &context.config.settings;
        let sql = format!(
            "SELECT pubname AS name, puballtables AS has_all_tables, pubviaroot AS is_via_root,
                ({} AND NOT puballtables AND split_part(obj_description(oid, 'pg_publication'), chr(10), 1) = {})
                    IS TRUE AS is_managed,
                ARRAY[NOT pubinsert, NOT pubupdate, NOT pubdelete, NOT pubtruncate] AS lacks
             FROM pg_publication WHERE pubname = {}",
            ["filtered", "all_tables"].contains(&settings.choice(&AUTOCREATE)) && !context.server.is_standby,
            comment(settings),
            literal(&settings::publication_name(settings)),
        );
        Ok(context.connection.select(&sql).await?.pop())
    }

    fn needs_identity(&self) -> bool {
        let [_, lacks_updates, lacks_deletes, _] = self.lacks;
        !lacks_updates || !lacks_deletes
    }

    /// The publication that the connector would create.
    pub fn intended(settings: &Settings, tables: &[TableSummary]) -> Self {
        let mode = settings.choice(&AUTOCREATE);
        let has_all_tables = mode == "all_tables" && tables.iter().all(TableSummary::is_safe_to_publish);

        Self {
            name: settings::publication_name(settings),
            has_all_tables,
            is_via_root: settings.flag(&VIA_ROOT),
            is_managed: !has_all_tables && mode != "no_tables",
            ..Self::default()
        }
    }

    fn options(&self, context: &Context) -> String {
        let generated =
            if context.server.version >= 18 { ", publish_generated_columns = stored" } else { "" };
        format!("publish_via_partition_root = {}{generated}", self.is_via_root)
    }

    /// Returns the statement that creates it, or else what somebody else must run.
    pub fn creation(&self, context: &Context, tables: &[TableSummary]) -> Result<String, Problem> {
        let Context { server, config, .. } = context;
        let name = identifier(&self.name);

        let wanted = Plan::new(config, &Self { is_managed: true, ..self.clone() }, tables)?.additions;
        let wanted: Vec<_> = wanted.iter().map(|index| &tables[*index]).collect();
        let target = match &wanted[..] {
            _ if self.has_all_tables => " FOR ALL TABLES".to_owned(),
            [_, ..] if self.is_managed => format!(" FOR TABLE {}", table_list(&wanted)),
            _ => String::new(),
        };
        let sql = format!("CREATE PUBLICATION {name}{target} WITH ({});", self.options(context));

        let obstacle = if config.settings.choice(&AUTOCREATE) == "disabled" {
            format!("{} is disabled", AUTOCREATE.name)
        } else if server.is_standby {
            "only the primary can create it".to_owned()
        } else if !server.can_create {
            format!("the user lacks the CREATE privilege on the database {}", config.settings.text(&DATABASE))
        } else if self.is_managed && wanted.iter().any(|table| !table.is_owned) {
            "the user does not own all captured tables".to_owned()
        } else if self.has_all_tables && !server.is_superuser && !server.is_rds {
            "only a superuser can publish all tables".to_owned()
        } else {
            return Ok(format!("{sql} COMMENT ON PUBLICATION {name} IS {}", comment(&config.settings)));
        };
        Err(Problem::error(PUBLICATION.name, format!("{name} does not exist, and {obstacle}. Run: {sql}")))
    }

    pub async fn create(context: &mut Context) -> Result<()> {
        let tables = catalog::list_tables(context).await?;
        let sql = Self::intended(&context.config.settings, &tables).creation(context, &tables)?;

        match context.connection.query(&sql).await {
            // Another connector was faster, or a table has just been dropped.
            Err(failure) if ["42710", "23505", "42P01"].contains(&failure.state()) => {
                Err(Error::Retriable(failure.to_string()))
            }
            outcome => {
                outcome.map(drop).map_err(|failure| Error::from(failure).during("creating the publication"))
            }
        }
    }

    /// True if it leaves out an operation that the settings do not skip.
    pub fn lacks_operations(&self, settings: &Settings) -> bool {
        let skipped = settings.list(&SKIPPED);
        ["c", "u", "d", "t"]
            .iter()
            .zip(self.lacks)
            .any(|(code, is_missing)| is_missing && !skipped.contains(code))
    }

    /// Reports options that contradict the connector's settings.
    pub fn mismatch(&self, settings: &Settings) -> Option<Notice> {
        let name = identifier(&self.name);

        let (what, option) = if self.lacks_operations(settings) {
            (
                "leaves out operations that skipped.operations does not name",
                "publish = 'insert, update, delete, truncate'",
            )
        } else if settings.flag(&VIA_ROOT) && !self.is_via_root {
            ("does not follow publish.via.partition.root", "publish_via_partition_root = true")
        } else {
            return None;
        };

        Some(Notice {
            problem: format!("the publication {name} {what}"),
            remedy: format!("Change the setting, or run: ALTER PUBLICATION {name} SET ({option});"),
        })
    }
}

impl Survey {
    pub async fn take(context: &mut Context) -> Result<Self> {
        // The next session decides what a missing publication means.
        let publication = Publication::find(context).await?;
        let publication =
            publication.ok_or_else(|| Error::Retriable("the publication was dropped".into()))?;

        let mut unrelated = catalog::list_unpublished(context).await?;
        unrelated.retain(|table| is_captured(&context.config, &table.table_name()) == Ok(false));
        let mut tables = catalog::list_other_tables(context, &unrelated).await?;
        tables.extend(unrelated);

        let plan = Plan::new(&context.config, &publication, &tables)?;
        Ok(Self { publication, tables, plan })
    }

    /// Brings a managed publication up to date.
    pub async fn reconcile(context: &mut Context) -> Result<Self> {
        let mut survey = Self::take(context).await?;
        if !survey.plan.additions.is_empty() || !survey.plan.removals.is_empty() {
            survey.apply(context).await?;
            survey = Self::take(context).await?;
        }

        let Plan { gaps, additions, .. } = &mut survey.plan;
        gaps.extend(additions.iter().map(|index| (Gap::Unpublished, *index)));
        Ok(survey)
    }

    /// Reports the captured tables that the stream lacks. One that soon gets its inserts published needs nobody.
    pub fn report(&self, context: &Context) {
        let gaps = Gap::ALL.into_iter().filter(|gap| *gap != Gap::InsertsOnly);
        let notices = gaps.map(|gap| (format!("{gap:?}"), self.notice(gap)));
        let mismatch = ("publication".to_owned(), self.publication.mismatch(&context.config.settings));
        for (subject, notice) in notices.chain([mismatch]) {
            context.report(&subject, notice);
        }

        let scope = match self.publication {
            Publication { has_all_tables: true, .. } => "for all tables",
            Publication { is_managed: true, .. } => "for the captured tables",
            _ => "not managed by this connector",
        };
        context.remarks.state_fact("publication", format!("{}, {scope}", self.publication.name));
    }

    async fn apply(&self, context: &mut Context) -> Result<()> {
        for table in self.plan.removals.iter().map(|index| &self.tables[*index]) {
            let name = table.table_name();

            if alter(context, &self.publication.name, "DROP", table).await?
                && is_captured(&context.config, &name)?
            {
                context.remarks.record_drift(
                    &name.to_string(),
                    None,
                    "unpublished",
                    format!("{name} lost its replica identity, and left the publication so that updates still work"),
                    "Give it a primary key. It then gets a resync.",
                );
            }
        }

        for table in self.plan.additions.iter().map(|index| &self.tables[*index]) {
            alter(context, &self.publication.name, "ADD", table).await?;
        }
        Ok(())
    }

    pub fn listed(&self, table: &TableSummary, settings: &Settings) -> ListedTable {
        let is_insert_only = self.publication.is_managed && !table.has_identity;
        let is_filtered = table.has_row_filter || self.publication.lacks_operations(settings);
        ListedTable {
            is_filtered,
            is_insert_only,
            is_partition: table.parent.is_some(),
            columns: table.columns.clone(),
            ..ListedTable::new(table.table_name(), table.has_key)
        }
    }

    pub fn inventory(&self) -> Inventory {
        self.tables.iter().map(|table| (table.table_name(), table.columns.clone())).collect()
    }

    /// The tables under whose names rows are sent, or soon will be.
    pub fn senders(&self) -> impl Iterator<Item = &TableSummary> {
        let indexes = self.plan.streamed.iter().map(|(index, _)| index).chain(&self.plan.additions);
        indexes.map(|index| &self.tables[*index])
    }

    /// A partition and the tables above it have the same rows, so they must hide the same columns.
    pub fn check_partitions(&self, config: &Config) -> Result<(), Problem> {
        for table in self.senders() {
            let name = table.table_name();
            let mut aliases = table.ancestors.clone();

            if table.is_partitioned {
                let root = name.to_string();
                let partitions = self.tables.iter().filter(|other| other.ancestors.contains(&root));
                aliases.extend(partitions.map(|partition| partition.table_name().to_string()));
            }
            for alias in aliases {
                coverage::check_alias(config, &name, &alias, &table.columns)?;
            }
        }
        Ok(())
    }

    pub fn notice(&self, gap: Gap) -> Option<Notice> {
        let affected = self.plan.gaps.iter().filter(|(found, _)| *found == gap);
        self.explain(gap, &Vec::from_iter(affected.map(|(_, index)| &self.tables[*index])))
    }

    pub fn explain(&self, gap: Gap, tables: &[&TableSummary]) -> Option<Notice> {
        const SHOWN: usize = 50;

        let shown = &tables[..tables.len().min(SHOWN)];
        let first = tables.first()?.table_name();

        let publication = identifier(&self.publication.name);
        let alter_each = |tables: &[&TableSummary], action: &str| -> String {
            tables
                .iter()
                .map(|table| format!(" ALTER TABLE {} {action};", qualified(&table.table_name())))
                .collect()
        };
        // With a virtual generated column, the identity FULL makes the updates of a published table fail.
        let (with_virtual, plain): (Vec<_>, Vec<_>) =
            shown.iter().copied().partition(|table| table.has_virtual_column);
        let by_kind = |for_plain: String, for_virtual: String| {
            let for_virtual = format!(
                "A table with a virtual generated column cannot use the identity FULL. {for_virtual}"
            );
            let texts = [(&plain, for_plain), (&with_virtual, for_virtual)].into_iter();
            Vec::from_iter(texts.filter(|(tables, _)| !tables.is_empty()).map(|(_, text)| text)).join(" ")
        };
        let log_all = alter_each(&plain, "REPLICA IDENTITY FULL");
        let give_key = || {
            by_kind(
                format!(
                    "Give it a primary key. Or name its key in message.key.columns, which keyed copies need, and \
                     then run:{log_all} If its resync then waits, consent with `klamm connect resync --delete-in`."
                ),
                format!(
                    "Give it a primary key if it has none, and run:{}",
                    alter_each(&with_virtual, "REPLICA IDENTITY DEFAULT")
                ),
            )
        };
        let (cause, remedy) = match gap {
            Gap::Unpublished => (
                "it is not in the publication",
                format!("Run: ALTER PUBLICATION {publication} ADD TABLE {};", table_list(shown)),
            ),
            Gap::NoIdentity | Gap::InsertsOnly => {
                ("it has no replica identity, which PostgreSQL needs to send updates and deletes", give_key())
            }
            Gap::LeftOut => (
                "it has no key, only a pattern matches it, and the connector left it out before its upgrade",
                name_or_exclude(shown.iter().map(|table| table.table_name())),
            ),
            Gap::RefusesUpdates => ("it is published without a replica identity", give_key()),
            Gap::WeakKey => (
                "its key is nullable or deferrable, so two rows can have the same record key",
                "Give it a primary key that is not deferrable, or name a key in message.key.columns."
                    .to_owned(),
            ),
            Gap::UnloggedKey => (
                "message.key.columns names a column outside of its replica identity, so deletes get a wrong key",
                by_kind(
                    format!("If no consumer needs deletes, add d to skipped.operations. Or run:{log_all}"),
                    "Name only columns of its primary key, or add d to skipped.operations.".to_owned(),
                ),
            ),
            Gap::Unlogged => {
                ("it is unlogged", format!("Exclude it, or run:{}", alter_each(shown, "SET LOGGED")))
            }
            Gap::UnderPartitions => (
                "its changes have the names of its partitions",
                format!("Capture the partitions, or set {}=true.", VIA_ROOT.name),
            ),
            Gap::UnderRoot => (
                "its changes have the name of the partitioned table",
                "Capture that table instead.".to_owned(),
            ),
        };

        let effect = match gap {
            Gap::InsertsOnly => "is captured only until its first update or delete",
            Gap::RefusesUpdates => "refuses updates and deletes",
            Gap::WeakKey => "can lose rows in its copies",
            Gap::UnloggedKey => "keeps deleted rows in its copies",
            _ => "is not captured",
        };
        let others =
            if tables.len() > 1 { format!(" (one of {} such tables)", tables.len()) } else { String::new() };
        Some(Notice { problem: format!("the table {first}{others} {effect}: {cause}"), remedy })
    }
}

/// Returns false if the table is locked, gone or another's. The next survey reports that, or tries again.
async fn alter(
    context: &mut Context,
    publication: &str,
    verb: &str,
    table: &TableSummary,
) -> Result<bool, Failure> {
    let is_addition = verb == "ADD";
    if is_addition && !table.is_owned {
        return Ok(false);
    }

    let mut sql =
        format!("ALTER PUBLICATION {} {verb} TABLE {}", identifier(publication), table_list(&[table]));
    if is_addition && context.server.needs_lock_to_publish() {
        let table = qualified(&table.table_name());
        sql = format!("SET LOCAL lock_timeout = 200; LOCK TABLE {table} IN SHARE ROW EXCLUSIVE MODE; {sql}");
    }

    // A snapshot waits for the flushed LSN, which must include this commit.
    let flush = "SELECT set_config('synchronous_commit', 'local', true) \
                 WHERE current_setting('synchronous_commit') = 'off'";
    attempt(context, &format!("{flush}; {sql}")).await
}

async fn attempt(context: &mut Context, sql: &str) -> Result<bool, Failure> {
    match context.connection.query(sql).await {
        Err(Failure::Server { .. }) => Ok(false),
        outcome => outcome.map(|_| true),
    }
}

/// Without `ONLY`, the tables that inherit from one would be published too.
fn table_list(tables: &[&TableSummary]) -> String {
    let names: Vec<_> =
        tables.iter().map(|table| format!("ONLY {}", qualified(&table.table_name()))).collect();
    names.join(", ")
}

//! The connector's check: what the server lacks, as SQL to run. It changes nothing.

use crate::{
    catalog::{self, TableSummary},
    client::{Endpoint, Failure, Purpose, identifier, qualified},
    connect,
    owner::{self, Ownership},
    publication::{Gap, Plan, Publication, Survey, check_outbox},
    server::Context,
    settings::{AUTOCREATE, DATABASE, FAILOVER, PUBLICATION, SLOT, SSL_MODE},
    slot::{self, Slot},
};
use klamm_cdc::{
    Config, SnapshotMode, coverage,
    settings::{HOST, PASSWORD, TABLE_LISTS, USER},
};
use klamm_connect_api::{Notice, Remarks};
use klamm_connect_core::{Key, Problem};
use std::{collections::BTreeSet, sync::Arc};

pub async fn probe(config: &Arc<Config>) -> Vec<Problem> {
    let mut problems = Vec::new();

    if [HOST, USER, DATABASE].iter().all(|key| !config.settings.text(key).is_empty()) {
        let outcome = examine(config, &mut problems).await;
        problems.extend(outcome.err());
    }
    problems
}

async fn examine(config: &Arc<Config>, problems: &mut Vec<Problem>) -> Result<(), Problem> {
    let endpoint = connect::endpoint(&config.settings)?;
    let context = &mut Context::connect(&endpoint, config, &Remarks::default()).await?;
    context.server.check_version()?;

    examine_replication(context, &endpoint, problems).await?;
    examine_tables(context, problems).await
}

async fn examine_replication(
    context: &mut Context,
    endpoint: &Endpoint,
    problems: &mut Vec<Problem>,
) -> Result<(), Problem> {
    let slot = Slot::find(&mut context.connection, &context.config.settings).await?;
    problems.extend(context.server.check_settings(slot.is_some()));

    if let Some(slot) = slot {
        let ownership = Ownership::read(context).await?;
        let in_use = (slot.active && !ownership.is_own()).then(|| Problem::warning(SLOT.name, owner::IN_USE));
        problems.extend(ownership.check().err().or(slot.check(&context.config.settings).err()).or(in_use));
    }
    problems.extend(warning(&FAILOVER, slot::failover_gap(context)));

    if context.server.max_senders > 0
        && let Err(failure) = endpoint.connect(Purpose::Replication).await
    {
        problems.push(context.server.missing_replication_right(&failure).unwrap_or_else(|| failure.into()));
    }
    Ok(())
}

async fn examine_tables(context: &mut Context, problems: &mut Vec<Problem>) -> Result<(), Problem> {
    let tables = catalog::list_tables(context).await?;
    let existing = Publication::find(context).await?;
    let config = &context.config;

    let publication = existing.unwrap_or_else(|| {
        let mut intended = Publication::intended(&config.settings, &tables);
        problems.extend(intended.creation(context, &tables).err());

        intended.is_managed |= intended.has_all_tables;
        intended
    });
    problems.extend(warning(&PUBLICATION, publication.mismatch(&config.settings)));
    if publication.has_all_tables {
        let message = "the publication is for all tables, so any new table without a primary key will refuse updates \
                       and deletes. A publication that the mode filtered creates avoids that.";
        problems.push(Problem::warning(AUTOCREATE.name, message));
    }

    let survey = Survey { plan: Plan::new(config, &publication, &tables)?, publication, tables };
    problems.extend(Gap::ALL.into_iter().filter_map(|gap| warning(&TABLE_LISTS[0], survey.notice(gap))));

    problems.extend(coverage::check_patterns(config, &survey.inventory())?);
    problems.extend(coverage::check_topics(config, survey.senders().map(TableSummary::table_name)).err());
    problems.extend(survey.check_partitions(config).err());

    let gaps = survey.plan.gaps.iter().filter(|(gap, _)| gap.omits_table());
    let captured: Vec<_> = survey.senders().chain(gaps.map(|(_, index)| &survey.tables[*index])).collect();

    if captured.is_empty() {
        let message = "no table is captured yet. A pattern must match the whole name, such as public.orders.";
        problems.push(Problem::warning(TABLE_LISTS[0].name, message));
    }
    if config.snapshot_mode != SnapshotMode::NoData
        && let Some(sql) = missing_grants(&context.server.user, &captured)
    {
        problems
            .push(Problem::error(USER.name, format!("may not read all rows for the snapshot. Run: {sql}")));
    }

    let listed = captured.iter().map(|table| survey.listed(table, &config.settings));
    problems.extend(klamm_cdc::held::check(config, listed.collect()));

    let keys = captured.iter().map(|table| (table.table_name(), table.key_columns.clone())).collect();
    problems.extend(coverage::check_hidden(config, &survey.inventory(), &keys)?);

    problems.extend(check_outbox(context, &survey).await.err());
    problems.extend(check_time_zone(context, &captured).await?);
    Ok(())
}

async fn check_time_zone(
    context: &mut Context,
    tables: &[&TableSummary],
) -> Result<Option<Problem>, Failure> {
    let oids: Vec<_> = tables.iter().map(|table| table.oid.to_string()).collect();
    let sql = format!(
        "SELECT reset_val, attrelid::regclass::text || '.' || attname FROM pg_settings, pg_attribute
         WHERE name = 'TimeZone' AND reset_val NOT IN ('UTC', 'Etc/UTC', 'GMT')
            AND attrelid = ANY ('{{{}}}') AND atttypid = 'timestamp'::regtype LIMIT 1",
        oids.join(",")
    );
    let Some(row) = context.connection.query(&sql).await?.pop() else { return Ok(None) };

    let message = format!(
        "the server's time zone is {}. Columns of the type timestamp, such as {}, have no zone, so their local time \
         arrives as if it were UTC. The type timestamptz keeps the instant.",
        row.get::<String>(0)?,
        row.get::<String>(1)?,
    );
    Ok(Some(Problem::warning(HOST.name, message)))
}

pub fn missing_grants(user: &str, tables: &[&TableSummary]) -> Option<String> {
    let user = identifier(user);
    let mut statements = BTreeSet::new();

    for table in tables {
        if !table.is_readable {
            statements.insert(format!("GRANT USAGE ON SCHEMA {} TO {user};", identifier(&table.schema)));
            statements.insert(format!("GRANT SELECT ON {} TO {user};", qualified(&table.table_name())));
        }
        if table.has_row_security {
            statements.insert(format!("ALTER ROLE {user} WITH BYPASSRLS;"));
        }
    }
    (!statements.is_empty()).then(|| Vec::from_iter(statements).join(" "))
}

fn warning(key: &Key, notice: Option<Notice>) -> Option<Problem> {
    notice.map(|notice| Problem::warning(key.name, format!("{}. {}", notice.problem, notice.remedy)))
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        if failure.is_outage() {
            return Self::outage(HOST.name, format!("{failure}. The connector keeps trying."));
        }

        let key = match (&failure, failure.state()) {
            (Failure::Tls(_), _) => SSL_MODE,
            (Failure::Authentication(_), _) | (_, "28P01") => PASSWORD,
            (_, "28000" | "42501") => USER,
            (_, "3D000") => DATABASE,
            _ => HOST,
        };
        Self::error(key.name, failure.to_string())
    }
}

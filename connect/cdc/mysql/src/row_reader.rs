//! The queries of a snapshot without its stream, for verify.

use crate::{
    client::Connection,
    definitions::{Definitions, Layout, lookup},
    failure::{Failure, Result},
    offset::Offset,
    server::Server,
    snapshot::{self, Snapshots},
    source::{Provenance, Source},
};
use klamm_cdc::{Chunk, Config, Limits, ListedTable, Resume, RowReader, TableName};
use klamm_cdc_mysql_schema::{self as schema, Flavor};
use klamm_connect_api::{self as api, Position, Remarks, async_trait, ranges::RangeHash};
use klamm_connect_core::Struct;
use std::sync::Arc;

pub struct MySqlReader {
    server: Arc<Server>,
    connection: Connection,
    definitions: Definitions,
    snapshots: Snapshots,
    source: Source,
}

impl MySqlReader {
    pub async fn open(config: &Arc<Config>, class: Flavor, resume: Resume<'_>) -> Result<Self> {
        let (server, connection) = Server::discover(config).await?;
        let server = Arc::new(server);
        let definitions = Definitions::restore(&server, Some(resume), &Remarks::default())?;

        Ok(Self {
            server,
            connection,
            definitions,
            snapshots: Snapshots::default(),
            source: Source::new(config, class),
        })
    }

    async fn layout(&mut self, name: &schema::TableName) -> api::Result<Arc<Layout>> {
        let Self { server, connection, definitions, .. } = self;

        // Only the stream can tell a renamed column, which a mask may have to cover.
        let current = lookup::read_definition(server, connection, name).await?;
        let (current, _) = current.map_err(|cause| Failure::in_table(name, cause))?;
        let names =
            |table: &schema::Table| Vec::from_iter(table.columns.iter().map(|column| column.name.clone()));
        if definitions
            .table(name)
            .is_none_or(|known| names(known) != names(&current) || known.key() != current.key())
        {
            return Err(api::Error::Retriable(format!(
                "the source has not reached the last DDL of {name} yet"
            )));
        }

        Ok(definitions.layout(name, &current.into())?)
    }
}

#[async_trait]
impl RowReader for MySqlReader {
    async fn tables(&mut self) -> api::Result<Vec<ListedTable>> {
        let mut listed = Vec::new();

        for name in self.server.list_tables(&mut self.connection).await? {
            if self.server.captures(&name)? {
                listed.push(self.definitions.listed(&name));
            }
        }
        Ok(listed)
    }

    async fn read(
        &mut self,
        table: &TableName,
        after: Option<&str>,
        limits: Limits,
    ) -> api::Result<(Chunk, Struct)> {
        let name = schema::TableName::new(&table.namespace, &table.table);
        let layout = self.layout(&name).await?;

        let Self { server, connection, snapshots, source, .. } = self;
        let chunk = snapshots.read_after(server, connection, &name, layout, after, limits).await?;
        snapshots.high_mark = server.read_head(connection).await?;

        let provenance =
            Provenance { at: snapshots.high_mark.clone(), micros: chunk.time_us, ..Provenance::default() };
        Ok((chunk, source.value(&table.namespace, &table.table, &provenance)))
    }

    async fn hash(
        &mut self,
        table: &TableName,
        after: Option<&str>,
        rows: usize,
    ) -> api::Result<Option<RangeHash>> {
        let name = schema::TableName::new(&table.namespace, &table.table);
        let layout = self.layout(&name).await?;

        // A server can lack SHA2. The read of the rows tells any other cause.
        match snapshot::hash_range(
            &mut self.connection,
            &self.server.config,
            &name,
            &layout.table,
            after,
            rows,
        )
        .await
        {
            Err(failure) if !failure.is_outage() => Ok(None),
            outcome => Ok(outcome?),
        }
    }

    fn is_before(&self, offset: &Position) -> api::Result<bool> {
        let offset = Offset::parse(offset)?;
        Ok(!offset.is_of_another_server(&self.server.identity) && offset.at >= self.snapshots.high_mark)
    }
}

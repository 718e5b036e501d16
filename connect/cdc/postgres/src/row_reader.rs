//! The queries of a snapshot without its stream, for verify.

use crate::{
    connect,
    offset::Offset,
    records::{Provenance, Records},
    server::Context,
    snapshot::{self, Snapshots},
    tables::Tables,
};
use klamm_cdc::{Chunk, ChunkRange, ChunkRead, Config, Limits, ListedTable, RowReader, TableName};
use klamm_connect_api::{Error, Position, Remarks, Result, async_trait, ranges::RangeHash};
use klamm_connect_core::Struct;
use std::sync::Arc;

pub struct PostgresReader {
    context: Context,
    tables: Tables,
    snapshots: Snapshots,
    records: Records,
}

impl PostgresReader {
    pub async fn open(config: &Arc<Config>, state: Option<&str>) -> Result<Self> {
        let endpoint = connect::endpoint(&config.settings)?;
        let context = Context::connect(&endpoint, config, &Remarks::default()).await?;

        Ok(Self {
            context,
            tables: Tables::new(state)?,
            snapshots: Snapshots::without_stream(),
            records: Records::new(config)?,
        })
    }
}

#[async_trait]
impl RowReader for PostgresReader {
    async fn tables(&mut self) -> Result<Vec<ListedTable>> {
        self.tables.list_without_stream(&mut self.context).await
    }

    async fn read(
        &mut self,
        table: &TableName,
        after: Option<&str>,
        limits: Limits,
    ) -> Result<(Chunk, Struct)> {
        let range = ChunkRange::After(after.map(str::to_owned));

        match self.snapshots.read(&mut self.context, &mut self.tables, table, &range, limits).await? {
            ChunkRead::Later(notice) | ChunkRead::Blocked(notice) => {
                Err(Error::Retriable(format!("{}. {}", notice.problem, notice.remedy)))
            }
            ChunkRead::Rows(chunk) => {
                let at =
                    Provenance { lsn: self.snapshots.mark, micros: chunk.time_us, ..Provenance::default() };
                Ok((chunk, self.records.source(table, &at)))
            }
        }
    }

    async fn hash(
        &mut self,
        table: &TableName,
        after: Option<&str>,
        rows: usize,
    ) -> Result<Option<RangeHash>> {
        snapshot::hash_range(&mut self.context, &mut self.tables, table, after, rows).await
    }

    fn is_before(&self, offset: &Position) -> Result<bool> {
        Ok(Offset::parse(offset)?.position >= self.snapshots.mark)
    }
}

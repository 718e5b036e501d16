//! Polls one table.

use super::{
    columns::KnownColumns,
    contract::Contract,
    cursor::{Cursor, Mode},
    overlap::Overlap,
    poll::{Batches, Outlet, Poll, Polled, Progress},
    resume,
    scan::Scan,
    snapshot::Snapshots,
    tables::Input,
    unread::UnreadRows,
    writers::Writers,
};
use crate::{
    database::{Address, Column, Connection, Failure},
    mapping::{JAVA, mark_of},
};
use klamm_connect_api::{Context, MemoryShare, Position, Remarks, Result, SourceOffsets};
use klamm_connect_core::Settings;
use std::sync::Arc;

pub struct Table {
    pub input: Input,
    /// The last poll has not found it.
    pub is_missing: bool,
    pub snapshots: Snapshots,
    outlet: Outlet,
    offsets: Arc<dyn SourceOffsets>,
    /// As it was when the task started.
    offset: Option<Position>,
    contract: Contract,
    unread: UnreadRows,
    /// `None` before the first poll.
    progress: Option<Progress>,
}

impl Table {
    pub async fn open(
        settings: &Settings,
        address: &Address,
        input: Input,
        context: &Context,
        memory: Arc<MemoryShare>,
    ) -> Result<Self> {
        let mut partitions = input.partitions(address);
        let mut offset = None;
        for partition in &partitions {
            if offset.is_none() {
                offset = context.offsets.get(partition).await?;
            }
        }

        let described = input.describe(settings, &context.connector);
        let contract = Contract::load(settings, context, &input, &partitions[0], offset.as_ref()).await?;
        Ok(Self {
            input,
            is_missing: false,
            snapshots: Snapshots::new(described.clone(), offset.as_ref()),
            outlet: Outlet {
                topic: described.topic.as_str().into(),
                partition: Arc::new(partitions.swap_remove(0)),
                remarks: context.remarks.clone(),
                memory,
            },
            offsets: context.offsets.clone(),
            offset,
            contract,
            unread: UnreadRows::new(context, &described),
            progress: None,
        })
    }

    pub async fn poll(
        &mut self,
        settings: &Settings,
        address: &Address,
        connection: &mut Connection,
        batches: &Batches,
    ) -> Result<Polled, Failure> {
        connection.pin().await?;
        let columns = self.input.columns(connection).await?;
        self.is_missing = columns.is_empty();
        if self.is_missing {
            return connection.commit().await.map(|()| Polled::Complete);
        }

        let progress = match &self.progress {
            None => self.resume(settings, address, connection, columns).await?,
            Some(old) if old.columns != columns => {
                let scan = self.scan(settings, address, &columns)?;
                let cursor = resume::carry_over(connection, old.overlap.cursor, &old.scan, &scan).await?;
                let is_same_order =
                    old.scan.axis() == scan.axis() && old.scan.id.is_some() == scan.id.is_some();
                let overlap =
                    if is_same_order { old.overlap.clone() } else { Overlap::at(scan.mode, cursor) };

                Progress { columns, scan, overlap, writers: Writers::default(), offset: old.offset.clone() }
            }
            Some(_) => return self.read(settings, address, connection, batches).await,
        };

        let (known, altered) = self
            .contract
            .describe(&self.outlet.remarks, connection, &progress.scan, progress.overlap.cursor)
            .await?;
        altered.iter().for_each(|column| self.unread.report_altered(&progress.scan, column));
        self.adopt(settings, connection, known, progress).await?;
        self.read(settings, address, connection, batches).await
    }

    /// Returns the scan of a new task, with its cursor. It stores nothing, and leaves the columns locked.
    pub async fn inspect(
        &self,
        settings: &Settings,
        address: &Address,
        connection: &mut Connection,
    ) -> Result<(Scan, Cursor), Failure> {
        if let Input::Table(table) = &self.input {
            connection.lock_columns(table).await?;
        }

        let columns = self.input.columns(connection).await?;
        let Progress { mut scan, overlap, .. } = self.resume(settings, address, connection, columns).await?;
        let cursor = overlap.cursor;
        let (known, _) = self.contract.describe(&Remarks::default(), connection, &scan, cursor).await?;
        self.contract.apply(settings, &known, &mut scan);
        Ok((scan, cursor))
    }

    /// Stores what the next records depend on.
    async fn adopt(
        &mut self,
        settings: &Settings,
        connection: &mut Connection,
        known: KnownColumns,
        mut progress: Progress,
    ) -> Result<(), Failure> {
        let Progress { scan, overlap, .. } = &mut progress;
        self.outlet.remarks.save_news().await?;
        self.contract.apply(settings, &known, scan);
        self.contract.check_keys(settings, connection, scan).await?;
        self.contract.settle(known, scan).await?;

        // This stores a converted offset, so that the connector then runs without `klamm.mapping`.
        let needs_mark = self.progress.is_none() && (self.offset.is_some() || scan.mode == Mode::Bulk);
        if needs_mark && mark_of(self.offset.as_ref()) != Some(JAVA) {
            let mut marked = self.offset.clone().unwrap_or_default();
            marked.extend(scan.offset(resume::shown(connection, scan, overlap.cursor).await?));
            self.offsets.put(self.outlet.partition.clone(), marked).await?;
        }

        self.progress = Some(progress);
        Ok(())
    }

    fn scan(&self, settings: &Settings, address: &Address, columns: &[Column]) -> Result<Scan, Failure> {
        Scan::new(settings, address, &self.input, columns).map_err(|problems| {
            Failure::other(problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))
        })
    }

    async fn resume(
        &self,
        settings: &Settings,
        address: &Address,
        connection: &mut Connection,
        columns: Vec<Column>,
    ) -> Result<Progress, Failure> {
        let scan = self.scan(settings, address, &columns)?;
        let cursor = resume::stored(settings, address, connection, &scan, self.offset.as_ref()).await?;
        let overlap = Overlap::of_offset(scan.mode, cursor, self.offset.as_ref());
        Ok(Progress { columns, scan, overlap, writers: Writers::default(), offset: self.offset.clone() })
    }

    async fn read(
        &mut self,
        settings: &Settings,
        address: &Address,
        connection: &mut Connection,
        batches: &Batches,
    ) -> Result<Polled, Failure> {
        let progress = self.progress.as_mut().expect("the poll has set it");
        let snapshots = &mut self.snapshots;
        let poll =
            Poll { settings, address, outlet: &self.outlet, batches, snapshots, progress: &mut *progress };
        let polled = poll.run(connection).await?;

        let held_at = matches!(polled, Polled::Held { .. }).then_some(progress.overlap.floor);
        self.unread.report_hold(&self.input, held_at);
        if polled == Polled::Complete {
            self.unread.check(address, connection, &progress.scan).await?;
        }
        Ok(polled)
    }
}

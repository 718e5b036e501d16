//! The algorithms of resync, verify and repair (docs/internals/resync.md). They reach topic, copy and source only
//! through [`Site`] and [`SourceRows`], so the simulation runs them unchanged.

mod causes;
mod census;
mod claims;
mod consent;
mod fingerprints;
mod history;
mod repair;
mod schedule;
#[cfg(test)]
mod simulation;
mod stride;
mod sweep;
mod verify;

pub use causes::{Cause, Standing};
pub use claims::release_orphaned_claims;
pub use consent::{Consent, Doubt};
pub use repair::{Mandate, repair};
pub use schedule::{Cost, Schedule};
pub use sweep::{Proof, sweep_stale_rows};
pub use verify::verify;

use klamm_connect_api::{
    ClaimPage, ClaimStore, Depth, DriftKind, Error, Lookup, Offsets, Page, Result, RowId, SinkRecord,
    StoredRow, TopicPartition, async_trait,
    ranges::{KeyFilter, KeyRange, RangeHash},
};
use klamm_connect_core::DataError;
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// The most rows or records in one call of a copy.
pub const BATCH_ROWS: usize = 10_000;
/// A wait without progress ends with an error after this time.
pub const PATIENCE: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

// A report must fit into one record of the offset store.
const SAMPLE_KEYS: usize = 20;
const KEY_BYTES_MAX: usize = 200;

pub type Spans = BTreeMap<TopicPartition, Range<i64>>;

/// The copy that is checked.
pub struct Scope {
    pub topic: Arc<str>,
    pub writer: Option<String>,
    pub former_writers: BTreeSet<String>,
    /// Those that the settings and earlier resyncs give.
    pub doubts: Vec<Doubt>,
    pub claims: ClaimStore,
    /// See [`Standing::may_lack_claims`].
    pub may_lack_claims: bool,
    /// See [`Standing::may_be_empty`].
    pub may_be_empty: bool,
    /// The memory suffices for this number of rows.
    pub rows_max: usize,
}

impl Scope {
    pub fn is_archive(&self) -> bool {
        self.doubts.iter().any(|doubt| matches!(doubt, Doubt::Archive(_)))
    }

    /// False for a cause that still holds after a complete comparison.
    pub fn serves(&self, cause: &Cause) -> bool {
        match cause.kind {
            DriftKind::Archive => !self.is_archive(),
            DriftKind::ClosedClaims => self.claims == ClaimStore::Open,
            _ => true,
        }
    }
}

/// The writer of a record, as its header or its topic proves it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Author {
    Source,
    /// A deleted connector. It may have been this source under another name, or a shard.
    Former,
    Other,
    Unknown,
}

/// Records of one topic, as the sink's task gets them.
#[derive(Default)]
pub struct Batch {
    pub records: Vec<SinkRecord>,
    pub authors: Vec<Author>,
    /// The place of a record that a converter or an SMT has rejected.
    pub rejected: Option<String>,
}

/// A copy with all topics that feed it. The calls of the copy are those of [`klamm_connect_api::Copies`].
#[async_trait]
pub trait Site: Send {
    async fn bounds(&mut self) -> Result<Spans>;
    /// The copy has all records before these offsets.
    async fn committed(&mut self) -> Result<Offsets>;
    /// Lets a sink that buffers records commit early, once it has read up to these offsets.
    async fn flush(&mut self, ends: &Offsets) -> Result<()>;
    /// It may leave out the records that the filter excludes.
    fn seek(&mut self, spans: Spans, filter: Option<KeyFilter>);
    /// Returns `None` at the end of the spans. It skips records that have expired.
    async fn read(&mut self) -> Result<Option<Batch>>;

    async fn look_up(&mut self, records: &[SinkRecord], depth: Depth) -> Result<Vec<Lookup>>;
    async fn hash(&mut self, of_source: &RangeHash) -> Result<Option<String>>;
    async fn scan(&mut self, range: &KeyRange, after: Option<&str>) -> Result<Page<StoredRow>>;
    async fn lock(&mut self, rows: &[RowId]) -> Result<Vec<RowId>>;
    async fn delete(&mut self, rows: &[RowId]) -> Result<()>;
    async fn claim(&mut self, key_hashes: Vec<u64>) -> Result<()>;
    async fn read_claims(&mut self, after: Option<&str>) -> Result<ClaimPage>;
    async fn release_claims(&mut self, page: &ClaimPage) -> Result<()>;
    async fn stage(&mut self, records: Vec<SinkRecord>) -> Result<()>;
    async fn finish(&mut self, is_wanted: bool) -> Result<Vec<DataError>>;
}

/// The rows of the source's table, as the sink's task would get them.
#[async_trait]
pub trait SourceRows: Send {
    async fn read_range(&mut self, after: Option<&str>, rows: usize) -> Result<Page<SinkRecord>>;
    async fn hash(&mut self, after: Option<&str>, rows: usize) -> Result<Option<RangeHash>>;
    async fn is_published(&mut self) -> Result<bool>;
    /// Returns what is known about the table once its task has looked at all that the reads have seen.
    async fn review(&mut self) -> Result<Standing>;
}

async fn read_ends(site: &mut dyn Site) -> Result<Offsets> {
    Ok(site.bounds().await?.into_iter().map(|(partition, span)| (partition, span.end)).collect())
}

/// A partition that `from` lacks is new.
fn between(from: &Offsets, to: &Offsets) -> Spans {
    let spans = to.iter().map(|(partition, end)| (partition.clone(), offset_of(from, partition)..*end));
    spans.filter(|(_, span)| !span.is_empty()).collect()
}

fn offset_of(offsets: &Offsets, partition: &TopicPartition) -> i64 {
    offsets.get(partition).copied().unwrap_or(0)
}

pub fn lag(committed: &Offsets, ends: &Offsets) -> i64 {
    between(committed, ends).values().map(|span| span.end - span.start).sum()
}

/// Waits until the sink has committed what the topics have now, except `lag_max` records.
async fn await_sink(site: &mut dyn Site, lag_max: i64) -> Result<()> {
    let ends = read_ends(site).await?;
    let mut least = i64::MAX;
    let mut advanced_at = Instant::now();

    loop {
        let behind = lag(&site.committed().await?, &ends);
        if behind <= lag_max {
            return Ok(());
        }

        if behind < least {
            least = behind;
            advanced_at = Instant::now();
        } else if advanced_at.elapsed() >= PATIENCE {
            return Err(Error::Retriable(format!("the sink has not committed its last {behind} records")));
        }
        site.flush(&ends).await?;
        sleep(POLL_INTERVAL).await;
    }
}

fn shorten(key: &str) -> String {
    key[..key.floor_char_boundary(KEY_BYTES_MAX)].to_owned()
}

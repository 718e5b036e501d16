//! The backup from which a cluster is restored. It is only read, and its own cluster may go on writing it.

use super::{
    error::{BucketError, Result, if_present},
    store::Store,
    try_all,
};
use klamm_archive::{Head, ObjectName, Piece, names};
use klamm_types::{Mono, TopicIdPartition};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::sync::Mutex;

const LIST_AGAIN_AFTER: Duration = Duration::from_secs(30);

/// The number of indexes whose load is lost if one of them fails.
const STEP: usize = 64;

#[derive(Default)]
struct Journals {
    listed_at: Option<Mono>,
    loaded: BTreeSet<ObjectName>,
    pieces: BTreeMap<TopicIdPartition, Vec<Piece>>,
}

pub(super) struct Source {
    pub store: Arc<Store>,
    journals: Mutex<Journals>,
}

impl Source {
    pub fn new(store: Store) -> Self {
        Self { store: Arc::new(store), journals: Mutex::default() }
    }

    /// Returns the head of a partition with the journal's records after it, or `None` if the backup has no records of
    /// it.
    ///
    /// The journal is read first. A journal object that is gone by then was deleted because the head has its records.
    pub async fn head(&self, id: TopicIdPartition) -> Result<Option<Head>> {
        let pieces = self.pieces(id).await?;
        let Some((mut head, _)) = self.store.head(id).await? else {
            return match pieces.is_empty() {
                true => Ok(None),
                false => Err(BucketError::Missing(self.store.url(&names::head(id)).await)),
            };
        };
        head.continue_with(&pieces);
        if pieces.iter().any(|piece| piece.writer >= head.claim && !piece.is_obsolete(&head)) {
            let (head, end) = (self.store.url(&names::head(id)).await, head.end);
            tracing::warn!(
                target: "klamm_server::bucket::source",
                head, %end, "the backup of a partition ends early, because a journal object is missing"
            );
        }
        Ok(Some(head))
    }

    async fn pieces(&self, id: TopicIdPartition) -> Result<Vec<Piece>> {
        let mut journals = self.journals.lock().await;
        let now = || self.store.world.clock.now().mono;
        if journals.listed_at.is_none_or(|at| now().since(at) >= LIST_AGAIN_AFTER) {
            self.load(&mut journals).await?;
            journals.listed_at = Some(now());
        }
        Ok(journals.pieces.get(&id).cloned().unwrap_or_default())
    }

    async fn load(&self, journals: &mut Journals) -> Result<()> {
        let objects = self.store.list(names::JOURNAL).await?;
        let listed: BTreeMap<_, _> =
            objects.iter().filter_map(|one| Some((ObjectName::of_key(&one.key)?, one))).collect();
        journals.loaded.retain(|name| listed.contains_key(name));
        journals
            .pieces
            .values_mut()
            .for_each(|all| all.retain(|one| listed.contains_key(&one.extent.object)));
        let new: Vec<_> = listed.into_iter().filter(|(name, _)| !journals.loaded.contains(name)).collect();
        for step in new.chunks(STEP) {
            let indexes = try_all(
                step.iter().map(|(_, object)| async { if_present(self.store.journal(object).await) }),
            );
            for piece in indexes.await?.into_iter().flatten().flat_map(|index| index.pieces) {
                journals.pieces.entry(piece.id).or_default().push(piece);
            }
            journals.loaded.extend(step.iter().map(|(name, _)| *name));
        }
        Ok(())
    }

    /// Frees the memory after the restore.
    pub async fn forget(&self) {
        *self.journals.lock().await = Journals::default();
    }
}

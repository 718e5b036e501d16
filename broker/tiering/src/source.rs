//! The backup from which a cluster or a topic is restored. It is only read, and its own cluster may go on writing it.

mod loans;

use crate::{
    Bucket,
    error::{BucketError, Result, if_present},
    heads::{self, Scan},
    history,
    store::Store,
    until_error, utc,
};
use klamm_archive::{
    Candidates, Changes, Extent, Head, Mark, MetadataObject, Piece, Point, PointRef, Undecided, names,
};
use klamm_metadata::{
    Image,
    decide::{Backup, Origin},
};
use klamm_types::{Mono, TopicIdPartition};
use klamm_world::ListedObject;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::{Mutex, OnceCell};

const LOOK_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// The sources that the topics of this cluster need.
#[derive(Default)]
pub(super) struct Sources(parking_lot::Mutex<BTreeMap<Origin, Arc<Source>>>);

impl Sources {
    /// Frees the memory after the restores.
    pub fn forget(&self) {
        self.0.lock().clear();
    }
}

impl Bucket {
    pub(super) fn source_of(&self, origin: Origin) -> Result<Arc<Source>> {
        let (store, setting, point) = match &origin {
            Origin::Source { point } => (&self.source, "klamm.restore.url", point.as_ref()),
            Origin::Own { point, .. } => (&self.own, "klamm.bucket.url", Some(point)),
        };
        let store = store.clone().ok_or_else(|| BucketError::Refused(format!("{setting} is not set")))?;
        let point = point.and_then(|text| PointRef::of_text(text));
        Ok(Arc::clone(
            self.sources.0.lock().entry(origin).or_insert_with(|| Arc::new(Source::new(store, point))),
        ))
    }

    /// The source of a partition that is being restored, and its id there.
    pub(super) fn origin_of(
        &self,
        image: &Image,
        id: TopicIdPartition,
    ) -> Result<(Arc<Source>, TopicIdPartition)> {
        let origin = Origin::of(image, id.topic).ok_or(BucketError::Outdated)?;
        let former = match origin {
            Origin::Own { topic, .. } => TopicIdPartition { topic, ..id },
            Origin::Source { .. } => id,
        };
        Ok((self.source_of(origin)?, former))
    }
}

/// Adds the topic and the remedy to the error of a source that has lost records.
pub(super) fn explain(image: &Image, id: TopicIdPartition, error: BucketError) -> BucketError {
    let is_undelete = matches!(Origin::of(image, id.topic), Some(Origin::Own { .. }));

    match (&error, image.topic_by_id(id.topic)) {
        (_, Some(topic)) if is_undelete && error.lost_object().is_some() => BucketError::Refused(format!(
            "the restore of {name}-{} cannot finish: {error}. Restore that object, or another time. To get a replaced \
             topic back, find its id with `klamm topics --deleted`, and run `klamm topics restore {name} --replace \
             --accept-loss --id ID`",
            id.partition,
            name = topic.name
        )),
        (BucketError::Missing(_) | BucketError::NotCovered { .. }, Some(topic)) => {
            BucketError::Refused(format!(
                "the source no longer has the records of {}-{} ({error}). Its cluster may have deleted them: \
                 delete the topic here too, or restore anew",
                topic.name, id.partition
            ))
        }
        _ => error,
    }
}

#[derive(Default)]
struct Journals {
    looked_at: Option<Mono>,
    /// The source's cluster has given the point up, and may delete its journal and its heads.
    has_expired: bool,
    /// By the key of the object, and sorted by partition. A map for each object would take several times the memory.
    pieces: BTreeMap<String, Box<[Piece]>>,
}

pub(super) struct Source {
    pub store: Arc<Store>,
    /// Without a point each partition has all records that the bucket has.
    pub point: Option<PointRef>,
    content: OnceCell<Point>,
    journals: Mutex<Journals>,
    scans: parking_lot::Mutex<BTreeMap<TopicIdPartition, Scan>>,
    /// The points that loans have led to, by their samples and revisions.
    others: parking_lot::Mutex<BTreeMap<(u64, names::Dated), Arc<Source>>>,
}

impl Source {
    pub fn new(store: Arc<Store>, point: Option<PointRef>) -> Self {
        Self {
            store,
            point,
            content: OnceCell::new(),
            journals: Mutex::default(),
            scans: Default::default(),
            others: Default::default(),
        }
    }

    pub async fn content(&self) -> Result<Option<&Point>> {
        let Some(point) = self.point else { return Ok(None) };
        let read = || async { self.store.read(&point.name.key("point"), Point::decode).await };
        self.content.get_or_try_init(read).await.map(Some)
    }

    pub async fn backup(&self) -> Result<Backup> {
        let key =
            self.content().await?.map_or(names::METADATA.to_owned(), |point| point.metadata.key("metadata"));
        Ok(self.store.read(&key, MetadataObject::decode).await?.backup)
    }

    /// Returns a head with all records of a partition, also those in the journal, or `None` if it has none.
    ///
    /// The journal is read first. A journal object that is gone by then was deleted because the head has its records.
    pub async fn head(&self, id: TopicIdPartition) -> Result<Option<Head>> {
        let (pieces, has_expired) = self.pieces(id).await?;
        if self.point.is_none() || has_expired {
            return self.latest_head(id, &pieces).await;
        }
        let Some(point) = self.content().await? else { return Ok(None) };
        let Some(mark) = point.marks.get(&id) else { return Ok(None) };

        match point.loans.get(&id) {
            Some(loan) => self.head_with_loan(id, mark, loan, &pieces).await.map(Some),
            None => self.head_of(id, mark, &pieces).await.map(Some),
        }
    }

    async fn head_of(&self, id: TopicIdPartition, mark: &Mark, pieces: &[Piece]) -> Result<Head> {
        self.decide(id, |candidates| candidates.at_mark(mark, pieces)).await
    }

    /// A log that is copied to the disks must be exactly that of the point.
    pub async fn check_is_kept(&self) -> Result<()> {
        match (self.point, self.journals.lock().await.has_expired) {
            (Some(point), true) => Err(BucketError::Refused(format!(
                "the restore point of {} has left the history of its cluster: restore a later one, or raise \
                 klamm.backup.history.ms there",
                utc(point.time)
            ))),
            _ => Ok(()),
        }
    }

    /// Reads the candidates that a decision asks for, until it has its result.
    async fn decide<T>(
        &self,
        id: TopicIdPartition,
        decision: impl Fn(&Candidates) -> std::result::Result<T, Undecided>,
    ) -> Result<T> {
        let store = &*self.store;
        let current = store.head(id).await?.map(|(head, _)| head);
        let mut candidates = Candidates { current, ..Candidates::default() };

        loop {
            match decision(&candidates) {
                Ok(result) => return Ok(result),
                Err(Undecided::NeedsChange(generation)) => {
                    let change = heads::change(store, id, generation).await?;
                    candidates.ended.insert(generation, change.map(|change| change.before));
                }
                Err(Undecided::NeedsChanges) => {
                    let (newest, generations) = heads::newest(store, id, candidates.current.clone()).await?;
                    candidates.changes = Some(Changes { generations, newest });
                }
                Err(Undecided::NeedsObjects) => candidates.objects = Some(self.scan(id).await?),
                Err(Undecided::LostChange(generation)) => {
                    return Err(BucketError::Missing(store.url(&names::change(id, generation)).await));
                }
                Err(Undecided::LostRecords(offset)) => {
                    return Err(BucketError::NotCovered {
                        url: store.url(&names::partition(id)).await,
                        offset,
                    });
                }
            }
        }
    }

    async fn scan(&self, id: TopicIdPartition) -> Result<Vec<Extent>> {
        let mut scan = self.scans.lock().remove(&id).unwrap_or_default();
        let found = scan.run(&self.store, id).await;
        self.scans.lock().insert(id, scan);
        found
    }

    async fn latest_head(&self, id: TopicIdPartition, pieces: &[Piece]) -> Result<Option<Head>> {
        let latest = |candidates: &Candidates| {
            let objects_end = candidates.objects.iter().flatten().map(|extent| extent.end).max();
            Ok((candidates.latest(pieces)?, objects_end))
        };
        let (Some(mut head), objects_end) = self.decide(id, latest).await? else { return Ok(None) };
        if !head.is_complete() {
            self.use_last_loan(id, &mut head).await?;
        }

        head.continue_with(pieces);
        if objects_end > Some(head.end)
            || pieces
                .iter()
                .any(|piece| piece.is_stable() && piece.writer >= head.claim && !piece.is_obsolete(&head))
        {
            let url = self.store.url(&names::head(id)).await;
            tracing::warn!(
                target: "klamm_server::bucket::source",
                head = url, end = %head.end, "the backup of a partition ends early, because an object is missing"
            );
        }
        Ok(Some(head))
    }

    async fn pieces(&self, id: TopicIdPartition) -> Result<(Vec<Piece>, bool)> {
        let mut journals = self.journals.lock().await;
        let now = || self.store.world.clock.now().mono;
        if journals.looked_at.is_none_or(|at| now().since(at) >= LOOK_AGAIN_AFTER) {
            self.load(&mut journals).await?;
            journals.looked_at = Some(now());
        }

        let mut pieces = Vec::new();
        for object in journals.pieces.values() {
            let first = object.partition_point(|piece| piece.id < id);
            pieces.extend(object[first..].iter().take_while(|piece| piece.id == id).cloned());
        }
        Ok((pieces, journals.has_expired))
    }

    async fn load(&self, journals: &mut Journals) -> Result<()> {
        let last = match history::last_entry(&self.store).await {
            Err(BucketError::Damaged { .. }) => Default::default(),
            last => last?.unwrap_or_default(),
        };
        journals.has_expired = self.point.is_some_and(|point| point.sampled < last.expiry.kept);
        let point = if journals.has_expired { None } else { self.content().await? };
        let mut objects: BTreeMap<_, _> = match point {
            Some(point) => point.journals.iter().map(|one| (one.key.to_string(), one.bytes)).collect(),
            None => {
                let listed = history::journals(&self.store, last.needed_period).await?;
                listed.into_iter().map(|one| (one.key, one.size)).collect()
            }
        };
        journals.pieces.retain(|key, _| objects.remove(key).is_some());

        let (indexes, result) = until_error(objects.into_iter().map(|(key, size)| async move {
            let object = ListedObject { key, size, modified_ms: 0 };
            Ok(if_present(self.store.journal(&object).await)?.map(|index| (object.key, index)))
        }))
        .await;
        for (key, mut index) in indexes.into_iter().flatten() {
            index.pieces.sort_by_key(|piece| piece.id);
            journals.pieces.insert(key, index.pieces.into());
        }
        result
    }
}

//! Completes a partition that was still being restored at the time of a point.
//!
//! The history stands still during the copy, so the lender has the records until then. Afterwards the partition has
//! them itself. Compacted logs have no loans, so both places have the same records.

use super::Source;
use crate::{
    error::{BucketError, Result},
    history, presence,
};
use klamm_archive::{Extent, Head, Loan, Mark, Piece, PointRef, names};
use klamm_types::{Offset, TopicIdPartition};
use klamm_world::BoxFuture;
use std::{ops::Range, sync::Arc};

impl Source {
    pub(super) async fn head_with_loan(
        &self,
        id: TopicIdPartition,
        mark: &Mark,
        loan: &Loan,
        pieces: &[Piece],
    ) -> Result<Head> {
        let mut head = self.head_of(id, &Mark { start: loan.end, ..*mark }, pieces).await?;
        head.start = mark.start;
        self.add_start(id, &mut head, mark.generation, loan).await?;
        Ok(head)
    }

    /// For a restore without a point. It takes what is there, so a lender that lacks the records is no error.
    pub(super) async fn use_last_loan(&self, id: TopicIdPartition, head: &mut Head) -> Result<()> {
        let add = async {
            let last = history::last_entry(&self.store).await?.and_then(|last| last.live_point());
            let Some(last) = last.map(|point| self.other(point)) else { return Ok(()) };
            match last.content().await?.and_then(|point| point.loans.get(&id)) {
                Some(loan) => self.add_start(id, head, head.generation(), loan).await,
                None => Ok(()),
            }
        };

        match add.await {
            Err(BucketError::Missing(_) | BucketError::NotCovered { .. } | BucketError::Damaged { .. }) => {
                Ok(())
            }
            result => result,
        }
    }

    fn other(&self, point: PointRef) -> Arc<Self> {
        let open = || Arc::new(Self::new(Arc::clone(&self.store), Some(point)));
        Arc::clone(self.others.lock().entry((point.sampled, point.name)).or_insert_with(open))
    }

    async fn add_start(
        &self,
        id: TopicIdPartition,
        head: &mut Head,
        generation: u64,
        loan: &Loan,
    ) -> Result<()> {
        let lacking = head.start..head.covered().start;
        if lacking.is_empty() {
            return Ok(());
        }

        let copied = self.decide(id, |candidates| candidates.after_copy(generation, &lacking)).await?;
        let mut extents = match copied {
            Some(later) => presence::unfolded(&self.store, id, &later, lacking.clone()).await?,
            None => self.borrow(id, *loan, lacking.clone()).await?,
        };
        if let Some(last) = extents.last_mut() {
            last.end = lacking.end;
        }
        head.extents.splice(..0, extents);
        Ok(())
    }

    /// The lender may have a loan itself, always of an earlier point.
    fn borrow(
        &self,
        id: TopicIdPartition,
        loan: Loan,
        offsets: Range<Offset>,
    ) -> BoxFuture<'_, Result<Vec<Extent>>> {
        if loan.is_of_parent(id) {
            return Box::pin(crate::restore::parent::borrow(&self.store, id, offsets));
        }

        let lender = self.other(loan.point);
        let former = TopicIdPartition { topic: loan.topic, ..id };

        Box::pin(async move {
            let (_, has_expired) = lender.pieces(former).await?;
            let head = if has_expired { None } else { lender.head(former).await? };
            let Some(head) = head.filter(|head| head.covers(&offsets)) else {
                let url = self.store.url(&names::partition(id)).await;
                return Err(BucketError::NotCovered { url, offset: offsets.start });
            };

            let mut extents = presence::unfolded(&self.store, former, &head, offsets).await?;
            for extent in &mut extents {
                if extent.is_page() {
                    return Err(BucketError::Missing(self.store.url(&extent.object.key(former)).await));
                }
                extent.object = extent.object.lent_by(loan.topic);
            }
            Ok(extents)
        })
    }
}

//! Joins the records of several objects, for a merge within the partition or for a restore.

use super::Step;
use crate::{budget::Purpose, download::WholeSection, error::Result, store::Store, until_error};
use klamm_archive::{BadObject, Content, Extent, Footer, Head, Selection};
use klamm_types::{Bytes, Offset, TopicIdPartition};
use std::ops::Range;

/// The records of consecutive extents.
pub(super) struct Joined {
    pub content: Content,
    /// The producer snapshot of the last extent.
    producers: Bytes,
    extents: usize,
}

impl Step<'_> {
    pub(super) async fn merge(&mut self, mut head: Head, indexes: Range<usize>) -> Result<()> {
        let extents = &head.extents[indexes.clone()];
        let account = self.broker.bucket().budget.account(Purpose::Upload, false);
        let _room = account.room(extents.iter().map(WholeSection::memory_bytes).sum()).await;
        let joined =
            join_last(self.store, self.log.id, extents, head.start..head.end, extents.len().min(2)).await?;

        // Retention counts from the last upload if there are no timestamps, and a rewrite is due after the first.
        let indexes = indexes.end - joined.extents..indexes.end;
        let last = head.extents[indexes.end - 1];
        let merged =
            self.put_content(joined.content, joined.producers).await.inspect_err(|_| self.plan_sweep())?;
        let uploaded =
            if merged.max_timestamp.0 < 0 { last.uploaded } else { head.extents[indexes.start].uploaded };
        head.extents.splice(indexes, [Extent { end: last.end, uploaded, ..merged }]);
        self.change(head, Vec::new()).await
    }
}

/// Reads `offsets` of the last extents: as many as the store gives before an error, but at least `count_min`.
pub(super) async fn join_last(
    store: &Store,
    id: TopicIdPartition,
    extents: &[Extent],
    offsets: Range<Offset>,
    count_min: usize,
) -> Result<Joined> {
    let (sections, result) =
        until_error(extents.iter().rev().map(|extent| read_section(store, id, *extent))).await;
    if sections.len() < count_min {
        result?;
    }

    let extents = &extents[extents.len() - sections.len()..];
    let mut content = Content::new(extents[0].start.max(offsets.start));
    for (extent, (footer, blocks)) in extents.iter().zip(sections.iter().rev()) {
        let limit = extent.end.min(offsets.end);
        let added = blocks.iter().try_for_each(|block| add_block(&mut content, block, footer, limit));
        store.checked(&extent.object.key(id), added).await?;
    }
    Ok(Joined { content, producers: sections[0].0.producers.clone(), extents: extents.len() })
}

async fn read_section(store: &Store, id: TopicIdPartition, extent: Extent) -> Result<(Footer, Vec<Bytes>)> {
    let section = WholeSection::load(store, id, extent).await?;
    let blocks = section.footer.blocks.iter().map(|block| section.block(block)).collect();

    Ok((section.footer, store.checked(&extent.object.key(id), blocks).await?))
}

fn add_block(
    content: &mut Content,
    block: &Bytes,
    footer: &Footer,
    limit: Offset,
) -> std::result::Result<(), BadObject> {
    loop {
        let selection = Selection::of(block, footer, content.end..limit, usize::MAX);
        if selection.records.is_empty() {
            return Ok(());
        }
        if !content.add(&selection.records, &selection.aborted, limit) {
            return Err(BadObject::Malformed);
        }
    }
}

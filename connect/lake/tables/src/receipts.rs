//! Lets the rewrite of a whole table continue after a crash, an outage or a conflict.
//!
//! Each converted file gets a receipt, which describes its copies. The receipt's name is a hash of all that decides
//! their content, and of the version on which the commit began. So only a writer that would write the same rows finds
//! it. No [sweep](crate::sweep) takes the copies from that writer: a sweep that has listed them follows a later commit,
//! which fences it. Such a sweep also deletes the receipts.

use crate::{
    error::Result,
    evolution::Counts,
    formats::{File, NewFile, Positions, iceberg::copy_description},
    keys::digest,
    output::{Group, Work},
    rows::Memo,
    table::Table,
    texts,
};
use bytes::Bytes;
use iceberg::spec::{
    FormatVersion, SchemaRef, Struct, StructType, deserialize_data_file_from_json,
    serialize_data_file_to_json,
};
use serde::{Deserialize, Serialize};

/// What all files of one rewrite have in common.
pub struct Receipts(String);

#[derive(Serialize, Deserialize)]
struct Entry {
    key: String,
    replaces: Option<String>,
    /// Iceberg's description, without the partition, which is that of the source.
    described: String,
    /// The first entry has those of the whole source.
    misfits: Counts,
}

impl Receipts {
    pub fn new(table: &Table, schema: &SchemaRef, memo: &Memo) -> Result<Self> {
        let base = (table.format.store().location(), table.state().version, table.state().progress.commit);
        let rules = format!("{:?} {:?}", table.evolution.rules.types, table.evolution.rules.renames);

        Ok(Self(serde_json::to_string(&(base, schema.as_struct(), &memo.row, rules))?))
    }

    /// Like [`Table::write`] for one file, unless an earlier attempt has done that.
    pub async fn convert(&self, table: &Table, work: &Work<'_>, group: Group) -> Result<Vec<NewFile>> {
        let source = &group.sources[0];
        let key = self.key(table, source, work.deleted);
        if let Some((copies, misfits)) = find(table, &key, source, work.schema).await? {
            table.evolution.count_again(&misfits);
            return Ok(copies);
        }

        let (copies, mut misfits) = table.write(work, group).await?;
        let entries = copies.iter().map(|copy| encode(copy, std::mem::take(&mut misfits)));
        let entries: Vec<String> = entries.collect::<Result<_>>()?;
        texts::write(table.format.store(), &key, &entries).await?;
        Ok(copies)
    }

    fn key(&self, table: &Table, source: &File, deleted: &Positions) -> String {
        let gone = [deleted.get(&source.name), table.state().deleted.get(&source.name)];
        let gone: Vec<u8> = gone.into_iter().flatten().flatten().flat_map(u64::to_be_bytes).collect();
        let [high, low] = digest(&[self.0.as_bytes(), source.name.as_bytes(), &gone]);

        let format = &table.format;
        format!("{}{}receipt-{high:016x}{low:016x}.parquet", format.folder(), format.mark())
    }
}

/// A damaged receipt counts as none.
async fn find(
    table: &Table,
    key: &str,
    source: &File,
    schema: &SchemaRef,
) -> Result<Option<(Vec<NewFile>, Counts)>> {
    let store = table.format.store();
    let Some(bytes) = store.find(key, None).await? else { return Ok(None) };
    let Ok((copies, misfits)) = decode(bytes, source, schema) else { return Ok(None) };

    // Another engine may have removed them as orphans.
    for copy in &copies {
        if store.find(&copy.file.key, Some(0..1)).await?.is_none() {
            return Ok(None);
        }
    }
    Ok(Some((copies, misfits)))
}

fn encode(copy: &NewFile, misfits: Counts) -> Result<String> {
    let described = copy_description(&copy.described, 0).partition(Struct::empty()).build()?;
    let described = serialize_data_file_to_json(described, &StructType::new(Vec::new()), FormatVersion::V2)?;

    Ok(serde_json::to_string(&Entry {
        key: copy.file.key.clone(),
        replaces: copy.replaces.clone(),
        described,
        misfits,
    })?)
}

fn decode(bytes: Bytes, source: &File, schema: &SchemaRef) -> Result<(Vec<NewFile>, Counts)> {
    let partition = &source.partition;
    let mut copies = Vec::new();
    let mut counts = Counts::new();

    for text in texts::parse(bytes)? {
        let Entry { key, replaces, described, misfits } = serde_json::from_str(&text)?;
        counts.extend(misfits);

        let described = deserialize_data_file_from_json(&described, 0, &StructType::new(Vec::new()), schema)?;
        let described =
            copy_description(&described, partition.spec_id).partition(partition.values.clone()).build()?;
        copies.push(NewFile { replaces, ..NewFile::new(key, partition, described) });
    }
    Ok((copies, counts))
}

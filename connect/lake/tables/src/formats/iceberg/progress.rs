//! Where an Iceberg table has its progress.
//!
//! A rollback needs the progress of each snapshot. But each commit writes all summaries again, so a summary has only
//! the id of its commit, and the progress is in the header of the snapshot's manifest list. The latest one is also a
//! property of the table, because another program may expire all our snapshots.
//!
//! A snapshot of another engine has the progress of our snapshot before it, which can expire first. So the next commit
//! records that progress in a second property.

use super::{Loaded, ancestors};
use crate::{
    error::{Failure, Result},
    store::Store,
};
use iceberg::spec::{Snapshot, TableMetadata};
use klamm_connect_commits::Progress;
use klamm_registry_formats::{read_zigzag, write_zigzag};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};

/// The name in all three places. Earlier versions expect the whole progress in the summary. With another name they
/// would continue at an older snapshot, and double its rows; so they stop.
pub const NAME: &str = "klamm.progress";
/// The property with a list of [`ForeignRun`]s, newest first.
const FOREIGN: &str = "klamm.foreign-snapshots";
/// Each commit writes them again. Those with a tag or branch stay beyond this number.
const FOREIGN_RUNS: usize = 16;
/// The property with the sequence number of a worker's last snapshot.
const SEQUENCE: &str = "klamm.sequence-number";
/// An Avro file begins with this. The number of entries in its header follows, and then their names and values.
const MAGIC: &[u8] = b"Obj\x01";

/// Snapshots of other engines between two of ours.
#[derive(Serialize, Deserialize)]
struct ForeignRun {
    snapshots: Vec<i64>,
    progress: BTreeMap<String, i64>,
}

pub fn is_foreign(snapshot: &Snapshot) -> bool {
    !snapshot.summary().additional_properties.contains_key(NAME)
}

fn foreign_runs(metadata: &TableMetadata) -> Result<Vec<ForeignRun>> {
    Ok(serde_json::from_str(metadata.properties().get(FOREIGN).map_or("[]", String::as_str))?)
}

/// Returns the properties for the commit that takes the table from the progress `before` to `next`.
pub fn properties(base: &Loaded, before: &Progress, next: String) -> Result<HashMap<String, String>> {
    let metadata = &base.metadata;
    let foreign = ancestors(metadata, metadata.current_snapshot_id()).take_while(|one| is_foreign(one));
    let newest =
        ForeignRun { snapshots: foreign.map(Snapshot::snapshot_id).collect(), progress: before.encode() };

    let is_named = |id: &i64| base.references.iter().any(|reference| reference["snapshot-id"] == *id);
    let mut runs = Vec::new();
    for mut run in [newest].into_iter().chain(foreign_runs(metadata)?) {
        run.snapshots.retain(|id| metadata.snapshot_by_id(*id).is_some());
        if run.snapshots.iter().any(|id| runs.len() < FOREIGN_RUNS || is_named(id)) {
            runs.push(run);
        }
    }

    Ok(HashMap::from([
        (NAME.to_owned(), next),
        (FOREIGN.to_owned(), serde_json::to_string(&runs)?),
        (SEQUENCE.to_owned(), metadata.next_sequence_number().to_string()),
    ]))
}

/// The sequence number of a worker's last snapshot, also if that was rolled back.
pub fn own_sequence(metadata: &TableMetadata) -> Option<i64> {
    metadata.properties().get(SEQUENCE)?.parse().ok()
}

/// Returns the progress of a table whose current snapshot has no ancestor of ours.
fn read_foreign(store: &Store, metadata: &TableMetadata) -> Result<Progress> {
    let runs = foreign_runs(metadata)?;
    let own_sequence = own_sequence(metadata);

    let mut is_rolled_back = false;
    for snapshot in ancestors(metadata, metadata.current_snapshot_id()) {
        if let Some(run) = runs.iter().find(|run| run.snapshots.contains(&snapshot.snapshot_id())) {
            return Ok(Progress::decode(&run.progress));
        }
        // The history reaches back beyond our last snapshot, and does not contain it.
        is_rolled_back |= Some(snapshot.sequence_number()) < own_sequence;
    }

    if is_rolled_back {
        return Err(Failure::Fatal(format!(
            "{} was rolled back to a snapshot whose Kafka offsets are unknown: undo the rollback, or unset the \
             table property {SEQUENCE} to continue without the later records",
            store.location()
        )));
    }
    latest(metadata)
}

fn parse(text: &[u8]) -> Result<Progress> {
    Ok(Progress::decode(&serde_json::from_slice(text)?))
}

/// The progress of a worker's last commit, also if that was rolled back.
pub fn latest(metadata: &TableMetadata) -> Result<Progress> {
    // `CREATE TABLE LIKE` copies the properties into a table that never had a row.
    let property = metadata.properties().get(NAME).filter(|_| metadata.last_sequence_number() > 0);
    parse(property.map_or(b"{}", |text| text.as_bytes()))
}

/// The snapshots decide, so that a table that was rolled back gets its records again.
pub async fn read(store: &Store, metadata: &TableMetadata) -> Result<Progress> {
    let latest = latest(metadata)?;

    let mut snapshots = ancestors(metadata, metadata.current_snapshot_id());
    let own =
        snapshots.find_map(|snapshot| Some((snapshot, snapshot.summary().additional_properties.get(NAME)?)));
    let Some((snapshot, summary)) = own else { return read_foreign(store, metadata) };

    match summary.parse::<i64>() {
        Ok(commit) if commit == latest.commit => Ok(latest),
        Ok(_) => {
            let url = snapshot.manifest_list();
            let list = store.get(&store.key(url)?).await?;
            let absent =
                || Failure::Fatal(format!("{url} lacks the offsets of its snapshot: undo the rollback"));
            parse(find_in_list(&list).ok_or_else(absent)?)
        }
        Err(_) => parse(summary.as_bytes()),
    }
}

/// Makes the progress the first entry of the header. The crate iceberg takes no further entries.
pub fn add_to_list(list: &[u8], progress: &str) -> Result<Vec<u8>> {
    let mut rest = list.strip_prefix(MAGIC).unwrap_or_default();
    let unknown = || Failure::Unexpected("a new manifest list has an unknown header".to_owned());
    let entries = take_count(&mut rest).ok_or_else(unknown)?;

    let mut bytes = MAGIC.to_vec();
    write_zigzag(&mut bytes, entries as i64 + 1);
    for text in [NAME, progress] {
        write_zigzag(&mut bytes, text.len() as i64);
        bytes.extend_from_slice(text.as_bytes());
    }
    bytes.extend_from_slice(rest);
    Ok(bytes)
}

fn find_in_list(list: &[u8]) -> Option<&[u8]> {
    let mut rest = list.strip_prefix(MAGIC)?;
    take_count(&mut rest)?;

    let length = take_count(&mut rest)?;
    rest = rest.strip_prefix(NAME.as_bytes()).filter(|_| length == NAME.len())?;
    let length = take_count(&mut rest)?;
    rest.get(..length)
}

fn take_count(bytes: &mut &[u8]) -> Option<usize> {
    read_zigzag(bytes).ok()?.try_into().ok()
}

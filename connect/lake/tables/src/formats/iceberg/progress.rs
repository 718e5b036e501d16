//! Where an Iceberg table has its progress.
//!
//! A rollback needs the progress of each snapshot. But each commit writes all summaries again, so a summary has only
//! the id of its commit, and the progress is in the header of the snapshot's manifest list. The latest one is also a
//! property of the table, because another program may expire all our snapshots.

use super::ancestors;
use crate::{
    error::{Failure, Result},
    store::Store,
};
use iceberg::spec::TableMetadata;
use klamm_connect_commits::Progress;
use klamm_registry_formats::{read_zigzag, write_zigzag};

/// The name in all three places. Earlier versions expect the whole progress in the summary. With another name they
/// would continue at an older snapshot, and double its rows; so they stop.
pub const NAME: &str = "klamm.progress";
/// An Avro file begins with this. The number of entries in its header follows, and then their names and values.
const MAGIC: &[u8] = b"Obj\x01";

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
    let Some((snapshot, summary)) = own else { return Ok(latest) };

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

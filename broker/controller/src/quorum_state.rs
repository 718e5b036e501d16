//! The `quorum-state` file with the epoch and the vote of this node. It is written and synced before they are sent to other nodes.

use klamm_log::{find_spare_copy, format_spare_copy};
use klamm_quorum::{BadElectionState, ElectionState};
use klamm_storage::{Sync, read_file, replace_file};
use klamm_world::Disk;
use std::{io, path::Path};

const QUORUM_STATE: &str = "quorum-state";
const LAST_FIELD: &str = "\"data_version\":1,";

/// Reads the state. `None` before the first election.
pub(super) fn read_election_state(disk: &dyn Disk, directory: &Path) -> io::Result<Option<ElectionState>> {
    let Some(bytes) = read_file(disk, &directory.join(QUORUM_STATE))? else { return Ok(None) };
    let state = parse(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    Ok(Some(state))
}

/// Returns true if Klamm has written the file last. Apache Kafka writes it anew at each start.
pub(super) fn is_written_by_klamm(disk: &dyn Disk, directory: &Path) -> bool {
    let bytes = read_file(disk, &directory.join(QUORUM_STATE)).ok().flatten().unwrap_or_default();
    find_spare_copy(&String::from_utf8_lossy(&bytes)).is_some()
}

/// Writes and syncs the state. Blocks.
pub(super) fn write_election_state(
    disk: &dyn Disk,
    directory: &Path,
    state: ElectionState,
) -> io::Result<()> {
    replace_file(disk, &directory.join(QUORUM_STATE), format(state).as_bytes(), Sync::Now)
}

fn format(state: ElectionState) -> String {
    let json = state.to_json();
    format!("{},\"spareCopy\":\"{}\"}}", json.trim_end_matches('}'), format_spare_copy(&json))
}

fn parse(bytes: &[u8]) -> Result<ElectionState, BadElectionState> {
    let text = String::from_utf8_lossy(bytes);
    // damage in the copy may make the whole file invalid JSON
    let fields = || text.rsplit_once(LAST_FIELD).map(|(start, _)| format!("{start}\"data_version\":1}}"));
    let copy = find_spare_copy(&text);
    ElectionState::from_json(copy.as_deref().unwrap_or(&text))
        .or_else(|error| ElectionState::from_json(&fields().unwrap_or_default()).map_err(|_| error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_quorum::ReplicaKey;
    use klamm_types::{BrokerId, DirectoryId, LeaderEpoch, Uuid};

    #[test]
    fn no_flipped_bit_changes_the_epoch_or_the_vote() {
        let voted = Some(ReplicaKey { id: BrokerId(2), directory: DirectoryId(Uuid([7; 16])) });
        let state = ElectionState { epoch: LeaderEpoch(35), leader: None, voted, is_refilling: true };
        let text = format(state);
        assert_eq!(ElectionState::from_json(&text), Ok(state), "earlier versions read it");
        assert_eq!(parse(state.to_json().as_bytes()), Ok(state), "their files have no copy");
        for bit in 0..text.len() * 8 {
            let mut bytes = text.clone().into_bytes();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(parse(&bytes), Ok(state), "bit {bit}");
        }
    }
}

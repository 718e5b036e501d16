//! The `quorum-state` file with the epoch and the vote of this node. It is written and synced before they are sent to other nodes.

use klamm_quorum::{BadElectionState, ElectionState};
use klamm_storage::{Sync, read_file, replace_file};
use klamm_world::Disk;
use std::{io, path::Path};

const QUORUM_STATE: &str = "quorum-state";

/// Reads the state. `None` before the first election.
pub(super) fn read_election_state(disk: &dyn Disk, directory: &Path) -> io::Result<Option<ElectionState>> {
    let Some(bytes) = read_file(disk, &directory.join(QUORUM_STATE))? else { return Ok(None) };
    let invalid = |error: BadElectionState| io::Error::new(io::ErrorKind::InvalidData, error);
    ElectionState::from_json(&String::from_utf8_lossy(&bytes)).map(Some).map_err(invalid)
}

/// Writes and syncs the state. Blocks.
pub(super) fn write_election_state(
    disk: &dyn Disk,
    directory: &Path,
    state: ElectionState,
) -> io::Result<()> {
    replace_file(disk, &directory.join(QUORUM_STATE), state.to_json().as_bytes(), Sync::Now)
}

//! `klamm-broker format`: prepares empty log directories for a node.

use super::{ControllerError, InitialVoters, admin::random_id, checkpoint, metadata_log};
use klamm_log::{MetaProperties, format_partition_metadata};
use klamm_metadata::{
    Features, Image, Record, Release,
    decide::{CredentialChange, alter_scram_credentials, bootstrap_records, initial_periodic_flush},
};
use klamm_quorum::{Endpoint, ReplicaKey, SnapshotId, Voter, Voters};
use klamm_security::scram::NewUser;
use klamm_settings::{Settings, elements, keys, parse_listeners};
use klamm_storage::{LogDir, OpenError, Sync, recorded_directory_id, replace_file};
use klamm_types::{DirectoryId, LeaderEpoch, Str, TopicId, Uuid};
use klamm_world::{Disk, World};
use std::path::{Path, PathBuf};

/// The file with the first metadata records of a new cluster. Kafka up to 4.3 uses the same name.
const BOOTSTRAP: &str = "bootstrap.checkpoint";
/// The id of the topic `__cluster_metadata` in Kafka.
pub(super) const METADATA_TOPIC_ID: TopicId = TopicId(Uuid([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]));

/// Formats the log directories of a node. `initial` are the first voters in its metadata log. Directories that are already formatted for
/// this node and cluster stay as they are. Returns the formatted directories. Blocks.
///
/// # Errors
/// [`ControllerError`] if a directory belongs to another node or cluster, contains logs but no `meta.properties`, or cannot be written,
/// or if this node is not among the voters.
pub fn format(
    world: &World,
    settings: &Settings,
    cluster_id: &str,
    initial: &InitialVoters,
) -> Result<Vec<PathBuf>, ControllerError> {
    format_with_users(world, settings, cluster_id, initial, &[])
}

/// Like [`format()`], for a new cluster with users that can log in from the start.
///
/// # Errors
/// See [`format()`].
pub fn format_with_users(
    world: &World,
    settings: &Settings,
    cluster_id: &str,
    initial: &InitialVoters,
    users: &[NewUser],
) -> Result<Vec<PathBuf>, ControllerError> {
    if cluster_id.is_empty() {
        return Err(ControllerError::NoClusterId);
    }
    if !settings.is_controller() && *initial != InitialVoters::None {
        return Err(ControllerError::NoVoter);
    }
    let chosen = initial.directory_of(settings.node_id())?;
    let mut formatted = Vec::new();
    for directory in directories(settings) {
        let chosen = chosen.filter(|_| directory == metadata_directory(settings));
        let identity = match LogDir::identity(world.disk.as_ref(), &directory) {
            // containers and the operator format before each start, which must work with a failed disk too
            Err(OpenError::Io { .. }) if was_in_use(world.disk.as_ref(), settings, &directory) => continue,
            identity => identity?,
        };
        if let Some(meta) = &identity {
            // A node that has joined with a new disk is still in the list, with the id of its first disk.
            let is_founder = exists(world.disk.as_ref(), &directory.join(BOOTSTRAP));
            check_identity(&directory, meta, settings, cluster_id, chosen.filter(|_| is_founder))?;
            continue;
        }
        // An earlier call may have stopped in the middle. Its directory has no logs yet: the broker creates the first one.
        LogDir::check_empty(world.disk.as_ref(), &directory)?;
        let meta = MetaProperties {
            cluster_id: cluster_id.to_owned(),
            node_id: settings.node_id(),
            directory_id: chosen.unwrap_or_else(|| DirectoryId(random_id(world))),
        };
        if directory == metadata_directory(settings) {
            format_metadata(world, settings, &directory, &meta, initial, users)?;
        }
        if chosen.is_some() {
            LogDir::mark_unregistered(world.disk.as_ref(), &directory)?;
        }
        // last, because a directory with meta.properties counts as formatted
        LogDir::format(world.disk.as_ref(), &directory, &meta)?;
        formatted.push(directory);
    }
    Ok(formatted)
}

/// Returns true if the last start has used `directory` beside that of the metadata log.
fn was_in_use(disk: &dyn Disk, settings: &Settings, directory: &Path) -> bool {
    let home = metadata_directory(settings);
    directory != home && recorded_directory_id(disk, &home, directory).is_some()
}

/// All log directories, including the one of the metadata log.
#[must_use]
pub fn directories(settings: &Settings) -> Vec<PathBuf> {
    let list = settings.read(keys::LOG_DIRS).unwrap_or_else(|| settings.read(keys::LOG_DIR));
    let mut all: Vec<PathBuf> = elements(&list).map(PathBuf::from).collect();
    let metadata = metadata_directory(settings);
    if !all.contains(&metadata) {
        all.push(metadata);
    }
    all
}

/// The directory of the metadata log.
#[must_use]
pub fn metadata_directory(settings: &Settings) -> PathBuf {
    let own = settings.read(keys::METADATA_LOG_DIR);
    let list = settings.read(keys::LOG_DIRS).unwrap_or_else(|| settings.read(keys::LOG_DIR));
    own.map_or_else(
        || elements(&list).map(PathBuf::from).next().unwrap_or_default(),
        |own| PathBuf::from(own.as_str()),
    )
}

pub(super) fn check_identity(
    directory: &Path,
    meta: &MetaProperties,
    settings: &Settings,
    cluster_id: &str,
    chosen: Option<DirectoryId>,
) -> Result<(), ControllerError> {
    let other = |what: &'static str, has: String, wanted: String| {
        Err(ControllerError::Belongs { directory: directory.to_owned(), what, has, wanted })
    };
    if meta.cluster_id != cluster_id {
        return other("cluster.id", meta.cluster_id.clone(), cluster_id.to_owned());
    }
    if meta.node_id != settings.node_id() {
        return other("node.id", meta.node_id.to_string(), settings.node_id().to_string());
    }
    if let Some(chosen) = chosen.filter(|chosen| *chosen != meta.directory_id) {
        return other("directory.id", meta.directory_id.to_string(), chosen.to_string());
    }
    Ok(())
}

/// Writes the first snapshot of the metadata log, which contains the voters, and the first records of a new cluster.
fn format_metadata(
    world: &World,
    settings: &Settings,
    directory: &Path,
    meta: &MetaProperties,
    initial: &InitialVoters,
    users: &[NewUser],
) -> Result<(), ControllerError> {
    let (disk, now) = (world.disk.as_ref(), world.clock.now().wall);
    let log = directory.join(metadata_log::partition().to_string());
    let io = |error: std::io::Error| ControllerError::Io {
        what: log.display().to_string(),
        error: error.to_string(),
    };
    disk.create_directory(&log).map_err(io)?;
    let topic = format_partition_metadata(METADATA_TOPIC_ID);
    replace_file(disk, &log.join("partition.metadata"), topic.as_bytes(), Sync::Now).map_err(io)?;
    let (epoch, features) = (LeaderEpoch(0), Features::default());
    let voters = match initial {
        InitialVoters::Standalone => Some(Voters::from_iter([voter(settings, meta.directory_id)])),
        InitialVoters::Controllers(voters) => Some(voters.clone()),
        InitialVoters::None => None, // the log of the existing quorum contains the voters
    };
    let first = log.join(SnapshotId::BOOTSTRAP.file_name());
    checkpoint::write(disk, &first, epoch, now, voters.as_ref(), &features, &[])?;

    // A node that joins gets the records from the log. An older Apache Kafka would not start beside newer levels.
    if *initial == InitialVoters::None && users.is_empty() {
        return Ok(());
    }
    let mut first_records = bootstrap_records(settings.release);
    first_records.extend(initial_periodic_flush(settings));
    first_records.extend(users.iter().flat_map(credential_records));
    checkpoint::write(disk, &directory.join(BOOTSTRAP), epoch, now, None, &features, &first_records)
}

/// The first records of a new cluster, from the log directory of the metadata. Kafka 4.4 formats it with them in the
/// bootstrap snapshot (KIP-1170). A node that was formatted to join a cluster has none.
pub(super) fn first_records(
    disk: &dyn Disk,
    directory: &Path,
    release: &Release,
) -> Result<Vec<Record>, ControllerError> {
    let snapshot =
        directory.join(metadata_log::partition().to_string()).join(SnapshotId::BOOTSTRAP.file_name());
    for path in [snapshot, directory.join(BOOTSTRAP)] {
        if !exists(disk, &path) {
            continue;
        }

        let records = checkpoint::read(disk, &path, release)?.records;
        if !records.is_empty() {
            return Ok(records);
        }
    }
    Ok(bootstrap_records(release))
}

/// True also for a file that cannot be opened.
fn exists(disk: &dyn Disk, file: &Path) -> bool {
    !disk.open_to_read(file).is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound)
}

fn credential_records(user: &NewUser) -> Vec<Record> {
    let change = CredentialChange {
        user: Ok((Str::from(user.name.as_str()), user.mechanism)),
        credential: Some(Ok(user.credential.clone())),
    };
    alter_scram_credentials(&Image::default(), &[change]).0
}

fn voter(settings: &Settings, directory: DirectoryId) -> Voter {
    Voter {
        key: ReplicaKey { id: settings.node_id(), directory },
        endpoints: controller_endpoints(settings),
        kraft_versions: (0, 1),
    }
}

/// The advertised addresses of this node's controller listeners (`controller.listener.names`). A single controller may have none. The
/// first listener is used then, and nobody connects to it.
pub(super) fn controller_endpoints(settings: &Settings) -> Vec<Endpoint> {
    let names = settings.read(keys::CONTROLLER_LISTENER_NAMES);
    let listeners = settings.read(keys::LISTENERS);
    let advertised = settings.read(keys::ADVERTISED_LISTENERS).unwrap_or_default();
    let (listeners, advertised) =
        (parse_listeners(&listeners).unwrap_or_default(), parse_listeners(&advertised).unwrap_or_default());
    let mut chosen: Vec<_> =
        listeners.iter().filter(|one| elements(&names).any(|name| name == one.name)).collect();
    if chosen.is_empty() {
        chosen.extend(listeners.first());
    }
    let endpoint = |one: &&klamm_settings::ListenerAddress<'_>| {
        let known = advertised.iter().find(|other| other.name == one.name).unwrap_or(one);
        let host = if known.host.is_empty() { "localhost" } else { known.host };
        Endpoint { listener: Str::from(one.name), host: Str::from(host), port: known.port }
    };
    chosen.iter().map(endpoint).collect()
}

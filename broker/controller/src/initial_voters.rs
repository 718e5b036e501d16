//! The initial voters of the metadata quorum (KIP-853), by Kafka's options `--standalone`, `--initial-controllers` and
//! `--no-initial-controllers`.

use super::ControllerError;
use klamm_quorum::{Endpoint, ReplicaKey, Voter, Voters};
use klamm_settings::{Settings, elements, keys};
use klamm_types::{BrokerId, DirectoryId, Str, Uuid};
use thiserror::Error;

/// Kafka reserves the directory ids below this one (KIP-858).
const RESERVED_IDS: u128 = 100;

/// The voters in a newly formatted metadata log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InitialVoters {
    /// Only this node.
    Standalone,
    /// These nodes. All of them must be formatted with the same list, which also contains the ids of their metadata directories.
    Controllers(Voters),
    /// None. The node joins an existing quorum.
    None,
}

/// The error in a list of initial controllers.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error(
    "initial controllers: {entry} {reason}; the format is id@host:port:directoryId, such as 1@localhost:9090:JEXY6aqzQY-32P5TStzaFg"
)]
pub struct BadVoters {
    /// The invalid element.
    pub entry: String,
    pub reason: &'static str,
}

impl InitialVoters {
    /// The voters if the command does not name any: those in `controller.quorum.voters`, else this node. None if it is
    /// only a broker.
    ///
    /// # Errors
    /// [`BadVoters`] for the first invalid element of that setting.
    pub fn default_for(settings: &Settings) -> Result<Self, BadVoters> {
        if !settings.is_controller() {
            return Ok(Self::None);
        }
        let voters = settings.read(keys::CONTROLLER_QUORUM_VOTERS);
        let id = |voter: &str| voter.split_once('@').and_then(|(id, _)| id.parse::<i32>().ok());
        if elements(&voters).all(|voter| id(voter) == Some(settings.node_id().0)) {
            return Ok(Self::Standalone);
        }
        let with_directory = |voter: &str| format!("{voter}:{}", static_directory(id(voter).unwrap_or(-1)));
        Self::parse(settings, &elements(&voters).map(with_directory).collect::<Vec<_>>().join(","))
    }

    /// Parses Kafka's list `id@host:port:directoryId,…`. The addresses are those of the first controller listener.
    ///
    /// # Errors
    /// [`BadVoters`] for the first invalid element.
    pub fn parse(settings: &Settings, list: &str) -> Result<Self, BadVoters> {
        let names = settings.read(keys::CONTROLLER_LISTENER_NAMES);
        let listener = elements(&names).next().unwrap_or_default();
        let mut voters = Voters::default();
        for entry in elements(list) {
            let bad = |reason| BadVoters { entry: entry.to_owned(), reason };
            let voter = voter(listener, entry).map_err(bad)?;
            let twice = |one: &Voter| one.key.id == voter.key.id || one.key.directory == voter.key.directory;
            if voters.iter().any(twice) {
                return Err(bad("has an id that is already in the list"));
            }
            voters = voters.with(voter);
        }
        if voters.is_empty() {
            return Err(BadVoters { entry: "the list".to_owned(), reason: "is empty" });
        }
        Ok(Self::Controllers(voters))
    }

    /// The required id of a node's metadata directory. `None` if any id is possible.
    pub(super) fn directory_of(&self, node: BrokerId) -> Result<Option<DirectoryId>, ControllerError> {
        let Self::Controllers(voters) = self else { return Ok(None) };
        let voter = voters.get(node).ok_or(ControllerError::NotInitial(node))?;
        Ok(Some(voter.key.directory))
    }
}

/// The voters of `controller.quorum.voters` as a static quorum has them: without directory ids.
pub(super) fn static_voters(settings: &Settings) -> Voters {
    let names = settings.read(keys::CONTROLLER_LISTENER_NAMES);
    let listener = elements(&names).next().unwrap_or_default();
    let list = settings.read(keys::CONTROLLER_QUORUM_VOTERS);
    let voters = elements(&list).filter_map(|entry| {
        let (id, address) = entry.split_once('@')?;
        let (host, port) = address.rsplit_once(':')?;
        let host = host.trim_start_matches('[').trim_end_matches(']');
        Some(Voter {
            key: ReplicaKey { id: BrokerId(id.parse().ok()?), directory: DirectoryId::default() },
            endpoints: vec![Endpoint {
                listener: listener.into(),
                host: host.into(),
                port: port.parse().ok()?,
            }],
            kraft_versions: (0, 1),
        })
    });
    voters.collect()
}

/// Static voters are formatted without knowing each other's directory ids, so these follow from the node ids.
fn static_directory(node: i32) -> Uuid {
    let mut id = *b"static-voter....";
    id[12..].copy_from_slice(&node.to_be_bytes());
    Uuid(id)
}

fn voter(listener: &str, entry: &str) -> Result<Voter, &'static str> {
    let (id, address) = entry.split_once('@').ok_or("has no @")?;
    let (address, directory) = address.rsplit_once(':').ok_or("has no directory id")?;
    let (host, port) = address.rsplit_once(':').ok_or("has no port")?;
    let id = id.parse().ok().filter(|id| *id >= 0).ok_or("does not start with a node id")?;
    let directory = directory.parse::<Uuid>().map_err(|_| "does not end with a directory id")?;
    if u128::from_be_bytes(directory.0) < RESERVED_IDS {
        return Err("has a reserved directory id");
    }
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    if host.is_empty() {
        return Err("has no host");
    }
    let port = port.parse().ok().filter(|port| *port > 0).ok_or("has no port")?;
    Ok(Voter {
        key: ReplicaKey { id: BrokerId(id), directory: DirectoryId(directory) },
        endpoints: vec![Endpoint { listener: Str::from(listener), host: Str::from(host), port }],
        kraft_versions: (0, 1),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: &str = "JEXY6aqzQY-32P5TStzaFg";
    const B: &str = "MvDxzVmcRsaTz33bUuRU6A";

    fn check(list: &str, expected: &str) {
        let settings = Settings::new([("node.id", "1"), ("log.dirs", "/x")]).expect("they are valid");
        let result = match InitialVoters::parse(&settings, list) {
            Ok(InitialVoters::Controllers(voters)) => {
                let texts = voters.iter().map(|one| {
                    let endpoint = &one.endpoints[0];
                    let (listener, host, port) = (&endpoint.listener, &endpoint.host, endpoint.port);
                    format!("{} {listener} {host}:{port} {}", one.key.id, one.key.directory)
                });
                texts.collect::<Vec<_>>().join(", ")
            }
            Ok(other) => format!("{other:?}"),
            Err(error) => format!("{} {}", error.entry, error.reason),
        };
        assert_eq!(result, expected);
    }

    #[test]
    fn lists_in_kafkas_format_are_parsed() {
        check(
            &format!("2@[::1]:9093:{B},1@a.b:9090:{A}"),
            &format!("1 CONTROLLER a.b:9090 {A}, 2 CONTROLLER ::1:9093 {B}"),
        );
    }

    #[test]
    fn static_voters_are_the_default() {
        let check = |settings: &[(&str, &str)], expected: &str| {
            let settings =
                Settings::new([("node.id", "2")].iter().chain(settings).copied()).expect("they are valid");
            let result = InitialVoters::default_for(&settings)
                .map_or_else(|error| error.to_string(), |one| format!("{one:?}"));
            assert_eq!(result, expected);
        };
        check(&[], "Standalone");
        check(&[("process.roles", "broker"), ("controller.quorum.voters", "1@a:1,2@b:1")], "None");
        check(&[("controller.quorum.voters", "2@b:1")], "Standalone");
        let settings =
            Settings::new([("node.id", "2"), ("controller.quorum.voters", "1@a:1, 2@b:1")]).unwrap();
        let listed =
            InitialVoters::parse(&settings, "1@a:1:c3RhdGljLXZvdGVyAAAAAQ,2@b:1:c3RhdGljLXZvdGVyAAAAAg");
        assert_eq!(InitialVoters::default_for(&settings).unwrap(), listed.unwrap());
    }

    #[test]
    fn errors_name_the_invalid_element() {
        check("", "the list is empty");
        check("1", "1 has no @");
        check("1@a:9", "1@a:9 has no port");
        check("x@a:9:b", "x@a:9:b does not start with a node id");
        check("1@a:9:b", "1@a:9:b does not end with a directory id");
        check("1@a:9:AAAAAAAAAAAAAAAAAAAAAQ", "1@a:9:AAAAAAAAAAAAAAAAAAAAAQ has a reserved directory id");
        check(&format!("1@a:0:{A}"), &format!("1@a:0:{A} has no port"));
        check(&format!("1@:9:{A}"), &format!("1@:9:{A} has no host"));
        check(&format!("1@a:9:{A},2@a:9:{A}"), &format!("2@a:9:{A} has an id that is already in the list"));
    }
}

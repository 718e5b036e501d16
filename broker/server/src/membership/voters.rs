//! The active controller gives nodes their votes: those with a new disk, and those with
//! `controller.quorum.auto.join.enable`. [`voter_steps`] decides, and this task takes one step at a time.

use crate::state::Broker;
use klamm_broker_controller::{Decision, wire};
use klamm_client::ClientError;
use klamm_metadata::{
    Endpoint, KRAFT_VERSION,
    decide::{LIVE_MILLIS, Member, Members, Refused, VoterStep, set_vote_reserved, voter_steps},
};
use klamm_protocol::{AddRaftVoterRequest, ApiVersionsRequest, ErrorCode, add_raft_voter_request::Listener};
use klamm_quorum::{Progress, ReplicaKey, Request, Role};
use klamm_settings::{elements, keys};
use klamm_types::{BrokerId, DirectoryId, Str};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

const INTERVAL: Duration = Duration::from_millis(500);

/// The longest wait for a node to answer, on a fast cluster.
const PROBE_MAX: Duration = Duration::from_secs(5);

pub async fn run(broker: Arc<Broker>) {
    loop {
        let seen = broker.controller.leadership();
        tokio::select! {
            biased;
            _ = broker.controller.leadership_changed(&seen) => {}
            () = take_steps(&broker), if seen.active => {}
        }
    }
}

async fn take_steps(broker: &Broker) {
    // Until then, a voter that has not fetched from this leader is not known to be silent.
    broker.node.world.sleep(Duration::from_millis(LIVE_MILLIS)).await;

    let mut logged = BTreeMap::new();
    loop {
        if !take_next_step(broker, &mut logged).await {
            broker.node.world.sleep(INTERVAL).await;
        }
    }
}

/// Returns true after a step. `logged` has the last refusal of each node.
async fn take_next_step(broker: &Broker, logged: &mut BTreeMap<BrokerId, String>) -> bool {
    let steps = members(broker).map(|members| voter_steps(&broker.metadata.image(), &members));

    // A node that cannot be reached must not hold up the others.
    for (id, step) in steps.unwrap_or_default() {
        let Err(refused) = take_step(broker, id, step).await else {
            logged.remove(&id);
            return true;
        };
        if logged.insert(id, refused.message.clone()).as_ref() != Some(&refused.message) {
            tracing::warn!(node = id.0, %refused, "a node cannot become a voter yet");
        }
    }
    false
}

/// `None` unless this node leads a quorum whose voters can change.
fn members(broker: &Broker) -> Option<Members<DirectoryId>> {
    let quorum = broker.controller.quorum();
    let Role::Leader(leader) = quorum.role() else { return None };

    let now = broker.node.now();
    let member = |(key, progress): (&ReplicaKey, &Progress)| {
        let caught_up = if *key == quorum.me() { Some(now) } else { progress.last_caught_up };
        let behind_millis = caught_up.map_or(u64::MAX, |at| now.since(at).as_millis() as u64);
        Member { broker: key.id, directory: key.directory, behind_millis }
    };

    (!quorum.is_static()).then(|| Members {
        voters: leader.voters.iter().map(member).collect(),
        observers: leader.observers.iter().map(member).collect(),
    })
}

async fn take_step(broker: &Broker, id: BrokerId, step: VoterStep<DirectoryId>) -> Result<(), Refused> {
    match step {
        VoterStep::Reserve => reserve(broker, id, true).await,
        VoterStep::Release => reserve(broker, id, false).await,
        VoterStep::Remove(directory) => {
            // The old voter stays while the new one could not follow, so that the health checks show it.
            addition(broker, id, directory).await?;
            change(broker, Request::RemoveVoter { key: ReplicaKey { id, directory } }).await?;
            tracing::info!(node = id.0, %directory, "the former disk of a node is no longer a voter");
            Ok(())
        }
        VoterStep::Add(directory) => {
            change(broker, addition(broker, id, directory).await?).await?;
            tracing::info!(node = id.0, %directory, "a node has become a voter");
            Ok(())
        }
    }
}

async fn reserve(broker: &Broker, id: BrokerId, is_reserved: bool) -> Result<(), Refused> {
    let decided = broker.controller.decide(move |image| Decision {
        records: vec![set_vote_reserved(image, id, is_reserved)],
        answer: (),
    });

    Ok(decided.await?)
}

/// The request that adds a node with the addresses of its registration. Fails if it does not answer there.
async fn addition(broker: &Broker, id: BrokerId, directory: DirectoryId) -> Result<Request, Refused> {
    let listener =
        |one: &Endpoint| Listener { name: one.listener.clone(), host: one.host.clone(), port: one.port };
    let image = broker.metadata.image();
    let endpoints = image.controllers().filter(|one| one.id == id).flat_map(|one| &one.endpoints);
    let request = AddRaftVoterRequest {
        voter_id: id.0,
        voter_directory_id: directory.0,
        listeners: endpoints.map(listener).collect(),
        ack_when_committed: true,
        ..Default::default()
    };

    let deadline = broker.node.now().plus(broker.controller.stretch(PROBE_MAX));
    let answer = broker.node.world.deadline(deadline, kraft_versions(broker, &request)).await;
    let silent = |_| Refused::new(ErrorCode::RequestTimedOut, "its controller listener does not answer");

    Ok(wire::parse_add_voter(&request, answer.map_err(silent)??))
}

/// Returns when the change is committed.
async fn change(broker: &Broker, request: Request) -> Result<(), Refused> {
    let answer = broker.controller.ask_quorum(request, 0).await?.answer;

    match answer.error {
        ErrorCode::None => Ok(()),
        code => Err(Refused::new(code, answer.message.unwrap_or_else(|| code.message().to_owned()))),
    }
}

/// Asks a new voter for its levels of `kraft.version`. A node that cannot be reached must not become a voter.
pub(crate) async fn kraft_versions(
    broker: &Broker,
    request: &AddRaftVoterRequest,
) -> Result<(i16, i16), Refused> {
    let names = broker.node.settings.read(keys::CONTROLLER_LISTENER_NAMES);
    let is_controller_listener = |name: &str| elements(&names).any(|one| one == name);
    let listener =
        request.listeners.iter().find(|one| is_controller_listener(&one.name)).ok_or_else(|| {
            let text =
                format!("the new voter has no listener that controller.listener.names contains ({names})");
            Refused::new(ErrorCode::InvalidRequest, text)
        })?;
    let unreachable = |error: ClientError| {
        let text = format!("the supported kraft.version of node {} is unknown: {error}", request.voter_id);
        Refused::new(ErrorCode::RequestTimedOut, text)
    };
    let connected = broker.node.peers.connect(&listener.name, &listener.host, listener.port).await;
    let mut connection = connected.map_err(unreachable)?;
    let api_versions = ApiVersionsRequest {
        client_software_name: Str::from_static("klamm"),
        client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
        ..Default::default()
    };
    let response = connection.call(&api_versions).await.map_err(unreachable)?;
    let feature = response.supported_features.iter().find(|one| one.name == KRAFT_VERSION);
    Ok(feature.map_or((0, 0), |one| (one.min_version, one.max_version)))
}

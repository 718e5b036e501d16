//! The events that a plan waits for. The text of each completes the status message "Waiting for …".
//!
//! Each also has a duration, a sign of progress and a remedy in `expectation.rs`.

use crate::cluster::{Blocker, ValidatedCluster};
use klamm_types::BrokerId;
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::cluster) enum Wait {
    // Listeners
    ServiceAddress { service: String },
    Route { name: String },
    Endorsement,
    NewCertificates,
    CertificatesLoaded(BrokerId),
    UpgradeForCertificates(BrokerId),
    ServingBeforeRenewal(BrokerId),
    Renewal,
    BootstrapService,

    // Formation and recovery of the metadata quorum
    AnyBroker,
    Claim(BrokerId),
    Volume(BrokerId),
    Start(BrokerId),
    Answer { broker: BrokerId, error: String },
    ForeignRecordDeleted { config_map: String },
    Join(Vec<BrokerId>),
    QuorumLeader,
    SurvivorsServing,
    MetadataLogEnd(BrokerId),
    Restore { error: Option<String> },
    Serving(BrokerId),
    PartitionLeaders,

    // Adoption
    Adoption(String),
    AdoptionEnd,

    // Voters
    VotersReported,
    VoterChange,
    ObserverCaughtUp(BrokerId),
    VoterBeforeAddition { voter: BrokerId, added: BrokerId },
    VoterBeforeRemoval { voter: BrokerId, removed: BrokerId },
    Resignation(Vec<BrokerId>),

    // Rollout
    OtherCopy { broker: BrokerId, content: String },
    Settings,
    Unpaused,
    CorrectedSpec,
    ClaimReplaced(BrokerId),
    Admission { broker: BrokerId, refusal: String },
    InSyncAgain(BrokerId),
    PartitionsAndVotersReported,
    MovesEnded,
    TopicReplicas { topic: String },
    SafeToStop { broker: BrokerId, first: Blocker, more: usize },
    Soak { canary: BrokerId, seconds: u64 },
    Stop { broker: BrokerId, impact: Option<String> },
    ReadyAgain(BrokerId),
    LeadingAgain(BrokerId),
    UnpausedBeforeFeatures,
    SoakBeforeFeatures,

    // Partitions, removed brokers and volumes
    ReadyBeforeMoves,
    PlacementReported,
    Moves { partitions: usize },
    LogMove { broker: BrokerId, logs: Vec<usize>, copied_bytes: u64 },
    Removal(Vec<BrokerId>),
    Retirement(BrokerId),
    Growth { claim: String },
}

impl Wait {
    pub(in crate::cluster) fn text(&self, cluster: &ValidatedCluster) -> String {
        fmt::from_fn(|f| self.write(f, cluster)).to_string()
    }

    pub(in crate::cluster) fn message(&self, cluster: &ValidatedCluster) -> String {
        format!("Waiting for {}", self.text(cluster))
    }

    fn write(&self, f: &mut fmt::Formatter<'_>, cluster: &ValidatedCluster) -> fmt::Result {
        const CATCH_UP: &str = "to catch up with the metadata log";
        let node = |id: &BrokerId| cluster.node_name(*id);

        match self {
            Self::ServiceAddress { service } => write!(f, "the address of the Service {service}"),
            Self::Route { name } => write!(f, "the Gateway to accept the TLSRoute {name}"),
            Self::Endorsement => write!(f, "the CA in spec.certificates to sign those of the Cluster"),
            Self::NewCertificates => write!(f, "new certificates"),
            Self::CertificatesLoaded(id) => write!(f, "{} to load its new certificates", node(id)),
            Self::UpgradeForCertificates(id) => {
                write!(f, "an upgrade of {}, whose version cannot reload certificates", node(id))
            }
            Self::ServingBeforeRenewal(id) => {
                write!(f, "{} to serve, before the certificate authorities are renewed", node(id))
            }
            Self::Renewal => write!(f, "the renewal of the certificate authorities"),
            Self::BootstrapService => {
                write!(f, "the Service {} to forward connections to a broker", cluster.names.bootstrap())
            }

            Self::AnyBroker => write!(f, "a broker"),
            Self::Claim(id) => write!(f, "the volume claim of {}", node(id)),
            Self::Volume(id) => write!(f, "the volume of {}", node(id)),
            Self::Start(id) => write!(f, "{} to start", node(id)),
            Self::Answer { broker, error } => write!(f, "{} to answer ({error})", node(broker)),
            Self::ForeignRecordDeleted { config_map } => {
                write!(f, "the ConfigMap {config_map}, which has another owner, to be deleted")
            }
            Self::Join(ids) => match ids.as_slice() {
                [] => write!(f, "the nodes to join the metadata quorum"),
                ids => write!(f, "{} to join the metadata quorum", cluster.node_names(ids)),
            },
            Self::QuorumLeader => write!(f, "the metadata quorum to elect a leader"),
            Self::SurvivorsServing => write!(f, "the brokers with their old volumes to serve clients"),
            Self::MetadataLogEnd(id) => write!(f, "{} to report the end of its metadata log", node(id)),
            Self::Restore { error: None } => write!(f, "the topics of the backup to be restored"),
            Self::Restore { error: Some(error) } => {
                write!(f, "the topics of the backup to be restored ({error})")
            }
            Self::Serving(id) => write!(f, "{} to open its logs and to register", node(id)),
            Self::PartitionLeaders => write!(f, "the offline partitions to get a leader"),

            Self::Adoption(event) => f.write_str(event),
            Self::AdoptionEnd => {
                write!(
                    f,
                    "the rollback window to close, which needs all nodes ready and all replicas in sync"
                )
            }

            Self::VotersReported => write!(f, "the active controller to report the voters"),
            Self::VoterChange => write!(f, "the voters to change"),
            Self::ObserverCaughtUp(id) => write!(f, "{} {CATCH_UP}", node(id)),
            Self::VoterBeforeAddition { voter, added } => {
                write!(f, "voter {voter} {CATCH_UP} before {} becomes a voter", node(added))
            }
            Self::VoterBeforeRemoval { voter, removed } => {
                write!(f, "voter {voter} {CATCH_UP} before {} is removed from the voters", node(removed))
            }
            Self::Resignation(ids) => {
                write!(f, "{} to follow the metadata quorum without a vote", cluster.node_names(ids))
            }

            Self::OtherCopy { broker, content } => write!(
                f,
                "another copy of {content}, because the ephemeral volume of {} ends with its pod; the \
                 annotation klamm.dev/accept-data-loss with status.clusterId allows the restart without one",
                node(broker)
            ),
            Self::Settings => write!(f, "the running brokers to get their new settings"),
            Self::CorrectedSpec => write!(f, "a change of the spec; the condition Stalled has the cause"),
            Self::Unpaused => write!(f, "spec.rollout.pause to become false"),
            Self::ClaimReplaced(id) => write!(
                f,
                "the volume claim of {} to be replaced: it is being deleted, and its data would be lost with \
                 the pod",
                node(id)
            ),
            Self::Admission { broker, refusal } => {
                write!(f, "Kubernetes to admit the new pod of {} ({refusal})", node(broker))
            }
            Self::InSyncAgain(id) => write!(f, "{} to be ready and in sync again", node(id)),
            Self::PartitionsAndVotersReported => {
                write!(f, "the metadata quorum to have a leader that reports partitions and voters")
            }
            Self::MovesEnded => write!(f, "the running moves of partitions to end"),
            Self::TopicReplicas { topic } => write!(f, "topic {topic} to have all of its replicas"),
            Self::SafeToStop { broker, first, more: 0 } => {
                write!(f, "{first}, before {} can be restarted", node(broker))
            }
            Self::SafeToStop { broker, first, more } => {
                write!(f, "{first}, and {more} more, before {} can be restarted", node(broker))
            }
            Self::Soak { canary, seconds } => {
                write!(f, "the canary, {}, to stay healthy for {seconds} s", node(canary))
            }
            Self::Stop { broker, impact: None } => write!(f, "{} to stop", node(broker)),
            Self::Stop { broker, impact: Some(impact) } => write!(f, "{} to stop; {impact}", node(broker)),
            Self::ReadyAgain(id) => write!(f, "{} to be ready again", node(id)),
            Self::LeadingAgain(id) => {
                write!(f, "{} to be reachable through its Service and to lead its partitions again", node(id))
            }
            Self::UnpausedBeforeFeatures => {
                write!(f, "spec.rollout.pause to become false, before the feature levels are raised")
            }
            Self::SoakBeforeFeatures => {
                write!(f, "the end of the soak, before the feature levels are raised")
            }

            Self::ReadyBeforeMoves => write!(f, "the remaining brokers to be ready, before partitions move"),
            Self::PlacementReported => write!(f, "the brokers to report their partitions"),
            Self::Moves { partitions } => write!(f, "{partitions} partitions to move"),
            Self::LogMove { broker, .. } => write!(f, "broker {broker} to move logs between its volumes"),
            Self::Removal(ids) => write!(f, "the removal of {}", cluster.node_names(ids)),
            Self::Retirement(id) => write!(f, "the removal of {}", node(id)),
            Self::Growth { claim } => write!(f, "the volume of the claim {claim} to grow"),
        }
    }
}

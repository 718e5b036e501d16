//! `spec.standby` and `status.standby`. The brokers store the role, so no change of the spec undoes a promotion
//! (docs/internals/standby.md).
//!
//! A standby gets its topics and schemas from its source, and its workers would write everything a second time. So
//! Topics, Schemas and Connectors wait for the promotion, and both clusters can have the same manifests.

pub use klamm_evidence::Standby as Report;

use super::{bucket::mount_secret, round_up, switchover::State};
use crate::{Conditions, Reason, Refusal, cluster::Names, connect::status::Phase};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_evidence::MirrorState;
use klamm_metadata::config::keys;
use klamm_operator_api::{Cluster, ClusterSpec, Standby, StandbyRole, StandbyStatus};
use klamm_pattern::{Pattern, Profile};
use serde_json::Value;
use std::collections::BTreeMap;

/// The folder in which pods have the Secret.
const SECRET_FOLDER: &str = "/run/klamm/standby";

/// The topics in which the workers of tenants store their offsets.
const TENANT_OFFSETS: &str = ".*klamm-worker-offsets";

/// The status lists this many problems.
const PROBLEMS_MAX: usize = 10;

/// The dynamic setting with the names of the Users, for which a standby copies nothing.
pub const OWN_USERS: &str = keys::KLAMM_STANDBY_OWN_USERS.name;

/// The setting with the groups that may have members on a standby.
pub(crate) const GROUPS: &str = keys::KLAMM_STANDBY_GROUPS.name;

/// The message of a resource that waits.
pub const AWAITS_PROMOTION: &str = "the Cluster is a standby; this takes effect after its promotion";

/// Returns the role that the brokers have last reported.
#[must_use]
pub fn role(cluster: &Cluster) -> Option<StandbyRole> {
    Some(cluster.status.as_ref()?.standby.as_ref()?.role)
}

#[must_use]
pub fn has_source(spec: &ClusterSpec) -> bool {
    spec.standby.is_some() || spec.sites.is_some()
}

/// Returns true if the Cluster has `spec.sites`, and brokers that support them.
#[must_use]
pub fn has_sites(cluster: &Cluster) -> bool {
    cluster.status.as_ref().and_then(|status| status.standby.as_ref()).is_some_and(|one| one.site.is_some())
}

/// Returns true if no Connect worker may run.
#[must_use]
pub fn stops_workers(cluster: &Cluster) -> bool {
    let status = cluster.status.as_ref().and_then(|status| status.standby.as_ref());
    status.is_some_and(|status| status.role == StandbyRole::Standby || status.workers_stopped == Some(true))
}

/// Returns true if the Cluster is a standby, or can become one.
#[must_use]
pub fn may_change_role(cluster: &Cluster) -> bool {
    has_source(&cluster.spec) || role(cluster) == Some(StandbyRole::Standby)
}

/// Returns true if the Cluster is a standby, or has not said yet whether it is one.
#[must_use]
pub fn awaits_promotion(cluster: &Cluster) -> bool {
    role(cluster).map_or(has_source(&cluster.spec), |role| role == StandbyRole::Standby)
}

/// The topics that a Cluster takes from its source.
#[derive(Default)]
pub struct Mirrored {
    /// `None` if it takes none.
    excluded: Option<Vec<Pattern>>,
}

impl Mirrored {
    #[must_use]
    pub fn of(cluster: &Cluster) -> Self {
        if awaits_promotion(cluster) { Self::all_of(&cluster.spec) } else { Self::default() }
    }

    /// The topics that a standby with this spec takes.
    #[must_use]
    pub fn all_of(spec: &ClusterSpec) -> Self {
        let texts = spec.standby.iter().flat_map(|standby| standby.exclude_topics.iter().flatten());
        Self { excluded: Some(texts.filter_map(|text| Pattern::new(text, Profile::BROKER).ok()).collect()) }
    }

    #[must_use]
    pub fn contains(&self, topic: &str) -> bool {
        let matches = |pattern: &Pattern| matches!(pattern.matches(topic), Ok(true));
        self.excluded.as_ref().is_some_and(|excluded| !excluded.iter().any(matches))
    }
}

/// Returns `status.standby`. `switchover` is the state of a Cluster with sites. Without a report the role stays, but
/// the ages are unknown.
#[must_use]
pub fn status(
    cluster: &Cluster,
    report: Option<&Report>,
    switchover: Option<&State>,
    now: Time,
) -> Option<StandbyStatus> {
    let previous = cluster.status.as_ref().and_then(|status| status.standby.as_ref());
    let Some(report) = report else {
        return Some(StandbyStatus { rpo_seconds: None, offsets_age_seconds: None, ..previous?.clone() });
    };
    if report.role == klamm_evidence::StandbyRole::Primary && !has_source(&cluster.spec) {
        return None;
    }

    let role = match report.role {
        klamm_evidence::StandbyRole::Primary => StandbyRole::Primary,
        klamm_evidence::StandbyRole::Standby => StandbyRole::Standby,
        klamm_evidence::StandbyRole::Promoted => StandbyRole::Promoted,
    };
    let is_standby = role == StandbyRole::Standby;
    let problems =
        report.problems.iter().take(PROBLEMS_MAX).map(|one| format!("{}. {}", one.text, one.remedy));

    let phase = match switchover.map(|state| &state.phase) {
        None | Some(Phase::Done(_) | Phase::Waiting(..)) if let Some(refusal) = stopped_copy(report) => {
            refusal.into()
        }
        None | Some(Phase::Done(_)) if let Some(phase) = without_copy(report) => phase,
        Some(phase) => phase.clone(),
        None => Phase::Done(format!("The Cluster has the role {role:?}")),
    };
    let known = previous.and_then(|previous| previous.conditions.as_ref());

    Some(StandbyStatus {
        role,
        conditions: Some(phase.add_to(Conditions::new(known, cluster.metadata.generation, now)).into_vec()),
        site: switchover.and_then(|state| state.site.clone()),
        workers_stopped: switchover.is_some_and(|state| state.stops_workers).then_some(true),
        rpo_seconds: report.rpo_millis.filter(|_| is_standby).map(rpo_seconds),
        offsets_age_seconds: report.offsets_age_millis.filter(|_| is_standby).map(round_up),
        stopped_partitions: is_standby.then_some(report.stopped_partitions.cast_signed()),
        problems: Some(Vec::from_iter(problems)).filter(|all| !all.is_empty()),
    })
}

/// A copy that keeps up causes no writes of the status.
fn rpo_seconds(millis: u64) -> i64 {
    if millis <= 5000 { 5 } else { round_up(millis) }
}

/// A stopped partition waits for a person, for example for the consent to the cut of a rejoin. The copy of a deleted
/// topic does not, because it goes with its Topic.
fn stopped_copy(report: &Report) -> Option<Refusal> {
    let mut topics = report.topics.iter().filter(|_| report.role == klamm_evidence::StandbyRole::Standby);
    let stopped = topics.find(|topic| topic.state == MirrorState::Stopped && !topic.is_deleted_in_source)?;
    let problem = report.problems.iter().find(|problem| problem.topic.as_ref() == Some(&stopped.name))?;

    Some(Refusal::new(Reason::CopyStopped, format!("{}. {}", problem.text, problem.remedy)))
}

/// Returns the phase of a standby that has never followed its source. The loss of one that it has followed is a matter
/// of health, and must not block the commits of a failover.
fn without_copy(report: &Report) -> Option<Phase> {
    if report.role != klamm_evidence::StandbyRole::Standby || report.source_cluster_id.is_some() {
        return None;
    }
    if report.source.is_none() {
        let message = "the Cluster is demoted, and refuses producers. Name its source in spec.standby, or undo the \
                       demotion with `klamm standby failover --execute`";
        return Some(Refusal::new(Reason::NoSource, message).into());
    }

    let cause = report.problems.first().map(|one| format!(": {}", one.text)).unwrap_or_default();
    Some(Phase::Waiting(Reason::SourcePending, format!("The standby does not follow its source yet{cause}")))
}

/// The workers' settings and states are not copied. The Connectors restore them, and a promotion deletes both topics,
/// so a former primary could never follow with its own. Any Cluster can be demoted, so all have this. The hash of the
/// settings does not cover it, so a broker gets it with its next start.
pub(crate) fn exclude_workers(settings: &mut BTreeMap<String, String>, names: &Names) {
    let excluded = settings.entry(keys::KLAMM_STANDBY_EXCLUDE_TOPICS.name.to_owned()).or_default();
    let own = format!("({}-connect(-native)?|.*klamm-worker)-(configs|status)", names.cluster);

    *excluded = if excluded.is_empty() { own } else { format!("{excluded},{own}") };
}

pub(crate) fn mount(spec: &ClusterSpec, template: &mut Value) {
    if let Some(secret) = spec.standby.as_ref().and_then(|standby| standby.secret_ref.as_ref()) {
        mount_secret(template, "standby", &secret.name);
    }
}

fn check(standby: &Standby) -> Result<(), String> {
    let is_address = |text: &str| {
        let parts = text.trim().rsplit_once(':');
        parts.is_some_and(|(host, port)| {
            !host.is_empty() && !host.contains('/') && port.parse::<u16>().is_ok()
        })
    };
    if let Some(text) = standby.bootstrap_servers.split(',').find(|text| !is_address(text)) {
        return Err(format!("bootstrapServers: {text:?} is not an address such as kafka.example.com:9092"));
    }

    let lists = [
        ("excludeTopics", &standby.exclude_topics),
        ("connectorOffsetsTopics", &standby.connector_offsets_topics),
    ];
    for (field, patterns) in lists {
        for text in patterns.iter().flatten() {
            if text.contains(',') {
                return Err(format!(
                    "{field}: {text:?} has a comma; give each expression an element of its own"
                ));
            }
            Pattern::new(text, Profile::BROKER).map_err(|error| format!("{field}: {text:?}: {error}"))?;
        }
    }
    Ok(())
}

pub(in crate::cluster) fn add_settings(
    config: &mut BTreeMap<String, String>,
    names: &Names,
    spec: &ClusterSpec,
) -> Result<(), Refusal> {
    let Some(standby) = &spec.standby else { return Ok(()) };
    check(standby).map_err(|error| Refusal::new(Reason::InvalidSpec, format!("spec.standby.{error}")))?;

    let mut held = standby.connector_offsets_topics.clone().unwrap_or_default();
    held.extend([format!("{}-connect-offsets", names.cluster), TENANT_OFFSETS.to_owned()]);

    let settings = [
        (keys::KLAMM_STANDBY_BOOTSTRAP_SERVERS.name, Some(standby.bootstrap_servers.clone())),
        (keys::KLAMM_STANDBY_EXCLUDE_TOPICS.name, standby.exclude_topics.as_ref().map(|all| all.join(","))),
        (keys::KLAMM_STANDBY_CONNECTOR_OFFSETS_TOPICS.name, Some(held.join(","))),
        (
            keys::KLAMM_STANDBY_CLIENT_PROPERTIES_FILE.name,
            standby.secret_ref.as_ref().map(|_| format!("{SECRET_FOLDER}/client.properties")),
        ),
    ];
    for (key, value) in settings {
        let Some(value) = value else { continue };
        if config.insert(key.to_owned(), value).is_some() {
            let message = format!("spec.config: the operator sets {key}; use spec.standby instead");
            return Err(Refusal::new(Reason::InvalidConfig, message));
        }
    }
    Ok(())
}

//! Tells users what happens to the data of deleted resources: in Events, and in `status.deletions` of the Cluster.

use super::{Orphaned, Terms};
use crate::{apply, context::Context, error::Error};
use k8s_openapi::{api::core::v1::ObjectReference, apimachinery::pkg::apis::meta::v1::Time};
use klamm_operator_api::{Cluster, ClusterStatus, DeletionStatus, annotation};
use klamm_plan::deletion::Doubt;
use kube::{
    Resource, ResourceExt,
    runtime::events::{Event, EventType},
};
use std::collections::BTreeMap;
use tracing::{info, warn};

/// The status lists this many deletions of each kind.
const LISTED_MAX: usize = 50;

/// The note of an Event has at most 1 KiB. The names take this much of it.
const NOTE_BYTES_MAX: usize = 1024;
const NAMES_BYTES_MAX: usize = 400;

/// What happens to the data of a deleted resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fate {
    /// It is deleted from this time on.
    Scheduled(Time),
    Deleted,
    /// These clients use it.
    InUse(String),
    /// It is a copy on a standby, whose source still has it.
    InSource,
    Doubtful(Doubt),
    /// Kafka has refused the deletion with this error.
    Refused(String),
}

impl Fate {
    fn reason(&self, kind: &str) -> String {
        match self {
            Self::Scheduled(_) => format!("{kind}DeletionScheduled"),
            Self::Deleted => format!("{kind}sDeleted"),
            Self::InUse(_) | Self::InSource | Self::Doubtful(_) | Self::Refused(_) => format!("{kind}sKept"),
        }
    }

    /// `name` is that of one of the topics or subjects.
    fn describe(&self, terms: &Terms, name: &str) -> String {
        let Terms { kind, data, command, .. } = terms;
        let remedy = format!(
            "Apply the {kind} again to manage the {data}, or have an administrator run `{command} {name}`"
        );

        match self {
            Self::Scheduled(time) => format!(
                "The {kind} was deleted, so the {data} is deleted at {}. To keep it, apply the {kind} again",
                time.0.strftime("%FT%TZ")
            ),
            Self::Deleted => format!("The {data} was deleted after its {kind}"),
            Self::InUse(clients) => format!(
                "The {kind} was deleted, but the {data} is kept because it is used by {clients}. {remedy}. To delete \
                 it yourself, apply the {kind} with onDelete: Delete and the annotation {}=true, and delete that",
                annotation::DELETE_IN_USE
            ),
            Self::InSource => {
                format!("The {kind} was deleted, so this copy is deleted with the {data} in the source")
            }
            Self::Doubtful(doubt) => format!("The {data} is kept because {}. {remedy}", doubt.describe(kind)),
            Self::Refused(error) => format!("The {data} is kept because Kafka refused its deletion: {error}"),
        }
    }
}

/// Publishes one Event for each fate on the Cluster, and one in the namespace of each tenant that it concerns.
pub(crate) async fn publish(context: &Context, cluster: &Cluster, terms: &Terms, all: &[(Orphaned, Fate)]) {
    let mut by_fate = BTreeMap::<&Fate, Vec<&Orphaned>>::new();
    for (orphaned, fate) in all {
        by_fate.entry(fate).or_default().push(orphaned);
    }

    for (fate, orphans) in by_fate {
        publish_one(context, terms, fate, &orphans, &cluster.object_ref(&())).await;

        let mut by_tenant = BTreeMap::<&String, Vec<&Orphaned>>::new();
        for one in
            orphans.into_iter().filter(|one| Some(&one.namespace) != cluster.metadata.namespace.as_ref())
        {
            by_tenant.entry(&one.namespace).or_default().push(one);
        }
        // A namespace that is being deleted accepts no Events.
        for own in by_tenant.into_values().filter(|_| *fate != Fate::Doubtful(Doubt::WithNamespace)) {
            publish_one(context, terms, fate, &own, &reference(terms, own[0])).await;
        }
    }
}

async fn publish_one(
    context: &Context,
    terms: &Terms,
    fate: &Fate,
    orphans: &[&Orphaned],
    regarding: &ObjectReference,
) {
    let mut note = format!("{}: {}", list(orphans), fate.describe(terms, &orphans[0].data));
    note.truncate(note.floor_char_boundary(NOTE_BYTES_MAX));
    info!(namespace = regarding.namespace, name = regarding.name, "{note}");

    let event = Event {
        type_: if *fate == Fate::Deleted { EventType::Normal } else { EventType::Warning },
        reason: fate.reason(terms.kind),
        note: Some(note),
        action: format!("Delete{}", terms.kind),
        // Without it, the recorder would count the Event as a repetition of an earlier one, and drop its note.
        secondary: Some(reference(terms, orphans[0])),
    };
    if let Err(error) = context.recorder.publish(&event, regarding).await {
        warn!(namespace = regarding.namespace, %error, "cannot publish the Event about a deleted {}", terms.kind);
    }
}

fn reference(terms: &Terms, orphaned: &Orphaned) -> ObjectReference {
    ObjectReference {
        api_version: Some(Cluster::api_version(&()).into_owned()),
        kind: Some(terms.kind.to_owned()),
        namespace: Some(orphaned.namespace.clone()),
        name: Some(orphaned.object.clone().unwrap_or_else(|| orphaned.uid.clone())),
        uid: Some(orphaned.uid.clone()),
        ..ObjectReference::default()
    }
}

fn list(orphans: &[&Orphaned]) -> String {
    let mut text = orphans[0].data.clone();

    for (index, orphan) in orphans.iter().enumerate().skip(1) {
        if text.len() + orphan.data.len() > NAMES_BYTES_MAX {
            return format!("{text} and {} more", orphans.len() - index);
        }
        text = format!("{text}, {}", orphan.data);
    }
    text
}

/// Returns the entries of this kind in the Cluster's status.
pub(crate) fn listed<'a>(cluster: &'a Cluster, terms: &Terms) -> Vec<&'a DeletionStatus> {
    let all = cluster.status.iter().flat_map(|status| status.deletions.iter().flatten());
    let mut own: Vec<_> = all.filter(|one| one.kind == terms.kind).collect();

    own.sort_by_key(|one| &one.name);
    own
}

/// Replaces the entries of this kind in the Cluster's status. Coming deletions have precedence over kept data.
pub(crate) async fn write_status(
    context: &Context,
    cluster: &Cluster,
    terms: &Terms,
    mut pending: Vec<(String, Fate)>,
) -> Result<(), Error> {
    pending.sort_by(|(one_name, one), (other_name, other)| (one, one_name).cmp(&(other, other_name)));
    let unlisted = pending.len().saturating_sub(LISTED_MAX);
    pending.truncate(LISTED_MAX);

    let entry = |(name, fate): (String, Fate)| {
        let mut message = fate.describe(terms, &name);
        if unlisted > 0 {
            message += &format!(". This list lacks {unlisted} more");
        }
        let time = if let Fate::Scheduled(time) = fate { Some(time) } else { None };
        DeletionStatus { kind: terms.kind.to_owned(), name, time, message }
    };
    let mut entries: Vec<_> = pending.into_iter().map(entry).collect();
    entries.sort_by(|one, other| one.name.cmp(&other.name));

    // An earlier step of this reconciliation may have written the status.
    let clusters = &context.caches.clusters;
    let cached = clusters.get(&cluster.namespace().unwrap_or_default(), &cluster.name_any());
    if listed(cached.as_deref().unwrap_or(cluster), terms).into_iter().eq(&entries) {
        return Ok(());
    }
    let status = ClusterStatus { deletions: Some(entries), ..ClusterStatus::default() };
    apply::write_status_with_manager(context, terms.manager, clusters, cluster, &status).await
}

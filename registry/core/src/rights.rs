//! The rights on subjects. They are those on the subject's topic ([`Subject::topic`]).

use crate::{Code, Error, Store, resolve::Submission, store::Place, subject::Subject};
use std::collections::BTreeSet;

/// Kafka's operations, as far as the registry needs them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Right {
    Describe,
    Write,
    Delete,
    AlterConfigs,
}

/// The ACLs of one client.
pub trait Rights {
    fn has_on_topic(&self, right: Right, topic: &str) -> bool;

    /// `AlterConfigs` on the cluster.
    fn configures_cluster(&self) -> bool;
}

/// The rights of a member of the cluster, and of everybody without an authorizer.
pub struct AllRights;

impl Rights for AllRights {
    fn has_on_topic(&self, _: Right, _: &str) -> bool {
        true
    }

    fn configures_cluster(&self) -> bool {
        true
    }
}

pub(crate) fn require(rights: &dyn Rights, right: Right, subject: &Subject) -> Result<(), Error> {
    rights.has_on_topic(right, subject.topic()).then_some(()).ok_or_else(|| denied(right, subject))
}

pub(crate) fn require_on_cluster(rights: &dyn Rights) -> Result<(), Error> {
    let text = "The request needs the permission AlterConfigs on the cluster.";
    rights.configures_cluster().then_some(()).ok_or_else(|| Code::Forbidden.because(text))
}

fn denied(right: Right, subject: &Subject) -> Error {
    let topic = subject.topic();
    Code::Forbidden
        .because(format!("The subject '{subject}' needs the permission {right:?} on the topic '{topic}'."))
}

impl Store {
    /// Returns true if the client may read the subject, or at least one of its versions.
    pub(crate) fn may_read(&self, rights: &dyn Rights, subject: &Subject) -> bool {
        self.may_read_any(rights, subject, self.versions(subject).iter().map(|one| one.number))
    }

    pub(crate) fn may_read_version(&self, rights: &dyn Rights, subject: &Subject, version: i32) -> bool {
        self.may_read_any(rights, subject, [version])
    }

    /// A client may also read the versions that a readable one refers to: it cannot decode its records without them.
    fn may_read_any(
        &self,
        rights: &dyn Rights,
        subject: &Subject,
        versions: impl IntoIterator<Item = i32>,
    ) -> bool {
        if rights.has_on_topic(Right::Describe, subject.topic()) {
            return true;
        }

        let mut seen = BTreeSet::new();
        let mut pending: Vec<Place> =
            versions.into_iter().map(|version| Place { subject: subject.clone(), version }).collect();
        while let Some(place) = pending.pop() {
            for referrer in self.referrers(&place).iter().filter(|one| seen.insert(*one)) {
                if rights.has_on_topic(Right::Describe, referrer.subject.topic()) {
                    return true;
                }
                pending.push(referrer.clone());
            }
        }
        false
    }

    pub(crate) fn require_version(
        &self,
        rights: &dyn Rights,
        subject: &Subject,
        version: i32,
    ) -> Result<(), Error> {
        self.may_read_version(rights, subject, version)
            .then_some(())
            .ok_or_else(|| denied(Right::Describe, subject))
    }

    pub(crate) fn require_read(&self, rights: &dyn Rights, subject: &Subject) -> Result<(), Error> {
        self.may_read(rights, subject).then_some(()).ok_or_else(|| denied(Right::Describe, subject))
    }

    /// The references must be readable too. Otherwise a client could make any subject readable by referring to it.
    /// The version -1 needs the right on the subject itself, because the leader may know a later version than we do.
    pub(crate) fn require_submission(
        &self,
        rights: &dyn Rights,
        subject: &Subject,
        sent: &Submission,
    ) -> Result<(), Error> {
        self.require_read(rights, subject)?;
        let mut references = sent.references.iter().flatten();
        references.try_for_each(|one| {
            self.require_version(rights, &Subject::within(subject.context(), &one.subject), one.version)
        })
    }
}

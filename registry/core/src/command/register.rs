//! The registration of a schema: its version, its id and its GUID.

use super::{Decision, require_writable};
use crate::{
    Code, Error, Record, Store,
    config::Mode,
    content::{Content, Guid, VERSION_PROPERTY},
    query::view::SchemaView,
    record::{VersionValue, to_json},
    resolve::{Candidate, Submission, invalid},
    rights::{Right, Rights, require, require_on_cluster},
    store::{Identified, Place, Version},
    subject::Subject,
};
use klamm_registry_formats::{Likeness, explain};

pub fn register(
    store: &Store,
    rights: &dyn Rights,
    subject: &Subject,
    sent: &Submission,
) -> Result<Decision, Error> {
    subject.check()?;
    if subject.name().is_empty() {
        return Err(Code::InvalidSubject.because("The subject has no name."));
    }
    // Serializers register at each start, also those that may only read. So only a new version needs more.
    store.require_submission(rights, subject, sent)?;
    if store.mode(subject) == Mode::Import {
        return import(store, rights, subject, sent);
    }
    let (config, latest) = (store.config(subject), store.visible(subject, false).next_back());
    let mut new = store.candidate(subject, &with_schema(sent, latest), false)?;
    // Zero is what clients send that cannot omit a number.
    let (id, version) = (sent.id.filter(|id| *id > 0), sent.version.filter(|version| *version > 0));
    // -1 makes an old schema the latest again.
    let must_be_latest = sent.version == Some(-1);
    let may_write = require(rights, Right::Write, subject).and_then(|()| require_writable(store, subject));
    let existing = |new: &Candidate| {
        let (found, likeness) = store.version_like(subject, new, false)?;
        let wanted = if must_be_latest { latest.map(|latest| latest.number) } else { version };
        // A serializer that may not add the right form keeps the id that it has always got.
        let is_usable = likeness != Likeness::Miscounted || may_write.is_err();
        (is_usable
            && id.is_none_or(|id| id == found.id)
            && wanted.is_none_or(|number| number == found.number))
        .then_some(found)
    };
    let as_sent = if config.adds_to_schemas() { None } else { existing(&new) };
    let asks_for_next = new
        .content
        .property(VERSION_PROPERTY)
        .and_then(|number| number.parse().ok())
        .is_some_and(|number| Ok(number) == next_version(store, subject));
    new.complete(&config, latest);
    let is_numbered = new.content.property(VERSION_PROPERTY).is_some();
    if is_numbered && !asks_for_next {
        // An inherited or outdated number would make a new version of each repetition of the request.
        new.content.metadata = Some(Box::new(new.content.metadata_of_user()));
    }
    if let Some(found) = as_sent.or_else(|| existing(&new)) {
        store.require_version(rights, subject, found.number)?;
        return Ok(unchanged(subject, found));
    }
    may_write?;
    new.check_as_new(&config)?;
    if id.is_some() {
        return Err(Code::NotPermitted.because(format!("Subject '{subject}' is not in import mode.")));
    }
    let next = next_version(store, subject)?;
    if version.is_some_and(|version| version != next) {
        return Err(invalid(format!(
            "the next version of '{subject}' is {next}, and the request names another one."
        )));
    }
    if must_be_latest || version.is_some() || is_numbered {
        new.content.set_version_property(next);
    }
    let refusals = store.refusals_of(subject, &config, &new)?;
    if !refusals.is_empty() {
        return Err(Code::Incompatible.because(explain(subject.as_str(), config.level(), &refusals)));
    }
    let context = store.context(subject.context());
    let (id, guid) = match context.and_then(|context| context.with_content(&new.content)) {
        Some((id, found)) => (id, found.stored.guid),
        None => {
            let id = context.map_or(0, |context| context.last_id).max(store.last_lost_id).checked_add(1);
            let id = id.ok_or_else(|| Code::NotPermitted.because("The context has used all its ids."))?;
            (id, free_guid(store, &new.content))
        }
    };
    Ok(added(subject, next, id, guid, new.content))
}

/// A submission with only metadata or rules gives them to the latest schema.
fn with_schema(sent: &Submission, latest: Option<&Version>) -> Submission {
    let lacks_schema = sent.schema.as_deref().is_none_or(str::is_empty);
    match latest.map(|latest| &latest.stored.content) {
        Some(old) if lacks_schema && (sent.metadata.is_some() || sent.rule_set.is_some()) => Submission {
            schema: Some(old.schema.clone()),
            schema_type: Some(old.format.name().to_owned()),
            references: Some(old.references.clone()),
            ..sent.clone()
        },
        _ => sent.clone(),
    }
}

/// Adds a version with the id that it has in another registry. Nothing is overwritten, and the text need not parse.
fn import(
    store: &Store,
    rights: &dyn Rights,
    subject: &Subject,
    sent: &Submission,
) -> Result<Decision, Error> {
    let new = store.candidate(subject, sent, true)?;
    let refused = |text: String| Err(Code::NotPermitted.because(text));
    let Some(id) = sent.id.filter(|id| *id >= 0) else {
        return match store.version_like(subject, &new, false) {
            Some((found, _)) => {
                store.require_version(rights, subject, found.number).map(|()| unchanged(subject, found))
            }
            None => refused(format!("Subject '{subject}' is in import mode: a new schema needs an id.")),
        };
    };
    require(rights, Right::Write, subject)?;
    require_on_cluster(rights)?;
    let known = store.context(subject.context()).and_then(|context| context.get(id)).map(|one| &one.stored);
    if let Some(old) = known {
        let has_same_rest =
            (&old.content.metadata, &old.content.rule_set) == (&new.content.metadata, &new.content.rule_set);
        if !has_same_rest || store.likeness(subject, old, &new).is_none() {
            return refused(format!(
                "Overwrite new schema with id {id} is not permitted: it stands for another schema."
            ));
        }
    }
    let version = match sent.version.filter(|version| *version > 0) {
        Some(version) => version,
        None => match store.visible(subject, false).find(|one| one.id == id) {
            Some(found) => found.number,
            None => next_version(store, subject)?,
        },
    };
    match store.version(&Place { subject: subject.clone(), version }) {
        Some(old) if old.id != id => {
            return refused(format!("Version {version} of '{subject}' has the id {}.", old.id));
        }
        Some(old) if !old.deleted => return Ok(unchanged(subject, old)),
        Some(old) => return Ok(added(subject, version, id, old.stored.guid, old.stored.content.clone())),
        None => {}
    }
    let (guid, content) = match (known, sent.guid()?) {
        (Some(old), _) => (old.guid, old.content.clone()),
        (None, Some(guid)) if is_taken(store, guid, &new.content) => {
            return refused(format!("The GUID {guid} stands for another schema."));
        }
        (None, guid) => (guid.unwrap_or_else(|| free_guid(store, &new.content)), new.content),
    };
    Ok(added(subject, version, id, guid, content))
}

/// Soft-deleted versions keep their numbers.
fn next_version(store: &Store, subject: &Subject) -> Result<i32, Error> {
    let next = store.versions(subject).last().map_or(0, |last| last.number).checked_add(1);
    next.ok_or_else(|| Code::NotPermitted.because(format!("Subject '{subject}' has used all its versions.")))
}

/// The fingerprint, unless another content has it: the same text can be valid in two formats.
fn free_guid(store: &Store, content: &Content) -> Guid {
    let mut guid = content.fingerprint();
    while is_taken(store, guid, content) {
        guid = guid.next();
    }
    guid
}

fn is_taken(store: &Store, guid: Guid, content: &Content) -> bool {
    let is_other = |(_, found): (i32, &Identified)| found.stored.content != *content;
    store.contexts().any(|(_, context)| context.with_guid(guid).is_some_and(is_other))
}

fn unchanged(subject: &Subject, version: &Version) -> Decision {
    Decision { records: Vec::new(), answer: to_json(&SchemaView::of_version(subject, version)) }
}

fn added(subject: &Subject, version: i32, id: i32, guid: Guid, content: Content) -> Decision {
    let answer = to_json(&SchemaView::new(&content, guid).at(subject, version, id));
    let value = Some(VersionValue { id, guid: Some(guid), content, deleted: false });
    Decision { records: vec![Record::Version { subject: subject.clone(), version, value }], answer }
}

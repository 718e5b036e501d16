//! Finds the version that has a submitted schema. Serializers and other registries spell a schema in their own ways.

use crate::{
    Store,
    content::{Content, VERSION_PROPERTY},
    resolve::Candidate,
    store::{Place, Stored, Version, targets},
    subject::Subject,
};
use klamm_registry_formats::{Format, Likeness};
use std::collections::BTreeSet;

impl Store {
    /// Compares the schemas alone, whatever their metadata and rules are.
    pub(crate) fn likeness(&self, subject: &Subject, stored: &Stored, new: &Candidate) -> Option<Likeness> {
        if has_same_text(subject, &stored.content, new) {
            return Some(Likeness::Same);
        }

        let schema = new.schema.as_ref().ok().filter(|_| stored.content.format == new.content.format)?;
        if references(subject, &stored.content) == references(subject, &new.content) {
            return schema.likeness(&self.parsed(subject, stored).ok()?, new.ignores_order);
        }
        // Java's serializer sends an Avro schema with the referenced types in it.
        let may_be_resolved = new.content.format == Format::Avro && new.content.references.is_empty();
        (may_be_resolved && schema.resolves_like(&self.parsed(subject, stored).ok()?))
            .then_some(Likeness::Respelled)
    }

    /// The version that is closest to the candidate, and has its metadata and rules. Among equals it is the newest.
    /// Earlier releases gave ids of their own to spellings of one schema, and so each spelling keeps its id.
    pub(crate) fn version_like(
        &self,
        subject: &Subject,
        new: &Candidate,
        deleted: bool,
    ) -> Option<(&Version, Likeness)> {
        let possible: Vec<&Version> =
            self.visible(subject, deleted).rev().filter(|one| has_same_extras(one, new)).collect();
        // Equal texts need no parsing, so they also find a schema that only another registry can parse.
        if let Some(equal) = possible.iter().find(|one| has_same_text(subject, &one.stored.content, new)) {
            return Some((equal, Likeness::Same));
        }

        let alike =
            possible.into_iter().filter_map(|one| Some((one, self.likeness(subject, &one.stored, new)?)));
        alike.min_by_key(
            |(_, likeness)| if new.ignores_order { Likeness::Reordered.max(*likeness) } else { *likeness },
        )
    }
}

fn has_same_text(subject: &Subject, old: &Content, new: &Candidate) -> bool {
    old.format == new.content.format
        && old.schema == new.content.schema
        && references(subject, old) == references(subject, &new.content)
}

/// Metadata or rules that the candidate omits may be any.
fn has_same_extras(version: &Version, new: &Candidate) -> bool {
    let old = &version.stored.content;
    let new = &new.content;
    let has_same_metadata = new.metadata.is_none()
        || old.metadata == new.metadata
        || old.metadata_of_user() == new.metadata_of_user()
            && new.property(VERSION_PROPERTY).is_none_or(|number| number.parse() == Ok(version.number));
    has_same_metadata && (new.rule_set.is_none() || old.rule_set == new.rule_set)
}

fn references<'a>(subject: &'a Subject, content: &'a Content) -> BTreeSet<(&'a str, Place)> {
    content.references.iter().map(|one| one.name.as_str()).zip(targets(subject, content)).collect()
}

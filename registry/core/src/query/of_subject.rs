//! Queries about one subject.

use super::Options;
use crate::{
    Code, Error, Rights, Store,
    resolve::Submission,
    rights::{Right, require},
    store::{Place, Version, Wanted},
    subject::{DEFAULT_CONTEXT, Subject},
};
use klamm_registry_formats::Likeness;
use serde_json::json;
use std::collections::BTreeSet;

#[derive(Clone, Debug, PartialEq)]
pub enum SubjectQuery {
    Versions,
    Version(Wanted),
    /// The ids of the schemas that refer to a version.
    Referrers(Wanted),
    /// The latest version whose metadata has these properties.
    WithMetadata(Vec<(String, String)>),
    /// The version that has a schema.
    Lookup(Box<Submission>),
    /// Without a version, it is the check of a registration.
    Compatibility {
        sent: Box<Submission>,
        version: Option<Wanted>,
        verbose: bool,
    },
}

impl SubjectQuery {
    /// A serializer knows only the plain name of its subject. If the default context has no such subject, the first
    /// context that has an answer gives it.
    pub(super) fn answer_in_any_context(
        &self,
        store: &Store,
        rights: &dyn Rights,
        subject: &Subject,
        options: Options,
    ) -> Result<String, Error> {
        self.answer(store, rights, subject, options).or_else(|error| {
            let looks_further = matches!(self, Self::Version(_) | Self::Lookup(_))
                && subject.context() == DEFAULT_CONTEXT
                && store.versions(subject).is_empty();
            let others = store
                .contexts()
                .filter(|_| looks_further)
                .map(|(name, _)| Subject::within(name, subject.name()));
            let mut answers = others.filter_map(|other| self.answer(store, rights, &other, options).ok());
            answers.next().ok_or(error)
        })
    }

    pub(super) fn answer(
        &self,
        store: &Store,
        rights: &dyn Rights,
        subject: &Subject,
        options: Options,
    ) -> Result<String, Error> {
        match self {
            Self::Lookup(sent) | Self::Compatibility { sent, .. } => {
                store.require_submission(rights, subject, sent)
            }
            _ => store.require_read(rights, subject),
        }?;
        let deleted = options.deleted || options.deleted_only;
        let render = |version: Option<&Version>| {
            let version = version.ok_or_else(|| Code::SchemaNotFound.because("Schema not found."))?;
            store.require_version(rights, subject, version.number)?;
            options.shape.render_version(store, subject, version)
        };
        let require_subject = || store.find(subject, Wanted::Latest, deleted);
        match self {
            Self::Versions => {
                require_subject()?;
                let listed = store.versions(subject).iter().filter(|one| options.lists(one.deleted));
                let numbers = listed.map(|one| one.number);
                Ok(options.page(numbers.filter(|number| store.may_read_version(rights, subject, *number))))
            }
            Self::Version(wanted) => render(Some(store.find(subject, *wanted, deleted)?)),
            Self::Referrers(wanted) => {
                let version = store.find(subject, *wanted, *wanted != Wanted::Latest)?.number;
                store.require_version(rights, subject, version)?;
                let referrers = store.referrers(&Place { subject: subject.clone(), version });
                let live =
                    referrers.iter().filter_map(|place| store.version(place)).filter(|one| !one.deleted);
                Ok(options.page(live.map(|one| one.id).collect::<BTreeSet<_>>()))
            }
            Self::WithMetadata(properties) => {
                require_subject()?;
                render(store.visible(subject, deleted).rev().find(|one| {
                    properties.iter().all(|(name, value)| one.stored.content.property(name) == Some(value))
                }))
            }
            Self::Lookup(sent) => {
                require_subject()?;
                render(look_up(store, subject, sent, deleted)?)
            }
            Self::Compatibility { sent, version, verbose } => {
                // The messages name fields of versions that no reference opens.
                require(rights, Right::Describe, subject)?;
                let messages = incompatibilities(store, subject, sent, *version)?;
                let mut answer = json!({"is_compatible": messages.is_empty()});
                if *verbose {
                    answer["messages"] = json!(messages);
                }
                Ok(answer.to_string())
            }
        }
    }
}

/// A serializer spells a schema in its own way, which may not be that of whoever has registered it.
fn look_up<'a>(
    store: &'a Store,
    subject: &Subject,
    sent: &Submission,
    deleted: bool,
) -> Result<Option<&'a Version>, Error> {
    let candidate = store.candidate(subject, sent, deleted)?;
    let in_order = store.version_like(subject, &candidate, deleted);
    if let Some((found, Likeness::Same)) = in_order {
        return Ok(Some(found));
    }

    let mut candidate = candidate.normalized();
    let in_any_order = store.version_like(subject, &candidate, deleted);
    let found =
        in_order.into_iter().chain(in_any_order).min_by_key(|(_, likeness)| *likeness).or_else(|| {
            candidate.complete(&store.config(subject), None); // as its registration has done
            store.version_like(subject, &candidate, deleted)
        });
    match found {
        Some((found, _)) => Ok(Some(found)),
        None => candidate.schema.map(|_| None),
    }
}

fn incompatibilities(
    store: &Store,
    subject: &Subject,
    sent: &Submission,
    version: Option<Wanted>,
) -> Result<Vec<String>, Error> {
    let (config, mut new) = (store.config(subject), store.candidate(subject, sent, false)?);
    let is_registered = store.version_like(subject, &new, false).is_some();
    if !is_registered {
        new.check_as_new(&config)?;
    }
    let refusals = match version {
        None if is_registered => Ok(Vec::new()),
        None => {
            new.complete(&config, store.visible(subject, false).next_back());
            store.refusals_of(subject, &config, &new)
        }
        Some(wanted) => match store.find(subject, wanted, false) {
            Ok(found) => store.refusals_against(subject, config.level(), &new, &[found]),
            // any schema may be the first of a subject
            Err(_) if wanted == Wanted::Latest => Ok(Vec::new()),
            Err(error) => Err(error),
        },
    };
    Ok(refusals?.iter().map(ToString::to_string).collect())
}

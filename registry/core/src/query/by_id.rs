//! Queries that name a schema by its id or its GUID.

use super::{Options, view::SchemaView};
use crate::{
    Code, Error, Rights, Store,
    content::Guid,
    store::{Identified, Place, Stored},
    subject::{DEFAULT_CONTEXT, Subject},
};
use serde_json::json;
use std::collections::BTreeSet;

#[derive(Clone, Debug, PartialEq)]
pub enum SchemaName {
    /// `hint` is the subject or the context in which the client expects the id.
    Id {
        id: i32,
        hint: Subject,
    },
    Guid(Guid),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdQuery {
    Schema,
    Subjects,
    Versions,
    /// The id in each context.
    Ids,
}

struct Found<'a> {
    context: &'a str,
    id: i32,
    identified: &'a Identified,
    /// No later record can make another schema the better answer.
    is_certain: bool,
}

impl SchemaName {
    /// An id is looked up in the context of the hint. A deserializer knows only the subject's plain name, so another
    /// context is taken if only that one has the id under this name.
    fn find<'a>(&'a self, store: &'a Store) -> Vec<Found<'a>> {
        match self {
            Self::Guid(guid) => {
                let all =
                    store.contexts().filter_map(|(name, context)| Some((name, context.with_guid(*guid)?)));
                all.map(|(context, (id, identified))| Found { context, id, identified, is_certain: true })
                    .collect()
            }
            Self::Id { id, hint } => {
                let within = |context: &'a str| {
                    let identified = store.context(context)?.get(*id)?;
                    let is_certain = hint.name().is_empty()
                        || context != DEFAULT_CONTEXT && context == hint.context()
                        || identified.uses.iter().any(|one| one.subject.name() == hint.name());
                    Some(Found { context, id: *id, identified, is_certain })
                };
                let own = within(hint.context());
                let looks_further = hint.context() == DEFAULT_CONTEXT
                    && !hint.name().is_empty()
                    && !own.as_ref().is_some_and(|own| own.is_certain);
                let mut others =
                    store.contexts().filter(|_| looks_further).filter_map(|(name, _)| within(name));
                let other =
                    others.find(|other| other.is_certain).map(|other| Found { is_certain: false, ..other });
                other.or(own).into_iter().collect()
            }
        }
    }

    pub(super) fn is_settled(&self, store: &Store, options: Options) -> bool {
        let needs_parsing = |stored: &Stored| {
            options.shape.needs_parsing(stored)
                && (options.shape.resolved || store.cache.get(stored).is_none())
        };
        self.find(store).iter().any(|found| found.is_certain && !needs_parsing(&found.identified.stored))
    }

    fn not_found(&self) -> Error {
        Code::SchemaNotFound.because(match self {
            Self::Id { id, .. } => format!("Schema {id} not found."),
            Self::Guid(guid) => format!("Schema {guid} not found."),
        })
    }
}

impl IdQuery {
    pub(super) fn answer(
        self,
        store: &Store,
        rights: &dyn Rights,
        name: &SchemaName,
        options: Options,
    ) -> Result<String, Error> {
        let mut all = name.find(store);
        if all.is_empty() {
            return Err(name.not_found());
        }
        let is_readable = |place: &&Place| store.may_read_version(rights, &place.subject, place.version);
        all.retain(|found| found.identified.uses.iter().any(|place| is_readable(&place)));
        let text = "The schema needs the permission Describe on the topic of one of its subjects.";
        let Identified { stored, uses } =
            all.first().ok_or_else(|| Code::Forbidden.because(text))?.identified;
        let listed = uses.iter().filter(is_readable).filter(|place| options.lists(store.is_deleted(place)));
        let context = store.context(all[0].context).filter(|_| options.with_max_id);
        Ok(match self {
            Self::Schema => options.shape.render(
                store,
                &uses[0].subject,
                stored,
                SchemaView::new(&stored.content, stored.guid)
                    .with_max_id(context.map(|context| context.last_id)),
            )?,
            Self::Subjects => options.page(listed.map(|place| &place.subject).collect::<BTreeSet<_>>()),
            Self::Versions => options.page(listed.collect::<BTreeSet<_>>()),
            Self::Ids => {
                options.page(all.iter().map(|found| json!({"context": found.context, "id": found.id})))
            }
        })
    }
}

//! Requests that read the registry.

mod by_id;
mod lists;
mod of_subject;
pub mod view;

pub use by_id::{IdQuery, SchemaName};
pub use lists::Filter;
pub use of_subject::SubjectQuery;

use crate::{Code, Error, Rights, Store, record::to_json, rights::require_on_cluster, subject::Subject};
use klamm_registry_formats::Format;
use serde::Serialize;
use serde_json::json;
use view::Shape;

#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    pub(crate) kind: Kind,
    pub(crate) options: Options,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Kind {
    Root,
    Formats,
    /// With the start of their names.
    Contexts(String),
    /// A context exists only through its subjects, so its deletion just checks that it has none.
    DeleteContext(String),
    Subjects(Filter),
    Schemas(Filter),
    ById(SchemaName, IdQuery),
    OfSubject(Subject, SubjectQuery),
    /// With `inherits`, the settings in force in place of the scope's own ones.
    Config {
        scope: Subject,
        inherits: bool,
    },
    Mode {
        scope: Subject,
        inherits: bool,
    },
}

/// The parameters that many requests have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Soft-deleted versions count.
    pub deleted: bool,
    /// Only they count in lists.
    pub deleted_only: bool,
    pub shape: Shape,
    /// A schema comes with the highest id of its context.
    pub with_max_id: bool,
    pub offset: usize,
    pub limit: Option<usize>,
}

impl Options {
    fn page<T: Serialize>(self, items: impl IntoIterator<Item = T>) -> String {
        to_json(
            &items.into_iter().skip(self.offset).take(self.limit.unwrap_or(usize::MAX)).collect::<Vec<_>>(),
        )
    }

    fn lists(self, is_deleted: bool) -> bool {
        if self.deleted_only { is_deleted } else { self.deleted || !is_deleted }
    }
}

impl Query {
    /// The answer, if it is cheap and a store that is behind gives it as well as a current one: an id never changes
    /// its schema.
    #[must_use]
    pub fn settled_answer(&self, store: &Store, rights: &dyn Rights) -> Option<String> {
        let is_settled = match &self.kind {
            Kind::Root | Kind::Formats => true,
            Kind::ById(name, IdQuery::Schema) => {
                !self.options.with_max_id && name.is_settled(store, self.options)
            }
            _ => false,
        };
        is_settled.then(|| self.answer(store, rights).ok()).flatten()
    }

    /// Returns true if a successful answer of a store that may be behind is better than none. That excludes those which
    /// would say that something does not exist or is compatible.
    #[must_use]
    pub fn tolerates_old_state(&self) -> bool {
        matches!(
            self.kind,
            Kind::ById(_, IdQuery::Schema)
                | Kind::OfSubject(
                    _,
                    SubjectQuery::Version(_) | SubjectQuery::Lookup(_) | SubjectQuery::WithMetadata(_)
                )
        )
    }

    /// The answer of a store that may be behind. It never comes from another context, since the subject may by now
    /// exist in its own.
    pub fn answer_from_old_state(&self, store: &Store, rights: &dyn Rights) -> Result<String, Error> {
        match &self.kind {
            Kind::OfSubject(subject, query) => {
                query.answer(store, rights, &store.without_alias(subject), self.options)
            }
            _ => self.answer(store, rights),
        }
    }

    /// The body of the response. An empty one has the status 204.
    pub fn answer(&self, store: &Store, rights: &dyn Rights) -> Result<String, Error> {
        let options = self.options;
        let require_read = |scope: &Subject| match scope.name() {
            "" => Ok(()),
            _ => store.require_read(rights, scope),
        };
        match &self.kind {
            Kind::Root => Ok("{}".to_owned()),
            Kind::Formats => Ok(to_json(&Format::ALL)),
            Kind::Contexts(prefix) => Ok(lists::contexts(store, rights, prefix, options)),
            Kind::DeleteContext(name) => {
                require_on_cluster(rights)?;
                if store.context(name).is_some_and(|context| context.id_count() > 0) {
                    let text =
                        format!("The context '{name}' is not empty. Delete its subjects permanently first.");
                    return Err(Code::ContextNotEmpty.because(text));
                }
                Ok(String::new())
            }
            Kind::Subjects(filter) => Ok(filter.subjects(store, rights, options)),
            Kind::Schemas(filter) => Ok(filter.schemas(store, rights, options)),
            Kind::ById(name, query) => query.answer(store, rights, name, options),
            Kind::OfSubject(subject, query) => {
                query.answer_in_any_context(store, rights, &store.without_alias(subject), options)
            }
            Kind::Config { scope, inherits } => {
                require_read(scope)?;
                let config =
                    if *inherits { Some(store.config(scope)) } else { store.own_config(scope).cloned() };
                let text =
                    || format!("Subject '{scope}' does not have subject-level compatibility configured.");
                // clients expect a level also where only other settings are set
                let level = store.config(scope).compatibility_level;
                let config = config.ok_or_else(|| Code::ConfigNotFound.because(text()))?;
                Ok(to_json(&crate::config::Config { compatibility_level: level, ..config }))
            }
            Kind::Mode { scope, inherits } => {
                require_read(scope)?;
                let mode = if *inherits { Some(store.mode(scope)) } else { store.own_mode(scope) };
                let text = || format!("Subject '{scope}' does not have subject-level mode configured.");
                Ok(json!({"mode": mode.ok_or_else(|| Code::ModeNotFound.because(text()))?}).to_string())
            }
        }
    }
}

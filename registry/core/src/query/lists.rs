//! The lists of contexts, subjects and schemas. They have only what the client may read.

use super::{Options, view::SchemaView};
use crate::{
    Rights, Store,
    store::Version,
    subject::{DEFAULT_CONTEXT, Subject},
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, PartialEq)]
pub struct Filter {
    /// The context, and the start of the names.
    pub prefix: Subject,
    pub in_all_contexts: bool,
    pub latest_only: bool,
    pub with_aliases: bool,
}

impl Filter {
    fn select<'a>(
        &'a self,
        store: &'a Store,
        rights: &'a dyn Rights,
    ) -> impl Iterator<Item = (&'a Subject, &'a [Version])> {
        store.subjects().filter(move |(subject, _)| {
            (self.in_all_contexts || subject.context() == self.prefix.context())
                && subject.name().starts_with(self.prefix.name())
                && store.may_read(rights, subject)
        })
    }

    pub(super) fn subjects(&self, store: &Store, rights: &dyn Rights, options: Options) -> String {
        let listed = |(_, versions): &(_, &[Version])| options.lists(versions.iter().all(|one| one.deleted));
        options.page(self.select(store, rights).filter(listed).map(|(subject, _)| subject.as_str()))
    }

    pub(super) fn schemas(&self, store: &Store, rights: &dyn Rights, options: Options) -> String {
        let aliases = if self.with_aliases { aliases(store, rights) } else { BTreeMap::new() };
        options.page(self.select(store, rights).flat_map(|(subject, versions)| {
            let listed = versions.iter().filter(|one| options.lists(one.deleted));
            let earlier = if self.latest_only { listed.clone().count().saturating_sub(1) } else { 0 };
            let readable =
                listed.skip(earlier).filter(|one| store.may_read_version(rights, subject, one.number));
            let aliases = aliases.get(subject).map_or(&[][..], Vec::as_slice);
            readable.map(|version| SchemaView::of_version(subject, version).with_aliases(aliases))
        }))
    }
}

/// The names that stand for each subject.
fn aliases<'a>(store: &'a Store, rights: &dyn Rights) -> BTreeMap<Subject, Vec<&'a Subject>> {
    let mut aliases: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for name in store.configured() {
        let subject = store.without_alias(name);
        if subject != *name && store.may_read(rights, name) {
            aliases.entry(subject).or_default().push(name);
        }
    }
    aliases
}

pub(super) fn contexts(store: &Store, rights: &dyn Rights, prefix: &str, options: Options) -> String {
    let mut names = BTreeSet::from([DEFAULT_CONTEXT]);
    for (subject, _) in store.subjects() {
        if !names.contains(subject.context()) && store.may_read(rights, subject) {
            names.insert(subject.context());
        }
    }
    options.page(names.into_iter().filter(|name| name.starts_with(prefix)))
}

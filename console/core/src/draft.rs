//! The settings of a connector, as a form changes them.
//!
//! A browser does not return all text as it got it, and a form has no secrets. So the form is compared with the stored
//! settings, and a field that the person has not touched keeps its stored value.

use crate::{form::Form, url};
use percent_encoding::percent_decode_str;
use std::collections::BTreeMap;

pub type Settings = BTreeMap<String, String>;

/// An empty field means that the setting is absent, so this stands for an empty value.
pub const EMPTY: &str = "\"\"";

/// The kinds of fields that a setting can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    /// It shows the value.
    Plain,
    /// It starts empty, and then keeps the stored value.
    Masked,
    /// The checkbox that removes a masked setting.
    Removal,
}

impl Field {
    fn prefix(self) -> &'static str {
        match self {
            Self::Plain => "set.",
            Self::Masked => "secret.",
            Self::Removal => "remove.",
        }
    }

    pub fn name(self, setting: &str) -> String {
        format!("{}{}", self.prefix(), url::escape(setting))
    }

    pub fn is_in(self, form: &Form, setting: &str) -> bool {
        form.all(&self.name(setting)).next().is_some()
    }

    fn all(self, form: &Form) -> impl Iterator<Item = (String, &str)> {
        form.fields().filter_map(move |(name, text)| {
            let setting = percent_decode_str(name.strip_prefix(self.prefix())?).decode_utf8_lossy();
            Some((setting.into_owned(), text))
        })
    }
}

/// Returns the text of a plain field with this value.
pub fn shown(value: &str) -> &str {
    if value.is_empty() { EMPTY } else { value }
}

/// Returns true if a browser could have sent `sent` for a field that began with `shown`.
pub fn is_untouched(shown: &str, sent: &str) -> bool {
    let normal = |text: &str| text.replace("\r\n", "\n").replace('\r', "\n").replace('\0', "\u{fffd}");
    normal(shown) == normal(sent)
}

fn typed(text: &str) -> String {
    if text == EMPTY { String::new() } else { text.replace("\r\n", "\n") }
}

/// Returns the stored settings with the changes of the form.
pub fn apply(stored: &Settings, form: &Form) -> Settings {
    let mut draft = stored.clone();
    for (name, _) in Field::Removal.all(form) {
        draft.remove(&name);
    }
    for (name, text) in Field::Masked.all(form).filter(|(_, text)| !text.is_empty()) {
        draft.insert(name, typed(text));
    }

    for (name, text) in Field::Plain.all(form) {
        if text.is_empty() {
            draft.remove(&name);
        } else if !stored.get(&name).is_some_and(|value| is_untouched(shown(value), text)) {
            draft.insert(name, typed(text));
        }
    }
    draft
}

/// Returns the new values, and `None` for each removed setting.
pub fn changes(stored: &Settings, draft: &Settings) -> BTreeMap<String, Option<String>> {
    let changed = stored.keys().chain(draft.keys()).filter(|name| stored.get(*name) != draft.get(*name));
    changed.map(|name| (name.clone(), draft.get(name).cloned())).collect()
}

/// Returns the names in the setting `list`, which is `transforms` or `predicates`.
pub fn aliases<'a>(settings: &'a Settings, list: &str) -> Vec<&'a str> {
    let names = settings.get(list).into_iter().flat_map(|names| names.split(',')).map(str::trim);
    names.filter(|name| !name.is_empty()).collect()
}

/// Adds a transformation or a predicate at the end of its list, under a name that no setting uses.
pub fn add_step(settings: &mut Settings, list: &str, class: &str) {
    let short = class.rsplit('.').next().and_then(|name| name.split('$').next()).unwrap_or_default();
    let mut names = aliases(settings, list);
    let mut alias = short.to_owned();
    for number in 2.. {
        let prefix = format!("{list}.{alias}.");
        if !names.contains(&alias.as_str()) && !settings.keys().any(|name| name.starts_with(&prefix)) {
            break;
        }
        alias = format!("{short}{number}");
    }

    names.push(&alias);
    let names = names.join(",");
    settings.insert(list.to_owned(), names);
    settings.insert(format!("{list}.{alias}.type"), class.to_owned());
}

/// Removes a transformation or a predicate with its settings. The name of another one may begin like its settings.
pub fn remove_step(settings: &mut Settings, list: &str, alias: &str) {
    let mut others = aliases(settings, list);
    others.retain(|other| *other != alias);

    let prefix = format!("{list}.{alias}.");
    let longer = others.iter().filter(|other| other.len() > alias.len());
    let kept: Vec<String> = longer.map(|other| format!("{list}.{other}.")).collect();
    let names = others.join(",");

    settings.retain(|name, _| !name.starts_with(&prefix) || kept.iter().any(|other| name.starts_with(other)));
    match names.is_empty() {
        true => settings.remove(list),
        false => settings.insert(list.to_owned(), names),
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(pairs: &[(&str, &str)]) -> Settings {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn a_field_changes_its_setting_only_if_it_was_touched() {
        use Field::{Masked, Plain, Removal};
        let name = "a b\n%41";
        for (stored, fields, expected) in [
            (None, vec![(Plain, "")], None),
            (Some(""), vec![(Plain, EMPTY)], Some("")),
            (Some(EMPTY), vec![(Plain, EMPTY)], Some(EMPTY)),
            (Some("a\r\nb\rc\n\0"), vec![(Plain, "a\nb\r\nc\n\u{fffd}")], Some("a\r\nb\rc\n\0")),
            (Some("kept"), vec![], Some("kept")),
            (Some("secret"), vec![(Masked, "")], Some("secret")),
            (None, vec![(Plain, EMPTY)], Some("")),
            (Some(""), vec![(Plain, "")], None),
            (Some("a"), vec![(Plain, " ${file:b}\r\n")], Some(" ${file:b}\n")),
            (Some("secret"), vec![(Masked, " new ")], Some(" new ")),
            (Some("secret"), vec![(Masked, ""), (Removal, "on")], None),
        ] {
            let mut body = form_urlencoded::Serializer::new(String::new());
            body.extend_pairs(fields.iter().map(|(field, text)| (field.name(name), text)));
            let stored = settings(&Vec::from_iter(stored.map(|value| (name, value))));

            let draft = apply(&stored, &Form::parse(body.finish().as_bytes()));
            assert_eq!(draft, settings(&Vec::from_iter(expected.map(|value| (name, value)))), "{fields:?}");
            assert_eq!(changes(&stored, &draft).is_empty(), stored == draft);
        }
    }

    #[test]
    fn steps_leave_the_settings_of_others() {
        let before = settings(&[("t", "Cast.x"), ("t.Cast.x.type", "X"), ("t.Cast2.left", "1")]);
        let mut draft = before.clone();
        add_step(&mut draft, "t", "a.b.Cast$Value");
        assert_eq!(draft["t"], "Cast.x,Cast3");
        assert_eq!(draft["t.Cast3.type"], "a.b.Cast$Value");

        remove_step(&mut draft, "t", "Cast3");
        remove_step(&mut draft, "t", "Cast");
        assert_eq!(draft, before);
    }
}

//! The include lists and exclude lists.

use crate::{TableName, settings};
use klamm_connect_api::is_sink_table;
use klamm_connect_core::{Key, Problem, Settings, pattern::Patterns};

/// It does not know the system's own schemas. Matching is slow, so callers keep the answers.
pub struct Filter {
    namespaces: Selection,
    tables: Selection,
    columns: Selection,
}

impl Filter {
    pub(crate) fn of(settings: &Settings, namespace_lists: &[Key; 2]) -> Result<Self, Problem> {
        Ok(Self {
            namespaces: Selection::of(settings, namespace_lists)?,
            tables: Selection::of(settings, &settings::TABLE_LISTS)?,
            columns: Selection::of(settings, &settings::COLUMN_LISTS)?,
        })
    }

    pub fn has_namespace(&self, namespace: &str) -> Result<bool, Problem> {
        self.namespaces.has(namespace)
    }

    pub fn has_table(&self, name: &TableName) -> Result<bool, Problem> {
        Ok(!is_sink_table(&name.table)
            && self.has_namespace(&name.namespace)?
            && self.tables.has(&name.to_string())?)
    }

    pub(crate) fn excludes_column(&self, qualified: &str) -> Result<bool, Problem> {
        self.columns.excluded.matches(qualified)
    }

    /// An excluded column can still be part of a key.
    pub fn has_column(&self, table: &TableName, column: &str) -> Result<bool, Problem> {
        self.columns.has(&format!("{table}.{column}"))
    }
}

/// An include list and an exclude list.
pub struct Selection {
    included: Patterns,
    excluded: Patterns,
}

impl Selection {
    pub fn of(settings: &Settings, [include, exclude]: &[Key; 2]) -> Result<Self, Problem> {
        let included = patterns(include.name, settings.text(include))?;
        let excluded = patterns(exclude.name, settings.text(exclude))?;

        if !included.is_empty() && !excluded.is_empty() {
            return Err(Problem::error(
                exclude.name,
                format!("cannot be set together with {}", include.name),
            ));
        }
        Ok(Self { included, excluded })
    }

    pub fn has(&self, name: &str) -> Result<bool, Problem> {
        Ok((self.included.is_empty() || self.included.matches(name)?) && !self.excluded.matches(name)?)
    }
}

/// `\,` is a comma inside of an entry.
pub fn entries(list: &str) -> Vec<String> {
    let list = list.replace("\\,", "\0");
    let texts = list.split(',').map(str::trim).filter(|text| !text.is_empty());

    texts.map(|text| text.replace('\0', ",")).collect()
}

/// Returns the name that an entry spells, or `None` if it is a wider pattern. A bare dot counts as a dot.
#[must_use]
pub fn plain_name(entry: &str) -> Option<String> {
    let entry = entry.trim_start_matches('^').replace("[.]", ".");
    let mut letters = entry.chars();
    let mut name = String::new();

    while let Some(letter) = letters.next() {
        match letter {
            '\\' => name.push(letters.next().filter(|escaped| !escaped.is_alphanumeric())?),
            '$' if letters.as_str().is_empty() => {}
            '*' | '+' | '?' | '[' | '(' | '{' | '|' | '^' | '$' => return None,
            _ => name.push(letter),
        }
    }
    Some(name)
}

/// Returns an entry whose [`plain_name`] is `name`.
#[must_use]
pub fn plain_entry(name: &str) -> String {
    let escape =
        |letter: char| r"\*+?[](){}|^$,".contains(letter).then_some('\\').into_iter().chain([letter]);
    name.chars().flat_map(escape).collect()
}

/// Debezium's patterns ignore case.
pub fn patterns(setting: &str, list: &str) -> Result<Patterns, Problem> {
    let texts: Vec<_> = entries(list).iter().map(|text| format!("(?i){text}")).collect();

    Patterns::new(setting, &texts.iter().map(String::as_str).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_entry_can_name_any_table() {
        let name = r"shop.a$1 (old,\[2])";
        let entry = super::plain_entry(name);

        assert_eq!(super::plain_name(&super::entries(&entry)[0]).as_deref(), Some(name));
        assert_eq!(super::patterns("list", &entry).unwrap().matches(name), Ok(true));
    }

    #[test]
    fn an_entry_is_a_name_unless_it_matches_others() {
        for entry in ["shop.a-1", r"shop\.a\-1", "^shop[.]a-1$"] {
            assert_eq!(super::plain_name(entry).as_deref(), Some("shop.a-1"), "{entry}");
        }
        for entry in ["shop.*", r"shop.a\d", "shop.(a|b)", "shop.a{2}", "shop.[ab]"] {
            assert_eq!(super::plain_name(entry), None, "{entry}");
        }
    }
}

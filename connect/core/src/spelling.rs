//! Names that are abbreviated, misspelled or unknown.

use crate::{Key, Problem, Settings};

/// Kafka accepts the full name of a class, its last part, and that part without a suffix such as `Connector`.
fn spellings<'a>(class: &'a str, suffix: &str) -> [&'a str; 3] {
    let simple = class.rsplit('.').next().unwrap_or(class);
    [class, simple, simple.strip_suffix(suffix).unwrap_or(simple)]
}

#[must_use]
pub fn resolve_class(given: &str, classes: &[&str], suffix: &str) -> bool {
    classes.iter().any(|class| spellings(class, suffix).contains(&given.trim()))
}

/// The class with a name that is one letter away. A name that differs more, or in its first letter, is likely that
/// of a plug-in: `SqsSinkConnector` and `BsonConverter` exist. No plug-in has quotes in its name.
pub fn misspelled_class<'a>(
    given: &str,
    classes: impl IntoIterator<Item = &'a str>,
    suffix: &str,
) -> Option<&'a str> {
    let (given, initial) = (given.trim().trim_matches(['"', '\'']), |name: &str| {
        name.bytes().next().map(|byte| byte.to_ascii_lowercase())
    });
    classes.into_iter().find(|class| {
        let names = spellings(class, suffix).into_iter().filter(|name| initial(name) == initial(given));
        closest(given, names, 1).is_some()
    })
}

/// Returns the most similar name, if at most a third of the letters and at most three differ.
pub fn nearest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    closest(word, known, (word.len() / 3).clamp(1, 3))
}

fn closest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>, most: usize) -> Option<&'a str> {
    let plain = |name: &str| name.to_lowercase().replace(['_', '-'], ".");
    let candidates = known.into_iter().filter(|name| name.len().abs_diff(word.len()) <= most);
    let distances = candidates.map(|name| (strsim::osa_distance(&plain(word), &plain(name)), name));
    distances.min().filter(|(distance, _)| *distance <= most).map(|(_, name)| name)
}

/// Java's worker ignores unknown settings, and its files must keep working, so these are warnings. If one was meant
/// as a setting that is needed, that setting has an error of its own.
#[must_use]
pub fn unknown_settings(settings: &Settings, keys: &[&[Key]], prefixes: &[&str]) -> Vec<Problem> {
    let problem = |name: &String| Problem::unknown_setting(name, nearest(name, unset(settings, keys)));
    let is_passed_on = |name: &str| prefixes.iter().any(|prefix| name.starts_with(prefix));
    unknown(settings, keys).filter(|name| !is_passed_on(name)).map(problem).collect()
}

/// Only those unknown settings that are one letter away from a setting which is not given.
#[must_use]
pub fn misspelled_settings(settings: &Settings, keys: &[&[Key]]) -> Vec<Problem> {
    let problem = |name: &String| {
        closest(name, unset(settings, keys), 1).map(|meant| Problem::unknown_setting(name, Some(meant)))
    };
    unknown(settings, keys).filter_map(problem).collect()
}

fn unknown<'a>(settings: &'a Settings, keys: &[&[Key]]) -> impl Iterator<Item = &'a String> {
    settings.0.keys().filter(move |name| keys.iter().copied().flatten().all(|key| key.name != **name))
}

fn unset(settings: &Settings, keys: &[&[Key]]) -> Vec<&'static str> {
    let names = keys.iter().copied().flatten().map(|key| key.name);
    names.filter(|name| !settings.0.contains_key(*name)).collect()
}

const UNKNOWN: &str = "is unknown and has no effect";
const HINT: &str = "; did you mean ";

impl Problem {
    #[must_use]
    pub fn unknown_setting(name: &str, meant: Option<&str>) -> Self {
        let hint = meant.map(|meant| format!("{HINT}{meant}?")).unwrap_or_default();
        Self::warning(name, format!("{UNKNOWN}{hint}"))
    }

    /// For a problem in [`Settings::below`]. The setting that it suggests gets the prefix too.
    #[must_use]
    pub fn with_prefix(mut self, prefix: &str) -> Self {
        self.key.insert_str(0, prefix);
        if self.message.strip_prefix(UNKNOWN).is_some_and(|rest| rest.starts_with(HINT)) {
            self.message.insert_str(UNKNOWN.len() + HINT.len(), prefix);
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Severity, Type};

    #[test]
    fn an_unknown_setting_is_a_warning_with_the_nearest_name() {
        let keys = [Key::optional("connection.password", Type::Password, "")];
        let settings = Settings::from([("connection.passsword", "x"), ("driver.x", "1"), ("other", "1")]);
        let problems = unknown_settings(&settings, &[&keys], &["driver."]);
        assert_eq!(problems[0].message, "is unknown and has no effect; did you mean connection.password?");
        let severities: Vec<_> = problems.iter().map(|problem| problem.severity).collect();
        assert_eq!(severities, [Severity::Warning; 2]);
        assert_eq!(misspelled_settings(&settings, &[&keys]), problems[..1]);
    }

    #[test]
    fn a_suggested_setting_gets_the_prefix_and_a_suggested_value_does_not() {
        let shown = |problem: Problem| problem.with_prefix("a.").to_string();

        let setting = Problem::unknown_setting("feild", Some("field"));
        assert_eq!(shown(setting), "a.feild: is unknown and has no effect; did you mean a.field?");

        let value = Problem::error("type", "is unknown; did you mean Cast?");
        assert_eq!(shown(value), "a.type: is unknown; did you mean Cast?");
    }

    #[test]
    fn each_spelling_of_a_class_gets_a_hint() {
        let is_meant = |name| misspelled_class(name, ["org.kafka.JsonConverter"], "Converter").is_some();
        for name in [
            "org.kafak.JsonConverter",
            "JsonConvertor",
            "JSONConverter",
            "Jsno",
            "\"org.kafka.JsonConverter\"",
            "'Json'",
        ] {
            assert!(is_meant(name), "{name}");
        }
        for name in ["BsonConverter", "com.acme.JsonConverter", "JsonataConverter"] {
            assert!(!is_meant(name), "{name}");
        }
    }
}

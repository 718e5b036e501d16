//! Names that are abbreviated, misspelled or unknown.

use crate::{Key, Problem, Settings};

/// Kafka accepts the full name of a class, its last part, and that part without a suffix such as `Connector`.
#[must_use]
pub fn resolve_class(given: &str, classes: &[&str], suffix: &str) -> bool {
    classes.iter().any(|class| {
        let simple = class.rsplit('.').next().unwrap_or(class);
        [*class, simple, simple.strip_suffix(suffix).unwrap_or(simple)].contains(&given.trim())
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

/// A name that is one letter away from a setting which is not given is an error. Other unknown names are warnings,
/// because files for Java's connectors have settings that only those know.
#[must_use]
pub fn unknown_settings(settings: &Settings, keys: &[&[Key]], prefixes: &[&str]) -> Vec<Problem> {
    let names = || keys.iter().copied().flatten().map(|key| key.name);
    let unset = || names().filter(|name| !settings.0.contains_key(*name));
    let is_known =
        |name: &str| names().any(|one| one == name) || prefixes.iter().any(|one| name.starts_with(one));
    let problem = |name: &String| match (closest(name, unset(), 1), nearest(name, unset())) {
        (Some(meant), _) => Problem::error(name, format!("is unknown; did you mean {meant}?")),
        (_, Some(meant)) => {
            Problem::warning(name, format!("is unknown and has no effect; did you mean {meant}?"))
        }
        _ => Problem::warning(name, "is unknown and has no effect"),
    };
    settings.0.keys().filter(|name| !is_known(name)).map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Severity, Type};

    #[test]
    fn a_misspelled_setting_is_an_error_and_a_foreign_one_a_warning() {
        let keys = [Key::optional("connection.password", Type::Password, "")];
        let settings = Settings::from([("connection.passsword", "x"), ("driver.x", "1"), ("other", "1")]);
        let problems = unknown_settings(&settings, &[&keys], &["driver."]);
        assert_eq!(problems[0].message, "is unknown; did you mean connection.password?");
        let severities: Vec<_> = problems.iter().map(|problem| problem.severity).collect();
        assert_eq!(severities, [Severity::Error, Severity::Warning]);
    }
}

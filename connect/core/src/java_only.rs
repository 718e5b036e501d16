//! Settings that only the Java connector of a class has. To ignore one would change what the connector does.

use crate::{Problem, Settings};

const NEEDS_JAVA: &str = "needs Kafka's Java worker";

impl Problem {
    #[must_use]
    pub fn needs_java(key: impl Into<String>) -> Self {
        Self::error(key, NEEDS_JAVA)
    }

    #[must_use]
    pub fn feature_needs_java(key: &str, feature: &str) -> Self {
        Self::error(key, format!("{feature} {NEEDS_JAVA}"))
    }

    /// Returns true if the remedy is Java's worker, and not another value.
    #[must_use]
    pub fn is_java_only(&self) -> bool {
        self.message.ends_with(NEEDS_JAVA)
    }
}

impl Settings {
    /// Each of `features` is `name`, `prefix.` or `name=value`. An empty value and `false` select no feature.
    #[must_use]
    pub fn java_features(&self, features: &[&str]) -> Vec<Problem> {
        let selects = |name: &str, value: &str, feature: &str| match feature.split_once('=') {
            Some((key, selected)) => key == name && selected.eq_ignore_ascii_case(value),
            None if value.is_empty() || value.eq_ignore_ascii_case("false") => false,
            None => name == feature || (feature.ends_with('.') && name.starts_with(feature)),
        };
        let used = self
            .0
            .iter()
            .filter(|(name, value)| features.iter().any(|feature| selects(name, value.trim(), feature)));
        used.map(|(name, _)| Problem::needs_java(name)).collect()
    }

    /// Reports those of `names` whose value is a class outside of `package`.
    #[must_use]
    pub fn foreign_classes(&self, names: &[&str], package: &str) -> Vec<Problem> {
        let is_foreign = |class: &String| class.contains('.') && !class.trim().starts_with(package);
        let foreign = names.iter().filter(|name| self.0.get(**name).is_some_and(is_foreign));
        foreign.map(|name| Problem::needs_java(*name)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_feature_that_is_used_needs_java() {
        let features = ["upsert", "proxy.", "codec=lzo"];
        for (name, value, count) in [
            ("upsert", "true", 1),
            ("upsert", "False ", 0),
            ("upsert.x", "true", 0),
            ("proxy.host", "a", 1),
            ("proxy.host", "", 0),
            ("codec", "LZO", 1),
            ("codec", "gzip", 0),
        ] {
            assert_eq!(
                Settings::from([(name, value)]).java_features(&features).len(),
                count,
                "{name}={value}"
            );
        }
        let classes = Settings::from([("a", "io.own.Json"), ("b", "com.other.Json"), ("c", "Json")]);
        assert_eq!(classes.foreign_classes(&["a", "b", "c", "d"], "io.own."), [Problem::needs_java("b")]);
    }
}

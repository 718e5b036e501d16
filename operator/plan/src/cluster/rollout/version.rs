//! Comparison of versions.

/// A version `major.minor.patch`, with an optional `-suffix` for a pre-release. The order is that of semantic versioning.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::cluster) struct Version {
    numbers: [u64; 3],
    /// False for pre-releases, which come before the release.
    released: bool,
    suffix: Vec<Part>,
}

/// Identifier between the dots of a suffix. Numbers come before words.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Number(u64),
    Word(String),
}

impl Version {
    /// Returns `None` if `text` is not a version.
    pub(in crate::cluster) fn parse(text: &str) -> Option<Self> {
        let text = text.split_once('+').map_or(text, |(version, _build)| version);
        let (numbers, suffix) =
            text.split_once('-').map_or((text, None), |(before, after)| (before, Some(after)));
        let numbers: Vec<u64> = numbers.split('.').map(str::parse).collect::<Result<_, _>>().ok()?;
        let part = |part: &str| part.parse().map_or_else(|_| Part::Word(part.to_owned()), Part::Number);
        Some(Self {
            numbers: numbers.try_into().ok()?,
            released: suffix.is_none(),
            suffix: suffix.into_iter().flat_map(|suffix| suffix.split('.')).map(part).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_ordered() {
        let ordered =
            ["0.1.0-alpha", "0.1.0-rc.2", "0.1.0-rc.10", "0.1.0", "0.1.2", "0.2.0", "0.10.0", "1.0.0"];
        for pair in ordered.windows(2) {
            assert!(Version::parse(pair[0]) < Version::parse(pair[1]), "{pair:?}");
        }
        assert_eq!(Version::parse("0.1.0+build"), Version::parse("0.1.0"));
        for text in ["", "nightly", "0.1", "0.1.0.1", "v0.1.0", "0.x.0"] {
            assert_eq!(Version::parse(text), None, "{text}");
        }
    }
}

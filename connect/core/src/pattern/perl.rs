//! Spellings of Perl and Python, such as `(?P<name>…)` and `[[:alpha:]]`. Java has no use for them, but connectors with
//! them have run on the native worker, and must go on.

use super::translate::{Groups, Translation};

/// Java reads `[[:alpha:]]` as a colon or one of four letters, which no author means.
pub fn has_posix_class(pattern: &str) -> bool {
    const NAMES: &str = "alnum alpha ascii blank cntrl digit graph lower print punct space upper word xdigit";

    NAMES.split(' ').any(|name| pattern.contains(&format!("[:{name}:]")))
}

/// Takes a pattern as it is. The grammar of `regex` decides, because `fancy-regex` also takes mistakes such as `a{`.
pub fn read(pattern: &str) -> Option<Translation> {
    let regex = regex::Regex::new(pattern).ok()?;
    super::compile(pattern).ok()?; // only `regex` takes `a**`

    let named = regex.capture_names().zip(0..).filter_map(|(name, number)| Some((name?.to_owned(), number)));
    let groups = Groups { count: regex.captures_len() - 1, names: named.collect(), ..Groups::default() };

    Some(Translation { source: pattern.to_owned(), groups, repeats_empty: false })
}

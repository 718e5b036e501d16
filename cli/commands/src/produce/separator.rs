//! The text between key and value.

use crate::output;
use anyhow::bail;
use memchr::memmem::find;
use serde::de::IgnoredAny;

/// As for kcat, because a tab is hard to type in a shell.
const TAB: &str = r"\t";

/// `-k` is the key itself for kcat and rpk.
const HINT: &str = "-k names the text between key and value, and --key the key of all records";

pub fn warn_if_it_is_a_word(separator: &str) {
    if separator.starts_with(char::is_alphanumeric) && separator.ends_with(char::is_alphanumeric) {
        output::progress(format_args!("klamm: each line is cut at {separator:?}: {HINT}"));
    }
}

/// Returns the key and the value. A JSON object at the start is never cut.
pub fn split<'a>(line: &'a [u8], separator: &str) -> anyhow::Result<(&'a [u8], &'a [u8])> {
    let start = object_length(line).unwrap_or(0);
    let rest = &line[start..];
    let written = find(rest, separator.as_bytes()).map(|at| (at, separator.len()));
    let tab = (separator == TAB).then(|| memchr::memchr(b'\t', rest)).flatten().map(|at| (at, 1));

    match written.into_iter().chain(tab).min() {
        Some((at, length)) => Ok((&line[..start + at], &rest[at + length..])),
        None if start > 0 && rest.trim_ascii().is_empty() && find(line, separator.as_bytes()).is_some() => {
            bail!("the line is one JSON object, which {separator:?} would cut in two; {HINT}")
        }
        None => bail!("there is no {separator:?} between key and value; {HINT}"),
    }
}

/// Returns the length of the JSON object with which the line begins.
fn object_length(line: &[u8]) -> Option<usize> {
    if !line.starts_with(b"{") {
        return None;
    }
    let mut values = serde_json::Deserializer::from_slice(line).into_iter::<IgnoredAny>();
    values.next()?.ok().map(|_| values.byte_offset())
}

#[cfg(test)]
mod tests {
    fn check(line: &str, separator: &str, expected: Option<(&str, &str)>) {
        let expected = expected.map(|(key, value)| (key.as_bytes(), value.as_bytes()));
        assert_eq!(super::split(line.as_bytes(), separator).ok(), expected, "{line}");
    }

    #[test]
    fn a_line_is_cut_at_the_first_separator_but_no_json_object() {
        check(r#"ann:{"a":1}"#, ":", Some(("ann", r#"{"a":1}"#)));
        check(r#"{"a":1}|{}"#, "|", Some((r#"{"a":1}"#, "{}")));
        check(r#"{"a":{"b":":"}}:{"c":2}"#, ":", Some((r#"{"a":{"b":":"}}"#, r#"{"c":2}"#)));
        check(r#"{"a":1} "#, " ", Some((r#"{"a":1}"#, "")));
        check(r#"{"user":"user1"}"#, "user1", None);
        check(r#"{"a":1}"#, ":", None);
    }

    #[test]
    fn a_tab_can_be_spelled() {
        check("k\ta\\tb", r"\t", Some(("k", r"a\tb")));
        check("k\\ta\tb", r"\t", Some(("k", "a\tb")));
    }
}

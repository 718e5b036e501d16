//! A request of a sequence, and its text: `ListOffsets 11 {"ReplicaId":-1}`.
//!
//! Bodies contain symbols in place of values that each broker chooses:
//!
//! | Symbol | Value |
//! |---|---|
//! | `$t0` | a topic or group of this sequence |
//! | `<$t0>` | the id of that topic |
//! | `<3>`, `<3b>` | the first and second id that the answer to request 3 revealed |
//! | `<epoch a>`, `<owned a>` | the epoch and the partitions that member `a` got last |
//! | `<folder>/data`, `<folder>/data-2` | the log directories |
//! | `now`, `now-1000` | the start of the sequence, in milliseconds |

use anyhow::{Context, Result};
use serde_json::Value;
use std::fmt::{Display, Formatter};

#[derive(Clone, Debug, PartialEq)]
pub struct Request {
    /// Name of the API, such as `ListOffsets`.
    pub api: String,
    pub version: i16,
    pub body: Value,
}

impl Display for Request {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {} {}", self.api, self.version, self.body)
    }
}

impl Request {
    pub fn parse(line: &str) -> Result<Request> {
        let mut words = line.splitn(3, ' ');
        let mut word = || words.next().context("expected: API VERSION BODY");
        let (api, version, body) = (word()?.to_owned(), word()?.parse()?, serde_json::from_str(word()?)?);
        Ok(Request { api, version, body })
    }
}

/// A sequence with a fixed content.
#[derive(Debug, PartialEq)]
pub struct Named {
    pub name: String,
    pub requests: Vec<Request>,
}

/// Parses sequences. Each begins with `# name` and has a request in each line.
pub fn parse_sequences(text: &str) -> Result<Vec<Named>> {
    let mut sequences: Vec<Named> = Vec::new();
    for line in text.lines().filter(|line| !line.trim().is_empty()) {
        if let Some(name) = line.strip_prefix("# ") {
            sequences.push(Named { name: name.to_owned(), requests: Vec::new() });
            continue;
        }
        let sequence = sequences.last_mut().context("a sequence begins with # and its name")?;
        sequence.requests.push(Request::parse(line).with_context(|| line.to_owned())?);
    }
    Ok(sequences)
}

/// Removes some requests. References to the others keep their meaning; references to removed requests become `<0>`.
pub fn without(sequence: &[Request], removed: std::ops::Range<usize>) -> Vec<Request> {
    let renumber = |number: usize| match number {
        _ if number <= removed.start => number,
        _ if number <= removed.end => 0,
        _ => number - removed.len(),
    };
    let kept = sequence.iter().enumerate().filter(|(at, _)| !removed.contains(at));
    kept.map(|(_, request)| {
        let mut request = request.clone();
        rename(&mut request.body, &|text| renumbered(text, &renumber));
        request
    })
    .collect()
}

/// Replaces each text in a value.
pub fn rename(value: &mut Value, change: &dyn Fn(&str) -> String) {
    match value {
        Value::String(text) => *text = change(text),
        Value::Array(values) => values.iter_mut().for_each(|value| rename(value, change)),
        Value::Object(fields) => fields.values_mut().for_each(|value| rename(value, change)),
        _ => {}
    }
}

fn renumbered(text: &str, renumber: &dyn Fn(usize) -> usize) -> String {
    let Some((before, rest)) = text.split_once('<') else { return text.to_owned() };
    let digits = rest.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(rest.len());
    match rest[..digits].parse() {
        Ok(number) => format!("{before}<{}{}", renumber(number), &rest[digits..]),
        Err(_) => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# a group\nJoinGroup 3 {}\nJoinGroup 4 {\"MemberId\":\"c-<1>\"}\nHeartbeat 2 {\"MemberId\":\"c-<2b>\"}\n";

    #[test]
    fn sequences_survive_as_text() {
        let sequences = parse_sequences(TEXT).unwrap();
        let lines = sequences[0].requests.iter().map(|request| format!("{request}\n"));
        assert_eq!(format!("# {}\n{}", sequences[0].name, lines.collect::<String>()), TEXT);
    }

    #[test]
    fn references_follow_their_requests() {
        let check = |removed, expected: &[&str]| {
            let sequence = parse_sequences(TEXT).unwrap().remove(0).requests;
            let rest = without(&sequence, removed);
            let members: Vec<_> =
                rest.iter().filter_map(|request| request.body["MemberId"].as_str()).collect();
            assert_eq!(members, expected);
        };
        check(0..1, &["c-<0>", "c-<1b>"]);
        check(1..2, &["c-<0b>"]);
        check(2..3, &["c-<1>"]);
    }
}

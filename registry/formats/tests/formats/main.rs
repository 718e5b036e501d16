//! Tests through the public interface. `KLAMM_FUZZ_SEED` and `KLAMM_FUZZ_ROUNDS` vary and repeat the seeded ones.

#![allow(clippy::unwrap_used, clippy::panic, clippy::disallowed_methods, clippy::disallowed_types)]

#[cfg(feature = "java-oracle")]
mod avro_java;
mod avro_pairs;
mod fuzz;
mod json_pairs;
mod limits;
mod numbers;
mod originals;
mod protobuf_pairs;
mod random;
mod records;
mod tables;
mod texts;

use klamm_registry_formats::{Format, Level, Schema, refusals};

fn parse(format: Format, text: &str) -> Schema {
    Schema::parse(format, text, &[]).unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// Returns the rules that stop `reader` from reading the records of `writer`.
fn broken_rules(reader: &Schema, writer: &Schema) -> Vec<&'static str> {
    let mut rules: Vec<_> =
        refusals(Level::Backward, reader, &[(1, writer)]).iter().map(|r| r.rule).collect();
    rules.sort_unstable();
    rules.dedup();
    rules
}

/// Quotes the words of a text, turns single quotes into double ones, and `nil` into `null`.
fn json(short: &str) -> String {
    let is_in_word = |c: char| c.is_alphanumeric() || "$_.-".contains(c);
    let quote_words = |part: &str| -> String {
        let quoted = |piece: &str| {
            let word = piece.trim_end_matches(|c| !is_in_word(c));
            match word {
                "nil" => piece.replace("nil", "null"),
                "" | "true" | "false" => piece.to_owned(),
                _ if word.starts_with(|c: char| c.is_ascii_digit() || c == '-') => piece.to_owned(),
                _ => format!("\"{word}\"{}", &piece[word.len()..]),
            }
        };
        part.split_inclusive(|c| !is_in_word(c)).map(quoted).collect()
    };
    let parts = short.split('\'').enumerate();
    parts.map(|(at, part)| if at % 2 == 1 { format!("\"{part}\"") } else { quote_words(part) }).collect()
}

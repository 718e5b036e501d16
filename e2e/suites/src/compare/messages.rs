//! Checks that Klamm's error messages begin with Kafka's, for the ordinary mistakes in `mistakes.txt`.

use super::brokers::Brokers;
use super::request::parse_sequences;
use crate::shell;
use anyhow::{Context, Result};
use serde_json::Value;
use std::collections::BTreeMap;

const MISTAKES: &str = include_str!("mistakes.txt");

/// Kafka's text for each error code.
type DefaultMessages = BTreeMap<i64, String>;

/// An error as the Java client shows it.
#[derive(Debug)]
struct Refusal<'a> {
    code: i64,
    message: &'a str,
}

/// Returns the number of sequences with a difference.
pub fn compare(brokers: &mut Brokers, jars: &str) -> Result<usize> {
    let defaults = read_default_messages(jars)?;
    let sequences = parse_sequences(MISTAKES)?;
    let mut failed = 0;
    for sequence in &sequences {
        let answers = brokers.play(&sequence.requests).with_context(|| sequence.name.clone())?;
        let mut compared = 0;
        let mut differences = Vec::new();
        for (at, request) in sequence.requests.iter().enumerate() {
            let kafka = find_refusals(&answers.kafka[at], &defaults);
            let klamm = find_refusals(&answers.klamm[at], &defaults);
            compared += kafka.len();
            if !begin_alike(&kafka, &klamm) {
                differences.push(format!("{request}\n  Kafka {kafka:?}\n  Klamm {klamm:?}"));
            }
        }

        if differences.is_empty() && compared > 0 {
            println!("ok       {} ({compared} messages)", sequence.name);
        } else {
            println!("FAILED   {} ({compared} messages)\n{}", sequence.name, differences.join("\n"));
            failed += 1;
        }
    }
    println!("{} passed, {failed} failed", sequences.len() - failed);
    Ok(failed)
}

fn read_default_messages(jars: &str) -> Result<DefaultMessages> {
    let program = "e2e/suites/src/compare/DefaultMessages.java";
    let output = shell::read(shell::command("java").args(["-XX:TieredStopAtLevel=1", "-cp", jars, program]))?;

    let mut messages = DefaultMessages::new();
    for line in output.lines() {
        let (code, message) = line.split_once(' ').context("expected: CODE MESSAGE")?;
        messages.insert(code.parse()?, message.to_owned());
    }
    Ok(messages)
}

/// Returns the errors at all levels of an answer.
fn find_refusals<'a>(answer: &'a Value, defaults: &'a DefaultMessages) -> Vec<Refusal<'a>> {
    let mut found: Vec<_> = match answer {
        Value::Object(fields) => fields.values().flat_map(|value| find_refusals(value, defaults)).collect(),
        Value::Array(values) => values.iter().flat_map(|value| find_refusals(value, defaults)).collect(),
        _ => Vec::new(),
    };

    if let Some(code) = answer["ErrorCode"].as_i64().filter(|code| *code != 0) {
        let sent = answer["ErrorMessage"].as_str().filter(|text| !text.is_empty());
        let default = defaults.get(&code).map_or("", String::as_str);
        found.push(Refusal { code, message: sent.unwrap_or(default) });
    }
    found
}

fn begin_alike(kafka: &[Refusal<'_>], klamm: &[Refusal<'_>]) -> bool {
    let mut pairs = kafka.iter().zip(klamm);
    kafka.len() == klamm.len()
        && pairs.all(|(kafka, klamm)| klamm.code == kafka.code && klamm.message.starts_with(kafka.message))
}

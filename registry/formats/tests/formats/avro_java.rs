//! Apache Avro's Java library as an oracle. `cargo xtask compare-avro` runs it.

use std::io::Write;
use std::process::{Command, Stdio};

use klamm_registry_formats::Format;

use crate::avro_pairs::schema;
use crate::random::cases;
use crate::tables::rows;
use crate::{broken_rules, parse};

/// Java gives its verdict for each pair, and also writes and reads records. Where its verdict and its reader differ,
/// the reader counts.
#[test]
fn the_java_library_agrees() {
    let table = rows(Format::Avro).into_iter().map(|row| (row.old, row.new));
    let random = cases(2000).map(|mut random| random.related(|choices| schema(choices, true)));
    let pairs: Vec<_> =
        table.chain(random).flat_map(|(old, new)| [(new.clone(), old.clone()), (old, new)]).collect();
    let answers = ask_java(pairs.iter().map(|(reader, writer)| format!("{reader}\t{writer}\n")).collect());
    assert_eq!(answers.lines().count(), pairs.len());
    let (mut compatible, mut stricter, mut wrong) = (0, 0, Vec::new());
    for ((reader, writer), answer) in pairs.iter().zip(answers.lines()) {
        let [verdict, reading, text] = answer.split('\t').collect::<Vec<_>>()[..] else { panic!("{answer}") };
        let mut rules = broken_rules(&parse(Format::Avro, reader), &parse(Format::Avro, writer));
        rules.retain(|rule| *rule != "unit-mismatch"); // Java reads a wrong number, and does not fail
        if rules.is_empty() != (verdict == "compatible" && reading == "reads") {
            wrong.push(format!("{reader} with records of {writer}: {rules:?}, Java: {verdict}, {reading}"));
        }
        assert_eq!(parse(Format::Avro, text).text(), text, "the text of another registry must stay as it is");
        compatible += usize::from(rules.is_empty());
        stricter += usize::from(!rules.is_empty() && verdict == "compatible");
    }
    println!(
        "{} pairs, {compatible} compatible, {stricter} refused because Java's reader fails",
        pairs.len()
    );
    assert!(wrong.is_empty(), "{} pairs differ:\n{}", wrong.len(), wrong[..wrong.len().min(12)].join("\n"));
}

fn ask_java(pairs: String) -> String {
    let class_path = std::env::var("AVRO_CLASS_PATH").expect("AVRO_CLASS_PATH names the jars");
    let mut java = Command::new("java")
        .args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", &class_path, "tests/AvroOracle.java"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    // It reads all of its input before it answers.
    java.stdin.take().unwrap().write_all(pairs.as_bytes()).unwrap();
    String::from_utf8(java.wait_with_output().unwrap().stdout).unwrap()
}

//! The table of settings matches the code: a setting is read if and only if the table says that it has an effect.

use klamm_settings::{GROUP, Support, TOPIC, broker_definitions};
use std::{collections::BTreeSet, fs, path::Path};

/// The source text of the broker, without tests and without the table of settings.
fn source() -> String {
    let mut text = String::new();
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut folders = vec![root.join("broker"), root.join("common")];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).expect("the folder exists") {
            let path = entry.expect("the folder is readable").path();
            let excluded = ["sim", "tests", "examples", "tests.rs", "topic.rs", "generated_keys.rs"];
            let tables = ["settings/src/broker", "settings/src/group.rs"];
            if excluded.iter().chain(&tables).any(|name| path.ends_with(name)) {
                continue;
            }
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                text += &code(&path);
            }
        }
    }
    text
}

/// The text of a file without its tests and comments.
fn code(path: &Path) -> String {
    let text = fs::read_to_string(path).expect("the file is readable");
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    code.lines().filter(|line| !line.trim_start().starts_with("//")).flat_map(|line| [line, "\n"]).collect()
}

fn is_read(source: &str, name: &str) -> bool {
    let key = format!("keys::{}", name.to_uppercase().replace('.', "_"));
    let is_whole = |(at, _): (usize, _)| !source[at + key.len()..].starts_with('_');
    source.match_indices(&key).any(is_whole) || source.contains(&format!("\"{name}\""))
}

/// It is read together with a group setting that has an effect.
fn is_default_for_groups(name: &str) -> bool {
    let honoured = GROUP.iter().filter(|one| matches!(one.support, Support::Yes));
    honoured.flat_map(|one| one.synonyms).any(|synonym| synonym.name == name)
}

#[test]
fn settings_are_read_if_they_have_an_effect() {
    let source = source();
    assert!(is_read(&source, "max.connections") && !is_read(&source, "no.such.setting"));
    assert!(is_read(&source, "controller.quorum.election.timeout.ms"));
    assert!(!is_read(&source, "controller.quorum.no.such.timeout.ms"));
    // the defaults of topic settings are read together with the topic settings
    let synonyms: BTreeSet<_> = TOPIC.iter().flat_map(|one| one.synonyms).map(|one| one.name).collect();
    let mut complaints = Vec::new();
    for one in broker_definitions().filter(|one| !synonyms.contains(one.name)) {
        let name = one.name;
        match (one.support, is_read(&source, name) || is_default_for_groups(name)) {
            (Support::Yes, false) => {
                complaints.push(format!("{name} is not read, but should have an effect"))
            }
            (Support::NoEffect(why), true) => {
                complaints.push(format!("{name} is read, but the table says: {why}"))
            }
            _ => {}
        }
    }
    assert!(complaints.is_empty(), "\n{}", complaints.join("\n"));
}

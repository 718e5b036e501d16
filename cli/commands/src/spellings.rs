//! Translates the command lines of Kafka's tools, such as `topics --create --topic orders`. An option that has only
//! another name is an alias at its definition.

use std::ffi::OsString;

/// For each command: the option that stands for its argument, and the options that stand for a subcommand. Of several
/// such options the last in this list counts, as in `--describe --members`.
const COMMANDS: [(&str, &str, &[&str]); 5] = [
    ("topics", "--topic", &["--list", "--describe", "--create", "--alter", "--delete"]),
    (
        "groups",
        "--group",
        &["--list", "--describe", "--members", "--reset-offsets", "--delete", "--delete-offsets"],
    ),
    ("acls", "", &["--list", "--add", "--remove"]),
    ("produce", "--topic", &[]),
    ("consume", "--topic", &[]),
];

/// Options of `groups` with their replacements.
const RESETS: [(&str, Option<&str>); 4] = [
    ("--to-earliest", Some("--to=start")),
    ("--to-latest", Some("--to=end")),
    ("--all-topics", None),
    ("--dry-run", None),
];

/// Options of `produce`.
const PROPERTIES: [&str; 2] = ["--property", "--reader-property"];

const SETTINGS: [&str; 2] = ["-X", "--command-property"];

/// The commands that rpk has in the singular.
const SINGULARS: [&str; 3] = ["topic", "group", "acl"];

pub fn translate(mut arguments: Vec<OsString>) -> Vec<OsString> {
    if arguments.get(1).is_some_and(|command| command == "run") {
        return arguments; // they may be those of another program
    }
    if let Some(command) = arguments.get_mut(1).filter(|word| SINGULARS.iter().any(|one| **word == **one)) {
        command.push("s");
    }
    gather_settings(&mut arguments);
    prefer_worker_file(&mut arguments);

    let found = COMMANDS.iter().find(|(name, ..)| arguments.get(1).is_some_and(|given| given == name));
    let Some(&(command, name_option, actions)) = found else { return arguments };
    let mut rest = arguments.into_iter();
    let mut translated: Vec<OsString> = rest.by_ref().take(2).collect();
    let (mut action, mut names, mut has_keys, mut separator) = (None, Vec::new(), false, "\t".to_owned());
    let is_dry_run = rest.clone().any(|word| word == "--dry-run");
    while let Some(word) = rest.next() {
        let text = word.to_str().unwrap_or_default();
        let (option, value) =
            text.split_once('=').map_or((text, None), |(option, value)| (option, Some(value)));
        if text == "--" {
            names.extend(rest.by_ref());
        } else if let Some(rank) = actions.iter().position(|action| *action == text) {
            action = action.max(Some(rank));
        } else if (!option.is_empty() && option == name_option) || (text == "-t" && name_option == "--topic")
        {
            names.extend(value.map(OsString::from).or_else(|| rest.next()));
        } else if let Some((_, new)) = RESETS.iter().find(|(old, _)| command == "groups" && *old == text) {
            translated.extend(new.map(OsString::from));
        } else if is_dry_run && command == "groups" && text == "--execute" {
            // the preview wins
        } else if command == "produce" && PROPERTIES.contains(&option) {
            let property = value.map(OsString::from).or_else(|| rest.next()).unwrap_or_default();
            match property.to_str().and_then(|property| property.split_once('=')) {
                Some(("parse.key" | "print.key", value)) => has_keys = value.eq_ignore_ascii_case("true"),
                Some(("key.separator", value)) => value.clone_into(&mut separator),
                _ => translated.extend([option.into(), property]), // clap refuses it
            }
        } else {
            translated.push(word);
        }
    }
    if let Some(rank) = action {
        translated.insert(2, actions[rank].trim_start_matches('-').into());
    }
    translated.extend(has_keys.then(|| format!("--key-separator={separator}").into()));
    translated.extend((!names.is_empty()).then(|| "--".into()));
    translated.extend(names);
    translated
}

/// A worker's file may be called like a newer command. An empty one comes from `klamm connect list > list`.
fn prefer_worker_file(arguments: &mut [OsString]) {
    if let [_, command, word, ..] = arguments
        && *command == "connect"
        && let Some(name) = ["list", "pause", "resume", "restart", "stop", "delete", "offsets"]
            .into_iter()
            .find(|name| *word == **name)
        && std::fs::metadata(name).is_ok_and(|file| file.is_file() && file.len() > 0)
    {
        *word = format!("./{name}").into();
    }
}

/// Moves each `-X` behind the subcommand. Clap would drop those before it if there is also one after it.
fn gather_settings(arguments: &mut Vec<OsString>) {
    let end = arguments.iter().position(|word| word == "--").unwrap_or(arguments.len());
    let after = arguments.split_off(end);

    let mut settings = Vec::new();
    let mut words = std::mem::take(arguments).into_iter();
    while let Some(word) = words.next() {
        let text = word.to_str().unwrap_or_default();
        if SETTINGS.contains(&text) {
            settings.push(word);
            settings.extend(words.next());
        } else if SETTINGS.iter().any(|option| text.starts_with(option)) {
            settings.push(word);
        } else {
            arguments.push(word);
        }
    }
    arguments.extend(settings.into_iter().chain(after));
}

#[cfg(test)]
mod tests {
    fn check(given: &str, expected: &str) {
        let words = super::translate(format!("klamm {given}").split(' ').map(Into::into).collect());
        assert_eq!(words[1..].join(" ".as_ref()), *expected);
    }

    #[test]
    fn kafkas_command_lines_are_translated() {
        check("topics --topic a --create --partitions 3", "topics create --partitions 3 -- a");
        check("topics describe --topic=a", "topics describe -- a");
        check("groups --describe --members --group g", "groups members -- g");
        check(
            "groups --reset-offsets --group g --topic a --to-earliest",
            "groups reset-offsets --topic a --to=start -- g",
        );
        check("groups reset g --execute --dry-run", "groups reset g");
        check("acls --add --topic a", "acls add --topic a");
        check(
            "produce --property key.separator=: --property parse.key=true a",
            "produce a --key-separator=:",
        );
        check("produce a --property=parse.headers=true", "produce a --property parse.headers=true");
        check("consume -t a -K :", "consume -K : -- a");
        check("topic describe -t a", "topics describe -- a");
        check("group reset g -t a", "groups reset g -t a");
        check("consume a -- --topic", "consume a -- --topic");
        check("users -X a=1 -Xb=2 set -X c=3 -- -X", "users set -X a=1 -Xb=2 -X c=3 -- -X");
        check("run python -X dev a.py", "run python -X dev a.py");
        check("schemas --list", "schemas --list");
    }
}

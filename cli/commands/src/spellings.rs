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

const PROPERTIES: [&str; 3] = ["--property", "--reader-property", "--formatter-property"];

pub fn translate(arguments: Vec<OsString>) -> Vec<OsString> {
    let found = COMMANDS.iter().find(|(name, ..)| arguments.get(1).is_some_and(|given| given == name));
    let Some(&(command, name_option, actions)) = found else { return arguments };
    let mut rest = arguments.into_iter().peekable();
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
        } else if !option.is_empty() && option == name_option {
            names.extend(value.map(OsString::from).or_else(|| rest.next()));
        } else if let Some((_, new)) = RESETS.iter().find(|(old, _)| command == "groups" && *old == text) {
            translated.extend(new.map(OsString::from));
        } else if is_dry_run && command == "groups" && text == "--execute" {
            // the preview wins
        } else if let Some(property) =
            rest.peek().and_then(|next| next.to_str()).filter(|_| PROPERTIES.contains(&text))
        {
            match property.split_once('=') {
                Some(("parse.key" | "print.key", value)) => has_keys = value.eq_ignore_ascii_case("true"),
                Some(("key.separator", value)) => value.clone_into(&mut separator),
                _ => translated.push(word.clone()), // clap refuses it
            }
            rest.next();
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
        check("consume a --property print.offset=true", "consume a --property");
        check("consume a -- --topic", "consume a -- --topic");
        check("schemas --list", "schemas --list");
    }
}

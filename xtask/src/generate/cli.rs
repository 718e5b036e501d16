//! `docs/reference/cli.md`, from the help that clap derives from the definitions of the programs' arguments.

use std::path::PathBuf;

use anyhow::{Context, Result, bail};

use super::Generated;
use crate::shell;

const HEAD: &str = "<!-- Generated from the help of the programs by `cargo xtask gen cli`. -->
# Command line

`klamm` runs a cluster on one machine, and works with the topics, records and groups of any Kafka cluster.
[`klamm-broker`](#klamm-broker) is the broker.

- Every command has `--help`, and both programs have `--version`.
- `env` names a variable that applies if the option is absent.
- `klamm` exits with 0 after a success, with 1 after a failure, and with 2 if it was called wrongly.
";

pub fn generate() -> Result<Generated> {
    shell::build(&["--bin", "klamm", "--bin", "klamm-broker"])?;
    let mut page = HEAD.to_owned();
    for program in ["klamm", "klamm-broker"] {
        page += &sections(program, &[], &[])?;
    }
    Ok(Generated { files: vec![(PathBuf::from("docs/reference/cli.md"), page)], folder: None })
}

/// The sections of a command and of all commands below it. `inherited` are the options of its parent.
fn sections(program: &str, words: &[&str], inherited: &[Entry]) -> Result<String> {
    let name = [&[program], words].concat().join(" ");
    let mut command = shell::command(shell::target().join("debug").join(program));
    // The help shows the present value of each variable.
    let text = shell::read(command.env_clear().args(words).arg("-h"))?;
    let help = Help::parse(&text).with_context(|| format!("the help of {name}"))?;
    let mut text = help.section(&name, inherited);
    for command in &help.commands {
        text += &sections(program, &[words, &[&command.name]].concat(), &help.options)?;
    }
    Ok(text)
}

/// A command, an argument or an option.
#[derive(PartialEq)]
struct Entry {
    name: String,
    meaning: String,
}

struct Help {
    about: String,
    usage: String,
    commands: Vec<Entry>,
    /// Includes the positional arguments.
    options: Vec<Entry>,
}

impl Help {
    fn parse(text: &str) -> Result<Self> {
        let (about, rest) = text.split_once("\n\nUsage: ").context("it has no usage")?;
        let mut paragraphs = rest.trim_end().split("\n\n");
        let usage: Vec<_> = paragraphs.next().unwrap_or_default().lines().map(str::trim).collect();
        let (mut commands, mut options) = (Vec::new(), Vec::new());
        for paragraph in paragraphs {
            match paragraph.split_once(":\n") {
                Some(("Commands", lines)) => commands.extend(entries(lines)),
                Some(("Arguments" | "Options", lines)) => options.extend(entries(lines)),
                _ => bail!("the page has no place for: {paragraph}"),
            }
        }
        Ok(Self { about: about.to_owned(), usage: usage.join("\n"), commands, options })
    }

    fn section(&self, name: &str, inherited: &[Entry]) -> String {
        let level = "#".repeat(1 + name.split(' ').count());
        let mut text = format!("\n{level} {name}\n\n{}.\n\n```text\n{}\n```\n", self.about, self.usage);
        let own: Vec<_> = self.options.iter().filter(|option| !inherited.contains(option)).collect();
        text += &table("Argument", &own, |option| format!("`{option}`"));
        if let Some((parent, _)) = name.rsplit_once(' ').filter(|_| own.len() < self.options.len()) {
            text += &format!("\nThe options of [`{parent}`](#{}) apply too.\n", parent.replace(' ', "-"));
        }
        let link = |command: &str| format!("[`{command}`](#{}-{command})", name.replace(' ', "-"));
        text + &table("Command", &self.commands.iter().collect::<Vec<_>>(), link)
    }
}

/// The entries of a paragraph, without those that clap adds.
fn entries(lines: &str) -> Vec<Entry> {
    // If an option is long, clap puts each meaning on the next line, with this margin.
    let lines = lines.replace("\n          ", "  ");
    let cells = lines.lines().map(str::trim).map(|line| line.split_once("  ").unwrap_or((line, "")));
    cells
        .filter(|(name, _)| !["help", "-h, --help", "-V, --version"].contains(name))
        .map(|(name, meaning)| Entry { name: name.to_owned(), meaning: meaning.trim().replace("=]", "]") })
        .collect()
}

fn table(title: &str, entries: &[&Entry], first_cell: impl Fn(&str) -> String) -> String {
    if entries.is_empty() {
        return String::new();
    }
    let row = |entry: &&Entry| {
        let meaning = entry.meaning.replace('|', "\\|").replace('*', "\\*").replace('<', "&lt;");
        format!("| {} | {meaning} |\n", first_cell(&entry.name))
    };
    format!("\n| {title} | Meaning |\n|---|---|\n{}", entries.iter().map(row).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_section_leaves_out_the_options_of_its_parent() {
        let parent = Help::parse("Topics\n\nUsage: k t\n\nOptions:\n  -b <B>  Brokers [env: B=]\n").unwrap();
        let text = "Create\n\nUsage: k t c <NAME>\n\nArguments:\n  <NAME>  \n\n\
            Options:\n      --all   a|b\n  -b <B>      Brokers [env: B=]\n  -h, --help  Print help\n";
        assert_eq!(
            Help::parse(text).unwrap().section("k t c", &parent.options),
            "\n#### k t c\n\nCreate.\n\n```text\nk t c <NAME>\n```\n\n| Argument | Meaning |\n|---|---|\n\
            | `<NAME>` |  |\n| `--all` | a\\|b |\n\nThe options of [`k t`](#k-t) apply too.\n"
        );
    }

    #[test]
    fn a_meaning_may_stand_on_the_next_line() {
        let found = entries("      --key <K>\n          Key\n  -h, --help\n          Print help");
        assert!(found == [Entry { name: "--key <K>".into(), meaning: "Key".into() }]);
    }

    #[test]
    fn an_unknown_paragraph_is_not_dropped() {
        assert!(Help::parse("A\n\nUsage: k\n\nExamples:\n  k\n").is_err());
    }
}

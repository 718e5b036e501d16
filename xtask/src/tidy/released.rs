//! The generated references keep the names of the last release. A changed default or metric needs a reason.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};

use crate::{revision::LAST_RELEASE, shell};

const PAGES: [&str; 8] = [
    "cli",
    "connectors",
    "custom-resources",
    "health-checks",
    "kafka-metrics",
    "metrics",
    "operator-metrics",
    "settings",
];

struct Change {
    name: &'static str,
    /// The new value. A further change needs a new reason.
    to: &'static str,
    reason: &'static str,
}

const CHANGES: &[Change] = &[
    Change {
        name: "settings: Brokers: broker.session.timeout.ms",
        to: "`9000`",
        reason: "It is Kafka's default. With 600 ms, a short pause of a host fenced its broker.",
    },
    Change {
        name: "metrics: klamm_disks_demoted",
        to: "gauge: Log directories that are demoted, including their probation",
        reason: "It still counts demoted directories, but their replicas now rejoin the ISRs during the probation.",
    },
];

/// Each name with its default, or with the type and description of its metric. Other values are empty.
type Names = BTreeMap<String, String>;

pub fn check() -> Result<Vec<String>> {
    let mut released = Names::new();
    let mut present = Names::new();
    for page in PAGES {
        let file = format!("docs/reference/{page}.md");
        let text = shell::read(shell::command("git").arg("show").arg(format!("{LAST_RELEASE}:{file}")))
            .context("the comparison with the last release needs the history: run `git fetch --unshallow`")?;
        let found = names(page, &text);
        ensure!(!found.is_empty(), "{file} of {LAST_RELEASE} has no table of names");

        released.extend(found);
        present.extend(names(page, &std::fs::read_to_string(shell::root().join(&file)).context(file)?));
    }
    Ok(compare(&released, &present, CHANGES))
}

fn compare(released: &Names, present: &Names, changes: &[Change]) -> Vec<String> {
    let mut complaints = Vec::new();
    for (name, before) in released {
        let Some(now) = present.get(name) else {
            complaints.push(format!("{name} was released, and is gone"));
            continue;
        };
        let has_reason =
            changes.iter().any(|one| one.name == name && one.to == now && !one.reason.is_empty());
        if now != before && !has_reason {
            complaints
                .push(format!("{name} has changed from {before:?} to {now:?}: give a reason in {}", file!()));
        }
    }

    let stale = changes.iter().filter(|one| released.get(one.name) == present.get(one.name));
    complaints.extend(stale.map(|one| format!("{} has not changed: remove it from {}", one.name, file!())));
    complaints
}

fn names(page: &str, text: &str) -> Names {
    let mut names = Names::new();
    let mut section = "";
    let mut scope = String::new();
    let mut header = Vec::new();
    for line in text.lines() {
        if let Some(title) = line.strip_prefix("## ") {
            // A setting moves from "Brokers: ..." to "Brokers" when it gets an effect.
            section = title.split(':').next().unwrap_or(title);
            scope = section.to_owned();
        } else if let Some(title) = line.strip_prefix("###") {
            let title = title.trim_matches(['#', ' ', '`']);
            scope = if page == "cli" { title.to_owned() } else { format!("{section} {title}") };
        }

        match line.strip_prefix("| ").and_then(|line| line.strip_suffix(" |")) {
            Some(cells) if header.is_empty() => header = cells.split(" | ").collect(),
            Some(cells) => {
                let row: Vec<_> = header.iter().copied().zip(cells.split(" | ")).collect();
                names.extend(
                    of_row(&scope, &row).into_iter().map(|(name, value)| (format!("{page}: {name}"), value)),
                );
            }
            None if line.starts_with('|') => {}
            None => header.clear(),
        }
    }
    names
}

/// `row` has the title and the text of each cell.
fn of_row(scope: &str, row: &[(&str, &str)]) -> Vec<(String, String)> {
    let cell = |title: &str| row.iter().find(|one| one.0 == title).map_or("", |one| one.1);
    let (kind, first) = row[0];
    let name = between(first, "`", "`");
    let meaning = cell("Meaning");
    let scoped = |name: &str, value: &str| (format!("{scope}: {name}"), value.to_owned());

    match kind {
        "Check" | "Alert" => vec![(name.to_owned(), String::new())],
        "Command" | "Setting" => vec![scoped(name, cell("Default"))],
        "Field" => vec![scoped(name, between(cell("Description"), "Default: ", ". ").trim_end_matches('.'))],
        "Argument" => {
            // `-b, --bootstrap <ADDRESSES>`: the last spelling has the default.
            let mut spellings = name.rsplit(", ").filter_map(|one| one.split([' ', '=']).next());
            let mut found =
                vec![scoped(spellings.next().unwrap_or(name), between(meaning, "[default: ", "]"))];
            let others = ["[env: ", "[alias: ", "[aliases: "].map(|start| between(meaning, start, "]"));
            let others = others.into_iter().flat_map(|list| list.split_terminator(", "));
            found.extend(spellings.chain(others).map(|one| scoped(one, "")));
            found
        }
        // The table without meanings lists the metrics that Klamm lacks.
        "Name" if !meaning.is_empty() => {
            let labels = cell("Labels").split('`').skip(1).step_by(2);
            let mut found = vec![(name.to_owned(), format!("{}: {meaning}", cell("Type")))];
            found.extend(labels.map(|label| (format!("{name}{{{label}}}"), String::new())));
            found
        }
        _ => Vec::new(),
    }
}

/// Empty without `start`. Without `end`, the rest of the text.
fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    text.split_once(start).and_then(|(_, rest)| rest.split(end).next()).unwrap_or("")
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "## A
| Argument | Meaning |
|---|---|
| `-b, --bucket <URL|DIR>` | Prose [env: PLACE] [default: lake] |

| Setting | Default | Meaning |
| `size` | `1` | Prose |

| Name | Type | Labels | Meaning |
| `lag` | gauge | `group` | Records |

| Field | Description |
| `pools`* | Prose. Default: three. Prose. |

| Alert | Meaning |
| `Down` | Prose |
";

    fn complaints(from: &str, to: &str, changes: &[Change]) -> Vec<String> {
        compare(&names("page", PAGE), &names("page", &PAGE.replace(from, to)), changes)
    }

    #[test]
    fn a_name_must_stay() {
        for name in ["-b,", "--bucket", "PLACE", "size", "lag", "group", "pools", "Down"] {
            assert!(complaints(name, "other,", &[])[0].ends_with("is gone"), "{name}");
        }
        for free in ["Prose", "URL|DIR"] {
            assert!(complaints(free, "other", &[]).is_empty(), "{free}");
        }
    }

    #[test]
    fn a_changed_default_or_metric_needs_its_own_reason() {
        for value in ["lake", "1", "gauge", "Records", "three"] {
            assert!(complaints(value, "2", &[])[0].contains("give a reason"), "{value}");
        }

        let changes = [Change { name: "page: A: size", to: "`2`", reason: "It is faster." }];
        assert!(complaints("1", "2", &changes).is_empty());
        assert!(complaints("1", "3", &changes)[0].contains("give a reason"));
        assert!(complaints("1", "1", &changes)[0].contains("has not changed"));
        assert!(complaints("size", "other", &changes)[0].ends_with("is gone"));
    }
}

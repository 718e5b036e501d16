//! The generated references keep the names and defaults of the last release, unless the changelog names them.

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
    Ok(compare(&released, &present, &std::fs::read_to_string(shell::root().join("CHANGELOG.md"))?))
}

fn compare(released: &Names, present: &Names, changelog: &str) -> Vec<String> {
    // The words within backticks, so that `klamm up --secure` names the option, and `a.b=1` the setting.
    let quoted = changelog.split('`').skip(1).step_by(2);
    let words: Vec<_> = quoted.flat_map(|text| text.split([' ', '\n', '=', ':']).chain([text])).collect();

    let mut complaints = Vec::new();
    for (name, before) in released {
        let change = match present.get(name) {
            None => "is gone".to_owned(),
            Some(now) if now != before => format!("has changed from {before:?} to {now:?}"),
            Some(_) => continue,
        };

        // The labels of a metric go with it.
        let own = name.rsplit(": ").next().and_then(|own| own.split('{').next());
        if !own.is_some_and(|own| words.contains(&own)) {
            complaints.push(format!("{name} {change}: name it in CHANGELOG.md, with the upgrade step"));
        }
    }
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

    fn complaints(from: &str, to: &str, changelog: &str) -> Vec<String> {
        compare(&names("page", PAGE), &names("page", &PAGE.replace(from, to)), changelog)
    }

    #[test]
    fn a_name_must_stay() {
        for name in ["-b,", "--bucket", "PLACE", "size", "lag", "group", "pools", "Down"] {
            assert!(complaints(name, "other,", "")[0].contains("is gone"), "{name}");
        }
        for free in ["Prose", "URL|DIR"] {
            assert!(complaints(free, "other", "").is_empty(), "{free}");
        }
    }

    #[test]
    fn a_default_or_metric_must_stay() {
        for value in ["lake", "1", "gauge", "Records", "three"] {
            assert!(complaints(value, "2", "")[0].contains("has changed"), "{value}");
        }
    }

    #[test]
    fn the_changelog_permits_a_change_of_the_names_that_it_has() {
        assert!(complaints("1", "2", "Set `size=1`.").is_empty());
        assert!(complaints("lag", "other", "`lag` is gone.").is_empty());
        assert_eq!(complaints("size", "other", "The size is gone, and so is `max.size`.").len(), 1);
    }
}

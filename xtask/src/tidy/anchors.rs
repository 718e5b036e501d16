//! Links to headings: a page must not link to a heading that has moved, or has got another title.
//!
//! A link to a page that does not exist is left to [`super::references`].

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};

use super::references::from_page;
use crate::shell;

pub fn check() -> Result<Vec<String>> {
    let mut pages = BTreeMap::new();
    for file in super::files(&["*.md"])? {
        let text = std::fs::read_to_string(shell::root().join(&file)).with_context(|| file.clone())?;
        pages.insert(file, text);
    }
    Ok(missing(&pages))
}

fn missing(pages: &BTreeMap<String, String>) -> Vec<String> {
    let known: BTreeMap<_, _> = pages.iter().map(|(file, text)| (file, anchors(text))).collect();

    let mut complaints = Vec::new();
    for (file, text) in pages {
        for (number, line) in prose(text) {
            let targets = line.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
            for (path, anchor) in targets.filter_map(|target| target.split_once('#')) {
                let page = if path.is_empty() { file.clone() } else { from_page(file, path) };
                if known.get(&page).is_some_and(|anchors| !anchors.contains(anchor)) {
                    complaints.push(format!("{file}:{number}: {page} has no heading #{anchor}"));
                }
            }
        }
    }
    complaints
}

/// The lines outside of blocks of code, with their numbers.
fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut is_code = false;
    (1..).zip(text.lines()).filter(move |(_, line)| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        !is_code && !is_fence
    })
}

/// The anchors that GitHub and mdBook give the headings. A title that repeats gets `-1`, `-2` and so on.
fn anchors(text: &str) -> BTreeSet<String> {
    let titles =
        prose(text).filter_map(|(_, line)| line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' '));

    let mut anchors = BTreeSet::new();
    for title in titles {
        let mut plain = title.trim().to_lowercase().replace(' ', "-");
        plain.retain(|letter| letter.is_alphanumeric() || "-_".contains(letter));

        let mut anchor = plain.clone();
        let mut repeats = 0;
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{plain}-{repeats}");
        }
    }
    anchors
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(link: &str, is_broken: bool) {
        let other = "# Java's `klamm up`\n## Errors\n```sh\n# remark\n```\n### Errors\n";
        let pages = [("docs/a/own.md", format!("# Own\n[text]({link})\n")), ("docs/b.md", other.to_owned())];
        let found = missing(&pages.map(|(file, text)| (file.to_owned(), text)).into());
        assert_eq!(found.len(), usize::from(is_broken), "{link}: {found:?}");
    }

    #[test]
    fn links_lead_to_headings() {
        for link in ["#own", "../b.md#javas-klamm-up", "../b.md#errors-1", "https://a.example/b.md#c"] {
            check(link, false);
        }
        for link in ["#errors", "../b.md#own", "../b.md#errors-2", "../b.md#remark"] {
            check(link, true);
        }
    }
}

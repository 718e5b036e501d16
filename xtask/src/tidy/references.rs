//! References to files: a text must not name a page or a file of the repository that does not exist.
//!
//! Checked are Markdown, YAML, shell scripts and the comments of Rust.

use std::collections::BTreeSet;
use std::path::{Component, Path};

use anyhow::{Context, Result};

use crate::shell;

/// Extensions by which a name without a folder is taken for a file of the repository.
const OWN_EXTENSIONS: &[&str] = &[".rs", ".md", ".proto", ".schema"];

/// Characters of a pattern or placeholder, such as `broker/core/*` or `crds/{name}.yaml`.
const PLACEHOLDERS: &[char] = &['*', '{', '$', '…'];

pub fn check() -> Result<Vec<String>> {
    let files = super::files(&[])?;
    let known = Known::new(&files);
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| !file.contains("/generated")) {
        let path = shell::root().join(file);
        if path.is_symlink() {
            continue; // the file behind it is checked
        }
        let bytes = std::fs::read(path).with_context(|| file.clone())?;
        let Ok(text) = String::from_utf8(bytes) else { continue };
        complaints.extend(missing(file, &text, &known));
    }
    Ok(complaints)
}

/// The paths of the repository.
struct Known {
    /// Files and folders, from the root.
    paths: BTreeSet<String>,
    /// The first component of every path that has several.
    tops: BTreeSet<String>,
}

impl Known {
    fn new(files: &[String]) -> Self {
        let folders = |file: &String| {
            let ancestors = Path::new(file).ancestors().map(|path| path.display().to_string());
            ancestors.collect::<Vec<_>>()
        };
        let tops = files.iter().filter_map(|file| file.split_once('/')).map(|(top, _)| top.to_owned());
        Self { paths: files.iter().flat_map(folders).collect(), tops: tops.collect() }
    }

    /// True if a path from the root exists. `docs/adr/0008` stands for the file whose name continues with a hyphen.
    fn has(&self, path: &str) -> bool {
        let concrete = path.split('/').take_while(|part| !part.contains(PLACEHOLDERS) && *part != "...");
        let path = concrete.collect::<Vec<_>>().join("/");
        let path = path.trim_end_matches('/');
        let start = format!("{path}-");
        self.paths.contains(path)
            || self.paths.range(start.clone()..).next().is_some_and(|p| p.starts_with(&start))
    }

    /// True if the path of a file or folder ends with this one.
    fn has_end(&self, end: &str) -> bool {
        let end_of_path = format!("/{end}");
        self.paths.iter().any(|path| path == end || path.ends_with(&end_of_path))
    }
}

/// One complaint for each missing file that the text names.
fn missing(file: &str, text: &str, known: &Known) -> Vec<String> {
    let markdown = file.ends_with(".md");
    let rust = file.ends_with(".rs");
    if !markdown && !rust && !file.ends_with(".yaml") && !text.starts_with("#!") && !file.ends_with(".sh") {
        return Vec::new();
    }
    let mut complaints = Vec::new();
    for (number, line) in text.lines().enumerate() {
        let line = if rust { comment(line) } else { line };
        let mut wrong: BTreeSet<&str> = names(line).filter(|name| !exists(name, line, known)).collect();
        if markdown {
            wrong.extend(links(line).filter(|link| !known.has(&from_page(file, link))));
        }
        complaints.extend(wrong.iter().map(|name| format!("{file}:{}: {name} does not exist", number + 1)));
    }
    complaints
}

/// The comment of a line of Rust; empty if there is none.
fn comment(line: &str) -> &str {
    let is_start = |at: &usize| {
        let before = &line[..*at];
        let in_text = before.matches('"').count() % 2 == 1;
        !in_text && before.chars().next_back().is_none_or(char::is_whitespace)
    };
    let start = line.match_indices("//").map(|(at, _)| at).find(is_start);
    start.map_or("", |at| &line[at..])
}

/// The words of a line that may be names of files. The targets of links are not among them.
fn names(line: &str) -> impl Iterator<Item = &str> {
    let separator = |letter: char| letter.is_whitespace() || "`\"'(),;|<>[]=".contains(letter);
    let words = line.split("](").enumerate().flat_map(move |(i, part)| {
        let text = if i == 0 { part } else { part.split_once(')').map_or("", |(_, text)| text) };
        text.split(separator)
    });
    words.filter(|word| !word.contains("://")).map(|word| word.trim_end_matches(['.', ':']))
}

/// False if a word is a path of the repository that does not exist.
fn exists(word: &str, line: &str, known: &Known) -> bool {
    match word.split_once('/') {
        Some((top, _)) if known.tops.contains(top) => known.has(word),
        // without a folder only what is marked as code is a file: docs.rs is a site
        None if !line.contains(&format!("`{word}`")) => true,
        _ if word.contains(PLACEHOLDERS) || word.starts_with('.') => true,
        _ => !OWN_EXTENSIONS.iter().any(|end| word.ends_with(end) && word != *end) || known.has_end(word),
    }
}

/// The targets of a line's links within the repository, without their anchors.
fn links(line: &str) -> impl Iterator<Item = &str> {
    let targets = line.split("](").skip(1).filter_map(|rest| rest.split_once(')')).map(|(target, _)| target);
    let own =
        targets.filter(|target| !target.contains(':')).map(|target| target.split('#').next().unwrap_or(""));
    own.filter(|target| !target.is_empty())
}

/// The path from the root of a link on a page.
pub fn from_page(page: &str, link: &str) -> String {
    let mut parts: Vec<&str> = page.split('/').collect();
    parts.pop();
    for part in Path::new(link).components() {
        match part {
            Component::ParentDir => drop(parts.pop()),
            Component::Normal(name) => parts.extend(name.to_str()),
            _ => {}
        }
    }
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(file: &str, line: &str, expected: &[&str]) {
        let files = ["README.md", "docs/adr/0008-shards.md", "common/io/net/src/frame.rs", "crds/a.yaml"];
        let known = Known::new(&files.map(str::to_owned));
        let expected: Vec<_> =
            expected.iter().map(|name| format!("{file}:1: {name} does not exist")).collect();
        assert_eq!(missing(file, line, &known), expected, "{line}");
    }

    #[test]
    fn paths_from_the_root_exist() {
        check("a.rs", "// see common/io/net/src/frame.rs, docs/adr/0008 and common/io/net/.", &[]);
        check("a.rs", "x(); // see docs/contracts.md §1", &["docs/contracts.md"]);
        check("a.rs", "let path = \"docs/contracts.md\";", &[]);
        check("a.yaml", "# all of broker/*, crds/{name}.yaml, broker/…", &[]);
        check("a.yaml", "# https://kubernetes.io/docs/concepts/ and klamm.dev/cluster", &[]);
        check("a.sh", "cat docs/none", &["docs/none"]);
        check("a.txt", "docs/none", &[]);
    }

    #[test]
    fn names_of_files_exist() {
        check("a.md", "`frame.rs`, `src/frame.rs`, docs.rs and `client.properties`", &[]);
        check("a.md", "`line.rs` and net/line.rs", &["line.rs", "net/line.rs"]);
    }

    #[test]
    fn links_lead_to_files() {
        check(
            "docs/a.md",
            "[a](adr/0008-shards.md#context), [b](../README.md), [c](https://a.b/c), [d](#d)",
            &[],
        );
        check("docs/a.md", "[`README.md`](README.md)", &["README.md"]);
    }
}

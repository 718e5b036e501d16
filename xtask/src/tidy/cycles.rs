//! Import cycles between folders of the broker's server: files of different folders must not `use` each other in a circle.
//! And `api/`, which imports nearly everything, is not named from below.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use anyhow::{Context, Result};

use crate::shell;

const SOURCE: &str = "broker/server/src/";

/// The files and folders that may name the module `api`.
const ABOVE_API: &[&str] = &["lib.rs", "start/", "api/"];

/// Imported files by importing file, relative to the source folder.
type Imports = BTreeMap<String, BTreeSet<String>>;

pub fn check() -> Result<Vec<String>> {
    let mut texts = BTreeMap::new();
    for file in super::sources()? {
        if let Some(name) = file.strip_prefix(SOURCE) {
            let text = std::fs::read_to_string(shell::root().join(&file)).with_context(|| file.clone())?;
            texts.insert(name.to_owned(), text);
        }
    }
    let cycles = cycles(&imports(&texts));
    let cycles = cycles.iter().map(|cycle| format!("{SOURCE}: import cycle {}", cycle.join(" → ")));

    let below = texts.iter().filter(|(file, text)| names_api_from_below(file, text));
    let below = below.map(|(file, _)| format!("{SOURCE}{file}: only lib.rs and start/ may name api"));
    Ok(cycles.chain(below).collect())
}

/// Tests count too. Comments do not.
fn names_api_from_below(file: &str, text: &str) -> bool {
    if ABOVE_API.iter().any(|allowed| file.starts_with(allowed)) {
        return false;
    }

    let lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
    let lines: Vec<_> = lines.map(|line| line.split_once(" // ").map_or(line, |(code, _)| code)).collect();
    let code = lines.join("\n");

    // In `use crate::{api, state}` only the tree shows that `api` is a module.
    let mut imported = Vec::new();
    for root in ["crate::", "super::"] {
        for statement in code.split(&format!("use {root}")).skip(1) {
            let tree = statement.split(';').next().unwrap_or_default().replace(" as ", "::");
            expand(root, &tree.split_whitespace().collect::<String>(), &mut imported);
        }
    }

    let inline = code.split(|letter: char| !letter.is_alphanumeric() && !matches!(letter, '_' | ':'));
    inline.chain(imported.iter().map(String::as_str)).any(leads_to_api)
}

/// The server has one module with this name, so the number of `super` does not matter. A path can also begin with
/// `api`, after `use crate::*`.
fn leads_to_api(path: &str) -> bool {
    let module = path.split("::").find(|name| !matches!(*name, "crate" | "super" | "self"));
    path.contains("::") && module == Some("api")
}

fn imports(texts: &BTreeMap<String, String>) -> Imports {
    let imported = |text: &str| -> BTreeSet<String> {
        paths(text).iter().filter_map(|path| file_of(path, texts)).collect()
    };
    texts.iter().map(|(file, text)| (file.clone(), imported(text))).collect()
}

/// The paths below `crate` that a file imports outside of its tests.
fn paths(text: &str) -> Vec<String> {
    let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let mut paths = Vec::new();
    for statement in product.split("use crate::").skip(1) {
        let tree: String = statement.split(';').next().unwrap_or_default().split_whitespace().collect();
        expand("", &tree, &mut paths);
    }
    paths
}

/// Splits `a::{B,c::D}` into `a::B` and `a::c::D`.
fn expand(before: &str, tree: &str, paths: &mut Vec<String>) {
    let Some((path, inner)) = tree.split_once('{') else {
        paths.push(format!("{before}{tree}"));
        return;
    };
    let before = format!("{before}{path}");
    let mut depth = 0;
    let comma = |letter: char| {
        match letter {
            '{' => depth += 1,
            '}' => depth -= 1,
            _ => {}
        }
        letter == ',' && depth == 0
    };
    let inner = inner.strip_suffix('}').unwrap_or(inner);
    inner.split(comma).filter(|part| !part.is_empty()).for_each(|part| expand(&before, part, paths));
}

/// The file of the innermost module of a path.
fn file_of(path: &str, texts: &BTreeMap<String, String>) -> Option<String> {
    let mut module = String::new();
    let mut found = None;
    for name in path.split("::") {
        module = if module.is_empty() { name.to_owned() } else { format!("{module}/{name}") };
        let files = [format!("{module}.rs"), format!("{module}/mod.rs")];
        match files.into_iter().find(|file| texts.contains_key(file)) {
            Some(file) => found = Some(file),
            None => break,
        }
    }
    found
}

/// A shortest cycle for each import between folders that is part of one; each cycle once.
fn cycles(imports: &Imports) -> Vec<Vec<String>> {
    let mut cycles: BTreeMap<BTreeSet<String>, Vec<String>> = BTreeMap::new();
    for (file, imported) in imports {
        for other in imported.iter().filter(|other| folder(other) != folder(file)) {
            if let Some(back) = shortest(imports, other, file) {
                let cycle = [vec![file.clone()], back].concat();
                cycles.entry(cycle.iter().cloned().collect()).or_insert(cycle);
            }
        }
    }
    cycles.into_values().collect()
}

fn folder(file: &str) -> &str {
    file.rsplit_once('/').map_or("", |(folder, _)| folder)
}

/// The files on a shortest path of imports from one file to another, both included.
fn shortest(imports: &Imports, from: &str, to: &str) -> Option<Vec<String>> {
    let mut before: BTreeMap<&str, &str> = BTreeMap::new();
    let mut queue = VecDeque::from([from]);
    while let Some(file) = queue.pop_front() {
        if file == to {
            let mut way = vec![to.to_owned()];
            let mut at = to;
            while at != from {
                at = before[at];
                way.push(at.to_owned());
            }
            way.reverse();
            return Some(way);
        }
        for next in imports.get(file).into_iter().flatten() {
            if next != from && !before.contains_key(next.as_str()) {
                before.insert(next, file);
                queue.push_back(next);
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(files: &[(&str, &str)], expected: &[&str]) {
        let texts: BTreeMap<String, String> =
            files.iter().map(|(file, text)| ((*file).to_owned(), (*text).to_owned())).collect();
        let found: Vec<_> = cycles(&imports(&texts)).iter().map(|cycle| cycle.join(" → ")).collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn use_trees_are_split_into_paths() {
        assert_eq!(
            paths("use crate::{\n    a::{B, c::D},\n    e::F,\n};\nuse crate::g;"),
            ["a::B", "a::c::D", "e::F", "g"]
        );
        assert_eq!(paths("use super::a;\n#[cfg(test)]\nmod tests {\n    use crate::b;\n}"), [""; 0]);
    }

    #[test]
    fn cycles_between_folders_are_found() {
        let peer = ("peer.rs", "use crate::api::Call;");
        check(&[peer, ("api/mod.rs", "")], &[]);
        check(&[peer, ("api/mod.rs", "use crate::peer::Peers;")], &["api/mod.rs → peer.rs → api/mod.rs"]);
        check(
            &[peer, ("api/mod.rs", "use crate::start::{Machine, start};"), ("start.rs", "use crate::peer;")],
            &["api/mod.rs → start.rs → peer.rs → api/mod.rs"],
        );
    }

    #[test]
    fn only_the_start_and_the_root_name_api() {
        for text in [
            "use crate::api;",
            "use crate::{\n    state::Broker,\n    api::{Scope, call::Call},\n};",
            "use crate::{api, state};",
            "pub use super::super::{api as handlers};",
            "fn f() { crate::api::serve() }",
            "fn f(scope: &super::super::api::Scope) {}",
            "use crate::*;\nfn f() { api::serve() }",
            "fn f() { get(\"http://host\", crate::api::SERVED) }",
            "#[cfg(test)]\nmod tests {\n    use crate::api::Scope;\n}",
        ] {
            for file in ["group/mod.rs", "starter.rs"] {
                assert!(names_api_from_below(file, text), "{file}: {text}");
            }
            for file in ["lib.rs", "start/mod.rs", "api/records/fetch.rs"] {
                assert!(!names_api_from_below(file, text), "{file}: {text}");
            }
        }
    }

    #[test]
    fn other_uses_of_the_word_api_are_allowed() {
        for text in [
            "/// See [`crate::api`].\nfn f() {} // as in crate::api::forward",
            "fn f(api: ApiKey) -> Label { Label { api, name: api.name() } }",
            "use crate::{apis, metrics::api_label};",
            "const LOGGER: &str = \"klamm_server::api::authorization\";",
        ] {
            assert!(!names_api_from_below("group/mod.rs", text), "{text}");
        }
    }

    #[test]
    fn cycles_within_a_folder_are_allowed() {
        check(&[("a.rs", "use crate::b;"), ("b.rs", "use crate::a;")], &[]);
    }
}

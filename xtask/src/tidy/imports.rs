//! Allowed imports between the crates of the workspace (docs/architecture.md), read from `cargo metadata`.
//! The rules name folders, so a new crate needs no entry.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::shell;

/// For the crates of a folder, the folders whose crates they may import. Other folders may import anything.
const LAYERS: &[(&str, &[&str])] = &[
    ("common/", &["common/"]),
    ("registry/", &["common/", "registry/", "broker/core/"]),
    ("broker/", &["common/", "broker/", "registry/"]),
    (
        "operator/",
        &[
            "common/",
            "operator/",
            "broker/core/",
            "broker/operator-protocol/",
            "registry/",
            "connect/client/",
        ],
    ),
    (
        "console/",
        &[
            "common/",
            "console/",
            "registry/client/",
            "registry/filter/",
            "registry/formats/",
            "connect/client/",
        ],
    ),
    ("connect/", &["common/", "connect/", "registry/client/", "registry/filter/", "registry/formats/"]),
    (
        "cli/commands/",
        &[
            "common/",
            "broker/core/",
            "broker/tiering/",
            "operator/api/",
            "operator/plan/",
            "operator/connectors/",
            "registry/",
            "console/",
            "connect/core/",
            "connect/state/",
            "connect/client/",
        ],
    ),
];

/// Folders of pure crates. A crate in common/ is pure if it has the clippy.toml that forbids clocks and I/O.
const PURE: &[&str] = &[
    "broker/core/",
    "operator/plan/",
    "operator/api/",
    "registry/filter/",
    "registry/formats/",
    "registry/core/",
    "console/core/",
    "connect/core/",
    "connect/state/",
    "connect/transforms/",
    "connect/lake/commits/",
];

/// The state machines, which never import each other.
const MACHINES: &[&str] =
    &["broker/core/log/", "broker/core/quorum/", "broker/core/replication/", "broker/core/group/"];

/// Crates with a clock, I/O, threads or locks: no pure crate may import them.
const IMPURE: &[&str] = &[
    "tokio",
    "rustix",
    "socket2",
    "rand",
    "getrandom",
    "tracing",
    "tonic",
    "rustls",
    "futures",
    "parking_lot",
];

/// Folders that know nothing of Kubernetes.
const WITHOUT_KUBERNETES: &[&str] = &["broker/", "common/", "registry/", "console/"];

struct Package {
    name: String,
    /// Relative to the root, with a slash at the end.
    folder: String,
    has_own_lints: bool,
    /// Normal and build dependencies; tests may import anything.
    imports: BTreeSet<String>,
}

impl Package {
    fn is_in(&self, folders: &[&str]) -> bool {
        folders.iter().any(|folder| self.folder.starts_with(folder))
    }

    fn is_pure(&self) -> bool {
        self.is_in(PURE) || (self.is_in(&["common/"]) && self.has_own_lints)
    }
}

pub fn check() -> Result<Vec<String>> {
    Ok(complaints(&packages()?))
}

fn complaints(packages: &[Package]) -> Vec<String> {
    let mut complaints = Vec::new();
    for package in packages {
        for import in &package.imports {
            let broken = match packages.iter().find(|ours| ours.name == *import) {
                Some(ours) => rule_against_ours(package, ours),
                None => rule_against_foreign(package, import),
            };
            complaints
                .extend(broken.map(|rule| format!("{} must not import {import}: {rule}", package.name)));
        }
    }
    complaints
}

fn rule_against_ours(package: &Package, import: &Package) -> Option<String> {
    let layer = LAYERS.iter().find(|(folder, _)| package.is_in(&[folder]));
    if let Some((folder, allowed)) = layer.filter(|(_, allowed)| !import.is_in(allowed)) {
        Some(format!("{folder} imports only {}", allowed.join(", ")))
    } else if package.is_pure() && !import.is_pure() {
        Some("it is pure".to_owned())
    } else if package.is_in(MACHINES) && import.is_in(MACHINES) {
        Some("both are state machines".to_owned())
    } else {
        None
    }
}

fn rule_against_foreign(package: &Package, import: &str) -> Option<String> {
    let of_kubernetes = import == "kube" || import.starts_with("kube-") || import.starts_with("k8s-");
    if package.is_pure() && IMPURE.contains(&import) {
        Some("it is pure".to_owned())
    } else if of_kubernetes && package.is_in(WITHOUT_KUBERNETES) {
        Some("it runs without Kubernetes".to_owned())
    } else {
        None
    }
}

fn packages() -> Result<Vec<Package>> {
    let text = shell::read(shell::cargo().args(["metadata", "--no-deps", "--format-version", "1"]))?;
    let metadata: Value = serde_json::from_str(&text)?;
    let packages = metadata["packages"].as_array().context("cargo metadata lists no packages")?;
    packages.iter().map(package).collect()
}

fn package(value: &Value) -> Result<Package> {
    let text = |value: &Value| value.as_str().map(str::to_owned).context("unknown format of cargo metadata");
    let root = format!("{}/", shell::root().display());
    let imports =
        value["dependencies"].as_array().context("cargo metadata lists no dependencies of a package")?;
    let folder = text(&value["manifest_path"])?.trim_start_matches(&root).replace("Cargo.toml", "");
    Ok(Package {
        name: text(&value["name"])?,
        has_own_lints: shell::root().join(&folder).join("clippy.toml").exists(),
        folder,
        imports: imports
            .iter()
            .filter(|d| d["kind"] != "dev")
            .map(|d| text(&d["name"]))
            .collect::<Result<_>>()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `import` is the folder of one of our crates, or the name of a foreign one.
    fn check(folder: &str, import: &str, rule: Option<&str>) {
        let package = |folder: &str, imports: &[&str]| Package {
            name: folder.into(),
            folder: folder.into(),
            has_own_lints: folder == "common/kafka/types/",
            imports: imports.iter().map(|import| (*import).into()).collect(),
        };
        let mut all = vec![package(folder, &[import])];
        all.extend(import.ends_with('/').then(|| package(import, &[])));
        let expected = rule.map(|rule| format!("{folder} must not import {import}: {rule}"));
        assert_eq!(complaints(&all), Vec::from_iter(expected));
    }

    #[test]
    fn folders_import_only_their_layers() {
        check("broker/new/", "common/io/net/", None);
        check("cli/", "broker/server/", None);
        check("operator/controller/", "broker/operator-protocol/", None);
        check("common/io/net/", "broker/core/log/", Some("common/ imports only common/"));
        check("broker/server/", "operator/api/", Some("broker/ imports only common/, broker/, registry/"));
        let operator = "operator/ imports only common/, operator/, broker/core/, broker/operator-protocol/, \
                        registry/, connect/client/";
        check("operator/controller/", "broker/controller/", Some(operator));
        let commands = "cli/commands/ imports only common/, broker/core/, broker/tiering/, operator/api/, \
                        operator/plan/, operator/connectors/, registry/, console/, connect/core/, connect/client/";
        check("cli/commands/", "broker/server/", Some(commands));
    }

    #[test]
    fn pure_crates_import_only_pure_ones() {
        check("broker/core/log/", "common/kafka/types/", None);
        check("broker/core/log/", "bytes", None);
        check("common/io/net/", "tokio", None);
        check("broker/core/log/", "common/io/net/", Some("it is pure"));
        check("operator/plan/", "broker/operator-protocol/", Some("it is pure"));
        check("common/kafka/types/", "tokio", Some("it is pure"));
    }

    #[test]
    fn state_machines_do_not_import_each_other() {
        check("broker/core/group/", "broker/core/coordinator/", None);
        check("broker/core/log/", "broker/core/quorum/", Some("both are state machines"));
    }

    #[test]
    fn the_broker_imports_nothing_of_kubernetes() {
        check("operator/plan/", "k8s-openapi", None);
        check("broker/server/", "kube", Some("it runs without Kubernetes"));
        check("common/io/net/", "k8s-openapi", Some("it runs without Kubernetes"));
    }
}

//! The images and the manifest of an earlier revision, for the test of an upgrade.

use std::fs;
use std::path::PathBuf;

use anyhow::Result;

use super::REGISTRY;
use crate::{images, revision};

/// The oldest revision from which an upgrade must work.
const REVISION: &str = "7ba732f";

/// The tag of its images: a version before all releases.
const TAG: &str = "0.1.0-7ba732f";

/// Names a folder with `klamm`, `klamm-broker` and `klamm-operator` of that revision, which saves their build.
const PROGRAMS: &str = "KLAMM_E2E_EARLIER_PROGRAMS";

/// Returns the image archives and the operator's manifest.
pub fn prepare() -> Result<(Vec<PathBuf>, PathBuf)> {
    let source = revision::unpack(REVISION)?;
    let build = || revision::build(&source, &["klamm", "klamm-broker", "klamm-operator"]);
    let programs = std::env::var_os(PROGRAMS).map_or_else(build, |given| Ok(given.into()))?;
    let archives = images::from_programs(&source, &programs, REGISTRY, TAG)?;
    let manifest = source.with_file_name("install.yaml");
    let text = fs::read_to_string(source.join("manifests/install.yaml"))?;
    fs::write(&manifest, text.replace("/klamm-operator:0.1.0", &format!("/klamm-operator:{TAG}")))?;
    Ok((archives, manifest))
}

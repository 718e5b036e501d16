//! Installation of Debian packages that a program needs.

use std::env;
use std::process::Command;

use anyhow::{Context, Result};

use crate::kubernetes::process::output;

/// Installs the packages of all `programs` that are missing, given as (name in the PATH or absolute path, package).
///
/// It fails instead of removing a package: Debian's runc, for example, conflicts with Docker's containerd.io.
pub(crate) fn install(whose: &str, programs: &[(&str, &str)]) -> Result<()> {
    let path = env::var_os("PATH").unwrap_or_default();
    let exists = |program: &str| env::split_paths(&path).any(|folder| folder.join(program).exists());

    let lacking = programs.iter().filter(|(program, _)| !exists(program));
    let packages: Vec<_> = lacking.map(|(_, package)| *package).collect();
    if packages.is_empty() {
        return Ok(());
    }
    eprintln!("installing {}", packages.join(" "));
    let mut update = Command::new("apt-get");
    output(update.args(["update", "-qq"]))?;
    let mut install = Command::new("apt-get");
    install
        .args(["install", "-y", "-qq", "-o", "DPkg::Lock::Timeout=300", "--no-install-recommends"])
        .arg("--no-remove")
        .args(&packages);
    output(install.env("DEBIAN_FRONTEND", "noninteractive"))
        .with_context(|| format!("{whose} needs {} as Debian has them", packages.join(" ")))?;
    Ok(())
}

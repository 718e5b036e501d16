//! Installation of Debian packages that a program needs.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use crate::kubernetes::process::output;

/// Installs the packages of all `programs` that are missing, given as (path of the program, package).
pub(crate) fn install(whose: &str, programs: &[(&str, &str)]) -> Result<()> {
    let lacking = programs.iter().filter(|(program, _)| !Path::new(program).exists());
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
        .args(&packages);
    output(install.env("DEBIAN_FRONTEND", "noninteractive"))
        .with_context(|| format!("{whose} needs {} as Debian has them", packages.join(" ")))?;
    Ok(())
}

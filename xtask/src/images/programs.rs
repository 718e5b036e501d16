//! Builds the programs of images and archives.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::{architecture, target_triple};
use crate::{compile, profile::Profile, shell};

/// The programs of the package `klamm`.
pub const ALL: [&str; 3] = ["klamm", BROKER, WORKER];
const BROKER: &str = "klamm-broker";
pub const WORKER: &str = "klamm-worker";
pub const OPERATOR: &str = "klamm-operator";

/// Puts programs into `dist/`, and returns their folder. They run without any other file, except in the profile dev.
pub fn build(names: &[&str], profile: Profile) -> Result<PathBuf> {
    let built = if profile == Profile::Dev {
        let targets: Vec<&str> = names.iter().flat_map(|name| ["--bin", name]).collect();
        shell::build(&targets)?;
        shell::target().join(profile.folder())
    } else {
        build_static(names, profile, &target_triple(), &[])?
    };

    let programs = shell::root().join("dist").join(architecture());
    std::fs::create_dir_all(&programs).with_context(|| format!("cannot create {}", programs.display()))?;

    for name in names {
        strip_into(&built.join(name), &programs.join(name))?;
    }

    Ok(programs)
}

/// Like [`build`], but takes the broker from a file if one is given.
pub fn build_with(broker: Option<&Path>, names: &[&str], profile: Profile) -> Result<PathBuf> {
    let Some(broker) = broker.filter(|_| names.contains(&BROKER)) else {
        return build(names, profile);
    };
    ensure!(broker.is_file(), "{} is missing: `cargo xtask pgo` builds a broker", broker.display());

    let others: Vec<&str> = names.iter().copied().filter(|name| *name != BROKER).collect();
    let programs = build(&others, profile)?;
    strip_into(&std::path::absolute(broker)?, &programs.join(BROKER))?;

    Ok(programs)
}

/// Returns the folder in which cargo has left the programs.
pub fn build_static(
    names: &[&str],
    profile: Profile,
    triple: &str,
    variables: &[(&str, &str)],
) -> Result<PathBuf> {
    let target = std::env::var_os("KLAMM_IMAGES_TARGET_DIR")
        .map_or_else(|| shell::cache().join("target-images"), PathBuf::from);

    // The images for Kubernetes select the same packages, and so share their compiled crates. Only the worker's
    // compiles the connectors. An archive has the build of `cargo install`, which needs fewer libraries.
    let packages: &[&str] = match names {
        [WORKER] => &["--no-default-features", "--features=klamm/worker"],
        _ if names.contains(&WORKER) && names.contains(&OPERATOR) => &[],
        _ if names.contains(&WORKER) => &["--package=klamm"],
        _ => &["--no-default-features"],
    };

    // On arm64 the linker takes about 2 GiB, so it must run alone. The first program compiles the shared libraries.
    for name in names {
        let mut cargo = shell::cargo();
        cargo.args(["build", profile.option(), "--target", triple, "--bin", name]).args(packages);
        cargo.env("CARGO_TARGET_DIR", &target).env("RUSTFLAGS", static_flags(triple));
        compile::run(name, profile, cargo.envs(variables.iter().copied()))?;
    }

    Ok(target.join(triple).join(profile.folder()))
}

/// Copies a program without its symbols, which are a fifth of it. The copy appears at once, because `cargo xtask test` runs several
/// builds that write and read it at the same time.
pub fn strip_into(built: &Path, copy: &Path) -> Result<()> {
    let unfinished = copy.with_extension(std::process::id().to_string());
    shell::run(shell::command("strip").arg("-o").arg(&unfinished).arg(built))?;
    std::fs::rename(&unfinished, copy).with_context(|| format!("cannot write {}", copy.display()))
}

/// Packed relocations save a twentieth of a program. A static program unpacks them itself, which glibc can do from version 2.36 on.
pub fn static_flags(triple: &str) -> &'static str {
    // Debian 12's static glibc for arm64 reaches only 4,096 entries of the global offset table (glibc bug 29514). Code
    // for a fixed address needs none, and rustc gives static programs for this target a fixed address anyway.
    if triple.starts_with("aarch64") {
        return "-C target-feature=+crt-static -C relocation-model=static";
    }

    let version = shell::read(Command::new("getconf").arg("GNU_LIBC_VERSION")).unwrap_or_default();
    match version.trim().strip_prefix("glibc 2.").and_then(|minor| minor.parse::<u32>().ok()) {
        Some(36..) => "-C target-feature=+crt-static -C link-arg=-Wl,-z,pack-relative-relocs",
        _ => "-C target-feature=+crt-static",
    }
}

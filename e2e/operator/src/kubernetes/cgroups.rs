//! Cgroups of the nodes, which contain the pods. The kernel does not remove them with the namespaces, so this module does.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};

use super::process::until;

const ROOT: &str = "/sys/fs/cgroup";

/// Returns the cgroup v2 hierarchy, or all v1 hierarchies and the v2 one beside them, which runc uses, too.
fn hierarchies() -> Result<Vec<PathBuf>> {
    let mounts = fs::read_to_string("/proc/mounts")?;
    let hierarchies = mounts.lines().filter_map(|mount| {
        let mut fields = mount.split(' ').skip(1);
        let (path, kind) = (fields.next()?, fields.next()?);
        (kind == "cgroup" || kind == "cgroup2").then(|| PathBuf::from(path))
    });
    Ok(hierarchies.collect())
}

fn unified() -> bool {
    Path::new(ROOT).join("cgroup.controllers").exists()
}

/// Creates the cgroup of a node in every hierarchy.
pub fn create(name: &str) -> Result<()> {
    if unified() {
        delegate(Path::new(ROOT))?;
    }
    for hierarchy in hierarchies()? {
        let folder = hierarchy.join(name);
        fs::create_dir_all(&folder).with_context(|| format!("{} could not be made", folder.display()))?;
        // A new v1 cpuset is empty, and a process cannot join an empty one.
        for file in ["cpuset.cpus", "cpuset.mems"].iter().filter(|_| !unified()) {
            if let Ok(all) = fs::read_to_string(hierarchy.join(file)) {
                fs::write(folder.join(file), all.trim())?;
            }
        }
    }
    Ok(())
}

/// Enables all controllers for the children of `root`. In v2 this fails while `root` has processes, as in a container, so they are moved.
fn delegate(root: &Path) -> Result<()> {
    let controllers = fs::read_to_string(root.join("cgroup.controllers"))?;
    let enable: Vec<String> =
        controllers.split_whitespace().map(|controller| format!("+{controller}")).collect();
    let enable = enable.join(" ");
    if fs::write(root.join("cgroup.subtree_control"), &enable).is_ok() {
        return Ok(());
    }
    let aside = root.join("klamm-machine");
    fs::create_dir_all(&aside)?;
    for pid in fs::read_to_string(root.join("cgroup.procs"))?.lines() {
        let _ = fs::write(aside.join("cgroup.procs"), pid); // fails for kernel threads, which may stay
    }
    fs::write(root.join("cgroup.subtree_control"), enable).context(
        "cannot enable cgroup controllers; start this container with `--cgroupns=private` or in its own cgroup",
    )
}

/// Returns the processes of all pods of a node.
pub fn processes(name: &str) -> Vec<u32> {
    let mut pids = Vec::new();
    for hierarchy in hierarchies().unwrap_or_default() {
        walk(&hierarchy.join(name), &mut |folder| {
            let members = fs::read_to_string(folder.join("cgroup.procs")).unwrap_or_default();
            pids.extend(members.lines().filter_map(|pid| pid.parse::<u32>().ok()));
        });
    }
    pids.sort_unstable();
    pids.dedup();
    pids
}

/// Removes all cgroups whose names begin with `prefix`. Retries, because a killed process stays in its cgroup for a moment.
pub fn remove(prefix: &str) -> Result<()> {
    for hierarchy in hierarchies()? {
        let entries = fs::read_dir(&hierarchy)?.flatten();
        for entry in entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix)) {
            until("the cgroup is empty", Duration::from_secs(120), || {
                walk(&entry.path(), &mut |folder| drop(fs::remove_dir(folder)));
                !entry.path().exists()
            })?;
        }
    }
    Ok(())
}

/// Visits a cgroup after all of its children.
fn walk(folder: &Path, visit: &mut impl FnMut(&Path)) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            walk(&entry.path(), visit);
        }
    }
    visit(folder);
}

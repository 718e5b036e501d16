//! The number of compilers that fit into the memory of a Linux machine or container.

use std::fs;
use std::path::Path;

use crate::profile::Profile;

/// For cargo, and for what the largest crate needs beyond the share of a job.
const RESERVE_MIB: u64 = 1024;

pub fn jobs(available_mib: u64, profile: Profile) -> u64 {
    let job_mib = if profile == Profile::Release { 1280 } else { 768 };

    (available_mib.saturating_sub(RESERVE_MIB) / job_mib).max(1)
}

/// Returns `None` on other systems.
pub fn available_mib() -> Option<u64> {
    available_in(|path| fs::read_to_string(path).unwrap_or_default())
}

fn available_in(read: impl Fn(&Path) -> String) -> Option<u64> {
    let mut bytes = field(&read(Path::new("/proc/meminfo")), "MemAvailable:")? << 10;

    for line in read(Path::new("/proc/self/cgroup")).lines() {
        let (mount, group, limit, used) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("/sys/fs/cgroup", group, "memory.max", "anon"),
            [_, "memory", group] => ("/sys/fs/cgroup/memory", group, "memory.limit_in_bytes", "total_rss"),
            _ => continue,
        };

        // The limits of all parents apply. A container may have its own group at the root of the mount.
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let directory = Path::new(mount).join(group);
            let Ok(limit) = read(&directory.join(limit)).trim().parse::<u64>() else { continue };
            let used = field(&read(&directory.join("memory.stat")), used).unwrap_or_default();

            bytes = bytes.min(limit.saturating_sub(used));
        }
    }

    Some(bytes >> 20)
}

fn field(text: &str, name: &str) -> Option<u64> {
    text.split_whitespace().skip_while(|word| *word != name).nth(1)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(groups: &str, expected_mib: u64, expected_jobs: u64) {
        let read = |path: &Path| match path.to_str().unwrap() {
            "/proc/meminfo" => "MemTotal: 16777216 kB\nMemAvailable:   8388608 kB\n",
            "/proc/self/cgroup" => groups,
            "/sys/fs/cgroup/small/build/memory.max" => "max\n",
            "/sys/fs/cgroup/small/memory.max" => "4294967296\n",
            "/sys/fs/cgroup/small/memory.stat" => "anon 1073741824\nfile 2147483648\n",
            "/sys/fs/cgroup/memory/memory.limit_in_bytes" => "536870912\n",
            _ => "",
        };

        assert_eq!(available_in(|path| read(path).to_owned()), Some(expected_mib));
        assert_eq!(jobs(expected_mib, Profile::Quick), expected_jobs);
    }

    #[test]
    fn the_tightest_limit_sets_the_jobs() {
        check("0::/\n", 8192, 9);
        check("0::/small/build\n", 3072, 2);
        check("4:memory:/docker/1f\n1:cpu:/\n0::/\n", 512, 1);
    }
}

//! Selects end-to-end tests by the names on the command line.

use anyhow::{Result, bail};

/// The tests that run on kind.
pub const SMOKE: &[&str] = &["quickstart", "stock_clients", "topic_life_cycle", "applying_twice", "deletion"];

/// Long tests, which run only if they are named.
pub const LONG: [&str; 30] = [
    "application_life",
    "assigned_user_ids",
    "autoscaling",
    "balancing",
    "drain_of_two_brokers",
    "drains_and_lost_zone",
    "hundred_brokers",
    "kept_volumes",
    "lost_quorum",
    "measured_upgrade",
    "pools",
    "restored_namespace::after",
    "rollouts::interrupted",
    "volume_growth",
    "schema_registry",
    "schemas_are_registered",
    "security_switched_on",
    "ten_thousand",
    ARGO_ADOPTION,
    ARGO_CD,
    BACKUP,
    CERT_MANAGER,
    DEBEZIUM,
    GATEWAY_API,
    KEDA,
    NATIVE_WORKERS,
    SHARED_PLATFORM,
    SITES,
    STRIMZI,
    UPGRADE,
];

// These tests need programs of other projects or revisions (`other_projects.rs`).
pub const DEBEZIUM: &str = "debezium";
pub const ARGO_CD: &str = "real_argo_cd";
pub const ARGO_ADOPTION: &str = "adoption_under_argo_cd";
pub const KEDA: &str = "real_keda";
pub const SHARED_PLATFORM: &str = "shared_platform";
pub const CERT_MANAGER: &str = "cert_manager";
pub const GATEWAY_API: &str = "gateway_api";
pub const BACKUP: &str = "backup_in_a_bucket";
/// This test also needs the image of the native worker.
pub const NATIVE_WORKERS: &str = "native_workers";
/// This test also needs the image of the native worker.
pub const SITES: &str = "two_sites";
pub const STRIMZI: &str = "strimzi_adoption";
/// These tests also need the image of the native worker.
pub const UPGRADE: &str = "operator_upgrade";

/// The test that needs `--on ipv6`.
pub const IPV6: &str = "ipv6_only";

pub fn is_named(names: &[String], long: &str) -> bool {
    names.iter().any(|name| name.contains(long))
}

/// Returns the long tests that are not named.
pub fn skipped(names: &[String]) -> impl Iterator<Item = &'static str> {
    LONG.into_iter().chain([IPV6]).filter(|long| !is_named(names, long))
}

/// Fails if a name selects no test, because cargo would report success. `list` is the test program's output for `--list`.
pub fn check(names: &[String], list: &str) -> Result<()> {
    let tests = list.lines().filter_map(|line| line.strip_suffix(": test"));
    for name in names {
        let matches = tests.clone().filter(|test| test.contains(name.as_str()));
        let reasons: Vec<_> = matches.map(|test| skipped(names).find(|long| test.contains(long))).collect();
        match reasons.first() {
            None => bail!("no end-to-end test has `{name}` in its name"),
            Some(Some(long)) if reasons.iter().all(Option::is_some) => {
                bail!("`{name}` selects only long tests: name them with a word such as `{long}`")
            }
            Some(_) => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(names: &[&str]) -> Option<String> {
        let list = "balancing::partitions_follow: test\nten_thousand_topics::apply: test\ntopic_deletion::retain: test\n";
        let names: Vec<_> = names.iter().map(ToString::to_string).collect();
        check(&names, list).err().map(|error| error.to_string())
    }

    #[test]
    fn each_name_must_select_a_test() {
        assert_eq!(error(&[]), None);
        assert_eq!(error(&["topic"]), None);
        assert_eq!(error(&["balancing::partitions"]), None);
        assert_eq!(error(&["topic", "topci"]).unwrap(), "no end-to-end test has `topci` in its name");
        assert_eq!(
            error(&["partitions_follow"]).unwrap(),
            "`partitions_follow` selects only long tests: name them with a word such as `balancing`"
        );
    }
}

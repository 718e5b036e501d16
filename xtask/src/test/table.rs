//! The table of suites. `cargo xtask tidy` fails for a test target that none of them runs.
//!
//! The order is that of a run on a new machine. A regular suite lists the directories whose behaviour it tests. A long
//! one lists only its own tests, so that changes of the product do not put it before suites that have waited longer.

use super::suite::{Load, Preparation, Suite, Tier};

const TEST_BUILD: Preparation =
    Preparation { name: "test-build", seconds: 900, command: "cargo test --no-run" };

/// The binaries that the suites start. It adds little to the build of the tests.
const BINARIES: Preparation = Preparation {
    name: "binaries",
    seconds: 600,
    command: "cargo build --workspace --example=convert --bin=klamm --bin=klamm-broker --bin=klamm-worker \
              --bin=launch-broker --bin=klamm-suites",
};

const WORKSPACE_TEST_BUILD: Preparation = Preparation {
    name: "workspace-test-build",
    seconds: 240,
    command: "cargo test --workspace --exclude=klamm-sim --no-run",
};

const SIMULATION_BUILD: Preparation = Preparation {
    name: "simulation-build",
    seconds: 900,
    command: "cargo test --profile=sim --package=klamm-sim --package=klamm-quorum --features=klamm-sim/broker --no-run",
};

const CLIENTS: Preparation =
    Preparation { name: "client-installation", seconds: 80, command: "cargo xtask clients --install" };

const LONG_CLIENTS: Preparation = Preparation {
    name: "long-client-installation",
    seconds: 600,
    command: "cargo xtask clients --install --long",
};

const KUBERNETES: Preparation =
    Preparation { name: "kubernetes-build", seconds: 420, command: "cargo xtask e2e --compile" };

const RELEASE_ARCHIVE: Preparation =
    Preparation { name: "release-archive", seconds: 2400, command: "cargo xtask package" };

const RELEASE_IMAGES: Preparation = Preparation {
    name: "release-images",
    seconds: 2400,
    command: "cargo xtask images --programs broker operator worker",
};

const BROKER: &[&str] =
    &["broker/", "common/", "registry/", "cli/", "Cargo.lock", "e2e/launcher/", "e2e/suites/"];
const CONNECT: &[&str] =
    &["connect/", "common/", "registry/", "cli/", "Cargo.lock", "e2e/connect/", "e2e/harness/"];

const CORE: Suite = Suite {
    name: "",
    part: "",
    tier: Tier::Core,
    load: Load::Alone,
    needs_network: false,
    seconds: 0,
    directories: &[""],
    preparations: &[],
    commands: &[],
};

const REGULAR: Suite = Suite { tier: Tier::Regular, load: Load::Waits, preparations: &[&BINARIES], ..CORE };
const LONG: Suite = Suite { tier: Tier::Long, load: Load::Busy, ..REGULAR };

const LONG_CONNECTORS: Suite = Suite { part: "counterparts", directories: &["e2e/connect/"], ..LONG };

const LONG_KUBERNETES: Suite = Suite {
    part: "e2e",
    load: Load::Alone,
    directories: &["e2e/operator/"],
    preparations: &[&BINARIES, &CLIENTS, &KUBERNETES, &RELEASE_IMAGES],
    ..LONG
};

pub const SUITES: &[Suite] = &[
    Suite {
        name: "clippy",
        part: "tidy",
        seconds: 310,
        commands: &["cargo clippy -q --workspace --all-targets --features=klamm-sim/mutants -- -D warnings"],
        ..CORE
    },
    Suite {
        name: "cargo-test",
        part: "unit",
        seconds: 280,
        preparations: &[&TEST_BUILD],
        commands: &["cargo test"],
        ..CORE
    },
    Suite { name: "rules", part: "tidy", seconds: 280, commands: &["cargo xtask tidy"], ..CORE },
    Suite {
        name: "smoke",
        part: "counterparts",
        seconds: 110,
        preparations: &[&BINARIES],
        commands: &["cargo xtask bucket -k test_smoke"],
        ..CORE
    },
    Suite {
        name: "libraries",
        part: "unit",
        load: Load::Busy,
        seconds: 100,
        preparations: &[&WORKSPACE_TEST_BUILD],
        commands: &["TMPDIR=/dev/shm KLAMM_SWEEP=1 cargo test --workspace --exclude=klamm-sim --lib --bins \
                     --no-fail-fast"],
        ..REGULAR
    },
    Suite {
        name: "processes",
        part: "unit",
        load: Load::Busy,
        seconds: 170,
        directories: BROKER,
        preparations: &[&WORKSPACE_TEST_BUILD],
        commands: &[
            "TMPDIR=/dev/shm cargo test --workspace --test=three_brokers --test=doctor --test=limits \
                     --no-fail-fast -- --skip=long_test_of_ --test-threads=2",
        ],
        ..REGULAR
    },
    Suite {
        name: "simulated-brokers",
        part: "simulation",
        load: Load::Computes,
        seconds: 360,
        directories: &["broker/", "common/", "registry/", "Cargo.lock"],
        preparations: &[&SIMULATION_BUILD],
        commands: &["KLAMM_SWEEP=1 cargo test --profile=sim --package=klamm-sim --package=klamm-quorum \
                     --features=klamm-sim/broker --no-fail-fast"],
        ..REGULAR
    },
    Suite {
        name: "sweeps",
        part: "simulation",
        load: Load::Computes,
        seconds: 250,
        directories: &[
            "operator/",
            "broker/core/",
            "broker/storage/",
            "common/",
            "registry/formats/",
            "Cargo.lock",
        ],
        preparations: &[&WORKSPACE_TEST_BUILD],
        commands: &[
            "TMPDIR=/dev/shm KLAMM_SWEEP=1 cargo test --workspace --test=plan --test=wire --test=formats \
                     --test=storage --no-fail-fast",
        ],
        ..REGULAR
    },
    Suite {
        name: "kafka-clients",
        part: "clients",
        needs_network: true, // `klamm connect` fetches Kafka's worker
        seconds: 540,
        directories: &[
            "broker/",
            "common/",
            "registry/",
            "cli/",
            "console/",
            "Cargo.lock",
            "e2e/clients/",
            "e2e/suites/",
        ],
        preparations: &[&BINARIES, &CLIENTS],
        commands: &["TMPDIR=/dev/shm cargo xtask clients"],
        ..REGULAR
    },
    Suite {
        name: "connectors",
        part: "counterparts",
        seconds: 850,
        directories: CONNECT,
        commands: &["cargo xtask connectors"],
        ..REGULAR
    },
    Suite {
        name: "bucket",
        part: "counterparts",
        seconds: 210,
        directories: &["broker/", "common/", "cli/", "Cargo.lock", "e2e/bucket/", "e2e/harness/"],
        commands: &["cargo xtask bucket"],
        ..REGULAR
    },
    Suite {
        name: "migration",
        part: "counterparts",
        seconds: 10,
        directories: &["broker/", "common/", "cli/", "Cargo.lock", "e2e/exchange/", "e2e/harness/"],
        commands: &["cargo xtask exchange"],
        ..REGULAR
    },
    Suite {
        name: "temporary",
        part: "clients",
        seconds: 60,
        directories: &["broker/server/", "cli/", "python/", "e2e/testing/", "docs/guides/testing.md"],
        commands: &["cargo xtask temporary"],
        ..REGULAR
    },
    Suite {
        name: "beside-kafka",
        part: "differential",
        seconds: 70,
        directories: BROKER,
        commands: &["cargo xtask compare-protocol", "TMPDIR=/dev/shm cargo xtask compare --fixed"],
        ..REGULAR
    },
    Suite {
        name: "short-soak",
        part: "counterparts",
        load: Load::Busy,
        seconds: 80,
        directories: &[
            "broker/",
            "common/",
            "connect/",
            "registry/",
            "cli/",
            "Cargo.lock",
            "e2e/soak/",
            "e2e/harness/",
        ],
        commands: &["cargo xtask soak --debug --seed 10090 --minutes 0.5"],
        ..REGULAR
    },
    Suite {
        name: "faults",
        part: "e2e",
        load: Load::Busy,
        seconds: 140,
        directories: &["broker/", "common/", "Cargo.lock", "e2e/operator/src/", "e2e/clients/"],
        preparations: &[&BINARIES, &CLIENTS],
        commands: &["cargo xtask faults"],
        ..REGULAR
    },
    Suite {
        name: "grey-failures",
        part: "e2e",
        seconds: 360,
        directories: &["broker/", "common/", "Cargo.lock", "e2e/grey/", "e2e/harness/"],
        commands: &["cargo xtask grey"],
        ..REGULAR
    },
    Suite {
        name: "kubernetes",
        part: "e2e",
        load: Load::Busy,
        seconds: 1230,
        directories: &[
            "operator/",
            "broker/server/",
            "broker/operator-protocol/",
            "common/client/",
            "charts/",
            "crds/",
            "manifests/",
            "Dockerfile",
            "Cargo.lock",
            "e2e/operator/",
            "e2e/kubernetes/",
        ],
        preparations: &[&BINARIES, &CLIENTS, &KUBERNETES],
        commands: &["cargo xtask e2e"],
        ..REGULAR
    },
    Suite {
        name: "rustdoc",
        part: "tidy",
        load: Load::Computes,
        seconds: 240,
        preparations: &[],
        commands: &["'RUSTDOCFLAGS=-D warnings' cargo doc -q --workspace --no-deps --keep-going"],
        ..REGULAR
    },
    Suite {
        name: "seeded-bugs",
        part: "simulation",
        load: Load::Computes,
        seconds: 900,
        directories: &["broker/sim/"],
        preparations: &[&SIMULATION_BUILD],
        commands: &["cargo test --profile=sim --package=klamm-sim --features=klamm-sim/mutants seeded_bugs"],
        ..LONG
    },
    Suite {
        name: "more-seeds",
        part: "simulation",
        load: Load::Computes,
        seconds: 1200,
        directories: &["broker/sim/"],
        preparations: &[&SIMULATION_BUILD],
        commands: &["cargo xtask sim --first 1000 --seeds 40 --minutes 30"],
        ..LONG
    },
    Suite {
        name: "processes-long",
        part: "unit",
        seconds: 1100,
        directories: &["e2e/suites/tests/", "manifests/dashboards/"],
        preparations: &[&WORKSPACE_TEST_BUILD],
        commands: &[
            "cargo test --workspace --test=limits --test=three_brokers --test=doctor --no-fail-fast \
                     long_test_of_ -- --test-threads=2",
        ],
        ..LONG
    },
    Suite {
        name: "beside-kafka-long",
        part: "differential",
        seconds: 600,
        directories: &["e2e/suites/src/compare/"],
        commands: &["TMPDIR=/dev/shm cargo xtask compare --all --seeds 500"],
        ..LONG
    },
    Suite {
        name: "beside-avro",
        part: "differential",
        seconds: 240,
        directories: &["registry/formats/"],
        commands: &["cargo xtask compare-avro"],
        ..LONG
    },
    Suite {
        name: "kafka-clients-long",
        part: "clients",
        seconds: 2400,
        directories: &["e2e/clients/"],
        preparations: &[&BINARIES, &LONG_CLIENTS],
        commands: &["TMPDIR=/dev/shm cargo xtask clients --only-long"],
        ..LONG
    },
    Suite {
        name: "kerberos",
        part: "clients",
        load: Load::Alone,
        seconds: 480,
        directories: &["e2e/clients/python/kerberos_checks.py", "common/access/auth/"],
        preparations: &[&BINARIES, &CLIENTS],
        commands: &["TMPDIR=/dev/shm cargo xtask gssapi test"],
        ..LONG
    },
    Suite {
        name: "databases-long",
        seconds: 1500,
        commands: &["cargo xtask connectors --only-long -k '(jdbc or debezium) and not test_cdc'"],
        ..LONG_CONNECTORS
    },
    Suite {
        name: "cdc-long",
        seconds: 2400,
        commands: &["cargo xtask connectors --only-long -k test_cdc"],
        ..LONG_CONNECTORS
    },
    Suite {
        name: "tables-long",
        seconds: 1500,
        commands: &[
            "cargo xtask connectors --only-long -k '(table or catalog) and not (jdbc or debezium or test_cdc)'",
        ],
        ..LONG_CONNECTORS
    },
    Suite {
        name: "connectors-long",
        seconds: 2400,
        commands: &[
            "cargo xtask connectors --only-long -k 'not (table or catalog or jdbc or debezium or test_cdc)'",
        ],
        ..LONG_CONNECTORS
    },
    Suite {
        name: "connectors-release",
        load: Load::Alone,
        seconds: 120,
        preparations: &[&BINARIES, &RELEASE_ARCHIVE],
        commands: &["cargo xtask connectors --release -k 'panics or first_steps'"],
        ..LONG_CONNECTORS
    },
    Suite {
        name: "bucket-long",
        part: "counterparts",
        seconds: 3300,
        directories: &["e2e/bucket/"],
        commands: &["cargo xtask bucket --only-long"],
        ..LONG
    },
    Suite {
        name: "migration-long",
        part: "counterparts",
        seconds: 1500,
        directories: &["e2e/exchange/"],
        commands: &["cargo xtask exchange --only-long"],
        ..LONG
    },
    Suite {
        name: "soak",
        part: "counterparts",
        load: Load::Alone,
        seconds: 480,
        directories: &["e2e/soak/"],
        preparations: &[&BINARIES, &RELEASE_ARCHIVE],
        commands: &["cargo xtask soak"],
        ..LONG
    },
    Suite {
        name: "grey-soak",
        part: "counterparts",
        seconds: 260,
        directories: &["e2e/soak/"],
        commands: &[
            "cargo xtask soak --debug --minutes 2.5 --events hang_disk,slow_disk,cut_link,jump_clock",
        ],
        ..LONG
    },
    Suite {
        name: "windows",
        part: "counterparts",
        seconds: 1500,
        directories: &["common/io/world/", "cli/commands/src/local/", "e2e/windows/"],
        commands: &["cargo xtask windows"],
        ..LONG
    },
    Suite {
        name: "macos",
        part: "tidy",
        seconds: 400,
        directories: &["common/io/world/", "cli/commands/src/local/"],
        preparations: &[],
        commands: &["cargo xtask macos"],
        ..LONG
    },
    Suite {
        name: "saturation",
        part: "e2e",
        load: Load::Alone,
        seconds: 640,
        directories: &["e2e/grey/"],
        commands: &["cargo xtask grey --only-long"],
        ..LONG
    },
    Suite {
        name: "everyday-disturbances",
        part: "e2e",
        load: Load::Alone,
        seconds: 1500,
        directories: &["e2e/grey/", "e2e/clients/everyday/"],
        commands: &["cargo xtask grey --beside-kafka -k everyday"],
        ..LONG
    },
    Suite {
        name: "faults-seeded-bugs",
        part: "e2e",
        seconds: 900,
        directories: &["e2e/operator/src/processes/", "e2e/operator/src/history/"],
        preparations: &[&BINARIES, &CLIENTS],
        commands: &["cargo xtask faults --seeded-bugs"],
        ..LONG
    },
    Suite {
        name: "archive",
        part: "clients",
        load: Load::Alone,
        seconds: 60,
        directories: &["xtask/src/package"],
        preparations: &[&BINARIES, &RELEASE_ARCHIVE],
        commands: &["cargo xtask package --check"],
        ..LONG
    },
    Suite {
        name: "wheel",
        part: "clients",
        load: Load::Alone,
        seconds: 900,
        directories: &["pyproject.toml", "python/", "e2e/testing/"],
        commands: &["MATURIN_PEP517_ARGS=--profile=dev cargo xtask temporary --only-long"],
        ..LONG
    },
    Suite {
        name: "cargo-install",
        part: "clients",
        load: Load::Alone,
        seconds: 2400,
        directories: &["e2e/suites/src/installation.rs"],
        commands: &["cargo xtask package --check-install"],
        ..LONG
    },
    Suite {
        name: "kubernetes-scaling",
        seconds: 1800,
        commands: &["KUBECONFIG= cargo xtask e2e --release autoscaling balancing hundred_brokers pools \
                     ten_thousand volume_growth"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-recovery",
        seconds: 1800,
        commands: &[
            "KUBECONFIG= cargo xtask e2e --release backup_in_a_bucket drain_of_two_brokers kept_volumes \
                     lost_quorum restored_namespace::after rollouts::interrupted",
        ],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-features",
        seconds: 1800,
        commands: &["KUBECONFIG= cargo xtask e2e --release application_life assigned_user_ids cert_manager \
                     gateway_api native_workers schema_registry schemas_are_registered security_switched_on"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-upgrades",
        seconds: 2400,
        commands: &[
            "KUBECONFIG= cargo xtask e2e --release measured_upgrade operator_upgrade strimzi_adoption",
            "KUBECONFIG= cargo xtask e2e --release adoption_under_argo_cd",
        ],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-zones",
        seconds: 420,
        preparations: &[&BINARIES, &CLIENTS, &KUBERNETES],
        commands: &["KUBECONFIG= cargo xtask e2e drains_and_lost_zone"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-production",
        seconds: 3600,
        preparations: &[&BINARIES, &CLIENTS, &KUBERNETES],
        commands: &["KUBECONFIG= cargo xtask e2e --shape production applying_twice autoscaling \
                     backup_in_a_bucket balancing::logs broker_of_a_cluster brokers_on_different_nodes \
                     connector_life_cycle console deletion drain_of_two_brokers kept_volumes lost_authority \
                     lost_quorum operator_killed operator_upgrade::from_84087ec0 own_authority pods_are_restricted \
                     pools::a_pool quickstart recreated_cluster refused_fields restored_namespace \
                     rollouts::interrupted rotation scaling_and_rolling schema_registry schemas_are_registered \
                     security_switched_on settings_without_restart stock_clients tenants three_brokers \
                     topic_life_cycle users volume_growth"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-ecosystem",
        seconds: 2400,
        commands: &["KUBECONFIG= cargo xtask e2e --release debezium real_argo_cd real_keda"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-ipv6",
        seconds: 300,
        preparations: &[&BINARIES, &CLIENTS, &KUBERNETES],
        commands: &["KUBECONFIG= cargo xtask e2e --on ipv6 ipv6_only"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kind",
        seconds: 900,
        directories: &["e2e/kind/"],
        preparations: &[&BINARIES, &CLIENTS, &KUBERNETES],
        commands: &["KUBECONFIG= cargo xtask e2e --on kind"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "docker",
        part: "e2e",
        load: Load::Alone,
        seconds: 5400,
        directories: &["e2e/docker/", "containers/", "compose.yaml", "Dockerfile", "docs/start/course/"],
        commands: &["cargo xtask docker"],
        ..LONG
    },
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The history has a file for each name, and the command line takes suites and parts.
    #[test]
    fn names_are_unique() {
        let parts: BTreeSet<&str> = SUITES.iter().map(|suite| suite.part).collect();
        let preparations: BTreeSet<&str> =
            SUITES.iter().flat_map(|suite| suite.preparations).map(|one| one.name).collect();

        let names: Vec<&str> =
            SUITES.iter().map(|suite| suite.name).chain(parts).chain(preparations).collect();
        assert_eq!(names.len(), BTreeSet::from_iter(&names).len(), "{names:?}");
        assert!(!names.contains(&"") && !names.contains(&"core"));
    }

    #[test]
    fn suites_that_run_together_do_not_share_the_ports_of_the_machine() {
        assert!(SUITES.iter().filter(|suite| suite.load == Load::Waits && suite.needs_network).count() <= 1);
    }

    #[test]
    fn the_core_runs_the_test_command_of_the_readme() {
        let readme = std::fs::read_to_string(crate::shell::root().join("README.md")).unwrap();
        let printed = readme.lines().filter_map(|line| line.strip_prefix("$ ")?.split('#').next());
        let command = printed.map(str::trim).find(|line| line.starts_with("cargo test")).unwrap();

        assert!(SUITES.iter().any(|suite| suite.tier == Tier::Core && suite.commands == [command]));
    }
}

//! The table of suites. `cargo xtask tidy` fails for a test target that none of them runs.
//!
//! Each suite has a [`Gate`], which it takes from `CORE`, `SLICE`, `SUBMIT`, `NIGHTLY` or `RELEASE`. The order is that
//! of a run without a budget.
//!
//! A slice watches only the directories of its own area, and not those that the area depends on. Otherwise most changes
//! would select all slices, which do not fit the budget of a machine with empty caches.

use super::suite::{Gate, Load, Preparation, Suite, Tier};

const TEST_BUILD: Preparation =
    Preparation { name: "test-build", seconds: 1160, command: "cargo test --no-run" };

/// The binaries that the suites start. It adds little to the build of the tests.
const BINARIES: Preparation = Preparation {
    name: "binaries",
    seconds: 20,
    command: "cargo build --workspace --example=convert --bin=klamm --bin=klamm-broker --bin=klamm-worker \
              --bin=launch-broker --bin=klamm-suites",
};

const WORKSPACE_TEST_BUILD: Preparation = Preparation {
    name: "workspace-test-build",
    seconds: 60,
    command: "cargo test --workspace --exclude=klamm-sim --no-run",
};

const SIMULATION_BUILD: Preparation = Preparation {
    name: "simulation-build",
    seconds: 1400,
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

const CONNECT: &[&str] =
    &["connect/", "common/", "registry/", "cli/", "Cargo.lock", "e2e/connect/", "e2e/harness/"];

const CORE: Suite = Suite {
    name: "",
    about: "",
    part: "",
    gate: Gate::Submit,
    tier: Tier::Core,
    load: Load::Alone,
    needs_network: false,
    seconds: 0,
    directories: &[""],
    preparations: &[],
    commands: &[],
};

const SUBMIT: Suite = Suite { tier: Tier::Regular, load: Load::Waits, preparations: &[&BINARIES], ..CORE };
const NIGHTLY: Suite = Suite { gate: Gate::Nightly, ..SUBMIT };
const RELEASE: Suite = Suite { gate: Gate::Release, load: Load::Busy, ..SUBMIT };

const SLICE: Suite = Suite { part: "counterparts", tier: Tier::Slice, seconds: 180, ..SUBMIT };
const CLIENT_SLICE: Suite = Suite { part: "clients", preparations: &[&BINARIES, &CLIENTS], ..SLICE };

const LONG_CONNECTORS: Suite = Suite { part: "counterparts", directories: CONNECT, ..RELEASE };

const LONG_KUBERNETES: Suite = Suite {
    part: "e2e",
    load: Load::Alone,
    directories: &["operator/", "e2e/operator/"],
    preparations: &[&BINARIES, &CLIENTS, &KUBERNETES, &RELEASE_IMAGES],
    ..RELEASE
};

pub const SUITES: &[Suite] = &[
    Suite {
        name: "clippy",
        about: "Clippy on all targets, without warnings",
        part: "tidy",
        seconds: 600,
        commands: &["cargo clippy -q --workspace --all-targets --features=klamm-sim/mutants -- -D warnings"],
        ..CORE
    },
    Suite {
        name: "cargo-test",
        about: "The README's command, which needs no other software",
        part: "unit",
        seconds: 540,
        preparations: &[&TEST_BUILD],
        commands: &["cargo test"],
        ..CORE
    },
    Suite {
        name: "rules",
        about: "Formatting, linters, licences, generated files and this table",
        part: "tidy",
        seconds: 130,
        commands: &["cargo xtask tidy", "cargo test --workspace --bin=xtask test::table"],
        ..CORE
    },
    Suite {
        name: "smoke",
        about: "Records survive a kill, reach a table and return from a backup",
        part: "counterparts",
        seconds: 60,
        preparations: &[&BINARIES],
        commands: &["cargo xtask bucket -k test_smoke"],
        ..CORE
    },
    Suite {
        name: "operator-slice",
        about: "Clusters, Topics, Connectors and the chart on a local Kubernetes",
        part: "e2e",
        load: Load::Busy,
        seconds: 240,
        directories: &[
            "operator/",
            "broker/operator-protocol/",
            "charts/",
            "crds/",
            "manifests/",
            "Dockerfile.broker",
            "Dockerfile.operator",
        ],
        preparations: &[&BINARIES, &CLIENTS, &KUBERNETES],
        commands: &["cargo xtask e2e quickstart topic_life_cycle connector_life_cycle helm_installs"],
        ..SLICE
    },
    Suite {
        name: "broker-slice",
        about: "Records, groups and transactions with the Java client, librdkafka and kcat",
        directories: &["broker/", "common/kafka/", "common/io/net/", "common/pattern/", "Cargo.lock"],
        commands: &["TMPDIR=/dev/shm cargo xtask clients java-checks confluent-kafka-checks kcat restart \
                     otlp-checks"],
        ..CLIENT_SLICE
    },
    Suite {
        name: "security-slice",
        about: "TLS, SASL, tokens and ACLs with the clients for Java, Python and Go",
        seconds: 100,
        directories: &["common/access/"],
        commands: &["TMPDIR=/dev/shm cargo xtask clients login-checks token-checks"],
        ..CLIENT_SLICE
    },
    Suite {
        name: "registry-slice",
        about: "The schema registry with Confluent's serializers",
        seconds: 90,
        directories: &["registry/", "broker/server/src/registry/"],
        commands: &["TMPDIR=/dev/shm cargo xtask clients registry-checks"],
        ..CLIENT_SLICE
    },
    Suite {
        name: "console-slice",
        about: "The everyday tasks of the console in Chromium",
        seconds: 130,
        directories: &["console/"],
        commands: &["'ONLY=^plain: (empty pages|create a|change and|read records|search keys|export \
                     records|produce a|watch records|compare schemas|see |restart a|abort a|add a|grow \
                     and)' TMPDIR=/dev/shm cargo xtask clients console-checks"],
        ..CLIENT_SLICE
    },
    Suite {
        name: "cli-slice",
        about: "Clusters of the command line and of the pytest plug-in, with librdkafka",
        part: "clients",
        seconds: 120,
        directories: &["cli/", "common/client/", "common/units/", "python/", "pyproject.toml"],
        commands: &["cargo xtask temporary -k 'test_cluster.py or test_pytest'"],
        ..SLICE
    },
    Suite {
        name: "bucket-slice",
        about: "Tiered storage, backup and restore with SeaweedFS",
        seconds: 140,
        directories: &[
            "broker/tiering/",
            "broker/core/archive/",
            "broker/server/src/undelete/",
            "cli/commands/src/backup",
            "cli/commands/src/topics/restore.rs",
            "common/io/bucket/",
        ],
        commands: &["cargo xtask bucket -k 'test_tiering.py or test_restore.py or test_history.py or \
                     test_stores.py or a_recreated_topic_is_replaced'"],
        ..SLICE
    },
    Suite {
        name: "cdc-slice",
        about: "Change data capture from PostgreSQL, MySQL and MariaDB",
        seconds: 240,
        directories: &["connect/cdc/"],
        commands: &[
            "cargo xtask connectors -k 'test_cdc and not test_cdc_keyless and not test_cdc_generated \
                     and not test_cdc_hidden or generated_columns_arrive or keyed_copies_get_each_row_once \
                     or reveal_nothing_and_lose_nothing'",
        ],
        ..SLICE
    },
    Suite {
        name: "jdbc-slice",
        about: "The JDBC source and sink with PostgreSQL and MySQL",
        directories: &["connect/connectors/jdbc/", "connect/tls/"],
        commands: &["cargo xtask connectors -k 'test_jdbc.py or test_jdbc_answers.py or \
                     test_jdbc_changes.py or test_jdbc_polling.py or test_jdbc_tls.py'"],
        ..SLICE
    },
    Suite {
        name: "tables-slice",
        about: "Lakehouse tables with other readers, and the example from MySQL to a table",
        directories: &["connect/lake/", "containers/", "compose.yaml"],
        commands: &["cargo xtask connectors -k 'test_tables.py or test_table_keys.py or \
                     test_first_steps.py'"],
        ..SLICE
    },
    Suite {
        name: "sinks-slice",
        about: "The sinks with SeaweedFS, OpenSearch, the BigQuery emulator and a webhook",
        directories: &[
            "connect/connectors/bigquery/",
            "connect/connectors/bucket/",
            "connect/connectors/elasticsearch/",
            "connect/connectors/http/",
        ],
        commands: &["cargo xtask connectors -k 'a_table_is_created_and_extended or faults_double_nothing \
                     or others_read_each_format or kills_throttling or schemas_give_mappings or \
                     faults_keep_the_order or down_slow_or_throttles or test_webhook_example.py'"],
        ..SLICE
    },
    Suite {
        name: "converters-slice",
        about: "Converters and SMTs, compared with those of Kafka, Confluent and Debezium",
        seconds: 140,
        directories: &["connect/converters/", "connect/transforms/", "connect/core/"],
        commands: &["cargo xtask connectors -k 'test_data.py or test_converters.py or answers_as_debezium \
                     or added_dropped_and_widened'"],
        ..SLICE
    },
    Suite {
        name: "worker-slice",
        about: "Workers, their REST API and the simple connectors, under kills and outages",
        directories: &[
            "connect/api/",
            "connect/client/",
            "connect/core/",
            "connect/program/",
            "connect/state/",
            "connect/worker/",
            "connect/connectors/datagen/",
            "connect/connectors/file/",
            "connect/connectors/mirror/",
            "cli/commands/src/connect/",
            "common/client/",
            "common/insight/audit/",
            "common/io/http/",
        ],
        commands: &["cargo xtask connectors -k 'test_worker or test_datagen.py or test_mirror.py or \
                     test_http.py or test_audit.py or native_worker_runs_without_java or \
                     distributed_worker_gets'"],
        ..SLICE
    },
    Suite {
        name: "sign-on-slice",
        about: "Single sign-on of the console and the command line, with mocks of the providers",
        seconds: 120,
        directories: &[
            "common/access/oidc/",
            "cli/commands/src/login/",
            "cli/commands/src/connection/stored_login.rs",
            "console/server/src/sso.rs",
            "console/server/src/pages/login.rs",
        ],
        commands: &["cargo xtask connectors -k test_single_sign_on"],
        ..SLICE
    },
    Suite {
        name: "exposure-slice",
        about: "Each port and file of `klamm up` and Compose, tried without credentials",
        seconds: 60,
        directories: &[
            "cli/commands/src/up/",
            "cli/commands/src/local/",
            "compose.yaml",
            "containers/",
            "docs/guides/security.md",
            "e2e/exposure/",
        ],
        commands: &["cargo xtask exposure"],
        ..SLICE
    },
    Suite {
        name: "libraries",
        about: "The unit tests of the whole workspace, with all seeds",
        part: "unit",
        load: Load::Busy,
        seconds: 210,
        preparations: &[&WORKSPACE_TEST_BUILD],
        commands: &["TMPDIR=/dev/shm KLAMM_SWEEP=1 cargo test --workspace --exclude=klamm-sim --lib --bins \
                     --no-fail-fast"],
        ..SUBMIT
    },
    Suite {
        name: "processes",
        about: "Killed and frozen brokers, resource limits, and health checks with Prometheus",
        part: "unit",
        load: Load::Busy,
        seconds: 140,
        directories: &[
            "broker/",
            "cli/commands/src/doctor/",
            "common/insight/",
            "common/io/world/",
            "manifests/dashboards/",
        ],
        preparations: &[&WORKSPACE_TEST_BUILD],
        commands: &[
            "TMPDIR=/dev/shm cargo test --workspace --test=three_brokers --test=doctor --test=limits \
                     --no-fail-fast -- --skip=long_test_of_ --test-threads=2",
        ],
        ..SLICE
    },
    Suite {
        name: "simulated-brokers",
        about: "Brokers and the quorum in the deterministic simulation",
        part: "simulation",
        load: Load::Computes,
        seconds: 360,
        directories: &["broker/", "common/", "registry/", "Cargo.lock"],
        preparations: &[&SIMULATION_BUILD],
        commands: &["KLAMM_SWEEP=1 cargo test --profile=sim --package=klamm-sim --package=klamm-quorum \
                     --features=klamm-sim/broker --no-fail-fast"],
        ..SUBMIT
    },
    Suite {
        name: "sweeps",
        about: "All seeds of the operator's plans, the protocol, schemas and storage",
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
        ..SUBMIT
    },
    Suite {
        name: "kafka-clients",
        about: "Kafka's clients and tools, and the console in Chromium",
        part: "clients",
        needs_network: true, // `klamm connect` fetches Kafka's worker
        seconds: 880,
        directories: &[
            "broker/",
            "common/",
            "registry/",
            "cli/",
            "console/",
            "Cargo.lock",
            "e2e/clients/",
            "e2e/harness/",
            "e2e/suites/",
        ],
        preparations: &[&BINARIES, &CLIENTS],
        commands: &["TMPDIR=/dev/shm cargo xtask clients"],
        ..NIGHTLY
    },
    Suite {
        name: "connectors",
        about: "The quick tests of all connectors and tables, with real servers",
        part: "counterparts",
        seconds: 1600,
        directories: CONNECT,
        commands: &["cargo xtask connectors"],
        ..NIGHTLY
    },
    Suite {
        name: "standby",
        about: "A standby of Klamm and of Apache Kafka: copy, promotion, failover and switch back",
        part: "counterparts",
        seconds: 240,
        directories: &["broker/", "common/", "cli/", "Cargo.lock", "e2e/standby/", "e2e/harness/"],
        commands: &["cargo xtask standby"],
        ..NIGHTLY
    },
    Suite {
        name: "bucket",
        about: "Tiered storage, backup and restore with SeaweedFS",
        part: "counterparts",
        seconds: 650,
        directories: &["broker/", "common/", "cli/", "Cargo.lock", "e2e/bucket/", "e2e/harness/"],
        commands: &["cargo xtask bucket"],
        ..NIGHTLY
    },
    Suite {
        name: "migration",
        about: "Single steps of the in-place migration from Apache Kafka",
        part: "counterparts",
        seconds: 40,
        directories: &[
            "broker/controller/",
            "broker/core/metadata/",
            "cli/commands/src/migrate/",
            "e2e/exchange/",
        ],
        commands: &["cargo xtask exchange"],
        ..SLICE
    },
    Suite {
        name: "temporary",
        about: "Temporary clusters, the pytest plug-in and the example for JUnit",
        part: "clients",
        seconds: 420,
        directories: &["broker/server/", "cli/", "python/", "e2e/testing/", "docs/guides/testing.md"],
        commands: &["cargo xtask temporary"],
        ..NIGHTLY
    },
    Suite {
        name: "beside-kafka",
        about: "The protocol's schema and fixed requests, compared with Apache Kafka",
        part: "differential",
        seconds: 70,
        directories: &["common/kafka/", "broker/server/src/api/", "broker/core/metadata/"],
        commands: &["cargo xtask compare-protocol", "TMPDIR=/dev/shm cargo xtask compare --fixed"],
        ..SLICE
    },
    Suite {
        name: "short-soak",
        about: "All features together under faults, for half a minute",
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
        ..SUBMIT
    },
    Suite {
        name: "faults",
        about: "Faults of three broker processes, with a check of the clients' history",
        part: "e2e",
        load: Load::Busy,
        seconds: 140,
        directories: &[
            "broker/",
            "common/",
            "Cargo.lock",
            "e2e/operator/src/",
            "e2e/launcher/",
            "e2e/clients/",
        ],
        preparations: &[&BINARIES, &CLIENTS],
        commands: &["cargo xtask faults"],
        ..SUBMIT
    },
    Suite {
        name: "grey-failures",
        about: "Writes resume while a disk hangs or a link drops packets; power cuts of model disks",
        part: "e2e",
        seconds: 400,
        directories: &["broker/", "common/", "Cargo.lock", "e2e/grey/", "e2e/harness/", "e2e/launcher/"],
        commands: &["cargo xtask grey"],
        ..NIGHTLY
    },
    Suite {
        name: "kubernetes",
        about: "The operator on a local Kubernetes",
        part: "e2e",
        load: Load::Busy,
        seconds: 1230,
        directories: &[
            "operator/",
            "broker/server/",
            "broker/monitor/",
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
        ..NIGHTLY
    },
    Suite {
        name: "exposure",
        about: "Each port and volume of the chart and the example manifests, tried without credentials",
        part: "e2e",
        load: Load::Busy,
        seconds: 600,
        directories: &[
            "operator/",
            "charts/",
            "manifests/examples/",
            "docs/guides/security.md",
            "e2e/exposure/",
        ],
        preparations: &[&BINARIES, &KUBERNETES],
        commands: &["cargo xtask exposure --only-long"],
        ..RELEASE
    },
    Suite {
        name: "rustdoc",
        about: "The documentation of all crates, without warnings",
        part: "tidy",
        load: Load::Alone, // it holds the lock of the target directory, for which slices would wait
        seconds: 240,
        preparations: &[],
        commands: &["'RUSTDOCFLAGS=-D warnings' cargo doc -q --workspace --no-deps --keep-going"],
        ..SUBMIT
    },
    Suite {
        name: "seeded-bugs",
        about: "The simulation finds each seeded bug",
        part: "simulation",
        load: Load::Computes,
        seconds: 900,
        directories: &["broker/sim/"],
        preparations: &[&SIMULATION_BUILD],
        commands: &["cargo test --profile=sim --package=klamm-sim --features=klamm-sim/mutants seeded_bugs"],
        ..NIGHTLY
    },
    Suite {
        name: "more-seeds",
        about: "Further seeds of each simulated scenario",
        part: "simulation",
        load: Load::Computes,
        seconds: 1200,
        directories: &["broker/sim/"],
        preparations: &[&SIMULATION_BUILD],
        commands: &["cargo xtask sim --first 1000 --seeds 40 --minutes 30"],
        ..RELEASE
    },
    Suite {
        name: "processes-long",
        about: "The slow scenarios of health checks, limits and three brokers",
        part: "unit",
        load: Load::Busy,
        seconds: 1100,
        directories: &["e2e/suites/tests/", "manifests/dashboards/"],
        preparations: &[&WORKSPACE_TEST_BUILD],
        commands: &[
            "cargo test --workspace --test=limits --test=three_brokers --test=doctor --no-fail-fast \
                     long_test_of_ -- --test-threads=2",
        ],
        ..NIGHTLY
    },
    Suite {
        name: "beside-kafka-long",
        about: "Random requests, compared with Apache Kafka",
        part: "differential",
        load: Load::Busy,
        seconds: 600,
        directories: &["e2e/suites/src/compare/"],
        commands: &["TMPDIR=/dev/shm cargo xtask compare --all --seeds 500"],
        ..NIGHTLY
    },
    Suite {
        name: "beside-avro",
        about: "Verdicts on schemas, compared with Apache Avro's Java library",
        part: "differential",
        load: Load::Busy,
        seconds: 240,
        directories: &["registry/formats/"],
        commands: &["cargo xtask compare-avro"],
        ..NIGHTLY
    },
    Suite {
        name: "kafka-clients-long",
        about: "The clients' own test suites, exactly-once, MirrorMaker 2 and mixed clusters",
        part: "clients",
        seconds: 2400,
        directories: &["e2e/clients/"],
        preparations: &[&BINARIES, &LONG_CLIENTS],
        commands: &["TMPDIR=/dev/shm cargo xtask clients --only-long"],
        ..RELEASE
    },
    Suite {
        name: "kerberos",
        about: "The build with GSSAPI, against a real KDC",
        part: "clients",
        load: Load::Alone,
        seconds: 480,
        directories: &["e2e/clients/python/kerberos_checks.py", "common/access/auth/"],
        preparations: &[&BINARIES, &CLIENTS],
        commands: &["TMPDIR=/dev/shm cargo xtask gssapi test"],
        ..RELEASE
    },
    Suite {
        name: "databases-long",
        about: "The long tests of JDBC and of Debezium's records",
        seconds: 1500,
        commands: &["cargo xtask connectors --only-long -k '(jdbc or debezium) and not test_cdc'"],
        ..LONG_CONNECTORS
    },
    Suite {
        name: "cdc-long",
        about: "CDC compared with Debezium, and random DML and DDL under kills and failovers",
        gate: Gate::Nightly,
        seconds: 2800,
        directories: &["connect/cdc/", "e2e/connect/"],
        commands: &["cargo xtask connectors --only-long -k 'test_cdc and not test_cdc_applications'"],
        ..LONG_CONNECTORS
    },
    Suite {
        name: "cdc-applications",
        about: "Upgrades of Wagtail and Airflow, into the lake and a JDBC copy",
        seconds: 2400,
        commands: &["cargo xtask connectors --only-long -k test_cdc_applications"],
        ..LONG_CONNECTORS
    },
    Suite {
        name: "tables-long",
        about: "The long tests of lakehouse tables and catalogs",
        seconds: 1500,
        commands: &[
            "cargo xtask connectors --only-long -k '(table or catalog) and not (jdbc or debezium or test_cdc)'",
        ],
        ..LONG_CONNECTORS
    },
    Suite {
        name: "connectors-long",
        about: "The other long tests of connectors, and the commands of the guides",
        seconds: 2850,
        commands: &[
            "cargo xtask connectors --only-long -k 'not (table or catalog or jdbc or debezium or test_cdc)'",
        ],
        ..LONG_CONNECTORS
    },
    Suite {
        name: "connectors-release",
        about: "Panics and the first steps, with the binaries of the archive",
        load: Load::Alone,
        seconds: 120,
        preparations: &[&BINARIES, &RELEASE_ARCHIVE],
        commands: &["cargo xtask connectors --release -k 'panics or first_steps'"],
        ..LONG_CONNECTORS
    },
    Suite {
        name: "bucket-long",
        about: "The long tests of tiered storage, backup and restore",
        part: "counterparts",
        seconds: 3300,
        directories: &["broker/tiering/", "broker/core/archive/", "common/io/bucket/", "e2e/bucket/"],
        commands: &["cargo xtask bucket --only-long"],
        ..RELEASE
    },
    Suite {
        name: "upgrade",
        about: "An upgrade from the last release, a comparison of their reports, and the systemd guide",
        part: "counterparts",
        seconds: 1500, // most of it builds that release
        directories: &[
            "broker/",
            "common/",
            "cli/",
            "docs/guides/systemd.md",
            "e2e/upgrade/",
            "e2e/harness/",
        ],
        commands: &["cargo xtask upgrade"],
        ..RELEASE
    },
    Suite {
        name: "migration-long",
        about: "In-place migration from Apache Kafka 3.9 to 4.4, and its rollback",
        part: "counterparts",
        seconds: 1500,
        directories: &["e2e/exchange/"],
        commands: &["cargo xtask exchange --only-long"],
        ..RELEASE
    },
    Suite {
        name: "soak",
        about: "All features together under faults, with release binaries",
        part: "counterparts",
        load: Load::Alone,
        seconds: 480,
        directories: &["e2e/soak/"],
        preparations: &[&BINARIES, &RELEASE_ARCHIVE],
        commands: &["cargo xtask soak"],
        ..RELEASE
    },
    Suite {
        name: "grey-soak",
        about: "All features together under faults of disks, links and clocks",
        part: "counterparts",
        seconds: 260,
        directories: &["e2e/soak/"],
        commands: &[
            "cargo xtask soak --debug --minutes 2.5 --events hang_disk,slow_disk,cut_link,jump_clock",
        ],
        ..RELEASE
    },
    Suite {
        name: "promoted-soak",
        about: "All features together under faults, on a promoted standby",
        part: "counterparts",
        seconds: 300,
        directories: &["e2e/soak/", "broker/core/standby/", "broker/server/src/standby/"],
        commands: &["cargo xtask soak --debug --promoted --minutes 1"],
        ..RELEASE
    },
    Suite {
        name: "standby-long",
        about: "A standby with Kafka Streams, Spark and CDC, and over a slow link through rolling restarts",
        part: "counterparts",
        seconds: 900,
        directories: &["e2e/standby/", "broker/core/standby/", "broker/server/src/standby/"],
        commands: &["cargo xtask standby --only-long"],
        ..RELEASE
    },
    Suite {
        name: "windows",
        about: "The binaries for Windows, under Wine",
        part: "counterparts",
        seconds: 1500,
        directories: &["common/io/world/", "cli/commands/src/local/", "e2e/windows/"],
        commands: &["cargo xtask windows"],
        ..RELEASE
    },
    Suite {
        name: "macos",
        about: "A type check for macOS",
        part: "tidy",
        seconds: 400,
        directories: &["common/io/world/", "cli/commands/src/local/"],
        preparations: &[],
        commands: &["cargo xtask macos"],
        ..RELEASE
    },
    Suite {
        name: "saturation",
        about: "Saturated cores and disks demote no broker",
        part: "e2e",
        load: Load::Alone,
        seconds: 640,
        directories: &["e2e/grey/"],
        commands: &["cargo xtask grey --only-long"],
        ..RELEASE
    },
    Suite {
        name: "gameday",
        about: "Public incidents raise the right alert with a working remedy, and ordinary workloads raise none",
        part: "e2e",
        load: Load::Alone,
        seconds: 1500,
        directories: &["e2e/gameday/", "common/insight/", "broker/monitor/", "manifests/dashboards/"],
        commands: &["cargo xtask gameday"],
        ..RELEASE
    },
    Suite {
        name: "everyday-disturbances",
        about: "Six clients under pauses, packet loss and restarts, compared with Apache Kafka",
        part: "e2e",
        load: Load::Alone,
        seconds: 2200,
        directories: &["e2e/grey/", "e2e/clients/everyday/"],
        preparations: &[&BINARIES, &RELEASE_ARCHIVE],
        commands: &["cargo xtask grey --release --beside-kafka -k everyday"],
        ..RELEASE
    },
    Suite {
        name: "faults-seeded-bugs",
        about: "Each check of transactions and groups finds its seeded bug",
        part: "e2e",
        seconds: 900,
        directories: &["e2e/operator/src/processes/", "e2e/operator/src/history/"],
        preparations: &[&BINARIES, &CLIENTS],
        commands: &["cargo xtask faults --seeded-bugs"],
        ..RELEASE
    },
    Suite {
        name: "archive",
        about: "The first minute with the binaries of the archive",
        part: "clients",
        load: Load::Alone,
        seconds: 60,
        directories: &["xtask/src/package", "cli/src/", "e2e/installation/"],
        preparations: &[&BINARIES, &RELEASE_ARCHIVE],
        commands: &["cargo xtask package --check"],
        ..RELEASE
    },
    Suite {
        name: "arm64",
        about: "The programs of the images link for arm64, and pass a record under qemu-user",
        part: "clients",
        load: Load::Alone,
        seconds: 1500,
        directories: &["xtask/src/cross.rs", "xtask/src/images", "cli/src/", "e2e/installation/"],
        preparations: &[],
        commands: &["cargo xtask arm64"],
        ..RELEASE
    },
    Suite {
        name: "wheel",
        about: "The Python wheel, and the example for Go",
        part: "clients",
        load: Load::Alone,
        seconds: 900,
        directories: &["pyproject.toml", "python/", "e2e/testing/"],
        commands: &["MATURIN_PEP517_ARGS=--profile=dev cargo xtask temporary --only-long"],
        ..RELEASE
    },
    Suite {
        name: "cargo-install",
        about: "The first minute after `cargo install`",
        part: "clients",
        load: Load::Alone,
        seconds: 2400,
        directories: &["e2e/suites/src/installation.rs"],
        commands: &["cargo xtask package --check-install"],
        ..RELEASE
    },
    Suite {
        name: "kubernetes-scaling",
        about: "Autoscaling, balancing, pools, 100 brokers and 10,000 Topics",
        seconds: 1800,
        commands: &["KUBECONFIG= cargo xtask e2e --release autoscaling balancing hundred_brokers pools \
                     ten_thousand volume_growth"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-recovery",
        about: "Restores, drains, a lost quorum and interrupted rollouts",
        seconds: 1800,
        commands: &[
            "KUBECONFIG= cargo xtask e2e --release backup_in_a_bucket drain_of_two_brokers kept_volumes \
                     lost_quorum restored_namespace::after rollouts::interrupted",
        ],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-features",
        about: "Workers, schemas, security, and the CRDs of cert-manager and the Gateway API",
        seconds: 1800,
        commands: &["KUBECONFIG= cargo xtask e2e --release application_life assigned_user_ids cert_manager \
                     gateway_api native_workers schema_registry schemas_are_registered security_switched_on"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-upgrades",
        about: "Upgrades from the last release, and the adoption of Strimzi's clusters",
        seconds: 2400,
        commands: &[
            "KUBECONFIG= cargo xtask e2e --release measured_upgrade operator_upgrade strimzi_adoption",
            "KUBECONFIG= cargo xtask e2e --release adoption_under_argo_cd",
        ],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-zones",
        about: "All nodes are drained, and a zone is lost and replaced",
        seconds: 420,
        preparations: &[&BINARIES, &CLIENTS, &KUBERNETES],
        commands: &["KUBECONFIG= cargo xtask e2e drains_and_lost_zone"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-production",
        about: "The operator's tests with separate controllers and two volumes per broker",
        seconds: 3600,
        preparations: &[&BINARIES, &CLIENTS, &KUBERNETES],
        commands: &["KUBECONFIG= cargo xtask e2e --shape production applying_twice autoscaling \
                     backup_in_a_bucket balancing::logs broker_of_a_cluster brokers_on_different_nodes \
                     connector_life_cycle console deletion drain_of_two_brokers kept_volumes lost_authority \
                     lost_quorum operator_killed operator_upgrade own_authority pods_are_restricted \
                     pools::a_pool quickstart recreated_cluster refused_fields restored_namespace \
                     rollouts::interrupted rotation scaling_and_rolling schema_registry schemas_are_registered \
                     security_switched_on settings_without_restart stock_clients tenants three_brokers \
                     topic_life_cycle users volume_growth"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-shared",
        about: "The operator's tests under quotas and policies, and a tenant with Argo CD and KEDA",
        seconds: 2400,
        preparations: &[&BINARIES, &CLIENTS, &KUBERNETES],
        commands: &["KUBECONFIG= cargo xtask e2e --shape shared applying_twice consumer_groups quickstart \
                     scaling_and_rolling shared_platform tenants topic_life_cycle"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-ecosystem",
        about: "The operator with Debezium, Argo CD and KEDA",
        seconds: 2400,
        commands: &["KUBECONFIG= cargo xtask e2e --release debezium real_argo_cd real_keda two_sites"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kubernetes-ipv6",
        about: "A Kubernetes that has only IPv6",
        seconds: 300,
        preparations: &[&BINARIES, &CLIENTS, &KUBERNETES],
        commands: &["KUBECONFIG= cargo xtask e2e --on ipv6 ipv6_only"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "kind",
        about: "A few of the operator's tests on kind",
        seconds: 900,
        directories: &["e2e/kind/"],
        preparations: &[&BINARIES, &CLIENTS, &KUBERNETES],
        commands: &["KUBECONFIG= cargo xtask e2e --on kind"],
        ..LONG_KUBERNETES
    },
    Suite {
        name: "docker",
        about: "The Dockerfiles, Compose, Testcontainers and the course on a Docker engine",
        part: "e2e",
        load: Load::Alone,
        seconds: 5400,
        directories: &["e2e/docker/", "containers/", "compose.yaml", "Dockerfile", "docs/start/course/"],
        commands: &["cargo xtask docker"],
        ..RELEASE
    },
];

#[cfg(test)]
mod tests;

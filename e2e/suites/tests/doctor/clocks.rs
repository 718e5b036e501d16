//! Brokers whose clocks libfaketime moves.

use crate::patient::{Expected, Patient, create, write};
use klamm_launcher::clock;
use klamm_sdk::ProducerSettings;
use std::path::Path;

pub const SKEWED: Expected = &[("clock-skew", "2")];
pub const EVICTED: Expected = &[("evicted-producers", "1")];

/// Returns a wrapper that runs a broker with a clock of its own, and with one more variable.
fn with_clock(variable: &str) -> String {
    let variables = clock::variables(Path::new(r#""$PWD""#), &[variable]).join(" ");
    format!(r#"echo +0 > clock; exec env {variables} "$@""#)
}

#[tokio::test(flavor = "multi_thread")]
async fn one_clock_of_three_jumps() {
    let patient = Patient::start("skewed", 3, "", &with_clock("DONT_FAKE_MONOTONIC=1"));
    patient.until_serving().await;

    clock::set_offset(patient[2].folder(), "+330m").unwrap();
    let advice = patient.until_found(0, SKEWED);
    assert!(advice.to_string().contains("5 h ahead of"), "{advice:#}");
}

/// Producers are evicted after 15 minutes on the monotonic clock.
#[tokio::test(flavor = "multi_thread")]
async fn too_many_producers_become_idle() {
    let settings = "klamm.max.producers.per.partition=1\nlog.retention.check.interval.ms=500";
    let patient = Patient::start("evicted", 1, settings, &with_clock("DONT_FAKE_MONOTONIC=0"));
    patient.until_serving().await;

    let cluster = patient.cluster("test");
    create(&cluster, "orders", 1, 1, &[]).await;
    for _ in 0..3 {
        write(&cluster, ProducerSettings::default(), "orders", 1, 1, b"value").await;
    }
    patient.assert_none_of(EVICTED);

    clock::set_offset(patient[1].folder(), "+16m").unwrap();
    patient.until_found(0, EVICTED);
}

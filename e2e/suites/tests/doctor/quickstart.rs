//! The first steps of the README and the course give no false finding.

use crate::patient::{Patient, findings};
use std::process::Command;

#[test]
fn the_quickstart_is_healthy() {
    let patient = Patient::up("quickstart", "", &[]);
    let steps = r#"
        date | "$KLAMM" produce hello
        "$KLAMM" consume hello --from-beginning --max 1
        date | kcat -P -b "$KLAMM_BOOTSTRAP" -t hello
        kcat -C -b "$KLAMM_BOOTSTRAP" -t hello -e
        "$KLAMM" topics create orders --partitions 3
        date | "$KLAMM" produce orders
        "$KLAMM" consume orders --group billing --from-beginning --max 1
        date | "$KLAMM" produce orders
        date | kcat -P -b "$KLAMM_BOOTSTRAP" -t created-by-use
    "#;
    let mut shell = Command::new("sh");
    shell
        .args(["-ec", steps])
        .env("KLAMM", patient.command(&[]).get_program())
        .env("KLAMM_BOOTSTRAP", &patient.address);
    let output = shell.output().unwrap();
    assert!(output.status.success(), "{output:?}");

    let advice = patient.doctor(6);
    // These are true of a machine on which other tests run at the same time.
    let space = rustix::fs::statvfs(&patient.folder).unwrap();
    let is_full = space.f_bavail * space.f_frsize < 2 << 30;
    let is_of_machine =
        |rule: &str| ["slow-disk", "cpu-wait"].contains(&rule) || rule == "disk-space" && is_full;
    assert!(findings(&advice).iter().all(|(rule, _)| is_of_machine(rule)), "{advice:#}");
    let skipped = advice["skipped"].as_array().unwrap();
    assert!(skipped.iter().all(|one| one["rule"] == "slow-disk"), "{advice:#}");
}

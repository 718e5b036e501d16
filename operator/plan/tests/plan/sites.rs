//! `spec.sites`, and what the status says of a role.

use crate::fake::{FakeCluster, THREE};
use klamm_evidence::StandbyRole::{self, Primary, Standby};
use klamm_plan::cluster::standby::{self, Report};
use serde_json::json;

fn with_sites(site: Option<&str>) -> FakeCluster {
    let mut fake = FakeCluster::new(THREE);
    site.inspect(|site| fake.annotate("klamm.dev/site", site));
    let site = |name: &str| json!({"name": name, "bootstrapServers": format!("{name}:9092"), "secretRef": {"name": name}});
    fake.change_spec(json!({
        "sites": [site("west"), site("east")],
        "primary": "west",
        "listeners": [{"name": "plain", "port": 9092, "authentication": {"type": "none"}}],
    }));
    fake.settle();
    fake
}

fn report(fake: &mut FakeCluster, role: StandbyRole, source: Option<&str>, id: Option<&str>) {
    let report = Report {
        role,
        source: source.map(Into::into),
        source_cluster_id: id.map(Into::into),
        ..Report::default()
    };
    let status = standby::status(&fake.observed.cluster, Some(&report), None, fake.observed.now.clone());
    fake.observed.cluster.status.as_mut().unwrap().standby = status;
    fake.settle();
}

fn applied(fake: &FakeCluster) -> String {
    let (status, reason, _) = fake.condition("Applied");
    format!("{status} {reason}")
}

#[test]
fn each_site_follows_the_other() {
    with_sites(None).assert_stalled("InvalidSpec", "klamm.dev/site");
    with_sites(Some("north")).assert_stalled("InvalidSpec", "west or east");

    for (own, other) in [("west", "east"), ("east", "west")] {
        let file = with_sites(Some(own)).observed.broker_files["broker-0.yaml"].clone();
        assert!(file.contains(&format!("klamm.standby.bootstrap.servers: \"{other}:9092\"")), "{file}");
        assert!(file.contains("#if-known klamm.standby.groups: \"\""), "{file}");
    }
}

#[test]
fn neither_another_primary_nor_a_lost_annotation_restarts_a_broker() {
    let mut fake = with_sites(Some("west"));
    let pods = fake.pod_uids();
    fake.observed.cluster.metadata.annotations = None;
    fake.change_spec(json!({"primary": "east"}));
    fake.settle();

    assert_eq!(fake.observed.accepted.as_ref().unwrap().spec.primary.as_deref(), Some("east"));
    assert_eq!((fake.pod_uids(), fake.condition("Stalled").0.as_str()), (pods, "False"));
}

#[test]
fn a_standby_is_applied_once_it_follows_and_keeps_its_source() {
    let mut fake = with_sites(Some("east"));
    assert_eq!(applied(&fake), "Unknown Progressing");
    report(&mut fake, Standby, Some("west:9092"), None);
    assert_eq!(applied(&fake), "Unknown SourcePending");
    report(&mut fake, Standby, Some("west:9092"), Some("id"));
    assert_eq!(applied(&fake), "True Done");

    let pods = fake.pod_uids();
    fake.change_spec(json!({"sites": null, "primary": null}));
    fake.settle();
    fake.assert_stalled("InvalidSpec", "read-only without a source");
    assert_eq!((fake.pod_uids(), applied(&fake).as_str()), (pods, "False InvalidSpec"));
}

#[test]
fn a_demoted_cluster_without_a_source_says_so() {
    let mut fake = FakeCluster::ready(THREE);
    report(&mut fake, Primary, None, None);
    assert_eq!(applied(&fake), "True Done");
    assert_eq!(fake.observed.cluster.status.as_ref().unwrap().standby, None);

    report(&mut fake, Standby, None, None);
    assert_eq!(applied(&fake), "False NoSource");
    assert!(standby::stops_workers(&fake.observed.cluster));
}

#[test]
fn a_standby_that_waits_for_the_consent_to_a_cut_is_not_applied() {
    for (is_deleted_in_source, expected) in [(false, "False CopyStopped"), (true, "True Done")] {
        let mut fake = with_sites(Some("east"));
        let report = serde_json::from_value(json!({
            "role": "standby", "source": "west:9092", "source_cluster_id": "west",
            "topics": [{"name": "orders", "state": "stopped", "is_deleted_in_source": is_deleted_in_source}],
            "problems": [{"topic": "orders", "text": "orders-0 is stopped", "remedy": "Rejoin."}],
        }));
        let status =
            standby::status(&fake.observed.cluster, Some(&report.unwrap()), None, fake.observed.now.clone());
        fake.observed.cluster.status.as_mut().unwrap().standby = status;
        fake.settle();
        assert_eq!(applied(&fake), expected);
    }
}

#[test]
fn a_cluster_is_applied_only_with_its_workers() {
    let mut fake = FakeCluster::ready(THREE);
    fake.change_spec(json!({"connect": {"native": {}}}));
    fake.settle();
    assert_eq!(
        (fake.condition("Ready").0.as_str(), applied(&fake).as_str()),
        ("True", "Unknown Progressing")
    );
}

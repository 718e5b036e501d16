//! Certificates of listeners, and the renewal of the authorities.

use crate::fake::{FakeCluster, THREE};
use klamm_plan::cluster::{Authority, ObservedCertificate, ReferencedCertificate};
use klamm_types::BrokerId;
use serde_json::json;

fn secured() -> FakeCluster {
    let listener = "{name: secure, port: 9093, tls: {enabled: true}, authentication: {type: mtls}}";
    FakeCluster::ready(&THREE.replace("spec: {}", &format!("spec: {{listeners: [{listener}]}}")))
}

fn request_renewal(fake: &mut FakeCluster, value: &str) {
    fake.annotate("klamm.dev/renew-certificates", value);
    fake.annotate("klamm.dev/drop-previous-ca", value);
}

fn trusted(fake: &FakeCluster) -> Vec<String> {
    fake.observed.cluster.status.clone().unwrap().listeners.unwrap().remove(0).certificates.unwrap()
}

fn fingerprint(fake: &FakeCluster) -> String {
    fake.observed.certificates.listeners["secure"].fingerprints.concat()
}

#[test]
fn brokers_trust_each_other_throughout_two_renewals() {
    for seed in 0..klamm_sweep::scaled(4) {
        let mut fake = secured();
        let (pods, first) = (fake.pod_uids(), trusted(&fake));
        let mut random = seed;
        for round in 0..80 {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            request_renewal(&mut fake, if round < 5 { "1" } else { "2" });
            // The kubelets update the files at different times, and the operator is killed after up to four changes.
            fake.stale_mounts = (0..3).filter(|id| random >> (40 + 2 * id) & 3 != 0).map(BrokerId).collect();
            let plan = fake.plan();
            fake.carry_out(&plan, (random >> 62) as usize + 1);
            let loaded = || fake.observed.brokers.values().flatten().map(|broker| &broker.certificates);
            for (issuer, _) in loaded().flatten().filter_map(|one| one.split_once('/')) {
                assert!(loaded().all(|trusted| trusted.contains(issuer)), "seed {seed}, round {round}");
            }
        }
        fake.stale_mounts.clear();
        fake.settle();
        assert!(trusted(&fake).len() == 2 && !trusted(&fake).contains(&first[0]));
        assert_eq!((fake.pod_uids(), fake.condition("Reconciling").1.as_str()), (pods, "Done"));
    }
}

#[test]
fn certificates_are_renewed_after_two_thirds_of_their_life() {
    let mut fake = secured();
    let (first, authority) = (fingerprint(&fake), trusted(&fake));
    fake.pass_days(243);
    assert_eq!(fingerprint(&fake), first);
    fake.pass_days(1);
    assert_ne!(fingerprint(&fake), first);
    for (days, authorities) in [(2433 - 244, 1), (1, 2), (89, 2), (1, 1)] {
        fake.pass_days(days);
        assert_eq!(trusted(&fake).len(), authorities);
        assert_eq!(fake.observed.certificates.authorities[&Authority::Clients].trusted.len(), authorities);
    }
    assert_ne!(trusted(&fake), authority);
}

#[test]
fn a_renewal_waits_for_brokers_that_cannot_reload() {
    let mut fake = secured();
    fake.stale_mounts.insert(BrokerId(1));
    fake.broker(BrokerId(1)).certificates.clear();
    fake.settle();
    assert_eq!(fake.condition("Reconciling").1, "Done");
    request_renewal(&mut fake, "1");
    fake.settle();
    assert!(fake.condition("Reconciling").2.contains("an upgrade of broker 1"));
    assert_eq!(trusted(&fake).len(), 1);
}

#[test]
fn an_unusable_secret_keeps_the_previous_certificate() {
    let mut fake = secured();
    let (pods, issued) = (fake.pod_uids(), fingerprint(&fake));
    let tls = json!({"certificateRef": {"name": "own"}});
    fake.change_spec(json!({"listeners": [{"name": "secure", "port": 9093, "tls": tls, "authentication": {"type": "mtls"}}]}));
    let mut check = |content: Result<(&str, i64), &str>, in_use: &str, message: &str| {
        let content = content.map_err(str::to_owned).map(|(name, days)| ReferencedCertificate {
            certificate: ObservedCertificate {
                fingerprints: vec![name.into()],
                hosts: [if name.contains('.') { name } else { "*.SHOP.svc" }.to_owned()].into(),
                lifetime: fake.lifetime(days),
                ..Default::default()
            },
            authority: Some(name.into()),
        });
        fake.observed.certificates.referenced.insert("own".into(), content);
        fake.settle();
        assert_eq!((fingerprint(&fake).as_str(), &fake.pod_uids()), (in_use, &pods));
        assert!(in_use.starts_with(&trusted(&fake)[0]) && fake.condition("Stalled").2.contains(message));
    };
    check(Err("does not exist"), &issued, "Secret own does not exist");
    check(Ok(("first", 90)), "first", "No error");
    check(Ok(("second", -1)), "first", "expired");
    check(Ok(("third", 90)), "third", "No error");
    for other in ["kafka.example.com", "*.svc", "orders-brokers-1.shop.svc"] {
        check(Ok((other, 90)), "third", "not valid for orders-brokers-0.shop.svc");
    }
}

#[test]
fn each_kind_of_authentication_has_valid_settings() {
    let config = json!({
        "sasl.oauthbearer.jwks.endpoint.url": "https://login.example/keys",
        "sasl.oauthbearer.expected.issuer": "https://login.example",
    });
    for (kind, tls, protocol) in [
        ("none", true, "SSL"),
        ("mtls", true, "SSL"),
        ("scram-sha-512", true, "SASL_SSL"),
        ("scram-sha-256", false, "SASL_PLAINTEXT"),
        ("plain", true, "SASL_SSL"),
        ("oauth", true, "SASL_SSL"),
    ] {
        let mut fake = FakeCluster::new(THREE);
        let listener =
            json!({"name": "a", "port": 9093, "tls": {"enabled": tls}, "authentication": {"type": kind}});
        fake.change_spec(
            json!({"listeners": [listener], "authorization": {"enabled": true}, "config": config}),
        );
        fake.settle();
        assert_eq!(fake.condition("Stalled").2, "No error");
        assert!(
            fake.settings(BrokerId(0))["listener.security.protocol.map"]
                .starts_with(&format!("A:{protocol},"))
        );
    }
}

#[test]
fn a_certificate_for_other_hosts_is_reported_and_still_renewed() {
    let listener = "{name: secure, port: 9093, tls: {certificateRef: {name: own}}}";
    let mut fake =
        FakeCluster::new(&THREE.replace("spec: {}", &format!("spec: {{listeners: [{listener}]}}")));
    for name in ["first", "second"] {
        let certificate = ObservedCertificate {
            fingerprints: vec![name.into()],
            lifetime: fake.lifetime(90),
            ..Default::default()
        };
        fake.observed
            .certificates
            .referenced
            .insert("own".into(), Ok(ReferencedCertificate { certificate, authority: None }));
        fake.settle();
        assert_eq!(
            (fingerprint(&fake), fake.condition("Stalled").1),
            (name.into(), "InvalidCertificate".into())
        );
    }
}

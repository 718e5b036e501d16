//! The plan of a User, with a fake Secret and a fake Kafka.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use klamm_operator_api::{ListenerStatus, MtlsPrincipal, User};
use klamm_plan::tenancy::{Grant, Tenancy};
use klamm_plan::user::{
    KafkaUser, Observed, Outcome, Owners, Passwords, SecretData, Step, WorkerNames, assign_owners,
    awaits_release, is_new_login, kafka_name, orphans, outcome_before_release, plan, removal_steps,
    secret_conflict, status, take_over_conflict,
};
use klamm_security::{acl::Acl, scram::Mechanism};
use serde_json::{Value, from_value, json};
use std::collections::BTreeMap;

fn user(name: &str, mut spec: Value) -> User {
    spec["clusterRef"] = json!({"name": "orders"});
    from_value(json!({"metadata": {"name": name, "uid": name}, "spec": spec})).unwrap()
}

#[derive(Default)]
pub(crate) struct Fake {
    owners: Owners,
    mtls: MtlsPrincipal,
    pub(crate) actual: KafkaUser,
    pub(crate) grant: Grant,
    pub(crate) workers: WorkerNames,
    /// The password in Kafka.
    password: String,
    pub(crate) secret: SecretData,
    pub(crate) registry: Option<klamm_operator_api::RegistryStatus>,
    version: u32,
    metadata_version: i16,
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) annotations: BTreeMap<String, String>,
    referenced: Option<Result<String, String>>,
}

impl Fake {
    /// Reconciles the User ann, and checks that a second time changes nothing. Returns the message of the condition Stalled.
    pub(crate) fn settle(&mut self, spec: Value) -> String {
        let user = user("ann", spec);
        let (outcome, _) = self.reconcile(&user, true);
        assert_eq!(self.reconcile(&user, true), (outcome.clone(), false));
        let conditions = status(&user, &outcome, Time(Default::default())).unwrap().conditions;
        crate::manual::check("User", conditions.as_ref());
        conditions.unwrap().remove(2).message
    }

    /// Returns the outcome, and true if the plan has changes.
    fn reconcile(&mut self, user: &User, reaches_kafka: bool) -> (Outcome, bool) {
        let listener = |(name, kind, authentication)| -> ListenerStatus {
            let mut status =
                json!({"name": name, "type": kind, "authentication": authentication, "tls": true});
            (status["bootstrapServers"], status["certificates"]) =
                (json!(format!("{name}:9093")), json!(["CA\n"]));
            from_value(status).unwrap()
        };
        let listeners = [
            ("out", "nodeport", "scram-sha-512"),
            ("in", "internal", "scram-sha-512"),
            ("tls", "internal", "mtls"),
        ];
        let mut secret =
            json!({"resourceVersion": self.version.to_string(), "ownerReferences": [{"uid": "ann"}]});
        (secret["labels"], secret["annotations"]) = (json!(self.labels), json!(self.annotations));
        assign_owners(&mut self.owners, &[user], self.mtls);
        let name = kafka_name(user, self.mtls);
        let plan = plan(&Observed {
            user,
            listeners: &listeners.map(listener),
            registry: self.registry.as_ref(),
            mtls_principal: self.mtls,
            owner: &self.owners[&name],
            grant: &self.grant,
            workers: &self.workers,
            actual: &self.actual,
            metadata_version: self.metadata_version,
            secret: Some(&from_value(secret).unwrap()),
            secret_data: self.secret.clone(),
            referenced_password: self.referenced.clone(),
            fresh_password: format!("random{}", self.version),
            certificates: Default::default(),
            fresh_certificate: Some(("CHAIN".into(), "KEY".into())),
        });
        if let Some(data) = &plan.secret {
            (self.secret, self.version) = (data.clone(), self.version + 1);
            for (all, changes) in [
                (&mut self.labels, &plan.metadata.labels),
                (&mut self.annotations, &plan.metadata.annotations),
            ] {
                all.retain(|key, _| !changes.contains_key(key));
                all.extend(changes.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?))));
            }
        }
        if reaches_kafka {
            plan.steps.iter().for_each(|step| self.carry_out(step.clone()));
            plan.update_owner(self.owners.get_mut(&name).unwrap(), Some(self.version.to_string()));
        }
        (plan.outcome, plan.secret.is_some() || !plan.steps.is_empty())
    }

    fn carry_out(&mut self, step: Step) {
        let KafkaUser { mechanisms, acls, quotas } = &mut self.actual;
        match step {
            Step::SetPassword(mechanism, password) => {
                mechanisms.push(mechanism);
                self.password.clone_from(password.expose());
            }
            Step::DeletePassword(mechanism) => mechanisms.retain(|one| *one != mechanism),
            Step::CreateAcls(new) => acls.extend(new),
            Step::DeleteAcls(old) => acls.retain(|acl| !old.contains(acl)),
            Step::DeleteAllAcls => acls.clear(),
            Step::AlterQuotas(changes) => changes.into_iter().for_each(|(name, value)| {
                quotas.remove(name);
                quotas.extend(value.map(|value| (name.to_owned(), value)));
            }),
        }
    }

    fn acls(&self) -> Vec<String> {
        let text = |Acl { pattern, operation, permission, host, .. }: &Acl| {
            format!(
                "{permission:?} {operation:?} {:?} {:?} {} {host}",
                pattern.resource_type, pattern.pattern_type, pattern.name
            )
        };
        self.actual.acls.iter().map(text).collect()
    }
}

#[test]
fn the_secret_has_the_settings_of_a_client() {
    let mut fake = Fake { referenced: Some(Ok("a\"\\ü\r\n".into())), ..Fake::default() };
    assert_eq!(fake.settle(json!({})), "No error");
    assert_eq!([&fake.password, &fake.secret["password"]], ["a\"\\ü"; 2]);
    let expected = r#"bootstrap.servers=in:9093
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" password="a\\"\\\\\u00fc";
ssl.truststore.type=PEM
ssl.truststore.certificates=CA\n
"#;
    assert_eq!(fake.secret["client.properties"], expected);
    let binding = ["type", "securityProtocol", "saslMechanism", "user"].map(|key| fake.secret[key].as_str());
    assert_eq!(binding, ["kafka", "SASL_SSL", "SCRAM-SHA-512", &fake.secret["username"]]);
    assert_eq!(fake.secret["bootstrap-servers"], fake.secret["bootstrapServers"]);
    fake.settle(json!({"listener": "out"}));
    assert_eq!(fake.secret["bootstrapServers"], "out:9093");
    assert!(fake.settle(json!({"listener": "tls"})).contains("no listener named tls"));
}

#[test]
fn kafka_gets_each_new_password() {
    let mut fake = Fake::default();
    fake.settle(json!({}));
    fake.secret.clear();
    fake.reconcile(&user("ann", json!({})), false); // the operator is killed after it has written the Secret
    assert_eq!(fake.password, "random0");
    fake.settle(json!({}));
    assert_eq!(fake.password, "random1");
    fake.secret.insert("password".into(), "edited".into());
    fake.settle(json!({}));
    assert!(fake.password == "edited" && fake.secret["sasl.jaas.config"].contains("edited"));
    fake.settle(json!({"authentication": {"type": "mtls"}}));
    assert!(fake.actual.mechanisms.is_empty() && !fake.secret.contains_key("password"));
    assert!(fake.secret["client.properties"].ends_with("chain=CHAIN\nssl.keystore.key=KEY\n"));
}

#[test]
fn acls_follow_the_spec() {
    let mut fake = Fake::default();
    fake.settle(
        json!({"access": [{"produce": "a", "transactionalId": "t*"}, {"consume": "b-*", "group": "*"}]}),
    );
    let expected = [
        "Allow Write Topic Literal a *",
        "Allow Read Topic Prefixed b- *",
        "Allow Read Group Literal * *",
        "Allow Write TransactionalId Prefixed t *",
    ];
    assert_eq!(fake.acls(), expected);
    // An edit with a bad rule takes rights away and gives none.
    let wrong = json!({"resource": "topic", "name": "a*", "operations": ["Read"]});
    let edit = json!({"access": [{"produce": "a"}, {"produce": "new"}], "acls": [wrong]});
    assert!(fake.settle(edit.clone()).contains("use pattern: prefix"));
    assert_eq!(fake.acls(), expected[..1]);
    let mut new = Fake::default();
    new.settle(edit);
    assert_eq!((new.actual, new.secret.len()), (KafkaUser::default(), 0));
    // An invalid password does not delay a revocation.
    fake.referenced = Some(Ok("two\nlines".into()));
    let rule = json!({"resource": "cluster", "operations": ["Alter"], "host": "::1", "effect": "Deny"});
    assert_eq!(fake.settle(json!({"acls": [rule]})), "the password must be one line of 1 to 1024 bytes");
    assert_eq!(fake.acls(), ["Deny Alter Cluster Literal kafka-cluster 0:0:0:0:0:0:0:1"]);
}

#[test]
fn a_rule_for_a_network_waits_for_brokers_that_enforce_it() {
    let spec = |host: &str| {
        let deny = json!({"resource": "topic", "name": "a", "operations": ["Write"], "host": host, "effect": "Deny"});
        json!({"access": [{"produce": "a"}], "acls": [deny]})
    };
    let mut fake = Fake { metadata_version: 30, ..Fake::default() };
    assert!(fake.settle(spec("10.0.0.0/8")).contains("needs metadata.version"));
    assert!(fake.acls().is_empty());

    fake.metadata_version = 33;
    assert!(fake.settle(spec("10.0.0.0/33")).contains("CIDR"));
    assert!(fake.acls().is_empty());

    fake.settle(spec("10.0.0.0/8"));
    assert_eq!(fake.acls(), ["Allow Write Topic Literal a *", "Deny Write Topic Literal a 10.0.0.0/8"]);
}

#[test]
fn a_deleted_user_leaves_only_credentials_of_others() {
    for (kind, left) in [("scram-sha-512", vec![]), ("none", vec![Mechanism::Sha256])] {
        let mut fake = Fake::default();
        fake.actual.mechanisms.push(Mechanism::Sha256);
        fake.settle(json!({"authentication": {"type": kind}, "access": [{"produce": "a"}], "quotas": {"producerByteRate": 9}}));
        assert_eq!(fake.actual.quotas, [("producer_byte_rate".into(), 9.0)].into());
        assert_eq!(orphans(&fake.owners, &[&user("ann", json!({}))], &[], fake.mtls), []);
        let (_, owner) = orphans(&fake.owners, &[], &[], fake.mtls).remove(0);
        removal_steps(&owner).into_iter().for_each(|step| fake.carry_out(step));
        assert_eq!(fake.actual, KafkaUser { mechanisms: left, ..KafkaUser::default() });
    }
}

#[test]
fn names_of_others_are_refused() {
    let mut fake = Fake::default();
    fake.settle(json!({}));
    let (outcome, has_changes) = fake.reconcile(&user("aaron", json!({"username": "ann"})), true);
    assert!(!has_changes && format!("{outcome:?}").contains("belongs to the User ann"));
    let is_refused = |secret: Value| {
        secret_conflict(&user("ann", json!({})), &from_value::<ObjectMeta>(secret).unwrap()).is_some()
    };
    assert!(is_refused(json!({})));
    assert!(is_refused(
        json!({"annotations": {"klamm.dev/user": "ann"}, "ownerReferences": [{"uid": "other"}]})
    ));
    assert!(!is_refused(json!({"annotations": {"klamm.dev/user": "ann"}})));
}

#[test]
fn labels_and_annotations_follow_the_spec_and_those_of_others_stay() {
    let mut fake = Fake::default();
    fake.settle(json!({"secret": {"labels": {"a": "1", "b": "1"}, "annotations": {"c": "1"}}}));
    let password = fake.password.clone();
    fake.labels.extend([("other".into(), "1".into()), ("a".into(), "edited".into())]);
    fake.settle(json!({"secret": {"labels": {"a": "1"}}}));
    assert_eq!(
        json!(fake.labels),
        json!({"a": "1", "app.kubernetes.io/managed-by": "klamm-operator", "other": "1"})
    );
    let message = fake.settle(json!({"secret": {"labels": {"app.kubernetes.io/managed-by": "me"}}}));
    assert!(message.starts_with("spec.secret.labels: app.kubernetes.io/managed-by belongs to"), "{message}");
    assert_eq!(json!(fake.labels), json!({"app.kubernetes.io/managed-by": "klamm-operator", "other": "1"}));
    assert_eq!((json!(fake.annotations), fake.password), (json!({"klamm.dev/user": "ann"}), password));
}

#[test]
fn a_certificate_can_have_its_subject_as_the_principal() {
    let spec = json!({"authentication": {"type": "mtls"}, "access": [{"produce": "a"}]});
    let mut fake = Fake { mtls: MtlsPrincipal::Subject, ..Fake::default() };
    fake.settle(spec.clone());
    assert_eq!(fake.actual.acls.first().unwrap().principal.as_str(), "User:CN=ann");

    // With a password it is another user in Kafka, but not while its spec is not carried out.
    let edited = user("ann", json!({}));
    assert_eq!(orphans(&fake.owners, &[&edited], &[], fake.mtls)[0].0, "CN=ann");
    assert_eq!(orphans(&fake.owners, &[], &[&edited], fake.mtls), []);
    assert_eq!(orphans(&fake.owners, &[&user("ann", spec)], &[], fake.mtls), []);
}

#[test]
fn a_tenant_gets_no_subject_of_a_super_user_or_of_another_tenant() {
    let spec = json!({
        "mtlsPrincipal": "Subject",
        "authorization": {"enabled": true, "superUsers": ["User:CN=Cadmin"]},
        "tenants": [{"namespace": "team", "prefix": "C"}],
    });
    let tenancy = Tenancy::new(&from_value(spec).unwrap());
    let is_admitted = |(name, kind): (&str, &str)| {
        let mut user = user("ann", json!({"username": name, "authentication": {"type": kind}}));
        user.metadata.namespace = Some("team".into());
        user.spec.cluster_ref.namespace = Some("shop".into());
        tenancy.admit_user(&user).is_ok()
    };
    let users = [("Capp", "mtls"), ("Cadmin", "mtls"), ("CN=Cadmin", "plain"), ("CN=other", "plain")];
    assert_eq!(users.map(is_admitted), [true, false, false, false]);
}

#[test]
fn the_password_of_a_key_store_stays_if_java_accepts_it() {
    let mut fake = Fake::default();
    let mut check = |present: &str, expected: &str| {
        fake.secret.insert("user.password".into(), present.into());
        fake.settle(json!({"authentication": {"type": "mtls"}}));
        assert!(fake.secret["user.password"].starts_with(expected), "{present}");
    };
    check("", "random");
    check("of Strimzi\r\n", "of Strimzi");
    check("b\u{fc}ro", "random");
}

#[test]
fn a_user_of_an_adopted_cluster_takes_no_password_and_no_acl_away() {
    let access = json!([{"produce": "orders"}, {"consume": "orders"}]);
    let mut strimzi = Fake::default();
    strimzi.settle(json!({"access": access}));

    let conflict = |spec: Value, secret: &SecretData| {
        take_over_conflict(&user("ann", spec), "ann", &strimzi.actual, secret).map(|refusal| refusal.message)
    };
    let nothing = SecretData::new();
    let reference = json!({"type": "scram-sha-512", "passwordSecretRef": {"name": "vault", "key": "ann"}});

    assert_eq!(conflict(json!({"access": access}), &strimzi.secret), None);
    assert_eq!(conflict(json!({"access": access, "authentication": reference}), &nothing), None);
    assert_eq!(conflict(json!({"access": access, "authentication": {"type": "none"}}), &nothing), None);
    assert!(conflict(json!({"access": access}), &nothing).unwrap().contains("has a password"));

    let fewer = conflict(json!({"access": [access[0]]}), &strimzi.secret).unwrap();
    assert!(fewer.contains("such as Allow Read on Topic orders"), "{fewer}");
}

#[test]
fn a_user_with_the_secret_of_a_kafka_user_is_ready_while_its_spec_is_in_effect() {
    let spec = json!({"acls": [{"resource": "topic", "name": "a", "operations": ["Read"]}]});
    let mut fake = Fake::default();
    fake.settle(spec.clone());

    let ann = user("ann", spec);
    for (cluster, expected) in [("orders", true), ("other", false)] {
        let secret = json!({"labels": {"strimzi.io/kind": "KafkaUser", "strimzi.io/cluster": cluster}});
        assert_eq!(awaits_release(&ann, &from_value(secret).unwrap()), expected);
    }

    let outcome = outcome_before_release(&ann, "ann", &fake.actual);
    let conditions = status(&ann, &outcome, Time(Default::default())).unwrap().conditions;
    crate::manual::check("User", conditions.as_ref());
    assert_eq!(
        Vec::from_iter(conditions.iter().flatten().map(|one| &one.status)),
        ["True", "False", "False", "True"]
    );

    let revoked = outcome_before_release(&user("ann", json!({})), "ann", &fake.actual);
    assert!(matches!(revoked, Outcome::Stalled(refusal) if refusal.message.contains("other ACLs")));
}

#[test]
fn a_user_without_credentials_or_with_those_of_its_predecessor_is_no_new_login() {
    let (nobody, mut passwords) = (BTreeMap::new(), Passwords::default());
    for (kind, expected) in [("scram-sha-512", true), ("mtls", true), ("none", false)] {
        let ann = user("ann", json!({"authentication": {"type": kind}}));
        let mut owners = Owners::new();
        assert_eq!(is_new_login(&ann, "ann", &owners, &nobody, &passwords), expected, "{kind}");
        assert!(!is_new_login(
            &ann,
            "ann",
            &owners,
            &[("ann".to_owned(), KafkaUser::default())].into(),
            &passwords
        ));

        assign_owners(&mut owners, &[&ann], MtlsPrincipal::default());
        assert!(!is_new_login(&ann, "ann", &owners, &nobody, &passwords));

        // Its ACLs are in Kafka by now.
        let actual = [("ann".to_owned(), KafkaUser::default())].into();
        let with_password = user("ann", json!({}));
        assert_eq!(is_new_login(&with_password, "ann", &owners, &actual, &passwords), !expected, "{kind}");
        assign_owners(&mut owners, &[&with_password], MtlsPrincipal::default());
        assert!(!is_new_login(&with_password, "ann", &owners, &actual, &passwords));
    }

    passwords.set(&user("former", json!({"username": "ann"})), Some("tea".to_owned()));
    assert!(!is_new_login(&user("ann", json!({})), "ann", &Owners::new(), &nobody, &passwords));
}

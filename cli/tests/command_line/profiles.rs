//! Profiles, ACLs and the schema registry on a cluster with TLS and logins.

use super::{Home, admin::column, unused_port};
use serde_json::json;
use std::os::unix::fs::PermissionsExt;

#[test]
fn a_user_works_through_a_profile() {
    let home = Home::start_with("profiles", &format!(" --secure --registry-port {}", unused_port().unwrap()));
    let folder = home.path.join(".klamm/small");
    home.succeed(
        &format!("profiles add admin -b {} --command-config .klamm/small/client.properties", home.address),
        b"",
    );
    home.succeed("users set ann --password-file - --profile admin", b"tea");

    // ann's file has the address, a relative trust store that also serves the registry, and a provider
    let secret = std::fs::read_to_string(folder.join("admin.password")).unwrap();
    let printed = std::fs::read_to_string(folder.join("client.properties")).unwrap();
    let kept = printed.lines().filter(|line| !line.starts_with("schema.registry.ssl."));
    let text =
        kept.collect::<Vec<_>>().join("\r\n").replace(&secret, "${dir:secrets:ann}").replace("admin", "ann");
    let text = text.replace(&format!("{}/", home.path.canonicalize().unwrap().display()), "");
    let class = "org.apache.kafka.common.config.provider.DirectoryConfigProvider";
    let more = format!(
        "bootstrap.servers={}\nconfig.providers=dir\nconfig.providers.dir.class={class}",
        home.address
    );
    home.write("ann.properties", &format!("{text}\n{more}"));
    std::fs::create_dir(home.path.join("secrets")).unwrap();
    std::fs::write(home.path.join("secrets/ann"), "tea").unwrap();
    home.succeed("profiles add ann --command-config ann.properties --use", b"");
    for command in ["topics", "topics --command-config ann.properties"] {
        let output = home.command(command).env_remove("KLAMM_BOOTSTRAP").output().unwrap();
        assert!(output.status.success(), "{command}: {output:?}");
    }
    assert_eq!(column(&home.json("profiles"), "current"), json!([false, true]));
    assert!(!home.succeed("profiles show admin", b"").contains(&secret));
    let file = home.path.join("config/klamm/profiles/admin.properties");
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);

    assert!(home.fail("produce lines --profile ann", b"x\n").contains("TOPIC_AUTHORIZATION_FAILED"));
    let added =
        home.json("acls add --allow-principal ann --producer --consumer -t lines -g g --profile admin");
    assert_eq!(column(&added, "operation"), json!(["Read", "Write", "Create", "Describe", "Read"]));
    assert_eq!(home.json("acls --profile admin"), added);
    home.succeed("topics describe lines --profile ann", b"");

    home.write("order.avsc", r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}"#);
    home.succeed("schemas register lines-value order.avsc --profile admin", b"");
    assert_eq!(home.json("schemas --profile ann")[0]["subject"], "lines-value");
    home.succeed("produce lines --schema --profile ann", b"{\"id\":1}\n");
    assert_eq!(home.succeed("consume lines -g g --to-end --profile ann", b""), "{\"id\":1}\n");
    home.write(
        "bare.properties",
        printed.lines().find(|line| line.starts_with("schema.registry.url")).unwrap(),
    );
    let error = home.fail("schemas --command-config bare.properties", b"");
    assert!(error.contains("certificate"), "without the trust store: {error}");

    let deleted = home.json("acls --remove --principal User:ann --operation write --force --profile admin");
    assert_eq!(column(&deleted, "operation"), json!(["Write"]));
    assert!(home.fail("produce lines --raw --profile ann", b"x\n").contains("TOPIC_AUTHORIZATION_FAILED"));
    assert_eq!(home.run("acls delete --profile admin", b"").status.code(), Some(2), "it would delete all");

    home.succeed("users set kit --password-file - --profile admin", br#"a"b\c"#);
    let trust = printed.lines().find_map(|line| line.strip_prefix("ssl.truststore.location=")).unwrap();
    let as_kcat = format!(
        "topics -X security.protocol=sasl_ssl -X sasl.mechanisms=SCRAM-SHA-512 -X ssl.ca.location={trust} \
         -X sasl.username=kit -X sasl.password="
    );
    home.succeed(&format!(r#"{as_kcat}a"b\c"#), b"");
    assert!(home.fail(&format!("{as_kcat}other"), b"").contains("SASL_AUTHENTICATION_FAILED"));

    let deny = "--deny-principal ann --operation Read --topic pay --profile admin";
    home.fail(&format!("acls add {deny} --deny-host 10.0.0.0/33 --allow-principal eve"), b"");
    assert_eq!(home.json("acls list --principal eve --profile admin"), json!([]));
    assert!(home.succeed("acls add --help", b"").contains("console's"));

    home.succeed(&format!("acls add {deny}"), b"");
    home.succeed(&format!("acls add {deny} --pattern prefixed"), b"");
    assert_eq!(column(&home.json(&format!("acls --remove --force {deny}")), "pattern"), json!(["Literal"]));
    let preview = home.fail(&format!("acls delete {deny}"), b"");
    assert!(preview.contains("User:ann: Deny Read on Topic pay (Prefixed) from *"), "{preview}");
    assert_eq!(column(&home.json(&format!("acls delete {deny} --execute")), "pattern"), json!(["Prefixed"]));

    assert_eq!(home.json("users delete ann --profile admin"), json!({"user": "ann", "deleted": true}));
    home.succeed("profiles delete ann", b"");
    assert_eq!(column(&home.json("profiles"), "current"), json!([false]));
    assert!(home.fail("topics --profile ann", b"").contains("there is no profile ann"));
}

//! `klamm report` has what a bug report needs, and none of the secrets that are planted here.

use crate::patient::Patient;
use serde_json::Value;
use std::{fs, os::unix::fs::PermissionsExt, process::Stdio};

const CONFIG: &str = "    delegation.token.secret.key: planted-in-a-setting
    klamm.otlp.resource.attributes: team=blue,api.key=planted-in-a-list
    sasl.oauthbearer.expected.issuer: https://ann:planted-in-a-url@localhost/?sig=planted-in-a-query
";

#[test]
fn a_report_has_no_secrets() {
    let patient = Patient::up("report", CONFIG, &["--secure", "--brokers=1"]);
    let home = patient.folder.join(".klamm/quickstart");
    let settings = home.join("client.properties");
    let text = fs::read_to_string(&settings).unwrap();
    let password = text.split("password=\"").nth(1).unwrap().split('"').next().unwrap();
    let run = |arguments: &[&str], input: &str| {
        fs::write(patient.folder.join("input"), input).unwrap();
        let (mut command, input) =
            (patient.command(arguments), fs::File::open(patient.folder.join("input")).unwrap());
        let output =
            command.env("KLAMM_COMMAND_CONFIG", &settings).stdin(Stdio::from(input)).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    run(&["produce", "hello"], "planted-in-a-record\n");
    run(&["users", "set", "alice"], "planted-as-a-password\n");
    let log = format!(
        "harmless line\nbad login {password}\nsaw planted-in-a-setting\ndb.password=planted-in-a-log\n"
    );
    fs::write(patient.folder.join("other.log"), log).unwrap();

    run(&["report", "--seconds=0", "--log=other.log"], "");
    let file = patient.folder.join("klamm-report.json");
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    let text = fs::read_to_string(file).unwrap();
    assert!(!text.contains("planted") && !text.contains(password) && !text.contains("PRIVATE KEY"), "{text}");
    let report: Value = serde_json::from_str(&text).unwrap();
    let broker = &report["cluster"]["brokers"][0];
    assert_eq!(broker["settings"]["auto.create.topics.enable"], "true");
    assert_eq!(broker["settings"]["delegation.token.secret.key"], "[hidden]");
    assert_eq!(
        broker["settings"]["sasl.oauthbearer.expected.issuer"],
        "https://[hidden]@localhost/?[hidden]"
    );
    assert_eq!(broker["evidence"]["version"], env!("CARGO_PKG_VERSION"));
    assert_eq!(report["cluster"]["topics"]["hello"]["partitions"].as_array().unwrap().len(), 3);
    assert!(
        report["cluster"]["features"]["metadata.version"].is_number()
            && report["advice"]["passed"].is_array()
    );
    assert_eq!(report["logs"][0]["lines"][0], "harmless line");
    assert!(report["logs"][1].to_string().contains("listening"), "{text}");

    patient.succeed(&["down"]);
    let report: Value = serde_json::from_str(&run(&["report", "--file=-", "--timeout=1"], "")).unwrap();
    assert!(
        report["cluster"]["error"].is_string() && report["logs"][0].to_string().contains("stopped"),
        "{report:#}"
    );
}

//! Bootstrap addresses at which no broker answers. The simulation tests brokers that fail.

use super::{Home, unused_port};
use std::{
    net::TcpListener,
    time::{Duration, Instant},
};

#[test]
fn no_command_waits_for_a_silent_address_and_a_refusal_stays_the_cause() {
    let home =
        Home::start_with("bootstrap", &format!(" --secure --registry-port {}", unused_port().unwrap()));
    let admin = "--command-config .klamm/small/client.properties";
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = listener.local_addr().unwrap();

    // The timeout is so long that a slow machine is not taken for a command that waits for it.
    let timeout = Duration::from_secs(120);
    let options = format!("-b {silent},{} --timeout {}", home.address, timeout.as_secs());
    for command in [
        "topics list",
        "topics create other",
        "produce lines",
        "consume lines --group g -f --max 1",
        "groups describe g",
        "groups delete g",
        "users",
        "acls",
        "schemas",
        "transactions",
    ] {
        let began = Instant::now();
        home.succeed(&format!("{command} {options} {admin}"), b"one\n");
        assert!(began.elapsed() < timeout, "{command}");
    }

    let settings = std::fs::read_to_string(home.path.join(".klamm/small/client.properties")).unwrap();
    home.write("stranger.properties", &settings.replace("\"admin\"", "\"stranger\""));
    home.write("untrusting.properties", "security.protocol=SSL");
    let closed = format!("127.0.0.1:{}", unused_port().unwrap());
    for command in ["topics", "users"] {
        let error = home.fail(&format!("{command} {options} --command-config stranger.properties"), b"");
        assert!(error.contains("SASL_AUTHENTICATION_FAILED"), "{error}");

        let options = format!("-b {},{closed} --command-config untrusting.properties", home.address);
        let error = home.fail(&format!("{command} {options}"), b"");
        assert!(error.contains("certificate"), "{error}");
    }
}

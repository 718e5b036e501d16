//! One broker process on loopback with its own folder: Klamm or Apache Kafka, both with the same configuration file.

use crate::shell;
use anyhow::{Context, Result, ensure};
use klamm_launcher::{Kind, Member, Node, Signal, Topology, unused_port};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// A broker that has not answered after this time hangs.
const HANGS_AFTER: Duration = Duration::from_secs(180);

/// Builds `klamm-broker`.
pub fn build_klamm() -> Result<Kind> {
    shell::build(&["--bin", "klamm-broker"])?;
    Ok(Kind::Klamm(shell::program("debug", "klamm-broker")))
}

/// A running broker with the user alice. Dropping it stops the process.
pub struct Broker {
    node: Node,
    ports: Ports,
}

/// The ports of the listeners.
#[derive(Clone, Copy)]
struct Ports {
    clients: u16,
    /// With TLS.
    secure: u16,
    /// With SASL.
    sasl: u16,
    /// With SASL and TLS.
    sasl_secure: u16,
    controllers: u16,
    /// For the metrics of Klamm.
    http: u16,
}

impl Broker {
    /// Formats an empty folder and starts a broker in it. `more` are additional lines of its configuration.
    pub fn start(kind: Kind, folder: &Path, more: &str) -> Result<Broker> {
        let ports = Ports {
            clients: unused_port()?,
            secure: unused_port()?,
            sasl: unused_port()?,
            sasl_secure: unused_port()?,
            controllers: unused_port()?,
            http: unused_port()?,
        };
        let mut node = Node::new(kind, folder)?;
        create_certificate(folder)?;
        let [clients, controllers] =
            [ports.clients, ports.controllers].map(|port| format!("127.0.0.1:{port}"));
        let topology =
            Topology { members: vec![Member::voter(1, clients, controllers)], static_quorum: true };
        let alice = ["--add-scram", "SCRAM-SHA-256=[name=alice,password=alice-secret]"];
        node.format(&topology, 1, &configuration(node.folder(), ports, more), &alice)?;
        node.start()?;
        let mut broker = Broker { node, ports };
        broker.wait_until_it_answers()?;
        Ok(broker)
    }

    /// The bootstrap address.
    pub fn bootstrap(&self) -> String {
        format!("127.0.0.1:{}", self.ports.clients)
    }

    /// The address of the listener with TLS.
    pub fn secure(&self) -> String {
        format!("127.0.0.1:{}", self.ports.secure)
    }

    /// The address of the listener with SASL.
    pub fn sasl(&self) -> String {
        format!("127.0.0.1:{}", self.ports.sasl)
    }

    /// The address of the listener with SASL and TLS.
    pub fn sasl_secure(&self) -> String {
        format!("127.0.0.1:{}", self.ports.sasl_secure)
    }

    pub fn kind(&self) -> Kind {
        self.node.kind().clone()
    }

    /// The log directory, with the topics and the metadata log.
    pub fn data(&self) -> PathBuf {
        self.node.data()
    }

    /// Appends the metrics of Klamm to `metrics.log`.
    pub fn save_metrics(&self) -> Result<()> {
        let Kind::Klamm(_) = self.node.kind() else { return Ok(()) };
        let log = File::options().create(true).append(true).open(self.node.folder().join("metrics.log"))?;
        let url = format!("http://127.0.0.1:{}/metrics", self.ports.http);
        shell::run(
            Command::new("curl").args(["-fsS", "--noproxy", "*", "--max-time", "60", &url]).stdout(log),
        )
    }

    /// Stops the process with a signal and starts it again on the same data.
    pub fn restart(&mut self, signal: Signal) -> Result<()> {
        self.save_metrics()?;
        self.node.stop(signal)?;
        self.node.start()?;
        self.wait_until_it_answers()
    }

    /// Waits until kcat lists the broker as a member of its cluster.
    fn wait_until_it_answers(&mut self) -> Result<()> {
        let mut kcat = Command::new("kcat");
        kcat.args(["-L", "-m", "2", "-b", &self.bootstrap()]);

        let is_listed = || Ok(String::from_utf8_lossy(&kcat.output()?.stdout).contains("broker 1 at"));
        self.node.wait_until("it answers", HANGS_AFTER, is_listed)
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        let _ = self.node.stop(Signal::TERM); // the process may have ended by itself
    }
}

/// Creates a key store with a certificate for loopback, and exports the certificate for clients, as PEM and as a trust store of the type
/// JKS. The key store has Java's default type, PKCS#12.
fn create_certificate(folder: &Path) -> Result<()> {
    let keytool = |store: &str, arguments: &[&str]| -> Result<()> {
        let mut command = Command::new("keytool");
        command.args(arguments).args(["-alias", "broker", "-keystore", store]);
        let output = command.args(["-storepass", "store-password"]).current_dir(folder).output();
        let output = output.context("cannot start keytool")?;
        ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stdout));
        Ok(())
    };
    let names = "SAN=DNS:localhost,IP:127.0.0.1";
    let create = ["-genkeypair", "-keyalg", "RSA", "-dname", "CN=broker", "-validity", "3650", "-ext", names];
    keytool("broker.keystore", &create)?;
    keytool("broker.keystore", &["-exportcert", "-rfc", "-file", "broker.pem"])?;
    keytool("trust.jks", &["-importcert", "-noprompt", "-storetype", "JKS", "-file", "broker.pem"])
}

/// Kafka's defaults, except where a single node or short tests need other values.
fn configuration(folder: &Path, ports: Ports, more: &str) -> String {
    let Ports { clients, secure, sasl, sasl_secure, controllers, http } = ports;
    let security = security(folder);
    format!(
        "listeners=PLAINTEXT://127.0.0.1:{clients},SECURE://127.0.0.1:{secure},SASL_PLAINTEXT://127.0.0.1:{sasl},SASL_SSL://127.0.0.1:{sasl_secure},CONTROLLER://127.0.0.1:{controllers}
advertised.listeners=PLAINTEXT://127.0.0.1:{clients},SECURE://127.0.0.1:{secure},SASL_PLAINTEXT://127.0.0.1:{sasl},SASL_SSL://127.0.0.1:{sasl_secure}
inter.broker.listener.name=PLAINTEXT
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SECURE:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
listener.name.secure.ssl.keystore.location={}
listener.name.secure.ssl.keystore.password=store-password
offsets.topic.replication.factor=1
offsets.topic.num.partitions=8
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=8
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
share.coordinator.state.topic.num.partitions=8
default.replication.factor=1
min.insync.replicas=1
group.initial.rebalance.delay.ms=0
log.cleaner.backoff.ms=1000
klamm.http.listener=127.0.0.1:{http}
{more}
{security}",
        folder.join("broker.keystore").display()
    )
}

/// The security settings of the listeners with SASL, as people have them for Apache Kafka. Clients of the other listeners may do everything.
fn security(folder: &Path) -> String {
    let mut settings = format!(
        "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
ssl.keystore.type=PKCS12
ssl.keystore.location={}
ssl.keystore.password=store-password
ssl.truststore.type=JKS
ssl.truststore.location={}
ssl.truststore.password=store-password
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:ANONYMOUS
",
        folder.join("broker.keystore").display(),
        folder.join("trust.jks").display()
    );
    let plain = "plain.PlainLoginModule required user_admin=\"admin-secret\" user_ann=\"ann-secret\"";
    for listener in ["sasl_plaintext", "sasl_ssl"] {
        for (mechanism, module) in [
            ("plain", plain),
            ("scram-sha-256", "scram.ScramLoginModule required"),
            ("scram-sha-512", "scram.ScramLoginModule required"),
        ] {
            let name = format!("listener.name.{listener}.{mechanism}.sasl.jaas.config");
            settings += &format!("{name}=org.apache.kafka.common.security.{module};\n");
        }
    }
    settings
}

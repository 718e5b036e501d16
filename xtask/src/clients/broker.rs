//! One broker process on loopback with its own folder: Klamm or Apache Kafka, both with the same configuration file.

use crate::shell;
use anyhow::{Context, Result, bail, ensure};
use klamm_world::real::unused_port;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::{Duration, Instant};

/// A valid cluster id: 16 bytes in URL-safe base64.
pub const CLUSTER_ID: &str = "a2xhbW0tY2xpZW50LXRlcw";

/// Heap of a single Kafka broker.
pub const HEAP_MIB: u32 = 512;

/// The broker under test.
#[derive(Clone, Debug, PartialEq)]
pub enum Kind {
    /// Path of `klamm-broker`.
    Klamm(PathBuf),
    /// Class path of Apache Kafka.
    Kafka(String),
}

impl Kind {
    /// The name in a check's `on` line.
    pub fn name(&self) -> &'static str {
        match self {
            Kind::Klamm(_) => "klamm",
            Kind::Kafka(_) => "kafka",
        }
    }

    /// The command that formats a cluster with the user alice.
    fn format(&self, config: &Path) -> Command {
        let mut command = self.format_as(config, CLUSTER_ID);
        command.args(["--add-scram", "SCRAM-SHA-256=[name=alice,password=alice-secret]"]);
        command
    }

    /// The command that formats the log directories of a configuration.
    pub fn format_as(&self, config: &Path, cluster_id: &str) -> Command {
        match self {
            Kind::Klamm(program) => {
                let mut command = Command::new(program);
                command.args(["format", "--cluster-id", cluster_id, "--config"]).arg(config);
                command
            }
            Kind::Kafka(jars) => {
                let mut command = java(jars, HEAP_MIB, "kafka.tools.StorageTool");
                command.args(["format", "-t", cluster_id, "-c"]).arg(config);
                command
            }
        }
    }

    /// The command that starts a node. `heap_mib` applies to Java only.
    pub fn start(&self, config: &Path, heap_mib: u32) -> Command {
        match self {
            Kind::Klamm(program) => {
                let mut command = Command::new(program);
                command.arg("--config").arg(config);
                command
            }
            Kind::Kafka(jars) => {
                let mut command = java(jars, heap_mib, "kafka.Kafka");
                command.arg(config);
                command
            }
        }
    }
}

fn java(jars: &str, heap_mib: u32, class: &str) -> Command {
    let mut command = Command::new("java");
    command.arg(format!("-Xmx{heap_mib}M"));
    command.args(["-XX:+UseSerialGC", "-Xshare:auto", "-cp", jars, class]);
    command
}

/// A running broker. Dropping it stops the process.
pub struct Broker {
    kind: Kind,
    folder: PathBuf,
    ports: Ports,
    child: Child,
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
        fs::create_dir_all(folder)?;
        create_certificate(folder)?;
        let config = folder.join("broker.properties");
        fs::write(&config, configuration(folder, ports, more))?;
        let log = File::create(folder.join("format.log"))?;
        let status =
            kind.format(&config).stdout(log.try_clone()?).stderr(log).status().context("cannot format")?;
        ensure!(status.success(), "format ended with {status}; see {}/format.log", folder.display());
        let child = spawn(&kind, folder)?;
        let mut broker = Broker { kind, folder: folder.to_owned(), ports, child };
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
        self.kind.clone()
    }

    /// The log directory, with the topics and the metadata log.
    pub fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    /// Appends the metrics of Klamm to `metrics.log`.
    pub fn save_metrics(&self) -> Result<()> {
        let Kind::Klamm(_) = self.kind else { return Ok(()) };
        let log = File::options().create(true).append(true).open(self.folder.join("metrics.log"))?;
        let url = format!("http://127.0.0.1:{}/metrics", self.ports.http);
        shell::run(
            Command::new("curl").args(["-fsS", "--noproxy", "*", "--max-time", "60", &url]).stdout(log),
        )
    }

    /// Stops the process with a signal and starts it again on the same data.
    pub fn restart(&mut self, signal: Signal) -> Result<()> {
        self.save_metrics()?;
        self.stop(signal)?;
        self.child = spawn(&self.kind, &self.folder)?;
        self.wait_until_it_answers()
    }

    fn stop(&mut self, signal: Signal) -> Result<()> {
        kill_process(Pid::from_child(&self.child), signal).context("the broker is not running any more")?;
        let deadline = Instant::now() + Duration::from_secs(90); // a slow disk may need that long
        while self.child.try_wait()?.is_none() {
            ensure!(Instant::now() < deadline, "the broker did not end within 90 s of {signal:?}");
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(())
    }

    /// Waits until kcat lists the broker as a member of its cluster.
    fn wait_until_it_answers(&mut self) -> Result<()> {
        let deadline = Instant::now() + Duration::from_secs(60);
        while Instant::now() < deadline {
            if let Some(status) = self.child.try_wait()? {
                bail!("the broker ended with {status}; see {}/broker.log", self.folder.display());
            }
            let answer = Command::new("kcat").args(["-L", "-m", "2", "-b", &self.bootstrap()]).output()?;
            if String::from_utf8_lossy(&answer.stdout).contains("broker 1 at") {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        bail!("the broker did not answer within 60 s; see {}/broker.log", self.folder.display())
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        if self.stop(Signal::TERM).is_err() {
            // The process may have ended by itself.
            let _ = self.child.kill();
            let _ = self.child.wait();
        }
    }
}

fn spawn(kind: &Kind, folder: &Path) -> Result<Child> {
    let log = File::options().create(true).append(true).open(folder.join("broker.log"))?;
    let mut command = kind.start(&folder.join("broker.properties"), HEAP_MIB);
    command.stdout(log.try_clone()?).stderr(log).spawn().with_context(|| format!("cannot start {command:?}"))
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
        "process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:{controllers}
listeners=PLAINTEXT://127.0.0.1:{clients},SECURE://127.0.0.1:{secure},SASL_PLAINTEXT://127.0.0.1:{sasl},SASL_SSL://127.0.0.1:{sasl_secure},CONTROLLER://127.0.0.1:{controllers}
advertised.listeners=PLAINTEXT://127.0.0.1:{clients},SECURE://127.0.0.1:{secure},SASL_PLAINTEXT://127.0.0.1:{sasl},SASL_SSL://127.0.0.1:{sasl_secure}
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SECURE:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
listener.name.secure.ssl.keystore.location={}
listener.name.secure.ssl.keystore.password=store-password
log.dirs={}
offsets.topic.replication.factor=1
offsets.topic.num.partitions=8
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=8
default.replication.factor=1
min.insync.replicas=1
group.initial.rebalance.delay.ms=0
log.cleaner.backoff.ms=1000
klamm.http.listener=127.0.0.1:{http}
{more}
{security}",
        folder.join("broker.keystore").display(),
        folder.join("data").display()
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

//! Clusters of three brokers on this machine. Each broker is a process, and has its own rack.

use klamm_client::{Client, Settings};
use klamm_protocol::MetadataResponse;
use klamm_types::{Mono, Str};
use klamm_world::{World, real};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};

/// A timeout that no test reaches, even on a busy machine.
pub const SOON: Duration = Duration::from_secs(60);
/// The broker session timeout. It is so long that tests can tell fencing at once from fencing after the timeout, even on a busy machine.
pub const SESSION: Duration = Duration::from_secs(4);
pub const IDS: [i32; 3] = [1, 2, 3];
const CLUSTER_ID: &str = "dGhyZWUtYnJva2Vycy0tLQ";

pub struct Cluster {
    pub world: World,
    path: PathBuf,
    more: String,
    /// The ports of the client listener and of the controller listener.
    ports: BTreeMap<i32, (u16, u16)>,
    pub running: BTreeMap<i32, Child>,
}

impl Cluster {
    /// Formats the brokers. All are voters. `more` are additional lines of settings.
    pub fn new(name: &str, more: &str) -> Self {
        Self::with_voters(name, more, &IDS)
    }

    /// Like [`Cluster::new`], with these voters only.
    pub fn with_voters(name: &str, more: &str, voting: &[i32]) -> Self {
        let path = std::env::temp_dir().join(format!("klamm-three-{name}-{}", std::process::id()));
        let _ = std::fs::remove_dir_all(&path);
        let world = real::world();
        let port = || real::unused_port().expect("a port is free");
        let ports = IDS.map(|id| (id, (port(), port()))).into();
        let this = Self { world, path, more: more.to_owned(), ports, running: BTreeMap::new() };
        let voters: Vec<String> = voting
            .iter()
            .map(|id| format!("{id}@127.0.0.1:{}:{}", this.ports[id].1, this.world.uuid()))
            .collect();
        for id in IDS {
            std::fs::create_dir_all(this.folder(id)).expect("the disk is writable");
            std::fs::write(this.config(id), this.settings(id)).expect("the disk is writable");
            let mut format = this.program(id, "format");
            format.args(["format", "--cluster-id", CLUSTER_ID]);
            match voting.contains(&id) {
                true => format.args(["--initial-controllers", &voters.join(",")]),
                false => format.arg("--no-initial-controllers"),
            };
            let status = format.status();
            assert!(status.expect("the program exists").success(), "broker {id} is formatted");
        }
        this
    }

    /// The folder with the files and logs of all brokers.
    pub fn path(&self) -> &Path {
        &self.path
    }

    fn folder(&self, id: i32) -> PathBuf {
        self.path.join(id.to_string())
    }

    fn config(&self, id: i32) -> PathBuf {
        self.folder(id).join("broker.properties")
    }

    fn settings(&self, id: i32) -> String {
        let (clients, controllers) = self.ports[&id];
        let bootstrap: Vec<String> =
            self.ports.values().map(|(_, port)| format!("127.0.0.1:{port}")).collect();
        format!(
            "process.roles=broker,controller\nnode.id={id}\nbroker.rack=rack-{id}\nlog.dirs={}\n\
             listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{controllers}\n\
             controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers={}\n\
             broker.session.timeout.ms={}\ndefault.replication.factor=3\n{}\n",
            self.folder(id).join("data").display(),
            bootstrap.join(","),
            SESSION.as_millis(),
            self.more,
        )
    }

    fn program(&self, id: i32, what: &str) -> Command {
        let log = std::fs::File::options()
            .create(true)
            .append(true)
            .open(self.folder(id).join(format!("{what}.log")))
            .expect("the disk is writable");
        let mut command = Command::new(env!("CARGO_BIN_EXE_klamm-broker"));
        command.arg("--config").arg(self.config(id)).stdin(Stdio::null());
        command.stderr(log.try_clone().expect("a file can be shared")).stdout(log);
        command
    }

    pub fn start(&mut self, id: i32) {
        let child = self.program(id, "broker").spawn().expect("the program exists");
        self.running.insert(id, child);
    }

    /// Sends SIGKILL to a broker, and waits until it has stopped.
    pub fn kill(&mut self, id: i32) {
        let mut child = self.running.remove(&id).expect("the broker is running");
        child.kill().expect("the broker is running");
        child.wait().expect("it is a child of this process");
    }

    pub fn now(&self) -> Mono {
        self.world.clock.now().mono
    }

    /// Creates a client with these brokers as its bootstrap servers.
    pub fn client(&self, ids: &[i32]) -> Client {
        let settings = Settings {
            bootstrap: ids.iter().map(|id| ("127.0.0.1".to_owned(), self.ports[id].0)).collect(),
            tls: None,
            login: None,
            client_id: Str::from_static("test"),
            timeout: SOON,
        };
        Client::new(self.world.clone(), settings)
    }

    /// The metadata response of a broker. `None` if the broker does not respond.
    pub async fn metadata_of(&self, id: i32) -> Option<MetadataResponse> {
        self.client(&[id]).metadata(None).await.ok()
    }

    /// Waits until the metadata response of broker `by` meets a condition. Returns the time that this took.
    pub async fn until(
        &self,
        by: i32,
        what: &str,
        condition: impl Fn(&MetadataResponse) -> bool,
    ) -> Duration {
        let began = self.now();
        loop {
            let metadata = self.metadata_of(by).await;
            if metadata.as_ref().is_some_and(&condition) {
                return self.now().since(began);
            }
            assert!(
                self.now().since(began) < SOON,
                "{what}; the metadata of {by} is {metadata:?}; logs in {:?}",
                self.path
            );
            self.world.sleep(Duration::from_millis(5)).await;
        }
    }

    /// Waits until these brokers know that all brokers are unfenced.
    pub async fn until_all(&self, by: &[i32]) {
        for id in by {
            self.until(*id, "all brokers are unfenced", |metadata| ids(metadata) == IDS.into()).await;
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for child in self.running.values_mut() {
            let _ = child.kill();
            let _ = child.wait();
        }
        if !std::thread::panicking() {
            let _ = std::fs::remove_dir_all(&self.path);
        }
    }
}

/// The unfenced brokers in a metadata response.
pub fn ids(metadata: &MetadataResponse) -> BTreeSet<i32> {
    metadata.brokers.iter().map(|broker| broker.node_id).collect()
}

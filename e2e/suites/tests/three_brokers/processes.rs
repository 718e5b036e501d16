//! Clusters of three brokers on this machine. Each broker is a process, and has its own rack.

use klamm_client::Settings;
use klamm_launcher::{Member, Topology, unused_address};
use klamm_sdk::Metadata;
use klamm_types::{Mono, Str};
use klamm_world::{World, real};
use std::{collections::BTreeSet, time::Duration};

/// A timeout that no test reaches, even on a busy machine.
pub const SOON: Duration = Duration::from_secs(60);
/// No session expires before [`SOON`] has passed. So a broker that is fenced at all was fenced without its timeout.
const SESSION: Duration = Duration::from_secs(600);
pub const IDS: [i32; 3] = [1, 2, 3];

pub struct Cluster {
    pub world: World,
    pub nodes: klamm_launcher::Cluster,
}

impl Cluster {
    /// Starts the brokers. All are voters. `more` are additional lines of settings.
    pub fn new(name: &str, more: &str) -> Self {
        Self::with_voters(name, more, &IDS)
    }

    /// Like [`Cluster::new`], with these voters only.
    pub fn with_voters(name: &str, more: &str, voting: &[i32]) -> Self {
        let address = || unused_address().expect("a port is free");
        let member = |id| Member { votes: voting.contains(&id), ..Member::voter(id, address(), address()) };
        let topology = Topology { members: IDS.map(member).into(), static_quorum: false };
        let session = SESSION.as_millis();
        let shared = format!("broker.session.timeout.ms={session}\ndefault.replication.factor=3\n{more}");

        Self::with_topology(name, topology, |id| format!("broker.rack=rack-{id}\n{shared}"))
    }

    pub fn with_topology(name: &str, topology: Topology, settings: impl Fn(i32) -> String) -> Self {
        let nodes = klamm_launcher::Cluster::temporary(&format!("three-{name}"), topology);
        let mut nodes = nodes.expect("the disk is writable");
        nodes.format(&[], settings).expect("the settings are valid");
        nodes.start().expect("the program exists");

        Self { world: real::world(), nodes }
    }

    pub fn now(&self) -> Mono {
        self.world.clock.now().mono
    }

    /// Creates a client with these brokers as its bootstrap servers.
    pub fn client(&self, ids: &[i32]) -> klamm_sdk::Cluster {
        let addresses: Vec<String> = ids.iter().map(|id| self.nodes.address(*id)).collect();
        let settings = Settings {
            bootstrap: Settings::parse_bootstrap(&addresses.join(",")).expect("they are addresses"),
            tls: None,
            login: None,
            client_id: Str::from_static("test"),
            timeout: SOON,
        };
        klamm_sdk::Cluster::new(self.world.clone(), settings)
    }

    /// The metadata response of a broker. `None` if the broker does not respond.
    pub async fn metadata_of(&self, id: i32) -> Option<Metadata> {
        self.client(&[id]).metadata(None).await.ok()
    }

    /// Waits until the metadata response of broker `by` meets a condition.
    pub async fn until(&self, by: i32, what: &str, condition: impl Fn(&Metadata) -> bool) {
        let began = self.now();
        loop {
            let metadata = self.metadata_of(by).await;
            if metadata.as_ref().is_some_and(&condition) {
                return;
            }
            assert!(self.now().since(began) < SOON, "{what}; the metadata of {by} is {metadata:?}");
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

/// The unfenced brokers in a metadata response.
pub fn ids(metadata: &Metadata) -> BTreeSet<i32> {
    metadata.brokers.iter().map(|broker| broker.id.0).collect()
}

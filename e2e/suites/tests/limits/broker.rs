//! A broker under a limit of the operating system, and blocking connections to it.

use klamm_launcher::{Cluster, Member, Topology, unused_address};
use klamm_protocol::{
    ApiKey, CreateTopicsRequest, MetadataRequest, Request, Response, create_topics_request::CreatableTopic,
    decode_response,
};
use klamm_types::{Bytes, Uuid};
use std::{
    fs,
    io::{self, Read, Write},
    net::TcpStream,
    time::Duration,
};

/// A timeout that no test reaches, even on a busy machine.
pub const SOON: Duration = Duration::from_secs(240);

/// No generated request names this node.
const ID: i32 = 1_000_001;

pub struct Broker {
    cluster: Cluster,
    pub clients: String,
    pub controllers: String,
}

impl Broker {
    /// Starts a broker with these arguments of `ulimit`, and additional lines of settings.
    pub fn start(name: &str, limit: &str, more: &str) -> Self {
        let [clients, controllers] = [(); 2].map(|()| unused_address().expect("a port is free"));
        let members = vec![Member::voter(ID, clients.clone(), controllers.clone())];
        let topology = Topology { members, static_quorum: false };
        let mut cluster =
            Cluster::temporary(&format!("limits-{name}"), topology).expect("the disk is writable");
        cluster.format(&[], |_| more.to_owned()).expect("the settings are valid");
        cluster[ID].wrapper =
            ["sh", "-c", &format!("ulimit {limit} && exec \"$@\""), "sh"].map(String::from).into();
        let mut broker = Self { cluster, clients, controllers };
        broker.launch();
        broker
    }

    fn launch(&mut self) {
        self.cluster.start().expect("the program exists");
        self.cluster[ID].wait_for_listener(&self.clients, SOON).expect("the broker starts");
    }

    pub fn stop(&mut self) {
        self.cluster.stop().expect("the broker stops cleanly");
    }

    /// Returns when the broker leads all partitions again. It listens before that if their election takes several
    /// steps (docs/internals/large-brokers.md).
    pub fn restart(&mut self) {
        self.stop();
        self.launch();

        let mut socket = Socket::connect(&self.clients);
        let leads = || Ok(socket.leads_all_partitions());
        self.cluster[ID].wait_until("it leads all partitions", SOON, leads).expect("the broker recovers");
    }

    pub fn log(&self) -> String {
        self.cluster[ID].log()
    }

    /// Counts the files of a partition that have this suffix.
    pub fn count_files(&self, partition: &str, suffix: &str) -> usize {
        let entries = fs::read_dir(self.cluster[ID].data().join(partition)).expect("the partition exists");
        entries.flatten().filter(|entry| entry.file_name().to_string_lossy().ends_with(suffix)).count()
    }

    fn process_folder(&mut self) -> String {
        format!("/proc/{}", self.cluster[ID].process().expect("it has started").pid().as_raw_nonzero())
    }

    pub fn open_files(&mut self) -> usize {
        fs::read_dir(self.process_folder() + "/fd").expect("the broker is running").count()
    }

    /// The largest resident memory so far.
    pub fn peak_mib(&mut self) -> u64 {
        let status = fs::read_to_string(self.process_folder() + "/status").expect("the broker is running");
        let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next());
        kib.and_then(|kib| kib.parse::<u64>().ok()).expect("the broker is running") >> 10
    }
}

pub struct Socket(TcpStream);

impl Socket {
    pub fn connect(address: &str) -> Self {
        let socket = TcpStream::connect(address).expect("the broker listens");
        socket.set_read_timeout(Some(SOON)).expect("the time is not 0");
        socket.set_write_timeout(Some(SOON)).expect("the time is not 0");
        Self(socket)
    }

    /// Sends a request with this body. Returns the frame of the response.
    pub fn exchange(&mut self, key: ApiKey, version: i16, body: &[u8]) -> io::Result<Bytes> {
        let tags: &[u8] = if key.request_header_version(version) >= 2 { &[0] } else { &[] };
        let header = [&key.code().to_be_bytes()[..], &version.to_be_bytes(), &[0; 6], tags].concat();
        let size = (header.len() + body.len()) as u32;
        self.0.write_all(&[&size.to_be_bytes()[..], &header, body].concat())?;
        let mut size = [0; 4];
        self.0.read_exact(&mut size)?;
        let mut frame = vec![0; u32::from_be_bytes(size) as usize];
        self.0.read_exact(&mut frame)?;
        Ok(frame.into())
    }

    pub fn call<R: Request>(&mut self, version: i16, request: &R) -> R::Response {
        let body = request.to_bytes(version).expect("the version has the fields");
        let frame =
            self.exchange(<R::Response as Response>::KEY, version, &body).expect("the broker responds");
        decode_response(frame, version).expect("the response is valid").1
    }

    fn leads_all_partitions(&mut self) -> bool {
        let metadata = self.call(12, &MetadataRequest { topics: None, ..Default::default() });

        metadata.topics.iter().flat_map(|topic| &topic.partitions).all(|partition| partition.leader_id == ID)
    }

    /// Returns the id of the new topic.
    pub fn create(&mut self, topic: CreatableTopic) -> Uuid {
        let created = self.call(7, &CreateTopicsRequest { topics: vec![topic], ..Default::default() });
        assert_eq!(created.topics[0].error_code, 0, "{created:?}");
        created.topics[0].topic_id
    }
}

pub fn topic(name: &str, partitions: i32) -> CreatableTopic {
    CreatableTopic {
        name: name.into(),
        num_partitions: partitions,
        replication_factor: 1,
        ..Default::default()
    }
}

//! The requests of brokers to the active controller, which is a real broker. The test itself sends the requests of a second broker.

use klamm_broker_controller::{InitialVoters, format};
use klamm_client::Connection;
use klamm_metadata::{Image, decide::Registration};
use klamm_protocol::{
    AllocateProducerIdsRequest, BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationRequest,
    CreateTopicsRequest, CreateTopicsResponse, EnvelopeRequest, ErrorCode, FetchRequest, ListOffsetsRequest,
    Request,
    broker_registration_request::{Feature, Listener},
    create_topics_request::CreatableTopic,
    decode_response, encode_request,
    fetch_request::{FetchPartition, FetchTopic, ReplicaState},
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
};
use klamm_server::{HostInfo, Running, start};
use klamm_settings::Settings;
use klamm_types::{BrokerId, Bytes, Chunk, Str, Uuid};
use klamm_world::{World, real};
use std::{net::SocketAddr, path::PathBuf, time::Duration};

/// A timeout that no test reaches, even on a busy machine.
const SOON: Duration = Duration::from_secs(20);
/// The broker session timeout. It is so long that no session expires by itself on a busy machine.
const SESSION: Duration = Duration::from_secs(3);

struct Cluster {
    world: World,
    path: PathBuf,
}

impl Cluster {
    fn new(name: &str) -> Self {
        let path = std::env::temp_dir().join(format!("klamm-taking-part-{name}-{}", std::process::id()));
        let _ = std::fs::remove_dir_all(&path);
        let this = Self { world: real::world(), path };
        format(&this.world, &this.settings(), "c1", &InitialVoters::Standalone)
            .expect("the directory is empty");
        this
    }

    fn settings(&self) -> Settings {
        let directory = self.path.to_string_lossy().into_owned();
        let session = SESSION.as_millis().to_string();
        let pairs = [
            ("node.id", "3"),
            ("log.dirs", directory.as_str()),
            ("listeners", "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0,CLIENTS://127.0.0.1:0"),
            ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:PLAINTEXT"),
            ("broker.session.timeout.ms", session.as_str()),
        ];
        Settings::new(pairs).expect("the settings are valid")
    }

    async fn start(&self) -> Running {
        let host_info =
            HostInfo { memory_bytes: 1 << 30, hostname: "localhost".to_owned(), files_max: 20_000 };
        start(self.world.clone(), self.settings(), &host_info).await.expect("the broker starts")
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.path);
    }
}

async fn connect(world: &World, running: &Running, listener: &'static str) -> Connection {
    let address: SocketAddr = running.addresses[&Str::from_static(listener)];
    let host = address.ip().to_string();
    Connection::open(world, (&host, address.port()), None, Str::from_static("test"), SOON)
        .await
        .expect("the broker is listening")
}

async fn eventually(running: &Running, what: &str, condition: impl Fn(&Image) -> bool) {
    let deadline = running.broker.node.now().plus(SOON);
    assert!(running.broker.metadata.wait_until(deadline, condition).await, "{what}");
}

/// A broker that the test simulates. It has a listening socket, and sends registrations and heartbeats.
struct FakeBroker {
    /// The first field, so that it is closed first. A dying process closes all its sockets at once.
    _socket: Box<dyn klamm_world::Listener>,
    heartbeats: Connection,
    port: u16,
    incarnation: Uuid,
    epoch: i64,
}

const FAKE_ID: BrokerId = BrokerId(7);

impl FakeBroker {
    async fn new(world: &World, running: &Running) -> Self {
        let socket = world.network.listen(SocketAddr::from(([127, 0, 0, 1], 0))).expect("a port is free");
        let port = socket.local_address().expect("the socket is bound").port();
        let heartbeats = connect(world, running, "CONTROLLER").await;
        Self { _socket: socket, heartbeats, port, incarnation: world.uuid(), epoch: -1 }
    }

    fn registration(&self) -> BrokerRegistrationRequest {
        BrokerRegistrationRequest {
            broker_id: FAKE_ID.0,
            cluster_id: Str::from_static("c1"),
            incarnation_id: self.incarnation,
            listeners: vec![Listener {
                name: Str::from_static("PLAINTEXT"),
                host: Str::from_static("host.invalid"),
                port: self.port,
                security_protocol: 0,
            }],
            features: Registration::default()
                .features
                .into_iter()
                .map(|one| Feature {
                    name: one.name,
                    min_supported_version: one.min,
                    max_supported_version: one.max,
                })
                .collect(),
            log_dirs: vec![Uuid([9; 16])],
            ..Default::default()
        }
    }

    async fn register(&mut self) -> i16 {
        let response = self.heartbeats.call(&self.registration()).await.expect("the controller responds");
        if response.error_code == 0 {
            self.epoch = response.broker_epoch;
        }
        response.error_code
    }

    async fn heartbeat(&mut self, applied: i64, want_shut_down: bool) -> BrokerHeartbeatResponse {
        let request = BrokerHeartbeatRequest {
            broker_id: FAKE_ID.0,
            broker_epoch: self.epoch,
            current_metadata_offset: applied,
            want_shut_down,
            ..Default::default()
        };
        self.heartbeats.call(&request).await.expect("the controller responds")
    }
}

fn is_fenced(image: &Image) -> Option<bool> {
    image.broker(FAKE_ID).map(|broker| broker.fenced)
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_and_silent_brokers_are_fenced_and_current_ones_unfenced() {
    let cluster = Cluster::new("fencing");
    let running = cluster.start().await;
    let mut fake = FakeBroker::new(&cluster.world, &running).await;

    let other = BrokerRegistrationRequest { cluster_id: Str::from_static("c2"), ..fake.registration() };
    let refused = fake.heartbeats.call(&other).await.expect("the controller responds");
    assert_eq!(refused.error_code, ErrorCode::InconsistentClusterId.code());
    assert_eq!(fake.heartbeat(0, false).await.error_code, ErrorCode::BrokerIdNotRegistered.code());
    assert_eq!(fake.register().await, 0);
    assert_eq!(is_fenced(&running.broker.metadata.image()), Some(true));

    let behind = fake.heartbeat(fake.epoch - 1, false).await;
    assert_eq!((behind.is_caught_up, behind.is_fenced), (false, true));
    let caught_up = fake.heartbeat(fake.epoch, false).await;
    assert_eq!((caught_up.is_caught_up, caught_up.is_fenced, caught_up.error_code), (true, false, 0));
    assert_eq!(is_fenced(&running.broker.metadata.image()), Some(false));
    let end = running.broker.metadata.image().offset();
    assert!(!fake.heartbeat(end.0, false).await.is_fenced);
    assert_eq!(
        running.broker.metadata.image().offset(),
        end,
        "a heartbeat that changes nothing writes no record"
    );

    // the same process may register again and keeps its epoch, but another one cannot register with the id of a live broker
    let epoch = fake.epoch;
    assert_eq!(fake.register().await, 0);
    assert_eq!(fake.epoch, epoch);
    let mut second = FakeBroker::new(&cluster.world, &running).await;
    assert_eq!(second.register().await, ErrorCode::DuplicateBrokerRegistration.code());

    // a broker that closes its connection but still listens is not dead
    let began = running.broker.node.now();
    fake.heartbeats = connect(&cluster.world, &running, "CONTROLLER").await;
    assert!(!fake.heartbeat(end.0, false).await.is_fenced);

    // a broker that closes its connection and does not listen any more is fenced before its session expires
    drop(fake);
    eventually(&running, "a dead process is fenced", |image| is_fenced(image) == Some(true)).await;
    let took = running.broker.node.now().since(began);
    assert!(took < SESSION, "fenced after {took:?}, when its session had expired");

    // the restarted broker may register at once; if it sends no heartbeats, it is fenced when its session expires
    assert_eq!(second.register().await, 0);
    assert!(second.epoch > epoch);
    let last_heartbeat = running.broker.node.now();
    assert!(!second.heartbeat(second.epoch, false).await.is_fenced);
    eventually(&running, "a silent broker is fenced", |image| is_fenced(image) == Some(true)).await;
    assert!(running.broker.node.now().since(last_heartbeat) >= SESSION);
    let behind = second.heartbeat(second.epoch, false).await;
    assert!(behind.is_fenced, "a broker that does not know its fencing would continue to lead");
    let end = running.broker.metadata.image().offset();
    assert!(!second.heartbeat(end.0, false).await.is_fenced, "a current broker is unfenced");
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_controlled_shutdown_ends_when_the_other_brokers_know() {
    let cluster = Cluster::new("leaving");
    let running = cluster.start().await;
    let mut fake = FakeBroker::new(&cluster.world, &running).await;
    assert_eq!(fake.register().await, 0);
    assert!(!fake.heartbeat(fake.epoch, false).await.is_fenced);
    let mut may_stop = false;
    for _ in 0..200 {
        let answer = fake.heartbeat(running.broker.metadata.image().offset().0, true).await;
        assert_eq!(answer.error_code, 0);
        if answer.should_shut_down {
            may_stop = true;
            break;
        }
        assert!(
            running
                .broker
                .metadata
                .image()
                .broker(FAKE_ID)
                .is_some_and(|broker| broker.in_controlled_shutdown)
        );
        cluster.world.sleep(Duration::from_millis(20)).await;
    }
    assert!(may_stop, "the heartbeats of the other broker contain the offset that it has applied");
    assert_eq!(is_fenced(&running.broker.metadata.image()), Some(true));
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_in_an_envelope_is_decided() {
    let cluster = Cluster::new("envelope");
    let running = cluster.start().await;
    let mut controller = connect(&cluster.world, &running, "CONTROLLER").await;
    let create = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: Str::from_static("t"),
            num_partitions: 2,
            replication_factor: 1,
            ..Default::default()
        }],
        ..Default::default()
    };
    const VERSION: i16 = 7;
    let wrap = |frame: Bytes, address: &'static [u8]| EnvelopeRequest {
        request_data: frame,
        request_principal: Some(Bytes::from_static(b"\0\0\x05User\x0aANONYMOUS\0\0")),
        client_host_address: Bytes::from_static(address),
    };
    let frame = bytes(&create, VERSION);
    let answer =
        controller.call(&wrap(frame.clone(), &[127, 0, 0, 1])).await.expect("the controller responds");
    assert_eq!(answer.error_code, 0);
    let data = answer.response_data.expect("a response without an error has data");
    let (correlation, created) =
        decode_response::<CreateTopicsResponse>(data, VERSION).expect("the response is valid");
    assert_eq!((correlation, created.topics[0].error_code), (41, 0));
    assert!(running.broker.metadata.image().topic("t").is_some());

    for (envelope, code) in [
        (wrap(frame.clone(), &[1, 2, 3]), ErrorCode::InvalidRequest),
        (wrap(Bytes::from_static(b"nothing"), &[127, 0, 0, 1]), ErrorCode::InvalidRequest),
        // an envelope may contain only requests that the active controller decides
        (wrap(bytes(&AllocateProducerIdsRequest::default(), 0), &[127, 0, 0, 1]), ErrorCode::InvalidRequest),
        (
            EnvelopeRequest {
                request_principal: Some(Bytes::from_static(b"\0\x07")),
                ..wrap(frame, &[127, 0, 0, 1])
            },
            ErrorCode::PrincipalDeserializationFailure,
        ),
    ] {
        let refused = controller.call(&envelope).await.expect("the controller responds");
        assert_eq!(refused.error_code, code.code());
    }
    running.stop().await;
}

/// Encodes a request without its size.
fn bytes<R: Request>(request: &R, version: i16) -> Bytes {
    let chunks = encode_request(41, Some(Str::from_static("client")), version, request)
        .expect("the request can be encoded");
    let chunks = chunks.iter().filter_map(|chunk| match chunk {
        Chunk::Bytes(bytes) => Some(bytes.to_vec()),
        Chunk::File(_) => None, // requests contain no files
    });
    let frame: Vec<u8> = chunks.flatten().collect();
    Bytes::from(frame).slice(4..)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clean_shutdown_leaves_a_mark_with_the_broker_epoch() {
    let cluster = Cluster::new("clean");
    let running = cluster.start().await;
    let first = running.broker.session.epoch().expect("the broker is registered");
    assert_eq!(
        running.broker.metadata.image().broker(BrokerId(3)).map(|me| (me.epoch, me.fenced)),
        Some((first, false))
    );
    let id = running.broker.next_producer_id().await.expect("the broker is registered");
    assert_ne!(id, running.broker.next_producer_id().await.expect("there are more ids"));
    running.stop().await;
    let mark =
        std::fs::read_to_string(cluster.path.join(".kafka_cleanshutdown")).expect("the shutdown was clean");
    assert_eq!(mark, format!("{{\"version\":0,\"brokerEpoch\":{}}}", first.0));
    let running = cluster.start().await;
    assert!(running.broker.session.epoch() > Some(first));
    assert!(!cluster.path.join(".kafka_cleanshutdown").exists(), "a running broker has no mark");
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replica_requests_are_served_only_on_the_inter_broker_listener() {
    let cluster = Cluster::new("replicas");
    let running = cluster.start().await;
    let name = Str::from_static("t");
    let mut controller = connect(&cluster.world, &running, "CONTROLLER").await;
    let topic = CreatableTopic {
        name: name.clone(),
        num_partitions: 1,
        replication_factor: 1,
        ..CreatableTopic::default()
    };
    let create = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
    assert_eq!(controller.call(&create).await.expect("the controller responds").topics[0].error_code, 0);
    eventually(&running, "the topic exists", |image| image.topic("t").is_some()).await;
    let topic_id = running.broker.metadata.image().topic("t").expect("the topic exists").id.0;

    // before version 15 the replica id is in the request itself, later it is in `replica_state`
    let fetch = |version: i16, replica: i32| {
        let partition = FetchPartition {
            current_leader_epoch: -1,
            last_fetched_epoch: -1,
            log_start_offset: -1,
            partition_max_bytes: 1 << 20,
            high_watermark: i64::MAX,
            ..FetchPartition::default()
        };
        let by_id = version >= 13;
        FetchRequest {
            replica_id: if version < 15 { replica } else { -1 },
            replica_state: ReplicaState {
                replica_id: if version < 15 { -1 } else { replica },
                replica_epoch: -1,
            },
            max_bytes: 1 << 20,
            session_epoch: -1,
            topics: vec![FetchTopic {
                topic: if by_id { Str::default() } else { Str::from_static("t") },
                topic_id: if by_id { topic_id } else { Uuid::default() },
                partitions: vec![partition],
            }],
            ..FetchRequest::default()
        }
    };
    let offsets = |replica_id: i32| ListOffsetsRequest {
        replica_id,
        topics: vec![ListOffsetsTopic {
            name: name.clone(),
            partitions: vec![ListOffsetsPartition {
                partition_index: 0,
                current_leader_epoch: -1,
                timestamp: -1,
            }],
        }],
        ..ListOffsetsRequest::default()
    };
    let refused = ErrorCode::TopicAuthorizationFailed.code();
    for (listener, replica, expected) in
        [("CLIENTS", -1, 0), ("CLIENTS", 7, refused), ("PLAINTEXT", -1, 0), ("PLAINTEXT", 7, 0)]
    {
        let mut connection = connect(&cluster.world, &running, listener).await;
        for version in [4, 12, 13, 18] {
            let request = fetch(version, replica);
            let answer = connection
                .call_with_max_version(&request, version, Duration::ZERO)
                .await
                .expect("the broker responds");
            let code = answer.responses[0].partitions[0].error_code;
            assert_eq!(code, expected, "fetch version {version} of replica {replica} on {listener}");
        }
        let answer = connection.call(&offsets(replica)).await.expect("the broker responds");
        assert_eq!(
            answer.topics[0].partitions[0].error_code, expected,
            "offsets for replica {replica} on {listener}"
        );
    }
    running.stop().await;
}

//! Clients that break the rules: too many connections, malformed requests, unread responses and forbidden writes. Also tests the pages of
//! the HTTP port.

mod memory;

use crate::alone::SOON;
use crate::raw::{Broker, answer, frame, is_closed, request};
use klamm_client::ClientError;
use klamm_protocol::{
    ErrorCode, FetchRequest, FetchResponse, FindCoordinatorRequest, IncrementalAlterConfigsRequest,
    decode_response, encode_request,
    fetch_request::{FetchPartition, FetchTopic},
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};
use klamm_records::{BatchBuilder, Compression, Producer};
use klamm_sdk::{NewTopic, Record};
use klamm_types::{Bytes, Chunk, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, Str, Wall};
use std::{
    collections::BTreeMap,
    io::{ErrorKind, Write},
    net::TcpStream,
    time::{Duration, Instant},
};

const METADATA: i16 = 3;
const API_VERSIONS: i16 = 18;

/// Sends ApiVersions in version 0. Returns the error code, or `None` if the broker has closed the connection.
fn api_versions(socket: &mut TcpStream) -> Option<i16> {
    let sent = socket.write_all(&request(API_VERSIONS, 0, 7, &[]));
    match sent.and_then(|()| answer(socket)) {
        Ok(answer) => {
            assert_eq!(answer[..4], 7_i32.to_be_bytes());
            Some(i16::from_be_bytes([answer[4], answer[5]]))
        }
        Err(error) => {
            let closed = [ErrorKind::UnexpectedEof, ErrorKind::ConnectionReset, ErrorKind::BrokenPipe]
                .contains(&error.kind());
            assert!(closed, "{error}");
            None
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn connections_above_the_maximum_are_refused() {
    let broker = Broker::start("places", &[("max.connections", "2")]).await;
    let (open, refused) = ("klamm_connections_open", "klamm_connections_refused_total");
    assert_eq!((broker.metric(open), broker.metric(refused)), (0, 0));
    let [mut first, mut second] = [broker.connect(), broker.connect()];
    assert_eq!([&mut first, &mut second].map(api_versions), [Some(0); 2]);
    for count in 1..=3 {
        assert!(is_closed(&mut broker.connect()));
        assert_eq!((broker.metric(open), broker.metric(refused)), (2, count));
    }
    assert_eq!([&mut first, &mut second].map(api_versions), [Some(0); 2], "open connections stay open");

    drop(second);
    broker.until(open, |open| open == 1);
    let deadline = Instant::now() + SOON;
    let mut third = loop {
        let mut third = broker.connect();
        if api_versions(&mut third) == Some(0) {
            break third;
        }
        assert!(Instant::now() < deadline, "a new connection is accepted after another was closed");
    };
    assert!(is_closed(&mut broker.connect()), "only one more connection is accepted");
    assert_eq!([&mut first, &mut third].map(api_versions), [Some(0); 2]);
    assert_eq!(broker.metric("klamm_connections_accepted_total"), broker.metric(refused) + 3);
    drop((first, third));
    broker.stop().await;
}

/// Kafka's number of broker settings in IncrementalAlterConfigs.
const BROKER: i8 = 4;

#[tokio::test(flavor = "multi_thread")]
async fn limits_of_single_addresses_apply_while_the_broker_runs() {
    let broker = Broker::start("places-of-one", &[]).await;
    let client = broker.client();
    let settings = [("max.connections.per.ip", "1"), ("max.connections.per.ip.overrides", "localhost:3")];
    let configs = settings.map(|(name, value)| AlterableConfig {
        name: name.into(),
        config_operation: 0, // sets the value
        value: Some(value.into()),
    });
    let resource = AlterConfigsResource {
        resource_type: BROKER,
        resource_name: Str::default(), // all brokers
        configs: configs.into(),
    };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let response = client.ask(&request).await.expect("the broker responds");
    assert_eq!(response.responses[0].error_code, 0, "{response:?}");

    let until = |accepted: bool| {
        let deadline = Instant::now() + SOON;
        while api_versions(&mut broker.connect()).is_some() != accepted {
            assert!(Instant::now() < deadline, "a fourth connection is refused, and a third accepted");
        }
    };
    let [mut second, mut third] = [broker.connect(), broker.connect()]; // the first is the client's
    assert_eq!([&mut second, &mut third].map(api_versions), [Some(0); 2]);
    until(false);
    drop(third);
    until(true);
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn connections_above_the_rate_wait() {
    let broker = Broker::start("rate", &[("max.connection.creation.rate", "2")]).await;
    let began = Instant::now();
    for _ in 0..4 {
        assert_eq!(api_versions(&mut broker.connect()), Some(0));
    }
    let elapsed = began.elapsed();
    assert!(
        elapsed >= Duration::from_secs(1),
        "two connections at once, and one each half second: {elapsed:?}"
    );
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_requests_close_their_connection() {
    let broker = Broker::start("no-request", &[("socket.request.max.bytes", "1000")]).await;
    let counters = || {
        ["klamm_frames_refused_total", "klamm_requests_malformed_total"].map(|counter| broker.metric(counter))
    };
    let mut count = [0, 0];
    // sends `bytes` after a valid request on a new connection; `counter` is the index of the counter that must increase
    let mut check = |what: &str, bytes: &[u8], counter: usize| {
        let mut socket = broker.connect();
        let sent = [&request(API_VERSIONS, 0, 1, &[])[..], bytes].concat();
        socket.write_all(&sent).expect("the broker reads it");
        let first = answer(&mut socket).expect("the valid request is answered");
        assert_eq!(first[..6], [0, 0, 0, 1, 0, 0], "{what}");
        assert!(is_closed(&mut socket), "{what}");
        count[counter] += 1;
        assert_eq!(counters(), count, "{what}");
    };
    check("a length above the limit", &1001_i32.to_be_bytes(), 0);
    check("a negative length", &(-1_i32).to_be_bytes(), 0);
    check("another protocol", b"GET / HTTP/1.1\r\n\r\n", 0);
    check("the maximum length", &frame(&[0; 1000]), 1);
    check("an empty frame", &frame(&[]), 1);
    check("half a header", &frame(&[0, 3, 0]), 1);
    check("an unknown API", &request(999, 0, 2, &[]), 1);
    check("an unknown version", &request(METADATA, 99, 2, &[]), 1);
    check("more topics than bytes", &request(METADATA, 1, 2, &i32::MAX.to_be_bytes()), 1);
    check("a topic name that is not UTF-8", &request(METADATA, 1, 2, b"\0\0\0\x01\0\x02\xff\xff"), 1);
    check("an incomplete body", &request(METADATA, 1, 2, b"\0\0\0\x01\0\x05ab"), 1);

    // Clients that are newer than the broker send such an ApiVersions request, and continue with the versions in the response (KIP-511).
    // The header has no tagged fields, and the broker does not know the body.
    let mut socket = broker.connect();
    socket.write_all(&request(API_VERSIONS, 99, 2, b"\0\xff\xff\xff")).expect("the broker reads it");
    let versions = answer(&mut socket).expect("the broker responds");
    let expected =
        [&2_i32.to_be_bytes()[..], &35_i16.to_be_bytes(), &1_i32.to_be_bytes(), b"\0\x12\0\0\0\x05"].concat();
    assert_eq!(versions, expected, "UNSUPPORTED_VERSION (35), and versions 0 to 5 of ApiVersions (18)");
    assert_eq!(api_versions(&mut socket), Some(0), "the connection stays open");
    assert_eq!(counters(), [3, 8]);

    check_pages(&broker, &[3, 8]);
    broker.stop().await;
}

/// Checks the pages of the HTTP port. `frames` and `requests` are the expected numbers of refused frames and malformed requests.
fn check_pages(broker: &Broker, [frames, requests]: &[u64; 2]) {
    const TEXT: &str = "text/plain; charset=utf-8";
    let version = env!("CARGO_PKG_VERSION");
    let version = format!("{{\"clusterId\":\"c1\",\"nodeId\":3,\"version\":\"{version}\"}}");
    for (request, status, kind, body) in [
        ("GET /livez", 200, TEXT, "alive: serving\n"),
        ("GET /readyz", 200, TEXT, "ready\n"),
        ("GET /version", 200, "application/json", &version),
        ("GET /", 404, TEXT, "here are /livez, /readyz, /bucketz, /metrics and /version\n"),
        ("POST /livez", 405, TEXT, "only GET and HEAD\n"),
    ] {
        let page = broker.page(request);
        assert_eq!((page.status, page.kind.as_str(), page.body.as_str()), (status, kind, body), "{request}");
    }
    let metrics = broker.page("GET /metrics");
    assert_eq!(metrics.status, 200);
    assert_eq!(metrics.kind, "application/openmetrics-text; version=1.0.0; charset=utf-8");
    assert!(metrics.body.ends_with("\n# EOF\n"));
    for line in [
        "# TYPE klamm_frames_refused counter".to_owned(),
        format!("klamm_frames_refused_total{{listener=\"PLAINTEXT\"}} {frames}"),
        format!("klamm_requests_malformed_total{{listener=\"PLAINTEXT\"}} {requests}"),
        "klamm_requests_stalled_total{listener=\"PLAINTEXT\"} 0".to_owned(),
        "klamm_connections_refused_total{listener=\"PLAINTEXT\"} 0".to_owned(),
    ] {
        assert!(metrics.body.lines().any(|one| one == line), "{line}\n{}", metrics.body);
    }
}

/// The number of fetches that one connection may have in progress.
const FETCHES: i32 = 64;
/// The size of each response. Together they are much larger than the buffers of a socket.
const FETCH_BYTES: i32 = 1 << 20;

fn fetch(correlation: i32) -> Vec<u8> {
    let request = FetchRequest {
        max_bytes: FETCH_BYTES,
        topics: vec![FetchTopic {
            topic: "t".into(),
            partitions: vec![FetchPartition { partition_max_bytes: FETCH_BYTES, ..Default::default() }],
            ..Default::default()
        }],
        ..Default::default()
    };
    let chunks = encode_request(correlation, None, 12, &request).expect("the request can be encoded");
    let bytes = chunks.iter().filter_map(|chunk| match chunk {
        Chunk::Bytes(bytes) => Some(bytes.to_vec()),
        Chunk::File(_) => None, // requests contain no files
    });
    bytes.flatten().collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn unread_responses_do_not_delay_other_clients() {
    const BUDGET: u64 = 1 << 20;
    let broker = Broker::start("unread", &[("klamm.memory.budget.bytes", &BUDGET.to_string())]).await;
    let client = broker.client();
    let topic = NewTopic { name: "t".into(), partitions: 1, replicas: 1, config: BTreeMap::new() };
    client.create_topic(&topic).await.expect("the name is unused");
    let record = Record { value: Some(vec![b'x'; 400 << 10]), ..Record::default() };
    let batch = Record::batch(&[record], Wall(0), Compression::None);
    let (topic, partition) = (Str::from_static("t"), PartitionIndex(0));
    for _ in 0..4 {
        client.produce_batch(&topic, partition, &batch).await.expect("there is enough memory");
    }

    let (received, sent) = ("klamm_network_received_bytes_total", "klamm_network_sent_bytes_total");
    let before = [received, sent].map(|name| broker.metric(name));
    let mut idle = broker.connect();
    let fetches: Vec<u8> = (0..FETCHES).flat_map(fetch).collect();
    idle.write_all(&fetches).expect("the requests are small");
    let frames = fetches.len() as u64 - 4 * FETCHES as u64;
    broker.until(received, |bytes| bytes == before[0] + frames); // all requests have arrived

    // another client is served meanwhile
    for offset in 4..24 {
        let appended = client.produce_batch(&topic, partition, &batch).await.expect("there is enough memory");
        assert_eq!(appended, Offset(offset));
        let fetched =
            client.fetch(&topic, partition, appended, Duration::ZERO).await.expect("the record exists");
        assert_eq!(fetched.records.len(), 1);
    }
    assert_eq!(broker.metric("klamm_memory_requests_bytes"), BUDGET);
    // a waiting request keeps only its own few bytes, which are rounded up to 1 KiB
    let free = broker.metric("klamm_memory_requests_free_bytes");
    assert!(free >= BUDGET - (FETCHES << 10) as u64, "{free} bytes are free");
    // the other client has fetched all that it has produced; some of the 64 MiB for the idle one are in socket buffers
    let unread = broker.metric(sent) - before[1] - 20 * (400 << 10);
    assert!(unread < 32 << 20, "{unread} bytes were sent to the idle client");

    for correlation in 0..FETCHES {
        let answer = Bytes::from(answer(&mut idle).expect("the connection is open"));
        let (id, response) = decode_response::<FetchResponse>(answer, 12).expect("the response is valid");
        assert_eq!((id, response.error_code), (correlation, 0));
        let records =
            response.responses[0].partitions[0].records.as_ref().and_then(|records| records.bytes());
        assert_eq!(records.map_or(0, |bytes| bytes.len()), 2 * batch.bytes().len(), "two whole batches fit");
    }
    broker.until("klamm_memory_requests_free_bytes", |free| free == BUDGET);
    drop(idle);
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forbidden_writes_are_refused() {
    let broker = Broker::start("not-yours", &[]).await;
    let client = broker.client();
    let find = FindCoordinatorRequest { coordinator_keys: vec!["a group".into()], ..Default::default() };
    client.ask(&find).await.expect("the broker responds"); // creates __consumer_offsets
    let topic = NewTopic { name: "t".into(), partitions: 1, replicas: 1, config: BTreeMap::new() };
    client.create_topic(&topic).await.expect("the name is unused");
    let plain = Record::batch(&[Record::default()], Wall(0), Compression::None);
    let mut transactional = BatchBuilder::new(Offset(0), Compression::None).producer(Producer {
        id: ProducerId(1),
        epoch: ProducerEpoch(0),
        base_sequence: Sequence(0),
        transactional: true,
    });
    transactional.push(Wall(0), None, None, &[]);
    for (topic, batch, expected) in [
        ("__consumer_offsets", plain, ErrorCode::InvalidTopicException),
        ("t", transactional.build(), ErrorCode::TransactionalIdAuthorizationFailed),
    ] {
        let refused = client.produce_batch(&topic.into(), PartitionIndex(0), &batch).await;
        let code = refused.as_ref().err().and_then(ClientError::code);
        assert_eq!(code, Some(expected), "{refused:?}");
    }
    broker.stop().await;
}

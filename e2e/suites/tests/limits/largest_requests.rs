//! Each API that a listener serves gets its largest requests, and one that exceeds each limit.

use crate::{
    broker::{Broker, Socket, topic},
    shapes::{Content, EXISTING, Shape, arrays},
};
use klamm_protocol::{
    ApiKey, ApiVersionsRequest, CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest,
    ELEMENT_TEXT_BYTES, ErrorCode, FindCoordinatorRequest, MetadataRequest, STRING_BYTES_MAX,
    create_partitions_request::CreatePartitionsTopic, metadata_request::MetadataRequestTopic,
};
use klamm_schema::{Kind, Message};
use klamm_types::Uuid;
use std::{
    collections::BTreeSet,
    io::{self, ErrorKind},
    time::{Duration, Instant},
};

/// The broker aborts beyond this address space in KiB, which includes the stacks and the reserves of the allocator.
const ADDRESS_SPACE: &str = "-v 4000000";

/// Its resident memory must stay below this.
const PEAK_MIB_MAX: u64 = 768;

/// The default of `socket.request.max.bytes`, without the header.
const BODY_BYTES_MAX: usize = (100 << 20) - 16;

const SETTINGS: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
                        super.users=User:ANONYMOUS\noffsets.topic.num.partitions=1\n\
                        group.initial.rebalance.delay.ms=0\nbroker.session.timeout.ms=600000";

fn requests() -> Vec<Message> {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../common/kafka/protocol/schema");
    let files = std::fs::read_dir(folder).expect("the schema exists").flatten();
    let texts = files.map(|file| std::fs::read_to_string(file.path()).expect("the schema is text"));
    let messages = texts.flat_map(|text| klamm_schema::messages(&text).expect("the schema is valid"));
    messages.filter(|message| message.kind == Kind::Request).collect()
}

struct Run {
    broker: Broker,
    topic_id: Uuid,
    /// The address of the listener under test.
    address: String,
}

impl Run {
    fn start() -> Self {
        let broker = Broker::start("largest", ADDRESS_SPACE, SETTINGS);
        let mut socket = Socket::connect(&broker.clients);
        let topic_id = socket.create(topic(EXISTING, 100));
        socket.call(3, &FindCoordinatorRequest { key: EXISTING.into(), ..Default::default() });
        Self { address: broker.clients.clone(), broker, topic_id }
    }

    /// Sends a request, while another client keeps asking for metadata and must get it.
    fn send(&mut self, what: &str, key: ApiKey, version: i16, body: &[u8]) -> io::Result<()> {
        let (mut other, began) = (Socket::connect(&self.broker.clients), Instant::now());
        let outcome = std::thread::scope(|scope| {
            let sending = scope.spawn(|| Socket::connect(&self.address).exchange(key, version, body));
            loop {
                let metadata =
                    other.call(12, &MetadataRequest { topics: Some(Vec::new()), ..Default::default() });
                assert_eq!(metadata.brokers.len(), 1, "{what}");
                if sending.is_finished() {
                    return sending.join().expect("the broker listens");
                }
                std::thread::sleep(Duration::from_millis(10));
            }
        });
        let peak = self.broker.peak_mib();
        println!("{what}: {} bytes, {:.1?}, peak {peak} MiB", body.len(), began.elapsed());
        assert!(peak < PEAK_MIB_MAX, "{what}: {peak} MiB");
        outcome.map(drop)
    }

    fn expect_response(&mut self, what: &str, key: ApiKey, version: i16, body: &[u8]) {
        let outcome = self.send(what, key, version, body);
        assert!(outcome.is_ok(), "{what}: {outcome:?}: {:?}", self.broker.log().lines().last());
    }

    fn expect_refusal(&mut self, what: &str, key: ApiKey, version: i16, body: &[u8], limit: &str) {
        let logged = self.broker.log().len();
        let error = self.send(what, key, version, body).expect_err(what);
        assert!(
            matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset),
            "{what}: {error}"
        );
        let reason = format!("{} version {version}: the request exceeds the limit of {limit}", key.name());
        let log = self.broker.log();
        assert!(log[logged..].contains(&reason), "{what}: {}", &log[logged..]);
    }

    fn check_api(&mut self, key: ApiKey, message: &Message, version: i16) {
        let (limit, topic_id) = (key.request_limit(), self.topic_id);
        let bytes_max = limit.bytes.unwrap_or(BODY_BYTES_MAX);
        let shape = |filled, content| Shape { message, version, filled, content, topic_id };
        for (filled, path) in arrays(message, version).iter().enumerate() {
            for content in [Content::Same, Content::Distinct, Content::Long] {
                let weight =
                    if content == Content::Long { 1 + STRING_BYTES_MAX / ELEMENT_TEXT_BYTES } else { 1 };
                let body = largest(shape(filled, content), limit.elements / weight, bytes_max);
                self.expect_response(&format!("{path} {content:?}"), key, version, &body);
            }
            let (body, _) = shape(filled, Content::Same).encode(limit.elements + 1);
            let exceeded = if body.len() > bytes_max {
                format!("{bytes_max} bytes")
            } else {
                format!("{} elements", limit.elements)
            };
            self.expect_refusal(&format!("{path} beyond the limit"), key, version, &body, &exceeded);
        }
        // the decoder ignores bytes after the message
        let (mut body, _) = shape(usize::MAX, Content::Long).encode(0);
        body.resize(bytes_max, 0);
        self.expect_response(&format!("{} with all bytes", key.name()), key, version, &body);
        if limit.bytes.is_some() {
            body.push(0);
            let what = format!("{} with a byte more", key.name());
            self.expect_refusal(&what, key, version, &body, &format!("{bytes_max} bytes"));
        }
    }
}

/// Returns the body with the most elements within both limits.
fn largest(shape: Shape<'_>, elements_max: usize, bytes_max: usize) -> Vec<u8> {
    let [(one, elements_of_one), (two, elements_of_two)] = [1, 2].map(|count| shape.encode(count));
    let by_elements = (elements_max - elements_of_one) / (elements_of_two - elements_of_one);
    let mut count = 1 + by_elements.min((bytes_max - one.len()) / (two.len() - one.len()));
    loop {
        match shape.encode(count).0 {
            body if body.len() <= bytes_max => return body,
            body => count = count * bytes_max / body.len(), // later names are longer
        }
    }
}

#[test]
fn long_test_of_each_api_serves_its_largest_request_and_refuses_a_larger_one() {
    let (mut run, requests, mut checked) = (Run::start(), requests(), BTreeSet::new());
    for address in [run.broker.clients.clone(), run.broker.controllers.clone()] {
        let served = Socket::connect(&address).call(0, &ApiVersionsRequest::default()).api_keys;
        run.address = address;
        for api in served {
            let key = ApiKey::from_code(api.api_key).expect("the broker has the same schema");
            // a controller listener has its own handler for Fetch, and shares the others
            if checked.insert(api.api_key) || key == ApiKey::Fetch {
                let message = requests.iter().find(|message| message.key == Some(api.api_key));
                run.check_api(key, message.expect("the schema has each API"), api.max_version);
            }
        }
    }
    assert!(checked.len() > 60, "{checked:?}");
    run.broker.stop();
}

#[test]
fn changes_of_topics_are_limited_for_the_request_as_a_whole() {
    let broker = Broker::start("whole", ADDRESS_SPACE, "");
    let mut socket = Socket::connect(&broker.clients);
    let (served, refused) = (BTreeSet::from([0]), BTreeSet::from([ErrorCode::PolicyViolation.code()]));
    let mut create = |count: i32, partitions: i32| -> BTreeSet<i16> {
        let topics = (0..count).map(|number| topic(&format!("t.{number}"), partitions)).collect();
        let request = CreateTopicsRequest { topics, validate_only: true, ..Default::default() };
        socket.call(7, &request).topics.iter().map(|topic| topic.error_code).collect()
    };
    assert_eq!(create(10_000, -1), served);
    assert_eq!(create(10_001, -1), refused);
    assert_eq!(create(2, 5000), served);
    assert_eq!(create(500, 10_000), refused);
    assert_eq!(create(2, i32::MAX), refused);

    for name in ["a", "b"] {
        socket.create(topic(name, 10));
    }
    let mut grow = |count: i32| -> BTreeSet<i16> {
        let topics =
            ["a", "b"].map(|name| CreatePartitionsTopic { name: name.into(), count, assignments: None });
        let request =
            CreatePartitionsRequest { topics: topics.into(), validate_only: true, ..Default::default() };
        socket.call(3, &request).results.iter().map(|topic| topic.error_code).collect()
    };
    assert_eq!(grow(5010), served);
    assert_eq!(grow(5011), refused);

    let topic_names = (0..10_001).map(|number| format!("t.{number}").into()).collect();
    let deleted = socket.call(5, &DeleteTopicsRequest { topic_names, ..Default::default() });
    assert_eq!(deleted.responses.iter().map(|topic| topic.error_code).collect::<BTreeSet<_>>(), refused);

    let named = vec![MetadataRequestTopic { name: Some("a".into()), ..Default::default() }; 1000];
    assert_eq!(
        socket.call(12, &MetadataRequest { topics: Some(named), ..Default::default() }).topics.len(),
        1
    );
}

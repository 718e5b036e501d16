//! The permissions that each API of client listeners needs. The rows are in `permissions/`: each names the operations that Kafka requires,
//! and the answer to a client that has them.

#![allow(clippy::panic)] // clippy's exception for tests does not cover helper functions

mod audit;
mod cluster;
mod groups;
mod records;
mod shares;
mod tokens;
mod topics;
mod transactions;

use crate::alone::{Home, SOON};
use klamm_client::{ClientError, Connection, Login, Mechanism};
use klamm_evidence::history::event::Event;
use klamm_protocol::{
    ApiKey, CreateAclsRequest, DeleteAclsRequest, ErrorCode, OffsetCommitRequest, Request,
    create_acls_request::AclCreation,
    delete_acls_request::DeleteAclsFilter,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
};
use klamm_sdk::NewTopic;
use klamm_security::acl::{CLUSTER_NAME, Operation, PatternType, Permission, ResourceType};
use klamm_server::{Running, api::Scope};
use klamm_types::{Str, Uuid};
use klamm_world::{World, real};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const TOPIC: &str = "topic-of-rows";
const GROUP: &str = "group-of-rows";
const TRANSACTION: &str = "transaction-of-rows";

const SETTINGS: &[(&str, &str)] = &[
    ("listeners", "PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0"),
    ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT"),
    ("listener.name.clients.sasl.enabled.mechanisms", "PLAIN"),
    (
        "listener.name.clients.plain.sasl.jaas.config",
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_ann=secret user_bob=secret;",
    ),
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
    ("delegation.token.secret.key", "key"),
];

/// The APIs that authenticate a client. `security.rs` tests them.
const LOGIN: [ApiKey; 2] = [ApiKey::SaslHandshake, ApiKey::SaslAuthenticate];

/// An operation on a resource.
#[derive(Clone, Copy, Debug)]
struct Need(Operation, ResourceType, &'static str);

fn topic(operation: Operation) -> Need {
    Need(operation, ResourceType::Topic, TOPIC)
}

fn group(operation: Operation) -> Need {
    Need(operation, ResourceType::Group, GROUP)
}

fn on_cluster(operation: Operation) -> Need {
    Need(operation, ResourceType::Cluster, CLUSTER_NAME)
}

fn transaction(operation: Operation) -> Need {
    Need(operation, ResourceType::TransactionalId, TRANSACTION)
}

/// The answer to a client with the permissions.
#[derive(Clone, Copy, Debug)]
enum Answer {
    /// Without them the answer has the authorization error of the resource.
    Code(ErrorCode),
    /// Without them the answer has no error and lacks this text.
    Contains(&'static str),
}

/// The answer of most rows.
const DONE: Answer = Answer::Code(ErrorCode::None);

/// A broker with an administrator, and a client whose permissions change.
struct Rows {
    running: Running,
    admin: klamm_sdk::Cluster,
    ann: Connection,
    checked: BTreeSet<ApiKey>,
    /// The audit events of the last request.
    events: Vec<Event>,
    /// The operations of all audit events, with true for a denial.
    audited: BTreeSet<(String, bool)>,
    /// Wrong answers.
    failures: Vec<String>,
    _home: Home,
}

impl Rows {
    async fn start(name: &str) -> Self {
        let (world, home) = (real::world(), Home::new(name, SETTINGS));
        let running = home.start(world.clone()).await;
        // the APIs of client metrics are listed only with a receiver
        running.broker.node.client_metrics.receiver.get_or_init(|| Box::new(|_, _| true));
        let admin = crate::alone::client(&world, running.addresses["PLAINTEXT"]);
        let ann = log_in(&world, &running, "ann").await;
        Self {
            running,
            admin,
            ann,
            checked: BTreeSet::new(),
            events: Vec::new(),
            audited: BTreeSet::new(),
            failures: Vec::new(),
            _home: home,
        }
    }

    /// Sends a request in all versions without any permission, then with all others, then with exactly those that it needs. A client needs
    /// one permission of each list in `needs`. `request` gets the id of the topic.
    async fn check<R: Request>(&mut self, request: impl Fn(Uuid) -> R, needs: &[&[Need]], answer: Answer) {
        self.checked.insert(R::KEY);
        let refused = |needs: &[Need]| match (needs.first(), answer) {
            (Some(_), Answer::Contains(_)) => Answer::Code(ErrorCode::None),
            (Some(need), Answer::Code(_)) => Answer::Code(error_of(need.1)),
            (None, answer) => answer,
        };
        let id = self.permit(&[]).await;
        let first = needs.first().copied().unwrap_or_default();
        for version in versions(R::KEY).into_iter().rev() {
            self.expect(&request(id), version, refused(first), answer, &format!("version {version}")).await;
        }
        let newest = versions(R::KEY).last().copied().expect("the API has versions");
        for one in needs {
            let id = self.permit(&all_but(one)).await;
            let what = format!("all permissions but {one:?}");
            self.expect(&request(id), newest, refused(one), answer, &what).await;
        }
        for choice in 0..needs.iter().map(|one| one.len()).max().unwrap_or_default() {
            let chosen: Vec<Need> = needs.iter().map(|one| one[choice.min(one.len() - 1)]).collect();
            let acls: Vec<_> = chosen.iter().map(|need| (*need, Permission::Allow)).collect();
            let id = self.permit(&acls).await;
            let text = self.send(&request(id), newest).await.expect("the request can be encoded");
            let is_expected = match answer {
                Answer::Code(code) => only_error(&text) == Some(code),
                Answer::Contains(part) => only_error(&text) == Some(ErrorCode::None) && text.contains(part),
            };
            if !is_expected {
                let name = R::KEY.name();
                self.failures.push(format!("{name} with {chosen:?}: not {answer:?}: {text}"));
            }
        }
    }

    /// Expects the refusal of a request. Versions that cannot contain the request are left out.
    async fn expect<R: Request>(
        &mut self,
        request: &R,
        version: i16,
        refused: Answer,
        answer: Answer,
        what: &str,
    ) {
        let Some(text) = self.send(request, version).await else { return };
        let Answer::Code(code) = refused else { panic!("{refused:?} is no refusal") };
        let is_hidden = !matches!(answer, Answer::Contains(part) if text.contains(part));
        let error = only_error(&text);
        // the first versions of DescribeLogDirs have no field for the error
        let is_empty = R::KEY == ApiKey::DescribeLogDirs && version < 3 && text.contains("results: []");
        // before version 12 no client may name a topic by its id
        let is_invalid =
            R::KEY == ApiKey::Metadata && version < 12 && error == Some(ErrorCode::InvalidRequest);
        if !(is_hidden && (error == Some(code) || is_empty || is_invalid)) {
            self.failures.push(format!("{} with {what}: not {code:?}: {text}", R::KEY.name()));
        }
    }

    /// Sends a request as ann. Returns the text of the response, or `None` if this version has not all fields of the request.
    async fn send<R: Request>(&mut self, request: &R, version: i16) -> Option<String> {
        let from = self.begin_audit();
        match self.ann.call_with_max_version(request, version, Duration::ZERO).await {
            Ok(response) => {
                let text = format!("{response:?}");
                self.end_audit(from, &text);
                Some(text)
            }
            Err(ClientError::Encode { .. }) => None,
            Err(error) => panic!("{} version {version}: {error}", R::KEY.name()),
        }
    }

    /// Replaces ann's permissions, and creates the topic and the group again if a request has deleted them. Returns the id of the topic.
    async fn permit(&mut self, acls: &[(Need, Permission)]) -> Uuid {
        const ANY: i8 = 1;
        let of_ann = DeleteAclsFilter {
            resource_type_filter: ANY,
            pattern_type_filter: ANY,
            principal_filter: Some("User:ann".into()),
            operation: ANY,
            permission_type: ANY,
            ..Default::default()
        };
        self.admin.ask(&DeleteAclsRequest { filters: vec![of_ann] }).await.expect("the broker responds");
        let creations = acls.iter().map(|(Need(operation, kind, name), permission)| AclCreation {
            resource_type: kind.code(),
            resource_name: (*name).into(),
            resource_pattern_type: PatternType::Literal.code(),
            principal: "User:ann".into(),
            host: "*".into(),
            operation: operation.code(),
            permission_type: permission.code(),
        });
        let request = CreateAclsRequest { creations: creations.collect() };
        let created = self.admin.ask(&request).await.expect("the broker responds");
        assert!(created.results.iter().all(|one| one.error_code == 0), "{created:?}");
        let new = NewTopic { name: TOPIC.into(), partitions: 1, replicas: 1, config: BTreeMap::new() };
        match self.admin.create_topic(&new).await {
            Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => panic!("{error}"),
            _ => {}
        }
        self.commit_offset().await;
        self.admin.topic(&TOPIC.into()).await.expect("the topic exists").id.0
    }

    /// Creates the group, which has an offset and no members.
    async fn commit_offset(&mut self) {
        let partition = OffsetCommitRequestPartition { committed_offset: 0, ..Default::default() };
        let topic = OffsetCommitRequestTopic {
            name: TOPIC.into(),
            partitions: vec![partition],
            ..Default::default()
        };
        let commit = OffsetCommitRequest {
            group_id: GROUP.into(),
            generation_id_or_member_epoch: -1,
            topics: vec![topic],
            ..Default::default()
        };
        let deadline = std::time::Instant::now() + SOON;
        loop {
            let by_name =
                self.admin.ask_broker_with_max_version(klamm_types::BrokerId(3), &commit, 9, Duration::ZERO);
            let text = format!("{:?}", by_name.await.expect("the broker responds"));
            match only_error(&text) {
                Some(ErrorCode::None) => return,
                // the coordinator is loading
                Some(error) if error.is_retriable() => {
                    assert!(std::time::Instant::now() < deadline, "{text}")
                }
                _ => panic!("{text}"),
            }
            let coordinator = klamm_protocol::FindCoordinatorRequest {
                coordinator_keys: vec![GROUP.into()],
                ..Default::default()
            };
            self.admin.ask(&coordinator).await.expect("the broker responds");
        }
    }
}

async fn log_in(world: &World, running: &Running, user: &str) -> Connection {
    let address = running.addresses["CLIENTS"];
    let (host, port) = (address.ip().to_string(), address.port());
    let opened = Connection::open(world, (&host, port), None, Str::from(user), SOON).await;
    let mut connection = opened.expect("the broker listens");
    let login = Login::password(Mechanism::Plain, user, "secret");
    connection.log_in(&login).await.expect("the password is right");
    connection
}

/// All permissions except the given ones.
fn all_but(denied: &[Need]) -> Vec<(Need, Permission)> {
    use ResourceType::{Cluster, DelegationToken, Group, Topic, TransactionalId, User};
    let everything = [
        (Cluster, CLUSTER_NAME),
        (Group, "*"),
        (Topic, "*"),
        (TransactionalId, "*"),
        (DelegationToken, "*"),
        (User, "*"),
    ];
    let allowed = everything.map(|(kind, name)| (Need(Operation::All, kind, name), Permission::Allow));
    allowed.into_iter().chain(denied.iter().map(|need| (*need, Permission::Deny))).collect()
}

fn error_of(kind: ResourceType) -> ErrorCode {
    match kind {
        ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
        ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
        ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
        ResourceType::User => ErrorCode::DelegationTokenAuthorizationFailed,
        _ => ErrorCode::ClusterAuthorizationFailed,
    }
}

/// The error in the text of a response. `None` if it has several.
fn only_error(text: &str) -> Option<ErrorCode> {
    // CreateTopics reports in this field that it hides the settings of the new topic
    let text = text.replace("topic_config_error_code", "");
    let codes = text.split("error_code: ").skip(1).map(|rest| {
        let digits = rest.split([',', ' ']).next().unwrap_or_default();
        digits.parse::<i16>().expect("an error code is a number")
    });
    let errors: BTreeSet<i16> = codes.filter(|code| *code != 0).collect();
    match errors.len() {
        0 => Some(ErrorCode::None),
        1 => errors.first().and_then(|code| ErrorCode::from_code(*code)),
        _ => None,
    }
}

fn versions(key: ApiKey) -> Vec<i16> {
    let served = Scope::Broker.served().find(|(served, _)| *served == key);
    served.map(|(_, versions)| versions.clone().collect()).unwrap_or_default()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_api_needs_the_permissions_of_kafka() {
    let mut rows = Rows::start("permissions").await;
    topics::check(&mut rows).await;
    records::check(&mut rows).await;
    transactions::check(&mut rows).await;
    groups::check(&mut rows).await;
    shares::check(&mut rows).await;
    tokens::check(&mut rows).await;
    cluster::check(&mut rows).await;
    assert!(rows.failures.is_empty(), "{}", rows.failures.join("\n"));
    let served: BTreeSet<ApiKey> = Scope::Broker.served().map(|(key, _)| *key).collect();
    let has_row = |key: &ApiKey| rows.checked.contains(key) || LOGIN.contains(key);
    let without_row: Vec<ApiKey> = served.into_iter().filter(|key| !has_row(key)).collect();
    assert!(without_row.is_empty(), "add rows for {without_row:?}");
    audit::check(&mut rows).await;
    rows.running.stop().await;
}

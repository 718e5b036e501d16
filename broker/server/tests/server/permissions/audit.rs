//! The audit events of the rows. A new API fails here until it has events, or is listed as routine.

use super::{GROUP, Need, Rows, TOPIC, all_but, only_error};
use klamm_audit::{AuditEvent, AuditResult};
use klamm_evidence::history::{event::Event, journal::Cursor};
use klamm_private::{ChangeHold, ChangeStandby, PrivateRequest, ReportAudit, RestoreTopic, StandbyAction};
use klamm_protocol::{
    AlterClientQuotasRequest, AlterConfigsRequest, CreateDelegationTokenRequest, CreatePartitionsRequest,
    CreateTopicsRequest, ErrorCode, ExpireDelegationTokenRequest, JoinGroupRequest, LeaveGroupRequest,
    OffsetCommitRequest, RenewDelegationTokenRequest, Request, UpdateFeaturesRequest,
    alter_client_quotas_request::{EntityData, EntryData, OpData},
    alter_configs_request::{AlterConfigsResource, AlterableConfig},
    create_partitions_request::CreatePartitionsTopic,
    create_topics_request::CreatableTopic,
    join_group_request::JoinGroupRequestProtocol,
    leave_group_request::MemberIdentity,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    update_features_request::FeatureUpdateKey,
};
use klamm_security::acl::{Operation, ResourceType};
use klamm_server::api::Scope;

/// Besides those that describe or list. e2e/connect/test_audit.py has the registry, and the abort of a transaction.
const ROUTINE: &str = "Produce Fetch Metadata ApiVersions SaslHandshake SaslAuthenticate InitProducerId \
    AddPartitionsToTxn AddOffsetsToTxn EndTxn TxnOffsetCommit GetTelemetrySubscriptions PushTelemetry \
    OffsetForLeaderEpoch OffsetFetch FindCoordinator JoinGroup Heartbeat SyncGroup ConsumerGroupHeartbeat \
    StreamsGroupHeartbeat StreamsGroupTopologyDescriptionUpdate ShareGroupHeartbeat ShareFetch ShareAcknowledge \
    InitializeShareGroupState ReadShareGroupState WriteShareGroupState DeleteShareGroupState \
    ReadShareGroupStateSummary Clock DiskLatency ConnectTo LastFetchOf Demoted CompactedEnds CollectOrders \
    GroupsRestored BackupPoll CopyEvents RegistryCall TraceQuery BrokerEvidence Traffic GroupReports TotalLag Rates \
    Writers Timeline ReportAudit Migration Lineages AwaitPromotion StandbyPoll ExportCredentials PreviewRejoin";

impl Rows {
    /// Lets two periods pass, so that the next denial is no repetition.
    pub(super) fn begin_audit(&self) -> Cursor {
        let broker = &self.running.broker;
        broker.audit.flush();
        broker.audit.flush();
        broker.history.journal.lock().end()
    }

    /// Collects the events of a request, and compares them with its response.
    pub(super) fn end_audit(&mut self, from: Cursor, response: &str) {
        self.events = self.running.broker.history.journal.lock().page(from, usize::MAX).items;
        self.events
            .retain(|event| event.is_by("ann") && event.audit.as_ref().is_some_and(|one| one.repeats == 0));

        let mut results = Vec::new();
        for event in self.events.iter().filter_map(|event| event.audit.as_ref()) {
            assert_eq!(event.address, "127.0.0.1");
            self.audited.insert((event.operation.clone(), event.result == AuditResult::Denied));
            results.push(event.result);
        }

        let is_right = match only_error(response) {
            Some(code) if code.name().ends_with("AUTHORIZATION_FAILED") => results == [AuditResult::Denied],
            // the first versions have no field for the error
            Some(ErrorCode::None) if response.starts_with("DescribeLogDirs") => true,
            Some(ErrorCode::None) => results.iter().all(|result| *result == AuditResult::Succeeded),
            _ => !results.contains(&AuditResult::Succeeded),
        };
        if !is_right {
            self.failures.push(format!("the audit events {:?} for {response}", self.events));
        }
    }

    /// Returns the messages of the request's events.
    async fn audit<R: Request>(&mut self, request: R) -> String {
        self.send(&request, i16::MAX).await.expect("the request can be encoded");
        Vec::from_iter(self.events.iter().map(Event::message)).join("\n")
    }
}

pub async fn check(rows: &mut Rows) {
    further_changes(rows).await;
    private_changes(rows).await;
    assert!(rows.failures.is_empty(), "{}", rows.failures.join("\n"));

    let public = Scope::Broker.served().map(|(key, _)| key.name());
    for name in public.chain(klamm_private::ALL.iter().map(|row| row.0)) {
        let is_routine = name.contains("Describe")
            || name.starts_with("List")
            || ROUTINE.split(' ').any(|one| one == name);
        // The check of its carrier denies it.
        let denied_as = match name {
            "RestoreTopic" => "CreateTopics",
            "ChangeDiscards" => "DescribeConfigs",
            _ => name,
        };

        assert_eq!(rows.audited.contains(&(name.to_owned(), false)), !is_routine, "the event of {name}");
        assert!(is_routine || rows.audited.contains(&(denied_as.to_owned(), true)), "the denial of {name}");
    }
}

fn settings(resource_type: i8, resource: &str, name: &str, value: &str) -> AlterConfigsRequest {
    let configs = vec![AlterableConfig { name: name.into(), value: Some(value.into()) }];
    let resources = vec![AlterConfigsResource { resource_type, resource_name: resource.into(), configs }];
    AlterConfigsRequest { resources, validate_only: false }
}

/// The rows of these APIs change nothing.
async fn further_changes(rows: &mut Rows) {
    rows.permit(&all_but(&[])).await;

    let new =
        CreatableTopic { name: "new".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let create = CreateTopicsRequest { topics: vec![new], ..Default::default() };
    assert_eq!(rows.audit(create.clone()).await, "CreateTopics Topic:new from 127.0.0.1 succeeded");
    assert!(rows.audit(create).await.ends_with("failed: TOPIC_ALREADY_EXISTS"));

    let more = CreatePartitionsTopic { name: "new".into(), count: 2, assignments: None };
    rows.audit(CreatePartitionsRequest { topics: vec![more], ..Default::default() }).await;
    assert!(
        rows.audit(settings(2, "new", "retention.ms", "77")).await.ends_with("succeeded: retention.ms=77")
    );
    assert!(rows.audit(settings(4, "3", "custom.thing", "hunter22")).await.ends_with(" custom.thing"));

    let entity = vec![EntityData { entity_type: "user".into(), entity_name: Some("bob".into()) }];
    let ops = vec![OpData { key: "producer_byte_rate".into(), value: 1000.0, remove: false }];
    rows.audit(AlterClientQuotasRequest { entries: vec![EntryData { entity, ops }], validate_only: false })
        .await;

    let update =
        FeatureUpdateKey { feature: "group.version".into(), max_version_level: 1, ..Default::default() };
    rows.audit(UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() }).await;

    let members = vec![MemberIdentity { group_instance_id: Some("a".into()), ..Default::default() }];
    let leave = LeaveGroupRequest { group_id: GROUP.into(), members, ..Default::default() };
    assert_eq!(rows.audit(leave.clone()).await, "");

    let join = JoinGroupRequest {
        group_id: GROUP.into(),
        group_instance_id: Some("a".into()),
        session_timeout_ms: 30_000,
        rebalance_timeout_ms: 100,
        protocol_type: "consumer".into(),
        protocols: vec![JoinGroupRequestProtocol { name: "range".into(), ..Default::default() }],
        ..Default::default()
    };
    assert_eq!(rows.ann.call(&join).await.expect("the broker responds").error_code, 0);
    assert!(rows.audit(leave).await.contains("remove a"));

    let hmac =
        rows.ann.call(&CreateDelegationTokenRequest::default()).await.expect("the broker responds").hmac;
    rows.audit(RenewDelegationTokenRequest { hmac: hmac.clone(), renew_period_ms: -1 }).await;
    rows.audit(ExpireDelegationTokenRequest { hmac, expiry_time_period_ms: -1 }).await;
}

async fn private_changes(rows: &mut Rows) {
    let restore = RestoreTopic {
        name: "copy".into(),
        former: Some(TOPIC.into()),
        time: None,
        id: None,
        replace: None,
        accept_loss: None,
        offsets: None,
        token: None,
        timeout_ms: 1000,
        validate_only: false,
    };

    for acls in [all_but(&[]), all_but(&[super::on_cluster(Operation::Alter)])] {
        rows.permit(&acls).await;
        rows.audit(restore.to_carrier()).await;
        rows.audit(ChangeHold::Release { name: "a".into() }.to_carrier()).await;
        rows.audit(ChangeStandby::from(StandbyAction::Failover).to_carrier()).await;
    }
}

#[tokio::test]
async fn commits_without_a_member_are_resets_unless_they_continue() {
    let mut rows = Rows::start("resets").await;
    let topic_id = rows.permit(&all_but(&[])).await;

    for (committed_offset, is_reset) in [(5, true), (5, false), (9, false), (2, true), (3, false)] {
        let partitions = vec![OffsetCommitRequestPartition { committed_offset, ..Default::default() }];
        let topics = vec![OffsetCommitRequestTopic { name: TOPIC.into(), topic_id, partitions }];
        let text =
            rows.audit(OffsetCommitRequest { group_id: GROUP.into(), topics, ..Default::default() }).await;

        assert_eq!(
            text.ends_with(&format!("succeeded: reset {TOPIC}-0 to offset {committed_offset}")),
            is_reset
        );
    }
}

#[tokio::test]
async fn a_report_cannot_blame_another_user() {
    let mut rows = Rows::start("reports").await;
    let report = |server: &str| {
        let event = AuditEvent { server: server.into(), principal: "User:bob".into(), ..Default::default() };
        ReportAudit(AuditEvent { address: "127.0.0.1".into(), ..event }).to_carrier()
    };

    assert!(rows.audit(report("worker")).await.ends_with("(reported from 127.0.0.1): on behalf of User:bob"));
    assert_eq!(rows.audit(report("broker")).await, "");
}

#[tokio::test]
async fn a_dead_letter_topic_needs_the_permission_to_write() {
    let mut rows = Rows::start("letters").await;
    rows.permit(&all_but(&[Need(Operation::Write, ResourceType::Topic, "dlq.pay")])).await;
    let name = |topic| settings(32, GROUP, "errors.deadletterqueue.topic.name", topic);

    assert!(rows.audit(name("dlq.shop")).await.contains("succeeded"));
    assert_eq!(
        rows.audit(name("dlq.pay")).await,
        "AlterConfigs Topic:dlq.pay from 127.0.0.1 was denied: needs Write"
    );
}

//! The handlers of the requests that `common/kafka/private` declares. There is a table for each carrier, which returns
//! `None` for an ordinary request. One that changes something gets its audit event from its carrier in `audit/`.

use super::{
    audit,
    call::{Call, Scope},
    cluster::{
        backup_holds, call_registry, evidence, group_history, history, lineage, migration, record_traces,
        topic_restores,
    },
    share::discards,
    topics::restore_topic,
};
use crate::{background::compacted_ends, demotion::questions, standby, undelete::report};
use klamm_broker_controller::NotController;
use klamm_private::{Failure, Outcome, Permission, PrivateRequest};
use klamm_protocol::{
    CreateTopicsRequest, CreateTopicsResponse, DescribeConfigsRequest, DescribeConfigsResponse, ErrorCode,
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
};
use klamm_security::acl::{CLUSTER_NAME, Operation, ResourceType};
use klamm_types::BrokerId;
use std::{ops::ControlFlow, sync::Arc};

/// A request whose condition is false is unsupported, whoever asks.
macro_rules! dispatch {
    ($call:ident, $carrier:ident; $($name:ident($request:pat) $(if $is_enabled:expr)? => $handler:expr,)*) => {
        $(if let Some(admission) = admit::<klamm_private::$name>($call, $carrier) {
            let outcome = match admission {
                $(_ if !$is_enabled => Err(Failure::Unsupported),)?
                ControlFlow::Break(outcome) => outcome,
                ControlFlow::Continue($request) => $handler,
            };
            Some(klamm_private::$name::write_response($carrier, outcome))
        } else)* {
            None
        }
    };
}

/// Recognises and authorizes a request. It breaks with the answer to one that is denied or malformed.
fn admit<R: PrivateRequest>(
    call: &Call,
    carrier: &R::Carrier,
) -> Option<ControlFlow<Outcome<R::Response>, R>> {
    let request = R::from_carrier(carrier)?;
    let deny = |operation| call.audit_denial(R::NAME, operation, ResourceType::Cluster, CLUSTER_NAME);

    match (R::PERMISSION, request) {
        (Permission::NodeToController, _) if call.scope != Scope::Controller => None,
        (Permission::Node | Permission::NodeToController, _)
            if !call.may_on_cluster(Operation::ClusterAction) =>
        {
            deny(Operation::ClusterAction);
            None
        }
        (Permission::Cluster(operation), _) if !call.may_on_cluster(operation) => {
            deny(operation);
            Some(ControlFlow::Break(R::denied()))
        }
        (_, Err(failure)) => Some(ControlFlow::Break(Err(failure))),
        (_, Ok(request)) => Some(ControlFlow::Continue(request)),
    }
}

pub(super) async fn describe_configs(
    call: &Call,
    carrier: &DescribeConfigsRequest,
) -> Option<DescribeConfigsResponse> {
    let broker = &*call.broker;
    let has_history = broker.history.is_enabled;

    dispatch! { call, carrier;
        // uncorrected, so that no clock counts twice
        Clock(_) => Ok(broker.node.world.clock.system_time().0),
        DiskLatency(_) => Ok(questions::slowest_disk(broker).map(|disk| (disk.typical, disk.worst))),
        ConnectTo(peer) => Ok(questions::can_connect(broker, BrokerId(peer.0)).await),
        LastFetchOf(node) => Ok(questions::last_metadata_fetch(broker, BrokerId(node.0)).map(|time| time.0)),
        Demoted(sender) => {
            broker.controller.note_demoted(BrokerId(sender.0));
            Ok(())
        },
        CompactedEnds(logs) => Ok(compacted_ends::answer(broker, &logs.0).await),
        CollectOrders(request) => Ok(broker.controller.hand_over_orders().serve(&request)),
        GroupsRestored(request) => report::serve(broker, request).await,
        BackupPoll(poll) => klamm_tiering::serve_poll(broker, poll.0).await.ok_or(ErrorCode::NotController.into()),
        CopyEvents(cursor) if has_history => Ok(history::copy(call, cursor.0)),
        RegistryCall(request) => Ok(call_registry::handle(call, request).await),
        TraceQuery(query) => record_traces::record(call, query).await,
        BrokerEvidence(_) => Ok(evidence::of_broker(call).await),
        Traffic(_) => Ok(evidence::traffic(call)),
        GroupReports(group) => Ok(group_history::collect(call, group.0.as_ref())),
        TotalLag(_) => Ok(group_history::total(call).into_iter().map(|sum| (String::new(), sum)).collect()),
        Rates(query) if has_history => history::rates(call, query.topic.as_deref(), query.span_millis),
        Writers(_) if has_history => Ok(history::writers(call)),
        Timeline(period) if has_history => Ok(Box::pin(history::timeline(call, period.0)).await),
        ReportAudit(report) => audit::accept_report(call, report.0),
        Migration(_) => Ok(migration::describe(call)),
        ListDiscards(request) => Box::pin(discards::list(call, request)).await.map_err(Failure::from),
        ChangeDiscards(request) => Box::pin(discards::change(call, request)).await.map_err(Failure::from),
        Lineages(topics) => Ok(lineage::describe(call, topics.0)),
        DescribeOrigin(_) => Ok(lineage::describe_origin(call)),
        ListRestores(_) => Ok(topic_restores::collect(call)),
        DescribeStandby(_) => {
            Box::pin(standby::describe(call.broker.shared())).await.ok_or(ErrorCode::NotController.into())
        },
        DescribeSite(_) => Ok(standby::site::describe(broker, &broker.metadata.image())),
        DescribeOtherSite(_) => Box::pin(standby::site::describe_other(broker)).await,
        ExportCredentials(_) => standby::export_credentials(broker),
        PreviewRejoin(request) => Box::pin(standby::preview_rejoin(call.broker.shared(), request.to)).await,
        StandbyPoll(report) => Box::pin(standby::serve_poll(call.broker.shared(), &report.0)).await,
    }
}

/// Runs on the active controller.
pub(super) async fn alter_configs(
    call: &Call,
    carrier: &IncrementalAlterConfigsRequest,
) -> Result<Option<IncrementalAlterConfigsResponse>, NotController> {
    Ok(dispatch! { call, carrier;
        ListHolds(_) => Ok(backup_holds::list(call)),
        ChangeHold(change) => match backup_holds::change(call, change).await {
            Err(Failure::Refused(ErrorCode::NotController, _)) => return Err(NotController),
            outcome => outcome,
        },
        AwaitPromotion(promotion) => standby::await_promotion(&call.broker, &promotion.0),
        ChangeStandby(change) => match standby::change(call.broker.shared(), &call.controller(), change).await {
            Err(Failure::Refused(ErrorCode::NotController, _)) => return Err(NotController),
            outcome => outcome,
        },
    })
}

/// Runs on the active controller.
pub(super) async fn create_topics(
    call: &Arc<Call>,
    carrier: &CreateTopicsRequest,
) -> Result<Option<CreateTopicsResponse>, NotController> {
    Ok(dispatch! { call, carrier;
        RestoreTopic(request) => Box::pin(restore_topic::restore(call, &request)).await?.map_err(Failure::from),
    })
}

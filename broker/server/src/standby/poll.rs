//! A broker reports its copies to the active controller, and carries out the orders in the answer.

use super::{commands, copier::Phase, groups::GroupCopier, source, supervise};
use crate::state::Broker;
use klamm_evidence::{RejoinPreview, Standby, StandbyProblem, StandbyRole};
use klamm_metadata::{
    Image,
    decide::{hidden::Value, standby::Role},
};
use klamm_partition::MirrorLog;
use klamm_private::{Outcome, StandbyPoll};
use klamm_protocol::{ErrorCode, Refused};
use klamm_standby::{OpenTransactions, Orders, PartitionReport, Report};
use klamm_types::{Mono, TopicId};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(5);
const INTERVAL: Duration = Duration::from_millis(500);
const URGENT_INTERVAL: Duration = Duration::from_millis(50);
/// A promoted cluster only learns whether its source still gets writes.
const PROMOTED_INTERVAL: Duration = Duration::from_secs(10);

/// A change of a leader causes errors for a shorter time.
const TROUBLE_COUNTS_AFTER: Duration = Duration::from_secs(10);
/// An older summary shows that the controller does not answer.
const SUMMARY_LASTS: Duration = Duration::from_secs(30);

async fn ask(broker: &Arc<Broker>, report: Report) -> Option<Orders> {
    let timeout = if report.previews.is_some() { TIMEOUT + commands::SURVEY_MAX } else { TIMEOUT };
    let deadline = broker.node.now().plus(broker.controller.stretch(timeout));
    if broker.controller.leadership().active {
        return broker
            .node
            .world
            .deadline(deadline, supervise::serve_report(broker, report))
            .await
            .ok()?
            .ok();
    }

    let poll = StandbyPoll(serde_json::to_string(&report).ok()?);
    serde_json::from_str(&broker.call_controller(&poll, deadline).await?).ok()
}

/// Returns when a new cluster with a source has become its standby. A client could otherwise get the id of a mirrored
/// producer, or take the name of a topic.
///
/// # Errors
/// The credentials for the source show that it is secured, and this broker is not.
pub(crate) async fn begin(broker: &Arc<Broker>) -> Result<(), String> {
    let image = broker.metadata.image();
    let is_new = Role::may_begin(&image) || (Role::is_standby(&image) && source::is_unknown(&image));
    if is_new && source::configured(&broker.node.settings).is_some() {
        source::check_protection(&broker.node, source::protection(&broker.node).await)?;
    }
    drop(image);

    while source::configured(&broker.node.settings).is_some() && Role::may_begin(&broker.metadata.image()) {
        ask(broker, Report { begins: true, ..Report::default() }).await;
        broker.metadata.wait_until(broker.node.now().plus(INTERVAL), |image| !Role::may_begin(image)).await;
    }
    Ok(())
}

pub(super) async fn run(broker: Arc<Broker>) {
    let mut groups = GroupCopier::default();
    let mut report = Report::default();
    loop {
        let seen = broker.metadata.image().position;
        let asked = broker.node.now();
        add_partitions(&broker, &mut report).await;
        report.dropped = groups.drop_own_offsets(&broker).await;

        let mut interval = INTERVAL;
        if let Some(orders) = ask(&broker, std::mem::take(&mut report)).await {
            if orders.is_urgent {
                interval = URGENT_INTERVAL;
            } else if orders.status.role == StandbyRole::Promoted {
                interval = PROMOTED_INTERVAL;
                groups = GroupCopier::default();
            }
            *broker.standby.summary.lock() = Some((asked, orders.status));

            {
                let mut copies = broker.standby.copies.lock();
                (copies.limits, copies.starts) = (by_topic(orders.limits), by_topic(orders.starts));
            }
            if let Some(release) = orders.release {
                report.release = release.id;
                report.groups = groups.commit(&broker, release.groups).await;
            }
        }

        if report.groups.is_empty() {
            let deadline = broker.node.now().plus(interval);
            broker.node.world.sleep(URGENT_INTERVAL).await;
            broker
                .metadata
                .wait_until(deadline, |image| image.position != seen && Role::follows(image))
                .await;
        }
    }
}

fn by_topic(offsets: BTreeMap<String, Vec<i64>>) -> BTreeMap<TopicId, Vec<i64>> {
    offsets.into_iter().filter_map(|(id, all)| Some((TopicId(id.parse().ok()?), all))).collect()
}

async fn add_partitions(broker: &Broker, report: &mut Report) {
    report.broker = broker.node.id.0;
    report.is_standby = Role::is_standby(&broker.metadata.image());
    let logs = broker.shards.ask_all(|shard| shard.report_mirrors()).await.concat();

    let now = broker.node.now();
    let age = |time: Mono| now.since(time).as_millis() as u64;
    let mut copies = broker.standby.copies.lock();

    for MirrorLog { id, epoch, start, local_start, committed, stable, end, open_transactions, is_final } in
        logs
    {
        let open = open_transactions.iter().map(|one| (one.producer.0, one.first.0));
        let mut one = PartitionReport {
            epoch: epoch.0,
            start: start.0,
            local_start: local_start.0,
            end: committed.0,
            stable: stable.0,
            open_transactions: open_transactions.len() as u64,
            transactions: (stable < committed)
                .then(|| OpenTransactions { log_end: end.0, open: open.collect() }),
            is_final,
            source_end: -1,
            ..PartitionReport::default()
        };
        if let Some(copy) = copies.get(id, epoch) {
            let lasting = copy.trouble.as_ref().filter(|(since, _)| now.since(*since) > TROUBLE_COUNTS_AFTER);
            let stall = || format!("the source sends no records from offset {} on", copy.cursor.end());
            one.trouble =
                lasting.map(|(_, cause)| cause.clone()).or_else(|| copy.pace.is_stalled(now).then(stall));
            one.source_end = copy.cursor.source_end().map_or(-1, |end| end.0);
            one.synced_age = copy.cursor.synced().map(age);
            one.checked_age = copy.cursor.checked().map(age);
            one.gap = copy.cursor.gap().map(|(first, last)| (first.0, last.0));
            one.missed = copy.cursor.missed().iter().map(|range| (range.start.0, range.end.0)).collect();
            one.kept_from = copy.cursor.kept_from().map(|start| start.0);
            if let Phase::Stopped(stop) = copy.phase {
                one.stop = Some(stop.text());
            }
        }
        report.topics.entry(id.topic.to_string()).or_default().insert(id.partition.0, one);
    }
}

/// The controller's last summary. `None` if the cluster has never been a standby, and on a node that is no broker.
pub(crate) fn summary(broker: &Broker, image: &Image) -> Option<Standby> {
    let role = Role::of(image).filter(|_| broker.node.settings.is_broker())?;
    let role = if role.is_promoted { StandbyRole::Promoted } else { StandbyRole::Standby };
    let source = source::addresses(broker).map(|text| text.to_string());

    let known = broker.standby.summary.lock().clone().filter(|(_, status)| status.role == role);
    let Some((asked, status)) = known else { return Some(Standby { role, source, ..Standby::default() }) };

    let age = broker.node.now().since(asked);
    let mut status = Standby { source, ..status.aged(age.as_millis() as u64) };
    if age > SUMMARY_LASTS && role == StandbyRole::Standby {
        status.problems.push(StandbyProblem {
            text: "the active controller does not answer, so no topics and no group offsets are copied"
                .to_owned(),
            remedy: "`klamm doctor` shows what the metadata quorum lacks.".to_owned(),
            ..StandbyProblem::default()
        });
    }
    Some(status.summary())
}

/// The whole status. `None` if the active controller does not answer.
pub(crate) async fn describe(broker: &Arc<Broker>) -> Option<Standby> {
    let source = source::addresses(broker).map(|text| text.to_string());
    if Role::of(&broker.metadata.image()).is_none() {
        return Some(Standby { source, ..Standby::default() });
    }

    let orders = ask(broker, Report { describes: true, ..Report::default() }).await?;
    Some(Standby { source, ..orders.status })
}

pub(crate) async fn preview_rejoin(broker: &Arc<Broker>, to: Option<String>) -> Outcome<RejoinPreview> {
    let orders = ask(broker, Report { previews: Some(to.unwrap_or_default()), ..Report::default() }).await;
    let preview = orders.ok_or(ErrorCode::NotController)?.preview;

    let preview = preview.unwrap_or_else(|| Err("the active controller is too old for a rejoin".to_owned()));
    Ok(preview.map_err(|reason| Refused::new(ErrorCode::PolicyViolation, reason))?)
}

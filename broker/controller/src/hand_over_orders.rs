//! Hand-overs of brokers that the active controller cannot call, because they have no controller listener.
//!
//! 1. The controller posts an order, and answers the broker's heartbeats with `IsCaughtUp=false`.
//! 2. The broker collects its orders, and hands the partitions over.
//! 3. It reports the ticket of each order, and the controller elects.
//!
//! Steps 2 and 3 are one kind of DescribeConfigs request. Its resource is named after the broker, and its keys are the
//! tickets that are done. The response has a result for each new order, named after its ticket, with an entry
//! `TOPIC` = `PARTITION:EPOCH` for each partition.

use klamm_metadata::decide::LedPartition;
use klamm_protocol::{
    DescribeConfigsRequest, DescribeConfigsResponse,
    describe_configs_request::DescribeConfigsResource,
    describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult},
};
use klamm_types::{BrokerId, LeaderEpoch, PartitionIndex, Str};
use parking_lot::Mutex;
use tokio::sync::oneshot;

pub const RESOURCE_TYPE: i8 = 88;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    /// Random, so that a report for a former controller completes no order of the next one.
    pub ticket: Str,
    pub partitions: Vec<LedPartition>,
}

struct Posted {
    leader: BrokerId,
    order: Order,
    /// An order whose response is lost is not sent again. The controller's renewals follow it.
    is_collected: bool,
    done: oneshot::Sender<()>,
}

/// The orders for which the active controller waits.
#[derive(Default)]
pub struct Orders(Mutex<Vec<Posted>>);

impl Orders {
    /// The result completes with the leader's report. Dropping it withdraws the order.
    pub(crate) fn post(&self, leader: BrokerId, order: Order) -> oneshot::Receiver<()> {
        let (done, report) = oneshot::channel();
        let mut posted = self.0.lock();
        posted.retain(|one| !one.done.is_closed());
        posted.push(Posted { leader, order, is_collected: false, done });

        report
    }

    /// Answers a [`request`]. The caller checks the permission.
    pub fn serve(&self, resource: &DescribeConfigsResource) -> DescribeConfigsResponse {
        let sender = resource.resource_name.parse().ok().map(BrokerId);
        let tickets = resource.configuration_keys.as_deref().unwrap_or_default();

        let mut posted = self.0.lock();
        for one in posted.extract_if(.., |one| one.done.is_closed() || tickets.contains(&one.order.ticket)) {
            let _ = one.done.send(());
        }

        let mut response = DescribeConfigsResponse::default();
        for one in posted.iter_mut().filter(|one| Some(one.leader) == sender && !one.is_collected) {
            one.is_collected = true;
            response.results.push(one.order.encode());
        }
        response
    }
}

/// Reports the ticket that is `done`, and asks for new orders.
#[must_use]
pub fn request(me: BrokerId, done: Option<Str>) -> DescribeConfigsRequest {
    let resource = DescribeConfigsResource {
        resource_type: RESOURCE_TYPE,
        resource_name: me.to_string().into(),
        configuration_keys: Some(Vec::from_iter(done)),
    };

    DescribeConfigsRequest { resources: vec![resource], ..Default::default() }
}

impl Order {
    fn encode(&self) -> DescribeConfigsResult {
        let entry = |(topic, index, epoch): &LedPartition| DescribeConfigsResourceResult {
            name: topic.clone(),
            value: Some(format!("{index}:{epoch}").into()),
            ..Default::default()
        };

        DescribeConfigsResult {
            resource_type: RESOURCE_TYPE,
            resource_name: self.ticket.clone(),
            configs: self.partitions.iter().map(entry).collect(),
            ..Default::default()
        }
    }

    /// Returns `None` for the error of a controller that does not know the request.
    #[must_use]
    pub fn decode(result: DescribeConfigsResult) -> Option<Self> {
        let partition = |entry: DescribeConfigsResourceResult| {
            let (index, epoch) = entry.value.as_ref()?.split_once(':')?;
            Some((entry.name, PartitionIndex(index.parse().ok()?), LeaderEpoch(epoch.parse().ok()?)))
        };
        let partitions: Vec<_> = result.configs.into_iter().map(partition).collect::<Option<_>>()?;

        (!partitions.is_empty()).then_some(Self { ticket: result.resource_name, partitions })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_order_reaches_its_leader_once_and_ends_with_its_own_ticket() {
        let orders = Orders::default();
        let collect = |id, done: Option<&str>| {
            let response = orders.serve(&request(BrokerId(id), done.map(Str::from)).resources[0]);
            Vec::from_iter(response.results.into_iter().filter_map(Order::decode))
        };
        let order =
            Order { ticket: "7".into(), partitions: vec![("a.b".into(), PartitionIndex(2), LeaderEpoch(5))] };

        let mut report = orders.post(BrokerId(1), order.clone());
        drop(orders.post(BrokerId(1), Order { ticket: "withdrawn".into(), ..order.clone() }));
        assert_eq!(collect(2, None), []);
        assert_eq!(collect(1, None), [order]);
        assert_eq!(collect(1, Some("8")), []);
        assert!(report.try_recv().is_err());

        collect(1, Some("7"));
        assert!(report.try_recv().is_ok());
    }
}

//! Hand-overs of brokers that the active controller cannot call, because they have no controller listener.
//!
//! 1. The controller posts an order, and answers the broker's heartbeats with `IsCaughtUp=false`.
//! 2. The broker collects its orders, and hands the partitions over.
//! 3. It reports the ticket of each order, and the controller elects.
//!
//! Steps 2 and 3 are one request, [`CollectOrders`].

use klamm_private::{CollectOrders, HandOverOrder as Order};
use klamm_types::BrokerId;
use parking_lot::Mutex;
use tokio::sync::oneshot;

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

    /// Completes the reported orders, and returns the new ones.
    pub fn serve(&self, request: &CollectOrders) -> Vec<Order> {
        let mut posted = self.0.lock();
        for one in
            posted.extract_if(.., |one| one.done.is_closed() || request.done.contains(&one.order.ticket))
        {
            let _ = one.done.send(());
        }

        let mut orders = Vec::new();
        for one in posted.iter_mut().filter(|one| one.leader == request.sender && !one.is_collected) {
            one.is_collected = true;
            orders.push(one.order.clone());
        }
        orders
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_types::{LeaderEpoch, PartitionIndex, Str};

    #[test]
    fn an_order_reaches_its_leader_once_and_ends_with_its_own_ticket() {
        let orders = Orders::default();
        let collect = |id, done: Option<&str>| {
            orders.serve(&CollectOrders { sender: BrokerId(id), done: Vec::from_iter(done.map(Str::from)) })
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

//! Tells the log threads for how long they may acknowledge records without the followers.
//!
//! Heartbeats, metadata and the probes of [`super::isolation`] bring the news of a successor. This task only waits.

use crate::state::Broker;
use klamm_metadata::lease::{INQUIRY, INQUIRY_TICK, Inquiry, Standing};
use std::sync::Arc;

pub(crate) async fn keep_current(broker: Arc<Broker>) {
    let world = &broker.node.world;
    let mut inquiry = Inquiry::default();

    loop {
        let change = broker.session.next_change();
        let now = broker.node.now();
        let standing = broker.session.standing(now);

        let length = broker.controller.stretch_by_lasting_delay(INQUIRY).min(3 * INQUIRY);
        broker.shards.permit_acks(world, inquiry.permit(now, standing, length));

        let due = match standing {
            Standing::Leased(end) => end,
            Standing::Unknown | Standing::Fenced => now.plus(INQUIRY_TICK),
        };
        let _ = world.deadline(due, change).await;
    }
}

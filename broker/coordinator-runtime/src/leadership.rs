//! Waits for the confirmation that a coordinator still leads: by the broker's lease, or by its [`Rivals`].

use crate::CoordinatorLog;
use futures::{StreamExt, stream::FuturesUnordered};
use klamm_coordinator::{Confirmation, Rivals, Testimony};
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, Mono};
use klamm_world::World;
use std::{future::pending, time::Duration};

/// The longest wait for a proof. It outlasts a default broker session, and ends before the request timeout of clients.
const HOLD_MAX: Duration = Duration::from_secs(10);

const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The broker's evidence that it still leads its partitions.
pub trait Witness: Sync {
    fn has_lease(&self) -> bool;

    /// Fetches the partition from another replica, in the coordinator's leader epoch. `None` without a response.
    fn ask_replica(
        &self,
        replica: BrokerId,
        log: &CoordinatorLog,
        deadline: Mono,
    ) -> impl Future<Output = Option<ErrorCode>> + Send;

    /// Completes at the first change of the metadata or of the lease after this call.
    fn changed(&self) -> impl Future<Output = ()> + Send;
}

/// Finds out whether another broker leads the partition. Call it before a request that is answered from memory alone.
pub async fn confirm_leadership(world: &World, witness: &impl Witness, log: &CoordinatorLog) -> Confirmation {
    let rivals = match find_rivals(witness, log).await {
        Ok(rivals) => rivals,
        Err(confirmation) => return confirmation,
    };

    let deadline = world.clock.now().mono.plus(HOLD_MAX);
    let proof = Box::pin(async {
        tokio::select! {
            biased;
            confirmation = wait_for_news(witness, log) => confirmation,
            confirmation = ask_rivals(world, witness, log, rivals, deadline) => confirmation,
        }
    });

    world.deadline(deadline, proof).await.unwrap_or(Confirmation::Unproven)
}

/// Fails with the result if there is nobody to ask.
async fn find_rivals(witness: &impl Witness, log: &CoordinatorLog) -> Result<Rivals, Confirmation> {
    let cut_off = !witness.has_lease();

    match log.try_ask(move |partition| partition.rivals(cut_off)).await {
        Ok(rivals) if rivals.is_empty() => Err(Confirmation::Leads),
        Ok(rivals) => Ok(Rivals(rivals)),
        Err(_) => Err(Confirmation::Deposed),
    }
}

async fn wait_for_news(witness: &impl Witness, log: &CoordinatorLog) -> Confirmation {
    loop {
        let change = witness.changed(); // before the check, so that no change in between is missed
        if let Err(confirmation) = find_rivals(witness, log).await {
            return confirmation;
        }
        change.await;
    }
}

async fn ask_rivals(
    world: &World,
    witness: &impl Witness,
    log: &CoordinatorLog,
    mut rivals: Rivals,
    deadline: Mono,
) -> Confirmation {
    let mut testimonies = FuturesUnordered::new();
    for rival in rivals.0.clone() {
        testimonies.push(async move {
            loop {
                if let Some(testimony) =
                    witness.ask_replica(rival, log, deadline).await.and_then(Testimony::of_fetch)
                {
                    return (rival, testimony);
                }
                world.sleep(RETRY_PAUSE).await;
            }
        });
    }

    while let Some((rival, testimony)) = testimonies.next().await {
        let confirmation = rivals.record(rival, testimony);
        if confirmation != Confirmation::Unproven {
            return confirmation;
        }
    }
    pending().await
}

//! Copies the events of the voters, over their controller listeners.

use crate::{Host, mutants};
use futures::future::join_all;
use klamm_client::{ClientError, Connection};
use klamm_evidence::history::{
    NO_HISTORY,
    event::{Event, Level},
};
use klamm_private::{CopyEvents, Failure};
use klamm_quorum::Voter;
use klamm_settings::keys;
use klamm_types::BrokerId;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The most events in one response. A copy that is interrupted continues after its last page.
pub const PAGE_EVENTS: usize = 200;

const ROUND_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    #[error("{NO_HISTORY}")]
    NoHistory,
    #[error("it refuses the request with error code {0}")]
    Refused(i16),
    #[error("it does not answer")]
    Silent,
    #[error(transparent)]
    Client(#[from] ClientError),
}

pub(super) async fn run(broker: Arc<dyn Host>) {
    let interval = broker.settings().read(keys::KLAMM_HEALTH_INTERVAL_MS);
    let mut reported_epoch = None;
    loop {
        broker.world().sleep(interval).await;
        let results = copy_all(&*broker, broker.controller().stretch(ROUND_MAX)).await;

        // After an upgrade or a migration nothing else would show that this period has no events.
        let leadership = broker.controller().leadership();
        if let Some(leader) = leadership.leader
            && matches!(results.get(&leader), Some(Err(CopyError::NoHistory)))
            && reported_epoch.replace(leadership.epoch) != Some(leadership.epoch)
        {
            let text = format!(
                "Changes are not recorded while node {leader} is the active controller: {NO_HISTORY}"
            );
            broker.history().record(Event::new("gap", Level::Warning, text));
        }
    }
}

/// Returns the result for each other voter.
pub async fn copy_all(broker: &dyn Host, limit: Duration) -> BTreeMap<BrokerId, Result<(), CopyError>> {
    let deadline = broker.now().plus(limit);

    let quorum = broker.controller().quorum();
    let mut copies = Vec::new();
    for voter in quorum.voters().iter().filter(|voter| voter.key.id != broker.id()) {
        copies.push(async move {
            let result = broker.world().deadline(deadline, copy(broker, voter)).await;
            (voter.key.id, result.unwrap_or(Err(CopyError::Silent)))
        });
    }

    let results = BTreeMap::from_iter(join_all(copies).await);
    broker.history().sources.lock().retain(|id, _| results.contains_key(id));
    results
}

async fn copy(broker: &dyn Host, voter: &Voter) -> Result<(), CopyError> {
    let id = voter.key.id;
    if broker.image().is_kafka_controller(id) {
        return Err(CopyError::NoHistory);
    }

    let idle = broker.history().sources.lock().entry(id).or_default().idle.take();
    if let Some(connection) = idle {
        match copy_over(broker, id, connection).await {
            Err(CopyError::Client(_)) => {} // the voter may have restarted
            result => return result,
        }
    }

    let connection = broker.connect_to_voter(voter.clone()).await?;
    copy_over(broker, id, connection).await
}

/// Two copies may run at once. A cursor that one of them moves back only repeats events, which the journal ignores.
async fn copy_over(broker: &dyn Host, id: BrokerId, mut connection: Connection) -> Result<(), CopyError> {
    let history = broker.history();
    let result = loop {
        let cursor = history.sources.lock().entry(id).or_default().cursor;
        let page = match connection.call_private(&CopyEvents(cursor)).await? {
            Ok(page) => page,
            Err(Failure::Refused(code, _)) => break Err(CopyError::Refused(code.code())),
            Err(Failure::Unsupported | Failure::Malformed) => break Err(CopyError::NoHistory),
        };

        for event in page.items.iter().filter(|_| !mutants::KeepEventsLocal.active()) {
            history.journal.lock().insert(event);
            history.journal_changed.notify_one();
        }
        history.sources.lock().entry(id).or_default().cursor = page.head;
        if page.items.len() < PAGE_EVENTS {
            break Ok(());
        }
    };

    history.sources.lock().entry(id).or_default().idle = Some(connection);
    result
}

//! The membership of a distributed worker in its group (docs/internals/connect.md).

use crate::{
    heartbeat::{Heartbeat, Standing},
    settings::{HEARTBEAT_INTERVAL, REBALANCE_TIMEOUT, SESSION_TIMEOUT, clients},
    status::set_health,
    supervisor::Share,
    worker::{Health, Worker},
};
use klamm_client::ClientError;
use klamm_connect_api::{Error, Result};
use klamm_connect_state::{Jobs, assign};
use klamm_protocol::ErrorCode;
use klamm_sdk::{GroupMember, GroupProtocol};
use klamm_types::{Backoff, Bytes, Str};
use serde::{Deserialize, Serialize};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until},
};

/// Kafka's workers have other names, so the brokers never put both kinds into one group.
const PROTOCOL: GroupProtocol = GroupProtocol { kind: "connect", name: "klamm-1" };

#[derive(Serialize, Deserialize)]
struct Metadata {
    /// It differs in each join, because a follower that joins with the same metadata causes no rebalance.
    generation: i32,
    running: Jobs,
}

pub struct Group {
    worker: Arc<Worker>,
    member: GroupMember,
    /// It goes on during the next join, which can take longer than a session.
    heartbeat: Option<Heartbeat>,
    /// The time at which the last request was sent that has renewed the session.
    confirmed: watch::Sender<Instant>,
}

/// The pauses stay well below a session, after which the worker loses its jobs.
const REJOIN: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(1));

impl Group {
    pub fn of(worker: &Arc<Worker>) -> Option<Self> {
        let values = &worker.settings.values;
        let member = GroupMember::new(&worker.cluster, worker.settings.group()?.into(), Vec::new())
            .with_timeouts(values.read(&SESSION_TIMEOUT), values.read(&REBALANCE_TIMEOUT));
        Some(Self {
            worker: worker.clone(),
            member,
            heartbeat: None,
            confirmed: watch::Sender::new(Instant::now()),
        })
    }

    /// Keeps `share` current. Returns why the worker cannot be in the group.
    pub async fn take_part(&mut self, share: &watch::Sender<Share>, running: &watch::Sender<Jobs>) -> String {
        let (worker, confirmed) = (self.worker.clone(), self.confirmed.subscribe());
        let generations = async {
            let mut backoff = REJOIN;
            loop {
                match self.generation(share, running).await {
                    Ok(()) => backoff.reset(),
                    Err(Error::Restart(_)) => sleep(Duration::from_millis(20)).await,
                    Err(Error::Retriable(cause)) => {
                        tracing::warn!(cause, "the worker cannot join its group");
                        sleep(worker.next_pause(&mut backoff)).await;
                    }
                    Err(error) => return error.to_string(),
                }
            }
        };
        tokio::select! {
            reason = generations => reason,
            reason = watch_session(&worker, confirmed, share) => reason,
        }
    }

    /// Joins, and returns when the worker must join again.
    async fn generation(
        &mut self,
        share: &watch::Sender<Share>,
        running: &watch::Sender<Jobs>,
    ) -> Result<()> {
        let worker = self.worker.clone();
        let held = &share.borrow().jobs(&worker.configs.read()) | &running.borrow();
        let metadata = encode(&Metadata { generation: self.member.generation(), running: held.clone() });
        let members = self.member.join_group(PROTOCOL, metadata).await.map_err(error)?;
        let divided = match members.is_empty() {
            true => None,
            false => worker.configs.catch_up().await.map(|()| Some(worker.configs.read().jobs()))?,
        };
        let shares = divided.as_ref().map_or(Ok(Vec::new()), |jobs| divide(jobs, members))?;
        let sent = Instant::now();
        let own: Jobs = decode(&self.member.sync_group(PROTOCOL, shares).await.map_err(error)?)?;
        self.confirmed.send_replace(sent);
        let (values, confirmed) = (&worker.settings.values, self.confirmed.clone());
        let (interval, session) = (values.read(&HEARTBEAT_INTERVAL), values.read(&SESSION_TIMEOUT));
        let heartbeat = Heartbeat::start(self.member.clone(), interval, session, move |sent| {
            _ = confirmed.send_replace(sent)
        });
        let mut standing = self.heartbeat.insert(heartbeat).standing.clone();
        worker.configs.catch_up().await?;
        if self.confirmed.borrow().elapsed() >= session {
            return Ok(());
        }
        tracing::info!(
            generation = self.member.generation(),
            jobs = own.len(),
            "the worker has joined its group"
        );
        share.send_replace(Share::Only(own.clone()));
        set_health(&worker, Health::Healthy);

        let (mut running, mut configs, mut health) =
            (running.subscribe(), worker.configs.watch(), worker.health.subscribe());
        tokio::select! {
            _ = standing.wait_for(|standing| *standing != Standing::Member) => {}
            _ = running.wait_for(|running| running.is_subset(&own)), if !held.is_subset(&own) => {}
            _ = configs.wait_for(|configs| Some(configs.jobs()) != divided), if divided.is_some() => {}
            _ = health.wait_for(|health| *health == Health::Isolated) => {}
        }
        if *standing.borrow() == Standing::Removed {
            share.send_replace(Share::none());
        }
        Ok(())
    }

    pub async fn leave(self) -> klamm_sdk::Result<()> {
        self.member.leave().await
    }
}

/// Gives up all jobs at the earliest time at which the group can have given them to others.
async fn watch_session(
    worker: &Worker,
    mut confirmed: watch::Receiver<Instant>,
    share: &watch::Sender<Share>,
) -> String {
    let session = worker.settings.values.read(&SESSION_TIMEOUT);
    while confirmed.changed().await.is_ok() {
        let end = *confirmed.borrow_and_update() + session;
        tokio::select! {
                   biased;
                   _ = confirmed.changed() => confirmed.mark_changed(),
                   () = sleep_until(end) => {
                       tracing::warn!("the worker has lost its group, and stops its jobs");
                       share.send_replace(Share::none());
                       if *worker.health.borrow() == Health::Healthy {
        set_health(worker, Health::Isolated);
        }
                   }
               }
    }
    "the worker has left its group".to_owned()
}

fn divide(jobs: &Jobs, mut members: Vec<(Str, Bytes)>) -> Result<Vec<(Str, Bytes)>> {
    members.sort();
    let running = members.iter().map(|(_, metadata)| Ok(decode::<Metadata>(metadata)?.running));
    let shares = assign(jobs, &running.collect::<Result<Vec<_>>>()?);
    Ok(members.into_iter().zip(shares).map(|((id, _), share)| (id, encode(&share))).collect())
}

fn encode(message: &impl Serialize) -> Bytes {
    serde_json::to_vec(message).expect("the messages have only text and numbers").into()
}

fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T> {
    serde_json::from_slice(bytes)
        .map_err(|error| Error::Retriable(format!("another worker has sent an invalid message: {error}")))
}

fn error(cause: ClientError) -> Error {
    if cause.code() == Some(ErrorCode::InconsistentGroupProtocol) {
        let advice =
            "Java workers or consumers use this group. Native workers need their own group.id and topics";
        Error::Fatal(format!("{cause}. {advice}"))
    } else if GroupMember::must_join(&cause) && !cause.is_retriable() {
        Error::Restart(cause.to_string())
    } else {
        clients::error(cause)
    }
}

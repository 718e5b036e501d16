//! The heartbeats of a group member. They have a task of their own, because the member can be busy for long.

use klamm_protocol::ErrorCode;
use klamm_sdk::GroupMember;
use std::time::Duration;
use tokio::{
    sync::watch,
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    Member,
    MustJoin,
    /// A rebalance has ended without the member.
    Overtaken,
    /// The group has removed the member, and others can have its work.
    Removed,
}

/// The heartbeats of one generation. They end when it is dropped.
pub struct Heartbeat {
    pub standing: watch::Receiver<Standing>,
    /// A longer interval, while the member rests.
    slower: watch::Sender<Duration>,
    task: JoinHandle<()>,
}

impl Heartbeat {
    /// `confirm` gets the time at which a heartbeat was sent that has renewed the session.
    pub fn start(
        mut member: GroupMember,
        interval: Duration,
        session: Duration,
        confirm: impl Fn(Instant) + Send + 'static,
    ) -> Self {
        let (sender, standing) = watch::channel(Standing::Member);
        let (slower, slowed) = watch::channel(Duration::ZERO);
        let task = tokio::spawn(async move {
            let (interval, patience) = (interval.min(session / 3), session / 2);
            let mut pause = interval;
            loop {
                sleep(pause).await;
                pause = interval.max(*slowed.borrow()).min(session / 3);
                let sent = Instant::now();
                match timeout(patience, member.heartbeat()).await {
                    Ok(Ok(())) => confirm(sent),
                    Ok(Err(error)) if !error.is_retriable() => {
                        if error.code() == Some(ErrorCode::RebalanceInProgress) {
                            confirm(sent);
                        }
                        sender.send_replace(match error.code() {
                            Some(ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId) => {
                                Standing::Removed
                            }
                            Some(ErrorCode::IllegalGeneration) => Standing::Overtaken,
                            _ => Standing::MustJoin,
                        });
                    }
                    _ => {
                        let _ = timeout(patience, member.find_coordinator()).await; // the next heartbeat tells
                        pause = interval / 10;
                    }
                }
            }
        });
        Self { standing, slower, task }
    }

    /// Waits for `pause`, or until the member must act. Meanwhile the heartbeats may be `interval` apart.
    pub async fn rest(&mut self, pause: Duration, interval: Duration) {
        self.slower.send_replace(interval);
        let _ = timeout(pause, self.standing.wait_for(|standing| *standing != Standing::Member)).await;
        self.slower.send_replace(Duration::ZERO);
    }
}

impl Drop for Heartbeat {
    fn drop(&mut self) {
        self.task.abort();
    }
}

//! The task that owns the connection to one leader. It writes requests while it reads the responses to earlier ones.

use crate::{Cluster, Result};
use klamm_protocol::{ProduceRequest, ProduceResponse};
use klamm_types::{BrokerId, Mono};
use std::{collections::VecDeque, time::Duration};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// Last version of Produce that has topic names instead of ids.
const BY_NAME: i16 = 12;

/// Time for a response in addition to the request's own timeout, so that the broker's reason arrives.
const ANSWER_TIME: Duration = Duration::from_secs(1);

/// A broker stops reading while it enforces a quota.
const THROTTLE_MAX: Duration = Duration::from_secs(30);

/// Each response in the order of the requests. An error stands for all requests in flight, and is the last reply.
pub(super) type Reply = (BrokerId, Result<ProduceResponse>);

pub(super) struct Link {
    requests: UnboundedSender<ProduceRequest>,
    /// For each request without a response, the queues that have a batch in it.
    pub in_flight: VecDeque<Vec<usize>>,
}

impl Link {
    /// The task ends when the link is dropped.
    pub fn open(cluster: &Cluster, broker: BrokerId, replies: UnboundedSender<Reply>) -> Self {
        let ((requests, inbox), owned) = (unbounded_channel(), cluster.clone());
        let task = async move {
            if let Err(error) = run(&owned, broker, inbox, &replies).await {
                owned.pool.report_failure(broker);
                let _ = replies.send((broker, Err(error)));
            }
        };
        cluster.world().spawn.spawn("produce", Box::pin(task));
        Self { requests, in_flight: VecDeque::new() }
    }

    pub fn send(&mut self, request: ProduceRequest, queues: Vec<usize>) {
        let _ = self.requests.send(request); // if the task has ended, its error is on the way
        self.in_flight.push_back(queues);
    }
}

async fn run(
    cluster: &Cluster,
    broker: BrokerId,
    mut inbox: UnboundedReceiver<ProduceRequest>,
    replies: &UnboundedSender<Reply>,
) -> Result<()> {
    let mut connection = cluster.pool.connect(broker).await?;
    // Each round lasts until the login must be renewed, which needs a connection without requests in flight.
    while let Some(first) = inbox.recv().await {
        connection.renew_login().await?;
        let renewal = connection.renewal_time();
        let (mut sink, mut stream) = connection.split(BY_NAME)?;
        let ((sent, mut unanswered), inbox) = (unbounded_channel(), &mut inbox);
        let sending = async move {
            let mut next = Some(first);
            while let Some(request) = next {
                let _ =
                    sent.send(cluster.pool.while_listed(broker, sink.send(&request, THROTTLE_MAX)).await?);
                next = next_request(cluster, inbox, renewal).await;
            }
            Ok(())
        };
        let receiving = async move {
            let mut throttle = Duration::ZERO;
            while let Some(sent) = unanswered.recv().await {
                let response = stream.receive(sent, ANSWER_TIME + throttle);
                let response: ProduceResponse = cluster.pool.while_listed(broker, response).await?;
                throttle = Duration::from_millis(response.throttle_time_ms.max(0) as u64);
                let _ = replies.send((broker, Ok(response)));
            }
            Result::<()>::Ok(())
        };
        futures::future::try_join(sending, receiving).await?;
    }
    Ok(())
}

async fn next_request(
    cluster: &Cluster,
    inbox: &mut UnboundedReceiver<ProduceRequest>,
    renewal: Option<Mono>,
) -> Option<ProduceRequest> {
    match renewal {
        None => inbox.recv().await,
        Some(at) if at <= cluster.now() => None,
        Some(at) => cluster.world().deadline(at, inbox.recv()).await.ok().flatten(),
    }
}

//! Checks whether Services lead to brokers.

use super::objects;
use crate::{
    context::{Context, Routes},
    error::Error,
};
use klamm_plan::{
    Kind,
    cluster::{Observed, ValidatedCluster, is_bootstrap_awaited, port},
};
use std::{net::IpAddr, time::Duration};
use tokio::{net::TcpStream, time::timeout};

/// Time-out of a connection. Until kube-proxy knows a pod of the Service, it refuses connections or drops their packets.
const CONNECT_MAX: Duration = Duration::from_millis(500);

pub(super) async fn read(
    context: &Context,
    valid: &ValidatedCluster,
    observed: &mut Observed,
) -> Result<(), Error> {
    if let Some(listener) = valid.listeners.first().filter(|_| is_bootstrap_awaited(valid, observed)) {
        observed.bootstrap_reached =
            is_reached(context, valid, &valid.names.bootstrap(), listener.port).await?;
    }
    let ticket = observed.metadata().map(|active| active.metadata.ticket.clone()).unwrap_or_default();
    let (previous, mut routes) = (context.replace_routes(&valid.names, Routes::new()), Routes::new());
    for (pool, id) in valid.brokers().filter(|(_, id)| ticket.contains(*id)) {
        if let Some(pod) = observed.pods.get_mut(&id).filter(|pod| pod.ready && pod.uid != ticket.0[&id])
            // No client connects to a node that is only a controller.
            && (!pool.roles.broker
                || is_reached(context, valid, &valid.node_service(&pool.name, id), port::BROKERS).await?)
        {
            let now = context.now();
            let since = previous.get(&pod.uid).copied().unwrap_or(now);
            pod.route_age_millis = Some(now.since(since).as_millis() as u64);
            routes.insert(pod.uid.clone(), since);
        }
    }
    context.replace_routes(&valid.names, routes);
    Ok(())
}

/// Connects through a Service, like a client on the operator's node. It uses the IP address of the Service: a DNS
/// query that comes too early would be cached as a failure for half a minute.
async fn is_reached(
    context: &Context,
    valid: &ValidatedCluster,
    name: &str,
    port: i32,
) -> Result<bool, Error> {
    let service = objects::find(context, &valid.names, Kind::Service, name).await?;
    let address =
        service.and_then(|service| service.data["spec"]["clusterIP"].as_str()?.parse::<IpAddr>().ok());
    let (Some(address), Ok(port)) = (address, u16::try_from(port)) else { return Ok(false) };
    Ok(matches!(timeout(CONNECT_MAX, TcpStream::connect((address, port))).await, Ok(Ok(_))))
}

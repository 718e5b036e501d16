//! Reads the state of a broker.

use super::Authorities;
use crate::control::{self, Address};
use klamm_plan::cluster::{ObservedBroker, ValidatedCluster, port};
use klamm_types::BrokerId;
use std::net::SocketAddr;

/// Returns the answer of the broker's control service. Returns `None` if the operator has no certificate for the request.
pub(super) async fn identify(
    valid: &ValidatedCluster,
    id: BrokerId,
    ip: &str,
    authorities: &Authorities,
) -> Option<(BrokerId, Result<ObservedBroker, String>)> {
    let trusted = authorities.trusted().ok()?;
    let operator = match authorities.operator_certificate(&valid.names) {
        Ok(operator) => operator,
        Err(error) => return Some((id, Err(error.to_string()))),
    };
    let address = address(valid, id, ip)?;
    let answer = control::identify(&address, &trusted, &operator).await;
    Some((id, answer.map_err(|error| error.to_string())))
}

/// Returns the address of a broker's control service.
pub(crate) fn address(valid: &ValidatedCluster, id: BrokerId, ip: &str) -> Option<Address> {
    let (pool, _) = valid.brokers().find(|(_, broker)| *broker == id)?;
    let host = valid.node_host(&pool.name, id);
    let socket = SocketAddr::new(ip.parse().ok()?, u16::try_from(port::CONTROL).ok()?);
    Some(Address { broker: id, socket, host })
}

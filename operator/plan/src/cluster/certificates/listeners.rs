//! The certificates of the listeners for clients. All brokers share one certificate per listener.

use super::{CertificateStep, ReferencedCertificate, certificate_requests};
use crate::{
    Reason, Refusal,
    cluster::{Authority, Observed, ValidatedCluster, ValidatedListener, addresses},
};
use std::{collections::BTreeSet, net::IpAddr};

pub(super) fn steps(
    cluster: &ValidatedCluster,
    observed: &Observed,
    is_rolling: bool,
) -> Vec<CertificateStep> {
    let with_tls = || cluster.listeners.iter().filter(|listener| listener.tls);
    // Brokers use a removed listener until their restart.
    let is_unused = |name: &&String| !is_rolling && with_tls().all(|listener| listener.name != **name);
    let unused = observed.certificates.listeners.keys().filter(is_unused);
    let removals = unused.map(|name| CertificateStep::RemoveForListener { listener: name.clone() });
    with_tls().filter_map(|listener| step(cluster, observed, listener)).chain(removals).collect()
}

/// A listener with an unusable `certificateRef` keeps its certificate. If it has none, it gets one of the cluster's CA, because a broker
/// does not start without it.
fn step(
    cluster: &ValidatedCluster,
    observed: &Observed,
    listener: &ValidatedListener,
) -> Option<CertificateStep> {
    let present = observed.certificates.listeners.get(&listener.name);
    match referenced_secret(observed, listener) {
        Some((secret, Ok(desired))) => present
            .is_none_or(|present| present.fingerprints != desired.certificate.fingerprints)
            .then(|| CertificateStep::CopyForListener {
                listener: listener.name.clone(),
                secret: secret.clone(),
            }),
        Some((_, Err(_))) if present.is_some_and(|present| !present.is_from_authority) => None,
        _ => {
            let hosts = hosts(cluster, observed, listener);
            let is_valid =
                present.is_some_and(|one| one.is_current(&observed.now) && one.hosts.is_superset(&hosts));
            (!is_valid).then(|| CertificateStep::IssueForListener { listener: listener.name.clone(), hosts })
        }
    }
}

/// Returns all hosts at which clients reach the listener. IP addresses have their canonical form, as in an observed certificate.
fn hosts(cluster: &ValidatedCluster, observed: &Observed, listener: &ValidatedListener) -> BTreeSet<String> {
    let internal = certificate_requests(cluster).into_iter().flat_map(|request| request.dns_names);
    let brokers = addresses::of_brokers(cluster, observed, listener).into_iter().map(|address| address.host);
    let bootstrap = addresses::bootstrap(cluster, observed, listener).into_iter().map(|(host, _)| host);
    let canonical = |host: String| host.parse::<IpAddr>().map_or(host, |address| address.to_string());
    internal.chain(brokers).chain(bootstrap).map(canonical).collect()
}

/// Returns the name and the content of the Secret in `certificateRef`.
fn referenced_secret<'a>(
    observed: &'a Observed,
    listener: &ValidatedListener,
) -> Option<(&'a String, Result<&'a ReferencedCertificate, &'a str>)> {
    let (secret, content) =
        observed.certificates.referenced.get_key_value(listener.certificate_secret.as_ref()?)?;
    let content = match content {
        Ok(one) if one.certificate.lifetime.end_seconds < observed.now.0.as_second() => {
            Err("has an expired certificate")
        }
        content => content.as_ref().map_err(String::as_str),
    };
    Some((secret, content))
}

pub(super) fn refusals(cluster: &ValidatedCluster, observed: &Observed) -> Vec<Refusal> {
    let refusal = |listener: &ValidatedListener| {
        let (secret, content) = referenced_secret(observed, listener)?;
        let (name, error) = (&listener.name, content.err()?);
        let message = format!(
            "spec.listeners[{name}].tls.certificateRef: Secret {secret} {error} (the previous certificate stays in use)"
        );
        Some(Refusal::new(Reason::InvalidCertificate, message))
    };
    cluster.listeners.iter().filter_map(refusal).collect()
}

/// Returns the CA certificates with which clients verify a listener.
pub(in crate::cluster) fn trusted_by_clients(
    observed: &Observed,
    listener: &ValidatedListener,
) -> Option<Vec<String>> {
    let certificates = &observed.certificates;
    let is_from_authority =
        certificates.listeners.get(&listener.name).is_none_or(|one| one.is_from_authority);
    match (referenced_secret(observed, listener), certificates.authorities.get(&Authority::Cluster)) {
        _ if !listener.tls => None,
        (Some((_, Ok(referenced))), _) => Some(vec![referenced.authority.clone()?]),
        (_, Some(authority)) if is_from_authority => Some(authority.trusted.values().cloned().collect()),
        _ => addresses::previous_status(observed, listener)?.certificates.clone(),
    }
}

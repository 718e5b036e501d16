//! The certificates of the listeners for clients. All brokers share one certificate per listener.

use super::{
    CertificateStep, KeySlot, ObservedCertificate, ReferencedCertificate, certificate_requests, name_forms,
};
use crate::{
    Reason, Refusal,
    cluster::{Authority, Observed, ValidatedCluster, ValidatedListener, network::addresses},
    resources,
};
use klamm_operator_api::ListenerType;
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
    match referenced_secret(cluster, observed, listener) {
        Some((secret, Ok(desired))) => present
            .is_none_or(|present| present.fingerprints != desired.certificate.fingerprints)
            .then(|| CertificateStep::CopyForListener {
                listener: listener.name.clone(),
                secret: secret.clone(),
            }),
        Some((_, Err(_))) if present.is_some_and(|present| !present.is_from_authority) => None,
        _ if present.is_some_and(|present| awaits_own_authority(observed, present)) => None,
        _ => {
            let hosts = hosts(cluster, observed, listener);
            let is_valid =
                present.is_some_and(|one| one.is_current(&observed.now) && one.hosts.is_superset(&hosts));
            (!is_valid).then(|| CertificateStep::IssueForListener { listener: listener.name.clone(), hosts })
        }
    }
}

/// Returns true if the certificate may be of the CA in `authorityRef`, which is unusable now. Clients that trust only
/// that CA would refuse one of the Cluster's authority.
fn awaits_own_authority(observed: &Observed, present: &ObservedCertificate) -> bool {
    matches!(observed.certificates.own_authority, Some(Err(_)))
        && !present.is_from_authority
        && present.lifetime.end_seconds >= observed.now.0.as_second()
}

/// Returns all hosts at which clients reach the listener. IP addresses have their canonical form, as in an observed certificate.
fn hosts(cluster: &ValidatedCluster, observed: &Observed, listener: &ValidatedListener) -> BTreeSet<String> {
    let internal = certificate_requests(cluster).into_iter().flat_map(|request| request.dns_names);
    let brokers = addresses::of_brokers(cluster, observed, listener).into_iter().map(|address| address.host);
    let bootstrap = addresses::bootstrap(cluster, observed, listener).into_iter().map(|(host, _)| host);

    let mut hosts: Vec<String> = internal.chain(brokers).chain(bootstrap).collect();
    hosts.extend(addresses::of_bootstrap_service(cluster, observed, listener));
    hosts.extend(listener.alternative_names.iter().cloned());
    hosts.extend(cluster.adopted_hosts());
    if listener.kind == ListenerType::ClusterIp {
        for (_, broker) in resources::external_services(cluster).filter(|(one, _)| one.name == listener.name)
        {
            let service = cluster.external_service(&listener.name, broker.map(|(_, id)| id));
            hosts.extend(name_forms(cluster, &service));
        }
    }

    hosts.into_iter().map(canonical).collect()
}

/// Returns the name and the content of the Secret in `certificateRef`.
///
/// A certificate that lacks hosts is unusable only if the present one has more of them. Otherwise a Cluster whose
/// clients do not verify host names would never get the successor of a certificate that expires.
fn referenced_secret<'a>(
    cluster: &ValidatedCluster,
    observed: &'a Observed,
    listener: &ValidatedListener,
) -> Option<(&'a String, Result<&'a ReferencedCertificate, String>)> {
    let (secret, content) =
        observed.certificates.referenced.get_key_value(listener.certificate_secret.as_ref()?)?;
    let is_expired = |one: &ObservedCertificate| one.lifetime.end_seconds < observed.now.0.as_second();
    let missing = |one: &ObservedCertificate| missing_hosts(cluster, observed, listener, one);
    let present = observed.certificates.listeners.get(&listener.name).filter(|one| !is_expired(one));
    let content = match content {
        Ok(one) if is_expired(&one.certificate) => Err("has an expired certificate".to_owned()),
        Ok(one)
            if present.is_some_and(|present| missing(present).len() < missing(&one.certificate).len()) =>
        {
            Err(lacks(&missing(&one.certificate)))
        }
        content => content.as_ref().map_err(String::clone),
    };
    Some((secret, content))
}

/// Returns the advertised hosts of brokers and the alternative names for which the certificate is not valid. The
/// bootstrap host is left out, because clients may have their own name for it.
fn missing_hosts(
    cluster: &ValidatedCluster,
    observed: &Observed,
    listener: &ValidatedListener,
    certificate: &ObservedCertificate,
) -> Vec<String> {
    let brokers = addresses::of_brokers(cluster, observed, listener).into_iter().map(|address| address.host);
    let hosts = brokers.chain(listener.alternative_names.iter().cloned()).map(canonical);
    Vec::from_iter(hosts.filter(|host| !certificate.is_valid_for(host)).collect::<BTreeSet<_>>())
}

fn lacks(hosts: &[String]) -> String {
    format!("has a certificate that is not valid for {}", hosts.join(", "))
}

fn canonical(host: String) -> String {
    host.parse::<IpAddr>().map_or(host, |address| address.to_string())
}

pub(super) fn refusals(cluster: &ValidatedCluster, observed: &Observed) -> Vec<Refusal> {
    let refusal = |listener: &ValidatedListener| {
        let (secret, content) = referenced_secret(cluster, observed, listener)?;
        let error = match content.map(|one| missing_hosts(cluster, observed, listener, &one.certificate)) {
            Ok(missing) if missing.is_empty() => return None,
            Ok(missing) => {
                format!("{} (it is in use, but clients that verify host names refuse it)", lacks(&missing))
            }
            Err(error) => format!("{error} (the previous certificate stays in use)"),
        };
        let message =
            format!("spec.listeners[{}].tls.certificateRef: Secret {secret} {error}", listener.name);
        Some(Refusal::new(Reason::InvalidCertificate, message))
    };
    cluster.listeners.iter().filter_map(refusal).collect()
}

/// Returns the CA certificates with which clients verify a listener.
pub(in crate::cluster) fn trusted_by_clients(
    cluster: &ValidatedCluster,
    observed: &Observed,
    listener: &ValidatedListener,
) -> Option<Vec<String>> {
    let certificates = &observed.certificates;
    let is_from_authority =
        certificates.listeners.get(&listener.name).is_none_or(|one| one.is_from_authority);
    match (referenced_secret(cluster, observed, listener), certificates.authorities.get(&Authority::Cluster))
    {
        _ if !listener.tls => None,
        (Some((_, Ok(referenced))), _) => Some(vec![referenced.authority.clone()?]),
        (_, Some(authority)) if is_from_authority => {
            let root = authority.endorsements.get(&KeySlot::Current).and_then(|one| one.root.as_ref());
            let root = certificates.listeners_root.as_ref().or(root);
            Some(authority.trusted.values().chain(root).cloned().collect())
        }
        _ => addresses::previous_status(observed, listener)?.certificates.clone(),
    }
}

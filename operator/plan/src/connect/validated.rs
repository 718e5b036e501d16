//! A valid `spec.connect`, with defaults.

use super::{PoolNames, Settings, settings, status::Phase};
use crate::{
    Reason, Refusal,
    cluster::{check_resources, check_template},
};
use k8s_openapi::api::core::v1::ResourceRequirements;
use klamm_operator_api::{
    AuthenticationType, Cluster, Connect, CredentialType, ListenerStatus, ListenerType,
};

const FIELD: &str = "spec.connect";

pub(crate) struct ValidatedPool<'a> {
    pub(crate) names: PoolNames,
    pub(super) spec: &'a Connect,
    pub(super) replicas: usize,
    /// Klamm version of the brokers. An upgrade of the operator therefore restarts no worker.
    pub(super) version: &'a str,
    pub(super) listener: &'a ListenerStatus,
    /// Credentials of the pool's User. `None` if the listener needs no User.
    pub(crate) credentials: Option<CredentialType>,
    pub(super) config: Settings,
    pub(super) resources: ResourceRequirements,
    pub(super) template: serde_json::Value,
}

impl<'a> ValidatedPool<'a> {
    pub(crate) fn new(cluster: &'a Cluster, spec: &'a Connect) -> Result<Self, Phase> {
        let status = cluster.status.as_ref().ok_or_else(await_brokers)?;
        let listener = listener(spec, status.listeners.as_deref().unwrap_or_default())?;
        let credentials = credentials(listener)?;
        let is_anonymous = credentials == CredentialType::None;
        let has_acls = cluster.spec.authorization.as_ref().is_some_and(|acls| acls.enabled == Some(true));
        if is_anonymous && has_acls && spec.listener.is_none() {
            let message = "the Cluster has authorization, so the workers need a listener with authentication; \
                           add one, or name another in spec.connect.listener";
            return Err(Refusal::new(Reason::InvalidSpec, message).into());
        }
        Ok(Self {
            names: PoolNames::of(cluster),
            replicas: usize::try_from(spec.replicas.unwrap_or(1)).unwrap_or_default(),
            credentials: (!is_anonymous || listener.tls == Some(true)).then_some(credentials),
            config: settings::check(spec.config.as_ref())?,
            resources: check_resources(FIELD, spec.resources.as_ref())?,
            template: check_template(FIELD, spec.template.as_ref().map(|template| &template.0))?,
            version: status.version.as_deref().ok_or_else(await_brokers)?,
            listener,
            spec,
        })
    }
}

fn await_brokers() -> Phase {
    Phase::Waiting(Reason::ClusterNotReady, "Waiting for the brokers and their address".to_owned())
}

fn listener<'a>(spec: &Connect, all: &'a [ListenerStatus]) -> Result<&'a ListenerStatus, Phase> {
    let drawbacks = |one: &&ListenerStatus| {
        let is_anonymous = credentials(one) == Ok(CredentialType::None);
        (credentials(one).is_err(), one.kind != ListenerType::Internal, is_anonymous, one.tls != Some(true))
    };
    let candidates = all.iter().filter(|one| spec.listener.as_ref().is_none_or(|name| *name == one.name));
    match candidates.min_by_key(drawbacks) {
        Some(listener) if !listener.bootstrap_servers.is_empty() => Ok(listener),
        None if !all.is_empty() => {
            let names: Vec<&str> = all.iter().map(|one| one.name.as_str()).collect();
            let message = format!("{FIELD}.listener must be one of: {}", names.join(", "));
            Err(Refusal::new(Reason::InvalidSpec, message).into())
        }
        _ => Err(await_brokers()),
    }
}

fn credentials(listener: &ListenerStatus) -> Result<CredentialType, Refusal> {
    match listener.authentication.unwrap_or_default() {
        AuthenticationType::None => Ok(CredentialType::None),
        AuthenticationType::ScramSha512 => Ok(CredentialType::ScramSha512),
        AuthenticationType::ScramSha256 => Ok(CredentialType::ScramSha256),
        AuthenticationType::Plain => Ok(CredentialType::Plain),
        AuthenticationType::Mtls => Ok(CredentialType::Mtls),
        AuthenticationType::Oauth | AuthenticationType::Gssapi => Err(Refusal::unsupported(
            format!("{FIELD}: the authentication of the listener {}", listener.name),
            "none, scram-sha-512, scram-sha-256, plain, mtls",
        )),
    }
}

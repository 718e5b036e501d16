//! Command line options and environment variables.

use crate::watch_state::ALL;
use clap::Parser;
use std::{collections::BTreeSet, net::SocketAddr};

/// Runs Kafka clusters on Kubernetes: creates and updates the brokers of Cluster resources and the topics of Topic resources
#[derive(Clone, Debug, Parser)]
#[command(name = "klamm-operator", version)]
pub struct Options {
    /// Namespaces to watch, separated by commas; * for all. Default: the operator's own namespace
    #[arg(long, env = "KLAMM_WATCH_NAMESPACES", value_delimiter = ',')]
    pub watch_namespaces: Vec<String>,
    /// Namespace of the operator, which contains its Lease
    #[arg(long, env = "KLAMM_NAMESPACE")]
    pub namespace: Option<String>,
    /// Name of this process in the Lease. Default: the host name
    #[arg(long, env = "KLAMM_IDENTITY")]
    pub identity: Option<String>,
    /// Registry of the brokers' images
    #[arg(long, env = "KLAMM_IMAGE_REGISTRY", default_value = "ghcr.io/klamm")]
    pub image_registry: String,
    /// Leave the user and group ids of brokers and workers to the platform, as OpenShift demands
    #[arg(long, env = "KLAMM_ASSIGNED_USER_ID")]
    pub assigned_user_id: bool,
    /// Address for /livez, /readyz, /metrics and /version
    #[arg(long, env = "KLAMM_HTTP_LISTENER", default_value = "0.0.0.0:9644")]
    pub http_listener: SocketAddr,
    /// Address of the external scaler for KEDA
    #[arg(long, env = "KLAMM_KEDA_LISTENER")]
    pub keda_listener: Option<SocketAddr>,
    /// Address of the external metrics for HorizontalPodAutoscalers
    #[arg(long, env = "KLAMM_EXTERNAL_METRICS_LISTENER")]
    pub external_metrics_listener: Option<SocketAddr>,
    /// Log filter, for example info or klamm_controller=debug
    #[arg(long, env = "KLAMM_LOG", default_value = "info,kube=warn")]
    pub log: String,
}

impl Options {
    /// Returns the namespaces to watch. `own` is the operator's namespace.
    #[must_use]
    pub fn namespaces(&self, own: &str) -> Vec<String> {
        match self.watch_namespaces.as_slice() {
            [] => vec![own.to_owned()],
            some if some.iter().any(|name| name == ALL) => vec![ALL.to_owned()],
            some => Vec::from_iter(BTreeSet::from_iter(some.iter().cloned())),
        }
    }
}

//! The disruption of each Cluster's running or last rollout, and the conditions that have alerts.

use crate::metric_registry::Registry;
use klamm_operator_api::{ClusterStatus, Disruption};
use klamm_plan::cluster::{Names, SPREAD_LOST};
use prometheus_client::metrics::{family::Family, gauge::Gauge};
use std::sync::atomic::AtomicU64;

type ByCluster = Family<[(&'static str, String); 2], Gauge<f64, AtomicU64>>;
type Figure = fn(&Disruption) -> f64;

const FIGURES: [(&str, &str, Figure); 4] = [
    ("produce_gap_seconds", "Longest produce gap", |one| one.longest_produce_gap_millis as f64 / 1000.0),
    ("retriable_errors", "Produced batches with a retriable error", |one| one.retriable_errors as f64),
    ("fatal_errors", "Produced batches with a fatal error", |one| one.fatal_errors as f64),
    ("measurement_complete", "1 if all brokers have reported their figures", |one| one.complete.into()),
];

/// The name of each metric, and the type of its condition.
const CONDITIONS: [(&str, &str); 2] = [("cluster_stalled", "Stalled"), ("spread_lost", SPREAD_LOST)];

pub(crate) struct RolloutMetrics {
    figures: [(ByCluster, Figure); 4],
    conditions: [(ByCluster, &'static str); 2],
}

impl RolloutMetrics {
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let figures = FIGURES.map(|(name, help, figure)| {
            let family = ByCluster::default();
            registry.register(
                &format!("rollout_{name}"),
                &format!("{help} in the running or last rollout of a Cluster"),
                family.clone(),
            );
            (family, figure)
        });

        let conditions = CONDITIONS.map(|(name, kind)| {
            let family = ByCluster::default();
            registry.register(
                name,
                &format!("1 if the condition {kind} of a Cluster is true"),
                family.clone(),
            );
            (family, kind)
        });
        Self { figures, conditions }
    }

    /// `None` removes the series of a deleted Cluster.
    pub(crate) fn set(&self, names: &Names, status: Option<&ClusterStatus>) {
        let disruption = status
            .and_then(|status| status.rollout.as_ref().or(status.last_rollout.as_ref())?.disruption.as_ref());
        // Prometheus gives the label `namespace` to the operator's own pod.
        let labels =
            [("cluster_namespace", names.namespace.clone()), ("cluster_name", names.cluster.clone())];
        for (family, figure) in &self.figures {
            if let Some(disruption) = disruption {
                family.get_or_create(&labels).set(figure(disruption));
            } else {
                family.remove(&labels);
            }
        }

        for (family, kind) in &self.conditions {
            if let Some(status) = status {
                let of_role = status.standby.iter().flat_map(|standby| &standby.conditions);
                let mut conditions = status.conditions.iter().chain(of_role).flatten();
                let is_true = conditions.any(|one| one.type_ == *kind && one.status == "True");
                family.get_or_create(&labels).set(f64::from(is_true));
            } else {
                family.remove(&labels);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_operator_api::RolloutStatus;

    #[test]
    fn series_follow_the_status() {
        let mut registry = Registry::with_prefix("operator");
        let (metrics, names) = (
            RolloutMetrics::new(&mut registry),
            Names { namespace: "shop".into(), cluster: "orders".into() },
        );
        let disruption = Some(Disruption { longest_produce_gap_millis: 250, ..Default::default() });
        let last_rollout = Some(RolloutStatus { disruption, ..Default::default() });
        metrics.set(&names, Some(&ClusterStatus { last_rollout, ..Default::default() }));
        assert!(
            registry.encode().contains(r#"gap_seconds{cluster_namespace="shop",cluster_name="orders"} 0.25"#)
        );
        metrics.set(&names, None);
        assert!(!registry.encode().contains("orders"));

        let stalled = serde_json::json!({
            "type": "Stalled", "status": "True", "reason": "TwoPrimaries", "message": "",
            "lastTransitionTime": "2027-01-01T00:00:00Z",
        });
        let status = serde_json::json!({"standby": {"role": "Promoted", "conditions": [stalled]}});
        metrics.set(&names, Some(&serde_json::from_value(status).unwrap()));
        assert!(registry.encode().contains(r#"stalled{cluster_namespace="shop",cluster_name="orders"} 1"#));
    }
}

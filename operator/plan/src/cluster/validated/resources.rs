//! CPU and memory of the brokers.

use crate::{Reason, Refusal};
use k8s_openapi::{api::core::v1::ResourceRequirements, apimachinery::pkg::api::resource::Quantity};
use klamm_operator_api::{Amounts, Resources};
use serde_json::Value;
use std::collections::BTreeMap;

/// Returns the resources with all amounts as text. Kubernetes checks the text.
pub(crate) fn check(field: &str, resources: Option<&Resources>) -> Result<ResourceRequirements, Refusal> {
    let Some(resources) = resources else { return Ok(default()) };
    let amounts = |name: &str, amounts: Option<&Amounts>| {
        amounts.map(|amounts| quantities(&format!("{field}.resources.{name}"), amounts)).transpose()
    };
    Ok(ResourceRequirements {
        claims: resources.claims.clone(),
        limits: amounts("limits", resources.limits.as_ref())?,
        requests: amounts("requests", resources.requests.as_ref())?,
    })
}

fn quantities(field: &str, amounts: &Amounts) -> Result<BTreeMap<String, Quantity>, Refusal> {
    let quantity = |(name, amount): (&String, &Value)| match amount {
        Value::String(text) => Ok((name.clone(), Quantity(text.clone()))),
        Value::Number(number) => Ok((name.clone(), Quantity(number.to_string()))),
        _ => {
            let message = format!("{field}.{name} must be a number or text such as 500m or 2Gi");
            Err(Refusal::new(Reason::InvalidSpec, message))
        }
    };
    amounts.0.iter().map(quantity).collect()
}

/// Resources of a pool that sets none, enough for a small cluster. CPU has no limit, because throttling increases latency.
fn default() -> ResourceRequirements {
    let quantities = |pairs: &[(&str, &str)]| {
        Some(
            pairs.iter().map(|(name, amount)| ((*name).to_owned(), Quantity((*amount).to_owned()))).collect(),
        )
    };
    ResourceRequirements {
        requests: quantities(&[("cpu", "250m"), ("memory", "512Mi")]),
        limits: quantities(&[("memory", "1Gi")]),
        ..ResourceRequirements::default()
    }
}

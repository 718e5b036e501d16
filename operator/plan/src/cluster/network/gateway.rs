//! The state of the TLSRoutes of listeners with the type sni.

use crate::{
    Kind, Reason, Refusal,
    cluster::{Observed, Outcome, Step, ValidatedCluster, Wait, conflict, status::problem::age_millis},
    resources::route_names,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

/// Time after which a route that no Gateway has accepted needs a person.
const PENDING_MAX_MILLIS: u64 = 300_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedRoute {
    pub uid: String,
    pub created: Time,
    pub terminating: bool,
    /// The Gateway's acceptance of the current spec, or its error. `None` if it has not answered.
    pub answer: Option<Result<(), String>>,
}

/// Waits until the Gateways accept the routes, and deletes the routes that no broker advertises any more.
pub(in crate::cluster) fn phase(
    cluster: &ValidatedCluster,
    observed: &Observed,
    is_rolling: bool,
) -> Outcome {
    let (mut outcome, names) = (Outcome::default(), route_names(cluster));
    let refuse = |message: String| Refusal::new(Reason::RouteNotAccepted, message);
    let Some(mut unused) = observed.routes.clone() else {
        let message = "listeners of the type sni need the kind TLSRoute of gateway.networking.k8s.io/v1; install \
                       the Gateway API in version 1.5 or later";
        outcome.refusals.extend((!names.is_empty()).then(|| refuse(message.to_owned())));
        return outcome;
    };
    let mut errors = vec![];
    for name in names {
        match unused.remove(&name) {
            None if conflict::is_foreign(observed, Kind::TlsRoute, &name) => {}
            Some(ObservedRoute { answer: Some(Ok(())), .. }) => {}
            Some(ObservedRoute { answer: Some(Err(error)), .. }) => errors.push(format!("{name}: {error}")),
            Some(route) if age_millis(observed, &route.created) >= PENDING_MAX_MILLIS => {
                errors.push(format!("{name}: no controller has answered; check gatewayRef"));
            }
            _ => outcome.wait_for(Wait::Route { name }),
        }
    }
    outcome
        .refusals
        .extend(errors.first().map(|error| refuse(format!("the Gateway has not accepted TLSRoute {error}"))));
    let unused = unused.into_iter().filter(|(_, route)| !route.terminating && !is_rolling);
    outcome.steps.extend(unused.map(|(name, route)| Step::DeleteRoute { name, uid: route.uid }));
    outcome
}

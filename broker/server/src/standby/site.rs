//! Lets the operators of two sites see each other through their brokers (docs/internals/switchover.md).

use super::source::SourceError;
use crate::state::Broker;
use klamm_client::required;
use klamm_evidence::Site;
use klamm_metadata::{
    Image,
    decide::standby::{Role, site},
};
use klamm_private::{DescribeSite, Outcome};
use klamm_protocol::{ErrorCode, Refused};
use klamm_types::Str;
use std::time::Duration;

/// The operator waits longer.
const ANSWER_MAX: Duration = Duration::from_secs(5);

pub(crate) fn describe(broker: &Broker, image: &Image) -> Site {
    let is_standby = Role::is_standby(image);
    let source = Role::of(image).map(|role| role.source_cluster.to_string());

    Site {
        cluster_id: broker.node.cluster_id.to_string(),
        is_standby,
        is_promoting: !is_standby && Role::follows(image),
        source_cluster_id: source.filter(|id| !id.is_empty()),
        term: site::term(image),
        note: site::note(image).map(|text| text.to_string()),
    }
}

/// It asks whichever cluster has the address, because a lost site may have been created anew.
pub(crate) async fn describe_other(broker: &Broker) -> Outcome<Site> {
    let question = async {
        let client = broker.standby.source.client(broker).await?;
        Ok::<_, SourceError>(required(client.call(None, &DescribeSite).await?, "its role")?)
    };

    let node = &broker.node;
    let text = match node.world.deadline(node.now().plus(ANSWER_MAX), question).await {
        Ok(Ok(site)) => return Ok(site),
        Ok(Err(SourceError::Client(error))) => error.to_string(),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "it does not answer".to_owned(),
    };
    broker.standby.source.note_failure(node.now());
    Err(Refused::new(ErrorCode::PolicyViolation, text).into())
}

/// Runs within a decision of the controller, so a request that arrives late changes nothing.
pub(super) fn check(broker: &Broker, image: &Image, condition: Option<&Str>) -> Result<(), Refused> {
    if condition.is_none_or(|version| *version == describe(broker, image).version().as_str()) {
        return Ok(());
    }
    Err(Refused::new(ErrorCode::InvalidUpdateVersion, "the role or the note of this cluster has changed"))
}

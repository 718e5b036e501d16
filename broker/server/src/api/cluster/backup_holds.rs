//! Lists, holds and releases restore points.

use crate::api::call::Call;
use klamm_metadata::decide::{Hold, Refused};
use klamm_private::{ChangeHold, Outcome};
use klamm_protocol::ErrorCode;
use klamm_tiering::{hold_point, release_hold};
use klamm_types::{Str, Wall};

pub fn list(call: &Call) -> Vec<(Str, Wall)> {
    Hold::all(&call.broker.metadata.image()).map(|hold| (hold.name, hold.time)).collect()
}

pub async fn change(call: &Call, change: ChangeHold) -> Outcome<Vec<(Str, Wall)>> {
    match change {
        ChangeHold::Hold { name, time } => {
            let now = call.broker.node.world.clock.majority_time();
            let time = time.map(|text| klamm_units::parse_time(&text, now.0)).transpose();
            let time = time.map_err(|error| Refused::new(ErrorCode::InvalidConfig, error.to_string()))?;

            let hold = hold_point(&*call.broker, name, time.map(Wall)).await?;
            Ok(vec![(hold.name, hold.time)])
        }
        ChangeHold::Release { name } => Ok(release_hold(&*call.broker, name).await.map(|()| Vec::new())?),
    }
}

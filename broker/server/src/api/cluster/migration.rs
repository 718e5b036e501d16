//! The requests of `klamm migrate`, and the end of a static quorum (ADR 65).

use crate::api::{call::Call, controller::raft::change_voters};
use klamm_broker_controller::{Decision, NotController};
use klamm_metadata::decide::{FeatureChange, FeatureUpdate, Refused, finish_migration, migration_stage};
use klamm_private::MigrationState;
use klamm_protocol::ErrorCode;
use klamm_quorum::{Request, Role};
use klamm_settings::migration::Stage;

/// Returns the stage, and the program of each registered node. Clients cannot reach separate controllers themselves.
pub fn describe(call: &Call) -> MigrationState {
    let image = call.broker.metadata.image();
    let controllers = image.controllers().map(|one| (one.id, one.program()));
    let programs = controllers.chain(image.brokers().map(|one| (one.id, one.program()))).collect();

    MigrationState { stage: Some(migration_stage(&image)), programs }
}

pub(super) async fn finish(call: &Call, validate_only: bool) -> Result<Result<(), Refused>, NotController> {
    let quorum = call.broker.controller.quorum();
    let Role::Leader(leader) = quorum.role() else { return Err(NotController) };
    let members: Vec<_> = leader.voters.keys().chain(leader.observers.keys()).map(|key| key.id).collect();
    let release = call.broker.node.settings.release;

    let controller = call.controller();
    let decided = controller.decide_by_rules(move |rules| {
        let records = finish_migration(rules.image, rules.file, release, &members);
        let records = records.map(|records| if validate_only { Vec::new() } else { records });
        records.map(|records| Decision { records, answer: () }).into()
    });
    decided.await
}

/// The level is in a control record, which cannot be committed together with the records of other features.
pub(super) async fn raise_kraft_version(
    call: &Call,
    updates: &[FeatureUpdate],
    validate_only: bool,
) -> Result<Result<(), Refused>, NotController> {
    let refuse = |text: &str| Ok(Err(Refused::new(ErrorCode::InvalidUpdateVersion, text)));
    if migration_stage(&call.broker.metadata.image()) == Stage::Trial {
        return refuse(
            "kraft.version cannot be lowered again: close the rollback window with `klamm migrate finish` first",
        );
    }
    if !matches!(updates, [only] if only.change == Some(FeatureChange::Upgrade)) {
        return refuse("kraft.version needs an upgrade of its own: --feature kraft.version=1");
    }
    if validate_only { Ok(Ok(())) } else { change_voters(call, None, Request::LogVoters).await }
}

//! `klamm migrate finish`. The active controller decides it, and checks the nodes once more.

use super::{observe::observe, order};
use crate::{
    connection::Connection,
    output::{self, Format},
};
use anyhow::{bail, ensure};
use clap::Args;
use klamm_client::check_error_code;
use klamm_protocol::{UpdateFeaturesRequest, update_features_request::FeatureUpdateKey};
use klamm_settings::migration::{MIGRATION, Stage};
use serde_json::json;

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    connection: Connection,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table)]
    output: Format,
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let cluster = arguments.connection.cluster()?;
    let observed = observe(&cluster).await?;
    if let Some(id) = order::remaining(&observed).first() {
        bail!("node {id} does not run Klamm: exchange all nodes first, as `klamm migrate check` lists them");
    }

    // a node that is down may be on its way back to Kafka
    let waits = order::reasons_to_wait(&observed);
    ensure!(waits.is_empty(), "the trial goes on until all nodes are up and in sync: {}", waits.join("; "));

    let update = FeatureUpdateKey { feature: MIGRATION.into(), max_version_level: 1, ..Default::default() };
    let response =
        cluster.ask(&UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() }).await?;
    check_error_code(response.error_code, response.error_message.as_ref(), || {
        "finish the migration".to_owned()
    })?;

    let text = "finished the migration: all features are on, and Kafka cannot return";
    output::done(arguments.output, text, &json!({"stage": Stage::Finished.name()}))
}

//! The end of an upgrade: data of an older version gets the features that a new cluster has.

use crate::output;
use anyhow::{bail, ensure};
use klamm_client::{check_error_code, if_supported};
use klamm_private::Migration;
use klamm_protocol::{
    ApiVersionsRequest, ErrorCode, UpdateFeaturesRequest, update_features_request::FeatureUpdateKey,
};
use klamm_sdk::Cluster;
use klamm_settings::{
    DURABILITY_VERSION, GROUP_VERSION, METADATA_VERSION, SHARE_VERSION, STREAMS_VERSION, SUPPORTED_FEATURES,
    SupportedFeature, TRANSACTION_VERSION, migration::Stage,
};
use klamm_types::Str;
use std::time::{Duration, Instant};

/// The features that clients see. The levels of the others stay as a user may have set them.
const FOR_CLIENTS: [&str; 5] =
    [TRANSACTION_VERSION, GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION, DURABILITY_VERSION];

/// The controller accepts a level once all nodes have registered with their new version.
const RAISE_MAX: Duration = Duration::from_secs(60);
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// Returns when all brokers know the new levels.
pub async fn raise(client: &Cluster) -> anyhow::Result<()> {
    let (deadline, mut refusal) = (Instant::now() + RAISE_MAX, None::<Str>);
    loop {
        let feature_updates =
            missing(client, |feature, level| FOR_CLIENTS.contains(&feature.name) && level == 0).await?;
        if feature_updates.is_empty() {
            return Ok(());
        }
        let names: Vec<&str> = feature_updates.iter().map(|update| update.feature.as_str()).collect();
        let names = names.join(", ");
        if Instant::now() >= deadline {
            bail!(
                "cannot raise {names}: {}; --keep-features starts without them",
                refusal.unwrap_or_default()
            );
        }
        let is_first = refusal.is_none();
        let response = client.ask(&UpdateFeaturesRequest { feature_updates, ..Default::default() }).await?;
        let error = ErrorCode::from_code(response.error_code).unwrap_or(ErrorCode::UnknownServerError);
        refusal = Some(response.error_message.unwrap_or(Str::from_static(error.name())));
        if is_first {
            output::progress(format_args!(
                "raising {names}: older versions cannot open this data afterwards"
            ));
        }
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

/// `klamm cluster finalize-upgrade`. Unlike [`raise`], it includes `metadata.version` and features that are already on.
pub async fn finalize(client: &Cluster, format: output::Format) -> anyhow::Result<()> {
    // Kafka lacks one feature, and its refusal would keep the others down too. `klamm migrate finish` raises it.
    let state = if_supported(client.call(None, &Migration).await?, "the settings of the cluster")?
        .unwrap_or_default();
    let has_kafka = state.stage == Some(Stage::Trial) || state.programs.values().any(|one| one.is_kafka());

    let is_low = |feature: &SupportedFeature, level: i16| {
        (feature.name == METADATA_VERSION || FOR_CLIENTS.contains(&feature.name))
            && level < feature.initial
            && !(has_kafka && feature.name == DURABILITY_VERSION)
    };
    let feature_updates = missing(client, is_low).await?;
    let row =
        |one: &FeatureUpdateKey| vec![one.feature.as_str().into(), i32::from(one.max_version_level).into()];
    let rows: Vec<_> = feature_updates.iter().map(row).collect();

    if has_kafka {
        output::progress(format_args!("{DURABILITY_VERSION} waits for `klamm migrate finish`."));
    }
    if rows.is_empty() {
        output::progress(if has_kafka { "No other level is low." } else { "The upgrade is already final." });
    } else {
        let response = client.ask(&UpdateFeaturesRequest { feature_updates, ..Default::default() }).await?;
        check_error_code(response.error_code, response.error_message.as_ref(), || {
            "finalize the upgrade".to_owned()
        })?;
        for one in &response.results {
            check_error_code(one.error_code, one.error_message.as_ref(), || {
                format!("raise {}", one.feature)
            })?;
        }
    }

    let deadline = Instant::now() + RAISE_MAX;
    while !missing(client, is_low).await?.is_empty() {
        ensure!(
            Instant::now() < deadline,
            "a broker does not know the new levels yet: see `klamm cluster health`"
        );
        tokio::time::sleep(RETRY_AFTER).await;
    }
    output::rows(format, &["FEATURE", "LEVEL"], &rows)
}

/// The updates for the features whose level is too low on at least one broker.
async fn missing(
    client: &Cluster,
    is_low: impl Fn(&SupportedFeature, i16) -> bool,
) -> anyhow::Result<Vec<FeatureUpdateKey>> {
    let request = ApiVersionsRequest {
        client_software_name: Str::from_static("klamm"),
        client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
        ..Default::default()
    };
    let mut finalized = Vec::new();
    for broker in client.metadata(Some(&[])).await?.brokers {
        finalized.push(client.ask_broker(broker.id, &request).await?.finalized_features);
    }

    let low = SUPPORTED_FEATURES.iter().filter(|feature| {
        let mut known = finalized.iter().map(|all| all.iter().find(|one| one.name == feature.name));
        known.any(|found| is_low(feature, found.map_or(0, |one| one.max_version_level)))
    });
    let updates = low.map(|one| FeatureUpdateKey {
        feature: Str::from_static(one.name),
        max_version_level: one.initial,
        ..Default::default()
    });
    Ok(updates.collect())
}

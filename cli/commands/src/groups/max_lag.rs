//! `klamm groups max-lag`.

use crate::output::{self, Format};
use klamm_console_core::max_lag::{self, SETTING};
use klamm_sdk::{Cluster, ConfigResource};
use serde_json::json;
use std::{collections::BTreeMap, time::Duration};

/// `None` is no limit.
#[derive(Clone, Copy)]
pub struct Limit(Option<Duration>);

impl Limit {
    pub fn parse(text: &str) -> Result<Self, max_lag::BadLimit> {
        let millis = crate::duration::parse(text).map(|limit| format!("{}ms", limit.as_millis()));
        max_lag::parse(millis.as_deref().unwrap_or(text)).map(Self)
    }
}

/// Sets the limit, or shows it. The group need not exist yet.
pub async fn run(cluster: &Cluster, group: &str, new: Option<Limit>, format: Format) -> anyhow::Result<()> {
    let resource = ConfigResource::Group(group.into());
    let limit = match new {
        Some(Limit(limit)) => {
            let value = limit.map(|limit| limit.as_millis().to_string());
            cluster.alter_configs(&resource, &BTreeMap::from([(SETTING.to_owned(), value)])).await?;
            limit
        }
        None => {
            let entries = cluster.configs(&resource).await?;
            let value =
                entries.iter().find(|entry| entry.name == SETTING).and_then(|entry| entry.value.as_deref());
            value.and_then(max_lag::of_setting)
        }
    };

    if new.is_some() && matches!(cluster.group(&group.into()).await, Ok(None)) {
        output::progress(output::escape(&format!("Group {group} does not exist yet.")));
    }
    let text = match limit {
        Some(limit) => format!("group {group} allows a lag of {}", max_lag::print(limit)),
        None => format!("group {group} has no lag limit, and is judged by its own past"),
    };
    output::done(format, text, &json!({"group": group, "max-seconds": super::seconds(limit)}))
}

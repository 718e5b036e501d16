//! The task that writes heartbeats.

use crate::{clusters, formats, keys, names::HEARTBEATS, topics};
use klamm_connect_api::{Context, Result, SourceRecord, SourceTask, async_trait};
use klamm_connect_core::Settings;
use std::time::{Duration, UNIX_EPOCH};

pub struct Task {
    settings: Settings,
    interval: Duration,
}

impl Task {
    pub async fn start(settings: &Settings, context: &Context) -> Result<Self> {
        let target = clusters::target(settings, context).await?;
        topics::create_internal(&target, &HEARTBEATS.into(), settings, &keys::HEARTBEATS_REPLICATION).await?;
        let interval = crate::plugin::interval(settings, &keys::HEARTBEATS, &keys::HEARTBEATS_INTERVAL);
        Ok(Self { settings: settings.clone(), interval: interval.unwrap_or(Duration::from_secs(1)) })
    }
}

#[async_trait]
impl SourceTask for Task {
    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        tokio::time::sleep(self.interval).await;
        let millis = i64::try_from(UNIX_EPOCH.elapsed().unwrap_or_default().as_millis()).unwrap_or(0);
        let (source, target) =
            (self.settings.text(&keys::SOURCE_ALIAS), self.settings.text(&keys::TARGET_ALIAS));
        Ok(vec![formats::heartbeat(source, target, millis)])
    }

    fn may_wait(&self) -> bool {
        true
    }
}

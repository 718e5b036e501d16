//! Waits for conditions that Kubernetes cannot watch.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

const WITHIN: Duration = Duration::from_secs(180);

pub async fn until(what: &str, mut condition: impl AsyncFnMut() -> Result<bool>) -> Result<()> {
    let began = Instant::now();
    while !condition().await? {
        ensure!(began.elapsed() < WITHIN, "not true after {} s: {what}", WITHIN.as_secs());
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Ok(())
}

//! Runs `heartbeat.action.query` on a connection of its own, so that neither its locks nor its errors stop the stream.

use crate::{Config, Database, settings::HEARTBEAT_QUERY};
use klamm_connect_api::Remarks;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Each message asks for one run. It ends with the sender.
pub fn start(database: Arc<dyn Database>, config: Arc<Config>, remarks: Remarks) -> mpsc::Sender<()> {
    let (sender, mut beats) = mpsc::channel(1);

    tokio::spawn(async move {
        let sql = config.settings.text(&HEARTBEAT_QUERY);
        let mut monitor = database.monitor(&config);

        while !sql.is_empty() && beats.recv().await.is_some() {
            match monitor.execute(sql).await {
                Ok(()) => remarks.withdraw("heartbeat"),
                Err(error) => remarks.notify(
                    "heartbeat",
                    format!("{} fails: {error}", HEARTBEAT_QUERY.name),
                    "Correct the statement or the user's grants, or remove it. The offset advances without it too.",
                ),
            }
        }
    });
    sender
}

//! A request that is still on its way when a stopping broker has flushed its logs.

use super::{Cluster, Durability, LOG_DIRECTORY, Layout, SETTLE, check_seeds, require};
use crate::{Simulation, Violation, broker::schemas::PORT, mutants};

use klamm_world::{Connection, World};
use serde_json::json;
use std::{path::Path, time::Duration};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// The broker writes this file after its last flush, and before it marks the shutdown as clean.
const AFTER_LAST_FLUSH: &str = "klamm.small-logs";

const SYNC_TIME: Duration = Duration::from_millis(50);

/// Sends a registration without its last byte.
async fn begin_registration(world: &World, host: &str, subject: &str) -> Connection {
    let schema = json!({"type": "record", "name": subject, "fields": []});
    let body = json!({"schema": schema.to_string()}).to_string();
    let length = body.len() + 1;
    let request = format!(
        "POST /subjects/{subject}/versions HTTP/1.1\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}"
    );

    let mut connection = world.network.connect(host, PORT).await.unwrap();
    connection.sink.write_all(request.as_bytes()).await.unwrap();
    connection
}

/// Returns true if the registration is acknowledged.
async fn finish_registration(mut connection: Connection) -> bool {
    let mut response = String::new();
    connection.sink.write_all(b"\n").await.unwrap();
    let _ = connection.stream.read_to_string(&mut response).await; // the broker may exit first

    response.starts_with("HTTP/1.1 200")
}

async fn schema_arrives_after_the_last_flush(simulation: Simulation) -> Result<(), Violation> {
    let cluster =
        Cluster::start(&simulation, Layout { registry: true, ..Layout::single(Durability::Replicated) });
    let world = simulation.host("clients").boot();
    let node = &cluster.nodes[0];
    let directory = Path::new(LOG_DIRECTORY);
    simulation.sleep(SETTLE).await;

    assert!(finish_registration(begin_registration(&world, node.host.name(), "early").await).await);
    let late = begin_registration(&world, node.host.name(), "late").await;
    simulation.sleep(SYNC_TIME).await;

    node.host.slow_disk(SYNC_TIME);
    node.stop();
    while node.host.read_file(&directory.join(AFTER_LAST_FLUSH)).is_err() {
        assert!(node.host.is_running(), "the broker has not written {AFTER_LAST_FLUSH}");
        simulation.sleep(SYNC_TIME / 10).await;
    }
    let is_acknowledged = finish_registration(late).await;

    node.host.ended().await;
    node.host.power_off();
    require(node.is_clean(), "the shutdown is not clean")?;

    let log = node.host.read_file(&directory.join("_schemas-0/00000000000000000000.log")).unwrap();
    let is_stored = String::from_utf8_lossy(&log).contains("late");
    require(is_stored || !is_acknowledged, "a clean shutdown has lost an acknowledged schema")
}

#[test]
fn a_clean_shutdown_acknowledges_nothing_after_its_last_flush() {
    check_seeds(schema_arrives_after_the_last_flush, mutants::AppendAfterLastFlush, 0..6);
}

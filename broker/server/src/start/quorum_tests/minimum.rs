//! A new active controller makes `min.insync.replicas` the same for all brokers.

use super::nodes::{Node, Running, within};
use klamm_metadata::Resource;
use std::time::Duration;

const NAME: &str = "min.insync.replicas";

/// Waits for an active controller and returns its index.
async fn active(running: &[Running]) -> usize {
    let is_active = |one: &Running| one.controller.leadership().active;
    let elected = async {
        loop {
            match running.iter().position(is_active) {
                Some(at) => return at,
                None => tokio::time::sleep(Duration::from_millis(5)).await,
            }
        }
    };
    within(elected).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_minimum_in_the_active_controllers_file_applies_to_all_brokers() {
    // the value in each file is the id of its node
    let files = ["1", "2", "3"];
    let nodes: Vec<_> =
        (1..).zip(files).map(|(id, minimum)| Node::new("minimum", id, &[(NAME, minimum)])).collect();
    let list: Vec<_> = nodes.iter().map(Node::entry).collect();
    let mut running = Vec::new();
    for node in &nodes {
        node.format(&list.join(","));
        running.push(node.start("").await);
    }
    for topics in [&["a"][..], &["a", "b"]] {
        let at = active(&running).await;
        running[at].register().await;
        running[at].create(topics[topics.len() - 1]).await.expect("the name is unused");
        running[at].published.has_topics(topics).await;
        let minimum = running[at].published.image().config(&Resource::all_brokers()).get(NAME).cloned();
        assert_eq!(minimum.map(|value| value.to_string()), Some(running[at].quorum().me().id.to_string()));
        running.remove(at).kill().await;
    }
}

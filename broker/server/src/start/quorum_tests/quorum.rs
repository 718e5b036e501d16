//! Quorums of real nodes: elections, failures and restarts of voters, and changes of the voters.

use super::nodes::{CLUSTER, Node, Running, within};
use klamm_protocol::{AddRaftVoterRequest, ErrorCode, RemoveRaftVoterRequest, add_raft_voter_request};
use klamm_quorum::Role;
use std::time::{Duration, Instant};

/// Creates and formats the nodes 1 to `count`. All are voters.
fn voters(test: &str, count: i32, more: &[(&'static str, &'static str)]) -> Vec<Node> {
    let nodes: Vec<_> = (1..=count).map(|id| Node::new(test, id, more)).collect();
    let list: Vec<_> = nodes.iter().map(Node::entry).collect();
    nodes.iter().for_each(|node| node.format(&list.join(",")));
    nodes
}

async fn start(nodes: &[Node]) -> Vec<Running> {
    let mut running = Vec::new();
    for node in nodes {
        running.push(node.start("").await);
    }
    running
}

/// Waits until all nodes agree on the active controller, and returns its index.
async fn leader(running: &[Running]) -> usize {
    let ids: Vec<i32> = running.iter().map(|one| one.quorum().me().id.0).collect();
    let agreed = async {
        loop {
            let mut views = Vec::new();
            for one in running {
                views.push(one.follows(&ids).await);
            }
            let active = views.iter().position(|one| one.active);
            match active {
                Some(at)
                    if views
                        .iter()
                        .all(|one| (one.leader, one.epoch) == (views[at].leader, views[at].epoch)) =>
                {
                    return at;
                }
                _ => tokio::time::sleep(Duration::from_millis(5)).await,
            }
        }
    };
    within(agreed).await
}

#[tokio::test(flavor = "multi_thread")]
async fn committed_metadata_survives_a_killed_leader() {
    let nodes = voters("failover", 3, &[]);
    let mut running = start(&nodes).await;
    let first = leader(&running).await;
    running[first].register().await;
    running[first].create("a").await.expect("the name is unused");
    for one in &running {
        one.published.has_topics(&["a"]).await;
    }
    for (at, one) in running.iter().enumerate().filter(|(at, _)| *at != first) {
        let view = one.controller.leadership();
        assert!(!view.active && view.endpoints[0].port == nodes[first].port, "{view:?}");
        let refused = one.create("x").await.expect_err("only the active controller creates topics");
        assert_eq!(refused.code, ErrorCode::NotController, "node {}", at + 1);
    }

    running.remove(first).kill().await;
    let killed = Instant::now();
    let second = leader(&running).await;
    let took = killed.elapsed();
    assert!(took < Duration::from_secs(5), "the election took {took:?}");
    eprintln!("the election took {took:?}");
    running[second].create("b").await.expect("two of three voters are a majority");

    let restarted = nodes[first].start("").await;
    restarted.published.has_topics(&["a", "b"]).await;
    running.push(restarted);
    running[second].create("c").await.expect("the name is unused");
    for one in &running {
        one.published.has_topics(&["a", "b", "c"]).await;
    }
    // a leader that stops cleanly hands its leadership over first
    let third = running.remove(second);
    let epoch = third.controller.leadership().epoch;
    third.stop().await;
    let last = leader(&running).await;
    assert!(running[last].controller.leadership().epoch > epoch);
    // the first record of a leader is a control record, and all nodes must report that they have applied it
    let end = running[last].quorum().committed().expect("a leader knows what is committed");
    for one in &running {
        one.published.reaches(end).await;
    }
    running[last].create("d").await.expect("the name is unused");
    for one in &running {
        one.published.has_topics(&["a", "b", "c", "d"]).await;
    }
    for one in running {
        one.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn uncommitted_decisions_are_not_answered() {
    let nodes = voters("minority", 3, &[]);
    let mut running = start(&nodes).await;
    let at = leader(&running).await;
    running[at].register().await;
    running[at].create("a").await.expect("the name is unused");
    let alone = running.remove(at);
    for one in running {
        one.kill().await;
    }
    // the leader resigns when no majority fetches, and the request fails
    let refused = alone.create("lost").await.expect_err("one of three voters is no majority");
    assert_eq!(refused.code, ErrorCode::NotController);
    assert!(!alone.controller.leadership().active);
    assert!(!matches!(alone.quorum().role(), Role::Leader(_)));
    alone.kill().await;

    let others: Vec<_> =
        nodes.iter().enumerate().filter(|(other, _)| *other != at).map(|(_, node)| node).collect();
    let mut running = Vec::new();
    for node in others {
        running.push(node.start("").await);
    }
    let new = leader(&running).await;
    running[new].create("b").await.expect("two of three voters are a majority");
    // the restarted node truncates its uncommitted record
    let restarted = nodes[at].start("").await;
    restarted.published.has_topics(&["a", "b"]).await;
    running.push(restarted);
    for one in running {
        one.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_observer_installs_the_snapshot_and_becomes_the_only_voter() {
    let more = [("metadata.log.max.record.bytes.between.snapshots", "2000")];
    let nodes = voters("observer", 1, &more);
    let first = nodes[0].start("").await;
    first.follows(&[1]).await;
    first.register().await;
    let names: Vec<String> = (10..70).map(|number| format!("topic-{number}")).collect();
    for name in &names {
        first.create(name).await.expect("the name is unused");
    }
    let mut names: Vec<&str> = names.iter().map(String::as_str).collect();
    let snapshot = within(async {
        while first.quorum().snapshot().end.0 == 0 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        first.quorum().snapshot()
    });
    assert!(snapshot.await.end.0 > 0);

    let node = Node::new("observer", 2, &more);
    node.format("");
    let second = node.start(&format!("127.0.0.1:{}", nodes[0].port)).await;
    second.published.has_topics(&names).await;
    assert!(!second.controller.leadership().active);
    assert_eq!(second.published.image().features.level("metadata.version"), 33);
    assert!(second.quorum().snapshot().end.0 > 0, "the observer has the leader's snapshot");

    let mut connection = nodes[0].connect().await;
    let add = AddRaftVoterRequest {
        cluster_id: Some(CLUSTER.into()),
        timeout_ms: 10_000,
        voter_id: 2,
        voter_directory_id: second.quorum().me().directory.0,
        listeners: vec![add_raft_voter_request::Listener {
            name: "CONTROLLER".into(),
            host: "127.0.0.1".into(),
            port: node.port,
        }],
        ack_when_committed: true,
    };
    // the request times out until the leader knows that the observer has caught up
    let added = within(async {
        loop {
            let added = connection.call(&add).await.expect("the node responds");
            if added.error_code != ErrorCode::RequestTimedOut.code() {
                return added;
            }
        }
    });
    let added = added.await;
    assert_eq!((added.error_code, added.error_message), (0, None));
    assert_eq!(first.quorum().voters().len(), 2);
    let again = within(connection.call(&add)).await.expect("the node responds");
    assert_eq!(again.error_code, ErrorCode::DuplicateVoter.code());
    let foreign = AddRaftVoterRequest { cluster_id: Some("other".into()), ..add };
    let foreign = within(connection.call(&foreign)).await.expect("the node responds");
    assert_eq!(foreign.error_code, ErrorCode::InconsistentClusterId.code());

    // after the removal of the leader, the other voter leads alone, and the former leader follows it
    let remove = RemoveRaftVoterRequest {
        cluster_id: None,
        voter_id: 1,
        voter_directory_id: nodes[0].key.directory.0,
    };
    let removed = within(connection.call(&remove)).await.expect("the node responds");
    assert_eq!((removed.error_code, removed.error_message), (0, None));
    second.follows(&[2]).await;
    first.follows(&[2]).await;
    second.create("zzz").await.expect("this node is the only voter");
    names.push("zzz");
    first.published.has_topics(&names).await;
    let mut connection = nodes[0].connect().await;
    let refused = within(connection.call(&remove)).await.expect("the node responds");
    assert_eq!(refused.error_code, ErrorCode::NotController.code());
    second.stop().await;
    first.stop().await;
}

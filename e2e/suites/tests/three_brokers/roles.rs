//! Three nodes that are only controllers, named in `controller.quorum.voters`, and one that is only a broker.

use crate::{
    processes::Cluster,
    replicated::{TOPIC, produce, read_all},
};
use klamm_launcher::{Member, Signal, Topology, unused_address};
use klamm_sdk::NewTopic;
use klamm_types::Str;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn controllers_without_brokers_elect_each_other() {
    let address = || unused_address().expect("a port is free");
    let controller = |id| Member { id, clients: None, controllers: Some(address()), votes: true };
    let broker = Member { id: 4, clients: Some(address()), controllers: None, votes: false };
    let topology =
        Topology { members: vec![controller(1), controller(2), controller(3), broker], static_quorum: true };
    let mut cluster =
        Cluster::with_topology("roles", topology, |_| "broker.session.timeout.ms=600000\n".to_owned());
    cluster.until(4, "the broker answers", |_| true).await;
    let client = cluster.client(&[4]);
    let topic = |name: Str| NewTopic { name, partitions: 1, replicas: 1, config: Default::default() };
    client.create_topic(&topic(TOPIC)).await.expect("the quorum has a leader");
    let mut next = 0;
    // one of them is the active controller
    for (id, name) in [(1, "a"), (2, "b"), (3, "c")] {
        let node = &mut cluster.nodes[id];
        let status = node.stop(Signal::TERM).expect("the controller is running");
        assert!(status.success(), "{status}");
        client.create_topic(&topic(name.into())).await.expect("two of three voters are running");
        produce(&client, &mut next).await;
        node.start().expect("the program exists");
    }
    assert_eq!(read_all(&client).await, (0..next).collect::<Vec<_>>());
    let metadata = client.metadata(None).await.expect("the broker is running");
    assert_eq!((metadata.brokers.len(), metadata.topics.len()), (1, 4));
}

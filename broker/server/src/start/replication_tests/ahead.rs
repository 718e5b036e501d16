//! The response to an ISR change can arrive before the metadata with the new ISR, and with the topic settings that it was decided by.

use super::*;
use klamm_metadata::Delta;

/// Longer than a response takes.
const MOMENT: Duration = Duration::from_millis(200);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_isr_counts_once_the_metadata_contains_it() {
    let (world, more) = (real::world(), [("replica.lag.time.max.ms", "300")]);
    let mut cluster = Cluster { nodes: Vec::new(), image: Arc::default() };
    let mut registrations = Vec::new();
    for id in [1, 2] {
        let (node, registration) = Node::start(&world, "ahead", id, &more).await;
        cluster.nodes.push(node);
        registrations.push(registration);
    }
    cluster.decide(|_| decide::bootstrap_records(klamm_metadata::Release::THIS)).await;
    for registration in registrations {
        cluster.register(&registration).await;
    }
    cluster.decide(topic_of_both).await;
    cluster.nodes.iter_mut().for_each(Node::start_fetchers);
    // ISR changes are decided and answered, but not published
    let (leader, image) = (&cluster.nodes[0], Arc::clone(&cluster.image));
    isr_changes::start(&leader.broker, &leader.shutdown, move |request| {
        let image = Arc::clone(&image);
        async move { Some(alter_all(&mut *image.lock().await, &request, &[]).await) }
    });
    cluster.acknowledged(cluster.produce(1, "of both")).await;

    cluster.silence(2);
    let alone = cluster.produce(1, "of one");
    until("the ISR without the silent follower", async || {
        for shard in leader.broker.shards.all() {
            shard.ask(klamm_partition::Shard::tick).await;
        }
        cluster.isr().await == [1]
    })
    .await;
    let moment = world.clock.now().mono.plus(MOMENT);
    assert!(world.deadline(moment, alone.clone()).await.is_err(), "the leader's settings may be older");
    let image = cluster.image.lock().await.clone();
    let delta = Delta::between(&leader.broker.metadata.image(), &image);
    leader.publisher.publish(Arc::new(image), delta).await;
    cluster.acknowledged(alone).await;
}

fn topic_of_both(image: &Image) -> Vec<Record> {
    let new = decide::NewTopic {
        name: Str::from_static("t"),
        partitions: -1,
        replication_factor: -1,
        assignments: [(PartitionIndex(0), vec![BrokerId(1), BrokerId(2)])].into(),
        ..decide::NewTopic::default()
    };
    let defaults = decide::TopicDefaults::of(image.layers(BrokerId(1), &Values::new()));
    decide::create_topic(image, &mut decide::Load::of(image), defaults, &new, TOPIC).expect("it is new")
}

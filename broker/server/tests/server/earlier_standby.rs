//! A standby of f4136dd8 and its source, which `earlier_versions/write_standby.py` has written.
//!
//! | Topic | In the source | On the standby |
//! |---|---|---|
//! | `orders` | 10 records, in two halves with 5 s between them | a copy |
//! | `promoted` | 5 records | promoted at their end |
//! | `stopped` | 5 records, after it has lost 2 more | all 7 |
//!
//! Each value is the time at which the record was sent. In `orders`, the groups `copied` and `deleted` have the offsets
//! of the source, `moved` has gone from its 2 to 7 on the standby, and `own` exists only there.

use crate::{
    alone::{Home, SOON, client},
    earlier_versions::{read, texts, unpack},
};
use klamm_evidence::{MirrorState, Site};
use klamm_metadata::decide::standby::{Stop, StopCause};
use klamm_private::{ChangeStandby, DescribeSite, DescribeStandby, Failure, StandbyAction};
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, NewRecord, Offsets};
use klamm_server::Running;
use klamm_types::{Offset, PartitionIndex, Str};
use klamm_world::real;
use std::time::{Duration, Instant, UNIX_EPOCH};

const ORDERS: (Str, PartitionIndex) = (Str::from_static("orders"), PartitionIndex(0));
const KEEPS_OFFSETS: (&str, &str) = ("offsets.retention.minutes", "52560000");

struct Node {
    running: Running,
    client: Cluster,
    _home: Home,
}

impl Node {
    async fn start(archive: &str, settings: &[(&str, &str)]) -> Self {
        let (home, world) = (unpack(archive, "standby", settings), real::world());
        let running = home.start(world.clone()).await;
        Self { client: client(&world, running.addresses["PLAINTEXT"]), running, _home: home }
    }

    async fn source() -> Self {
        Self::start("f4136dd8-source", &[KEEPS_OFFSETS]).await
    }

    async fn standby(source: &str) -> Self {
        let follows = ("klamm.standby.bootstrap.servers", source);
        Self::start("f4136dd8-standby", &[KEEPS_OFFSETS, follows, ("klamm.standby.interval.ms", "100")]).await
    }

    async fn offsets(&self) -> [Option<i64>; 4] {
        let mut found = [None; 4];
        for (place, group) in found.iter_mut().zip(["copied", "deleted", "moved", "own"]) {
            let offsets = self.client.committed_offsets(&group.into()).await.expect("it has a coordinator");
            *place = offsets.get(&ORDERS).map(|offset| offset.0);
        }
        found
    }

    async fn commit(&self, group: &str, offset: i64) {
        let offsets = Offsets::from([(ORDERS, Offset(offset))]);
        self.client.set_group_offsets(&group.into(), &offsets).await.expect("the group has no members");
    }

    async fn produce(&self, topic: &str) -> klamm_sdk::Result<Offset> {
        let record = NewRecord { value: Some(b"new"), ..NewRecord::default() };
        Ok(self.client.produce(&topic.into(), &record).await?.1)
    }

    async fn values(&self, topic: &str) -> Vec<String> {
        texts(&read(&self.client, topic, 0).await)
    }
}

async fn wait_until(what: &str, condition: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + SOON;
    while !condition().await {
        assert!(Instant::now() < deadline, "waited in vain until {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

fn now_ms() -> u128 {
    UNIX_EPOCH.elapsed().expect("the clock is set").as_millis()
}

/// Nothing can come from the source, so all of this was stored.
#[tokio::test(flavor = "multi_thread")]
async fn a_standby_of_f4136dd8_opens_whole_without_its_source() {
    let port = real::unused_port().expect("a port is free");
    let standby = Node::standby(&format!("127.0.0.1:{port}")).await;
    assert_eq!(standby.offsets().await, [Some(4), Some(6), Some(7), Some(5)]);
    for (topic, count) in [("orders", 10), ("promoted", 5), ("stopped", 7)] {
        assert_eq!(standby.values(topic).await.len(), count, "{topic}");
    }

    let status = standby.client.call(None, &DescribeStandby).await.unwrap().unwrap();
    let topics = status.topics.into_iter().map(|one| (one.name, one.state, one.fork.map(|fork| fork.ends)));
    let expected = [
        ("orders".to_owned(), MirrorState::Following, None),
        ("promoted".to_owned(), MirrorState::Promoted, Some(vec![5])),
        ("stopped".to_owned(), MirrorState::Stopped, None),
    ];
    assert_eq!(Vec::from_iter(topics), expected);

    let stops = Stop::all(&standby.running.broker.metadata.image(), &"stopped".into());
    let stop = Stop { cause: StopCause::Shorter, from: Offset(5), end: Offset(7) };
    assert_eq!(stops, [(PartitionIndex(0), stop)].into());

    assert!(standby.produce("orders").await.is_err());
    assert_eq!(standby.produce("promoted").await.unwrap(), Offset(5));
    standby.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_of_f4136dd8_follows_its_source_and_is_promoted() {
    let source = Node::source().await;
    let standby = Node::standby(&source.running.addresses["PLAINTEXT"].to_string()).await;

    // The stopped partition holds back all offsets.
    let stopped = standby.client.find_topic(&"stopped".into()).await.unwrap().unwrap();
    standby.client.delete_topic(stopped.id).await.unwrap();
    source.produce("orders").await.unwrap();
    source.commit("copied", 11).await;
    wait_until("the offset is copied", async || standby.offsets().await[0] == Some(11)).await;
    assert_eq!(standby.values("orders").await, source.values("orders").await);

    // `deleted` goes only if it is known as a copy, and `moved` stays only if the source's offset is known.
    source.client.delete_group(&"deleted".into()).await.unwrap();
    wait_until("the copied offset is deleted", async || standby.offsets().await[1].is_none()).await;
    assert_eq!(standby.offsets().await, [Some(11), None, Some(7), Some(5)]);
    source.commit("moved", 3).await;
    wait_until("the group follows the source", async || standby.offsets().await[2] == Some(3)).await;

    let promote = ChangeStandby::from(StandbyAction::Promote);
    let is_promoted = async || standby.client.call(None, &promote).await.unwrap().unwrap().is_empty();
    wait_until("the standby is promoted", is_promoted).await;
    assert_eq!(standby.produce("orders").await.unwrap(), Offset(11));

    standby.running.stop().await;
    source.running.stop().await;
}

/// The records have timestamps of 1970, so only `klamm.append-times` knows their age.
#[tokio::test(flavor = "multi_thread")]
async fn the_append_times_of_f4136dd8_give_the_lag_in_seconds() {
    const RESOLUTION_MS: u128 = 1000;
    let started = now_ms();
    let source = Node::source().await;
    let mut sent: Vec<u128> =
        source.values("orders").await.iter().map(|text| text.parse().unwrap()).collect();
    sent.push(now_ms());
    source.produce("orders").await.unwrap();
    let produced = now_ms();

    for offset in [0, 4, 5, 9, 10] {
        source.commit("copied", i64::try_from(offset).unwrap()).await;
        let progress = source.client.group_progress(&"copied".into()).await.unwrap();
        let asked = now_ms();
        let age = source.client.topic_lags(&progress).await.unwrap()[0].age.unwrap().as_millis();

        // A broker takes a stored time that is ahead of its clock for the time of its start.
        let earliest = sent[offset].min(started);
        let latest = if offset < 10 { sent[offset] } else { produced };
        let is_right = asked - age <= latest + RESOLUTION_MS && earliest <= now_ms() - age + RESOLUTION_MS;
        assert!(is_right, "record {offset} was sent at {}, and is {age} ms old at {asked}", sent[offset]);
    }
    source.running.stop().await;
}

/// An operator may be killed while its request is on the way.
#[tokio::test(flavor = "multi_thread")]
async fn a_late_request_changes_no_role_and_an_undone_demotion_outranks_a_promotion() {
    let source = Node::source().await;
    let site = async || source.client.call(None, &DescribeSite).await.unwrap().unwrap();
    let change = async |action: StandbyAction, seen: Option<&Site>| {
        let condition = seen.map(|site| site.version().as_str().into());
        let to = (action == StandbyAction::Note).then(|| "a note".into());
        source.client.call(None, &ChangeStandby { condition, to, ..action.into() }).await.unwrap()
    };
    let finish = async |action, seen: Option<&Site>| {
        change(action, seen).await.unwrap();
        wait_until("the role has changed", async || {
            let now = site().await;
            now.is_standby == (action == StandbyAction::Demote) && !now.is_promoting
        })
        .await;
        site().await
    };

    let first = site().await;
    change(StandbyAction::Note, Some(&first)).await.unwrap();
    let late = change(StandbyAction::Demote, Some(&first)).await;
    assert!(matches!(late, Err(Failure::Refused(ErrorCode::InvalidUpdateVersion, _))), "{late:?}");
    source.produce("orders").await.unwrap();

    let demoted = finish(StandbyAction::Demote, Some(&site().await)).await;
    assert_eq!(finish(StandbyAction::Failover, Some(&demoted)).await.term, 0);
    finish(StandbyAction::Demote, None).await;
    assert_eq!(finish(StandbyAction::Failover, None).await.term, 2);
    source.running.stop().await;
}

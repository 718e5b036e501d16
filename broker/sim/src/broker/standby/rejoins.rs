//! Two clusters fail over to each other in turn, and the former primary rejoins while it has faults.
//!
//! The stages of the [`pipeline`] run one at a time, between cuts of single links. Random faults would seldom find the
//! moments at which the purged input is on the standby, and its output is not.

use super::{
    Site, config, links,
    logs::{self, Entry},
    pipeline::{self, FIRST, OUTPUT, REPARTITION, SECOND, write},
};
use crate::{
    Host, Simulation, Violation,
    broker::{
        cluster::{Cluster, Layout},
        faults::pause,
        workload::{TOPIC, Workload, create_topic},
    },
};
use klamm_private::{ChangeStandby, DescribeStandby, StandbyAction};
use klamm_types::{CutTopic, Offset, PartitionIndex};
use std::collections::BTreeMap;

const ROUNDS: usize = 3;
const FAULTS: u32 = 2;
const TOPICS: [&str; 3] = [TOPIC, REPARTITION, OUTPUT];

/// It commits only after the links are cut, so no other cluster has its offsets.
const LATE_GROUP: &str = "late";

/// Records with their topics and offsets.
type Records = Vec<(&'static str, i64, Entry)>;

pub(in crate::broker) async fn play(simulation: Simulation) -> Result<(), Violation> {
    let settings = "klamm.standby.interval.ms=300\n";
    let layout = Layout { brokers: 3, compacts: false, settings, ..Layout::of_any_durability(&simulation) };
    let cluster = Cluster::start(&simulation, layout);
    let workload = Workload::without_clients(&simulation, "clients", &cluster.hosts(), config(&layout));
    for topic in TOPICS {
        create_topic(workload.world(), &cluster.names(), topic, config(&layout)).await?;
    }

    let west = Site { simulation: simulation.clone(), cluster, workload };
    let mut sites = [(west, Records::new()), (Site::start_standby(&simulation, layout), Records::new())];
    for round in 0..ROUNDS {
        let [(primary, cut), (standby, _)] = &mut sites;
        primary.feed(round).await?;
        standby.await_offset(FIRST.catch_up(primary).await?).await?;

        if simulation.random().once_in(2) {
            purge_copied_input(primary, standby).await?;
        } else {
            purge_uncopied_input(primary, standby, round).await?;
        }

        links(primary, &standby.cluster.hosts()).for_each(|(ours, theirs)| simulation.cut(&ours, &theirs));
        primary.diverge(round).await?;
        standby.eventually("the failover has not ended", || standby.promote(StandbyAction::Failover)).await?;
        simulation.heal();
        pipeline::check(primary, standby, false).await?;

        // The new records have the offsets of those that are cut.
        standby.feed(round).await?;
        let kept = standby.records().await?;
        cut.extend(primary.records().await?.into_iter().filter(|record| !kept.contains(record)));

        let (faults, rejoin) = tokio::join!(biased; primary.suffer_faults(FAULTS), primary.rejoin(standby));
        faults.and(rejoin)?;
        simulation.heal();
        primary.check_rejoined(&kept, cut).await?;
        sites.swap(0, 1);
    }
    sites.iter().try_for_each(|(site, _)| site.workload.result())
}

/// The standby has the input of the second stage, and does not get its output.
async fn purge_copied_input(primary: &Site, standby: &Site) -> Result<(), Violation> {
    let (ours, theirs) = link_of(primary, standby, OUTPUT).await?;
    primary.simulation.cut(&ours, &theirs);

    SECOND.catch_up(primary).await?;
    pause(&primary.simulation, 2_000..4_000).await;
    Ok(())
}

/// A barrier waits for the output of the first stage, which is purged before it is copied.
async fn purge_uncopied_input(primary: &Site, standby: &Site, round: usize) -> Result<(), Violation> {
    let simulation = &primary.simulation;
    let repartition = link_of(primary, standby, REPARTITION).await?;
    let output = link_of(primary, standby, OUTPUT).await?;
    let client = standby.client();
    let quorum =
        standby.eventually("there is no controller", || async { client.quorum().await.ok() }).await?;
    let controller = [standby.host(&standby.cluster.layout.host(quorum.leader.0))];

    // Without new samples, the pending barrier is reached. So the next one begins after the first stage.
    links(primary, &controller).for_each(|(ours, theirs)| simulation.cut(&ours, &theirs));
    pause(simulation, 1_500..2_000).await;
    simulation.cut(&repartition.0, &repartition.1);
    primary.feed(round).await?;
    FIRST.catch_up(primary).await?;
    links(primary, &controller).for_each(|(ours, theirs)| simulation.heal_link(&ours, &theirs));
    pause(simulation, 4_000..6_000).await;

    simulation.cut(&output.0, &output.1);
    SECOND.catch_up(primary).await?;
    simulation.heal_link(&repartition.0, &repartition.1);
    pause(simulation, 6_000..9_000).await;
    Ok(())
}

/// The leaders of a copy and of its source.
async fn link_of(primary: &Site, standby: &Site, topic: &str) -> Result<(Host, Host), Violation> {
    let ours = standby.eventually("a copy has no leader", || standby.leader_of(topic)).await?;
    let theirs = primary.eventually("a topic has no leader", || primary.leader_of(topic)).await?;
    Ok((standby.host(&ours), primary.host(&theirs)))
}

impl Site {
    fn host(&self, name: &str) -> Host {
        self.cluster
            .hosts()
            .into_iter()
            .find(|host| host.name() == name)
            .expect("the name is from its metadata")
    }

    async fn feed(&self, round: usize) -> Result<(), Violation> {
        let (client, clock) = (self.client(), &self.workload.world().clock);
        let records = self.simulation.random().within(1..5);
        for _ in 0..records {
            let text = format!("{round} at {:?}", self.simulation.elapsed());
            let attempt = || async { write(&client, TOPIC, text.clone(), clock.now().wall).await.ok() };
            self.eventually("the primary takes no record", attempt).await?;
        }
        Ok(())
    }

    async fn diverge(&self, round: usize) -> Result<(), Violation> {
        self.feed(round).await?;
        let end = FIRST.catch_up(self).await?;
        if self.simulation.random().once_in(2) {
            SECOND.catch_up(self).await?;
        }

        let (client, group) = (self.client(), LATE_GROUP.into());
        let offsets = [((TOPIC.into(), PartitionIndex(0)), Offset(end))].into();
        self.eventually("a group cannot commit", || async {
            client.set_group_offsets(&group, &offsets).await.ok()
        })
        .await
    }

    async fn await_offset(&self, offset: i64) -> Result<(), Violation> {
        let has_offset = || async { (FIRST.committed(self).await.ok()? == offset).then_some(()) };
        self.eventually("the offset is not copied", has_offset).await
    }

    async fn read_all(&self, topic: &str) -> Result<BTreeMap<i64, Entry>, Violation> {
        let read =
            || async { logs::read(&self.workload, topic, 0, self.bounds(topic).await.ok()?.start.0).await };
        Ok(self.eventually(&format!("{topic} cannot be read"), read).await?.entries)
    }

    async fn records(&self) -> Result<Records, Violation> {
        let mut all = Records::new();
        for topic in TOPICS {
            all.extend(self.read_all(topic).await?.into_iter().map(|(offset, entry)| (topic, offset, entry)));
        }
        Ok(all)
    }

    async fn rejoin(&self, source: &Site) -> Result<(), Violation> {
        pause(&self.simulation, 0..3_000).await;
        let addresses = Vec::from_iter(source.cluster.names().iter().map(|name| format!("{name}:9092")));
        let request = ChangeStandby { to: Some(addresses.join(",").into()), ..StandbyAction::Rejoin.into() };

        // The scheduler of the faults restarts the hosts.
        for _ in 0..200 {
            if self.call(&request).await.is_some() {
                return Ok(());
            }
            pause(&self.simulation, 200..1_000).await;
        }
        Err(Violation("the rejoin is refused".to_owned()))
    }

    /// It has the records of the source, and each that it has ever cut.
    async fn check_rejoined(&self, kept: &Records, cut: &Records) -> Result<(), Violation> {
        let has_caught_up = || async {
            let status = self.call(&DescribeStandby).await?;
            let is_done = status.rejoin_waits_for.is_empty() && status.problems.is_empty();
            status.rpo_millis.and(status.offsets_age_millis).filter(|_| is_done).map(|_| status)
        };
        let status = self.eventually("the rejoin has not ended", has_caught_up).await?;

        let own = self.records().await?;
        if own != *kept {
            return Err(Violation(format!("the rejoined cluster has {own:?}, and its source {kept:?}")));
        }

        let mut saved = Records::new();
        for name in &status.cut_topics {
            let origin = TOPICS
                .into_iter()
                .find(|topic| CutTopic::parse(name).is_some_and(|cut| cut.origin == *topic));
            let origin = origin.ok_or_else(|| Violation(format!("{name} is of no topic")))?;
            saved.extend(
                self.read_all(name).await?.into_iter().map(|(offset, entry)| (origin, offset, entry)),
            );
        }
        if let Some((topic, offset, _)) = cut.iter().find(|record| !saved.contains(record)) {
            return Err(Violation(format!("the record {offset} that was cut from {topic} is lost")));
        }

        let (client, group) = (self.client(), LATE_GROUP.into());
        let offsets =
            self.eventually("there are no offsets", || async { client.committed_offsets(&group).await.ok() });
        if !offsets.await?.is_empty() {
            return Err(Violation("a group has kept offsets whose input was cut".to_owned()));
        }

        self.simulation.trace().count_reached("standby: rejoined");
        Ok(())
    }
}

//! A share group that reads the topic during the faults.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::client::{Client, Topic};
use crate::history::{Action, share};

const MEMBERS: u32 = 2;
/// Number of anomalies that are printed.
const SHOWN: usize = 10;

pub struct ShareGroup(Vec<Client>);

impl ShareGroup {
    pub fn start(topic: &Topic, folder: &Path) -> Result<Self> {
        topic.run("prepare-share")?;
        let member = |number| Client::start(topic, folder, "share", &format!("share/{number}"), 0);
        Ok(Self((1..=MEMBERS).map(member).collect::<Result<_>>()?))
    }

    /// Waits until the members have accepted all records of the finished producers, or until the deadline. Then stops
    /// them, prints their anomalies and returns the number of these.
    pub fn finish(mut self, producers: &[Client], deadline: Instant) -> Result<usize> {
        let is_done = |members: &[Client]| {
            share::unaccepted(producers.iter().chain(members).flat_map(|client| &client.history)).is_empty()
        };
        while !is_done(&self.0) && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(200));
            self.0.iter_mut().try_for_each(Client::update)?;
        }
        // A member that waits for a broker may take longer to close than the run should. Its history is complete.
        self.0.iter_mut().try_for_each(Client::update)?;
        let history: Vec<_> = producers.iter().chain(&self.0).flat_map(|client| &client.history).collect();
        let count = |operation: &&crate::history::Operation| match &operation.action {
            Action::Acquire { records } => records.len(),
            _ => 0,
        };
        println!("deliveries to the share group: {}", history.iter().map(count).sum::<usize>());
        let found = share::check(&history);
        found.iter().take(SHOWN).for_each(|anomaly| println!("{anomaly}"));
        Ok(found.len())
    }
}

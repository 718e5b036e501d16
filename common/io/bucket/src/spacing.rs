//! Google Cloud Storage and Cloudflare R2 allow one write a second for each name, and answer more with 429. Other
//! stores have no such limit, so writes wait only after the store has shown it.

use parking_lot::Mutex;
use std::{collections::VecDeque, time::Duration};
use tokio::time::{Instant, sleep_until};

const GAP: Duration = Duration::from_secs(1);

/// A refusal is put down to an earlier write of its name within this time, which includes the way of the answer.
const REMEMBERED_FOR: Duration = Duration::from_secs(3);

/// The 429 may have had another cause, so the limit is tested again.
const SPACED_FOR: Duration = Duration::from_secs(600);

#[derive(Default)]
pub struct Spacing(Mutex<State>);

#[derive(Default)]
struct State {
    /// The recent writes with the times of their answers, oldest first.
    written: VecDeque<(Instant, String)>,
    refused_at: Option<Instant>,
}

impl State {
    fn last_write(&self, key: &str) -> Option<Instant> {
        self.written.iter().rev().find(|(_, name)| name == key).map(|(at, _)| *at)
    }

    fn next_turn(&self, key: &str) -> Option<Instant> {
        self.refused_at.filter(|at| at.elapsed() < SPACED_FOR)?;
        Some(self.last_write(key)? + GAP)
    }
}

impl Spacing {
    pub async fn wait_for_turn(&self, key: &str) {
        let turn = self.0.lock().next_turn(key);
        if let Some(turn) = turn {
            sleep_until(turn).await;
        }
    }

    pub fn note_write(&self, key: &str) {
        let written = &mut self.0.lock().written;
        while written.front().is_some_and(|(at, _)| at.elapsed() >= REMEMBERED_FOR) {
            written.pop_front();
        }
        written.push_back((Instant::now(), key.to_owned()));
    }

    pub fn note_refusal(&self, key: &str) {
        let mut state = self.0.lock();
        if state.last_write(key).is_some_and(|at| at.elapsed() < REMEMBERED_FOR) {
            state.refused_at = Some(Instant::now());
        }
    }
}

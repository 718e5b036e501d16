//! A server for tests that counts its round trips.

use super::Row;
use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

#[derive(Clone, Default)]
pub struct Server {
    /// A statement gets the rows of the first text that it contains, or else none.
    answers: Vec<(&'static str, Vec<Vec<&'static str>>)>,
    trips: Arc<AtomicUsize>,
}

impl Server {
    /// Each row has `|` between its cells.
    pub fn answering(mut self, text: &'static str, rows: &[&'static str]) -> Self {
        self.answers.push((text, rows.iter().map(|row| row.split('|').collect()).collect()));
        self
    }

    pub fn trips(&self) -> usize {
        self.trips.load(Ordering::Relaxed)
    }

    pub(super) fn ask(&self, sql: &str) -> Vec<Row> {
        self.trips.fetch_add(1, Ordering::Relaxed);

        let rows =
            self.answers.iter().find(|(text, _)| sql.contains(text)).into_iter().flat_map(|(_, rows)| rows);
        rows.map(|cells| Row::Recorded(cells.iter().map(|cell| Some((*cell).to_owned())).collect())).collect()
    }
}

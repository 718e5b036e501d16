//! The slowest batches of a period.

use super::{BatchTrace, Stage, TraceQuery, TraceReport};

pub struct Recording {
    query: TraceQuery,
    pub report: TraceReport,
}

impl Recording {
    pub fn new(query: TraceQuery) -> Self {
        Self { query, report: TraceReport::default() }
    }

    pub fn add(&mut self, batch: &BatchTrace) {
        if self.query.topic.as_ref().is_some_and(|topic| *topic != batch.topic) {
            return;
        }
        self.report.batches += 1;
        let mut stage_micros = batch.stage_micros;
        if self.query.without_client {
            stage_micros[Stage::Client as usize] = 0;
        }
        let (slowest, limit) = (&mut self.report.slowest, self.query.slowest as usize);
        let total: u64 = stage_micros.iter().sum();
        let rank = slowest.partition_point(|other| other.total_micros() >= total);
        if rank < limit {
            slowest.insert(rank, BatchTrace { stage_micros, ..batch.clone() });
            slowest.truncate(limit);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_slowest_batches_stay() {
        let check = |topic: Option<&str>, without_client, batches: u64, totals: [u64; 2]| {
            let topic = topic.map(str::to_owned);
            let mut recording = Recording::new(TraceQuery { seconds: 1, slowest: 2, topic, without_client });
            for (topic, client, write) in [("a", 0, 3), ("a", 8, 1), ("b", 0, 5), ("a", 0, 2)] {
                let stage_micros = [client, 0, 0, write, 0, 0, 0];
                recording.add(&BatchTrace { topic: topic.to_owned(), stage_micros, ..BatchTrace::default() });
            }
            assert_eq!(recording.report.batches, batches);
            assert_eq!(
                recording.report.slowest.iter().map(BatchTrace::total_micros).collect::<Vec<_>>(),
                totals
            );
        };
        check(None, false, 4, [9, 5]);
        check(None, true, 4, [5, 3]);
        check(Some("a"), false, 3, [9, 3]);
    }
}

//! Compares the runs, and prints them.

use super::{
    Setup,
    measure::{Figures, Latency},
    records::Records,
};
use crate::output::{self, Format};
use serde::Serialize;
use serde_json::{Value, json};
use std::time::Duration;

/// A smaller gain is none, even if the two runs of the same setup happen to agree.
const GAIN_MIN: f64 = 1.2;

const HEADERS: [&str; 9] = [
    "CHANGE",
    "BATCH",
    "COMPRESSION",
    "PARTITIONS",
    "RECORDS/S",
    "WRITE MB/S",
    "GAIN",
    "READ MB/S",
    "STORED",
];

/// The setting in which a run differs from the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Change {
    Nothing,
    BatchSize,
    Compression,
    Partitions,
    Combination,
}

pub struct Run {
    pub change: Change,
    pub setup: Setup,
    pub figures: Figures,
}

impl Run {
    fn write_rate(&self) -> f64 {
        self.figures.bytes as f64 / self.figures.write_time.as_secs_f64()
    }

    fn read_rate(&self) -> f64 {
        self.figures.bytes as f64 / self.figures.read_time.as_secs_f64()
    }

    fn record_rate(&self) -> f64 {
        self.figures.records as f64 / self.figures.write_time.as_secs_f64()
    }

    fn stored_ratio(&self) -> f64 {
        self.figures.stored_bytes as f64 / self.figures.bytes as f64
    }
}

pub struct Results {
    record_bytes: usize,
    /// `None` for generated records.
    sample_bytes: Option<usize>,
    latency: Latency,
    /// The factor between the two runs with the user's settings.
    spread: f64,
    /// The first has the user's settings.
    pub runs: Vec<Run>,
}

impl Results {
    pub fn new(records: &Records, latency: Latency) -> Self {
        let sample_bytes = (!records.is_generated).then(|| records.total_bytes());
        Self { record_bytes: records.mean_bytes(), sample_bytes, latency, spread: 1.0, runs: Vec::new() }
    }

    /// Keeps the faster of two runs with the user's settings. A cold cluster would make every later run seem a gain.
    pub fn repeat_first(&mut self, run: Run) {
        let gain = self.gain(&run);
        self.spread = gain.max(gain.recip());
        if gain > 1.0 {
            self.runs[0] = run;
        }
    }

    fn gain(&self, run: &Run) -> f64 {
        run.write_rate() / self.runs[0].write_rate()
    }

    /// The fastest run with this change, if it is clearly faster than the first.
    fn best(&self, change: Change) -> Option<&Run> {
        let runs = self
            .runs
            .iter()
            .filter(|run| run.change == change && self.gain(run) >= GAIN_MIN.max(self.spread));
        runs.max_by(|a, b| a.write_rate().total_cmp(&b.write_rate()))
    }

    /// The best value of each setting, unless a run had these already.
    pub fn combination(&self) -> Option<Setup> {
        let best = |change| self.best(change).unwrap_or(&self.runs[0]).setup;
        let setup = Setup {
            batch_bytes: best(Change::BatchSize).batch_bytes,
            compression: best(Change::Compression).compression,
            partitions: best(Change::Partitions).partitions,
        };
        self.runs.iter().all(|run| run.setup != setup).then_some(setup)
    }

    fn conclusions(&self) -> Vec<String> {
        let gain = |change, setting: &str, value: fn(Setup) -> String| match self.best(change) {
            Some(run) => {
                format!("With {} one producer writes {:.1} times as fast.", value(run.setup), self.gain(run))
            }
            None => format!("No other {setting} writes clearly faster."),
        };
        let mut lines = vec![
            gain(Change::BatchSize, "batch size", |setup| format!("batch.size={}", setup.batch_bytes)),
            gain(Change::Compression, "compression", |setup| {
                format!("compression.type={}", setup.compression.name())
            }),
            gain(Change::Partitions, "number of partitions", |setup| {
                format!("partitions={}", setup.partitions)
            }),
        ];
        let codecs = self.runs.iter().filter(|run| run.change == Change::Compression);
        if let Some(run) = codecs.min_by(|a, b| a.stored_ratio().total_cmp(&b.stored_ratio())) {
            let share = run.stored_ratio() / self.runs[0].stored_ratio();
            if share * GAIN_MIN <= 1.0 {
                let (name, percent) = (run.setup.compression.name(), 100.0 * (1.0 - share));
                lines.push(format!(
                    "With compression.type={name} the records take {percent:.0} % less disk and network."
                ));
            }
        }
        if self.spread > GAIN_MIN {
            let spread = self.spread;
            lines.push(format!(
                "Two runs with your settings differed by a factor of {spread:.1}; longer runs vary less."
            ));
        }
        let compressed =
            self.runs.iter().filter(|run| run.setup.compression != klamm_records::Compression::None);
        let largest_batch = compressed.map(|run| run.setup.batch_bytes).max().unwrap_or(0);
        lines.extend(match self.sample_bytes {
            None => Some(
                "The records are generated JSON text; --sample FILE shows how yours compress.".to_owned(),
            ),
            Some(bytes) if bytes < largest_batch => Some(
                "The sample is smaller than a batch. Its records repeat, so they compress too well."
                    .to_owned(),
            ),
            Some(_) => None,
        });
        lines
    }

    pub fn print(&self, format: Format) -> anyhow::Result<()> {
        if format == Format::Json {
            return output::json(&self.json());
        }
        let Latency { replicas, median, p99, .. } = self.latency;
        output::line(format_args!(
            "Records of {} bytes, replication factor {replicas}, acks=all. A single record takes {} ms (p99: {} ms).\n",
            self.record_bytes,
            millis(median),
            millis(p99)
        ))?;
        output::rows(format, &HEADERS, &self.runs.iter().map(|run| self.row(run)).collect::<Vec<_>>())?;
        output::line(format_args!("\n{}", self.conclusions().join("\n")))
    }

    fn row(&self, run: &Run) -> Vec<Value> {
        let Setup { batch_bytes, compression, partitions } = run.setup;
        let batch = if batch_bytes <= self.record_bytes {
            "1 record".to_owned()
        } else {
            output::bytes(batch_bytes as u64)
        };
        vec![
            json!(run.change),
            batch.into(),
            compression.name().into(),
            partitions.into(),
            format!("{:.0}", run.record_rate()).into(),
            format!("{:.1}", run.write_rate() / 1e6).into(),
            format!("{:.2}", self.gain(run)).into(),
            format!("{:.1}", run.read_rate() / 1e6).into(),
            format!("{:.0} %", 100.0 * run.stored_ratio()).into(),
        ]
    }

    fn json(&self) -> Value {
        let run = |run: &Run| {
            json!({
                "change": run.change,
                "batch_bytes": run.setup.batch_bytes,
                "compression": run.setup.compression.name(),
                "partitions": run.setup.partitions,
                "records": run.figures.records,
                "bytes": run.figures.bytes,
                "stored_bytes": run.figures.stored_bytes,
                "write_bytes_per_second": run.write_rate().round(),
                "read_bytes_per_second": run.read_rate().round(),
                "gain": self.gain(run),
            })
        };
        let Latency { replicas, samples, median, p99 } = self.latency;
        json!({
            "record_bytes": self.record_bytes,
            "replicas": replicas,
            "spread": self.spread,
            "latency": {"samples": samples, "median_millis": millis(median), "p99_millis": millis(p99)},
            "runs": self.runs.iter().map(run).collect::<Vec<_>>(),
            "conclusions": self.conclusions(),
        })
    }
}

fn millis(time: Duration) -> f64 {
    (time.as_micros() / 10) as f64 / 100.0
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_records::Compression;

    #[test]
    fn only_clear_gains_are_combined() {
        let base = Setup { batch_bytes: 16 << 10, compression: Compression::None, partitions: 3 };
        let latency = Latency { replicas: 1, samples: 1, median: Duration::ZERO, p99: Duration::ZERO };
        let mut results = Results::new(&Records::generate(100), latency);
        for (change, setup) in [(Change::Nothing, base)].into_iter().chain(base.variations(100)) {
            let bytes = match setup {
                Setup { batch_bytes: 131_072, .. } => 300,
                Setup { compression: Compression::Lz4, .. } => 150,
                Setup { partitions: 12, .. } => 110,
                _ => 100,
            };
            let figures = Figures {
                bytes,
                stored_bytes: bytes,
                write_time: Duration::from_secs(1),
                ..Figures::default()
            };
            results.runs.push(Run { change, setup, figures });
        }
        assert_eq!(
            results.combination(),
            Some(Setup { batch_bytes: 131_072, compression: Compression::Lz4, ..base })
        );
        let conclusions = results.conclusions();
        assert_eq!(conclusions[0], "With batch.size=131072 one producer writes 3.0 times as fast.");
        assert_eq!(conclusions[2], "No other number of partitions writes clearly faster.");

        let figures = Figures { bytes: 160, ..results.runs[0].figures };
        results.repeat_first(Run { change: Change::Nothing, setup: base, figures });
        assert_eq!(results.conclusions()[0], "With batch.size=131072 one producer writes 1.9 times as fast.");
        assert_eq!(results.combination(), None); // the batch size alone had its run
    }
}

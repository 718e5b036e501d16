//! Converts the text of `/metrics` to OTLP, so that both have the same metrics.

use crate::messages::{CUMULATIVE, Gauge, Histogram, HistogramPoint, KeyValue, Metric, NumberPoint, Sum};

/// A metric with more series is split, so that it fits into requests.
const POINTS_MAX: usize = 1000;

/// The start of the counters and the present, in nanoseconds since the Unix epoch.
#[derive(Clone, Copy)]
pub struct Period {
    pub start: u64,
    pub end: u64,
}

struct Sample<'a> {
    name: &'a str,
    labels: Vec<KeyValue>,
    /// The label `le` of a bucket.
    bound: Option<f64>,
    value: f64,
}

/// Each family in `text` must begin with its `HELP` and `TYPE` lines.
pub fn convert(text: &str, period: Period) -> impl Iterator<Item = Metric> {
    let families = text.trim_start_matches("# HELP ").split("\n# HELP ");
    families.filter_map(move |family| convert_family(family, period)).flatten()
}

fn convert_family(text: &str, period: Period) -> Option<Vec<Metric>> {
    let mut lines = text.lines();
    let (name, help) = lines.next()?.split_once(' ')?;
    let (_, kind) = lines.next()?.rsplit_once(' ')?;
    let samples: Vec<_> = lines.filter(|line| !line.starts_with('#')).filter_map(parse_sample).collect();
    let series: Vec<_> = samples.chunk_by(|one, next| one.labels == next.labels).collect();
    let unit = match name.rsplit('_').next()? {
        "seconds" => "s",
        "bytes" => "By",
        _ => "",
    };
    let metric = |series: &[&[Sample]]| {
        let mut metric =
            Metric { name: name.into(), description: help.into(), unit: unit.into(), ..Metric::default() };
        let numbers = || series.iter().map(|samples| number_point(&samples[0], period)).collect();
        let aggregation_temporality = CUMULATIVE;
        match kind {
            "counter" => {
                metric.sum = Some(Sum { data_points: numbers(), aggregation_temporality, is_monotonic: true })
            }
            "histogram" => {
                let data_points = series.iter().map(|samples| histogram_point(samples, period)).collect();
                metric.histogram = Some(Histogram { data_points, aggregation_temporality });
            }
            _ => metric.gauge = Some(Gauge { data_points: numbers() }),
        }
        metric
    };
    Some(series.chunks(POINTS_MAX).map(metric).collect())
}

fn number_point(sample: &Sample, period: Period) -> NumberPoint {
    NumberPoint {
        start_time_unix_nano: period.start,
        time_unix_nano: period.end,
        as_double: Some(sample.value),
        attributes: sample.labels.clone(),
    }
}

fn histogram_point(samples: &[Sample], period: Period) -> HistogramPoint {
    let mut point = HistogramPoint {
        start_time_unix_nano: period.start,
        time_unix_nano: period.end,
        sum: samples.iter().find(|sample| sample.name.ends_with("_sum")).map(|sample| sample.value),
        attributes: samples[0].labels.clone(),
        ..HistogramPoint::default()
    };
    // A bucket of Prometheus includes all lower ones, and one of OTLP does not.
    for (bound, count) in samples.iter().filter_map(|sample| Some((sample.bound?, sample.value as u64))) {
        point.explicit_bounds.extend(bound.is_finite().then_some(bound));
        point.bucket_counts.push(count.saturating_sub(point.count));
        point.count = count;
    }
    point
}

fn parse_sample(line: &str) -> Option<Sample<'_>> {
    let (series, value) = line.rsplit_once(' ')?;
    let (name, mut rest) = series.split_once('{').unwrap_or((series, ""));
    let mut sample = Sample { name, labels: Vec::new(), bound: None, value: value.parse().ok()? };
    while let Some((key, quoted)) = rest.split_once("=\"") {
        let (text, after) = unquote(quoted)?;
        match key.trim_start_matches(',') {
            "le" => sample.bound = text.parse().ok(),
            key => sample.labels.push(KeyValue::text(key, &text)),
        }
        rest = after;
    }
    Some(sample)
}

/// Returns the value of a label, and the text after its closing quote.
fn unquote(text: &str) -> Option<(String, &str)> {
    let (mut value, mut letters) = (String::new(), text.chars());
    loop {
        match letters.next()? {
            '"' => return Some((value, letters.as_str())),
            '\\' => value.push(letters.next().map(|letter| if letter == 'n' { '\n' } else { letter })?),
            letter => value.push(letter),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn metrics(kind: &str, samples: &str) -> Vec<Metric> {
        let text = format!("# HELP a A.\n# TYPE a {kind}\n{samples}\n# EOF\n");
        convert(&text, Period { start: 1, end: 2 }).collect()
    }

    #[test]
    fn labels_may_contain_any_text() {
        let sum = metrics("counter", r#"a_total{group="x=\"1\", {\\}\n# HELP ü",topic=""} 7"#)
            .remove(0)
            .sum
            .unwrap();
        let labels = [KeyValue::text("group", "x=\"1\", {\\}\n# HELP ü"), KeyValue::text("topic", "")];
        assert_eq!(sum.data_points[0].attributes, labels);
        assert_eq!(sum.data_points[0].as_double, Some(7.0));
    }

    #[test]
    fn buckets_exclude_the_lower_ones() {
        let samples =
            "a_sum 9.5\na_count 5\na_bucket{le=\"0.5\"} 2\na_bucket{le=\"1.0\"} 2\na_bucket{le=\"+Inf\"} 5";
        let point = metrics("histogram", samples).remove(0).histogram.unwrap().data_points.remove(0);
        assert_eq!((point.count, point.sum), (5, Some(9.5)));
        assert_eq!((point.explicit_bounds, point.bucket_counts), (vec![0.5, 1.0], vec![2, 0, 3]));
    }

    #[test]
    fn large_metrics_are_split() {
        let samples: Vec<_> = (0..=POINTS_MAX).map(|topic| format!("a{{topic=\"{topic}\"}} 0")).collect();
        let parts = metrics("gauge", &samples.join("\n")).into_iter();
        assert!(parts.map(|part| part.gauge.unwrap().data_points.len()).eq([POINTS_MAX, 1]));
    }
}

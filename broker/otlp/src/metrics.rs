//! Converts the values of a Prometheus registry to OTLP, so that `/metrics` and the export have the same metrics.

use crate::text_attribute;
use opentelemetry_proto::tonic::{
    common::v1::KeyValue,
    metrics::v1::{
        AggregationTemporality, Gauge, Histogram, HistogramDataPoint, Metric, NumberDataPoint, Sum,
        metric::Data, number_data_point,
    },
};
use prometheus_client::{
    encoding::prometheus_protobuf::{
        self,
        prometheus_data_model::{Metric as Series, MetricFamily, MetricType},
    },
    registry::Registry,
};

/// A metric with more series is split, so that it fits into requests.
const POINTS_MAX: usize = 1000;

/// The values of all metrics at one moment.
pub struct MetricValues(Vec<MetricFamily>);

/// The start of the counters and the present, in nanoseconds since the Unix epoch.
#[derive(Clone, Copy)]
pub struct Period {
    pub start: u64,
    pub end: u64,
}

impl MetricValues {
    /// # Errors
    /// The encoder of a label has failed.
    pub fn read(registry: &Registry) -> Result<Self, std::fmt::Error> {
        prometheus_protobuf::encode(registry).map(Self)
    }

    pub(crate) fn convert(&self, period: Period) -> impl Iterator<Item = Metric> {
        self.0.iter().flat_map(move |family| {
            family.metric.chunks(POINTS_MAX).map(move |series| metric(family, series, period))
        })
    }
}

fn metric(family: &MetricFamily, series: &[Series], period: Period) -> Metric {
    let suffix = if family.r#type() == MetricType::Counter { "_total" } else { "" };
    let name = family.name.strip_suffix(suffix).unwrap_or(&family.name);
    let unit = match name.rsplit('_').next() {
        Some("seconds") => "s",
        Some("bytes") => "By",
        _ => "",
    };
    let numbers = || series.iter().filter_map(|one| number_point(one, period)).collect();
    let aggregation_temporality = AggregationTemporality::Cumulative.into();
    let data = match family.r#type() {
        MetricType::Counter => {
            Data::Sum(Sum { data_points: numbers(), aggregation_temporality, is_monotonic: true })
        }
        MetricType::Histogram => {
            let data_points = series.iter().filter_map(|one| histogram_point(one, period)).collect();
            Data::Histogram(Histogram { data_points, aggregation_temporality })
        }
        _ => Data::Gauge(Gauge { data_points: numbers() }),
    };
    Metric {
        name: name.to_owned(),
        description: family.help.clone(),
        unit: unit.to_owned(),
        data: Some(data),
        ..Metric::default()
    }
}

fn number_point(series: &Series, period: Period) -> Option<NumberDataPoint> {
    let value =
        series.counter.as_ref().map(|counter| counter.value).or(series.gauge.map(|gauge| gauge.value))?;
    Some(NumberDataPoint {
        start_time_unix_nano: period.start,
        time_unix_nano: period.end,
        value: Some(number_data_point::Value::AsDouble(value)),
        attributes: attributes(series),
        ..NumberDataPoint::default()
    })
}

fn histogram_point(series: &Series, period: Period) -> Option<HistogramDataPoint> {
    let histogram = series.histogram.as_ref()?;
    // A bucket of Prometheus includes all lower ones, and one of OTLP does not. The last bucket has no bound.
    let counts = histogram.bucket.iter().map(|bucket| bucket.cumulative_count);
    let bucket_counts =
        counts.scan(0, |lower, count| Some(count - std::mem::replace(lower, count))).collect();
    let (_, bounded) = histogram.bucket.split_last()?;
    Some(HistogramDataPoint {
        start_time_unix_nano: period.start,
        time_unix_nano: period.end,
        count: histogram.sample_count,
        sum: Some(histogram.sample_sum),
        bucket_counts,
        explicit_bounds: bounded.iter().map(|bucket| bucket.upper_bound).collect(),
        attributes: attributes(series),
        ..HistogramDataPoint::default()
    })
}

fn attributes(series: &Series) -> Vec<KeyValue> {
    series.label.iter().map(|label| text_attribute(&label.name, &label.value)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use prometheus_client::metrics::{counter::Counter, family::Family, gauge, histogram};

    fn convert(metric: impl prometheus_client::registry::Metric) -> Vec<Metric> {
        let mut registry = Registry::with_prefix("klamm");
        registry.register("a_bytes", "A", metric);
        MetricValues::read(&registry).unwrap().convert(Period { start: 1, end: 2 }).collect()
    }

    #[test]
    fn labels_may_contain_any_text() {
        let group = "x=\"1\", {\\}\n# HELP ü";
        let family = Family::<[(&str, &str); 2], Counter>::default();
        family.get_or_create(&[("group", group), ("topic", "")]).inc_by(7);
        let Metric { name, description, unit, data, .. } = convert(family).remove(0);
        assert_eq!([name, description, unit], ["klamm_a_bytes", "A.", "By"]);
        let Some(Data::Sum(Sum { data_points, .. })) = data else { panic!("{data:?}") };
        assert_eq!(data_points[0].attributes, [text_attribute("group", group), text_attribute("topic", "")]);
        assert_eq!(data_points[0].value, Some(number_data_point::Value::AsDouble(7.0)));
    }

    #[test]
    fn buckets_exclude_the_lower_ones() {
        let histogram = histogram::Histogram::new([0.5, 1.0]);
        [0.25, 0.25, 3.0, 3.0, 3.0].into_iter().for_each(|value| histogram.observe(value));
        let Some(Data::Histogram(mut data)) = convert(histogram).remove(0).data else {
            panic!("no histogram")
        };
        let point = data.data_points.remove(0);
        assert_eq!((point.count, point.sum), (5, Some(9.5)));
        assert_eq!((point.explicit_bounds, point.bucket_counts), (vec![0.5, 1.0], vec![2, 0, 3]));
    }

    #[test]
    fn large_metrics_are_split() {
        let family = Family::<[(&str, usize); 1], gauge::Gauge>::default();
        (0..=POINTS_MAX).for_each(|topic| _ = family.get_or_create(&[("topic", topic)]).set(-1));
        let count = |part: Metric| match part.data {
            Some(Data::Gauge(gauge)) => gauge.data_points.len(),
            other => panic!("{other:?}"),
        };
        assert_eq!(convert(family).into_iter().map(count).collect::<Vec<_>>(), [POINTS_MAX, 1]);
    }
}

//! The two formats of `/metrics`, and the choice between them by the header `Accept` (RFC 9110 §12.5.1).

use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricsFormat {
    OpenMetrics,
    /// The older text format of Prometheus.
    Text,
}

impl MetricsFormat {
    /// The format that the client prefers. It is OpenMetrics if both are equally acceptable, also if neither is.
    pub fn of(accept: &str) -> Self {
        if Self::Text.weight(accept) > Self::OpenMetrics.weight(accept) {
            Self::Text
        } else {
            Self::OpenMetrics
        }
    }

    pub fn content_type(self) -> &'static str {
        match self {
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Self::Text => "text/plain; version=0.0.4; charset=utf-8",
        }
    }

    /// Writes the text of OpenMetrics in this format.
    pub fn convert(self, metrics: String) -> String {
        match self {
            Self::OpenMetrics => metrics,
            Self::Text => older_text(&metrics),
        }
    }

    /// The weight of the most specific range that includes this format.
    fn weight(self, accept: &str) -> f32 {
        let (kinds, own_version) = match self {
            Self::OpenMetrics => (["*/*", "application/*", "application/openmetrics-text"], "1.0.0"),
            Self::Text => (["*/*", "text/*", "text/plain"], "0.0.4"),
        };
        let accept = accept.to_ascii_lowercase();
        let ranges = accept.split(',').filter_map(|range| {
            let mut parts = range.split(';').map(str::trim);
            let kind = parts.next()?;
            let precision = kinds.iter().position(|one| *one == kind)?;
            let parameters: BTreeMap<&str, &str> = parts.filter_map(|part| part.split_once('=')).collect();
            let version = parameters.get("version").map(|version| version.trim_matches('"'));
            let weight = parameters.get("q").map_or(Some(1.0), |weight| weight.parse::<f32>().ok())?;
            version
                .is_none_or(|version| version == own_version)
                .then_some(((precision, version.is_some()), weight))
        });
        ranges.max_by_key(|(precision, _)| *precision).map_or(0.0, |(_, weight)| weight)
    }
}

/// The samples are the same in both formats. In the older one a family has the name of its samples, and there are no
/// units, no end mark and fewer types.
fn older_text(metrics: &str) -> String {
    let types: BTreeMap<&str, &str> =
        metrics.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' ')).collect();
    let mut text = String::with_capacity(metrics.len());
    for line in metrics.lines() {
        let Some(comment) = line.strip_prefix("# ") else {
            text.extend([line, "\n"]);
            continue;
        };
        let mut words = comment.splitn(3, ' ');
        let (keyword, name, rest) =
            (words.next(), words.next().unwrap_or_default(), words.next().unwrap_or_default());
        let (suffix, kind) = match types.get(name).copied() {
            Some("counter") => ("_total", "counter"),
            Some("info") => ("_info", "gauge"),
            Some(kind @ ("gauge" | "histogram" | "summary")) => ("", kind),
            _ => ("", "untyped"),
        };
        match keyword {
            Some("HELP") => text.extend(["# HELP ", name, suffix, " ", &rest.replace("\\\"", "\""), "\n"]),
            Some("TYPE") => text.extend(["# TYPE ", name, suffix, " ", kind, "\n"]),
            _ => {}
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::{MetricsFormat::*, *};

    #[test]
    fn the_client_gets_the_format_that_it_prefers() {
        for (accept, expected) in [
            ("", OpenMetrics),
            ("*/*", OpenMetrics),
            ("application/json", OpenMetrics),
            ("text/plain", Text),
            ("Text/*", Text),
            ("text/plain; version=\"0.0.4\", */*;q=0.1", Text),
            ("text/plain;version=9, */*;q=0.1", OpenMetrics),
            ("application/openmetrics-text;q=0, */*", Text),
            ("application/openmetrics-text;version=0.0.1,text/plain;version=0.0.4;q=0.5,*/*;q=0.1", Text),
            (
                "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.2,*/*;q=0.1",
                OpenMetrics,
            ),
        ] {
            assert_eq!(MetricsFormat::of(accept), expected, "{accept}");
        }
    }

    #[test]
    fn families_of_the_older_format_have_the_names_of_their_samples() {
        let metrics = "# HELP a_bytes Bytes in.\n# TYPE a_bytes counter\n# UNIT a_bytes bytes\na_bytes_total 1\n\
                       # TYPE b info\nb_info{c=\"# d\"} 1\n# TYPE e gauge\ne 2\n# EOF\n";
        let expected = "# HELP a_bytes_total Bytes in.\n# TYPE a_bytes_total counter\na_bytes_total 1\n\
                        # TYPE b_info gauge\nb_info{c=\"# d\"} 1\n# TYPE e gauge\ne 2\n";
        assert_eq!(Text.convert(metrics.to_owned()), expected);
    }
}

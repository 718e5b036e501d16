//! OpenTelemetry's environment variables. As its specification says, an empty or invalid value counts as not set.

use klamm_otlp::Signal;
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Variables(BTreeMap<String, String>);

impl Variables {
    pub fn of_process() -> Self {
        let text = |text: std::ffi::OsString| text.into_string().ok();
        Self::new(std::env::vars_os().filter_map(|(name, value)| Some((text(name)?, text(value)?))))
    }

    pub fn new(all: impl IntoIterator<Item = (String, String)>) -> Self {
        let ours =
            all.into_iter().filter(|(name, value)| name.starts_with("OTEL_") && !value.trim().is_empty());
        let mut variables = Self(ours.map(|(name, value)| (name, value.trim().to_owned())).collect());
        if variables.read("OTEL_SDK_DISABLED", flag) == Some(true) { Self::default() } else { variables }
    }

    /// Logs an invalid variable once, and without its value, which may be secret.
    pub fn read<T>(&mut self, name: &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
        let value = parse(self.0.get(name)?);
        if value.is_none() {
            tracing::warn!(
                variable = name,
                "the value of an environment variable is not supported and has no effect"
            );
            self.0.remove(name);
        }
        value
    }

    /// Reads an option of the exporter for one signal, or else for all.
    pub fn option<T>(
        &mut self,
        signal: Signal,
        option: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Option<T> {
        let own = self.read(&option_name(Some(signal), option), &parse);
        own.or_else(|| self.read(&option_name(None, option), &parse))
    }
}

pub fn option_name(signal: Option<Signal>, option: &str) -> String {
    match signal {
        Some(signal) => format!("OTEL_EXPORTER_OTLP_{}_{option}", signal.name().to_uppercase()),
        None => format!("OTEL_EXPORTER_OTLP_{option}"),
    }
}

pub fn flag(text: &str) -> Option<bool> {
    text.to_lowercase().parse().ok()
}

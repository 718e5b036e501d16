//! Passes the events of the broker's log to the exporter.

use klamm_otlp::{Exporter, LogRecord, text_attribute};
use std::{
    fmt::{Arguments, Debug},
    sync::{Arc, OnceLock},
};
use tracing::{
    Event, Level, Subscriber,
    field::{Field, Visit},
};
use tracing_subscriber::{Layer, layer::Context};

/// Longer values are cut, so that each record fits into a request.
const VALUE_BYTES_MAX: usize = 8 << 10;

/// Does nothing until it has an exporter. The log exists before the settings are read.
#[derive(Clone, Default)]
pub struct LogLayer(Arc<OnceLock<Arc<Exporter>>>);

impl LogLayer {
    pub(super) fn connect(&self, exporter: &Arc<Exporter>) {
        self.0.get_or_init(|| Arc::clone(exporter));
    }

    /// Exports an error that the program prints outside of its log.
    pub(super) fn add_error(&self, message: Arguments<'_>) {
        if let Some(exporter) = self.0.get() {
            let mut record = RecordBuilder::new(Level::ERROR);
            record.add("message", &message.to_string());
            exporter.add_log(record.0);
        }
    }
}

impl<S: Subscriber> Layer<S> for LogLayer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let Some(exporter) = self.0.get() else { return };
        let (level, target) = (*event.metadata().level(), event.metadata().target());
        // The libraries describe each export at these levels, which would cause the next one.
        if matches!(level, Level::DEBUG | Level::TRACE) && !target.starts_with("klamm") {
            return;
        }
        let mut record = RecordBuilder::new(level);
        record.add("log.target", target);
        event.record(&mut record);
        exporter.add_log(record.0);
    }
}

struct RecordBuilder(LogRecord);

impl RecordBuilder {
    fn new(level: Level) -> Self {
        let severity_number = match level {
            Level::TRACE => 1,
            Level::DEBUG => 5,
            Level::INFO => 9,
            Level::WARN => 13,
            Level::ERROR => 17,
        };
        Self(LogRecord { severity_number, severity_text: level.to_string(), ..LogRecord::default() })
    }

    fn add(&mut self, name: &str, value: &str) {
        let field = text_attribute(name, &value[..value.floor_char_boundary(VALUE_BYTES_MAX)]);
        if name == "message" { self.0.body = field.value } else { self.0.attributes.push(field) }
    }
}

impl Visit for RecordBuilder {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field.name(), value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        self.add(field.name(), &format!("{value:?}"));
    }
}

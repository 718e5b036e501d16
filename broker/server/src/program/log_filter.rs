//! The filter of the broker's log, from `KLAMM_LOG`.

use crate::state::loggers::Loggers;
use std::sync::OnceLock;
use tracing_subscriber::{EnvFilter, Registry, reload};

/// The log's filter is the process's, so there is one handle.
static HANDLE: OnceLock<reload::Handle<EnvFilter, Registry>> = OnceLock::new();

/// Reads `KLAMM_LOG`. Without a valid value, the level is `info`.
fn from_environment() -> String {
    let filter = std::env::var("KLAMM_LOG").ok().filter(|text| EnvFilter::try_new(text).is_ok());
    klamm_audit::keep_in_filter(filter.as_deref().unwrap_or("info"))
}

pub(super) fn layer() -> reload::Layer<EnvFilter, Registry> {
    let (layer, handle) = reload::Layer::new(EnvFilter::new(from_environment()));
    HANDLE.get_or_init(|| handle);
    layer
}

/// Lets changes of the loggers' levels replace the filter.
pub(super) fn connect(loggers: &Loggers) {
    let apply = |filter: &str| {
        if let Some(Err(error)) = HANDLE.get().map(|handle| handle.reload(EnvFilter::new(filter))) {
            tracing::error!(%error, "the filter of the log cannot be replaced");
        }
    };
    loggers.connect(from_environment(), Box::new(apply));
}

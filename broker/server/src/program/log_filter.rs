//! The filter of the broker's log, from `KLAMM_LOG`.

use crate::state::loggers::Loggers;
use std::sync::OnceLock;
use tracing_subscriber::{EnvFilter, Registry, reload};

/// The target of an event is the path of its module. A directive for a module on the left also applies to the module on
/// the right, so that filters of earlier versions keep their meaning.
const ALIASES: &[(&str, &str)] = &[
    ("klamm_server::broker", "klamm_server::state::broker"),
    ("klamm_server::certificates", "klamm_server::background::certificates"),
    ("klamm_server::compaction", "klamm_server::background::compaction"),
    ("klamm_server::connection_limits", "klamm_server::listeners::connection_limits"),
    ("klamm_server::controller", "klamm_broker_controller"),
    ("klamm_server::directory_reports", "klamm_server::membership::directory_reports"),
    ("klamm_server::dynamic_listeners", "klamm_server::listeners::dynamic"),
    ("klamm_server::export", "klamm_server::program::export"),
    ("klamm_server::group", "klamm_coordinator"),
    ("klamm_server::http", "klamm_server::status::http"),
    ("klamm_server::producer_ids", "klamm_server::state::producer_ids"),
    ("klamm_server::registration", "klamm_server::membership::registration"),
    ("klamm_server::running", "klamm_server::start::running"),
    ("klamm_server::session", "klamm_auth::session"),
    ("klamm_server::shard", "klamm_partition"),
    ("klamm_server::tls", "klamm_auth::tls"),
];

/// The log's filter is the process's, so there is one handle.
static HANDLE: OnceLock<reload::Handle<EnvFilter, Registry>> = OnceLock::new();

/// Reads `KLAMM_LOG`. Without a valid value, the level is `info`.
fn from_environment() -> String {
    let filter = std::env::var("KLAMM_LOG").ok().map(|text| with_aliases(&text));
    let filter = filter.filter(|text| EnvFilter::try_new(text).is_ok());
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

/// The user's own directives come last, so that they replace an alias with the same target.
fn with_aliases(filter: &str) -> String {
    let aliases = filter.split(',').flat_map(|directive| {
        let (target, level) = directive.split_at(directive.find(['=', '[']).unwrap_or(directive.len()));
        ALIASES.iter().filter_map(move |(old, new)| match target.strip_prefix(old) {
            Some(below) => Some(format!("{new}{below}{level}")),
            None => (target == "klamm_server" && !new.starts_with(target)).then(|| format!("{new}{level}")),
        })
    });
    aliases.chain([filter.to_owned()]).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    #[test]
    fn directives_apply_to_moved_modules() {
        let check =
            |filter: &str, added: &str| assert_eq!(super::with_aliases(filter), format!("{added}{filter}"));
        check("info,klamm_server::api=debug", "");
        check("warn,klamm_server::controller::driver=trace", "klamm_broker_controller::driver=trace,");
        check(
            "klamm_server=off",
            "klamm_broker_controller=off,klamm_coordinator=off,klamm_auth::session=off,klamm_partition=off,klamm_auth::tls=off,",
        );
    }
}

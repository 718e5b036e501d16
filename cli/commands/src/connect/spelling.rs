//! Names the settings of connectors that look misspelled. A worker ignores them without a word.

use crate::output;
use klamm_connect_client::{Client, Definition, Expand};
use klamm_plan::{connect::Settings, connector::Validation};

/// Prints a warning for each such setting of the worker. A worker that does not answer gets none.
pub async fn report(worker: &Client) {
    for (name, connector) in worker.list(Expand::Info).await.unwrap_or_default() {
        let settings = &connector.info.config;
        let class = settings.get("connector.class").map_or("", |class| class.trim());
        // A validation has the definitions too, but makes some connectors log in at their databases.
        for hint in hints(settings, &worker.definitions(class).await.unwrap_or_default()) {
            output::progress(format_args!("warning: {}: {}", name.escape_debug(), hint.escape_debug()));
        }
    }
}

fn hints(settings: &Settings, definitions: &[Definition]) -> Vec<String> {
    Validation(definitions.iter().map(|one| (one.name.clone(), Vec::new())).collect())
        .spelling_hints(settings)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_settings_near_a_defined_one_are_named() {
        let definitions =
            ["batch.size", "file"].map(|name| Definition { name: name.to_owned(), ..Definition::default() });
        let settings = json!({"batch.sizze": "10", "file": "a", "driver.timeout": "1"});
        let settings = serde_json::from_value(settings).unwrap();
        assert_eq!(
            hints(&settings, &definitions),
            ["the connector has no setting batch.sizze; did you mean batch.size?"]
        );
        assert!(hints(&settings, &[]).is_empty());
    }
}

//! Names the settings of connectors that look misspelled. A worker ignores them without a word.

use super::http::Http;
use crate::output;
use klamm_plan::{connect::Settings, connector::Validation};
use serde_json::Value;

/// Prints a warning for each such setting of the worker at `url`. A worker that does not answer gets none.
pub async fn report(http: &Http, url: &str) {
    let get = async |path: &str| -> Value {
        let body = http.get(&format!("{url}/{path}")).await.unwrap_or_default();
        serde_json::from_slice(&body).unwrap_or_default()
    };
    let connectors = get("connectors?expand=info").await;
    for (name, connector) in connectors.as_object().into_iter().flatten() {
        let settings = &connector["info"]["config"];
        let class = settings["connector.class"].as_str().unwrap_or_default().trim();
        // A validation has the definitions too, but makes some connectors log in at their databases.
        for hint in hints(settings, &get(&format!("connector-plugins/{class}/config")).await) {
            output::progress(format_args!("warning: {}: {}", name.escape_debug(), hint.escape_debug()));
        }
    }
}

fn hints(settings: &Value, definitions: &Value) -> Vec<String> {
    let names = definitions.as_array().into_iter().flatten().filter_map(|one| one["name"].as_str());
    let settings: Settings = serde_json::from_value(settings.clone()).unwrap_or_default();
    Validation(names.map(|name| (name.to_owned(), Vec::new())).collect()).spelling_hints(&settings)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_settings_near_a_defined_one_are_named() {
        let definitions = json!([{"name": "batch.size"}, {"name": "file"}]);
        let settings = json!({"batch.sizze": "10", "file": "a", "driver.timeout": "1"});
        assert_eq!(
            hints(&settings, &definitions),
            ["the connector has no setting batch.sizze; did you mean batch.size?"]
        );
        assert!(hints(&settings, &Value::Null).is_empty());
    }
}

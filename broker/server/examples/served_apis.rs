//! Prints the served APIs as rows of a Markdown table, for `docs/reference/protocol.md`.

use klamm_protocol::{ApiKey, RequestLimit};
use klamm_server::api::Scope;

fn main() {
    let mut keys: Vec<_> =
        Scope::Broker.served().chain(Scope::Controller.served()).map(|(key, _)| *key).collect();
    keys.sort_by_key(|key| key.code());
    keys.dedup();
    for key in keys {
        let (clients, controllers) = (versions(Scope::Broker, key), versions(Scope::Controller, key));
        let RequestLimit { elements, bytes } = key.request_limit();
        let size = bytes.map_or("–".to_owned(), |bytes| (bytes >> 20).to_string());
        println!("| {} | {} | {clients} | {controllers} | {elements} | {size} |", key.code(), key.name());
    }
}

fn versions(scope: Scope, key: ApiKey) -> String {
    match scope.served().find(|(served, _)| *served == key) {
        Some((_, versions)) if versions.start() == versions.end() => versions.start().to_string(),
        Some((_, versions)) => format!("{}–{}", versions.start(), versions.end()),
        None => "–".to_owned(),
    }
}

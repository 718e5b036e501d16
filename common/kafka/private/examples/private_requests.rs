//! Prints the rows of the table in `docs/architecture.md`.

use klamm_private::{ALL, Key, Permission};

fn main() {
    for (name, carrier, key, permission, purpose) in ALL {
        let key = match key {
            Key::Setting(name) => format!("`{name}`"),
            Key::TopicSetting(name) => format!("`{name}` of a topic"),
            Key::ResourceType(number) => format!("resource type {number}"),
        };
        let permission = match permission {
            Permission::Cluster(operation) => format!("{operation:?} on the cluster"),
            Permission::Node => "ClusterAction on the cluster".to_owned(),
            Permission::NodeToController => "ClusterAction, on a controller listener".to_owned(),
            Permission::PerResource(text) => (*text).to_owned(),
        };
        println!("| `{name}` | {} | {key} | {permission} | {} |", carrier.name(), purpose.trim());
    }
}

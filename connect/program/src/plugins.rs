//! The connectors of the program.

use klamm_worker::Plugins;

pub fn all() -> Plugins {
    let crates =
        [klamm_connector_file::plugins(), klamm_connector_jdbc::plugins(), klamm_connector_mirror::plugins()];
    Plugins(crates.concat())
}

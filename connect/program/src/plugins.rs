//! The connectors of the program.

use klamm_worker::Plugins;

pub fn all() -> Plugins {
    let crates = [
        klamm_connector_file::plugins(),
        klamm_connector_datagen::plugins(),
        klamm_connector_jdbc::plugins(),
        klamm_cdc_postgres::plugins(),
        klamm_cdc_mysql::plugins(),
        klamm_connector_mirror::plugins(),
        klamm_connector_bucket::plugins(),
        klamm_connector_elasticsearch::plugins(),
        klamm_connector_http::plugins(),
        klamm_connector_bigquery::plugins(),
        klamm_connect_tables::plugins(),
    ];
    Plugins(crates.concat())
}

//! What the worker of b3454a48 did with PostgreSQL 15, and with MariaDB 10.11 in the zone +02:00.
//!
//! A catalog has the rows of the statement behind `Connection::columns`. Statements and their parameters are from the
//! server's log, records from the topic, and offsets from the worker's REST API.

use super::{Address, Column, Dialect, Row, TableName, catalog};
use klamm_connect_api::Converter;
use klamm_connect_core::Settings;
use serde_json::{Value as Json, from_value};

pub fn servers() -> [(Dialect, Json); 2] {
    [
        (Dialect::Postgres, include_str!("../../fixtures/postgres.json").parse().unwrap()),
        (Dialect::MySql, include_str!("../../fixtures/mariadb.json").parse().unwrap()),
    ]
}

pub fn row(cells: &Json) -> Row {
    Row::Recorded(from_value(cells.clone()).unwrap())
}

pub fn columns(dialect: Dialect, rows: &Json) -> Vec<Column> {
    rows.as_array().unwrap().iter().map(|cells| catalog::column(dialect, &row(cells)).unwrap()).collect()
}

pub fn table(dialect: Dialect, case: &Json) -> TableName {
    let schema = if dialect == Dialect::MySql { "test" } else { "public" };
    TableName { schema: schema.to_owned(), name: case["table"].as_str().unwrap().to_owned() }
}

pub fn connector(case: &Json) -> (Settings, Address) {
    let settings = Settings(from_value(case["settings"].clone()).unwrap());
    let address = Address::of(&settings).unwrap();
    (settings, address)
}

pub fn converter() -> Box<dyn Converter> {
    let class = "org.apache.kafka.connect.json.JsonConverter";
    klamm_connect_converters::converter(class, &Settings::default(), false).unwrap()
}

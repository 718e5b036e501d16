//! The sink on recorded catalogs and records.

use super::{
    cell::Encoder,
    definition, fit, keys,
    layout::{Part, parts},
    statement::{Action, Row, Target},
};
use crate::{
    database::{Dialect, Parameter, SqlType, find_column, recorded},
    rest::Rest,
};
use klamm_connect_api::SinkRecord;
use klamm_connect_core::{Record, Value};
use klamm_types::Bytes;
use serde_json::{Value as Json, json};

async fn decode(envelope: &Json) -> SinkRecord {
    let bytes = Bytes::from(envelope.to_string());
    let value = recorded::converter().decode("t", Some(&bytes)).await.unwrap();
    SinkRecord { record: Record { value, ..Record::default() }, origin: Default::default() }
}

fn encoder(case: &Json) -> Encoder {
    let (settings, address) = recorded::connector(case);
    Encoder::new(&settings, &address)
}

fn logged(parameter: &Parameter) -> String {
    match parameter {
        Parameter::Null => "NULL".to_owned(),
        Parameter::Signed(number) => number.to_string(),
        Parameter::Float(number) => number.to_string(),
        Parameter::Decimal(number) => number.to_plain_string(),
        Parameter::Text(text) => text.clone(),
        Parameter::Texts(texts) => texts.iter().next().flatten().unwrap().to_owned(),
        other => panic!("no case has {other:?}"),
    }
}

#[tokio::test]
async fn a_record_gets_its_table_and_its_statement() {
    for (dialect, server) in recorded::servers() {
        for case in server["writes"].as_array().unwrap() {
            let (settings, _) = recorded::connector(case);
            let origin = case["poll"].as_u64().map_or(case, |poll| &server["polls"][poll as usize]);
            let record = decode(&origin["record"]).await;
            let parts = parts(&settings, &record).unwrap();
            let table = recorded::table(dialect, case);
            let named: Vec<_> = parts.iter().map(|part| (part.name.clone(), part)).collect();
            assert_eq!(definition::create_table(dialect, &table, &named, |_| None), case["create"]);

            let columns = recorded::columns(dialect, &case["catalog"]);
            let cells = parts.iter().zip(&columns).map(|(part, column)| {
                let rest = case["rests"][&part.name].as_i64().map(Rest::Micros);
                encoder(case).parameter(&part.value(&record), rest, column.kind).unwrap()
            });
            let row = Row { index: 0, cells: cells.collect() };

            let action = match settings.choice(&keys::INSERT_MODE) {
                "upsert" => Action::Upsert,
                "update" => Action::Update,
                _ => Action::Insert,
            };
            let conflict = vec!["id".to_owned()];
            let target = Target { dialect, table, action, columns, keys: 1, conflict, is_guarded: false };
            let statement = target.statement(&[row]).unwrap();
            assert_eq!(statement.sql, case["statement"]);
            assert_eq!(Json::from_iter(statement.parameters.iter().map(logged)), case["cells"]);
        }
    }
}

#[tokio::test]
async fn a_new_field_gets_a_column_and_a_wider_one_a_type() {
    for (dialect, server) in recorded::servers() {
        let case = &server["evolution"];
        let columns = recorded::columns(dialect, &case["catalog"]);
        let change = |part: &Part| {
            let Some(index) = find_column(&columns, &part.name) else {
                let default = definition::default_of(&encoder(case), part);
                return Some(definition::column(dialect, &part.name, part, default.as_deref()));
            };
            let wider = fit::widened(dialect, columns[index].column_type()?, fit::field_type(part)?)?;
            let kind = definition::wider_type(dialect, wider, false);
            Some(if dialect == Dialect::MySql { definition::retyped("float NOT NULL", &kind) } else { kind })
        };

        let record = decode(&case["record"]).await;
        let parts = parts(&recorded::connector(case).0, &record).unwrap();
        let changes: Vec<String> = parts.iter().filter_map(change).collect();
        let statements = case["statements"].as_array().unwrap();
        assert_eq!(changes.len(), statements.len(), "{changes:?}");
        for (change, statement) in changes.iter().zip(statements) {
            assert!(statement.as_str().unwrap().ends_with(&format!(" {change}")), "{statement}: {change}");
        }
    }
}

#[test]
fn values_are_converted_as_by_the_drivers() {
    for (driver, value, column, expected) in [
        ("mysql", Value::Boolean(true), SqlType::Text, "1"),
        ("mysql", Value::Float64(2.5), SqlType::Integer(32), "3"),
        ("mysql", Value::Float32(0.1), SqlType::Float64, "0.1"),
        ("postgresql", Value::Float32(0.1), SqlType::Float64, "0.10000000149011612"),
    ] {
        let url = format!("jdbc:{driver}://127.0.0.1/test");
        let case = json!({"settings": {"connection.url": url}});
        assert_eq!(logged(&encoder(&case).parameter(&value, None, column).unwrap()), expected, "{case}");
    }
}

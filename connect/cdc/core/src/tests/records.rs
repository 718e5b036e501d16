//! Settings and their effect on records. The end-to-end tests compare whole records with Debezium's.

use super::{config, server::Server, settings, text_at};
use crate::{
    Change, Event, Operation, SourceBlock, Table, TableName, alterations::report_columns, plugin,
    records::RecordWriter, source_block::field,
};
use klamm_connect_api::{Remarks, Result};
use klamm_connect_core::{Kind, Record, Severity, Value, evolution::ColumnChange};
use std::sync::Arc;

fn update(lines: &str, unavailable: &[usize]) -> Result<Vec<Record>> {
    let config = config(lines);
    let columns = vec![field("id", Kind::Int64, false), field("name", Kind::String, true)];
    let table = Table {
        name: TableName::new("s", "t"),
        columns,
        lengths: vec![None, Some(12)],
        key: vec![0],
        relaxed: Vec::new(),
        inputs: Vec::new(),
        is_partition: false,
        stamp: None,
    };

    let [before, after] = ["Ann", "Anna"].map(|name| vec![Value::Int64(1), Value::String(name.into())]);
    let source = SourceBlock::new(&config, "simulated", &[]).value(0, "", None, []);
    let mut change = Change::new(table.into(), Operation::Update { before: Some(before), after }, source);
    change.unavailable = unavailable.to_vec();

    let mut writer = RecordWriter::new(&config, Arc::default(), String::new());
    writer.write_event(Event::Change(change))?;
    Ok(writer.take().into_iter().map(|one| one.record).collect())
}

#[test]
fn no_repair_copies_a_column_that_may_have_escaped_its_mask() {
    for (lines, expected) in [
        ("", true),
        ("column.blacklist=s.other.ssn", true),
        ("column.mask.with.3.chars=s.t.ssn,s.t.number", true),
        ("column.blacklist=s.t.ssn", false),
        ("column.mask.with.3.chars=s.t.ssn", false),
    ] {
        let config = config(lines);
        let renamed = [
            ("added".to_owned(), ColumnChange::Declared),
            ("number".to_owned(), ColumnChange::Renamed { from: "ssn".into() }),
        ];

        let outcome = report_columns(&config, &Remarks::default(), &TableName::new("s", "t"), &renamed);
        assert_eq!(outcome.is_ok(), expected, "{lines}");
    }
}

#[test]
fn filters_and_masks_are_never_ignored() {
    for (lines, expected) in [
        ("", "Anna"),
        ("column.blacklist=S.T.NAME", "-"),
        ("column.include.list=s.t.id", "-"),
        ("column.truncate.to.2.chars=.*name", "An"),
        ("column.truncate.to.2.chars=.*name column.mask.with.3.chars=.*name", "***"),
        ("column.mask.hash.v2.SHA-256.with.salt.pepper=.*name", "123e9b8cf183"),
        ("column.mask.hash.MD5.with.salt.pepper=.*name", "f49a0b0c704e"),
    ] {
        let record = &update(lines, &[]).unwrap()[0];
        assert_eq!(text_at(record, "after.name"), expected, "{lines}");
        assert_eq!(text_at(record, "before.name") == "Ann", lines.is_empty(), "{lines}");
    }

    assert!(
        update("column.mask.with.3.chars=.*id", &[])
            .unwrap_err()
            .to_string()
            .contains("s.t.id is not a text")
    );
    assert_eq!(text_at(&update("column.truncate.to.2.chars=.*", &[1]).unwrap()[0], "after.name"), "Anna");
}

#[test]
fn settings_select_the_records_of_an_update() {
    for (lines, expected) in [
        ("", "u"),
        ("skipped.operations=u", ""),
        ("skip.messages.without.change=true column.exclude.list=.*name", ""),
        ("message.key.columns=s.t:name,id", "d-c"),
        ("message.key.columns=s.t:name tombstones.on.delete=false", "dc"),
        ("message.key.columns=s.t:name skipped.operations=d", "c"),
    ] {
        let ops: String = update(lines, &[]).unwrap().iter().map(|record| text_at(record, "op")).collect();
        assert_eq!(ops, expected, "{lines}");
    }
}

#[test]
fn a_setting_works_or_is_named() {
    let plugin = plugin(Arc::new(Server::default()));

    for (line, expected) in [
        ("topic.creation.default.partitions=3", ""),
        ("event.processing.failure.handling.mode=FAIL", ""),
        ("event.processing.failure.handling.mode=skip", "java"),
        ("snapshot.mode=initial_only", "java"),
        ("snapshot.select.statement.overrides=s.t", "java"),
        ("signal.data.collection=s.signals", "java"),
        ("converters=own", "java"),
        ("column.mask.hash.SHA3-256.with.salt.pepper=.*", "java"),
        ("database.history.kafka.topic=history", "warning"),
        ("heartbeat.action.query=VACUUM database.useSSL=false", ""),
        ("database.useSSL=true", "java"),
        ("database.server.id=1", "warning"),
        ("internal.key.converter.schemas.enable=false", "warning"),
        ("transforms.a.delete.handling.mode=rewrite", "warning"),
        ("column.exclude.lst=.*", "error"),
        ("column.mask.with.x.chars=.*", "error"),
        ("column.blacklist=a column.exclude.list=b", "error"),
    ] {
        let problems = plugin.check(&settings(line));
        let kinds = problems.iter().map(|problem| match problem.severity {
            _ if problem.is_java_only() => "java",
            Severity::Error => "error",
            _ => "warning",
        });

        assert_eq!(kinds.collect::<String>(), expected, "{line}");
        assert!(!format!("{problems:?}").contains("pepper"));
    }
}

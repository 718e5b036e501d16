//! The source on recorded catalogs and rows.

use super::{columns::KnownColumns, cursor::Cursor, scan::Scan, tables::Input};
use crate::database::{Address, Column, Dialect, recorded};
use klamm_connect_api::{Position, Remarks};
use klamm_connect_core::evolution::ColumnChange::{self, Converted, Renamed, Replaced};
use serde_json::Value as Json;

fn polls() -> Vec<(Scan, Json)> {
    let mut polls = Vec::new();
    for (dialect, server) in recorded::servers() {
        for case in server["polls"].as_array().unwrap() {
            // The recorded statements select a TIMESTAMP as the session shows it.
            let (mut settings, _) = recorded::connector(case);
            settings.0.entry("db.timezone".to_owned()).or_insert_with(|| "UTC".to_owned());
            let address = Address::of(&settings).unwrap();
            let input = Input::Table(recorded::table(dialect, case));
            let columns = recorded::columns(dialect, &server["catalogs"][case["catalog"].as_str().unwrap()]);
            polls.push((Scan::new(&settings, &address, &input, &columns).unwrap(), case.clone()));
        }
    }
    polls
}

#[tokio::test]
async fn a_row_keeps_its_schema_and_values() {
    for (mut scan, case) in polls() {
        let (data, ..) = scan.record(&recorded::row(&case["row"]), &Remarks::default()).unwrap();
        let bytes = recorded::converter().encode("t", &data).await.unwrap().unwrap();

        assert_eq!(serde_json::from_slice::<Json>(&bytes).unwrap(), case["record"], "{}", case["settings"]);
    }
}

#[test]
fn each_mode_continues_behind_the_offset_of_its_last_row() {
    for (scan, case) in polls() {
        assert_eq!(scan.statement(Cursor::default(), None, 0).sql.trim_end(), case["first"]);

        let row = recorded::row(&case["row"]);
        let id = scan.cursor(&row).unwrap().id.filter(|_| scan.mode.has_id());
        let cursor = Cursor { time: scan.shown_time(&row).unwrap(), id };
        let offset = case["offset"].as_object().unwrap();
        assert_eq!(scan.offset(cursor), *offset, "{}", case["settings"]);
        assert_eq!(Cursor::of_offset(offset, scan.mode, &scan.zone()), Ok(cursor));

        assert_eq!(scan.statement(cursor, None, 0).sql.trim_end(), case["next"]);
    }
}

/// `before` is in PostgreSQL's table 1, if `after` has an id.
fn changes(before: &[Column], after: &[Column], oid: Option<&str>, is_wary: bool) -> Vec<ColumnChange> {
    let mut note = Position::new();
    KnownColumns::first("t", before, 1)
        .next(before, oid.map(|_| "1".to_owned()), is_wary, 1)
        .write(&mut note);

    let old = KnownColumns::read("t", &note, 2).unwrap();
    let new = old.next(after, oid.map(str::to_owned), is_wary, 2);
    old.description.compare(&new.description).into_iter().map(|(_, change)| change).collect()
}

/// The table began as `(c decimal(9, 2) default 1, d int)`.
#[test]
fn the_catalog_shows_what_an_alteration_has_done_to_a_column() {
    for (dialect, server) in recorded::servers() {
        let catalog = |name: &str| recorded::columns(dialect, &server["alterations"][name]);
        let oid = (dialect == Dialect::Postgres).then_some("1");

        for (name, is_wary, in_postgres, in_mysql) in [
            ("drop another", true, None, None),
            ("widen", false, None, None),
            ("widen", true, Some(Converted), Some(Converted)),
            ("new default", false, None, None),
            ("new default", true, None, Some(Converted)),
            ("round", false, Some(Converted), Some(Converted)),
            ("drop and add", false, Some(Replaced), Some(Converted)),
        ] {
            let expected = Vec::from_iter(if dialect == Dialect::MySql { in_mysql } else { in_postgres });
            assert_eq!(
                changes(&catalog("before"), &catalog(name), oid, is_wary),
                expected,
                "{dialect:?}: {name}"
            );
        }
    }
}

#[test]
fn a_number_identifies_a_column_only_in_the_same_table() {
    let [(dialect, server), _] = recorded::servers();
    let sample = recorded::columns(dialect, &server["alterations"]["before"]).remove(1);
    // A space is a dropped column.
    let table = |names: &str| {
        let present = names.chars().zip(1..).filter(|(name, _)| *name != ' ');
        Vec::from_iter(present.map(|(name, number)| Column {
            name: name.into(),
            number: Some(number),
            ..sample.clone()
        }))
    };

    for (before, after, oid, expected) in [
        ("ab", "ac", "1", vec![Renamed { from: "b".to_owned() }]),
        ("ab", "ac", "2", vec![]),
        ("a bc", "abc", "1", vec![]),
    ] {
        assert_eq!(changes(&table(before), &table(after), Some(oid), false), expected, "{before} to {after}");
    }
}

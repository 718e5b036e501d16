//! The source on recorded catalogs and rows.

use super::{
    Cursor, Input, Scan,
    alterations::{Alteration, KnownColumns},
};
use crate::database::{Dialect, recorded};
use klamm_connect_api::{Position, Remarks};
use serde_json::Value as Json;

fn polls() -> Vec<(Scan, Json)> {
    let mut polls = Vec::new();
    for (dialect, server) in recorded::servers() {
        for case in server["polls"].as_array().unwrap() {
            let (settings, address, mapping) = recorded::connector(case);
            let input = Input::Table(recorded::table(dialect, case));
            let columns = recorded::columns(dialect, &server["catalogs"][case["catalog"].as_str().unwrap()]);
            polls.push((Scan::new(&settings, &address, &input, &columns, mapping).unwrap(), case.clone()));
        }
    }
    polls
}

#[tokio::test]
async fn a_row_keeps_its_schema_and_values_in_both_mappings() {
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

/// The table began as `(c decimal(9, 2) default 1, d int)`.
#[test]
fn the_catalog_shows_what_an_alteration_has_done_to_a_column() {
    for (dialect, server) in recorded::servers() {
        let catalog = |name: &str| recorded::columns(dialect, &server["alterations"][name]);
        let mut note = Position::new();
        KnownColumns::default().with(&catalog("before")).write(&mut note);

        for (name, in_postgres, in_mysql) in [
            ("drop another", Alteration::None, Alteration::None),
            ("widen", Alteration::None, Alteration::Unclear),
            ("new default", Alteration::None, Alteration::Unclear),
            ("round", Alteration::Converted, Alteration::Converted),
            ("drop and add", Alteration::Replaced, Alteration::Suspect),
        ] {
            let columns = catalog(name);
            let index = columns.iter().position(|column| column.name == "c").unwrap();
            let expected = if dialect == Dialect::MySql { in_mysql } else { in_postgres };
            assert_eq!(
                KnownColumns::read(&note).judge(&columns, index, false),
                expected,
                "{dialect:?}: {name}"
            );
        }
    }
}

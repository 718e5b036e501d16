use super::{damage, server};
use crate::{Columns, Error, Flavor, Mapping, RowDecoder, Table, TableMap};
use klamm_cdc::carried::carry;
use klamm_connect_core::{Value, carried::Cause, java};

/// Each column with its cell in a snapshot, and its value.
const COLUMNS: &[(&str, &[u8], &str)] = &[
    ("id bigint unsigned primary key", b"7", "7"),
    ("y year", b"2024", "2024"),
    ("n mediumint", b"-5", "-5"),
    ("d decimal(12,3)", b"-1234.500", "-1234.500"),
    ("f float", b"0.10000000149011612", "0.1"),
    ("b bit(10)", b"513", "AQI="),
    ("day date", b"1969-12-31", "-1"),
    ("t time(2)", b"-00:00:01.25", "-1250000"),
    ("dt datetime(6)", b"1970-01-01 00:00:01.000002", "1000002"),
    ("ts timestamp(3)", b"2024-02-29 12:00:00.500", "2024-02-29T12:00:00.500Z"),
    ("v vector(1)", b"\0\0\x80\x3f", "[1.0]"),
    ("s varchar(9) charset latin1", b"\xfc\x80", "ü€"),
    ("raw binary(3)", b"a\0\0", "YQAA"),
    ("e enum('a','b')", b"2", "b"),
    ("m set('x','y')", b"3", "x,y"),
    (
        "p point",
        b"\0\0\0\0\x01\x01\0\0\0\0\0\0\0\0\0\xf0\x3f\0\0\0\0\0\0\0\x40",
        "Struct{x=1.0,y=2.0,wkb=AQEAAAAAAAAAAADwPwAAAAAAAABA}",
    ),
    (
        "j json",
        br#"{"a": [1, null, 0.5, 1.50, 70000], "b": "\n", "c": "01:02:03.000000"}"#,
        r#"{"a":[1,null,0.5,1.50,70000],"b":"\n","c":"01:02:03.000000"}"#,
    ),
];

/// The bytes that MySQL 9.6 logs for that row and a further null, with `binlog_row_metadata=FULL`.
const MAP: &str = "\
    710000000000010001650001720012080d09f604100a131211f20ffefefefff5fc140c03040201020603040900fe03f701f801040402\
    feff030101c003043f083fe00701010d010104310269640179016e016401660162036461790174026474027473017601730372617701\
    65016d0170016a076e6f7468696e670a01e005050201780179060502016101620801000c03ffffc0";
const ROW: &str = "\
    00000207000000000000007cfbffff7ffffb2dfe0bcdcccc3d02019f630f7ffffee79902c2000100000265e071c01388040000000000\
    803f02fc800161020319000000000000000101000000000000000000f03f00000000000000404e0000000003004d00190001001a0001\
    001b000100021c000c41000f4300616263050025000501000400000b13000f1b00072100000000000000e03ff6040302813270110100\
    010a0b080000008310000000";

fn definition() -> String {
    COLUMNS.iter().flat_map(|column| [column.0, ", "]).chain(["nothing text"]).collect()
}

fn columns(definition: &str) -> Columns {
    let table =
        Table::parse(&format!("create table r ({definition}) charset utf8mb4"), &server(Flavor::MySql));
    Columns::new(&table.unwrap().into(), &Mapping::default(), &|name| name != "excluded").unwrap()
}

fn decoder(columns: &Columns, map: &[u8]) -> Result<RowDecoder, Error> {
    RowDecoder::new(columns, &TableMap::parse(map)?, &server(Flavor::MySql))
}

fn columns_of_map(map: &[u8]) -> Option<Columns> {
    let table = TableMap::parse(map).ok()?.definition(&server(Flavor::MySql))?;
    Columns::new(&table.into(), &Mapping::default(), &|_| true).ok()
}

fn bytes(digits: &str) -> Vec<u8> {
    hex::decode(digits).unwrap()
}

#[test]
fn the_binlog_and_a_snapshot_give_the_same_values() {
    let columns = columns(&definition());
    let row = decoder(&columns, &bytes(MAP)).unwrap().read_row(&mut &bytes(ROW)[..]).unwrap();

    for (position, (column, cell, expected)) in COLUMNS.iter().enumerate() {
        assert_eq!(java::text(&row[position]), *expected, "{column}");
        assert_eq!(columns.snapshot_value(position, Some(cell)).as_ref(), Ok(&row[position]), "{column}");
    }
}

#[test]
fn full_metadata_is_a_definition() {
    let logged = columns_of_map(&bytes(MAP)).unwrap();

    assert_eq!(logged.fields(), columns(&definition()).fields());
    assert_eq!(logged.table.key(), [0]);
}

#[test]
fn an_outdated_definition_is_refused() {
    for (current, outdated, expected) in [
        (", nothing text", "", "18 columns instead of 17"),
        ("nothing", "other", "name"),
        ("mediumint", "int", "type or length"),
        ("(12,3)", "(12,2)", "type or length"),
        ("varchar(9)", "varchar(8)", "type or length"),
        ("float", "float not null", "nullability"),
        (" unsigned", "", "signedness"),
        ("latin1", "latin2", "character set"),
        ("'a','b'", "'b','a'", "members"),
    ] {
        let error = decoder(&columns(&definition().replace(current, outdated)), &bytes(MAP)).err().unwrap();
        assert!(error.to_string().ends_with(expected), "{error}");
    }
}

#[test]
fn a_value_is_never_changed_silently() {
    let columns =
        columns("a date, b datetime(2) not null, c bigint unsigned, d text, excluded text charset hp8");
    let value = |position, cell: &[u8]| columns.snapshot_value(position, Some(cell));

    for (position, text, plain, cause) in [
        (0, "2024-00-00", Value::Null, Cause::ZeroDate),
        (0, "2023-02-29", Value::Null, Cause::ZeroDate),
        (1, "0000-00-00 00:00:00.00", Value::Int64(0), Cause::ZeroDate),
        (2, "18446744073709551615", Value::Int64(-1), Cause::Overflow),
    ] {
        assert_eq!(value(position, text.as_bytes()), Ok(carry(plain, cause, text.to_owned())));
    }
    assert!(value(3, b"\xff").is_err());
    assert_eq!(value(4, b"\xff"), Ok(Value::Null));
}

#[test]
fn a_truncated_row_is_refused() {
    let decoder = decoder(&columns(&definition()), &bytes(MAP)).unwrap();
    let row = bytes(ROW);

    assert!((0..row.len()).all(|length| decoder.read_row(&mut &row[..length]).is_err()));
}

#[test]
fn a_damaged_row_gives_an_error_or_valid_json() {
    let mut dice = fastrand::Rng::with_seed(81);
    let decoder = decoder(&columns(&definition()), &bytes(MAP)).unwrap();
    let intact = bytes(ROW);

    for _ in 0..30_000 {
        if let Ok([.., Value::String(json), _]) =
            decoder.read_row(&mut &damage(&intact, &mut dice)[..]).as_deref()
        {
            serde_json::from_str::<serde_json::Value>(json).expect(json);
        }
    }
}

#[test]
fn a_damaged_table_map_gives_an_error_or_whole_rows() {
    let mut dice = fastrand::Rng::with_seed(81);
    let [intact, row] = [MAP, ROW].map(bytes);

    for _ in 0..10_000 {
        let map = damage(&intact, &mut dice);
        let Some(columns) = columns_of_map(&map) else { continue };

        if let Ok(values) = decoder(&columns, &map).and_then(|decoder| decoder.read_row(&mut &row[..])) {
            assert_eq!(values.len(), columns.fields().len());
        }
    }
}

#[test]
fn a_damaged_snapshot_cell_names_its_column_and_cannot_leave_its_literal() {
    let mut dice = fastrand::Rng::with_seed(81);
    let columns = columns(&definition());

    for position in (0..COLUMNS.len()).cycle().take(30_000) {
        let cell = damage(COLUMNS[position].1, &mut dice);
        let literal = columns.key_literal(position, &cell).unwrap_or_default();

        assert!(matches!(columns.snapshot_value(position, Some(&cell)), Ok(_) | Err(Error::Column { .. })));
        assert!(matches!(literal.matches(['\'', '\\']).count(), 0 | 2), "{literal}");
    }
}

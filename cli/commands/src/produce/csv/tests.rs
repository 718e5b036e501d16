use super::{Converter, Options};
use klamm_registry_formats::{Format, Schema};

const SCHEMA: &str = r#"{"type": "record", "name": "R", "fields": [
    {"name": "id", "type": "long"},
    {"name": "zip", "type": ["null", "string"], "default": null},
    {"name": "day", "type": ["null", {"type": "int", "logicalType": "date"}], "default": null},
    {"name": "at", "type": ["null", {"type": "long", "logicalType": "timestamp-millis"}], "default": null}]}"#;

/// `expected` is all rows, or a part of the error.
#[track_caller]
fn check(options: &Options, schema: Option<&str>, input: impl AsRef<[u8]>, expected: Result<&str, &str>) {
    let schema = schema.map(|text| Schema::parse(Format::Avro, text, &[]).unwrap());
    let converter = Converter { options: options.clone(), schema, is_key_json: false };

    let mut rows = String::new();
    let outcome = converter.convert(input.as_ref(), |row| rows += &row.json);
    match (outcome.map_err(|error| format!("{error:#}")), expected) {
        (Err(error), Err(part)) => assert!(error.contains(part), "{error}"),
        (outcome, _) => assert_eq!(outcome.map(|()| rows.as_str()), expected.map_err(String::from)),
    }
}

#[test]
fn files_as_people_save_them_give_the_same_rows() {
    let expected = r#"{"id":1,"name":"Müller","paid":true}{"id":2.50,"name":"a,\nb","paid":null}"#;
    for input in [
        "id,name,paid\n1,Müller,true\n2.50,\"a,\nb\",\n",
        "\"id\",\"name\",\"paid\"\r\n\"1\",\"Müller\",\"TRUE\"\r\n\r\n\"2.50\",\"a,\nb\",\"\"",
        "\nid , name,paid,\n1, Müller ,True,\n  \n2.50,\"a,\nb\",,\n,,,\n",
    ] {
        check(&Options::default(), None, input, Ok(expected));
    }
}

#[test]
fn a_column_that_begins_empty_takes_the_type_of_its_first_value() {
    let (input, rows) = (format!("id,n\n{}", "1,\n".repeat(1500)), r#"{"id":1,"n":null}"#.repeat(1500));
    check(&Options::default(), None, format!("{input}2,7\n"), Ok(&format!(r#"{rows}{{"id":2,"n":7}}"#)));
    check(&Options::default(), None, format!("{input}2,7\n3,x\n"), Err("is not a number"));
}

#[test]
fn what_could_be_misread_is_refused_with_its_line() {
    for (input, expected) in [
        ("", "the input is empty"),
        ("id;name\n1;a\n", "line 1: the header has semicolons; add --delimiter ';'"),
        ("id\tname\n1\ta\n", "the header has tabs"),
        ("id,name\r1,a\r", "CR alone"),
        ("1,a\n2,b\n", "needs a header"),
        ("id,id\n", "two columns are named id"),
        ("Orders\n\nid,name\n1,a\n", "line 3 has 2 cells, and the header names 1"),
        ("Orders,\nid,name\n1,a\n", "line 2 has 2 cells"),
        ("id,name\r\n1,\"a\r\nb\"\r\n2\r\n", "line 4 has 1 cells"),
        ("id,name\n1,\"a\n2,b\n", "line 2: a quote is never closed"),
        ("id,name\n1, \"a\"\n", "line 2 has a space before a quote"),
        ("id,sum\n1,5\n2,6\nTotal,11\n", "line 4: \"Total\" in the column id is not a number"),
        ("sum\n\"1,234.5\"\n", "remove thousands separators"),
    ] {
        check(&Options::default(), None, input, Err(expected));
    }
    check(&Options::default(), None, b"name\ncaf\xe9\n", Err("line 2: the text is not UTF-8"));
}

#[test]
fn options_settle_what_is_ambiguous() {
    let semicolons = Options { delimiter: Some(b';'), ..Options::default() };
    let decimal = |mark: &str| Options { decimal: Some(mark.to_owned()), ..semicolons.clone() };
    check(&semicolons, None, "a;b\n1,5;x\n", Err("--decimal ,"));
    check(&decimal(","), None, "a;b\n1,5;x\n", Ok(r#"{"a":1.5,"b":"x"}"#));
    check(&decimal(","), None, "a\n1.234\n", Err("is not a number"));
    check(&semicolons, None, "a\n1.234\n", Err("--decimal ."));
    check(&decimal("."), None, "a\n1.234\n", Ok(r#"{"a":1.234}"#));

    check(&Options::default(), None, "zip\n10115\n01067\n", Ok(r#"{"zip":"10115"}{"zip":"01067"}"#));
    let text = Options { text: vec!["a".to_owned()], ..Options::default() };
    check(&text, None, "a\r\n 1.10\r\n", Ok(r#"{"a":" 1.10"}"#));
    check(&text, None, "b\n1\n", Err("--text: the header has no column a"));
}

#[test]
fn a_schema_gives_the_types() {
    for (input, expected) in [
        (
            "ID,zip,day\n1,10115,1970-01-03\n2,,\n",
            Ok(r#"{"id":1,"zip":"10115","day":2}{"id":2,"zip":null,"day":null}"#),
        ),
        ("at\n1970-01-01T00:00:01Z\n1767225600000\n", Ok(r#"{"at":1000}{"at":1767225600000}"#)),
        ("at\n1767225600\n", Err("is not a time")),
        ("day\n46053\n", Err("is not a date")),
        ("day\n01/02/2026\n", Err("is not a date")),
        ("id,other\n", Err("the header has the column other")),
        ("id,ID\n", Err("mean the field id")),
    ] {
        check(&Options::default(), Some(SCHEMA), input, expected);
    }
}

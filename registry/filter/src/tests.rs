use super::*;
use klamm_records::Header;
use klamm_types::{Offset, Wall};

const ORDER: &str = r#" {"id": 9007199254740993, "max": 18446744073709551615, "price": 1.10, "long": "9007199254740993",
    "version": "1.10", "a.b": 1, "a": {"b": 2, "it's \"x\"": 3}, "name": "M\u00fcller", "none": null, "paid": true,
    "tags": ["new", 7, {"sku": "tea"}], "twice": 1, "twice": 2, "": 0, "day": "2026-01-31"}"#;

fn judge(filter: &str, value: Option<&[u8]>, reading: Reading<'_>) -> Result<bool, String> {
    let header = |name: &'static str, value: Option<&'static str>| Header {
        key: name.into(),
        value: value.map(Into::into),
    };
    let record = Record {
        offset: Offset(7),
        timestamp: Wall(3_000_000),
        key: Some("42".into()),
        value: value.map(|bytes| bytes.to_vec().into()),
        headers: vec![
            header("x.y", Some("a")),
            header("x.y", Some("b")),
            header("nil", None),
            header("e", Some("")),
        ],
    };
    let candidate =
        Candidate { topic: "t", partition: 2, record: &record, readings: [Reading::Raw, reading] };

    let filter = Filter::parse(filter, 3_600_000).map_err(|bad| bad.to_string())?;
    filter.matches(&candidate).map_err(|undecided| undecided.to_string())
}

/// The filters are separated by semicolons.
fn check(value: Option<&str>, matching: &str, others: &str) {
    for (filters, expected) in [(matching, true), (others, false)] {
        for filter in filters.split(';') {
            assert_eq!(judge(filter, value.map(str::as_bytes), Reading::Raw), Ok(expected), "{filter}");
        }
    }
}

#[test]
fn numbers_are_exact() {
    check(
        Some(ORDER),
        "value.id = 9007199254740993; value.id > 9007199254740992; value.max>18446744073709551614;
         value.price = 1.1; value.price == 11e-1; value.price = '1.10'; value.long = 9007199254740993; key >= 42.0;
         value.price > -1; value.id > '91'",
        "value.id = 9007199254740992; value.max = 18446744073709551616; value.price = '1.1'; value.version = \"1.1\";
         value.long <= 9007199254740992; value.price < 1.1; value.name > 0; key < 5",
    );
}

#[test]
fn names_may_have_dots_and_quotes() {
    check(
        Some(ORDER),
        r#"value."a.b" = 1; value['a.b'] = 1; value.a.b = 2; value.a["it's \"x\""] = 3; value.a.'it''s "x"' = 3;
           value.tags[1] = 7; value.tags.2.sku = tea; value.twice = 2; value."" = 0; headers.x.y = b;
           header["x.y"] = a"#,
        "value.a.b = 1; value.tags[3] exists; value.twice = 1; value.name.first exists; headers.x.y != a",
    );
}

#[test]
fn null_is_not_absent() {
    check(
        Some(ORDER),
        "value.none = null; value.none exists; value.none != 1; not value.gone exists; not value.gone = 1;
         headers.nil is null; headers.e = ''; value is not null",
        "value.gone = null; value.gone != 1; value.none = 'null'; value.none > 0; headers.e = null; headers.no = null;
         headers.nil = ''",
    );
    check(None, "value = null", "value.a = null; value = ''; value contains ''");
    check(Some(""), "value = ''", "value = null");
}

#[test]
fn texts_and_conditions_combine() {
    check(
        Some(ORDER),
        "value.name = Müller AND partition = 2; value contains Müller; value.name contains ll && offset<8;
         value.tags contains new; value.tags contains tea; value.paid = true; value.day >= 2026-01-01;
         key = 1 and key = 2 or topic = t; timestamp > 15m; headers contains nil",
        "value.name = müller; value.tags contains ne; key = 1 and (key = 2 or topic = t); timestamp > 5m",
    );
    check(Some(r#""abc""#), r#"value = abc; value = '"abc"'; value > abb"#, "value != abc; value < abb");
}

#[test]
fn an_unreadable_field_is_no_answer() {
    let failed = Reading::Failed("cannot be decoded as long");
    for (filter, value, reading, expected) in [
        ("value.a = 1", &b"{\"a\":1"[..], Reading::Raw, Err("the value is not JSON")),
        ("not value.a = 1 and key = 42", b"", Reading::Raw, Err("the value is not JSON")),
        ("value > 1", b"\0\x02", Reading::Raw, Err("the value is binary, and needs a decoder")),
        ("value != 1", b"1", failed, Err("the value cannot be decoded as long")),
        ("value != null", b"1", failed, Ok(true)),
        ("value = 1 or key = 42", b"1", failed, Ok(true)),
        ("value = 1 and key = 0", b"1", failed, Ok(false)),
        ("value > 1", b"\0\x02", Reading::Json("2"), Ok(true)),
        ("value.a = 1", "\u{feff}{\"a\":1}\r\n".as_bytes(), Reading::Raw, Ok(true)),
    ] {
        assert_eq!(judge(filter, Some(value), reading), expected.map_err(str::to_owned), "{filter}");
    }

    let deep = format!("{{\"b\":{}{},\"a\":1}}", "[".repeat(100_000), "]".repeat(100_000));
    check(Some(&deep), "value.a = 1", "value.b contains x");
}

#[test]
fn a_number_has_no_order_with_a_text() {
    for filter in ["value.id > 1,000", "value.id < 10k", "value.id > 2026-01-01", "not value.id > 01"] {
        let expected = Err("the value has a number where the filter has none".to_owned());
        assert_eq!(judge(filter, Some(ORDER.as_bytes()), Reading::Raw), expected, "{filter}");
    }
}

#[test]
fn mistakes_are_named() {
    for (filter, expected) in [
        ("total > 1", "or timestamp at `total > 1`"),
        ("value.a", "contains or exists at its end"),
        ("key = a b", "quotes around a text with spaces at `b`"),
        ("key = 'a", "a closing quote at `'a`"),
        ("key = “a”", "straight quotes"),
        ("key => 1", "straight quotes at `> 1`"),
        ("value.a > .5", "a number as JSON writes it"),
        ("partition = x", "a number at `x`"),
        ("(key = 1", "`)`"),
        ("headers = a", "headers.NAME"),
        (&"(".repeat(5000), "levels"),
    ] {
        let error = judge(filter, None, Reading::Raw).unwrap_err();
        assert!(error.contains(expected), "{filter}: {error}");
    }
}

#[test]
fn avro_times_compare_with_dates_and_with_numbers() {
    let (schema, json) = crate::times::tests::nested();
    let matching = "value.at > 9999-12-31; value.at = 9999-12-31T22:59:59.999999-01:00; value.at > 15m;
        value.at = 253402300799999999; value.at contains 9999-12; value.at contains 007; value.days[0] = 1969-12-31;
        value.days[0] > 2d; value.days[0] = @-86400000; value.days contains 1970-01-01; value.days contains -1;
        value.opens.a = 14:30; value.local.long = '1969-12-31 23:59:59.999'; value.next.days[0] != 1970-01-01";
    let others =
        "value.at <= 9999-12-31T23:59:59.999998Z; value.days[0] >= 1970-01-01; value.next.at < 2026-01-01;
        value.days contains 1970-01-02; value.opens.a > 14:30:00; value.days[1] = 19700101";
    let undecided =
        "value.id > 2026-01-01; value.at > 2026-02-30; value.at = 14:30; value.opens.a > 2026-01-01;
        value.local.long < 2026-01-01T00:00Z; value.opens.a > 14:30+01:00; value.next.local.int > 1970-01-01";

    for (filters, expected) in [(matching, Ok(true)), (others, Ok(false)), (undecided, Err("the value has"))]
    {
        for filter in filters.split(';') {
            let answer = judge(filter, Some(b""), Reading::Schema(&json, &schema));
            assert_eq!(answer.as_ref().copied().map_err(|reason| &reason[..13]), expected, "{filter}");
        }
    }
}

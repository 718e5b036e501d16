//! The comparison with Debezium has the usual values. These are the ones that it cannot have.

use super::*;
use klamm_connect_core::{Value, evolution::is_unavailable, java};

fn options() -> TypeOptions {
    let placeholder = b"__debezium_unavailable_value".to_vec();
    TypeOptions { money_scale: 2, server_money_scale: 2, placeholder, ..TypeOptions::default() }
}

fn read(name: &str, text: &str) -> Result<Value, Refusal> {
    let codec = Codec::of_dropped(name, -1, &options());
    codec.read(text, &codec.schema(&options()).shared(), &options())
}

const SAMPLES: [(&str, &str, &str); 15] = [
    ("money", "-1.234,50 €", "-1234.50"),
    ("money", "($0.07)", "-0.07"),
    ("interval", "P1000YT0.000001S", "31557600000000001"),
    ("interval", "PT-0.5S", "-500000"),
    ("interval", "P178000000Y", "overflow"),
    ("timestamp", "294276-12-31 23:59:59", "overflow"),
    ("timestamptz", "0001-12-31 23:59:59.5+00 BC", "0000-12-31T23:59:59.500000Z"),
    ("timetz", "00:00:10+00:53:28", "23:06:42Z"),
    ("date", "2023-02-29", "malformed"),
    ("numeric", "1e999999999", "malformed"),
    ("numeric", "NaN", "not-a-decimal"),
    ("_int4", "{{1},{2}}", "multidimensional-array"),
    ("hstore", r#""a"=>NULL, "b"=>"\"""#, r#"{"a":null,"b":"\""}"#),
    ("vector", "[1,-2.5]", "[1.0, -2.5]"),
    ("sparsevec", "{1:2}/40000", "overflow"),
];

#[test]
fn rare_values_are_exact_or_refused() {
    for (name, text, expected) in SAMPLES {
        let found = match read(name, text) {
            Ok(value) => java::text(&value),
            Err(Refusal::Malformed) => "malformed".to_owned(),
            Err(Refusal::Misfit(cause)) => cause.name().to_owned(),
        };
        assert_eq!(found, expected, "{name} {text}");
    }

    let point = read("geometry", "0101000020E6100000000000000000F03F0000000000000040").unwrap();
    assert_eq!(point.field("srid"), Some(&Value::Int32(4326)));
}

#[test]
fn any_texts_survive_in_an_array() {
    for seed in 0..2000 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let mut printed = Vec::new();
        let mut values = Vec::new();

        for _ in 0..rng.u8(..5) {
            let pieces = ["\"", "\\", ",", "{", "}", "NULL", "ü", " "];
            let text: String = (0..rng.u8(..4)).map(|_| rng.choice(pieces).unwrap()).collect();

            printed
                .extend([format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")), "NULL".into()]);
            values.extend([Value::String(text), Value::Null]);
        }
        assert_eq!(
            read("_text", &format!("{{{}}}", printed.join(","))),
            Ok(Value::Array(values)),
            "seed {seed}"
        );
    }
}

#[test]
fn a_foreign_character_in_a_number_or_time_is_refused() {
    for (name, text, _) in SAMPLES.into_iter().filter(|(name, ..)| !["money", "hstore"].contains(name)) {
        for position in 0..=text.len() {
            let damaged = format!("{}ü{}", &text[..position], &text[position..]);
            assert!(read(name, &damaged).is_err(), "{name} {damaged}");
        }
    }
}

#[test]
fn sinks_know_the_placeholders() {
    for name in
        ["text", "bytea", "hstore", "varbit", "_text", "_uuid", "_int4", "_int8", "_bytea", "_timestamp"]
    {
        let codec = Codec::of_dropped(name, -1, &options());
        assert!(
            is_unavailable(&placeholder(&codec, &codec.schema(&options()), &options()).unwrap()),
            "{name}"
        );
    }
}

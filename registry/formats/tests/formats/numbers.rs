//! A number in JSON is stored exactly, or refused.

use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::types::Value;
use klamm_registry_formats::Format;
use num_bigint::BigInt;

use crate::random::cases;
use crate::tables::{avro, protobuf};
use crate::{json, parse};

fn check(format: Format, schema: &str, given: &str, shown: Option<&str>) {
    let schema = parse(format, schema);
    let stored = schema.from_json(&json(given), None).map(|payload| schema.to_json(&payload).unwrap());
    assert_eq!(stored.ok(), shown.map(json), "{given} in {schema:?}");
}

#[test]
fn avro_rounds_nothing() {
    for (schema, given, shown) in [
        ("MONEY", "'12.50'", Some("12.5")),
        ("MONEY", "'n/a'", None),
        ("MONEY", "''", None),
        ("MONEY", "'12,50'", None),
        ("MONEY", "1e999999999", None),
        ("[null,MONEY,string]", "'1.50'", Some("{string:'1.50'}")),
        ("{type:bytes,logicalType:decimal,precision:65,scale:30}", "1234567890.5", Some("1234567890.5")),
        ("{type:fixed,name:F,size:1,logicalType:decimal,precision:3}", "128", None),
        ("[null,double,long]", "9007199254740993", Some("{long:9007199254740993}")),
        ("[float,double]", "0.123456789012", Some("{double:0.123456789012}")),
        ("double", "9007199254740993", None),
        ("double", "0.10000000000000001", Some("0.1")),
        ("double", "1e-999", None),
        ("float", "1.10", Some("1.1")),
        ("float", "0.10000000149011612", Some("0.1")),
        ("float", "16777217", None),
    ] {
        let schema = schema.replace("MONEY", "{type:bytes,logicalType:decimal,precision:18,scale:2}");
        check(Format::Avro, &avro(&schema), given, shown);
    }
}

#[test]
fn protobuf_rounds_nothing() {
    for (of, given, shown) in [
        ("int64", "{a:9007199254740993}", Some("{a:'9007199254740993'}")),
        ("int64", "{a:9007199254740993.0}", None),
        ("int32", "{a:1e3}", Some("{a:1000}")),
        ("uint64", "{a:18446744073709551615}", Some("{a:'18446744073709551615'}")),
        ("uint64", "{a:18446744073709551616}", None),
        ("float", "{a:1.10}", Some("{a:1.1}")),
        ("repeated float", "{a:['16777217']}", None),
        ("map<string, double>", "{a:{k:9007199254740993}}", None),
        ("google.protobuf.FloatValue", "{a:16777217}", None),
        ("google.protobuf.Struct", "{a:{k:[9007199254740993]}}", None),
        ("google.protobuf.Struct", "{a:{k:'9007199254740993'}}", Some("{a:{k:'9007199254740993'}}")),
    ] {
        let imports = "import 'google/protobuf/struct.proto'; import 'google/protobuf/wrappers.proto';";
        check(
            Format::Protobuf,
            &protobuf(&format!("file {imports} message M {{ {of} a = 1; }}")),
            given,
            shown,
        );
    }
}

#[test]
fn another_library_reads_each_decimal() {
    for mut random in cases(300) {
        let digits: String = (0..=random.below(70)).map(|_| random.pick(&['0', '1', '5', '9'])).collect();
        let unscaled: BigInt = format!("{}{digits}", random.pick(&["", "-"])).parse().unwrap();
        let scale = random.below(31);
        let of = random.pick(&["bytes", "fixed,name:F,size:28"]);
        let text = avro(&format!("rec a {{type:{of},logicalType:decimal,precision:65,scale:{scale}}}"));
        let schema = parse(Format::Avro, &text);

        let quote = random.pick(&["", "\""]);
        let payload = schema.from_json(&format!("{{\"a\":{quote}{unscaled}e-{scale}{quote}}}"), None);
        assert_eq!(payload.is_ok(), digits.trim_start_matches('0').len() <= 65);
        let Ok(payload) = payload else { continue };
        assert_eq!(schema.from_json(&schema.to_json(&payload).unwrap(), None).unwrap(), payload);

        let theirs = apache_avro::Schema::parse_str(&text).unwrap();
        let read =
            GenericDatumReader::builder(&theirs).build().unwrap().read_value(&mut &payload[..]).unwrap();
        let Value::Record(fields) = read else { panic!("{read:?}") };
        let Value::Decimal(decimal) = &fields[0].1 else { panic!("{fields:?}") };
        assert_eq!(BigInt::from(decimal.clone()), unscaled);
    }
}

//! Records: their framing, their check, and JSON in both directions.

use klamm_registry_formats::framing::{self, SchemaId};
use klamm_registry_formats::json::{Json, Order, parse_like_jackson, parse_record};
use klamm_registry_formats::{Fault, Format};

use crate::tables::{avro, json_schema, protobuf};
use crate::{json, parse};

#[test]
fn a_record_names_its_schema_in_a_prefix_or_a_header() {
    let read = |header: Option<&[u8]>, data: &[u8]| {
        framing::read(header, data).ok().map(|f| (f.id, f.payload().to_vec()))
    };
    assert_eq!(framing::write(258, &[9]), [0, 0, 0, 1, 2, 9]);
    assert_eq!(read(None, &[0, 0, 0, 1, 2, 9]), Some((SchemaId::Id(258), vec![9])));
    let header = [&[1][..], &[0xab; 16], &[2, 4]].concat();
    assert_eq!(read(Some(&header), &[9]), Some((SchemaId::Guid([0xab; 16]), vec![2, 4, 9])));
    assert_eq!(SchemaId::Guid([0xab; 16]).to_string(), "abababab-abab-abab-abab-abababababab");
    assert_eq!(
        [read(None, &[]), read(None, &[0, 0, 0, 1]), read(None, b"plain"), read(Some(&[1]), &[0; 5])],
        [None, None, None, None]
    );
}

#[test]
fn json_becomes_a_record_and_comes_back() {
    let decimal = "{type:bytes,logicalType:decimal,precision:6,scale:2}";
    let cases: [(Format, String, &str, &[u8], &str); 11] = [
        (Format::Avro, avro("rec a long; b string x"), "{a:-2}", &[3, 2, b'x'], "{a:-2,b:x}"),
        (Format::Avro, avro("[null,string]"), "x", &[2, 2, b'x'], "x"),
        (Format::Avro, avro("[null,string]"), "{string:x}", &[2, 2, b'x'], "x"),
        (Format::Avro, avro("[int,long]"), "{long:1}", &[2, 2], "{long:1}"),
        (Format::Avro, avro("[int,E(A,B)]"), "B", &[2, 2], "{E:B}"),
        (Format::Avro, avro(decimal), "-1.29", &[0xff, 0xff, 0x7f], "-1.29"),
        (Format::Avro, avro(decimal), "1.280", &[0, 0, 0x80], "1.28"),
        (Format::Avro, avro("bytes"), "'ÿ'", &[0xff], "'ÿ'"),
        (Format::Avro, avro("float"), "Infinity", &[0, 0, 0x80, 0x7f], "Infinity"),
        (Format::Protobuf, protobuf("int32 my_a = 1; E e = 2;"), "{myA:3}", &[0, 8, 3], "{my_a:3,e:E0}"),
        (
            Format::Json,
            json_schema("{items:INT}"),
            "[ 1,\n 10000000000000000000001 ]",
            b"[1,10000000000000000000001]",
            "[1,10000000000000000000001]",
        ),
    ];
    for (format, schema, given, payload, shown) in cases {
        let schema = parse(format, &schema);
        assert_eq!(schema.from_json(&json(given), None).unwrap(), payload, "{schema:?}");
        assert_eq!(schema.to_json(payload).unwrap(), json(shown));
    }
}

#[test]
fn message_indexes_do_not_count_map_fields() {
    let schema = parse(Format::Protobuf, crate::texts::PROTO3);
    assert_eq!(schema.from_json("{}", Some("Order.Note")).unwrap(), [4, 0, 2]);
    assert_eq!(schema.from_json("{}", Some("io.confluent.shop.Order.Line")).unwrap(), [4, 0, 0]);
    assert_eq!(
        parse(Format::Protobuf, schema.normalized()).from_json("{}", Some("Order.Note")).unwrap(),
        [4, 0, 2]
    );
    assert_eq!(schema.to_json(&[4, 0, 2]).unwrap(), "{}");
    assert!(schema.from_json("{}", Some("google.protobuf.Timestamp")).is_err());
}

#[test]
fn a_bad_record_is_refused_with_its_field() {
    let cases: [(Format, String, &[u8], &str); 17] = [
        (Format::Avro, avro("rec a P(b:string)"), &[8, b'x'], "field a.b: the record ends too early"),
        (Format::Avro, avro("rec a string"), &[2, 0xff], "field a: the text is not UTF-8"),
        (Format::Avro, avro("int"), &[2, 2], "1 bytes follow"),
        (Format::Avro, avro("int"), &[0x80, 0x80, 0x80, 0x80, 0x10], "32 bits"),
        (Format::Avro, avro("rec a bytes"), &[1], "negative"),
        (Format::Avro, avro("boolean"), &[2], "neither 0 nor 1"),
        (Format::Avro, avro("[null,int]"), &[4], "outside the union"),
        (Format::Avro, avro("{type:array,items:int}"), &[1, 4, 2, 0], "another size"),
        (
            Format::Protobuf,
            protobuf("P a = 1;"),
            &[0, 10, 3, 18, 1, 0xff],
            "field a.y: the text is not UTF-8",
        ),
        (Format::Protobuf, protobuf("string a = 1;"), &[0, 8, 1], "field a: the wire type"),
        (Format::Protobuf, protobuf("repeated fixed32 a = 1;"), &[0, 10, 3, 1, 2, 3], "ends too early"),
        (Format::Protobuf, protobuf("2 required int32 a = 1;"), &[0], "field a: it is required"),
        (Format::Protobuf, protobuf(""), &[2, 18], "name no message"),
        (Format::Protobuf, protobuf(""), &[0, 0], "tag"),
        (
            Format::Json,
            json_schema("{properties:{a:{items:INT}}}"),
            br#"{"a":[1,"secret"]}"#,
            "field a.1: expected integer",
        ),
        (Format::Json, json_schema("{required:[a]}"), b"{}", "field a: it is required"),
        (Format::Json, json_schema("{}"), b"1 // secret", "not JSON"),
    ];
    for (format, schema, payload, reason) in cases {
        let error = parse(format, &schema).check(payload).unwrap_err().to_string();
        assert!(error.contains(reason) && !error.contains("secret"), "{schema}: {error}");
    }
}

#[test]
fn json_that_does_not_fit_is_refused_with_its_field() {
    for (schema, given, reason) in [
        ("rec a int", "{}", "field a: it is missing"),
        ("rec a int 0", "{b:1}", "no field \"b\""),
        ("rec a int", "{a:3000000000}", "field a: found a number that is no value of int"),
        ("rec a [null,P(b:int)]", "{a:{b:x}}", "field a.b: found a string"),
        ("{type:bytes,logicalType:decimal,precision:3,scale:1}", "1.25", "decimal 3,1"),
        ("{type:bytes,logicalType:decimal,precision:3,scale:1}", "100", "decimal 3,1"),
    ] {
        let error = parse(Format::Avro, &avro(schema)).from_json(&json(given), None).unwrap_err().to_string();
        assert!(error.contains(reason), "{schema}: {error}");
    }
}

#[test]
fn a_dynamic_reference_leads_to_the_root() {
    let list = "{$id:list,$dynamicAnchor:node,properties:{next:{$dynamicRef:'#node'}}}";
    let root =
        format!("{{D20,$id:root,$dynamicAnchor:node,$ref:list,properties:{{v:INT}},$defs:{{list:{list}}}}}");
    let schema = parse(Format::Json, &json_schema(&root));
    assert!(schema.check(br#"{"next":{"v":1}}"#).is_ok() && schema.check(br#"{"next":{"v":"x"}}"#).is_err());
}

#[test]
fn a_record_that_is_one_decimal_means_the_same_with_and_without_a_length() {
    let schema = parse(Format::Avro, &avro("{type:bytes,logicalType:decimal,precision:9}"));
    for number in (-1000..1000).chain(262_100..262_200) {
        let written = schema.from_json(&number.to_string(), None).unwrap();
        let for_confluent = num_bigint::BigInt::from_signed_bytes_be(&written);
        assert_eq!(for_confluent, number.into());

        let of_confluent = for_confluent.to_signed_bytes_be();
        schema.check(&of_confluent).unwrap();
        let shown = schema.to_json(&of_confluent).unwrap();
        assert_eq!(schema.other_reading(&of_confluent).unwrap_or(shown), i32::to_string(&number));
        assert_eq!(schema.other_reading(&written), None);

        let of_309b13e5 = [&[2 * of_confluent.len() as u8], &of_confluent[..]].concat();
        for payload in [written, of_309b13e5] {
            assert_eq!(schema.to_json(&payload).unwrap(), i32::to_string(&number));
        }
    }
    assert_eq!(schema.to_json(&[4, 0xe2]).unwrap(), "1250");
    assert_eq!(schema.other_reading(&[2, 7]).unwrap(), "519");
}

#[test]
fn a_record_of_bytes_keeps_a_first_byte_that_looks_like_a_length() {
    assert_eq!(parse(Format::Avro, &avro("bytes")).to_json(b"\nhello").unwrap(), r#""\nhello""#);
}

#[test]
fn json_keeps_its_digits_and_characters() {
    let numbers = "[18446744073709551615,1.10,-0.0,1E+400]";
    assert_eq!(parse_record(numbers).unwrap().print(Order::AsWritten), numbers);

    let pieces =
        ["", "ü", "\n", "\"", "\\", r"\/\b\f\n\r\t", r"\ud83d", r"\uDE00", r"\u00e4", r"\u+123", r"\u1"];
    for first in pieces {
        for second in pieces {
            let text = format!("\"{first}{second}\"");
            assert_eq!(
                parse_record(&text).ok(),
                serde_json::from_str(&text).ok().map(Json::String),
                "{text}"
            );
        }
    }

    for (text, repaired) in
        [(r#""\ud83d\ud83d\ude00\ude00""#, r#""?😀?""#), (r#"{"a":1,"a":2}"#, r#"{"a":2}"#)]
    {
        assert_eq!(parse_record(text).unwrap_err().fault(), Fault::Mismatch);
        assert_eq!(parse_like_jackson(text).unwrap().print(Order::AsWritten), repaired);
    }
    assert_eq!(parse_like_jackson(&"[".repeat(100_000)).unwrap_err().fault(), Fault::PastLimit);
}

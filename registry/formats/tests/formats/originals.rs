//! Our inputs with the answers of the originals, in `answers/`: the Java classes of Confluent's registry 8.5, Apache
//! Avro 1.12.1 with its reader of IDL, and two engines of regular expressions. `printed` is null for a refused text.

use klamm_registry_formats::{Format, Idl, Import, Reader, Schema};
use prost_reflect::ReflectMessage;
use serde_json::{Value, json};

use crate::tables::{avro, json_schema, protobuf};
use crate::{broken_rules, parse};

/// Checks that we take the same texts, and find each under the text that the original prints. Returns the taken ones.
fn check(format: Format, table: &str) -> Vec<(Schema, Value)> {
    let mut taken = Vec::new();
    let mut wrong = Vec::new();
    for line in table.lines() {
        let row: Value = serde_json::from_str(line).unwrap();
        let ours = Schema::parse(format, row["text"].as_str().unwrap(), &[]);
        match (ours.and_then(|schema| schema.check_as_new().map(|()| schema)), row["printed"].as_str()) {
            (Err(_), None) => {}
            (Ok(ours), Some(printed)) if parse(format, printed).likeness(&ours, false).is_some() => {
                taken.push((ours, row))
            }
            (ours, _) => wrong.push(format!("{line}\n  we: {ours:?}")),
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    taken
}

#[test]
fn avro_schemas_are_equal_as_in_java() {
    let taken = check(Format::Avro, include_str!("answers/avro.jsonl"));
    for (at, (schema, _)) in taken.iter().enumerate() {
        assert!(taken[..at].iter().all(|(other, _)| schema.likeness(other, true).is_none()), "{schema:?}");
    }
}

#[test]
fn idl_gives_the_schemas_of_avros_own_reader() {
    for (schema, row) in check(Format::Avro, include_str!("answers/idl.jsonl")) {
        let text = row["text"].as_str().unwrap();
        assert_eq!(
            parse(Format::Avro, &format!("\u{feff}{}\r\n", text.replace('\n', "\r\n"))).text(),
            schema.text()
        );
        if text.contains("protocol") {
            assert!(
                (0..text.len()).all(|end| Schema::parse(Format::Avro, &text[..end], &[]).is_err()),
                "{text}"
            );
        }
    }
}

#[test]
fn idl_with_several_records_needs_a_choice() {
    let idl = Idl::parse("namespace x; record A { P p; } record B {}").unwrap();
    let references = [Import { name: "P", text: &avro("P(a:int)") }];
    assert!(idl.to_json(None, &references).unwrap_err().to_string().contains("[x.A,x.B]"));
    let expected = avro("{type:record,name:A,namespace:x,fields:[{name:p,type:.P}]}");
    assert_eq!(idl.to_json(Some("A"), &references).unwrap(), expected);
}

#[test]
fn protobuf_messages_have_the_indexes_of_java() {
    for (given, row) in check(Format::Protobuf, include_str!("answers/protobuf.jsonl")) {
        for text in [given.text(), row["printed"].as_str().unwrap(), &given.serialized().unwrap()] {
            let schema = parse(Format::Protobuf, text);
            for (name, indexes) in row["indexes"].as_object().unwrap() {
                let payload = schema.from_json("{}", Some(name)).unwrap();
                assert_eq!(json!(payload), *indexes, "{name} in {text}");
                let Reader::Protobuf(messages) = schema.reader() else { panic!("{schema:?}") };
                assert_eq!(messages.read(&payload).unwrap().descriptor().full_name(), name);
            }
        }
    }
}

#[test]
fn an_undefined_option_is_part_of_the_schema() {
    let bodies = [
        "int32 a = 1; int32 b = 2;",
        "int32 a = 1 [(pii) = true]; int32 b = 2;",
        "int32 a = 1; int32 b = 2 [(pii) = true];",
        "int32 a = 1; int32 b = 2 [(pii) = false];",
        "int32 a = 1; int32 b = 2; option (pii) = false;",
    ];
    let schemas = bodies.map(|body| parse(Format::Protobuf, &protobuf(body)));
    for (at, schema) in schemas.iter().enumerate() {
        assert!(schemas[..at].iter().all(|other| schema.likeness(other, true).is_none()), "{schema:?}");
    }
}

#[test]
fn a_message_may_move_to_another_package() {
    let [old, moved, changed] = [("a", "int32"), ("b", "int32"), ("b", "string")].map(|(package, of)| {
        let text = &protobuf(&format!("file package {package}; message P {{ {of} x = 1; }}"));
        let root = protobuf(&format!("file import 'p'; message M {{ {package}.P p = 1; }}"));
        Schema::parse(Format::Protobuf, &root, &[Import { name: "p", text }]).unwrap()
    });
    assert!(broken_rules(&moved, &old).is_empty());
    assert_eq!(broken_rules(&changed, &old), ["type-mismatch"]);
}

#[test]
fn json_schemas_that_confluent_takes_check_their_records() {
    for text in [
        "{type:integer,type:object}",
        "{$ref:'http://json-schema.org/draft-07/schema#'}",
        "{type:object,definitions:{unused:{items:{$ref:'#/nowhere'}}}}",
    ] {
        let schema = parse(Format::Json, &json_schema(text));
        assert!(schema.check(b"{}").is_ok() && schema.check(b"1").is_err(), "{text}");
    }
}

#[test]
fn patterns_match_as_in_javascript_and_java() {
    let mut lines = include_str!("answers/patterns.txt").lines().filter(|line| !line.starts_with('#'));
    let texts: Vec<Value> = serde_json::from_str(lines.next().unwrap()).unwrap();
    let mut wrong = Vec::new();
    for (expected, pattern) in lines.map(|line| line.split_once(' ').unwrap()) {
        let schema = parse(Format::Json, &json!({ "pattern": pattern }).to_string());
        let matches = texts.iter().map(|text| schema.check(text.to_string().as_bytes()).is_ok());
        let actual: String = matches.map(|is_match| if is_match { '1' } else { '0' }).collect();
        wrong.extend((actual != expected).then(|| format!("{expected} {pattern}\n{actual}")));
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

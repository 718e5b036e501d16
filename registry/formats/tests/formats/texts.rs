//! Stored texts, normalization, references, and the errors of invalid schemas.

use klamm_registry_formats::{Format, Import, Schema};

use crate::tables::{avro, json_schema, protobuf};
use crate::{broken_rules, parse};

pub const PROTO3: &str = r#"syntax = "proto3";
package io.confluent.shop;
import "google/protobuf/timestamp.proto";
import "confluent/meta.proto";
option java_package = "com.example";

message Order {
  option (confluent.message_meta) = {doc: "größe \"1\"\n", params: {key: "a", value: "1"}, params: {key: "b", value: ""}};
  reserved 8 to 9;
  reserved "old";
  int64 id = 1 [json_name = "key", (confluent.field_meta) = {tags: "PII", tags: "ID"}];
  message Line {
    optional .io.confluent.shop.Order.Line next = 1;
  }
  map<string, .io.confluent.shop.Order.Line> line_items = 2;
  oneof payment {
    string card = 3;
    .google.protobuf.Timestamp due = 4 [deprecated = true];
  }
  repeated .io.confluent.shop.State states = 5 [packed = false];
  message Note {
  }
}
enum State {
  option allow_alias = true;
  NEW = 0;
  OPEN = 0;
  DONE = 2;
}
service Shop {
  rpc Place(stream .io.confluent.shop.Order) returns (.io.confluent.shop.Order) {
  }
}
// Message indexes do not count map<> fields.
"#;

pub const PROTO2: &str = r#"syntax = "proto2";
import "google/protobuf/descriptor.proto";
option (ratio) = -1.5;

extend .google.protobuf.FileOptions {
  optional double ratio = 50000;
}
message M {
  extensions 100 to max;
  required string a = 1 [default = "x\"y"];
  optional bytes b = 2 [default = "\001z"];
  optional double c = 3 [default = -inf];
  repeated group Item = 4 {
    optional int32 n = 5 [default = -1];
  }
}
"#;

#[test]
fn protobuf_keeps_everything_through_its_descriptor() {
    for text in [PROTO3, PROTO2] {
        let schema = parse(Format::Protobuf, text);
        assert_eq!(schema.text(), text);
        let from_descriptor = parse(Format::Protobuf, &schema.serialized().unwrap());
        // The descriptor has the entries of maps last, so that its positions are those of the text.
        let note = "  message Note {\n  }\n";
        let moved = text.replace(note, "").replace("  map<", &format!("{note}  map<"));
        assert_eq!(Some(from_descriptor.text()), moved.split("//").next());
    }
}

#[test]
fn schemas_as_people_save_them_have_the_clean_text() {
    let record = avro("rec a int; b [null,E(A,B)] nil");
    let object = json_schema("{type:object,properties:{a:{maximum:1.50}}}");
    let proto = protobuf("int32 a = 1; map<string, P> b = 2;");
    for (format, clean) in [(Format::Avro, record), (Format::Json, object), (Format::Protobuf, proto)] {
        let spaced =
            clean.replace('{', " {\r\n\t// a comment with \" and {\r\n").replace(',', " /* , */ ,  ");
        let (clean, windows) = (parse(format, &clean), format!("\u{feff}{spaced}\r\n\r\n"));
        for saved in [parse(format, &windows), parse(format, &windows.replace('\n', ""))] {
            assert_eq!((saved.text(), saved.normalized()), (clean.text(), clean.normalized()));
        }
    }
}

#[test]
fn normalization_removes_only_order_without_a_meaning() {
    let check = |format, one: String, other: String, is_same: bool| {
        let (one, other) = (parse(format, &one), parse(format, &other));
        assert_ne!(one.text(), other.text());
        assert_eq!(one.normalized() == other.normalized(), is_same, "{one:?}");
    };
    check(Format::Avro, avro("{type:int,x:1,y:{a:1,b:2}}"), avro("{y:{b:2,a:1},type:int,x:1}"), true);
    check(Format::Avro, avro("rec a int; b int"), avro("rec b int; a int"), false);
    check(Format::Avro, avro("rec a int 1"), avro("rec a int 2"), false);
    check(Format::Json, json_schema("{type:string,title:x}"), json_schema("{title:x,type:string}"), true);
    check(Format::Json, json_schema("{items:[INT,STR]}"), json_schema("{items:[STR,INT]}"), false);
    check(Format::Protobuf, protobuf("int32 a = 1; P b = 2;"), protobuf("P b = 2; int32 a = 1;"), true);
    check(
        Format::Protobuf,
        protobuf("message A {} message B {}"),
        protobuf("message B {} message A {}"),
        false,
    );
}

#[test]
fn confluents_spellings_of_protobuf_are_accepted() {
    let meta =
        "file package io.confluent.x; message A { int32 a = 1 [(confluent.field_meta).tags = 'PII']; }";
    assert!(parse(Format::Protobuf, &protobuf(meta)).text().contains("import \"confluent/meta.proto\";"));
    let entry =
        "repeated AEntry a = 1; message AEntry { option map_entry = true; string key = 1; int32 value = 2; }";
    let [long, short] =
        [entry, "map<string, int32> a = 1;"].map(|body| parse(Format::Protobuf, &protobuf(body)));
    assert_eq!(long.text(), short.text());
}

fn with(format: Format, text: &str, imports: &[(&str, String)]) -> Result<Schema, String> {
    let imports: Vec<Import<'_>> = imports.iter().map(|(name, text)| Import { name, text }).collect();
    Schema::parse(format, text, &imports).map_err(|error| error.to_string())
}

/// `root` references `middle`, which references a schema with the type `@`.
fn check_references(
    format: Format,
    root: &str,
    middle: (&str, String),
    leaf: (&str, String),
    types: [&str; 2],
    record: &str,
) {
    let [old, new] = types.map(|of| {
        let mut imports = [middle.clone(), (leaf.0, leaf.1.replace('@', of))];
        let one_order = with(format, root, &imports).unwrap();
        imports.reverse();
        assert_eq!(with(format, one_order.text(), &imports).unwrap().text(), one_order.text());
        one_order
    });
    assert_eq!(old.to_json(&old.from_json(record, None).unwrap()).unwrap(), record);
    assert_eq!(broken_rules(&new, &old), ["type-mismatch"]);
    assert!(with(format, root, &[middle]).unwrap_err().contains("reference"));
}

#[test]
fn references_are_followed_in_any_order() {
    let record = r#"{"a":{"b":{"c":1}}}"#;
    let middle = ("x.B", avro("{type:record,name:x.B,fields:[{name:b,type:C}]}"));
    let leaf = ("x.C", avro("{type:record,name:x.C,fields:[{name:c,type:'@'}]}"));
    check_references(Format::Avro, &avro("rec a x.B"), middle, leaf, ["int", "string"], record);
    let middle = ("x/b.proto", protobuf("file import 'c.proto'; message B { C b = 1; }"));
    let leaf = ("c.proto", protobuf("file message C { @ c = 1; }"));
    let root = protobuf("file import 'x/b.proto'; message A { B a = 1; }");
    check_references(Format::Protobuf, &root, middle, leaf, ["int32", "string"], record);
    let middle = ("x/b.json", json_schema("{properties:{b:{$ref:'c.json#/definitions/c'}}}"));
    let leaf = ("c.json", json_schema("{definitions:{c:{properties:{c:{type:'@'}}}}}"));
    let root = json_schema("{$id:'https://example.com/a.json',properties:{a:{$ref:'x/b.json'}}}");
    check_references(Format::Json, &root, middle, leaf, ["integer", "string"], record);
}

#[test]
fn cycles_of_references_end() {
    let imports = ["b", "a"].map(|other| protobuf(&format!("file import '{other}';")));
    let cycle = with(Format::Protobuf, &imports[1], &[("a", imports[0].clone()), ("b", imports[1].clone())]);
    assert!(cycle.unwrap_err().contains("cycle"));
    let imports = [("a", json_schema("{$ref:b}")), ("b", json_schema("{allOf:[{$ref:a}]}"))];
    assert!(with(Format::Json, &imports[1].1, &imports).unwrap_err().contains("leads back to itself"));
    let imports = [("P", avro("P(q:Q)")), ("Q", avro("Q(p:P)"))];
    let endless = with(Format::Avro, "\"P\"", &imports).unwrap();
    assert!(endless.check(&[]).unwrap_err().to_string().contains("levels deep"));
}

#[test]
fn an_invalid_schema_is_refused_with_its_cause() {
    for (format, text, cause) in [
        (Format::Avro, " \r\n".to_owned(), "empty"),
        (Format::Avro, "{\r\n  \"type\": \"int\",\r\n}".to_owned(), "line 3, column 1"),
        (Format::Avro, avro("rec a integer"), "integer is unknown"),
        (Format::Avro, avro("rec a int; a int"), "field a occurs twice"),
        (Format::Avro, avro("rec a-b int"), "is not a name"),
        (Format::Avro, avro("rec a E(A); b E(A)"), "defined twice"),
        (Format::Avro, avro("[int,[null]]"), "branch of a union"),
        (Format::Avro, avro("[int,int]"), "occurs twice"),
        (Format::Avro, avro("E(A)=B"), "none of the symbols"),
        (Format::Avro, avro("{type:fixed,name:F,size:-1}"), "size"),
        (Format::Protobuf, "syntax = 'proto3';\nmessage {".to_owned(), "line 2"),
        (Format::Protobuf, protobuf("\n\nX a = 1;"), "line 3"),
        (Format::Protobuf, protobuf("int32 a = 1; int32 b = 1;"), "already used"),
        (Format::Protobuf, protobuf("file import 'a/b.proto'; message A { B b = 1; }"), "needs a reference"),
        (Format::Protobuf, protobuf("file import '../b.proto'; message A { B b = 1; }"), "import path"),
        (Format::Protobuf, protobuf("message X { option map_entry = true; }"), "needs a key"),
        (
            Format::Protobuf,
            protobuf("file package google.protobuf; message FileOptions { int32 x = 1; }"),
            "Google",
        ),
        (Format::Protobuf, "YghlZGl0aW9ucw==".to_owned(), "editions"),
        (Format::Protobuf, "import 'google/type/date.proto';".repeat(2), "twice"),
        (Format::Protobuf, "IgQKAi5N".to_owned(), "is not a name"),
        (
            Format::Protobuf,
            protobuf("2 extensions 9; extend M { optional int32 x = 9; optional P y = 9; }"),
            "number of another",
        ),
        (Format::Protobuf, protobuf("2 repeated group A = 1 { option map_entry = true; }"), "plain message"),
        (Format::Protobuf, protobuf("option (x) = 1 int32 a = 1;"), "line 1"),
        (Format::Protobuf, protobuf("file option (x) = {} message A {}"), "line 1"),
        (Format::Protobuf, protobuf("file import 'a' message A {}"), "line 1"),
        (Format::Protobuf, "egk=".to_owned(), "neither"),
        (Format::Protobuf, "hello".to_owned(), "neither"),
        (Format::Json, "[]".to_owned(), "expected a schema"),
        (Format::Json, json_schema("{properties:{a:{type:int}}}"), "#/properties/a: \"type\" must be"),
        (Format::Json, json_schema("{required:true}"), "\"required\" must be"),
        (Format::Json, json_schema("{multipleOf:0}"), "positive"),
        (Format::Json, json_schema("{pattern:'('}"), "no regular expression"),
        (Format::Json, json_schema("{$ref:'#/definitions/x'}"), "correct the pointer"),
        (Format::Json, json_schema("{$ref:'https://example.com/a.json'}"), "nothing is fetched"),
        (Format::Json, json_schema("{not:{$ref:'#'}}"), "leads back to itself"),
    ] {
        let error = with(format, &text, &[]).unwrap_err();
        assert!(error.contains(cause), "{text}: {error}");
    }
}

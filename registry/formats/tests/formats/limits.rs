//! Input at and past the limits. A test that overflows its stack of 2 MiB or takes exponential time does not end well.

use klamm_registry_formats::limits::{MAX_NESTING, MAX_PROTOBUF_NESTING, MAX_REFERENCES, MAX_SCHEMA_BYTES};
use klamm_registry_formats::{Format, Import, Schema, changes};

use crate::tables::{avro, json_schema, protobuf};
use crate::{broken_rules, json, parse};

fn nest(open: &str, inner: &str, close: &str, levels: usize) -> String {
    [open.repeat(levels), inner.to_owned(), close.repeat(levels)].concat()
}

fn list(count: usize, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(",")
}

fn nested(format: Format, levels: usize, inner: &str) -> String {
    match format {
        Format::Avro => nest(r#"{"type":"array","items":"#, &json(inner), "}", levels),
        Format::Json => nest(r#"{"not":"#, inner, "}", levels),
        Format::Protobuf => nest("message M {", inner, "}", levels),
    }
}

#[test]
fn the_deepest_schemas_work_and_deeper_ones_are_refused() {
    for (format, limit, one, other) in [
        (Format::Avro, MAX_NESTING, "int", "string"),
        (Format::Json, MAX_NESTING, "true", "false"),
        (Format::Protobuf, MAX_PROTOBUF_NESTING, "optional int32 a = 1;", "optional string a = 1;"),
    ] {
        let (old, new) =
            (parse(format, &nested(format, limit, one)), parse(format, &nested(format, limit, other)));
        assert!(!broken_rules(&new, &old).is_empty() && !changes(&old, &new).is_empty());
        for levels in [limit + 1, 30_000] {
            assert!(Schema::parse(format, &nested(format, levels, one), &[]).unwrap_err().is_past_limit());
        }
    }
}

#[test]
fn schemas_past_a_limit_are_refused() {
    let long = "x".repeat(2000);
    for (format, text) in [
        (Format::Json, " ".repeat(MAX_SCHEMA_BYTES) + "{}"),
        (Format::Avro, avro(&format!("{{type:fixed,size:1,name:F,namespace:{long}}}"))),
        (Format::Json, json_schema(&format!("{{properties:{{{long}:INT}}}}"))),
        (Format::Json, format!("{{\"allOf\":[{}]}}", list(60_000, |_| "{}".into()))),
        (Format::Json, json_schema(&format!("{{allOf:[{}]}}", list(501, |n| format!("{{pattern:a{n}}}"))))),
        (
            Format::Json,
            json_schema(&format!(
                "{{allOf:[{}],const:{}}}",
                list(9, |n| format!("{{$ref:'#{}'}}", "/const".repeat(n + 1))),
                nest("{const:", &long.repeat(400), "}", 10)
            )),
        ),
        (Format::Json, json_schema(&format!("{{pattern:'{}'}}", nest("(", "", ")", 400)))),
        (
            Format::Avro,
            avro(&format!(
                "{{type:fixed,size:1,name:{}.F,aliases:[{}]}}",
                &long[..900],
                list(20_000, |_| "a".into())
            )),
        ),
        (Format::Avro, format!("schema {};", nest("array<", "int", ">", 30_000))),
        (Format::Avro, format!("record R {{ /** {long} */ int {}; }}", list(30_000, |n| format!("a{n}")))),
        (
            Format::Avro,
            (0..3000).map(|n| format!("record R{n} {{ R{} a; }}", n + 1)).collect::<String>()
                + "record R3000 {}",
        ),
        (Format::Protobuf, format!("package {long};")),
        (Format::Protobuf, format!("option (a){} = 1;", " /**/ .a".repeat(50_000))),
        (Format::Protobuf, format!("option (a) = {};", nest("{a:", "1", "}", 50_000))),
    ] {
        assert!(Schema::parse(format, &text, &[]).unwrap_err().is_past_limit(), "{}", &text[..60]);
    }
    let imports = vec![Import { name: "a", text: "{}" }; MAX_REFERENCES + 1];
    assert!(Schema::parse(Format::Json, "{}", &imports).unwrap_err().is_past_limit());
}

#[test]
fn the_deepest_option_does_not_panic() {
    let head = "import 'google/protobuf/descriptor.proto'; message A { optional A a = 1; } \
                extend google.protobuf.FileOptions { optional A a = 50000; }";
    let value = nest("{a:", "{}", "}", MAX_PROTOBUF_NESTING - 1);
    for parts in [2 * MAX_PROTOBUF_NESTING, 110] {
        let text = format!("{head} option (a){} = {value};", ".a".repeat(parts));
        assert!(Schema::parse(Format::Protobuf, &text, &[]).unwrap_err().is_past_limit());
    }
}

#[test]
fn shared_imports_are_loaded_once() {
    let names: Vec<String> = (0..MAX_REFERENCES).map(|n| n.to_string()).collect();
    let text = |n: usize| {
        (n + 1..MAX_REFERENCES).take(2).map(|next| format!("import public '{next}';")).collect::<String>()
            + ";"
    };
    let texts: Vec<String> = (0..MAX_REFERENCES).map(text).collect();
    let imports: Vec<Import<'_>> =
        names.iter().zip(&texts).map(|(name, text)| Import { name, text }).collect();
    Schema::parse(Format::Protobuf, "import '0';", &imports).unwrap();
}

/// Each definition uses the one before it twice, so the last one stands for 2^`count` values.
fn doubling_avro(count: usize, leaf: &str) -> Schema {
    let record = |n| {
        format!(
            "{{name:f{n},type:[null,{{type:record,name:R{},fields:[{{name:a,type:R{n}}},{{name:b,type:R{n}}}]}}]}}",
            n + 1
        )
    };
    let first = format!("{{name:first,type:[null,{{type:record,name:R0,fields:[{{name:v,type:{leaf}}}]}}]}}");
    parse(Format::Avro, &avro(&format!("{{type:record,name:Top,fields:[{first},{}]}}", list(count, record))))
}

fn chained_json(count: usize, link: &str, leaf: &str) -> Schema {
    let definition =
        |n| format!("d{}:{}", n + 1, link.replace('@', &format!("{{$ref:'#/definitions/d{n}'}}")));
    let text =
        format!("{{$ref:'#/definitions/d{count}',definitions:{{d0:{leaf},{}}}}}", list(count, definition));
    parse(Format::Json, &json_schema(&text))
}

#[test]
fn shared_definitions_take_no_exponential_time() {
    assert_eq!(broken_rules(&doubling_avro(2000, "int"), &doubling_avro(2000, "long")), ["type-mismatch"]);
    let payload = [vec![0; 60], vec![2]].concat();
    assert!(doubling_avro(60, "null").check(&payload).unwrap_err().to_string().contains("too many steps"));
    for link in ["{allOf:[@,@]}", "{properties:{a:@,b:@}}"] {
        assert_eq!(
            broken_rules(&chained_json(60, link, "INT"), &chained_json(60, link, "STR")),
            ["type-mismatch"]
        );
    }
    let choices = |leaf| chained_json(60, "{oneOf:[@,{not:@}],anyOf:[@,@]}", leaf);
    assert!(!broken_rules(&choices("INT"), &choices("STR")).is_empty());
    // A check that gives up must not count as a mismatch, which `not` would turn into a success.
    let negated = chained_json(60, "{not:{not:{allOf:[@,@]}}}", "INT");
    assert!(negated.check(b"1").unwrap_err().to_string().contains("too many steps"));
}

#[test]
fn long_chains_do_not_overflow_the_stack() {
    for link in ["@", "{items:@}", "{anyOf:[@]}", "{properties:{a:@}}", "{not:{not:@}}"] {
        let [old, new] = ["INT", "STR"].map(|leaf| chained_json(600, link, leaf));
        assert!(broken_rules(&old, &old).is_empty() && !broken_rules(&new, &old).is_empty());
        assert_eq!(old.check(b"true").is_ok(), link.contains("items") || link.contains("properties"));
    }
}

#[test]
fn records_are_bounded_in_depth_and_work() {
    let refusal = |format, schema: String, payload: &[u8]| {
        parse(format, &schema).to_json(payload).unwrap_err().to_string()
    };
    let endless = [0xfe, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f];
    assert!(refusal(Format::Avro, avro("{type:array,items:null}"), &endless).contains("too many steps"));
    assert!(refusal(Format::Avro, avro("rec a bytes"), &endless).contains("ends too early"));
    assert!(refusal(Format::Avro, avro("rec a [null,R]"), &[2; 100_000]).contains("levels deep"));
    assert!(
        refusal(Format::Protobuf, protobuf(""), &[&[0][..], &[11; 100_000]].concat()).contains("levels deep")
    );
    assert!(refusal(Format::Json, "{}".into(), &[b'['; 100_000]).contains("levels of nesting"));
    let backtracking = json_schema(r"{not:{pattern:'^(a+)+\\1b$'}}");
    assert!(
        parse(Format::Json, &backtracking).check(format!("\"{}!b\"", "a".repeat(60)).as_bytes()).is_err()
    );
}

#[test]
fn the_deepest_records_convert() {
    let record = nest("{\"a\":", "{}", "}", 98);
    for (format, schema) in [
        (Format::Avro, avro("rec a [null,R] nil")),
        (Format::Protobuf, protobuf("M a = 1;")),
        (Format::Json, json_schema("{properties:{a:{$ref:'#'}}}")),
    ] {
        let schema = parse(format, &schema);
        assert!(
            schema.to_json(&schema.from_json(&record, None).unwrap()).unwrap().starts_with(&record[..400])
        );
    }
}

#[test]
fn nested_any_does_not_overflow_the_stack() {
    let schema = parse(
        Format::Protobuf,
        &protobuf("file import 'google/protobuf/any.proto'; message M { google.protobuf.Any a = 2; }"),
    );
    let wrap = |value| {
        prost::Message::encode_to_vec(&prost_reflect::prost_types::Any {
            type_url: "t/google.protobuf.Any".into(),
            value,
        })
    };
    let payload = [vec![0], wrap((0..3000).fold(Vec::new(), |inner, _| wrap(inner)))].concat();
    assert!(schema.to_json(&payload).unwrap_err().to_string().contains("levels deep"));
}

#[test]
fn long_texts_get_a_verdict_or_run_out_of_steps() {
    let long = "x".repeat(150_000);
    let short = &long[..5000];
    for (pattern, text, reason) in [
        ("^((?!<script).)*$", long.clone(), ""),
        ("(?=.*[0-9])(?=.*[a-z])", long.clone(), "does not match"),
        ("^(x+)+$|!", format!("{short}!"), ""),
        (r"\w+@", format!("{short} x@"), ""),
        (".*.*.*y", short.to_owned(), "does not match"),
        (&nest("(?=", "x", "){1}+{1}+", 80), short.to_owned(), ""),
        ("(?=.*[0-9])(?=.*[A-Z])", format!("{short}1"), "too many steps"),
        ("((){4000000000}){4000000000}", String::new(), "too many steps"),
    ] {
        let schema = parse(Format::Json, &serde_json::json!({ "pattern": pattern }).to_string());
        let refusal = schema
            .check(format!("\"{text}\"").as_bytes())
            .err()
            .map(|bad| bad.to_string())
            .unwrap_or_default();
        assert!(refusal.contains(reason) && refusal.is_empty() == reason.is_empty(), "{pattern}: {refusal}");
    }
}

#[test]
fn many_alternatives_do_not_make_a_valid_record_too_costly() {
    for (branch, items) in [("{const:@}", 5000), ("{minimum:@,maximum:@}", 40)] {
        let branches = list(251, |n| branch.replace('@', &n.min(249).to_string()));
        let schema = parse(Format::Json, &json_schema(&format!("{{items:{{oneOf:[{branches}]}}}}")));
        schema.check(format!("[{},1.0]", list(items, |n| (n % 10).to_string())).as_bytes()).unwrap();
        assert!(
            schema.check(b"[250]").is_err()
                && schema.check(b"[249]").unwrap_err().to_string().contains("several")
        );
    }
}

#[test]
fn long_names_and_numbers_of_a_schema_are_charged() {
    for keyword in ["required:[x@]", "minimum:@"] {
        let keyword = keyword.replace('@', &"1".repeat(200_000));
        let schema = parse(Format::Json, &json_schema(&format!("{{items:{{anyOf:[{{{keyword}}},true]}}}}")));
        let record = format!("[{}]", list(100, |_| "1,{}".into()));
        assert!(schema.check(record.as_bytes()).unwrap_err().to_string().contains("too many steps"));
    }
}

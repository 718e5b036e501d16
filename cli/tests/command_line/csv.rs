//! `klamm produce` with CSV, and into topics with a schema.

use super::{Home, schemas, up_changes::has};

const SALE: &str = r#"{"type": "record", "name": "Sale", "fields": [
    {"name": "id", "type": "long"},
    {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
    {"name": "at", "type": ["null", {"type": "long", "logicalType": "timestamp-micros"}], "default": null}]}"#;

#[test]
fn rows_become_json_with_their_keys() {
    let home = Home::start_with("csv", " --no-registry");
    let text = "\u{feff}id;name;price\r\n1;\"Müller; Ann\";2,50\r\n2;;7\r\n";
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();

    has(&home.fail("produce lines --csv", &utf16), "--delimiter ';'");
    home.succeed("produce lines --csv --delimiter ; --decimal , --key-column id -p 0", &utf16);
    assert_eq!(
        home.succeed("consume lines --to-end -k =", b""),
        "1={\"id\":1,\"name\":\"Müller; Ann\",\"price\":2.50}\n2={\"id\":2,\"name\":null,\"price\":7}\n"
    );

    // The rows after the sample keep its types.
    let long = format!("n\n{}n/a\n", "1\n".repeat(3000));
    has(
        &home.fail("produce lines --csv", long.as_bytes()),
        "after 3000 records produced to lines: line 3002: ",
    );
}

#[test]
fn a_topic_with_a_schema_takes_encoded_records_and_plain_ones_only_on_request() {
    let (home, _) = schemas::start("csv-schema");
    home.register("lines-value", "sale.avsc", SALE);
    for (options, input) in
        [("", "today\n"), (" --csv", "id\n1\n"), (" --json", r#"{"value":"a"}"#), (" --whole", "a")]
    {
        has(&home.fail(&format!("produce lines{options}"), input.as_bytes()), "have the schema lines-value");
    }
    has(&home.fail("produce lines --schema", b"{\n  \"id\": 1\n}\n"), "--whole reads one indented value");

    home.succeed("produce lines -p 0 --csv --schema", b"price,id,at\n2.50,1,1970-01-01 00:00:01\n");
    home.succeed(
        "produce lines -p 0 --schema",
        br#"{"id":2,"price":1.25,"at":{"long":"1970-01-01T01:00:02+01:00"}}"#,
    );
    home.succeed("produce lines -p 0 -k : --tombstones", b"gone:\n");
    home.succeed("produce lines -p 0 --raw", b"today\n");
    assert_eq!(
        home.succeed("consume lines --to-end", b""),
        "{\"id\":1,\"price\":2.5,\"at\":1000000}\n{\"id\":2,\"price\":1.25,\"at\":2000000}\n\ntoday\n"
    );
}

//! The round trips of whole tasks, against a server that only counts them.

use super::*;
use crate::database::{recorded, scripted::Server};
use klamm_connect_core::{Data, Field, Kind, Record, Schema, Struct, Value};
use serde_json::json;
use twox_hash::XxHash3_64;

const BATCH: usize = 3000;

#[derive(Clone, Copy, Debug)]
enum Stream {
    NewKeys,
    HotKeys,
    Deletes,
    /// Each third record leaves out an unchanged value.
    Partial,
    /// Without a schema, and with any of the members.
    Plain,
}

fn server(driver: &str, is_watched: bool) -> Server {
    let server =
        Server::default().answering("current_schema()", &["public"]).answering("DATABASE()", &["test"]);
    if driver == "mysql" {
        let columns = ["id|bigint|NO|YES|||19|0||||", "a|text|YES|||||||||", "b|text|YES|||||||||"];
        return server
            .answering("ORDER BY ordinal_position", &columns)
            .answering("SHOW CREATE TABLE", &["t|"])
            .answering("non_unique = 0", &["PRIMARY|id"]);
    }

    let columns = ["id|bigint||YES||-1|||1|", "a|text|YES|||-1|||2|", "b|text|YES|||-1|||3|"];
    let proof: &[&str] = if is_watched { &[] } else { &["0|3|id"] };
    server.answering("WITH RECURSIVE", &columns).answering("pg_trigger", proof)
}

fn records(stream: Stream, count: usize) -> Vec<SinkRecord> {
    let field =
        |name: &str, kind| Field { name: name.to_owned(), schema: Schema::of(kind).optional(true).shared() };
    let key = Schema::of(Kind::Struct(vec![field("id", Kind::Int64)])).shared();
    let row = Schema::of(Kind::Struct(vec![field("a", Kind::String), field("b", Kind::String)])).shared();
    let text = |text: &str| Value::String(text.to_owned());

    let record = |number: usize| {
        let random = XxHash3_64::oneshot(&number.to_le_bytes());
        let id = match stream {
            // Each power of two is equally likely, as in Zipf's law.
            Stream::HotKeys => (random >> 48) >> (random % 16),
            _ => number as u64,
        };
        let structure = |values| Data::new(&row, Value::Struct(Struct { schema: row.clone(), values }));
        let value = match stream {
            Stream::Deletes | Stream::Plain if random.is_multiple_of(10) => Data::default(),
            Stream::Partial if random.is_multiple_of(3) => {
                structure(vec![text("a"), text("__debezium_unavailable_value")])
            }
            Stream::Plain => {
                let members = [("a", 8), ("b", 16)].into_iter().filter(|(_, bit)| random & bit > 0);
                Data::schemaless(Value::Map(members.map(|(name, _)| (text(name), text("x"))).collect()))
            }
            _ => structure(vec![text("a"), text("b")]),
        };

        let id = Value::Struct(Struct { schema: key.clone(), values: vec![Value::Int64(id.cast_signed())] });
        let record = Record { topic: "t".into(), key: Data::new(&key, id), value, ..Record::default() };
        SinkRecord { record, origin: Default::default() }
    };
    (0..count).map(record).collect()
}

async fn count_trips(driver: &str, mode: &str, is_watched: bool, records: &[SinkRecord]) -> usize {
    let url = format!("jdbc:{driver}://127.0.0.1/test");
    let settings = json!({"connection.url": url, "insert.mode": mode, "pk.mode": "record_key", "delete.enabled": "true"});
    let (settings, address) = recorded::connector(&json!({"settings": settings}));
    assert_eq!(settings.number(&keys::BATCH), BATCH as i64);

    let server = server(driver, is_watched);
    let mut task = Task::new(settings, address.clone(), "sink", &Remarks::default());
    task.database = Database::scripted(address, server.clone());
    for batch in records.chunks(BATCH) {
        assert_eq!(task.put(batch).await.unwrap(), []);
    }
    server.trips()
}

#[tokio::test]
async fn round_trips_do_not_depend_on_the_order_of_records() {
    let mut wrong = Vec::new();
    // For PostgreSQL with and without a proof, and for MySQL: the round trips of five batches.
    for (stream, mode, expected) in [
        (Stream::NewKeys, "upsert", [28, 28, 35]),
        (Stream::HotKeys, "upsert", [33, 34, 35]),
        (Stream::Deletes, "upsert", [44, 45, 46]),
        (Stream::Partial, "upsert", [36, 36, 40]),
        (Stream::Plain, "upsert", [44, 44, 46]),
        (Stream::HotKeys, "update", [33, 33, 33]),
        (Stream::Deletes, "update", [44, 44, 44]),
    ] {
        let records = records(stream, 5 * BATCH);
        let servers = [("postgresql", false), ("postgresql", true), ("mysql", true)];

        for ((driver, is_watched), expected) in servers.into_iter().zip(expected) {
            let trips = count_trips(driver, mode, is_watched, &records).await;
            // One more in each batch is over a tenth. Too few would mean that rows were not written.
            if trips.abs_diff(expected) * 10 >= expected {
                wrong.push(format!("{stream:?}, {mode}, {driver}, {is_watched}: {trips}, not {expected}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

"""Topics as tables, read by the programs of others."""

import datetime
import decimal
import json
import random
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from confluent_kafka import Producer, TopicPartition
from harness import Worker, eventually
from table_readers import (
    READERS,
    clickhouse_hudi,
    columns,
    duck,
    duckdb_delta,
    duckdb_iceberg,
    iceberg_table,
    sink,
    wait_for,
)

FORMATS = list(READERS)


def order(n, **more):
    fields = {"id": n, "time": f"2026-03-0{1 + n % 2}T10:00:00.000123Z", "region": ["a/b ü", "south", None][n % 3]}
    return json.dumps(fields | {"price": n} | more)


@pytest.mark.parametrize("format", FORMATS)
def test_json_becomes_a_table_that_evolves(tmp_path, cluster, format):
    cluster.create_topic("orders", 3)
    cluster.produce("orders", [order(n) for n in range(20)])
    connector = sink("orders", tmp_path / "lake", format, table_partition_by="day(time),region")
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    wait_for(worker, connector, rows=20)
    worker.kill()
    more = {"price": 2.5, "items": [{"sku": "x"}], "customer": {"name": "Zoë"}}
    bad = [{"value": "no JSON", "headers": {"trace": "7"}}, order(99)[:-1]]
    cluster.produce("orders", [order(20, **more), *bad])
    state = wait_for(worker.start(), connector, rows=21, badRecords=2, lagSeconds=0, notices=[])
    assert state["location"] == f"file://{tmp_path}/lake/tables/orders"
    for read in READERS[format]:
        rows = read(state["location"])
        wanted = [(n, n, json.loads(order(n))["region"], None, None) for n in range(20)]
        wanted.append((20, 2.5, None, more["items"], more["customer"]))
        assert columns(rows, "id", "price", "region", "items", "customer") == wanted
        assert min(row["time"] for row in rows) == datetime.datetime(2026, 3, 1, 10, 0, 0, 123, datetime.UTC)
        first, second = columns(read(state["location"] + "_errors"), "value", "reason")
        assert first[0] == b"no JSON" and "not a JSON object" in first[1]
        assert "expected `,` or `}`" in second[1]
    if format != "Hudi":
        late = READERS[format][0](state["location"], "time >= '2026-03-02 10:00:00.000123+00' AND id > 16")
        assert columns(late, "id") == [(17,), (19,)]
    if format == "Iceberg":
        assert len(iceberg_table(state["location"]).scan("id = 20").plan_files()) == 1


@pytest.mark.parametrize("format", ["Iceberg", "Delta"])
def test_a_compacted_topic_has_one_row_for_each_key(tmp_path, cluster, format):
    cluster.create_topic("users", 2, {"cleanup.policy": "compact"})
    connector = sink("users", tmp_path / "lake", format, table_partition_by="team", table_snapshot_retention_ms=0)
    worker, latest = Worker(tmp_path / "worker", cluster, [connector]).start(), {}
    for step in range(14):
        changes = {f"k{n}": {"id": n, "team": f"t{step % 2}", "step": step} for n in (step // 2, 20 + step, 40 + step)}
        changes[f"k{39 + step}"] = None
        cluster.produce("users", [{"key": key, "value": row and json.dumps(row)} for key, row in changes.items()])
        latest = {key: row for key, row in (latest | changes).items() if row}
        wait_for(worker, connector, rows=len(latest), lagSeconds=0)
        if step == 6:
            worker.kill()
            worker.start()
    location = wait_for(worker, connector)["location"]
    assert worker.stop() == 0
    for read in READERS[format]:
        assert columns(read(location), "id", "team", "step") == columns(latest.values(), "id", "team", "step")


def test_numbers_stay_exact_beside_faulty_records(tmp_path, cluster):
    chance = random.Random(1)
    rows = [{"id": 2**60 + n, "share": chance.random()} for n in range(200)]
    cluster.create_topic("events")
    cluster.produce("events", map(json.dumps, rows))
    sinks = [sink("events", tmp_path / name, name, klamm_accept_changed_values="type-mismatch") for name in FORMATS]
    worker = Worker(tmp_path / "worker", cluster, sinks).start()
    for connector in sinks:
        wait_for(worker, connector, rows=200)
    sparse = {"items": [{}] * 100_000 + [{f"c{n}": n for n in range(900)}]}
    cluster.produce("events", map(json.dumps, [{"id": 0.5}, sparse]))
    for format, connector in zip(FORMATS, sinks, strict=True):
        location = wait_for(worker, connector, rows=202, badRecords=0)["location"]
        for read in READERS[format]:
            found = sorted(read(location), key=lambda row: row["_kafka_offset"])
            assert columns(found[:200], "id", "share") == columns(rows, "id", "share")
            assert [json.loads(row["_kafka_rest"]) for row in found[200:]] == [{"id": 0.5}, sparse]


def test_waiting_rows_are_committed_before_many_new_columns(tmp_path, cluster):
    cluster.create_topic("events")
    cluster.produce("events", ["{}"] * 10_000 + [json.dumps({f"c{n}": n for n in range(500)})])
    connector = sink("events", tmp_path / "lake", table_commit_interval_ms=3_600_000)
    worker = Worker(tmp_path / "worker", cluster, [connector], {"task.shutdown.graceful.timeout.ms": 60_000}).start()
    location = wait_for(worker, connector, rows=10_000)["location"]
    assert worker.stop() == 0
    last = duckdb_iceberg(location, "_kafka_offset >= 9999")
    assert columns(last, "_kafka_offset", "c7") == [(9999, None), (10_000, 7)]


def test_an_envelope_may_have_any_spacing_and_order(tmp_path, cluster):
    envelope = {"schema": {"type": "struct", "fields": [{"field": "id", "type": "int32"}]}, "payload": {"id": 1}}
    values = [json.dumps(envelope, **style) for style in ({"separators": ",:"}, {}, {"sort_keys": True})]
    values += ["\ufeff" + json.dumps(envelope, indent=2).replace("\n", "\r\n"), json.dumps(envelope | {"schema": None})]
    cluster.create_topic("events")
    cluster.produce("events", [*values, json.dumps({"schema": "v1", "payload": "plain"})])
    connector = sink("events", tmp_path / "lake")
    location = wait_for(Worker(tmp_path / "worker", cluster, [connector]).start(), connector, rows=6)["location"]
    wanted = [(n, 1, None) for n in range(5)] + [(5, None, "plain")]
    assert columns(duckdb_iceberg(location), "_kafka_offset", "id", "payload") == wanted


def test_odd_names_and_times_stop_no_table(tmp_path, cluster):
    def add(values, **wanted):
        cluster.produce("events", map(json.dumps, values))
        return [wait_for(worker, connector, **wanted)["location"] for connector in sinks]

    cluster.create_topic("events")
    terms = "day(@time), 1-größe, truncate(5, id), bucket(2, n)"
    sinks = [sink("events", tmp_path / name, name, table_partition_by=terms) for name in FORMATS]
    worker = Worker(tmp_path / "worker", cluster, sinks).start()
    add([{"id": 1, "n": 1, "@time": "2026-03-01T00:30:00+01:00", "1-größe": "S", "n_bucket_2": "first"}], rows=1)
    late = {"id": 2, "@time": "9999-12-31T23:59:59Z", "1-größe": "M", "id_trunc_5": "own", "a\0b": 7}
    locations = add([late], rows=2)
    for format, location in zip(FORMATS, locations, strict=True):
        early = "n_bucket_2" if format == "Iceberg" else "n_bucket_2_"
        for read in READERS[format]:
            wanted = [(1, "first", None, None), (2, None, "own", 7)]
            assert columns(read(location), "id", early, "id_trunc_5_", "a_b") == wanted
    for id, size, time in [(1, "S", "2026-02-28 23:30:00"), (2, "M", "9999-12-31 23:59:59")]:
        found = duckdb_iceberg(locations[0], f""" "1-größe" = '{size}' AND "@time" = '{time}+00' """)
        assert columns(found, "id") == [(id,)]

    # Iceberg keeps its partitions without the setting.
    assert worker.stop() == 0
    sinks = [sink("events", tmp_path / "Iceberg")]
    worker = Worker(tmp_path / "worker", cluster, sinks).start()
    schema = {"type": "int32", "name": "org.apache.kafka.connect.data.Time"}
    times = [{"schema": schema, "payload": millis} for millis in (-1, 86_399_999, 86_400_000)]
    add([*times, {"id": 0.5}, late], rows=6, badRecords=1)  # `id` partitions the table, so it stays a long


def test_the_sources_of_partitions_can_widen(tmp_path, cluster):
    def record(id, team, score, kinds):
        fields = [{"field": name, "type": kind} for name, kind in zip(("id", "team", "score"), kinds, strict=True)]
        value = {"schema": {"type": "struct", "fields": fields}, "payload": {"id": id, "team": team, "score": score}}
        return {"key": str(id), "value": json.dumps(value)}

    cluster.create_topic("users", 1, {"cleanup.policy": "compact"})
    cluster.produce("users", [record(n, 1, 0.5, ["int32", "int32", "float"]) for n in range(5)])
    connector = sink("users", tmp_path / "lake", table_partition_by="team, score")
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    wait_for(worker, connector, rows=5)
    # The first file gets deletes, and is written again when it has lost half of its rows.
    for step in range(4):
        cluster.produce("users", [record(n, 2**40, 0.1, ["int32", "int64", "double"]) for n in (step, 5 + step)])
        location = wait_for(worker, connector, rows=6 + step, lagSeconds=0)["location"]
        wanted = [(n, 1, 0.5) if step < n < 5 else (n, 2**40, 0.1) for n in range(6 + step)]
        for read in READERS["Iceberg"]:
            assert columns(read(location), "id", "team", "score") == wanted
    assert columns(duckdb_iceberg(location, "team = 1 AND score = 0.5"), "id") == [(4,)]


def test_columns_come_from_the_registry(tmp_path, cluster):
    from confluent_kafka.schema_registry import SchemaRegistryClient
    from confluent_kafka.schema_registry.avro import AvroSerializer
    from confluent_kafka.serialization import SerializationContext

    def record(number_type, more, **values):
        fields = {"id": number_type, "day": {"type": "int", "logicalType": "date"}}
        fields |= {"amount": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}}
        fields = [{"name": name, "type": kind} for name, kind in fields.items()]
        schema = json.dumps({"type": "record", "name": "Payment", "fields": fields + more})
        encode = AvroSerializer(SchemaRegistryClient({"url": cluster.registry}), schema)
        return encode({"day": day, "amount": amount} | values, SerializationContext("payments", "value"))

    day, amount = datetime.date(2026, 3, 1), decimal.Decimal("-12.30")
    cluster.create_topic("payments")
    cluster.produce("payments", [record("int", [], id=1)])
    sinks = [sink("payments", tmp_path / name, name, schema_registry_url=cluster.registry) for name in FORMATS]
    worker = Worker(tmp_path / "worker", cluster, sinks).start()
    for connector in sinks:
        wait_for(worker, connector, rows=1)
    tags = [{"name": "tags", "type": {"type": "map", "values": "long"}, "default": {}}]
    cluster.produce("payments", [record("long", tags, id=2**40, tags={"a": 1}), b"\0\0\0\x7f\x7fx"])
    for format, connector in zip(FORMATS, sinks, strict=True):
        location = wait_for(worker, connector, rows=2, badRecords=1)["location"]
        for read in READERS[format]:
            wanted = [(1, day, amount, None), (2**40, day, amount, [("a", 1)])]
            assert columns(read(location), "id", "day", "amount", "tags") == wanted


def test_microseconds_stay_a_timestamp_through_a_transform(tmp_path, cluster):
    from confluent_kafka.schema_registry import SchemaRegistryClient
    from confluent_kafka.schema_registry.avro import AvroSerializer
    from confluent_kafka.serialization import SerializationContext

    micros = {"type": "long", "logicalType": "timestamp-micros"}
    fields = [{"name": "at", "type": ["null", micros]}, {"name": "secret", "type": "string"}]
    schema = json.dumps({"type": "record", "name": "Visit", "fields": fields})
    encode = AvroSerializer(SchemaRegistryClient({"url": cluster.registry}), schema)
    at = datetime.datetime(2026, 3, 1, 10, 0, 0, 123, datetime.UTC)
    cluster.create_topic("visits")
    cluster.produce("visits", [encode({"at": at, "secret": "x"}, SerializationContext("visits", "value"))])

    connector = sink("visits", tmp_path / "lake", transforms="drop", transforms_drop_exclude="secret")
    connector["transforms.drop.type"] = "org.apache.kafka.connect.transforms.ReplaceField$Value"
    connector["value.converter"] = "io.confluent.connect.avro.AvroConverter"
    connector["value.converter.schema.registry.url"] = cluster.registry
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()

    [row] = iceberg_table(wait_for(worker, connector, rows=1)["location"]).scan().to_arrow().to_pylist()
    assert row["at"] == at and "secret" not in row


def test_gaps_new_topics_and_aborted_records(tmp_path, cluster):
    cluster.create_topic("events")
    producer = Producer(cluster.client_settings() | {"transactional.id": "t"})
    producer.init_transactions()
    for n, end in enumerate([producer.abort_transaction, producer.commit_transaction]):
        producer.begin_transaction()
        producer.produce("events", order(n))
        producer.flush()
        end()
    connector = sink("events", tmp_path / "lake")
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    wait_for(worker, connector, rows=1, lagSeconds=0, notices=[])
    assert worker.stop() == 0
    cluster.produce("events", [order(n) for n in range(2, 8)])
    admin = cluster.admin()
    [deleted] = admin.delete_records([TopicPartition("events", 0, 8)]).values()
    deleted.result()
    [gap] = wait_for(worker.start(), connector, rows=3)["notices"]
    assert "retention" in gap
    admin.delete_topics(["events"])["events"].result()
    eventually("the topic is gone", lambda: "events" not in admin.list_topics().topics)
    cluster.create_topic("events")
    cluster.produce("events", [order(n) for n in range(100, 120)])
    state = wait_for(worker, connector, rows=23)
    assert "earlier topics" in state["notices"][-1]
    assert columns(duckdb_iceberg(state["location"]), "id") == [(n,) for n in [1, 6, 7, *range(100, 120)]]


def test_the_worker_is_a_catalog(tmp_path, cluster):
    from pyiceberg.catalog.rest import RestCatalog

    cluster.create_topic("orders")
    schema = {"type": "struct", "fields": [{"field": "id", "type": "int32"}]}
    cluster.produce("orders", [json.dumps({"schema": schema, "payload": {"id": 1}}, separators=",:"), "bad"])
    connector = sink("orders", tmp_path / "lake")
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    wait_for(worker, connector, rows=1, badRecords=1)
    catalog = RestCatalog("worker", uri=f"{worker.url}/iceberg")
    assert catalog.list_tables("klamm") == [("klamm", "orders"), ("klamm", "orders_errors")]
    assert not catalog.table_exists("klamm.other")
    assert columns(catalog.load_table("klamm.orders").scan().to_arrow().to_pylist(), "id") == [(1,)]
    database = duck()
    database.execute(f"ATTACH '' AS lake (TYPE iceberg, ENDPOINT '{worker.url}/iceberg', AUTHORIZATION_TYPE 'none')")
    assert database.sql("SELECT id FROM lake.klamm.orders").fetchall() == [(1,)]


def test_a_catalog_gets_a_new_token_when_it_refuses_one(tmp_path, cluster):
    tokens, seen = iter(range(1000)), []

    class Catalog(BaseHTTPRequestHandler):
        def answer(self, status, body):
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())

        def do_POST(self):
            form = self.rfile.read(int(self.headers["Content-Length"])).decode()
            assert self.path == "/v1/oauth/tokens" and "client_id=me&client_secret=hunter2" in form
            self.answer(200, {"access_token": f"t{next(tokens)}"})

        def do_GET(self):
            seen.append((self.path, self.headers["Authorization"]))
            if "/config" in self.path:
                return self.answer(200, {"overrides": {"prefix": "a%2Fb"}})
            self.answer(401, {"error": {"message": "the token is too old"}})

    cluster.create_topic("orders")
    with ThreadingHTTPServer(("127.0.0.1", 0), Catalog) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        settings = {"table_catalog_url": f"http://127.0.0.1:{server.server_port}", "table_catalog_warehouse": "w"}
        connector = sink("orders", None, table_catalog_credential="me:hunter2", **settings)
        worker = Worker(tmp_path / "worker", cluster, [connector]).start()
        eventually("the task shows the cause", lambda: "too old" in str(worker.tasks(connector["name"])))
        assert worker.stop() == 0
        server.shutdown()
    table = "/v1/a%2Fb/namespaces/klamm/tables/orders"
    assert seen[:3] == [("/v1/config?warehouse=w", "Bearer t0"), (table, "Bearer t0"), (table, "Bearer t1")]
    assert "hunter2" not in worker.output()


@pytest.mark.long
def test_tables_in_a_bucket(tmp_path, cluster, seaweed):
    bucket = seaweed.create_bucket("lake")
    cluster.create_topic("orders", 2)
    sinks = [sink("orders", f"{bucket}/{name}", name, table_partition_by="day(time)") for name in FORMATS]
    worker = Worker(tmp_path / "worker", cluster, sinks, env=seaweed.variables).start()
    for step in range(3):
        cluster.produce("orders", [order(n) for n in range(10 * step, 10 * step + 10)])
        locations = [wait_for(worker, connector, rows=10 * step + 10)["location"] for connector in sinks]
    assert worker.stop() == 0
    for read, location in zip([duckdb_iceberg, duckdb_delta, clickhouse_hudi], locations, strict=True):
        assert columns(read(location, endpoint=seaweed.endpoint), "id") == [(n,) for n in range(30)]

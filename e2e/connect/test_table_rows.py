"""Each readable record becomes a row, with the types of its schema and without a loss."""

import datetime
import json
import os
import random
import uuid
from decimal import Decimal

import pytest
from confluent_kafka.admin import NewPartitions
from harness import Worker, eventually, http
from table_readers import READERS, columns, deltalake, duckdb_delta, duckdb_iceberg, pyiceberg, sink, wait_for
from table_records import LAST, avro_records, equals, json_records, protobuf_records, rebuild

SEEDS = range(int(os.environ.get("KLAMM_TABLE_SEEDS", "3")))


def restore_nulls(cell, model):
    """PyIceberg gives an empty list or map for one that is null. `model` is the same cell from DuckDB."""
    if isinstance(cell, dict):
        return {name: restore_nulls(one, model[name]) for name, one in cell.items()}
    if isinstance(cell, list | tuple) and model is not None:
        return type(cell)(restore_nulls(*pair) for pair in zip(cell, model, strict=True))
    return None if cell == [] else cell


def check_rows(connector, location, values):
    """The newest row is exact. In the others, a later record may have widened a column, which casts its cells."""
    rows = None
    for read in READERS[connector["table.format"]]:
        found = sorted(read(location), key=lambda row: row["_kafka_offset"])
        rows = restore_nulls(found, rows) if read is pyiceberg else found

        for value, row in zip(values, rows, strict=True):
            rebuilt = rebuild(row)
            for name in value | rebuilt:
                is_same = equals(value.get(name), rebuilt.get(name), row is not rows[-1])
                assert is_same, (connector["name"], name, row.get(name))


@pytest.mark.long
@pytest.mark.parametrize("seed", SEEDS)
def test_each_record_can_be_rebuilt_from_its_row(tmp_path, cluster, seed):
    def register(kind, schema):
        url = f"{cluster.registry}/subjects/{topic}-value/versions"
        status, answer = http("POST", url, {"schemaType": kind, "schema": schema})
        assert status == 200, answer
        return b"\0" + answer["id"].to_bytes(4)

    chance = random.Random(seed)
    makers = {"json": json_records, "avro": avro_records, "protobuf": protobuf_records}
    sent = {topic: [] for topic in makers}
    for topic in makers:
        cluster.create_topic(topic)
    assert http("PUT", f"{cluster.registry}/config", {"compatibility": "NONE"})[0] == 200
    sinks = [sink(t, tmp_path / f, f, schema_registry_url=cluster.registry) for t in makers for f in READERS]
    worker = Worker(tmp_path / "worker", cluster, sinks).start()

    for _ in range(4):
        for topic, make in makers.items():
            records = list(make(chance, register, 25))
            cluster.produce(topic, [data for data, _ in records])
            sent[topic] += [value for _, value in records]

        for connector in sinks:
            values = sent[connector["topics"]]
            location = wait_for(worker, connector, rows=len(values), badRecords=0)["location"]
            check_rows(connector, location, values)


def envelope(fields, payload):
    return json.dumps({"schema": {"type": "struct", "fields": fields}, "payload": payload})


def test_old_columns_keep_plain_values_and_new_ones_get_the_meaning(tmp_path, cluster):
    fields = [
        {"field": "made", "type": "int64", "name": "io.debezium.time.MicroTimestamp"},
        {"field": "seen", "type": "string", "name": "io.debezium.time.ZonedTimestamp"},
        {"field": "amount", "type": "struct", "name": "io.debezium.data.VariableScaleDecimal"},
    ]
    fields[2]["fields"] = [{"field": "scale", "type": "int32"}, {"field": "value", "type": "bytes"}]
    value = {"made": 253402300799999999, "seen": "9999-12-31T23:59:59.999999Z", "amount": {"scale": 2, "value": "bg=="}}
    old, new = ({"field": name, "type": "struct", "fields": fields} for name in ("old", "new"))
    unnamed = old | {"fields": [field | {"name": None} for field in fields]}

    cluster.create_topic("events")
    wrong = envelope([new], {"new": {"made": "soon", "seen": "infinity"}})
    cluster.produce("events", [envelope([unnamed], {}), envelope([old, new], {"old": value, "new": value}), wrong])
    connector = sink("events", tmp_path / "lake", "Delta", table_partition_by="year(new.made)")
    connector["klamm.accept.changed.values"] = "type-mismatch"
    location = wait_for(Worker(tmp_path / "worker", cluster, [connector]).start(), connector, rows=3)["location"]

    [row] = duckdb_delta(location, "new_made = '9999-12-31 23:59:59.999999+00' AND new_made_year = '9999'")
    assert row["old"] == value | {"amount": {"scale": 2, "value": b"n"}}
    assert row["new"] == {"made": LAST, "seen": LAST, "amount": Decimal("1.10")}
    rests = columns(deltalake(location), "_kafka_offset", "_kafka_rest")
    meant = '{"old":{"made":"9999-12-31T23:59:59.999999Z"}}'
    assert rests == [(0, None), (1, meant), (2, '{"new":{"made":"soon","seen":"infinity"}}')]


def test_partitions_can_come_later_and_must_name_a_field(tmp_path, cluster):
    cluster.create_topic("events")
    cluster.produce("events", [json.dumps({"time": "2026-01-02T03:04:05Z"})])
    connector, typo = sink("events", tmp_path / "a"), sink("events", tmp_path, "Delta", table_partition_by="day(tme)")
    worker = Worker(tmp_path / "worker", cluster, [connector, typo]).start()
    wait_for(worker, connector, rows=1)
    eventually("the typo is named", lambda: "`tme`, which no record has" in str(worker.tasks(typo["name"])))
    assert worker.stop() == 0 and not (tmp_path / "tables/events/_delta_log").exists()

    times = ["2025-10-09T08:53:20Z", 1760000000, 1760000000000, 1760000000000000]
    cluster.produce("events", [json.dumps({"time": time, "user": {"land": "AT"}}) for time in times])
    connector["table.partition.by"] = "day(time),user.land"
    location = wait_for(Worker(tmp_path / "worker", cluster, [connector]).start(), connector, rows=5)["location"]
    rows = duckdb_iceberg(location, "time_timestamp = '2025-10-09 08:53:20+00' AND user_land = 'AT'")
    assert sorted(row["time"] for row in rows) == sorted(map(str, times))


@pytest.mark.long
def test_bad_records_choose_no_type_for_a_partition(tmp_path, cluster):
    from deltalake import DeltaTable

    cluster.create_topic("events")
    cluster.produce("events", [b"\0bad"])
    sinks = {name: sink("events", tmp_path / name, name, table_partition_by="shop,day(time)") for name in READERS}
    worker = Worker(tmp_path / "worker", cluster, sinks.values()).start()
    for name, connector in sinks.items():
        location = wait_for(worker, connector, rows=0, badRecords=1)["location"]
        assert all(read(location) == [] for read in READERS[name])

    cluster.produce("events", [json.dumps({"shop": shop, "time": "2026-01-02T03:04:05Z"}) for shop in (9, 10)])
    for name, connector in sinks.items():
        location = wait_for(worker, connector, rows=2)["location"]
        for read in READERS[name]:
            assert columns(read(location), "shop", "_kafka_rest") == [(9, None), (10, None)]
    assert DeltaTable(tmp_path / "Delta/tables/events").metadata().partition_columns == ["shop", "time_day"]


COLUMNS = {
    "made timestamp": ["2024-02-29 12:34:56.789012", "9999-12-31 23:59:59.999999"],
    "seen timestamptz": ["1969-12-31 23:59:59.000001+05:30", "2026-01-01 00:00Z"],
    "born date": ["1600-01-01", "9999-12-31"],
    "clock time": ["12:34:56.000007"],
    "price numeric(20, 2)": ["-0.01", "123456789012345678.90"],
    "amount numeric": ["1.10", "0.000000000000000001"],
    "token uuid": ["123e4567-e89b-12d3-a456-426614174000"],
    "team text": ["a", "b/ü"],
}


def comparable(cell):
    """Delta has no timestamp without a zone, and no time of day."""
    if isinstance(cell, datetime.datetime):
        return cell if cell.tzinfo else cell.replace(tzinfo=datetime.UTC)
    return str(cell) if isinstance(cell, datetime.time | uuid.UUID) else cell


@pytest.mark.long
def test_the_tables_equal_the_database_after_changes_and_kills(tmp_path, cluster):
    from debezium.source import start_postgres, start_source, topic

    def change(table, count):
        statements = []
        for _ in range(count):
            column, values = chance.choice(list(COLUMNS.items()))
            value = chance.choice(["null", *map(repr, values)])
            key, other, noise = chance.randrange(30), chance.randrange(30), chance.randbytes(3000)
            large = f"'{noise.hex()}', '\\x{noise.hex()}', array{list(noise)}"
            is_free = f"not exists (select from {table} where id = {other})"
            choices = [
                f"insert into {table} values ({key}, {large}) on conflict (id) do update set body = excluded.body",
                f"update {table} set {column.split()[0]} = {value} where id between {key} and {key + 3}",
                f"update {table} set id = {other} where id = {key} and {is_free}",
                f"delete from {table} where id = {key}",
            ]
            statements += chance.choices(choices, [3, 5, 2, 1])
        database.query(";".join(statements))

    def is_equal(connector):
        table = connector["topics"].split(".")[-1]
        query = f"select {', '.join(names)} from {table} order by id"
        wanted = [tuple(map(comparable, row)) + (None,) for row in database.query(query)]
        location = wait_for(worker, connector, rows=len(wanted), badRecords=0, lagSeconds=0)["location"]
        for read in READERS[connector["table.format"]]:
            assert [tuple(map(comparable, row)) for row in columns(read(location), *names, "_kafka_rest")] == wanted
        return wanted

    chance, tables = random.Random(1), ["single", "spread"]
    names = ["id", "body", "image", "numbers", *(column.split()[0] for column in COLUMNS)]
    database = start_postgres(tmp_path / "postgres")
    for table in tables:
        large = "body text storage external, image bytea storage external, numbers int[] storage external"
        database.query(f"create table {table} (id int primary key, {large}, {', '.join(COLUMNS)})")
    # A key that moves to another partition needs its large values in the event.
    database.query("alter table spread replica identity full")
    change("single", 40)
    source = start_source(tmp_path / "source", cluster, database, tables, {"skipped.operations": "none"})
    admin = cluster.admin()
    admin.create_partitions([NewPartitions(topic("spread"), 3)])[topic("spread")].result()

    own = {"table_mode": "changes", "table_partition_by": "team", "table_commit_interval_ms": 500}
    sinks = [sink(topic(table), tmp_path / name, name, **own) for table in tables for name in ("Iceberg", "Delta")]
    worker = Worker(tmp_path / "worker", cluster, sinks).start()
    for step in range(8):
        before = cluster.count(topic("single"))
        for table in tables:
            change(table, 20)
            if step == 2:
                database.query(f"alter table {table} alter id type bigint, add extra int")
            if step == 5:
                database.query(f"truncate {table}")
            change(table, 20)
        eventually("events arrive", lambda before=before: cluster.count(topic("single")) > before)

        for process in [source, worker] if step % 2 else [worker]:
            process.kill()
            process.start()
        if step % 4 == 3:
            for table in tables:
                database.query(f"update {table} set extra = {step} where id % 2 = 0")
            names.append("extra")
            for connector in sinks:
                eventually(f"{connector['name']} equals its table", lambda one=connector: is_equal(one), 60)

    values = [record.value() for record in cluster.consume(topic("single")) if record.value()]
    events = [json.loads(value)["payload"] for value in values]
    updates = [event["source"]["lsn"] for event in events if event["op"] == "u"]
    assert len(set(updates)) < len(updates), "Debezium has repeated no event"
    assert any(event["op"] == "c" and event["after"]["body"].startswith("__debezium") for event in events)


def test_a_whole_decimal_with_two_meanings_waits_for_its_mapping(tmp_path, cluster):
    schema = json.dumps({"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2})
    _, registered = http("POST", f"{cluster.registry}/subjects/prices-value/versions", {"schema": schema})
    cluster.create_topic("prices")

    # The first two are Confluent's 5.19, which looks like a length and 0.07, and its 12.50. The last is Klamm's 12.51.
    head = b"\0" + registered["id"].to_bytes(4)
    cluster.produce("prices", [head + bytes.fromhex(payload) for payload in ("0207", "04e2", "0004e3")])

    connector = sink("prices", str(tmp_path / "lake"), "Delta", schema_registry_url=cluster.registry)
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    wait_for(worker, connector, rows=1, badRecords=2)

    mended = connector | {"klamm.mapping": "java", "table.replay": 1}
    assert worker.call("PUT", f"/connectors/{connector['name']}/config", mended)[0] == 200
    eventually("the replay ends", lambda: "tried again" in worker.output())

    rows = deltalake(wait_for(worker, connector, rows=3, badRecords=0)["location"])
    assert sorted(row["value"] for row in rows) == [Decimal("5.19"), Decimal("12.50"), Decimal("12.51")]

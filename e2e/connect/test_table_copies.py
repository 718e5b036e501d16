"""Column ids, verify and resync in lakehouse tables."""

import pytest
from cdc.connectors import connector, wait_until_healthy
from cdc.databases import start_database
from cdc.postgres_types import TABLES
from confluent_kafka import TopicPartition
from harness import Worker, eventually, http
from sink_helpers import trace
from table_readers import READERS, columns, sink, wait_for
from test_jdbc import source
from test_jdbc_copies import connect, differences

pytestmark = pytest.mark.long
TOPIC = "db.public.orders"


@pytest.fixture
def database(tmp_path):
    return start_database(tmp_path / "database", "postgres")


def avro(cluster):
    own = {"converter": "io.confluent.connect.avro.AvroConverter", "converter.schema.registry.url": cluster.registry}
    return {f"{part}.{name}": value for part in ("key", "value") for name, value in own.items()}


def wait_until_equal(database, location, format, *names):
    wanted = database.query(f"select {', '.join(names)} from orders order by 1")
    for read in READERS[format]:
        eventually(f"{read.__name__} has {names}", lambda read=read: columns(read(location), *names) == wanted)


@pytest.mark.parametrize("mode", ["changes", "upsert"])
def test_a_resync_undoes_what_another_engine_has_written(tmp_path, cluster, database, mode):
    from deltalake import DeltaTable, write_deltalake

    database.query("create table orders (id serial primary key, price int)")
    database.query("insert into orders select i, i from generate_series(1, 5000) i")
    polling = source(database, table_whitelist="orders", topic_prefix="db.public.", transforms="key")
    polling |= {"transforms.key.type": "org.apache.kafka.connect.transforms.ValueToKey", "transforms.key.fields": "id"}
    origin = connector(database, ["orders"]) if mode == "changes" else polling
    lake = sink(TOPIC, tmp_path, "Delta", name="sink", table_mode=mode, schema_registry_url=cluster.registry)
    cluster.create_topic(TOPIC, 2)
    worker = Worker(tmp_path / "worker", cluster, [origin | avro(cluster), lake]).start()
    location = wait_for(worker, lake, rows=5000)["location"]
    connect(worker, "verify", "sink")

    table = DeltaTable(location)
    table.update({"price": "0"}, predicate="id = 1")
    table.delete("id = 2")
    write_deltalake(table, table.to_pyarrow_table(filters=[("id", "in", [3, 4])]), mode="append")
    keyless = table.to_pyarrow_table(columns=["id"], filters=[("id", "=", 5)])
    write_deltalake(table, keyless, mode="append", schema_mode="merge")

    changed = [("changed", "id=1", "price"), ("changed", "id=3", "_kafka_key"), ("changed", "id=4", "_kafka_key")]
    extra = "id=5" if mode == "changes" else "_kafka_key=null"
    assert differences(worker) == [*changed, ("extra", extra), ("missing", "id=2")]

    connect(worker, "resync", "source", "orders", "--execute", "--delete-in", "sink")
    wait_until_equal(database, location, "Delta", "id", "price")
    connect(worker, "verify", "sink")


def test_backfilled_rows_need_consent_after_records_have_expired(tmp_path, cluster, database):
    import pyarrow
    from deltalake import write_deltalake

    database.query("create table orders (id bigint primary key); insert into orders values (100)")
    cluster.create_topic(TOPIC)
    lake = sink(TOPIC, tmp_path, "Delta", name="sink", table_mode="changes")
    worker = Worker(tmp_path / "worker", cluster, [connector(database, ["orders"]), lake]).start()
    location = wait_for(worker, lake, rows=1)["location"]

    write_deltalake(location, pyarrow.table({"id": [1]}), mode="append", schema_mode="merge")
    admin = cluster.admin()
    for deletion in admin.delete_records([TopicPartition(TOPIC, 0, 1)]).values():
        deletion.result(60)

    assert "nothing shows that this source wrote" in connect(worker, "resync", "source", "orders", "--execute", code=1)
    assert columns(READERS["Delta"][-1](location), "id") == [(1,), (100,)]

    connect(worker, "resync", "source", "orders", "--execute", "--delete-in", "sink")
    wait_until_equal(database, location, "Delta", "id")


def test_each_type_is_equal_and_may_be_named_value(tmp_path, cluster, database):
    kinds = ["numeric(10,2)", "boolean", "timestamptz", "integer[]"]
    types = {kind: values for table in TABLES.values() for kind, values in table.items()}
    types = {kind: values for kind, values in types.items() if database.query(f"select to_regtype('{kind}')")[0][0]}
    definitions = ", ".join(f'"Field {n}" {kind}' for n, kind in enumerate(types))
    database.query(f"create table orders (id int primary key, {definitions})")
    for row in range(3):
        values = ", ".join(values[row % len(values)] for values in types.values())
        database.query(f"insert into orders values ({row}, {values})")

    cluster.create_topic(TOPIC)
    own = {"table_mode": "changes", "table_column_lowercase": True}
    sinks = [sink(TOPIC, tmp_path / format, format, **own) for format in ("Iceberg", "Delta")]
    worker = Worker(tmp_path / "worker", cluster, [connector(database, ["orders"]), *sinks]).start()
    for row, (kind, value) in enumerate(zip(kinds, ["1.5", "true", "now()", "'{1}'"], strict=True), 3):
        database.query(f"alter table orders drop if exists value, add value {kind}")
        database.query(f"insert into orders (id, value) values ({row}, {value})")
        locations = [wait_for(worker, lake, rows=row + 1)["location"] for lake in sinks]

    for lake, location in zip(sinks, locations, strict=True):
        connect(worker, "verify", lake["name"])
        rows = READERS[lake["table.format"]][1](location)
        assert all(name.islower() for name in rows[0])
        assert [row["value"] for row in rows if row["value"]] == [[1]]


def test_renamed_columns_and_keys_need_no_setting(tmp_path, cluster, database):
    database.query("create table orders (id int primary key, qty int)")
    database.query("insert into orders select i, i from generate_series(1, 20) i")
    cluster.create_topic(TOPIC, 3)
    sinks = [sink(TOPIC, tmp_path / format, format, table_mode="changes") for format in ("Iceberg", "Delta")]
    worker = Worker(tmp_path / "worker", cluster, [connector(database, ["orders"]), *sinks]).start()
    locations = [wait_for(worker, lake, rows=20)["location"] for lake in sinks]

    database.query("alter table orders rename id to number; alter table orders rename qty to quantity")
    database.query("alter table orders alter quantity type numeric(12, 2)")
    database.query("delete from orders where number < 4; update orders set quantity = 0.5 where number > 15")
    for lake, location in zip(sinks, locations, strict=True):
        wait_until_equal(database, location, lake["table.format"], "number", "quantity")

    connect(worker, "verify", "source")
    wait_until_healthy(worker)


@pytest.mark.parametrize("converter", ["avro", "json"])
def test_an_upsert_table_follows_a_renamed_key(tmp_path, cluster, database, converter):
    database.query("create table orders (id int primary key, qty int)")
    database.query("insert into orders select i, i from generate_series(1, 5) i")
    cluster.create_topic(TOPIC)
    assert http("PUT", f"{cluster.registry}/config", {"compatibility": "NONE"})[0] == 200

    origin = connector(database, ["orders"]) | (avro(cluster) if converter == "avro" else {})
    origin |= {"transforms": "rows", "transforms.rows.type": "io.debezium.transforms.ExtractNewRecordState"}
    lake = sink(TOPIC, tmp_path, table_mode="upsert", schema_registry_url=cluster.registry)
    worker = Worker(tmp_path / "worker", cluster, [origin, lake]).start()
    location = wait_for(worker, lake, rows=5)["location"]

    database.query("alter table orders rename id to number")
    database.query("update orders set qty = 0 where number = 1; delete from orders where number = 2")
    wait_until_equal(database, location, "Iceberg", "number", "qty")
    wait_for(worker, lake, rows=4)
    assert trace(worker, lake["name"]) == ""

"""Single schema changes in the JDBC sink and in tables. test_replication.py has random ones from real databases."""

import base64
import datetime
import io
import json
import re
from contextlib import closing
from decimal import Decimal

import fastavro
import pytest
from debezium.events import field, record
from harness import Worker, eventually, http
from harness.prometheus import expect_alerts
from replication.replicas import DatabaseCopy, LakeTable
from replication.sources import Debezium, Polling, reset_offsets
from sink_helpers import committed, trace
from test_jdbc import AVRO, payloads, sink, source, struct, wait_for_rows

FORMATS = ["Iceberg", "Delta"]
SERVERS = ["postgres", *(pytest.param(name, marks=pytest.mark.long) for name in ("mysql", "mariadb"))]
INT = {"type": "int32", "optional": False}
TEXT = {"type": "string"}
PLACEHOLDER = "__debezium_unavailable_value"


def decimal(precision, scale):
    parameters = {"scale": str(scale), "connect.decimal.precision": str(precision)}
    return {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": parameters}


def temporal(name, kind="int64"):
    return {"type": kind, "name": f"io.debezium.time.{name}"}


def event(id, key=("id",), pos=None, **columns):
    """Each column is its schema and its value."""
    columns = {"id": (INT, id)} | columns
    fields = [field(name, None) | schema for name, (schema, _) in columns.items()]
    row = {name: value for name, (_, value) in columns.items()}

    parts = [field(name, "struct", name="t.Value", fields=fields) for name in ("before", "after")]
    position = [field("ts_ms", "int64"), field("file", "string"), field("pos", "int64")]
    parts += [field("source", "struct", fields=position), field("op", "string")]
    origin = {"ts_ms": 1, "file": "binlog.000001", "pos": pos}
    value = record(parts, {"before": None, "after": row, "source": origin, "op": "u"}, name="t.Envelope")
    return {
        "key": record([one for one in fields if one["field"] in key], {name: row[name] for name in key}),
        "value": value,
    }


def start(folder, cluster, database, topic):
    cluster.create_topic(topic)
    replicas = [DatabaseCopy(database, topic, Debezium.sink_settings)]
    replicas += [LakeTable(folder, topic, format, table_mode="changes") for format in FORMATS]
    return Worker(folder / "worker", cluster, [replica.connector for replica in replicas]).start(), replicas


def expect(worker, replicas, **columns):
    rows = [dict(zip(columns, values, strict=True)) for values in zip(*columns.values(), strict=True)]
    for replica in replicas:
        replica.wait_until_equal(worker, rows)


def wait_for_complaint(worker, replica, *words):
    eventually(f"{replica.name} names {words}", lambda: all(word in replica.complaint(worker) for word in words))


@pytest.mark.parametrize("server", SERVERS)
def test_added_dropped_and_widened_columns_end_equal(tmp_path, cluster, server, request):
    worker, replicas = start(tmp_path, cluster, request.getfixturevalue(server), "easy")
    narrow = {"price": (decimal(10, 2), 1.25), "amount": (INT, 5), "code": (INT, 7), "rate": (INT, 1)}
    narrow |= {"seen": (temporal("Date", "int32"), 1), "flag": ({"type": "boolean"}, True)}
    wide = {"price": (decimal(12, 4), 0.0049), "amount": (decimal(65, 30), 123456789.5), "code": (TEXT, "A-17")}
    wide |= {"rate": ({"type": "double"}, 0.4), "seen": (temporal("MicroTimestamp"), 1), "flag": (INT, 9)}
    added = {"back": (TEXT | {"default": "it's \\ ü"}, None), "due": (temporal("Date", "int32") | {"default": 2}, 3)}
    cluster.produce("easy", [event(1, back=(INT, 3), **narrow)])
    expect(worker, replicas, id=[1])
    cluster.produce("easy", [event(2, **wide), event(3, **wide, **added)])

    for _ in range(2):
        expect(
            worker,
            replicas,
            id=[1, 2, 3],
            price=[Decimal("1.25")] + [Decimal("0.0049")] * 2,
            amount=[5] + [Decimal("123456789.5")] * 2,
            code=["7", "A-17", "A-17"],
            rate=[1, 0.4, 0.4],
            seen=[datetime.datetime(1970, 1, 2)] + [datetime.datetime(1970, 1, 1, microsecond=1)] * 2,
            flag=[1, 9, 9],
            back=["it's \\ ü"] * 2 + [None],
            back__old_1=[3, None, None],
            due=[datetime.date(1970, 1, day) for day in (3, 3, 4)],
        )
        reset_offsets(worker, replicas[0].name)
        eventually("the sink has read all again", lambda: committed(cluster, replicas[0].name) == 3)
    assert [replica.complaint(worker) for replica in replicas] == [""] * 3


@pytest.mark.parametrize("server", SERVERS)
def test_a_copy_keeps_unchanged_values_and_follows_its_key(tmp_path, cluster, server, request):
    worker, [copy, *_] = start(tmp_path, cluster, request.getfixturevalue(server), "large")
    body = TEXT | {"optional": False}
    events = [event(1, shop=(body, "a"), body=(body, "text")), event(1, shop=(body, "b"), body=(body, PLACEHOLDER))]
    cluster.produce("large", [*events, event(2, shop=(body, "a"), body=(body, PLACEHOLDER))])
    expect(worker, [copy], id=[1, 2], shop="ba", body=["text", None])
    wait_for_complaint(worker, copy, "large.body", "'values': 1", "REPLICA IDENTITY FULL")

    cluster.produce("large", [event(1, ("id", "shop"), shop=(body, "c"), body=(body, "new"))])
    rows = f"select shop, body from {copy.name} where id = 1 order by shop"
    wait_for_rows(copy.database, rows, [("b", "text"), ("c", "new")])


def test_a_possible_rename_is_named_until_it_is_reviewed(tmp_path, cluster, postgres):
    worker, replicas = start(tmp_path, cluster, postgres, "hard")
    fine = (temporal("MicroTime"), 7)
    cluster.produce("hard", [event(1, qty=(INT, 5), at=(temporal("Time", "int32"), 7)), event(2, n=(INT, 6), at=fine)])
    expect(worker, replicas, id=[1, 2], n=[None, 6], at=[datetime.time(microsecond=n) for n in (7000, 7)])
    eventually("no record comes again", lambda: committed(cluster, replicas[0].name) == 2)

    worker.kill()
    worker.start()
    for replica in replicas:
        wait_for_complaint(worker, replica, "`n` may be `qty`")
    expect_alerts([worker.url], "KlammTableNeedsAttention", "KlammConnectorNeedsAttention")

    cluster.produce("hard", [event(1, n=(INT, 5), at=fine)])
    expect(worker, replicas, id=[1, 2], n=[5, 6])
    for replica in replicas:
        setting, value = re.search(r"(schema.changes.reviewed)=(\d+)", replica.complaint(worker)).groups()
        replica.configure(worker, {setting: value})
        eventually(f"{replica.name} is healthy", lambda replica=replica: replica.complaint(worker) == "")


def test_an_alias_renames_the_column_and_the_key_gets_columns(tmp_path, cluster, postgres):
    def encode(part, name, value, **more):
        schema = {"type": "record", "name": part, "fields": [{"name": name, "type": "int"} | more]}
        _, answer = http("POST", f"{cluster.registry}/subjects/sums-{part}/versions", {"schema": json.dumps(schema)})
        output = io.BytesIO()
        fastavro.schemaless_writer(output, schema, {name: value})
        return b"\0" + answer["id"].to_bytes(4, "big") + output.getvalue()

    cluster.create_topic("sums")
    avro = {f"{part}.converter": AVRO for part in ("key", "value")}
    avro |= {f"{name}.schema.registry.url": cluster.registry for name in avro}
    replicas = [DatabaseCopy(postgres, "sums", avro)]
    replicas += [LakeTable(tmp_path, "sums", format, schema_registry_url=cluster.registry) for format in FORMATS]
    worker = Worker(tmp_path / "worker", cluster, [replica.connector for replica in replicas]).start()

    for id, (name, more) in enumerate([("qty", {}), ("total", {"aliases": ["qty"]}), ("qty", {})]):
        cluster.produce("sums", [{"key": encode("key", "id", id), "value": encode("value", name, id, **more)}])
        expect(worker, replicas, id=range(id + 1), **{"total" if id else "qty": range(id + 1)})
    assert not any("qty" in replica.read()[0] for replica in replicas)


@pytest.mark.parametrize("format", FORMATS)
def test_a_fixed_type_brings_values_back_from_the_overflow(tmp_path, cluster, format):
    cluster.create_topic("plain")
    first = {"id": 1, "item": {"price": False, "n": 1}, "tags": [1], "labels": {"a": 1}, "qty": 1}
    second = {"id": 2, "item": {"price": 2.5, "n": 2}, "tags": [2, "x"], "labels": {"b.c": 2}, "qty": 2}
    cluster.produce("plain", map(json.dumps, [first, second]))
    table = LakeTable(tmp_path, "plain", format, klamm_accept_changed_values="type-mismatch")
    worker = Worker(tmp_path / "worker", cluster, [table.connector]).start()
    expect(worker, [table], id=[1, 2], tags=[[1], [2, None]])

    types = "item.price:decimal(12,4), tags.element:string, labels:map, later:map"
    table.configure(worker, {"table.column.types": types, "table.column.renames": "qty:total"})
    items = [{"price": None, "n": 1}, {"price": 2.5, "n": 2}]
    expect(worker, [table], id=[1, 2], item=items, tags=[["1"], ["2", "x"]], labels=[[("a", 1)], [("b.c", 2)]])
    assert '{"item":{"price":false}}' in [row["_kafka_rest"] for row in table.read()]

    cluster.produce("plain", [json.dumps({"id": 3, "qty": 3, "later": {"z": "y"}})])
    expect(worker, [table], id=[1, 2, 3], total=[1, 2, 3])
    assert [("z", "y")] in [row["later"] for row in table.read()]


def test_columns_that_a_user_renames_or_drops_stay_so(tmp_path, cluster):
    def alter(changes):
        """Commits as another engine does. A column without a new name is dropped."""
        assert worker.stop() == 0
        folder = table.location / "metadata"
        version = int((folder / "version-hint.text").read_text())
        metadata = json.loads((folder / f"v{version}.metadata.json").read_text())
        [schema] = [one for one in metadata["schemas"] if one["schema-id"] == metadata["current-schema-id"]]

        fields = [one | {"name": name} for one in schema["fields"] if (name := changes.get(one["name"], one["name"]))]
        metadata["current-schema-id"] += 100
        metadata["schemas"].append(schema | {"schema-id": metadata["current-schema-id"], "fields": fields})
        (folder / f"v{version + 1}.metadata.json").write_text(json.dumps(metadata))
        worker.start()

    def send(id):
        cluster.produce("people", [{"key": str(id), "value": struct(id=id, price=id, ssn="secret")}])

    cluster.create_topic("people")
    table = LakeTable(tmp_path, "people", "Iceberg", table_mode="upsert")
    worker = Worker(tmp_path / "worker", cluster, [table.connector]).start()
    send(0)
    expect(worker, [table], id=[0])

    alter({"price": "cost", "ssn": None})
    for id in (1, 2):
        send(id)
        expect(worker, [table], id=range(id + 1), cost=range(id + 1))
    assert not any(word in str(table.read()) for word in ("secret", "price"))

    alter({"_kafka_key": "key"})
    eventually("the task stops", lambda: "rename `key` back" in str(worker.tasks(table.name)))


def test_a_decimal_becomes_a_string_also_if_an_earlier_version_created_it(tmp_path, cluster):
    def send(id, value, *names):
        digits = base64.b64encode(value.to_bytes(20)).decode()
        cluster.produce("long", [event(id, **dict.fromkeys(names, (decimal(65, 30), digits)))])
        expect(worker, [table], id=range(id + 1))

    cluster.create_topic("long")
    table = LakeTable(tmp_path, "long", "Iceberg", table_mode="changes")
    worker = Worker(tmp_path / "worker", cluster, [table.connector]).start()
    send(0, 10**30, "old")
    assert worker.stop() == 0
    for file in table.location.glob("metadata/*.metadata.json"):
        file.write_text(file.read_text().replace("klamm.columns", "unknown"))

    worker.start()
    send(1, 10**30, "old", "new")
    send(2, 10**30 + 1, "old", "new")
    assert (f"1.{1:030}",) * 2 in [(row["old"], row["new"]) for row in table.read()]


@pytest.mark.parametrize("server", SERVERS)
def test_a_poll_that_waits_for_a_migration_reads_the_new_column(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    lock, unlock = "lock tables migrated write", "unlock tables"
    waiting = "select 1 from information_schema.processlist where state like 'Waiting for table%'"
    if server == "postgres":
        lock, unlock = "lock table migrated", "commit"
        waiting = "select 1 from pg_locks where not granted"

    database.query("create table migrated (id int primary key)")
    database.query("insert into migrated values (1)")
    Worker(tmp_path, cluster, [source(database, table_whitelist="migrated", incrementing_column_name="id")]).start()
    payloads(cluster, "migrated", 1)

    with closing(database.connect()) as connection:
        run = connection.cursor().execute
        run("begin")
        run(lock)
        eventually("a poll waits", lambda: database.query(waiting))
        for statement in ["alter table migrated add n int", "insert into migrated values (2, 7)", unlock]:
            run(statement)
    assert payloads(cluster, "migrated", 2) == [{"id": 1}, {"id": 2, "n": 7}]


def test_an_older_schema_keeps_a_column_and_a_new_column_keeps_all_values(tmp_path, cluster, postgres):
    worker, replicas = start(tmp_path, cluster, postgres, "resent")
    mail = TEXT | {"default": "none"}
    cluster.produce("resent", [event(1), event(2, mail=(mail, "b")), event(3), event(4), event(5, mail=(mail, "e"))])
    mails = ["none", "b", "none", "none", "e"]
    expect(worker, replicas, id=range(1, 6), mail=mails)
    for replica in replicas:
        wait_for_complaint(worker, replica, "`mail` was missing")

    first = [event(6, mail=(mail, "f"), n=(INT, 6)), event(7, mail=(mail, "g"))]
    cluster.produce("resent", [*first, event(8, mail=(mail, "h"), x=(INT, 1), n=(INT, 8))])
    expect(worker, replicas, id=range(1, 9), n=[None] * 7 + [8], n__old_1=[None] * 5 + [6, None, None])


def test_the_binlog_position_tells_a_dropped_column_from_a_resent_record(tmp_path, cluster, postgres):
    worker, replicas = start(tmp_path, cluster, postgres, "logged")
    cluster.produce("logged", [event(1, pos=10, n=(TEXT, "a")), event(2, pos=20), event(3, pos=30, n=(TEXT, "c"))])
    expect(worker, replicas, id=[1, 2, 3], n=[None, None, "c"], n__old_1=["a", None, None])
    for replica in replicas:
        wait_for_complaint(worker, replica, "`n` may be `n__old_1`")

    cluster.produce("logged", [event(2, pos=20), event(4, pos=40, n=(TEXT, "d"))])
    expect(worker, replicas, id=[1, 2, 3, 4], n=[None, None, "c", "d"])


@pytest.mark.parametrize("server", SERVERS)
def test_polling_follows_a_column_that_is_replaced_between_two_polls(tmp_path, cluster, request, server):
    database = request.getfixturevalue(server)
    table = f"replaced_{server}"
    database.query(f"create table {table} (id int primary key, revision int not null, a int, b int)")
    database.query(f"insert into {table} values (1, 1, 5, 6), (2, 2, 5, 6)")

    polling = Polling(tmp_path / "source", cluster, database)
    cluster.create_topic(polling.topic(table))
    replicas = [DatabaseCopy(database, polling.topic(table), polling.sink_settings)]
    replicas += [LakeTable(tmp_path, polling.topic(table), format, table_mode="upsert") for format in FORMATS]
    connectors = [polling.connector([table]) | {"poll.interval.ms": 100}, *(replica.connector for replica in replicas)]
    worker = Worker(tmp_path / "worker", cluster, connectors).start()
    expect(worker, replicas, id=[1, 2], b=[6, 6])

    for change, columns in [
        ("drop b, add b int default 7", {"b": [7, 7]}),
        ("drop a, add a int", {"a": [None, None]}),
        ("add c int generated always as (nullif(id, 1)) stored", {"c": [None, 2]}),
    ]:
        database.query(f"alter table {table} {change}")
        expect(worker, replicas, id=[1, 2], **columns)
    assert cluster.count(polling.topic(table)) == 2


def test_a_truncate_that_only_seconds_order_is_reported(tmp_path, cluster):
    cluster.create_topic("seconds", 3)
    table = LakeTable(tmp_path, "seconds", "Iceberg", table_mode="changes")
    worker = Worker(tmp_path / "worker", cluster, [table.connector]).start()

    cluster.produce("seconds", [json.dumps({"op": "t", "source": {"ts_ms": 5000}})])
    wait_for_complaint(worker, table, "same second as a TRUNCATE")


def test_deferred_constraints_hold_at_the_end_of_a_batch(tmp_path, cluster, postgres):
    boss = "boss int references staff deferrable initially deferred"
    postgres.query(f"create table staff (id int primary key check (id > 0), {boss})")
    cluster.create_topic("staff")
    cluster.produce("staff", [struct(id=1, boss=2), struct(id=0, boss=1), struct(id=2, boss=1)])
    letters = {"errors_deadletterqueue_topic_name": "bad", "errors_deadletterqueue_topic_replication_factor": 1}
    Worker(tmp_path, cluster, [sink(postgres, topics="staff", batch_size=1, errors_tolerance="all", **letters)]).start()
    wait_for_rows(postgres, "select id from staff order by 1", [(1,), (2,)])

    cluster.produce("staff", [struct(id=3, boss=9), struct(id=4, boss=1)])
    assert [row["id"] for row in payloads(cluster, "bad", 2)] == [0, 3]
    wait_for_rows(postgres, "select id from staff order by 1", [(1,), (2,), (4,)])


@pytest.mark.parametrize("server", SERVERS)
def test_a_row_from_before_a_column_gets_its_default_if_it_arrives_second(tmp_path, cluster, server, request):
    cluster.create_topic("late", 2)
    copy = DatabaseCopy(request.getfixturevalue(server), "late", Debezium.sink_settings)
    worker = Worker(tmp_path / "worker", cluster, [copy.connector]).start()
    added = {"n": (INT | {"default": 7}, 1), "note": (TEXT | {"default": "it's"}, "b")}

    cluster.produce("late", [event(2, pos=2, **added) | {"partition": 0, "timestamp": 2000}])
    expect(worker, [copy], id=[2])
    cluster.produce("late", [event(1, pos=1) | {"partition": 1, "timestamp": 1000}])
    expect(worker, [copy], id=[1, 2], n=[7, 1], note=["it's", "b"])


@pytest.mark.long
def test_a_poll_of_mysql_names_columns_that_seem_replaced(tmp_path, cluster, mysql):
    def named():
        return set(re.findall(r"may have set the column (\w+)", trace(worker, "source")))

    mysql.query("create table swapped (id int primary key, a int, wide int, Price int, b int)")
    mysql.query("insert into swapped values (1, 1, 1, 1, 1)")
    connector = source(mysql, table_whitelist="swapped", incrementing_column_name="id")
    worker = Worker(tmp_path, cluster, [connector]).start()
    payloads(cluster, "swapped", 1)

    replaced = "drop a, drop b, drop Price, add a int, add price int, add b int default 7"
    mysql.query(f"alter table swapped add fresh int after id, modify wide bigint, {replaced}")
    eventually("the columns are named", lambda: named() == {"a", "b", "price"})


@pytest.mark.parametrize("server", SERVERS)
def test_a_dropped_column_loses_its_default(tmp_path, cluster, server, request):
    worker, [copy, *_] = start(tmp_path, cluster, request.getfixturevalue(server), "gone")
    dropped = {"n": (INT | {"default": 7}, 1), "note": (TEXT | {"default": "new"}, "a")}

    cluster.produce("gone", [event(1, pos=10, **dropped), event(2, pos=20)])
    expect(worker, [copy], id=[1, 2], n=[1, None], note=["a", None])
    assert copy.complaint(worker) == ""

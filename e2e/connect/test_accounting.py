"""The worker accounts for each record, and blames none for an error of the configuration or of a service."""

import datetime
import json
import threading

import table_readers
from confluent_kafka import TopicPartition
from harness import Cluster, Worker, eventually, http
from harness.prometheus import expect_alerts
from sink_helpers import DEAD_LETTERS, Proxy, avro, avro_values, trace
from test_worker import await_states, sink, source

REGISTRY = "value.converter.schema.registry.url"
NUMBER = [{"name": "n", "type": "long"}]
UNKNOWN_ID = b"\0\0\1\0\0\2"
# A line becomes a struct whose field `place` is null.
AS_ROW = {"transforms": "a,b", "transforms.a.type": "HoistField$Value", "transforms.a.field": "line"}
AS_ROW |= {"transforms.b.type": "InsertField$Value", "transforms.b.partition.field": "place"}


def losses(worker, name):
    return next((task.get("losses", {}) for task in worker.tasks(name)), {})


def total(worker, account, name, labels=""):
    series = f'klamm_task_{account}_total{{connector="{name}",task="0"{labels}}} '
    lines = worker.call("GET", "/metrics")[1].splitlines()
    return sum(int(line.removeprefix(series)) for line in lines if line.startswith(series))


def mirror(origin):
    settings = {"name": "mirror", "connector.class": "MirrorSourceConnector", "topics": "lines"}
    settings |= {"source.cluster.alias": "old", "source.cluster.bootstrap.servers": origin.bootstrap}
    return settings | {"replication.factor": 1, "offset-syncs.topic.replication.factor": 1}


def test_a_refused_schema_stops_a_tolerant_source_and_loses_nothing(tmp_path, cluster):
    cluster.create_topic("lines")
    avro_values(cluster, "lines", NUMBER, [{"n": 1}])
    (tmp_path / "in").write_text("a\nb\n")

    tolerant = source(tmp_path / "in") | avro(cluster) | AS_ROW | {"errors.tolerance": "all"}
    absent = tolerant | {"name": "absent", "value.converter.auto.register.schemas": False}
    wrong_id = absent | {"name": "id", "value.converter.use.schema.id": 999}
    worker = Worker(tmp_path, cluster, [tolerant, absent, wrong_id]).start()

    for name, cause in [("in", "compatibility level"), ("absent", "register it"), ("id", "no schema 999")]:
        await_states(worker, name, "RUNNING", "FAILED")
        assert cause in trace(worker, name) and "errors.tolerance" not in trace(worker, name)

    assert http("PUT", f"{cluster.registry}/config/lines-value", {"compatibility": "NONE"})[0] == 200
    worker.call("POST", "/connectors/in/tasks/0/restart")
    eventually("both lines arrive", lambda: cluster.count("lines") == 2)


def test_only_the_topics_own_registry_makes_an_id_unknown(tmp_path, cluster):
    other = Cluster(tmp_path / "other", registry=True).start()
    cluster.create_topic("lines")
    cluster.produce("lines", [UNKNOWN_ID, b"\0\xff\xff\xff\xff", *avro_values(cluster, "lines", NUMBER, [{"n": 1}])])
    is_up = threading.Event()

    with Proxy(cluster.registry, lambda _, forward: forward() if is_up.is_set() else (404, b"no backend")) as proxy:
        urls = {"proxy": proxy.url, "path": f"{cluster.registry}/wrong", "empty": other.registry}
        common = avro(cluster) | DEAD_LETTERS
        sinks = [sink(tmp_path / name, name=name) | common | {REGISTRY: url} for name, url in urls.items()]
        worker = Worker(tmp_path, cluster, sinks).start()

        eventually("all wait", lambda: all("check schema.registry.url" in trace(worker, name) for name in urls))
        expect_alerts([worker.url], "KlammConnectorFailing")
        assert cluster.count("dead") == 0

        is_up.set()
        eventually("the good record arrives", lambda: total(worker, "delivered_records", "proxy") == 1)

    assert total(worker, "rejected_records", "proxy", ',cause="VALUE_CONVERTER",field=""') == 2
    assert cluster.count("dead") == 2


def test_a_table_waits_at_a_wrong_registry_but_not_at_a_stray_binary_value(tmp_path, cluster):
    other = Cluster(tmp_path / "other", registry=True).start()
    values = {"typed": avro_values(cluster, "typed", NUMBER, [{"n": 1}]), "plain": ['{"n":1}', UNKNOWN_ID]}
    for topic, records in values.items():
        cluster.create_topic(topic)
        cluster.produce(topic, records)

    typed, plain = (table_readers.sink(one, tmp_path, "Delta", schema_registry_url=other.registry) for one in values)
    worker = Worker(tmp_path, cluster, [typed, plain]).start()
    table_readers.wait_for(worker, plain, rows=1, badRecords=1)
    eventually("the other waits", lambda: "check schema.registry.url" in trace(worker, typed["name"]))

    worker.call("PATCH", f"/connectors/{typed['name']}/config", {"schema.registry.url": cluster.registry})
    table_readers.wait_for(worker, typed, rows=1, badRecords=0)


def test_values_that_a_source_changes_are_counted_by_field(tmp_path, cluster):
    (tmp_path / "in").write_text("€\n€\n€\n")
    latin = {"value.converter.converter.encoding": "latin1"}
    choices = {"kept": {}, "accepted": latin | {"klamm.accept.changed.values": "replaced-character"}, "lossy": latin}
    for name in choices:
        cluster.create_topic(name)

    sources = [source(tmp_path / "in", name, name=name) | more for name, more in choices.items()]
    worker = Worker(tmp_path, cluster, sources).start()
    eventually("all is written", lambda: all(total(worker, "delivered_records", name) == 3 for name in choices))

    counts = [total(worker, "changed_values", name, f',cause="replaced-character",field="{name}"') for name in choices]
    assert counts == [0, 0, 3]
    eventually("the status has the field", lambda: "3 values of lossy" in trace(worker, "lossy"))
    expect_alerts([worker.url], "KlammConnectorChangingValues")


def test_a_mirror_counts_the_records_that_were_deleted_unread(tmp_path, cluster):
    cluster.create_topic("lines")
    cluster.produce("lines", ["a"] * 10)
    worker = Worker(tmp_path, cluster, [mirror(cluster)]).start()
    eventually("the first records are copied", lambda: total(worker, "delivered_records", "mirror") == 10)
    assert worker.stop() == 0

    cluster.produce("lines", ["b"] * 100)
    admin = cluster.admin()
    for deleted in admin.delete_records([TopicPartition("lines", 0, 100)]).values():
        deleted.result()

    worker.start()
    eventually("the status has the gap", lambda: "offsets 10 to 99 of lines-0" in trace(worker, "mirror"))
    assert total(worker, "expired_offsets", "mirror", ',topic="lines"') == 90
    expect_alerts([worker.url], "KlammConnectorDroppingRecords")


def jdbc_sink(cluster, database, topic):
    settings = {"name": topic, "topics": topic, "connector.class": "JdbcSinkConnector", "connection.url": database.url}
    settings |= {"connection.user": database.user, "connection.password": database.password}
    return settings | avro(cluster) | {"auto.create": True, "auto.evolve": True}


def test_microseconds_reach_time_columns_and_a_rejection_names_its_field(tmp_path, cluster, postgres):
    postgres.query("CREATE TABLE times (seen timestamptz NOT NULL, wall timestamp, plain bigint)")
    kinds = {"seen": "timestamp-micros", "wall": "local-timestamp-micros", "plain": "timestamp-micros"}
    fields = [{"name": name, "type": ["null", {"type": "long", "logicalType": kind}]} for name, kind in kinds.items()]
    row = dict.fromkeys(kinds, 1_700_000_000_123_456)
    cluster.create_topic("times")
    cluster.produce("times", avro_values(cluster, "times", fields, [row, row | {"seen": None}]))

    connector = jdbc_sink(cluster, postgres, "times") | DEAD_LETTERS
    worker = Worker(tmp_path, cluster, [connector]).start()
    rejections = eventually("a record is rejected", lambda: losses(worker, "times").get("rejections"))
    assert rejections == [{"cause": "TASK_PUT", "field": "seen", "records": 1}]

    time = datetime.datetime(2023, 11, 14, 22, 13, 20, 123456, datetime.UTC)
    [stored] = postgres.query("SELECT * FROM times")
    assert list(stored) == [time, time.replace(tzinfo=None), row["plain"]]


def test_the_remedy_for_a_free_form_object_gives_a_json_column(tmp_path, cluster, postgres):
    schema = {"type": "object", "properties": {"id": {"type": "integer"}, "labels": {"type": "object"}}}
    body = {"schemaType": "JSON", "schema": json.dumps(schema)}
    schema_id = http("POST", f"{cluster.registry}/subjects/free-value/versions", body)[1]["id"]
    cluster.create_topic("free")
    cluster.produce("free", [schema_id.to_bytes(5) + b'{"id":1,"labels":{"price":1.10}}'])

    connector = jdbc_sink(cluster, postgres, "free") | {"value.converter": "JsonSchemaConverter"}
    worker = Worker(tmp_path, cluster, [connector]).start()
    setting = "value.converter.klamm.untyped.as.json"
    eventually("the error names the setting", lambda: f"{setting}=true" in trace(worker, "free"))

    assert worker.call("PUT", "/connectors/free/config", connector | {setting: True})[0] == 200
    eventually("the record arrives", lambda: total(worker, "delivered_records", "free") == 1)
    [stored] = postgres.query("SELECT id, labels->>'price' FROM free")
    assert list(stored) == [1, "1.10"]

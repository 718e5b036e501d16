"""After a restore, new records have the offsets of lost ones. They must not replace those in a sink."""

import json

import pytest
import table_readers
import test_jdbc
import test_search_sink
import test_worker
from harness import Cluster, Worker, eventually, klamm
from sink_helpers import DEAD_LETTERS, committed
from test_table_identity import backed_up, with_backup
from test_worker_logs import bucket_sink, in_bucket

KEYS = {"key.converter": "org.apache.kafka.connect.storage.StringConverter"}
SCHEMA = {"type": "struct", "fields": [{"field": "n", "type": "int32"}]}
KEPT, LOST, NEW = range(10), range(10, 20), range(110, 130)


def produce(cluster, numbers):
    """A new record has the key of the lost one at its offset."""
    records = [{"key": str(n % 100), "value": json.dumps({"schema": SCHEMA, "payload": {"n": n}})} for n in numbers]
    cluster.produce("lines", records)


def run(tmp_path, cluster, sinks, end):
    worker = Worker(tmp_path / "worker", cluster, sinks).start()
    eventually(f"all are at {end}", lambda: all(committed(cluster, sink["name"]) == end for sink in sinks))
    assert worker.stop() == 0


def lose_and_restore(tmp_path, sinks, scope):
    cluster = with_backup(tmp_path)
    cluster.create_topic("lines")
    produce(cluster, KEPT)
    run(tmp_path, cluster, sinks, 10)

    time = backed_up(tmp_path)
    backed_up(tmp_path)
    produce(cluster, LOST)
    run(tmp_path, cluster, sinks, 20)

    if scope == "topic":
        klamm("topics", "delete", "lines", "-b", cluster.bootstrap)
        klamm("topics", "restore", "lines", "--time", time, "-b", cluster.bootstrap)
    else:
        cluster.kill()
        settings = {"klamm.restore.url": tmp_path / "backup", "klamm.restore.time": time}
        settings["klamm.bucket.url"] = tmp_path / "next-backup"
        cluster = Cluster(tmp_path / "restored", settings=settings).start()

    produce(cluster, NEW)
    run(tmp_path, cluster, sinks, 30)
    return cluster


@pytest.mark.parametrize("scope", ["cluster", pytest.param("topic", marks=pytest.mark.long)])
def test_rows_and_objects_of_lost_records_stay(tmp_path, postgres, scope):
    settings = {"topics": "lines", "pk_mode": "kafka", "insert_mode": "upsert", "table_name_format": f"of_{scope}"}
    rows = test_jdbc.sink(postgres, **settings) | KEYS
    cluster = lose_and_restore(tmp_path, [rows, bucket_sink(tmp_path)], scope)

    # A second reading finds the row of each record.
    run(tmp_path, cluster, [rows | {"name": "again"}], 30)
    assert [n for (n,) in postgres.query(f"select n from of_{scope} order by n")] == [*KEPT, *LOST, *NEW]
    assert sorted(json.loads(line)["payload"]["n"] for line in in_bucket(tmp_path)) == [*KEPT, *LOST, *NEW]


@pytest.mark.long
@pytest.mark.parametrize("ignores_keys", [True, False])
def test_documents_of_lost_records_neither_vanish_nor_win_in_silence(tmp_path, opensearch, ignores_keys):
    index = f"lines-{ignores_keys}".lower()
    router = {"transforms": "r", "transforms.r.type": "org.apache.kafka.connect.transforms.RegexRouter"}
    router |= {"transforms.r.regex": "lines", "transforms.r.replacement": index}
    sink = test_search_sink.sink(opensearch.url, "lines", KEYS | DEAD_LETTERS | router | {"key.ignore": ignores_keys})
    cluster = lose_and_restore(tmp_path, [sink], "cluster")

    stored = [document["n"] for document in test_search_sink.documents(opensearch, index).values()]
    rejected = [json.loads(record.value())["payload"]["n"] for record in cluster.consume("dead")]
    assert sorted(stored + rejected) == [*KEPT, *LOST, *NEW]
    assert len(rejected) == (0 if ignores_keys else len(LOST))


@pytest.mark.long
@pytest.mark.parametrize("is_recreated", [False, True])
def test_running_sinks_continue_after_an_undelete(tmp_path, is_recreated):
    cluster = with_backup(tmp_path)
    cluster.create_topic("lines")
    produce(cluster, KEPT)

    file = tmp_path / "out.txt"
    table = table_readers.sink("lines", tmp_path / "table", "Delta")
    worker = Worker(tmp_path / "worker", cluster, [test_worker.sink(file), table]).start()
    table_readers.wait_for(worker, table, rows=10)
    eventually("all is committed", lambda: committed(cluster, "out") == 10)

    klamm("topics", "delete", "lines", "-b", cluster.bootstrap)
    between = [50, 51] if is_recreated else []
    if is_recreated:
        cluster.create_topic("lines")
        produce(cluster, between)
        table_readers.wait_for(worker, table, rows=12)
        eventually("the new topic is committed", lambda: committed(cluster, "out") == 2)

    klamm("topics", "restore", "lines", "--replace", "-b", cluster.bootstrap)
    produce(cluster, NEW)
    eventually("all is committed", lambda: committed(cluster, "out") == committed(cluster, table["name"]) == 30)

    expected = [*KEPT, *between, *NEW]
    assert [json.loads(line)["payload"]["n"] for line in test_worker.read(file)] == expected
    table_readers.wait_for(worker, table, rows=len(expected))


@pytest.mark.long
def test_a_row_for_each_key_gets_its_restored_value(tmp_path):
    cluster = with_backup(tmp_path)
    cluster.create_topic("users", 1, {"cleanup.policy": "compact"})
    cluster.produce("users", [{"key": "a", "value": '{"n": 1}'}])
    time = backed_up(tmp_path)
    backed_up(tmp_path)

    cluster.produce("users", [{"key": key, "value": '{"n": 2}'} for key in "ab"])
    table = table_readers.sink("users", tmp_path / "table", "Delta")
    worker = Worker(tmp_path / "worker", cluster, [table]).start()
    table_readers.wait_for(worker, table, rows=2)

    klamm("topics", "restore", "users", "--replace", "--time", time, "-b", cluster.bootstrap)
    cluster.produce("users", [{"key": "c", "value": '{"n": 3}'}])
    location = table_readers.wait_for(worker, table, rows=3)["location"]
    assert table_readers.columns(table_readers.duckdb_delta(location), "n") == [(1,), (2,), (3,)]


@pytest.mark.long
def test_a_recreated_topic_replaces_no_row_and_no_object(tmp_path, postgres):
    cluster = with_backup(tmp_path)
    cluster.create_topic("lines")
    produce(cluster, KEPT)

    settings = {"topics": "lines", "pk_mode": "kafka", "insert_mode": "upsert", "table_name_format": "recreated"}
    rows = test_jdbc.sink(postgres, **settings) | KEYS
    worker = Worker(tmp_path / "worker", cluster, [rows, bucket_sink(tmp_path)]).start()
    eventually("all is committed", lambda: committed(cluster, rows["name"]) == committed(cluster, "bucket") == 10)

    klamm("topics", "delete", "lines", "-b", cluster.bootstrap)
    cluster.create_topic("lines")
    produce(cluster, [50, 51])
    eventually("the new topic is committed", lambda: committed(cluster, rows["name"]) == 2)
    eventually("the status has the remedy", lambda: "undelete" in str(worker.tasks("bucket")))

    klamm("topics", "restore", "lines", "--replace", "-b", cluster.bootstrap)
    produce(cluster, NEW)
    eventually("all is committed", lambda: committed(cluster, rows["name"]) == committed(cluster, "bucket") == 30)
    assert [n for (n,) in postgres.query("select n from recreated order by n")] == [*KEPT, 50, 51, *NEW]
    assert sorted(json.loads(line)["payload"]["n"] for line in in_bucket(tmp_path)) == [*KEPT, *NEW]

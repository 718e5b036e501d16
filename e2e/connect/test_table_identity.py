"""Tables beside other writers, and after restores, rollbacks, moves and mends."""

import datetime
import json
import re
import shutil
import uuid
from pathlib import Path

import pytest
from confluent_kafka import TopicPartition
from harness import Cluster, Worker, eventually, http, klamm
from sink_helpers import losses
from table_readers import READERS, columns, duckdb_delta, local, sink, wait_for


def produce(cluster, topic, ids, **more):
    cluster.produce(topic, [{"key": str(n), "value": json.dumps({"id": n} | more)} for n in ids])


def wait_for_fork(worker, connector):
    [notice] = eventually("the restore is reported", lambda: losses(worker, connector["name"], "notices"))
    assert "changes that the topic has lost" in notice["problem"]


def configure(worker, connector):
    settings = {name: str(value) for name, value in connector.items()}
    status, body = worker.call("PUT", f"/connectors/{connector['name']}/config", settings)
    assert status in (200, 201), body


def failure(worker, connector):
    def traces():
        return [task["trace"] for task in worker.tasks(connector["name"]) if task["state"] == "FAILED"]

    return eventually("the task fails", traces)[0]


def take_over(worker, connector):
    [token] = re.findall(r"table.takeover=(\S+)", failure(worker, connector))
    configure(worker, connector | {"table.takeover": token})
    eventually("the task runs", lambda: [task["state"] for task in worker.tasks(connector["name"])] == ["RUNNING"])


def check_ids(worker, connector, ids, **wanted):
    state = wait_for(worker, connector, rows=len(ids), **wanted)
    for read in READERS[connector["table.format"]]:
        assert sorted(row["id"] for row in read(state["location"])) == sorted(ids)
    return state


@pytest.mark.long
def test_another_writer_is_refused_until_it_takes_over(tmp_path, cluster):
    for topic, ids in [("east", [1, 2]), ("west", [10, 11, 12])]:
        cluster.create_topic(topic)
        produce(cluster, topic, ids)
    cluster.produce("east", [b"\0bad"])
    east = sink("east", tmp_path, "Delta", table_name="sales")
    west = sink("west", tmp_path, "Delta", table_name="sales")
    worker = Worker(tmp_path / "worker", cluster, [east]).start()
    wait_for(worker, east, rows=2, badRecords=1)

    for other, cause in [
        (west, "belongs to the connector east-Delta of the topic east"),
        (east | {"name": "twin"}, "belongs to the connector east-Delta"),
        (west | {"name": "errors", "table.name": "sales_errors"}, "has the rejected records of another table"),
    ]:
        configure(worker, other)
        assert cause in failure(worker, other)

    take_over(worker, west)
    wait_for(worker, west, rows=5)
    produce(cluster, "east", [3])
    take_over(worker, east)
    wait_for(worker, east, rows=6)

    # Its token has been used.
    produce(cluster, "west", [13])
    assert "belongs to the connector east-Delta" in failure(worker, west)
    check_ids(worker, east, [1, 2, 3, 10, 11, 12], badRecords=1)


def with_backup(tmp_path):
    settings = {"klamm.bucket.url": tmp_path / "backup", "klamm.backup.interval.ms": 1000}
    return Cluster(tmp_path / "source", settings=settings).start()


def backed_up(tmp_path):
    """Returns a time at which the backup has all records so far."""

    def latest():
        return klamm("backup", "describe", tmp_path / "backup", "-o", "json").stdout

    seen = set()
    eventually("further restore points", lambda: seen.add(latest()) or len(seen) > 3)
    return datetime.datetime.now(datetime.UTC).isoformat()


@pytest.mark.long
def test_a_restored_topic_doubles_no_row(tmp_path):
    cluster = with_backup(tmp_path)
    cluster.create_topic("orders", 3)
    produce(cluster, "orders", range(30))
    cluster.produce("orders", [{"key": "30", "value": b"\0bad"}])
    sinks = [sink("orders", tmp_path / name, name) for name in READERS]
    worker = Worker(tmp_path / "worker", cluster, sinks).start()
    time = backed_up(tmp_path)
    backed_up(tmp_path)
    produce(cluster, "orders", range(30, 40))
    for connector in sinks:
        wait_for(worker, connector, rows=40, badRecords=1)

    admin = cluster.admin()
    admin.delete_topics(["orders"])["orders"].result()
    klamm("topics", "restore", "orders", "--time", time, "-b", cluster.bootstrap)
    produce(cluster, "orders", range(100, 150))
    for connector in sinks:
        check_ids(worker, connector, [*range(40), *range(100, 150)], badRecords=1, notices=[])
        wait_for_fork(worker, connector)


@pytest.mark.long
def test_a_restored_cluster_goes_on_and_its_source_can_take_the_table_back(tmp_path):
    source = with_backup(tmp_path)
    source.create_topic("orders", 2)
    produce(source, "orders", range(10))
    sinks = [sink("orders", tmp_path / name, name) for name in READERS]
    first = Worker(tmp_path / "first", source, sinks).start()
    settings = {"klamm.restore.url": tmp_path / "backup", "klamm.restore.time": backed_up(tmp_path)}
    settings["klamm.bucket.url"] = tmp_path / "next-backup"
    backed_up(tmp_path)
    produce(source, "orders", range(10, 20))
    for connector in sinks:
        wait_for(first, connector, rows=20)

    restored = Cluster(tmp_path / "restored", settings=settings)
    for file in restored.folder.rglob("meta.properties"):
        file.write_text(re.sub(r"cluster.id=\S{8}", f"cluster.id={uuid.uuid4().hex[:8]}", file.read_text()))
    second = Worker(tmp_path / "second", restored.start(), sinks).start()
    eventually("the tasks read", lambda: second.output().count("the task has its partitions") >= len(sinks))

    # The source is seen to write before the restored cluster has a record.
    produce(source, "orders", [20])
    for connector in sinks:
        wait_for(first, connector, rows=21)
    produce(restored, "orders", range(100, 130))
    for connector in sinks:
        assert "still writes the table" in failure(second, connector)

    assert second.stop() == 0
    second.start()
    for connector in sinks:
        check_ids(second, connector, [*range(21), *range(100, 130)])

    produce(source, "orders", range(21, 70))
    for connector in sinks:
        take_over(first, connector)
        check_ids(first, connector, [*range(70), *range(100, 130)])


@pytest.mark.long
def test_a_restored_table_keeps_the_keys_whose_records_have_expired(tmp_path):
    source = with_backup(tmp_path)
    source.create_topic("users", 1, {"cleanup.policy": "compact,delete"})
    produce(source, "users", range(4), step=0)
    formats = ["Iceberg", "Delta"]
    old = [sink("users", tmp_path / "old" / name, name) for name in formats]
    first = Worker(tmp_path / "first", source, old).start()
    for connector in old:
        wait_for(first, connector, rows=4)
    admin = source.admin()
    [deleted] = admin.delete_records([TopicPartition("users", 0, 2)]).values()
    deleted.result()

    settings = {"klamm.restore.url": tmp_path / "backup", "klamm.restore.time": backed_up(tmp_path)}
    settings["klamm.bucket.url"] = tmp_path / "next-backup"
    backed_up(tmp_path)
    produce(source, "users", [1, 2, 4], step=1)
    for connector in old:
        wait_for(first, connector, rows=5)

    restored = Cluster(tmp_path / "restored", settings=settings).start()
    new = [sink("users", tmp_path / "new" / name, name, table_restore_url=tmp_path / "old" / name) for name in formats]
    second = Worker(tmp_path / "second", restored, new).start()
    for connector in new:
        wait_for_fork(second, connector)
    produce(restored, "users", [5], step=2)
    for name, connector in zip(formats, new, strict=True):
        location = wait_for(second, connector, rows=6)["location"]
        for read in READERS[name]:
            assert columns(read(location), "id", "step") == [(0, 0), (1, 1), (2, 0), (3, 0), (4, 1), (5, 2)]


def snapshot(folder):
    return {file: (file.stat().st_mtime_ns, file.read_bytes()) for file in folder.rglob("*") if file.is_file()}


@pytest.mark.long
def test_a_copied_table_goes_on_and_leaves_its_original_alone(tmp_path, cluster):
    def start(bucket):
        settings = {"table_snapshot_retention_ms": 0, "table_partition_by": "bucket(2, id)"}
        sinks = {name: sink("users", bucket / name, name, **settings) for name in READERS}
        return Worker(tmp_path / "worker", cluster, sinks.values()).start(), sinks

    def wait(rows):
        """Hudi keeps both rows of the key 0."""
        return [wait_for(worker, sinks[name], rows=rows + (name == "Hudi"), badRecords=1) for name in READERS]

    old, new = tmp_path / "old", tmp_path / "new"
    cluster.create_topic("users", 1, {"cleanup.policy": "compact,delete"})
    cluster.produce("users", [{"key": "x", "value": b"\0bad"}])
    produce(cluster, "users", range(9))
    worker, sinks = start(old)
    wait_for(worker, sinks["Iceberg"], rows=9)
    produce(cluster, "users", [0, 9])
    wait(10)
    assert worker.stop() == 0
    admin = cluster.admin()
    [deleted] = admin.delete_records([TopicPartition("users", 0, 12)]).values()
    deleted.result()

    before = snapshot(old)
    shutil.copytree(old, new)
    late = max(new.glob("Iceberg/tables/users/data/*[0-9a-f].parquet"))
    late.rename(tmp_path / "late")
    worker, sinks = start(new)
    eventually("the status has the cause", lambda: late.name in str(worker.tasks("users-Iceberg")))
    (tmp_path / "late").rename(late)
    for n in range(10, 14):
        produce(cluster, "users", [n])
        states = wait(n + 1)
    assert worker.stop() == 0
    assert snapshot(old) == before

    shutil.rmtree(old)
    for name, state in zip(READERS, states, strict=True):
        for read in READERS[name]:
            assert sorted(row["id"] for row in read(state["location"])) == [0] * (name == "Hudi") + [*range(14)]
            assert len(read(state["location"] + "_errors")) == 1


def test_bad_records_are_tried_again_after_a_mend(tmp_path, cluster):
    schema = json.dumps({"type": "record", "name": "User", "fields": [{"name": "id", "type": "long"}]})
    _, registered = http("POST", f"{cluster.registry}/subjects/users-value/versions", {"schema": schema})
    head = b"\0" + registered["id"].to_bytes(4)
    cluster.create_topic("users", 2)
    records = [{"key": str(n), "value": head + bytes([2 * n]), "headers": {"trace": "7"}} for n in range(3)]
    records += [{"key": "0", "value": '{"id": 10}'}, {"key": "1", "value": None}, {"key": "x", "value": head}]
    cluster.produce("users", records)
    appends = sink("users", tmp_path / "appends", "Hudi")
    upserts = sink("users", tmp_path / "upserts", table_mode="upsert")
    worker = Worker(tmp_path / "worker", cluster, [appends, upserts]).start()

    for connector, before, after in [(appends, 2, 5), (upserts, 1, 2)]:
        wait_for(worker, connector, rows=before, badRecords=4)
        for number in (1, 2):
            done = worker.output().count("tried again")
            configure(worker, connector | {"schema.registry.url": cluster.registry, "table.replay": number})
            eventually("the replay ends", lambda done=done: worker.output().count("tried again") > done)
            location = wait_for(worker, connector, rows=after, badRecords=1)["location"]

    rows = READERS["Iceberg"][0](location)
    assert columns(rows, "id", "_kafka_headers") == [(2, [{"key": "trace", "value": b"7"}]), (10, None)]


def test_change_events_are_tried_again_in_their_order(tmp_path, cluster):
    schema = {"schemaType": "JSON", "schema": '{"type": "object"}'}
    _, registered = http("POST", f"{cluster.registry}/subjects/users-value/versions", schema)
    unknown = b"\0" + registered["id"].to_bytes(4)
    steps = [
        (unknown, "c", 1, "truncated"),
        (unknown, "t", None, None),
        (b"", "c", 2, "deleted"),
        (unknown, "d", 2, None),
        (unknown, None, 2, None),
        (unknown, "c", 3, "large"),
        (unknown, "u", 3, "__debezium_unavailable_value"),
        (unknown, "no event", 3, None),
    ]
    records = []
    for lsn, (head, op, key, body) in enumerate(steps, 1):
        event = json.dumps({"op": op, "source": {"ts_ms": lsn, "lsn": lsn}, "after": {"id": key, "body": body}})
        records.append({"key": key and head + b'{"id":%d}' % key, "value": op and head + event.encode()})
    cluster.create_topic("users")
    cluster.produce("users", records)
    connector = sink("users", tmp_path / "lake", "Delta", table_mode="changes")
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    location = wait_for(worker, connector, rows=1, badRecords=7)["location"]

    configure(worker, connector | {"schema.registry.url": cluster.registry, "table.replay": 1})
    wanted = [(3, "large", 6)]
    eventually("the row is current", lambda: columns(duckdb_delta(location), "id", "body", "_kafka_offset") == wanted)
    wait_for(worker, connector, rows=1, badRecords=1, notices=[])


@pytest.mark.long
def test_delta_gets_its_rows_again_after_a_restore(tmp_path, cluster):
    from deltalake import DeltaTable

    cluster.create_topic("orders")
    produce(cluster, "orders", range(3))
    connector = sink("orders", tmp_path, "Delta")
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    location = wait_for(worker, connector, rows=3)["location"]
    early = DeltaTable(location).version()
    cluster.produce("orders", [b"\0bad", '{"id": 3, "new": true}'])
    wait_for(worker, connector, rows=4, badRecords=1)

    for n in (4, 5):
        DeltaTable(location).restore(early)
        DeltaTable(location).create_checkpoint()
        produce(cluster, "orders", [n])
        check_ids(worker, connector, range(n + 1), badRecords=1, lagSeconds=0)


@pytest.mark.long
def test_readers_apply_deletion_vectors(tmp_path, cluster):
    import pyarrow
    from deltalake import DeltaTable

    cluster.create_topic("users", 1, {"cleanup.policy": "compact"})
    produce(cluster, "users", range(100), step=0)
    connector = sink("users", tmp_path, "Delta", table_deletion_vectors=True, table_snapshot_retention_ms=0)
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    wait_for(worker, connector, rows=100)
    latest = dict.fromkeys(range(100), 0)
    for step in range(1, 12):
        changes = dict.fromkeys([step, 50 + step // 2, 100 + step], step)
        produce(cluster, "users", changes, step=step)
        latest |= changes
        location = wait_for(worker, connector, rows=len(latest))["location"]
    assert worker.stop() == 0

    assert list(Path(local(location)).glob("_delta_log/*.checkpoint.parquet"))
    assert pyarrow.table(DeltaTable(location).deletion_vectors()).num_rows > 0
    for rows in (duckdb_delta(location), pyarrow.table(DeltaTable(location).scan()).to_pylist()):
        assert columns(rows, "id", "step") == sorted(latest.items())

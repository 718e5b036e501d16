"""Which records a sink gets with default settings: the committed ones, each once."""

import time

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient
from harness import Cluster, Worker, eventually
from test_worker import await_states, read, sink


def test_a_sink_gets_only_committed_records(tmp_path, cluster):
    cluster.create_topic("lines")
    dirty = sink(tmp_path / "dirty", name="dirty") | {"consumer.override.isolation.level": "read_uncommitted"}
    worker = Worker(tmp_path, cluster, [sink(tmp_path / "out"), dirty]).start()

    producer = Producer(cluster.client_settings() | {"transactional.id": "writer"})
    producer.init_transactions(120)

    def begin(line):
        producer.begin_transaction()
        producer.produce("lines", line)
        producer.flush()
        eventually("read_uncommitted gets it", lambda: line in read(tmp_path / "dirty"))

    begin("aborted")
    producer.abort_transaction(120)
    begin("open")

    late = sink(tmp_path / "late", name="late") | {"consumer.override.auto.offset.reset": "latest"}
    assert worker.call("PUT", "/connectors/late/config", late)[0] == 201
    eventually("it has its start", lambda: worker.call("GET", "/connectors/late/offsets")[1]["offsets"])
    producer.produce("lines", "committed")
    producer.commit_transaction(120)

    for name in ("out", "late"):
        eventually("the transaction arrives", lambda name=name: "committed" in read(tmp_path / name))
        assert read(tmp_path / name) == ["open", "committed"]


@pytest.mark.long
def test_an_idle_sink_keeps_its_offsets_beyond_their_retention(tmp_path):
    retention = {"offsets.retention.minutes": 1, "offsets.retention.check.interval.ms": 500}
    cluster = Cluster(tmp_path / "cluster", settings=retention).start()
    cluster.create_topic("lines")
    cluster.produce("lines", [{"value": "old"}])

    names = ["pause", "stop", "fail", "deleted"]
    for name in names:
        (tmp_path / name).mkdir()
    sinks = {name: sink(tmp_path / name / "out", name=name) for name in names}
    worker = Worker(tmp_path, cluster, list(sinks.values())).start()
    eventually("all have the record", lambda: all(read(tmp_path / name / "out") for name in names))

    for name in ("pause", "stop"):
        worker.call("PUT", f"/connectors/{name}/{name}")
    worker.call("PUT", "/connectors/fail/config", sinks["fail"] | {"value.converter": "JsonConverter"})
    cluster.produce("lines", [{"value": "no JSON"}])
    await_states(worker, "fail", "RUNNING", "FAILED")
    await_states(worker, "pause", "PAUSED", "PAUSED")
    await_states(worker, "stop", "STOPPED")

    # This group is the last to become empty, so its end proves that the retention has passed for all.
    worker.call("DELETE", "/connectors/deleted")
    began = time.monotonic()
    eventually("the offsets expire", lambda: "connect-deleted" not in groups(cluster), 180, pause=1)
    assert time.monotonic() - began > 50

    for name in ("pause", "stop"):
        worker.call("PUT", f"/connectors/{name}/resume")
    worker.call("PUT", "/connectors/fail/config", sinks["fail"])
    for name in ("pause", "stop", "fail"):
        eventually("it goes on", lambda name=name: "no JSON" in read(tmp_path / name / "out"))
        assert read(tmp_path / name / "out") == ["old", "no JSON"], name


def groups(cluster):
    admin = AdminClient(cluster.client_settings())
    return [group.group_id for group in admin.list_consumer_groups().result().valid]

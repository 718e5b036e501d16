"""Restores and missed tombstones reach the status of their tasks, and a drill starts none."""

import json

import pytest
import test_jdbc
from harness import Cluster, Worker, eventually, klamm
from sink_helpers import accept, committed, losses, trace
from test_audit import ANN, Secured
from test_restored_sinks import KEYS, SCHEMA
from test_table_identity import backed_up, with_backup
from test_worker import append, await_states, read, sink, source
from test_worker_group import GROUP
from test_worker_logs import bucket_sink


def problems(worker, name):
    return " ".join(notice["problem"] for notice in losses(worker, name, "notices"))


def await_lines(tmp_path, *numbers):
    append(tmp_path / "in", numbers)
    eventually(f"{numbers} arrive", lambda: f"ä{numbers[-1]}" in read(tmp_path / "out"))


def start_files(tmp_path, cluster, settings=None):
    return Worker(tmp_path / "worker", cluster, [source(tmp_path / "in"), sink(tmp_path / "out")], settings).start()


def pass_a_restore_point(tmp_path, settings=None):
    cluster = with_backup(tmp_path)
    cluster.create_topic("lines")
    worker = start_files(tmp_path, cluster, settings)
    await_lines(tmp_path, 1, 2)
    eventually("they are committed", lambda: committed(cluster, "out") == 2)

    moment = backed_up(tmp_path)
    backed_up(tmp_path)
    await_lines(tmp_path, 3)
    assert not problems(worker, "in") and not problems(worker, "out")
    return cluster, worker, moment


@pytest.mark.long
def test_a_rewound_topic_is_reported_once_by_its_source_and_its_sink(tmp_path):
    cluster, worker, moment = pass_a_restore_point(tmp_path)
    klamm("topics", "restore", "lines", "--replace", "--time", moment, "-b", cluster.bootstrap)

    for name in ("in", "out"):
        eventually(f"{name} reports it", lambda name=name: "lines was restored" in problems(worker, name))
        accept(worker, name)
        eventually("it is dismissed", lambda name=name: not problems(worker, name))

    await_lines(tmp_path, 4)
    assert stored_problems(worker, "in", "out") == ["", ""]


def stored_problems(worker, *names):
    """A new task shows the notices of the last one at once."""
    assert worker.stop() == 0
    worker.start()
    for name in names:
        await_states(worker, name, "RUNNING", "RUNNING")
    return [problems(worker, name) for name in names]


@pytest.mark.long
@pytest.mark.parametrize("settings", [{}, GROUP], ids=["standalone", "distributed"])
def test_a_drill_needs_consent_and_a_restored_cluster_is_reported(tmp_path, settings):
    cluster, worker, moment = pass_a_restore_point(tmp_path, settings)
    assert worker.stop() == 0
    cluster.kill()

    restore = {"klamm.restore.url": tmp_path / "backup", "klamm.restore.time": moment}
    restored = Cluster(tmp_path / "restored", settings=restore).start()
    append(tmp_path / "in", [4])
    worker = start_files(tmp_path, restored, settings)
    eventually("both wait", lambda: all("klamm.run.in.drill" in trace(worker, name) for name in ("in", "out")))
    assert restored.count("lines") == 2 and worker.stop() == 0

    worker = start_files(tmp_path, restored, settings | {"klamm.run.in.drill": True})
    await_lines(tmp_path, 5)
    eventually("the sink reports it", lambda: "lines was restored" in problems(worker, "out"))

    # The offsets of a group are restored too, so its source sends the third line again.
    assert restored.count("lines") == (5 if settings else 4)
    assert ("lines was restored" in stored_problems(worker, "in")[0]) == (not settings)


@pytest.mark.long
def test_a_worker_without_permissions_recognizes_a_drill(tmp_path):
    with_backup(tmp_path).create_topic("lines")
    backed_up(tmp_path)
    drill = Secured(tmp_path / "drill", {"klamm.restore.url": tmp_path / "backup"})

    bob = {name: value.replace('"ann"', '"bob"') for name, value in ANN.items()}
    bob |= {f"{client}.{name}": bob[name] for name in bob for client in ("consumer", "admin")}
    worker = Worker(tmp_path / "worker", drill, [sink(tmp_path / "out")], bob).start()
    assert "klamm.run.in.drill" in eventually("the task waits", lambda: trace(worker, "out"))


@pytest.mark.long
def test_only_a_sink_that_was_away_for_too_long_reports_tombstones(tmp_path, postgres):
    def row(key):
        return {"key": key, "value": json.dumps({"schema": SCHEMA, "payload": {"n": 1}})}

    def is_compacted(topic, left):
        cluster.produce(topic, [row("filler")])
        return [record.value() for record in cluster.consume(topic) if record.key() == b"gone"] == left

    def copy(name, topic):
        own = {"pk_mode": "record_key", "pk_fields": "id", "insert_mode": "upsert", "delete_enabled": True}
        return test_jdbc.sink(postgres, name, topics=topic, table_name_format=name, **own) | KEYS

    def catch_up(sinks):
        worker = Worker(tmp_path / "worker", cluster, sinks).start()
        ends = {one["name"]: cluster.count(one["topics"]) for one in sinks}
        eventually("all is committed", lambda: all(committed(cluster, name) == end for name, end in ends.items()))
        return worker

    cluster = Cluster(tmp_path / "cluster", settings={"log.cleaner.backoff.ms": 100}).start()
    compact = {"cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": 0}
    for topic, retention in [("short", 2000), ("patient", 3_600_000)]:
        cluster.create_topic(topic, 1, compact | {"delete.retention.ms": retention})
        cluster.produce(topic, [row("gone")])

    sinks = [copy("late", "short"), copy("timely", "patient")]
    assert catch_up(sinks).stop() == 0
    for topic in ("short", "patient"):
        cluster.produce(topic, [row("gone"), {"key": "gone", "value": None}])
    eventually("the cleaner has run", lambda: is_compacted("patient", [None]) and is_compacted("short", []))

    late, *others = stored_problems(catch_up([*sinks, copy("fresh", "short")]), "late", "timely", "fresh")
    assert "missed tombstones" in late and others == ["", ""]


def test_a_second_export_to_one_directory_is_reported(tmp_path, cluster):
    cluster.create_topic("lines")
    cluster.produce("lines", ["line"] * 10)

    for name, is_reported in [("first", False), ("second", True), ("first", False)]:
        worker = Worker(tmp_path / name, cluster, [bucket_sink(tmp_path) | {"name": name}]).start()
        eventually("all is committed", lambda name=name: committed(cluster, name) == 10)
        assert ("has exported lines" in stored_problems(worker, name)[0]) == is_reported
        assert worker.stop() == 0

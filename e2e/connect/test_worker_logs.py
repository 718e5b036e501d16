"""Sinks whose topic is created again, loses records, or comes back from a backup."""

import shutil
import signal

import pytest
from confluent_kafka import TopicPartition
from harness import Cluster, Worker, eventually
from test_worker import STRINGS, read, sink

KINDS = ["klamm", pytest.param("kafka", marks=pytest.mark.long)]


def values(prefix, count):
    return [f"{prefix}{n}" for n in range(count)]


def bucket_sink(folder):
    own = {"name": "bucket", "connector.class": "klamm.BucketSink", "topics": "lines", "bucket.url": folder / "lake"}
    return own | {"format.class": "ByteArrayFormat", "flush.size": 10} | STRINGS


def in_bucket(folder):
    return sorted(line for file in (folder / "lake").rglob("*.bin") for line in read(file))


def start(folder, cluster):
    return Worker(folder, cluster, [sink(folder / "out.txt"), bucket_sink(folder)]).start()


def await_commits(worker, offset):
    def committed(name):
        found = worker.call("GET", f"/connectors/{name}/offsets")[1].get("offsets", [])
        return [one["offset"]["kafka_offset"] for one in found]

    eventually(f"both are at {offset}", lambda: committed("out") == committed("bucket") == [offset])


def check_fork(folder, worker, expected):
    eventually("the file has each record", lambda: read(folder / "out.txt") == expected)
    eventually("the bucket has each record", lambda: in_bucket(folder) == sorted(expected))
    assert "lines-0 was cut before the offset 50" in worker.output()


@pytest.mark.parametrize("kind", KINDS)
def test_a_new_topic_is_read_from_its_start(tmp_path, kind):
    cluster = Cluster(tmp_path / "cluster", kind=kind).start()
    cluster.create_topic("lines")
    cluster.produce("lines", values("old", 50))
    worker = start(tmp_path, cluster)
    await_commits(worker, 50)

    worker.signal(signal.SIGSTOP)
    admin = cluster.admin()
    admin.delete_topics(["lines"])["lines"].result()
    cluster.create_topic("lines")
    cluster.produce("lines", values("new", 80))
    worker.signal(signal.SIGCONT)

    eventually("all arrive", lambda: read(tmp_path / "out.txt") == values("old", 50) + values("new", 80))
    eventually("the status has the cause", lambda: "earlier topic" in str(worker.tasks("bucket")))
    assert in_bucket(tmp_path) == sorted(values("old", 50))


def test_expired_records_are_counted(tmp_path, cluster):
    cluster.create_topic("lines")
    cluster.produce("lines", values("a", 10))
    worker = start(tmp_path, cluster)
    await_commits(worker, 10)
    worker.stop()

    cluster.produce("lines", values("b", 20))
    admin = cluster.admin()
    [deletion] = admin.delete_records([TopicPartition("lines", 0, 20)]).values()
    deletion.result()
    worker.start()
    await_commits(worker, 30)
    assert read(tmp_path / "out.txt") == values("a", 10) + values("b", 20)[10:]
    assert 'sink_task_gap_total{connector="out",task="0"} 1\n' in worker.call("GET", "/metrics")[1]


@pytest.mark.long
@pytest.mark.parametrize("kind", ["klamm", "kafka"])
def test_running_sinks_continue_where_the_log_was_cut(tmp_path, kind):
    settings = {"klamm.durability": "replicated"} if kind == "klamm" else {}  # the journal would restore the records
    cluster = Cluster(tmp_path / "cluster", kind=kind, settings=settings).start()
    cluster.create_topic("lines")
    cluster.produce("lines", values("kept", 25))
    [log] = cluster.folder.rglob("lines-0/*.log")
    size = log.stat().st_size
    cluster.produce("lines", values("lost", 25))
    worker = start(tmp_path, cluster)
    await_commits(worker, 50)

    worker.signal(signal.SIGSTOP)
    cluster.kill()
    log.write_bytes(log.read_bytes()[:size])
    cluster.start()
    cluster.produce("lines", values("new", 40))
    worker.signal(signal.SIGCONT)
    check_fork(tmp_path, worker, values("kept", 25) + values("lost", 25) + values("new", 40))


@pytest.mark.long
def test_sinks_continue_at_the_end_of_a_backup(tmp_path):
    backup = {"klamm.bucket.url": tmp_path / "backup", "klamm.backup.interval.ms": 1000}
    cluster = Cluster(tmp_path / "first", settings=backup).start()
    cluster.create_topic("lines")
    cluster.produce("lines", values("kept", 20))
    worker = start(tmp_path, cluster)
    await_commits(worker, 20)
    worker.stop()
    cluster.nodes[0].stop()
    shutil.copytree(tmp_path / "backup", tmp_path / "copy")

    cluster.start()
    cluster.produce("lines", values("lost", 30))
    worker.start()
    await_commits(worker, 50)
    worker.stop()
    cluster.kill()

    settings = {"klamm.restore.url": tmp_path / "copy", "klamm.bucket.url": tmp_path / "next-backup"}
    restored = Cluster(tmp_path / "second", settings=settings).start()
    eventually("the topic is back", lambda: "lines" in restored.admin().list_topics().topics)
    restored.produce("lines", values("new", 40))
    check_fork(tmp_path, start(tmp_path, restored), values("kept", 20) + values("lost", 30) + values("new", 40))

"""Restore points with late partitions, excluded topics, holds, and the history of an earlier version."""

import json
import tarfile
from pathlib import Path
from shutil import copytree, rmtree

import pytest
from buckets import KEEPS_HISTORY, cluster_with, configure, metric, stop, values, wait_for_backup, wait_for_error
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic
from harness.klamm import klamm
from harness.processes import eventually, http
from test_history import VALUES, is_in_bucket, open_large_transaction, topics, trim


def describe(lake, *arguments):
    return json.loads(klamm("backup", "describe", lake, *arguments, "-o", "json").stdout)


def offsets(described):
    return {one["topic"]: one["offsets"] for one in described["topics"]}


def backup(cluster, *arguments, check=True):
    return klamm("backup", *arguments, "-b", cluster.bootstrap, check=check)


def refusal(cluster, text):
    cluster.nodes[0].start()
    error = wait_for_error(cluster, text)
    cluster.kill()
    return error


@pytest.mark.long
def test_an_offline_partition_holds_back_no_other_topic(tmp_path):
    lake = tmp_path / "lake"
    cluster = cluster_with(tmp_path / "first", lake, size=3, settings=KEEPS_HISTORY).start()
    admin = cluster.admin()
    for name, replicas in {"scratch": [3], "payments": [1, 2, 3]}.items():
        admin.create_topics([NewTopic(name, 1, replica_assignment=[replicas])])[name].result()
        cluster.produce(name, VALUES[:10])

    # the commit reaches only one of its partitions
    producer = Producer(cluster.client_settings() | {"transactional.id": "both", "transaction.timeout.ms": 600_000})
    producer.init_transactions(120)
    producer.begin_transaction()
    producer.produce("scratch", VALUES[10])
    producer.produce("payments", VALUES[10])
    producer.flush(120)
    wait_for_backup(cluster)
    cluster.nodes.pop().stop()
    producer.commit_transaction(120)

    cluster.produce("payments", VALUES[11:])
    eventually("a point has the records and the marker", lambda: offsets(describe(lake))["payments"] == 101)
    eventually("only scratch is late", lambda: len(describe(lake)["latePartitions"]) == 1)
    topics(cluster, "restore", "payments", "--as", "copy")
    assert values(cluster, "copy") == VALUES
    assert "scratch-0 ends at offset 11" in topics(cluster, "restore", "scratch", "--as", "x", check=False).stderr
    topics(cluster, "restore", "scratch", "--as", "x", "--accept-loss")
    assert values(cluster, "x") == VALUES[:10]
    stop(cluster)
    klamm("backup", "verify", lake)

    newest = cluster_with(tmp_path / "newest", source=lake)
    error = refusal(newest, "scratch-0 ends at offset 11")
    assert "payments" not in error and "can be torn" in error
    configure(newest, {"klamm.restore.accept.loss": True}).start()
    assert [values(newest, "payments"), values(newest, "scratch")] == [VALUES, VALUES[:10]]
    assert "accepted loss: scratch-0" in http("GET", f"{newest.http[0]}/bucketz")[1]

    time = error.split("klamm.restore.time=")[1].split(",")[0]
    exact = cluster_with(tmp_path / "exact", source=lake, settings={"klamm.restore.time": time}).start()
    assert values(exact, "payments") == values(exact, "scratch") == VALUES[:10]


def test_a_large_transaction_delays_only_its_own_topic(tmp_path):
    lake = tmp_path / "lake"
    cluster = cluster_with(tmp_path / "cluster", lake, settings=KEEPS_HISTORY).start()
    cluster.create_topic("payments")
    producer = open_large_transaction(cluster)
    [late] = eventually("a partition is late", lambda: describe(lake)["latePartitions"])
    assert late.startswith("events-0 ends at offset 10")

    cluster.produce("payments", VALUES)
    topics(cluster, "delete", "payments")
    topics(cluster, "restore", "payments")
    assert values(cluster, "payments") == VALUES

    during = describe(lake)["time"]

    def offered_time():
        error = topics(cluster, "restore", "events", "--time", during, "--as", "copy", check=False).stderr
        return error.split("--time ")[1].split()[0]

    # the first point that lacked the partition becomes exact when the uploads end
    before = offered_time()
    producer.commit_transaction(120)
    wait_for_backup(cluster)
    assert offered_time() > before
    topics(cluster, "restore", "events", "--time", offered_time(), "--as", "copy")
    assert values(cluster, "copy") == VALUES


def test_an_excluded_topic_leaves_the_bucket_and_is_restored_empty(tmp_path):
    lake = tmp_path / "lake"
    cluster = cluster_with(tmp_path / "first", lake, settings={"klamm.bucket.archive.interval.ms": 1000}).start()
    cluster.create_topic("never", config={"klamm.backup.exclude": "true"})
    cluster.create_topic("paused")
    for topic in ("never", "paused"):
        cluster.produce(topic, [f"<{topic}>"])
    eventually("a record has an object", lambda: list(lake.glob("**/*.records")))

    topics(cluster, "alter", "paused", "-c", "klamm.backup.exclude=true")
    eventually("the object is deleted", lambda: not list(lake.glob("**/*.records")))
    assert "klamm.backup.exclude" in topics(cluster, "restore", "never", "--as", "copy", check=False).stderr
    topics(cluster, "alter", "paused", "-c", "klamm.backup.exclude=false")
    wait_for_backup(cluster)
    stop(cluster)
    assert not is_in_bucket(lake, b"<never>")

    restored = cluster_with(tmp_path / "second", tmp_path / "own", lake).start()
    assert [values(restored, "never"), values(restored, "paused")] == [[], [b"<paused>"]]
    assert restored.count("never") == 1
    eventually("the restore ends", lambda: metric(restored.http[0], "klamm_restoring") == 0)


def test_a_held_point_outlives_the_history(tmp_path):
    lake = tmp_path / "lake"
    cluster = cluster_with(tmp_path / "cluster", lake).start()
    cluster.create_topic("events")
    cluster.produce("events", VALUES)
    wait_for_backup(cluster)
    hold = json.loads(backup(cluster, "hold", "audit", "-o", "json").stdout)
    trim(cluster, "events", 100)

    assert json.loads(backup(cluster, "holds", "-o", "json").stdout) == [hold]
    for arguments, text in [
        (["hold", "audit"], "keeps another point"),
        (["hold", "a b"], "the name of a hold"),
        (["hold", "--time", "1h"], "history begins at"),
        (["hold", "--time", "2999-01-01"], "future"),
        (["release", "other"], "no such hold"),
    ]:
        assert text in backup(cluster, *arguments, check=False).stderr

    entries = len(list(lake.glob("**/*.entry")))
    eventually("three histories have passed", lambda: len(list(lake.glob("**/*.entry"))) > entries + 18)
    assert describe(lake)["earliestTime"] == hold["time"]
    topics(cluster, "restore", "events", "--time", hold["time"], "--as", "copy")
    assert values(cluster, "copy") == VALUES

    backup(cluster, "release", "audit")
    eventually("the point expires", lambda: describe(lake)["earliestTime"] > hold["time"])


@pytest.mark.parametrize("lacking", ["journal", pytest.param("point", marks=pytest.mark.long)])
def test_a_bucket_without_its_newest_objects_names_a_complete_time(tmp_path, lacking):
    lake = tmp_path / "lake"
    settings = KEEPS_HISTORY | {"klamm.bucket.archive.interval.ms": 600_000}
    cluster = cluster_with(tmp_path / "first", lake, settings=settings).start()
    cluster.create_topic("events")
    cluster.produce("events", VALUES)
    for _ in range(2):
        wait_for_backup(cluster)
    replicated = set(lake.glob(f"**/*.{lacking}"))
    cluster.produce("events", ["lost"])
    stop(cluster)
    for path in set(lake.glob(f"**/*.{lacking}")) - replicated:
        path.unlink()

    restored = cluster_with(tmp_path / "second", source=lake)
    time = refusal(restored, "is complete: restore that time").split("The restore point of ")[1].split()[0]
    assert values(configure(restored, {"klamm.restore.time": time}).start(), "events") == VALUES


def test_a_history_of_84087ec0_is_restored_and_continued(tmp_path):
    """`write_history_fixture.py` wrote the archive. It must never be written again."""
    with tarfile.open(Path(__file__).parent / "history-84087ec0.tar.gz") as archive:
        archive.extractall(tmp_path)
    lake = tmp_path / "lake"
    before = (tmp_path / "time").read_text()

    def restored(name, time):
        cluster = cluster_with(tmp_path / name, source=lake, settings={"klamm.restore.time": time}).start()
        found = [values(cluster, topic) for topic in ("events", "state", "deleted")]
        cluster.kill()
        return found

    assert restored("untouched", before) == [VALUES[:10]] * 3

    cluster = cluster_with(tmp_path / "upgraded", lake, settings=KEEPS_HISTORY)
    rmtree(cluster.folder / "node-1/data")
    copytree(tmp_path / "data", cluster.folder / "node-1/data")
    cluster.start().produce("events", VALUES[20:])
    topics(cluster, "restore", "deleted")
    wait_for_backup(cluster)
    stop(cluster)

    klamm("backup", "verify", lake)
    assert restored("earlier", before) == [VALUES[:10]] * 3
    assert restored("latest", None) == [VALUES[5:], VALUES[:10] + [b"wrong"], VALUES[:10]]


def test_a_lineage_and_a_hold_of_b3454a48_are_kept(tmp_path):
    """`write_lineage_fixture.py` wrote the archive. It must never be written again."""
    with tarfile.open(Path(__file__).parent / "lineage-b3454a48.tar.gz") as archive:
        archive.extractall(tmp_path)
    lake = tmp_path / "lake"

    cluster = cluster_with(tmp_path / "upgraded", lake)
    rmtree(cluster.folder / "node-1/data")
    copytree(tmp_path / "data", cluster.folder / "node-1/data")
    assert values(cluster.start(), "events") == VALUES[:20]
    assert "audit" in backup(cluster, "holds").stdout

    # The history has no length, so only the hold keeps the deleted topic.
    doctor = ["doctor", "--seconds=0", "-b", cluster.bootstrap]
    eventually("the history ends at the hold", lambda: "audit" in klamm(*doctor).stdout)
    topics(cluster, "restore", "held")
    assert values(cluster, "held") == VALUES[:10]
    wait_for_backup(cluster)
    stop(cluster)

    restored = cluster_with(tmp_path / "restored", source=lake).start()
    assert values(restored, "events") == VALUES[:20]
    metadata = b"".join(path.read_bytes() for path in restored.folder.glob("node-1/data/__cluster_metadata-0/*.log"))
    assert b"klamm.restored.lineage.1798921318398.0\x0310" in metadata  # the first fork ends at offset 10

"""Buckets and volumes that do not match, and the remedies that the errors name."""

import re
import shutil

import pytest
from buckets import TIERED, cluster_with, configure, stop, values, wait_for_backup, wait_for_error, wait_until_tiered
from confluent_kafka import TopicPartition
from harness.klamm import klamm
from harness.processes import eventually

VALUES = [f"{number:06}".ljust(1000, "x").encode() for number in range(3000)]


def tiered_cluster(tmp_path, **options):
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake", **options).start()
    cluster.create_topic("events", config=TIERED)
    cluster.produce("events", VALUES)
    wait_until_tiered(cluster, "events")
    wait_for_backup(cluster)
    return cluster


def contents(folder):
    return {path: path.read_bytes() for path in folder.glob("cluster/**/*") if path.is_file()}


def take_over(cluster, error):
    stop(cluster)
    return configure(cluster, {"klamm.bucket.takeover": re.search(r"takeover=(\w+)", error)[1]}).start()


def check_backup(cluster, lake, expected):
    cluster.produce("events", ["last"])
    wait_for_backup(cluster)
    assert values(cluster, "events") == [*expected, b"last"]
    stop(cluster)
    assert values(cluster_with(lake.parent / "restored", source=lake).start(), "events") == [*expected, b"last"]


@pytest.mark.parametrize("is_stopped", [True, pytest.param(False, marks=pytest.mark.long)])
def test_a_bucket_is_moved_as_the_guide_says(tmp_path, is_stopped):
    cluster = tiered_cluster(tmp_path)
    new = tmp_path / "new"
    cluster.nodes[0].stop()
    shutil.copytree(tmp_path / "lake", new)
    cluster.start().produce("events", VALUES)
    stop(cluster)

    wait_for_error(configure(cluster, {"klamm.bucket.url": new}).start(), "is behind this cluster")
    if is_stopped:
        stop(cluster)
    shutil.copytree(tmp_path / "lake", new, dirs_exist_ok=True, ignore=shutil.ignore_patterns("history"))
    shutil.copytree(tmp_path / "lake/cluster/history", new / "cluster/history", dirs_exist_ok=True)
    klamm("backup", "verify", new)
    shutil.rmtree(tmp_path / "lake")
    check_backup(cluster.start(), new, VALUES * 2)


@pytest.mark.long
def test_older_volumes_write_nothing_until_they_take_over(tmp_path):
    cluster = tiered_cluster(tmp_path)
    data = cluster.folder / "node-1/data"
    stop(cluster)
    shutil.copytree(data, tmp_path / "snapshot")
    cluster.start().produce("events", ["of the original"] * 10)
    eventually("it is archived", lambda: any(b"original" in one.read_bytes() for one in tmp_path.glob("**/*.records")))
    stop(cluster)
    shutil.rmtree(data)
    (tmp_path / "snapshot").rename(data)

    before = contents(tmp_path / "lake")
    cluster.start().produce("events", ["of the copy"] * 20)
    error = wait_for_error(cluster, "is ahead of this cluster")
    assert contents(tmp_path / "lake") == before
    check_backup(take_over(cluster, error), tmp_path / "lake", VALUES + [b"of the copy"] * 20)


@pytest.mark.long
@pytest.mark.parametrize("is_tiered", [True, False])
def test_a_lost_object_is_uploaded_again_from_the_disk(tmp_path, is_tiered):
    def holders():
        return [path for path in tmp_path.glob("lake/**/*.records") if VALUES[0] in path.read_bytes()]

    settings = {"log.retention.check.interval.ms": 600_000}
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake", settings=settings).start()
    cluster.create_topic("events", config=TIERED if is_tiered else {})
    cluster.produce("events", VALUES)
    wait_for_backup(cluster)
    stop(cluster)
    [lost] = holders()
    lost.unlink()

    configure(cluster, {"log.retention.check.interval.ms": 500}).start()
    eventually("the backup is whole", lambda: klamm("backup", "verify", tmp_path / "lake", check=False).returncode == 0)
    assert holders()
    if is_tiered:
        wait_until_tiered(cluster, "events")
    check_backup(cluster, tmp_path / "lake", VALUES)


@pytest.mark.long
def test_a_lost_history_needs_consent(tmp_path):
    cluster = tiered_cluster(tmp_path)
    stop(cluster)
    shutil.rmtree(tmp_path / "lake/cluster/history")
    error = wait_for_error(cluster.start(), "is behind this cluster")
    check_backup(take_over(cluster, error), tmp_path / "lake", VALUES)


@pytest.mark.long
@pytest.mark.parametrize("remedy", ["put back", "delete records"])
def test_a_lost_head_is_rebuilt_when_its_objects_are_there(tmp_path, remedy):
    cluster = tiered_cluster(tmp_path)
    stop(cluster)
    [head] = tmp_path.glob("lake/**/head")
    [first] = [path for path in head.parent.glob("*.records") if VALUES[0] in path.read_bytes()]
    head.unlink()
    first.rename(tmp_path / "first")

    error = wait_for_error(cluster.start(), "lacks the records 0 to")
    start = 0
    if remedy == "put back":
        (tmp_path / "first").rename(first)
    else:
        start = int(re.search(r"before offset (\d+)", error)[1])
        admin = cluster.admin()
        next(iter(admin.delete_records([TopicPartition("events", 0, start)]).values())).result()
    check_backup(cluster, tmp_path / "lake", VALUES[start:])

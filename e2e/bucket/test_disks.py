"""What a bucket does for the disks: retention, and the repair of damaged records."""

import time

import pytest
from buckets import TIERED, backup_age, cluster_with, segments, wait_for_backup, wait_until_tiered
from confluent_kafka import KafkaException
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource
from harness.processes import eventually

VALUES = [f"{number:06}".ljust(1000, "x").encode() for number in range(3000)]
HOUR_MS = 3_600_000


def records_at(hours_from_now):
    timestamp = int(time.time() * 1000 + hours_from_now * HOUR_MS)
    return [{"value": value, "timestamp": timestamp} for value in VALUES]


def set_retention(cluster, topic, ms):
    admin = cluster.admin()
    entry = ConfigEntry("retention.ms", str(ms), incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource("topic", topic, incremental_configs=[entry])
    admin.incremental_alter_configs([resource])[resource].result()


def test_retention_frees_the_disk_while_the_bucket_is_down(tmp_path):
    # the link changes in one step, so the broker never sees an empty bucket
    (tmp_path / "lake").mkdir()
    (tmp_path / "link").symlink_to("lake")
    (tmp_path / "broken").symlink_to("link")
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "link").start()
    for topic, hours in [("young", 0), ("old", -2)]:
        cluster.create_topic(topic, config=TIERED)
        cluster.produce(topic, records_at(hours) + records_at(-2))
    eventually("only old records are local", lambda: min(segments(cluster, "young") + segments(cluster, "old")) > 3000)
    wait_for_backup(cluster)

    (tmp_path / "broken").replace(tmp_path / "link")
    cluster.produce("old", records_at(-2))
    eventually("an upload is stuck", lambda: backup_age(cluster) > 3)
    for topic in ["young", "old"]:
        set_retention(cluster, topic, HOUR_MS)
    eventually("the expired records leave the disk", lambda: segments(cluster, "old") == [9000])

    (tmp_path / "mended").symlink_to("lake")
    (tmp_path / "mended").replace(tmp_path / "link")
    cluster.produce("old", VALUES)
    eventually("tiering goes on", lambda: segments(cluster, "old") > [9000])
    assert [record.value() for record in cluster.consume("old")] == VALUES
    assert [record.value() for record in cluster.consume("young")] == 2 * VALUES


def test_local_retention_with_future_timestamps_and_with_the_defaults(tmp_path):
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake").start()
    config = {"remote.storage.enable": "true", "segment.bytes": 1 << 20}
    cluster.create_topic("events", config=config | {"local.retention.ms": 100})
    cluster.produce("events", records_at(0.9)[:1] + VALUES[1:])
    wait_until_tiered(cluster, "events")
    assert [record.value() for record in cluster.consume("events")] == VALUES

    with pytest.raises(KafkaException, match="must not exceed retention.ms, which is 604800000"):
        cluster.create_topic("month", config=config | {"local.retention.ms": 720 * HOUR_MS})


@pytest.mark.parametrize(("policy", "place"), [("delete", "records"), ("compact", "journal")])
def test_the_only_replica_is_repaired_from_the_bucket(tmp_path, policy, place):
    settings = {"klamm.bucket.archive.interval.ms": HOUR_MS if place == "journal" else 1000}
    settings["klamm.scrub.interval.ms"] = 200
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake", settings=settings).start()
    cluster.create_topic("events", config={"cleanup.policy": policy})
    for value in VALUES[:3]:
        cluster.produce("events", [{"key": value[:6], "value": value}])
    wait_for_backup(cluster)
    objects = f"lake/cluster/**/*.{place}"
    eventually("the record is there", lambda: any(VALUES[1] in path.read_bytes() for path in tmp_path.glob(objects)))

    [segment] = cluster.folder.glob("node-1/data/events-0/*.log")
    whole = segment.read_bytes()
    with segment.open("r+b") as file:
        file.seek(whole.index(VALUES[1]) + 100)
        file.write(b"y")

    eventually("the segment is repaired", lambda: segment.read_bytes() == whole)
    assert [record.value() for record in cluster.consume("events")] == VALUES[:3]

"""What a bucket does for the disks: retention, and the repair of damaged records."""

import time

import pytest
from buckets import TIERED, backup_age, cluster_with, segments, values, wait_for_backup, wait_until_tiered
from confluent_kafka import KafkaException, Producer
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource
from harness.processes import eventually
from harness.prometheus import expect_alerts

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


def point_bucket(folder, target):
    """Returns a link to `lake`, which works, or to itself. It changes in one step, so the bucket never looks empty."""
    (folder / "lake").mkdir(exist_ok=True)
    (folder / "next").symlink_to(target)
    return (folder / "next").replace(folder / "link")


def test_retention_frees_the_disk_while_the_bucket_is_down(tmp_path):
    cluster = cluster_with(tmp_path / "cluster", point_bucket(tmp_path, "lake")).start()
    for topic, hours in [("young", 0), ("old", -2)]:
        cluster.create_topic(topic, config=TIERED | {"klamm.retention.from": "timestamp"})
        cluster.produce(topic, records_at(hours) + records_at(-2))
    eventually("only old records are local", lambda: min(segments(cluster, "young") + segments(cluster, "old")) > 3000)
    wait_for_backup(cluster)

    point_bucket(tmp_path, "link")
    cluster.produce("old", records_at(-2))
    eventually("an upload is stuck", lambda: backup_age(cluster) > 3)
    expect_alerts(cluster.http, "KlammBucketFails")
    for topic in ["young", "old"]:
        set_retention(cluster, topic, HOUR_MS)
    eventually("the expired records leave the disk", lambda: segments(cluster, "old") == [9000])

    point_bucket(tmp_path, "lake")
    cluster.produce("old", VALUES)
    eventually("tiering goes on", lambda: segments(cluster, "old") > [9000])
    assert [record.value() for record in cluster.consume("old")] == VALUES
    assert [record.value() for record in cluster.consume("young")] == 2 * VALUES


def test_a_backfill_stays_in_the_bucket(tmp_path):
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake").start()
    for start in ["append", "timestamp"]:
        cluster.create_topic(start, config=TIERED | {"klamm.retention.from": start})
        cluster.produce(start, records_at(-2))
        eventually("records are only in the bucket", lambda start=start: min(segments(cluster, start)) > 0)
        set_retention(cluster, start, HOUR_MS)

    eventually("Kafka's rule deletes them", lambda: not cluster.consume("timestamp"))
    assert [record.value() for record in cluster.consume("append")] == VALUES


def limit_disk(cluster, mib):
    """Only the broker sees this disk, and it ends with the process."""
    [node] = cluster.nodes
    mount = f'cp -r "$0" "$0.seed"; mount -t tmpfs -o size={mib}m none "$0"; cp -r "$0.seed/." "$0"; exec "$@"'
    node.command = ["unshare", "-Urm", "sh", "-ec", mount, cluster.folder / "node-1/data", *node.command]
    return cluster


def produce_until_refused(cluster, topic):
    """Returns the acknowledged values by their offsets."""
    producer = Producer(cluster.client_settings() | {"retries": 0})
    acknowledged, errors = {}, []

    def note(error, record):
        if error:
            errors.append(error.name())
        else:
            acknowledged[record.offset()] = record.value()

    for turn in range(200):
        for value in VALUES[:1000]:
            producer.produce(topic, f"{turn}-".encode() + value, on_delivery=note)
        assert producer.flush(120) == 0
        if errors:
            break

    assert set(errors) == {"KAFKA_STORAGE_ERROR"}
    return acknowledged


@pytest.mark.long
def test_a_disk_that_fills_up_while_the_bucket_is_down_loses_nothing(tmp_path):
    cluster = limit_disk(cluster_with(tmp_path / "cluster", point_bucket(tmp_path, "lake")), 100).start()
    cluster.create_topic("events", config=TIERED)
    wait_for_backup(cluster)

    point_bucket(tmp_path, "link")
    acknowledged = produce_until_refused(cluster, "events")
    assert len(acknowledged) > 20_000
    expect_alerts(cluster.http, "KlammBucketFails", "KlammDiskFull")
    assert {record.offset(): record.value() for record in cluster.consume("events")} == acknowledged

    # Only tiering can make space for these records.
    point_bucket(tmp_path, "lake")
    cluster.produce("events", 10 * VALUES)
    assert values(cluster, "events") == [*acknowledged.values(), *10 * VALUES]


@pytest.mark.long
def test_a_deletion_ahead_of_the_backup_is_reported(tmp_path):
    def delete(topic):
        admin = cluster.admin()
        admin.delete_topics([topic])[topic].result()
        return [line for line in cluster.nodes[0].output().splitlines() if "may lack its last records" in line]

    cluster = cluster_with(tmp_path / "cluster", point_bucket(tmp_path, "lake")).start()
    for topic in ["saved", "unsaved"]:
        cluster.create_topic(topic)
    wait_for_backup(cluster)
    assert delete("saved") == []

    point_bucket(tmp_path, "link")
    cluster.produce("unsaved", VALUES[:1])
    [warning] = delete("unsaved")
    assert "topic=unsaved" in warning


def test_local_retention_with_future_timestamps_and_with_the_defaults(tmp_path):
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake").start()
    config = {"remote.storage.enable": "true", "segment.bytes": 1 << 20}
    cluster.create_topic("events", config=config | {"local.retention.ms": 100})
    cluster.produce("events", records_at(0.9)[:1] + VALUES[1:])
    wait_until_tiered(cluster, "events")
    assert [record.value() for record in cluster.consume("events")] == VALUES

    with pytest.raises(KafkaException, match="must not be more than retention.ms property value: 604800000"):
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

"""The disks and the bucket repair each other."""

import os
import re
import shutil

import pytest
from buckets import TIERED, cluster_with, metric, segments, stop, values, wait_for_backup, wait_for_error
from confluent_kafka import Consumer, Producer, TopicPartition
from harness.klamm import klamm
from harness.processes import eventually, http

VALUES = [f"{number:06}".ljust(1000, "x").encode() for number in range(3000)]
RECORDS = [{"key": value[:6], "value": value} for value in VALUES]
SCRUBS = {"klamm.bucket.scrub.interval.ms": 1000, "klamm.health.interval.ms": 1000}
LONG_JOURNAL = {"klamm.bucket.archive.interval.ms": 3_600_000, "klamm.health.interval.ms": 1000}


def holders(folder, value):
    return [path for path in folder.glob("lake/**/*.records") if value in path.read_bytes()]


def wait_for_check(cluster, name):
    failing = rf'^klamm_health{{check="{name}".*}} 1'
    eventually(f"{name} fails", lambda: re.search(failing, http("GET", f"{cluster.http[0]}/metrics")[1], re.MULTILINE))


def flip(path):
    content = bytearray(path.read_bytes())
    content[len(content) // 2] ^= 1
    path.write_bytes(content)


def trim(cluster, topic, offset):
    admin = cluster.admin()
    next(iter(admin.delete_records([TopicPartition(topic, 0, offset)]).values())).result()


@pytest.mark.long
@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_the_scrub_repairs_an_idle_partition(tmp_path, policy):
    lake = tmp_path / "lake"
    cluster = cluster_with(tmp_path / "cluster", lake, settings=SCRUBS | {"klamm.bucket.object.bytes": 1 << 16}).start()
    cluster.create_topic("events", config={"cleanup.policy": policy})
    for start in range(0, 1000, 50):
        cluster.produce("events", RECORDS[start : start + 50])
    eventually("all is uploaded", lambda: holders(tmp_path, VALUES[999]) and list(lake.glob("**/*.page")))

    def wait_for_repair():
        eventually("the backup is whole", lambda: klamm("backup", "verify", lake, check=False).returncode == 0)

    intact = holders(tmp_path, VALUES[999])
    for harm, number in [(flip, 0), (lambda path: os.truncate(path, 10), 300)]:
        for path in holders(tmp_path, VALUES[number]):
            harm(path)
        wait_for_repair()
    assert (holders(tmp_path, VALUES[999]) == intact) == (policy == "delete")

    for harm, pattern in [(flip, "*.page"), (flip, "head"), (os.unlink, "*.records"), (flip, "metadata")]:
        paths = list(lake.glob(f"**/{pattern}"))
        assert paths
        for path in paths:
            harm(path)
        wait_for_repair()

    wait_for_check(cluster, "bucket-objects-replaced")
    stop(cluster)
    assert values(cluster_with(tmp_path / "restored", source=lake).start(), "events") == VALUES[:1000]


@pytest.mark.long
def test_lost_tiered_records_are_reported_until_a_remedy(tmp_path):
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake", settings=SCRUBS).start()
    cluster.create_topic("events", config=TIERED)
    cluster.produce("events", VALUES)
    eventually("the first object has left the disk", lambda: segments(cluster, "events") > [1500])
    [path] = holders(tmp_path, VALUES[0])

    for remedy in [lambda _: flip(path), lambda offset: trim(cluster, "events", offset)]:
        flip(path)
        end = int(re.search(r"before offset (\d+)", wait_for_error(cluster, path.name))[1])
        wait_for_check(cluster, "bucket-objects-lost")

        remedy(end)
        eventually("the status is good", lambda: http("GET", f"{cluster.http[0]}/bucketz")[0] == 200)

    assert values(cluster, "events") == VALUES[end:]


def lose_logs(cluster):
    for folder in cluster.folder.glob("node-*/data/*-[0-9]"):
        if not folder.name.startswith("__cluster_metadata"):
            shutil.rmtree(folder)


def test_lost_logs_continue_from_the_bucket(tmp_path):
    topics = {"plain": {}, "tiered": TIERED, "compacted": {"cleanup.policy": "compact"}}
    starts = {"plain": 7, "tiered": 7, "compacted": 0}
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake", settings=LONG_JOURNAL).start()
    for topic, config in topics.items():
        cluster.create_topic(topic, config=config)
        cluster.produce(topic, RECORDS[:-2])
        if starts[topic]:
            trim(cluster, topic, starts[topic])
    wait_for_backup(cluster)

    # only the journal gets these
    for topic in topics:
        cluster.produce(topic, RECORDS[-2:-1])
    group = Consumer(cluster.client_settings() | {"group.id": "billing"})
    group.committed([TopicPartition("plain", 0)], 120)
    group.commit(offsets=[TopicPartition("plain", 0, 400)], asynchronous=False)
    wait_for_backup(cluster)
    cluster.kill()
    lose_logs(cluster)

    cluster.start()
    for topic, start in starts.items():
        cluster.produce(topic, RECORDS[-1:])
        assert [(one.offset(), one.value()) for one in cluster.consume(topic)] == list(enumerate(VALUES))[start:]
    assert group.committed([TopicPartition("plain", 0)], 120)[0].offset == 400
    group.close()
    wait_for_check(cluster, "last-replica-lost")

    wait_for_backup(cluster)
    stop(cluster)
    klamm("backup", "verify", tmp_path / "lake")
    assert not list(cluster.folder.glob("**/klamm-incomplete"))


@pytest.mark.long
def test_transactions_keep_their_outcomes_without_their_markers(tmp_path):
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake", settings=LONG_JOURNAL).start()
    cluster.create_topic("events")

    # The open transaction keeps the markers of the others beyond the last stable offset.
    producers = {}
    for name in ["committed", "aborted", "open"]:
        producer = producers[name] = Producer(cluster.client_settings() | {"transactional.id": name})
        producer.init_transactions()
        producer.begin_transaction()
        producer.produce("events", name)
        producer.flush()
    producers["committed"].commit_transaction()
    producers["aborted"].abort_transaction()
    eventually("the markers are written", lambda: cluster.count("events") == 5)

    wait_for_backup(cluster)
    cluster.kill()
    lose_logs(cluster)

    cluster.start().produce("events", ["later"])
    assert values(cluster, "events") == [b"committed", b"later"]


@pytest.mark.long
def test_a_lost_log_waits_for_the_bucket_unless_its_topic_says_otherwise(tmp_path):
    lake = tmp_path / "lake"
    cluster = cluster_with(tmp_path / "cluster", lake, settings=LONG_JOURNAL).start()
    for topic in ["patient", "hasty"]:
        cluster.create_topic(topic, config=TIERED | {"unclean.leader.election.enable": str(topic == "hasty").lower()})
        cluster.produce(topic, VALUES)
    wait_for_backup(cluster)
    stop(cluster)
    lose_logs(cluster)
    lake.rename(tmp_path / "moved")

    wait_for_check(cluster.start(), "log-waits-for-bucket")
    stop(cluster)
    cluster.start().produce("hasty", ["new"])
    assert values(cluster, "hasty") == [b"new"]

    (tmp_path / "moved").rename(lake)
    cluster.produce("patient", ["new"])
    assert metric(cluster.http[0], "klamm_bucket_downloaded_bytes_total") < 1 << 20
    assert values(cluster, "patient") == [*VALUES, b"new"]


@pytest.mark.long
def test_a_log_that_has_lost_its_end_is_completed(tmp_path):
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake").start()
    cluster.create_topic("events")
    cluster.produce("events", VALUES)
    wait_for_backup(cluster)
    stop(cluster)

    [segment] = cluster.folder.glob("node-1/data/events-0/*.log")
    os.truncate(segment, 1_500_000)

    cluster.start().produce("events", ["new"])
    assert values(cluster, "events") == [*VALUES, b"new"]

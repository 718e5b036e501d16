"""A byte that has changed on the disk reaches no consumer. By default, librdkafka checks no checksums."""

import time

import pytest
from confluent_kafka import ShareConsumer
from harness import Cluster, eventually, klamm

VALUES = [f"value-{number}".encode() for number in range(5)]


def consume(cluster):
    return [record.value() for record in cluster.consume("orders")]


def consume_shared(cluster):
    settings = ["--set", "share.auto.offset.reset=earliest", "--set", "share.record.lock.duration.ms=15000"]
    klamm("groups", "config", "jobs", *settings, "--bootstrap", cluster.bootstrap)
    values = set()

    with ShareConsumer(cluster.client_settings() | {"group.id": "jobs"}) as consumer:
        consumer.subscribe(["orders"])

        def has_all():
            values.update(record.value() for record in consumer.poll(1) if not record.error())
            return len(values) >= len(VALUES)

        eventually("all records arrive", has_all)
    return sorted(values)


@pytest.mark.parametrize("read", [consume, consume_shared])
def test_a_consumer_gets_the_repaired_record(tmp_path, read):
    cluster = Cluster(tmp_path, 3, {"klamm.scrub.bytes.per.second": 0}).start()
    cluster.create_topic("orders")
    for value in VALUES:
        cluster.produce("orders", [value])
    leader = cluster.admin().list_topics().topics["orders"].partitions[0].leader

    # A consumer at the end of the log gets records unchecked for a second.
    [segment] = cluster.nodes[leader - 1].folder.glob("**/orders-0/*.log")
    eventually("the records are old", lambda: time.time() - segment.stat().st_mtime > 2)
    with segment.open("r+b") as file:
        file.seek(segment.read_bytes().index(VALUES[2]))
        file.write(b"V")

    assert read(cluster) == VALUES
    eventually("the segment is repaired", lambda: VALUES[2] in segment.read_bytes())

"""A round trip of 100 ms with losses, while both clusters restart and the source's topics change."""

import itertools
import os
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from background import running
from buckets import TIERED, cluster_with, wait_until_tiered
from confluent_kafka import Producer
from confluent_kafka.admin import NewPartitions
from harness import eventually, klamm, ports
from harness.links import delayed_packets, lost_packets, own_network
from standbys import command, commit, committed, problems, records, values, wait_for_problem, wait_until_equal

SETTINGS = {"min.insync.replicas": 2, "log.cleaner.backoff.ms": 1000, "auto.create.topics.enable": False}
COMPACTED = {"cleanup.policy": "compact", "segment.ms": 2000, "min.cleanable.dirty.ratio": 0.01}
KEYS = 50


@pytest.fixture
def far_ports():
    with own_network():
        far = ports(3)
        with lost_packets(0.02, far), delayed_packets(0.05, far):
            yield far


def write(stopped, source, acknowledged):
    """Each transaction has about 20 kB, and one in five is aborted."""
    producer = Producer(source.client_settings() | {"transactional.id": "shop"})
    producer.init_transactions(120)

    for number in itertools.takewhile(lambda _: not stopped.wait(0.1), itertools.count()):
        producer.begin_transaction()
        producer.produce("tiered", os.urandom(20_000))
        producer.produce("compacted", None if number % 7 == 0 else str(number), str(number % KEYS))
        producer.produce("enlarged", str(number), str(number))
        if number % 5 == 0:
            assert producer.flush(120) == 0
            producer.abort_transaction(120)
        else:
            producer.commit_transaction(120)
            acknowledged.append(number)


def watch(stopped, standby, statuses):
    while not stopped.wait(0.5):
        statuses.append(command(standby, "status", "--timeout=60"))


def restart(cluster, index):
    assert cluster.nodes[index].stop() == 0
    cluster.start()
    eventually("all are in sync", lambda: klamm("cluster", "health", "-b", cluster.bootstrap), pause=1)


def rpo_of(status):
    """Leaves out the recreated topic."""
    millis = [topic["rpo_millis"] for topic in status["topics"] if topic["state"] == "following"]
    return None if None in millis else max(millis, default=None)


def wait_until_caught_up(standby):
    """Waits until it has all that the source has now."""
    began = time.monotonic()

    def has_all():
        waited = time.monotonic() - began
        millis = rpo_of(command(standby, "status"))
        return millis is not None and millis < 1000 * waited

    eventually("the standby has caught up", has_all, pause=0.5)


def latest(cluster, topic):
    by_key = {record[3]: record[4] for record in records(cluster, topic)}
    return {key: value for key, value in by_key.items() if value is not None}


def rpo(statuses):
    millis = [one for one in map(rpo_of, statuses) if one is not None]
    return f"median {statistics.median(millis):.0f} ms, at most {max(millis)} ms, in {len(millis)} samples"


@pytest.mark.long
def test_a_far_source_changes_while_both_clusters_restart(tmp_path, far_ports):
    listeners = {"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT"}
    source = cluster_with(tmp_path / "source", tmp_path / "west", size=3, settings=SETTINGS | listeners)
    for node, port in zip(source.nodes, far_ports, strict=True):
        node.add_listeners(f"FAR://127.0.0.1:{port}")
    source.start()

    for topic, config in {"tiered": TIERED, "compacted": COMPACTED, "enlarged": {}, "recreated": {}}.items():
        source.create_topic(topic, config=config)
    source.produce("tiered", [os.urandom(20_000) for _ in range(120)])
    source.produce("recreated", [b"old"] * 10)
    wait_until_tiered(source, "tiered")

    following = {"klamm.standby.bootstrap.servers": ",".join(f"127.0.0.1:{port}" for port in far_ports)}
    standby = cluster_with(tmp_path / "standby", tmp_path / "east", size=3, settings=SETTINGS | following).start()
    admin = source.admin()
    acknowledged = []
    calm = []
    restless = []

    def enlarge():
        admin.create_partitions([NewPartitions("enlarged", 3)])["enlarged"].result()
        source.produce("enlarged", [{"value": b"-1", "partition": 2}])

    def recreate():
        admin.delete_topics(["recreated"])["recreated"].result()
        eventually("it is deleted", lambda: "recreated" not in admin.list_topics().topics)
        source.create_topic("recreated")
        source.produce("recreated", [b"new"] * 20)
        commit(source, "app", "recreated", 15)

    # A broker ends with the thread that has started it.
    with ThreadPoolExecutor(1) as other_site:
        with running(write, source, acknowledged):
            wait_until_equal(source, standby, "recreated")
            wait_until_caught_up(standby)
            with running(watch, standby, calm):
                eventually("there are samples", lambda: len(calm) >= 30)

            with running(watch, standby, restless):
                for index, change in enumerate([enlarge, recreate, lambda: commit(source, "app", "tiered", 100)]):
                    theirs = other_site.submit(restart, standby, index)
                    change()
                    restart(source, index)
                    theirs.result()
                    wait_until_caught_up(standby)

        print(f"RPO without restarts: {rpo(calm)}; with them: {rpo(restless)}")
        stops = [one for status in calm + restless for one in status["problems"] if "is stopped" in one["text"]]
        assert not stops

        wait_for_problem(standby, "recreated was recreated in the source")
        eventually("the other offsets pass", lambda: committed(standby, "app") == {("tiered", 0): (100, "")})
        assert values(standby, "recreated") == [b"old"] * 10
        command(standby, "rejoin", "--execute")

        assert command(standby, "promote")["role"] == "promoted"
        assert problems(standby) == ""
        assert committed(standby, "app") == committed(source, "app")
        for topic, isolation in itertools.product(["tiered", "enlarged", "recreated"], ["committed", "uncommitted"]):
            assert records(standby, topic, f"read_{isolation}") == records(source, topic, f"read_{isolation}")
        assert sorted(map(int, values(standby, "enlarged"))) == [-1, *acknowledged]
        wait_until_tiered(standby, "tiered")

        expected = {b"%d" % (number % KEYS): number for number in acknowledged}
        expected = {key: b"%d" % number for key, number in expected.items() if number % 7}
        assert latest(standby, "compacted") == latest(source, "compacted") == expected
        assert standby.count("compacted") == source.count("compacted")
        for cluster in (source, standby):
            assert len(records(cluster, "compacted")) < len(acknowledged), "it was never compacted"

"""The six usual clients read in their own rack if they can, and miss no record when that broker hangs or restarts."""

import re
import time
from contextlib import closing

import pytest
from confluent_kafka.admin import AdminClient, NewTopic
from everyday.applications import LIBRARIES, Applications
from harness import eventually, http
from harness.faults import frozen
from harness.nodes import in_own_rack, rack_of
from loaded_cluster import IDS, LoadedCluster

FOLLOWER = 3
REPLICAS = [[1, 2, FOLLOWER], [2, 1, FOLLOWER], [1, 2, FOLLOWER]]
WITHOUT_KIP_392 = {"kafka-go"}


@pytest.fixture
def applications(tmp_path):
    with closing(Applications(tmp_path / "applications", {library: library for library in LIBRARIES})) as started:
        yield started


def sent_bytes(cluster, node):
    page = http("GET", f"{cluster.http[node - 1]}/metrics")[1]
    found = dict(re.findall(r'^klamm_topic_sent_bytes_total{topic="(.*)"} (\d+)$', page, re.MULTILINE))
    return {library: int(found.get(library, 0)) for library in LIBRARIES}


def wait_until_read(applications):
    """Each consumer has read a new record of each partition. Returns the seconds that it took."""
    began = time.monotonic()

    def is_read(history):
        assert not (stalled := history.find_stalled(began)), stalled
        return True

    eventually("all consumers read", lambda: applications.ask(is_read))
    return time.monotonic() - began


def libraries_served_by(cluster, applications, nodes):
    before = [sent_bytes(cluster, node) for node in nodes]
    wait_until_read(applications)
    after = [sent_bytes(cluster, node) for node in nodes]

    return {one for old, new in zip(before, after, strict=True) for one in LIBRARIES if new[one] > old[one]}


def wait_until_in_sync(cluster):
    def is_in_sync():
        topics = cluster.admin().list_topics(timeout=60).topics.values()
        return all(len(one.isrs) == len(one.replicas) for topic in topics for one in topic.partitions.values())

    eventually("all replicas are in sync", is_in_sync)


def test_consumers_read_from_a_follower_that_hangs_and_restarts(tmp_path, mount, applications):
    cluster = LoadedCluster(tmp_path / "cluster")
    for node in cluster.nodes:
        node.add_settings(in_own_rack(node.number))
    cluster.mount_disks(mount).start()

    admin = cluster.admin()
    for created in admin.create_topics([NewTopic(name, 3, replica_assignment=REPLICAS) for name in LIBRARIES]).values():
        created.result()
    applications.start(cluster.bootstrap, rack_of(FOLLOWER))
    applications.join("only", {library: library for library in LIBRARIES})
    wait_until_read(applications)

    # A consumer that began before its follower had fetched stays at the leader until its next request.
    eventually("only kafka-go is left", lambda: libraries_served_by(cluster, applications, [1, 2]) == WITHOUT_KIP_392)
    assert libraries_served_by(cluster, applications, [FOLLOWER]) == set(LIBRARIES) - WITHOUT_KIP_392
    first = applications.ask(lambda history: len(history.records))

    with frozen(cluster.disk(FOLLOWER)):
        eventually("the follower has left", lambda: FOLLOWER not in isr_of(cluster))
        print(f"with a hanging disk, all read after {wait_until_read(applications):.1f} s")
    wait_until_in_sync(cluster)

    for node in reversed(IDS):
        cluster.nodes[node - 1].stop()
        cluster.start()
        wait_until_in_sync(cluster)
        print(f"after the restart of broker {node}, all read after {wait_until_read(applications):.1f} s")

    last = applications.ask(lambda history: len(history.records))
    wait_until_read(applications)

    transcript = (applications.folder / "events.log").read_text()
    for library in LIBRARIES:
        stored = {int(record.value()) for record in cluster.consume(library)} & set(range(first, last))
        read = set(map(int, re.findall(rf" read {library}-only-consumer (\d+)$", transcript, re.MULTILINE)))
        assert stored and not stored - read, library


def isr_of(cluster):
    settings = cluster.client_settings() | {"bootstrap.servers": f"127.0.0.1:{cluster.ports[0]}"}
    topics = AdminClient(settings).list_topics(timeout=60).topics
    return {node for name in LIBRARIES for one in topics[name].partitions.values() for node in one.isrs}

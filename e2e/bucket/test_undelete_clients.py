"""The steps of docs/guides/undelete.md, under Java and librdkafka clients that are never restarted."""

import collections
import itertools
import os
import threading
from pathlib import Path

import pytest
from buckets import KEEPS_HISTORY, cluster_with, commit, committed, kafka_tool
from confluent_kafka import Consumer, KafkaException, Producer
from harness.klamm import klamm
from harness.processes import Process, eventually

TOPIC = "payments"
LIBRDKAFKA = {
    "c-range": {},
    "c-current": {},
    "c-cooperative": {"partition.assignment.strategy": "cooperative-sticky"},
    "c-848": {"group.protocol": "consumer"},
}
GROUPS = [*LIBRDKAFKA, "java-static", "java-sync", "java-cooperative", "java-848"]


class Applications:
    def __init__(self, cluster):
        # librdkafka looks for a deleted topic only every five minutes by default
        self.settings = cluster.client_settings() | {"topic.metadata.refresh.interval.ms": 10_000}
        self.pause = cluster.folder / "pause"
        self.lines = []
        self.stopped = threading.Event()

        source = Path(__file__).with_name("Payments.java")
        command = ["java", "-XX:TieredStopAtLevel=1", "-cp", os.environ["JARS"], source, cluster.bootstrap, self.pause]
        self.java = Process(command, cluster.folder / "java.log")
        self.threads = [threading.Thread(target=self.consume, args=[group]) for group in LIBRDKAFKA]
        self.threads.append(threading.Thread(target=self.produce))

    def __enter__(self):
        self.java.start()
        self.java.wait_until("Java produces", lambda: self.seen()["acknowledged"])
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopped.set()
        self.java.kill()
        for thread in self.threads:
            thread.join()

    def produce(self):
        def note(error, record):
            if error is None:
                self.lines.append(f"acknowledged {record.value().decode()}")

        producer = Producer(self.settings | {"enable.idempotence": True})
        for number in itertools.takewhile(lambda _: not self.stopped.wait(0.05), itertools.count()):
            try:
                producer.produce(TOPIC, f"c-{number}", f"c-{number}", on_delivery=note)
            except KafkaException as error:
                assert error.args[0].name() == "_UNKNOWN_TOPIC"
            producer.poll(0)

    def consume(self, group):
        consumer = Consumer(self.settings | {"group.id": group} | LIBRDKAFKA[group])
        consumer.subscribe([TOPIC])
        is_paused = False
        while not self.stopped.is_set():
            if group != "c-current" and is_paused != self.pause.exists():
                is_paused = not is_paused
                (consumer.pause if is_paused else consumer.resume)(consumer.assignment())

            record = consumer.poll(0.3)
            if record is not None and record.error() is None:
                self.lines.append(f"{group} {record.value().decode()}")
        consumer.close()

    def seen(self):
        """The values that were acknowledged, and those that each group has read."""
        found = collections.defaultdict(list)
        for line in self.java.output().split("\n")[:-1] + self.lines:
            name, _, value = line.partition(" ")
            found[name].append(value)
        return found

    def wait_for_producers(self, *names):
        def count(name):
            return sum(value.startswith(name) for value in self.seen()["acknowledged"])

        before = {name: count(name) for name in names}
        self.java.wait_until(f"{names} produce", lambda: all(count(name) > before[name] + 20 for name in names), 120)

    def wait_until_read(self, values):
        expected = {*values, *self.seen()["acknowledged"]}

        def is_read():
            seen = self.seen()
            unread = {group: sorted(expected - set(seen[group])) for group in [*GROUPS, "java-share"]}
            assert not any(unread.values()), str({group: (len(left), left[:3]) for group, left in unread.items()})
            return True

        self.java.wait_until("each group has each acknowledged record", is_read, 120)


def fill(cluster, name, count, partitions=2):
    values = [f"{name}-{number}" for number in range(count)]
    cluster.produce(TOPIC, [{"value": value, "partition": index % partitions} for index, value in enumerate(values)])
    return values


@pytest.mark.long
@pytest.mark.parametrize("partitions", [2, 1, 0], ids=["recreated", "smaller", "absent"])
def test_no_group_skips_a_record(tmp_path, partitions):
    is_recreated = partitions > 0
    settings = KEEPS_HISTORY | {"auto.create.topics.enable": is_recreated, "klamm.backup.interval.ms": None}
    settings |= {"share.coordinator.state.topic.num.partitions": 3, "broker.session.timeout.ms": 30_000}
    settings |= {"num.partitions": max(partitions, 1)}
    cluster = cluster_with(tmp_path, tmp_path / "lake", size=3, settings=settings).start()

    def run(*arguments, **options):
        return klamm(*arguments, "-b", cluster.bootstrap, **options).stdout

    # All groups keep auto.offset.reset=latest, so each reset skips records.
    cluster.create_topic(TOPIC, 2)
    early = fill(cluster, "early", 20)
    for group in GROUPS:
        commit(cluster, group, TOPIC, [0, 0])
    reset = ["--group", "java-share", "--topic", TOPIC, "--reset-offsets", "--to-earliest", "--execute"]
    kafka_tool("consumer.group.ShareGroupCommand", cluster, *reset)

    with Applications(cluster) as applications:
        applications.wait_until_read(early)
        eventually("all have committed", lambda: all(min(committed(cluster, one, TOPIC, 2)) >= 10 for one in GROUPS))
        applications.pause.touch()
        applications.wait_for_producers("java", "c")
        unread = fill(cluster, "backlog", 10_000)

        run("topics", "delete", TOPIC)
        applications.pause.unlink()
        if is_recreated:
            # Positions in the recreated topic pass the committed offsets, and are valid in the restored one.
            eventually("a client has recreated it", lambda: TOPIC in cluster.admin().list_topics().topics)
            unread += fill(cluster, "meanwhile", 3000, partitions=1)

            # Java's consumers can block in the commit of a partition that is gone, until the restore.
            reader = "java-sync" if partitions == 2 else "c-848"
            eventually("a group has read on", lambda: committed(cluster, reader, TOPIC)[0] >= 3000)

        run("topics", "restore", TOPIC, "--replace")
        if is_recreated:
            run("topics", "restore", TOPIC, "--as", "replaced")
            records = run("consume", "replaced", "--to-end", "-o", "json", "--isolation-level", "read_committed")
            run("produce", TOPIC, "--json", "--repartition", stdin=records)

        applications.wait_for_producers("java", "c")
        applications.wait_until_read(unread)

        seen = applications.seen()
        for group in [*GROUPS, "java-share"]:
            assert sum(value in early for value in seen[group]) == len(early), f"{group} has started over"

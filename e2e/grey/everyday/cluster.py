"""Three brokers with default settings, and with combined or dedicated controllers, or with follower fetching."""

import itertools
import json
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from harness import eventually, klamm
from harness.nodes import Member, Node, in_own_rack, kill_all, lines, start_all

from everyday.applications import JAVA_OPTIONS
from everyday.history import PARTITIONS

BROKERS = (1, 2, 3)
# The controllers of each shape.
SHAPES = {"combined": BROKERS, "dedicated": (4, 5, 6), "zoned": BROKERS}

OFFSETS = "__consumer_offsets"
TRANSACTIONS = "__transaction_state"
# Their 50 partitions have each order of the brokers, so a name can choose the coordinator and its successor.
OFFSET_REPLICAS = [list(order) for order in itertools.islice(itertools.cycle(itertools.permutations(BROKERS)), 50)]

# The replicas of each topic and partition.
Placement = Mapping[tuple[str, int], list[int]]


def client_port(node: int) -> int:
    return 9092 + 100 * node


def controller_port(node: int) -> int:
    return 9093 + 100 * node


BOOTSTRAP = ",".join(f"127.0.0.1:{client_port(node)}" for node in BROKERS)
SETTINGS: dict[str, Any] = {"bootstrap.servers": BOOTSTRAP, "log_level": 0}


def rotate(nodes: Sequence[int], steps: int) -> list[int]:
    return [*nodes[steps:], *nodes[:steps]]


def offsets_partition(group: str) -> int:
    """From the absolute value of Java's `String.hashCode`."""
    code = 0
    for letter in group:
        code = (31 * code + ord(letter)) % 2**32
    return min(code, 2**32 - code) % len(OFFSET_REPLICAS)


def name_group(prefix: str, replicas: list[int]) -> str:
    names = (f"{prefix}-{number}" for number in itertools.count())
    return next(name for name in names if OFFSET_REPLICAS[offsets_partition(name)] == replicas)


class DefaultCluster:
    """Its ports are fixed, so it needs a network namespace of its own."""

    def __init__(self, kind: str, shape: str, folder: Path, data: Path) -> None:
        self.kind = kind
        self.controllers = SHAPES[shape]
        self.is_zoned = shape == "zoned"
        self.folder = folder
        self.data = data
        self.nodes: dict[int, Node] = {}
        self.placement: dict[tuple[str, int], list[int]] = {}

    def create(self) -> None:
        def member(node: int) -> Member:
            clients = client_port(node) if node in BROKERS else None
            return Member(node, clients, controller_port(node) if node in self.controllers else None)

        ids = sorted({*BROKERS, *self.controllers})
        for node in ids:
            self.nodes[node] = Node(self.folder / f"node-{node}", node, self.kind, java_options=JAVA_OPTIONS)
            settings = {"log.dirs": self.data / str(node)} | (in_own_rack(node) if self.is_zoned else {})
            self.nodes[node].configure([member(one) for one in ids], lines(settings))
            self.nodes[node].format(env={"JDK_JAVA_OPTIONS": " ".join(JAVA_OPTIONS)})

        self.start(ids)
        self.settle()
        config = {"cleanup.policy": "compact", "compression.type": "producer", "segment.bytes": str(100 << 20)}
        self.create_topics([OFFSETS], OFFSET_REPLICAS, config)
        self.create_topics([TRANSACTIONS], OFFSET_REPLICAS, config | {"min.insync.replicas": "2"})

    def kill(self) -> None:
        kill_all(self.nodes.values())

    def start(self, nodes: Sequence[int]) -> None:
        start_all([self.nodes[node] for node in nodes])

    def command(self, *words: str) -> str:
        return klamm("cluster", *words, "--bootstrap", BOOTSTRAP, timeout=120).stdout

    def active_controller(self) -> int:
        def leaders() -> list[int]:
            return [
                one["node"] for one in json.loads(self.command("quorum", "--output=json")) if one["role"] == "leader"
            ]

        return eventually("the quorum has a leader", leaders)[0]

    def coordinators(self, groups: Collection[str]) -> set[int]:
        admin = AdminClient(SETTINGS)
        return {one.result().coordinator.id for one in admin.describe_consumer_groups(list(groups)).values()}

    def create_topics(self, names: Collection[str], replicas: list[list[int]], config: dict[str, str]) -> None:
        admin = AdminClient(SETTINGS)
        topics = [NewTopic(name, len(replicas), replica_assignment=replicas, config=config) for name in names]
        for future in admin.create_topics(topics).values():
            future.result()

        self.placement |= {(name, index): one for name in names for index, one in enumerate(replicas)}
        self.settle()

    def delete_topics(self, names: Collection[str]) -> None:
        admin = AdminClient(SETTINGS)
        for future in admin.delete_topics(list(names)).values():
            future.result()

        self.placement = {key: replicas for key, replicas in self.placement.items() if key[0] not in names}

    def reassign(self, placement: Placement) -> None:
        moves = [{"topic": topic, "partition": index, "replicas": one} for (topic, index), one in placement.items()]
        file = self.folder / "reassignment.json"
        file.write_text(json.dumps({"version": 1, "partitions": moves}))

        self.command("reassign", "--file", str(file), "--execute")
        self.placement |= placement

    def settle(self, elect: bool = True) -> None:
        """Waits until each broker sees all replicas in sync. With `elect`, the preferred ones also lead."""

        def is_settled(admin: AdminClient) -> bool:
            for node, process in self.nodes.items():
                if not process.is_running():
                    raise RuntimeError(f"node {node} of {self.kind} has ended:\n{process.output()[-2000:]}")

            try:
                metadata = admin.list_topics(timeout=10)
            except KafkaException as error:
                raise AssertionError(error) from error

            found = {
                (name, one.id): one for name, topic in metadata.topics.items() for one in topic.partitions.values()
            }
            for key, replicas in self.placement.items():
                assert key in found and found[key].replicas == replicas, f"{key} is not on {replicas}"
                assert set(found[key].isrs) == set(replicas), f"{key} has the ISR {found[key].isrs}"

            if elect and any(found[key].leader != replicas[0] for key, replicas in self.placement.items()):
                self.command("elect")
                return False
            return len(metadata.brokers) == len(BROKERS)

        for node in BROKERS:
            admin = AdminClient(SETTINGS | {"bootstrap.servers": f"127.0.0.1:{client_port(node)}"})
            eventually(f"{self.kind} has settled", lambda admin=admin: is_settled(admin))

    def count_values(self, topics: Collection[str]) -> Counter[int]:
        """Reads up to a new empty record, because one with acks=1 may still be above the high watermark."""
        waiting = set(itertools.product(topics, PARTITIONS))
        producer = Producer(SETTINGS)
        producer.list_topics(timeout=60)
        for topic, partition in waiting:
            producer.produce(topic, b"", partition=partition)
        assert producer.flush(60) == 0, f"{self.kind} takes no records"

        values: Counter[int] = Counter()
        with closing(Consumer(SETTINGS | {"group.id": "audit", "enable.auto.commit": False})) as consumer:
            consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for topic, partition in waiting])
            while waiting:
                record = consumer.poll(60)
                assert record is not None, f"{self.kind} does not return the end of {waiting}"
                assert not record.error(), record.error()
                if value := record.value():
                    values[int(value)] += 1
                else:
                    waiting -= {(record.topic(), record.partition())}
        return values

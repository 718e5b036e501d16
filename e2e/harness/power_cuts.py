"""Cuts the power of a cluster under load, and counts the acknowledged writes that are gone after its restart.

As a program, this file is the load: `python -m harness.power_cuts BOOTSTRAP KIND FIRST_NUMBER`. It numbers its writes,
and prints the number of each acknowledged one.
"""

import itertools
import random
import sys
import time
from collections import Counter
from collections.abc import Iterable
from contextlib import ExitStack, closing
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from harness.klamm import Cluster
from harness.model_disk import ModelDisk, cut_power
from harness.processes import Process, eventually

# The first two are also the names of their topics.
RECORDS, TRANSACTIONS, OFFSETS = KINDS = ("records", "transactions", "offsets")
PARTITIONS = 8
NUMBERS_PER_CUT = 10**9
TIMEOUT_S = 120


def write_records(settings: dict, numbers: Iterable[int]) -> None:
    producer = Producer(settings | {"acks": "all", "enable.idempotence": True, "linger.ms": 0})

    def report(error, record) -> None:
        if not error:
            print(int(record.key()))

    for number in numbers:
        # A broker may store large batches in another way than small ones.
        value = bytes(100 if number % 499 else 100_000)
        producer.produce(RECORDS, value, str(number), number % PARTITIONS, on_delivery=report)
        producer.poll(0)
        time.sleep(0.001)


def transactional_producer(settings: dict) -> Producer:
    """Also ends the transaction that its predecessor has left open."""
    producer = Producer(settings | {"transactional.id": TRANSACTIONS, "linger.ms": 0, "retry.backoff.ms": 5})
    producer.init_transactions(TIMEOUT_S)
    return producer


def commit_transactions(settings: dict, numbers: Iterable[int]) -> None:
    producer = transactional_producer(settings)
    producer.list_topics(TRANSACTIONS, TIMEOUT_S)

    for number in numbers:
        producer.begin_transaction()
        for partition in range(PARTITIONS):
            producer.produce(TRANSACTIONS, key=str(number), partition=partition)
        producer.commit_transaction(TIMEOUT_S)
        print(number)


def group_member(settings: dict) -> Consumer:
    return Consumer(settings | {"group.id": OFFSETS, "enable.auto.commit": False})


def committed_offset(consumer: Consumer) -> int:
    """Waits for the coordinator. librdkafka gives up after NOT_COORDINATOR from a Kafka that has just started."""

    def ask() -> list[TopicPartition]:
        try:
            return consumer.committed([TopicPartition(RECORDS, 0)], TIMEOUT_S)
        except KafkaException as failure:
            if failure.args[0].code() != KafkaError.NOT_COORDINATOR:
                raise
            return []

    [committed] = eventually("the coordinator answers", ask)
    assert not committed.error, committed.error
    return committed.offset


def commit_offsets(settings: dict, numbers: Iterable[int]) -> None:
    consumer = group_member(settings)
    committed_offset(consumer)

    for number in numbers:
        [result] = consumer.commit(offsets=[TopicPartition(RECORDS, 0, number)], asynchronous=False)
        if not result.error:
            print(number)
        time.sleep(0.005)


LOADS = {RECORDS: write_records, TRANSACTIONS: commit_transactions, OFFSETS: commit_offsets}


class PowerCuts:
    """`acknowledged` and `lost` have the numbers of the writes of all cuts so far, by their kind."""

    def __init__(self, cluster: Cluster, disks: list[ModelDisk]) -> None:
        self.cluster = cluster
        self.disks = disks
        self.cuts = 0
        self.acknowledged: dict[str, set[int]] = {kind: set() for kind in KINDS}
        self.lost: dict[str, set[int]] = {kind: set() for kind in KINDS}

        cluster.start()
        for topic in (RECORDS, TRANSACTIONS):
            cluster.create_topic(topic, PARTITIONS)

    def cut_and_check(self, most_seconds: float) -> None:
        self.cuts += 1
        self.cut_under_load(random.Random(self.cuts).uniform(0, most_seconds))

        for disk in self.disks:
            disk.power_on()
        self.cluster.start()

        transactional_producer(self.cluster.client_settings())
        self.lost[RECORDS] |= self.acknowledged[RECORDS] - self.stored(RECORDS, copies=1)
        self.lost[TRANSACTIONS] |= self.acknowledged[TRANSACTIONS] - self.stored(TRANSACTIONS, copies=PARTITIONS)

        with closing(group_member(self.cluster.client_settings())) as consumer:
            committed = committed_offset(consumer)
        self.lost[OFFSETS] |= {number for number in self.acknowledged[OFFSETS] if number > committed}

    def cut_under_load(self, seconds: float) -> None:
        """The loads end before the restart, so that no retry replaces a lost write."""
        with ExitStack() as stack:
            loads = {kind: self.start_load(kind) for kind in KINDS}
            for load in loads.values():
                stack.callback(load.kill)
            for kind, load in loads.items():
                load.wait_until(f"one of the {kind} is acknowledged", lambda load=load: printed_numbers(load))

            time.sleep(seconds)
            for kind, load in loads.items():
                assert load.is_running(), f"the load of {kind} has ended before the cut:\n{load.output()[-3000:]}"
            cut_power(self.cluster.nodes, self.disks)

        for kind, load in loads.items():
            self.acknowledged[kind] |= printed_numbers(load)

    def start_load(self, kind: str) -> Process:
        command = [sys.executable, "-u", "-m", __name__, self.cluster.bootstrap, kind, self.cuts * NUMBERS_PER_CUT]
        return Process(command, self.cluster.folder / f"{kind}-{self.cuts}.log", cwd=Path(__file__).parents[1]).start()

    def stored(self, topic: str, copies: int) -> set[int]:
        """The numbers that a consumer with `read_committed` gets at least so many times."""
        # A new leader's high watermark may be behind. These records raise it past all earlier ones.
        self.cluster.produce(topic, [{"partition": partition} for partition in range(PARTITIONS)])

        found = Counter(int(record.key()) for record in self.cluster.consume(topic) if record.key())
        return {number for number, count in found.items() if count >= copies}


def printed_numbers(load: Process) -> set[int]:
    *whole_lines, _ = load.output().split("\n")
    return {int(line) for line in whole_lines if line.isdigit()}


if __name__ == "__main__":
    bootstrap, kind, first = sys.argv[1:]
    LOADS[kind]({"bootstrap.servers": bootstrap, "log_level": 0}, itertools.count(int(first)))

"""An exactly-once application of Kafka Streams, which counts the values of `words` into `counts`."""

import collections
import itertools
from pathlib import Path

from confluent_kafka import Producer
from harness import install
from harness.processes import Process


def start_count(cluster, state=None, settings_file=None):
    jars = install.maven("kafka-streams-4.3.1", "org.slf4j:slf4j-simple:1.7.36", "org.apache.kafka:kafka-streams:4.3.1")
    java = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-cp", f"{jars}/*"]
    arguments = [cluster.bootstrap, state or cluster.folder / "state", len(cluster.nodes)]
    arguments += [settings_file] if settings_file else []
    return Process([*java, Path(__file__).with_name("Count.java"), *arguments], cluster.folder / "count.log").start()


def write_words(cluster, stopped):
    producer = Producer(cluster.client_settings() | {"enable.idempotence": True})
    for number in itertools.takewhile(lambda _: not stopped.is_set(), itertools.count()):
        producer.produce("words", f"word {number % 7}", partition=number % 3)
        stopped.wait(0.01)


def counts(cluster):
    """Each input gives one output, so the counts of a word must be 1, 2, 3 and so on."""
    found = collections.Counter()
    for record in cluster.consume("counts"):
        found[record.key()] += 1
        assert int(record.value()) == found[record.key()], record.key()
    return found

"""The training of `cargo xtask pgo`: a minute of mixed traffic on three brokers, which then shut down cleanly.

The compiler optimises for size whatever does not run here. No load has the shape of a row of the benchmark.
"""

import json
import random
import tempfile
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import loads
from cluster import IDS, Cluster
from confluent_kafka import Consumer, KafkaException, Producer
from loads import Load, Target
from machine import unused_ports, write_key_store

SECONDS = 3
TIMEOUT_S = 60
PARTITIONS = 6
EVENTS = [json.dumps({"sensor": n, "readings": [n * step % 977 for step in range(n % 150)]}) for n in range(5000)]


@dataclass
class Application:
    """A producer and a consumer group of librdkafka."""

    burst: int  # records between two flushes
    producer: dict[str, Any] = field(default_factory=dict)
    consumer: dict[str, Any] = field(default_factory=dict)
    has_tls: bool = False


APPLICATIONS = [
    Application(10, {"enable.idempotence": True}, {"group.protocol": "consumer"}),
    Application(300, {"acks": 1, "batch.num.messages": 4}),
    Application(5000),
    Application(200, {"enable.idempotence": True, "compression.type": "lz4"}, has_tls=True),
    Application(1000, {"compression.type": "zstd"}, has_tls=True),
    Application(500, {"compression.type": "snappy"}),
    Application(500, {"compression.type": "gzip"}),
    Application(20, {"transactional.id": "training"}),
]

# Many connections with older request versions, by the number of replicas. The loads of an entry share a topic.
CROWDS = [
    (1, [Load(40, 120, 10, records=3, size=250)]),
    (2, [Load(5, 10, 45, records=2, size=600, idempotent=True)]),
    (3, [Load(24, 48, 24, records=8, size=60, idempotent=True)]),
    (1, [Load(7, 7, records=200, size=400, max_bytes=500 * 10**6), Load(7, 0, 10, records=200, size=400)]),
]


def start(cluster: Cluster, tls_ports: list[int], key_store: str) -> None:
    for node, port in zip(cluster.nodes.values(), tls_ports, strict=True):
        listeners = f"PLAINTEXT://{node.bootstrap()},SSL://127.0.0.1:{port}"
        node.format(
            f"listeners={listeners},CONTROLLER://127.0.0.1:{node.ports[2 * node.number - 1]}",
            f"advertised.listeners={listeners}",
            "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
            "ssl.keystore.type=PEM",
            f"ssl.keystore.location={key_store}",
            "broker.session.timeout.ms=9000",
            "log.segment.bytes=33554432",
            "log.segment.delete.delay.ms=0",
            "min.insync.replicas=1",
        )

    cluster.start()


def produce(producer: Producer, topic: str, application: Application) -> None:
    has_transactions = "transactional.id" in application.producer
    if has_transactions:
        producer.begin_transaction()

    for value in random.choices(EVENTS, k=application.burst):
        producer.produce(topic, value, value[:20], headers={"source": b"sensor"} if len(value) % 2 else {})

    if has_transactions:
        producer.commit_transaction(TIMEOUT_S)
    assert producer.flush(TIMEOUT_S) == 0


def consume(consumer: Consumer, count: int) -> None:
    records = consumer.consume(count, TIMEOUT_S)
    for record in records:
        if record.error():
            raise KafkaException(record.error())

    assert len(records) == count, f"{len(records)} of {count} records have arrived"


def run_application(cluster: Cluster, topic: str, application: Application, connection: dict[str, Any]) -> None:
    cluster.create(topic, PARTITIONS)
    group = {"group.id": topic, "auto.offset.reset": "earliest", "auto.commit.interval.ms": 50}
    consumer = Consumer(connection | group | application.consumer)
    consumer.subscribe([topic])

    producer = Producer(connection | application.producer)
    if "transactional.id" in application.producer:
        producer.init_transactions(TIMEOUT_S)

    # The time begins when the group has formed.
    ends: list[float] = []
    while not ends or ends[-1] - ends[0] < SECONDS:
        produce(producer, topic, application)
        consume(consumer, application.burst)
        ends.append(time.monotonic())

    consumer.close()
    cluster.delete(topic)
    print(f"{topic}: {len(ends) * application.burst} records", flush=True)


def run_crowd(cluster: Cluster, folder: Path, topic: str, replicas: int, steps: list[Load]) -> None:
    leader = cluster.nodes[IDS[0]]
    leader.create_led(topic, steps[0].partitions, list(IDS[:replicas]))

    for load in steps:
        result = loads.run(folder, Target(topic, leader.port, [leader.pid]), load, SECONDS)
        print(f"{topic}: {result.produced} batches produced, {result.consumed} consumed", flush=True)

    cluster.delete(topic)


def train(folder: Path) -> None:
    loads.prepare(folder)
    ports = unused_ports(3 * len(IDS))
    key_store = write_key_store(folder / "broker.pem")
    cluster = Cluster("Klamm", ports, folder)

    plain = {"bootstrap.servers": cluster.bootstrap()}
    tls = {"bootstrap.servers": f"127.0.0.1:{ports[-1]}", "security.protocol": "ssl", "ssl.ca.location": key_store}

    try:
        start(cluster, ports[-len(IDS) :], key_store)
        for number, application in enumerate(APPLICATIONS):
            run_application(cluster, f"application-{number}", application, tls if application.has_tls else plain)
        for number, (replicas, steps) in enumerate(CROWDS):
            run_crowd(cluster, folder, f"crowd-{number}", replicas, steps)

        cluster.stop()  # an instrumented program writes its counts when it exits
    finally:
        cluster.kill()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="klamm-training-") as work:
        train(Path(work))

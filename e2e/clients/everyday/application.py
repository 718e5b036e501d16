"""An application with librdkafka. e2e/grey/everyday/applications.py describes its input and output."""

import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial
from threading import Thread
from typing import Any

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

SETTINGS: dict[str, Any] = {"bootstrap.servers": sys.argv[1]}


def say(line: str) -> None:
    """A single write keeps the lines of threads apart."""
    os.write(1, line.replace("\n", " ").encode() + b"\n")


def report(value: str, error: object, _record: object = None) -> None:
    say(f"failed {value} {error}" if error else f"ack {value}")


def serve_callbacks(producer: Producer) -> None:
    while True:
        producer.poll(1)


def consume(topic: str, group: str, member: str) -> None:
    consumer = Consumer(SETTINGS | {"group.id": group, "client.rack": sys.argv[2]})
    consumer.subscribe([topic])

    while True:
        try:
            if (record := consumer.poll(1)) is None:
                continue
            if record.error():
                raise KafkaException(record.error())
            say(f"read {member} {(record.value() or b'').decode()}")
        except KafkaException as error:
            say(f"error {member} {error}")
            time.sleep(1)


@cache
def start_transactions(name: str) -> tuple[Producer, Any]:
    producer = Producer(SETTINGS | {"transactional.id": name})
    producer.init_transactions()
    return producer, Consumer(SETTINGS | {"group.id": name}).consumer_group_metadata()


def commit(topic: str, partition: str, value: str, name: str) -> None:
    producer, group = start_transactions(name)
    try:
        producer.begin_transaction()
        producer.produce(topic, value, partition=int(partition))
        producer.send_offsets_to_transaction([TopicPartition(topic, 0, int(value))], group)
        producer.commit_transaction()
        report(value, None)
    except KafkaException as error:
        report(value, error)
        producer.abort_transaction()


def main() -> None:
    transactions = ThreadPoolExecutor(1)
    producers = {"librdkafka": Producer(SETTINGS), "librdkafka/acks=1": Producer(SETTINGS | {"acks": 1})}
    for producer in producers.values():
        Thread(target=serve_callbacks, args=[producer], daemon=True).start()

    say("ready")
    for command, client, *arguments in map(str.split, sys.stdin):
        if command == "join":
            Thread(target=consume, args=arguments, daemon=True).start()
            continue
        if client == "librdkafka/exactly-once":
            transactions.submit(commit, *arguments)
            continue

        topic, partition, value = arguments
        try:
            producers[client].produce(topic, value, partition=int(partition), on_delivery=partial(report, value))
        except KafkaException as error:
            report(value, error)


main()

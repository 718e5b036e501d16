"""An application with librdkafka. e2e/grey/everyday/applications.py describes its input and output."""

import os
import sys
import time
from functools import partial
from threading import Thread
from typing import Any

from confluent_kafka import Consumer, KafkaException, Producer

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


def main() -> None:
    producers = {"librdkafka": Producer(SETTINGS), "librdkafka/acks=1": Producer(SETTINGS | {"acks": 1})}
    for producer in producers.values():
        Thread(target=serve_callbacks, args=[producer], daemon=True).start()

    say("ready")
    for command, client, *arguments in map(str.split, sys.stdin):
        if command == "join":
            Thread(target=consume, args=arguments, daemon=True).start()
            continue

        topic, partition, value = arguments
        try:
            producers[client].produce(topic, value, partition=int(partition), on_delivery=partial(report, value))
        except KafkaException as error:
            report(value, error)


main()

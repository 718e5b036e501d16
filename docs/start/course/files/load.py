"""Sends 20,000 page views. Each argument is a setting of the producer, such as linger.ms=20."""

import json
import sys
import time

from confluent_kafka import KafkaError, Message, Producer

RECORDS = 20_000


def check(error: KafkaError | None, message: Message) -> None:
    if error is not None:
        raise SystemExit(error.str())


topic = sys.argv[1]
settings = dict(argument.split("=", 1) for argument in sys.argv[2:])
producer = Producer({"bootstrap.servers": "klamm:19092", "client.id": topic, "enable.idempotence": True} | settings)
producer.list_topics()  # connects, so that the time is only that of sending
start = time.monotonic()

for number in range(RECORDS):
    view = {"user": f"user-{number % 500}", "page": f"/products/{number % 70}", "browser": "Firefox on Windows"}
    producer.produce(topic, json.dumps(view), on_delivery=check)
    producer.poll(0)

producer.flush()
print(f"{RECORDS / (time.monotonic() - start):.0f} records per second")

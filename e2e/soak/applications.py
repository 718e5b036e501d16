"""The two programs of the shop, with Confluent's client. Each ends at its first error, and is then started again.

applications.py book SETTINGS    turns each record of `orders` into those of three topics, in transactions
applications.py ship SETTINGS    reads `ledger` in a share group, and appends each value to a file
"""

import faulthandler
import io
import json
import os
import random
import signal
import sys
import time
import uuid
from functools import cache
from pathlib import Path

import fastavro
from confluent_kafka import AcknowledgeType, Consumer, KafkaException, Message, Producer, ShareConsumer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient

TIMEOUT_S = 20
# Each entry of the ledger has a new id. Those of an aborted transaction begin with this.
ABORTED = "aborted"
ENTRY_FIELDS = [
    {"name": "entry", "type": "string"},
    {"name": "from_partition", "type": "int"},
    {"name": "from_offset", "type": "long"},
]


class Codec:
    """Avro in the registry's framing. A record that is written has the fields of the one that was read."""

    def __init__(self, settings: dict[str, str]):
        self.registry = SchemaRegistryClient(settings | {"timeout": 3})
        self.schema = cache(self.schema)
        self.output = cache(self.output)

    def schema(self, schema_id: int) -> dict:
        return fastavro.parse_schema(json.loads(self.registry.get_schema(schema_id).schema_str))

    def output(self, topic: str, input_id: int) -> int:
        fields = json.loads(self.registry.get_schema(input_id).schema_str)["fields"]
        text = json.dumps({"type": "record", "name": "Entry", "fields": fields + ENTRY_FIELDS})
        return self.registry.register_schema(f"{topic}-value", Schema(text, "AVRO"))

    def decode(self, value: bytes) -> dict:
        return fastavro.schemaless_reader(io.BytesIO(value[5:]), self.schema(int.from_bytes(value[1:5])))

    def encode(self, topic: str, like: bytes, row: dict) -> bytes:
        schema_id = self.output(topic, int.from_bytes(like[1:5]))
        out = io.BytesIO()
        out.write(b"\0" + schema_id.to_bytes(4))
        fastavro.schemaless_writer(out, self.schema(schema_id), row)
        return out.getvalue()


def checked(records: list[Message]) -> list[Message]:
    for record in records:
        if record.error():
            raise KafkaException(record.error())
    return records


def send(producer: Producer, codec: Codec, record: Message, prefix: str) -> None:
    order = codec.decode(record.value())
    origin = {"from_partition": record.partition(), "from_offset": record.offset()}
    entry = order | origin | {"entry": prefix + uuid.uuid4().hex}
    # With a key of its own, an aborted record is not hidden by the committed one after it.
    key = prefix + str(order["id"])
    producer.produce("ledger", codec.encode("ledger", record.value(), entry), key)

    for topic in ("open", "carts"):
        producer.produce(topic, codec.encode(topic, record.value(), entry), key)
        if order["cancels"]:
            producer.produce(topic, None, prefix + str(order["cancels"]))


def book(settings: dict) -> None:
    """One transaction in five is first written with other entries, and aborted."""
    codec = Codec(settings["registry"])
    producer = Producer(settings["kafka"] | {"transactional.id": "book", "transaction.timeout.ms": 30_000})
    producer.init_transactions(TIMEOUT_S)

    group = {"group.id": "book", "group.instance.id": "book", "session.timeout.ms": 10_000}
    reading = {"auto.offset.reset": "earliest", "enable.auto.commit": False, "check.crcs": True}
    consumer = Consumer(settings["kafka"] | group | reading)
    consumer.subscribe(["orders"])

    while True:
        records = checked(consumer.consume(1000, 0.3))
        if not records:
            continue

        if random.random() < 0.2:
            producer.begin_transaction()
            for record in records:
                send(producer, codec, record, ABORTED)
            producer.flush(TIMEOUT_S)
            producer.abort_transaction(TIMEOUT_S)

        producer.begin_transaction()
        for record in records:
            send(producer, codec, record, "")
        send_offsets(producer, consumer, records)
        producer.commit_transaction(TIMEOUT_S)


def send_offsets(producer: Producer, consumer: Consumer, records: list[Message]) -> None:
    """librdkafka's call outlasts its timeout if the group's coordinator has left the metadata. The program ends."""
    last = {record.partition(): record for record in records}
    ends = [TopicPartition(one.topic(), one.partition(), one.offset() + 1) for one in last.values()]

    faulthandler.dump_traceback_later(TIMEOUT_S + 1, exit=True)
    producer.send_offsets_to_transaction(ends, consumer.consumer_group_metadata(), TIMEOUT_S)
    faulthandler.cancel_dump_traceback_later()


def ship(settings: dict) -> None:
    """One write appends all values of a poll, before they are accepted."""
    member = ShareConsumer(settings["kafka"] | {"group.id": "ship", "share.acknowledgement.mode": "explicit"})
    member.subscribe(["ledger"])
    file = os.open(settings["shipped"], os.O_WRONLY | os.O_APPEND | os.O_CREAT)

    while True:
        records = checked(list(member.poll(0.3)))
        if not records:
            continue

        # The empty line ends one that a kill has cut.
        os.write(file, b"\n" + b"".join(record.value().hex().encode() + b".\n" for record in records))
        for record in records:
            member.acknowledge(record, AcknowledgeType.ACCEPT)
        member.commit_sync(TIMEOUT_S)


if __name__ == "__main__":
    faulthandler.register(signal.SIGUSR1)
    try:
        {"book": book, "ship": ship}[sys.argv[1]](json.loads(Path(sys.argv[2]).read_text()))
    except Exception as error:
        print(time.strftime("%T"), repr(error), flush=True)
        os._exit(1)  # a client that closes would wait for the brokers

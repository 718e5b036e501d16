import sys
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

schema_file, customer, cents, *currency = sys.argv[1:]
purchase = {"customer": customer, "cents": int(cents)} | ({"currency": currency[0]} if currency else {})

registry = SchemaRegistryClient({"url": "http://klamm:8081"})
serialize = AvroSerializer(registry, Path(schema_file).read_text())  # registers the schema, if it is new
value = serialize(purchase, SerializationContext("purchases", MessageField.VALUE))

producer = Producer({"bootstrap.servers": "klamm:19092", "enable.idempotence": True})
producer.produce("purchases", value, on_delivery=lambda error, _: print(error or f"written: {value!r}"))
producer.flush()

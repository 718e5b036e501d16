import sys
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext

registry = SchemaRegistryClient({"url": "http://klamm:8081"})
deserialize = AvroDeserializer(registry, Path(sys.argv[1]).read_text())  # the schema that this program expects

settings = {"bootstrap.servers": "klamm:19092", "group.id": "read-avro", "enable.auto.commit": False}
consumer = Consumer(settings | {"enable.partition.eof": True})
consumer.assign([TopicPartition("purchases", 0, OFFSET_BEGINNING)])

# The end of the partition arrives as an error.
while (message := consumer.poll(timeout=30)) is not None and not message.error():
    print(deserialize(message.value(), SerializationContext("purchases", MessageField.VALUE)))

consumer.close()

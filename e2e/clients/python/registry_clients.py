"""Each client writes an order in the three formats, with a reference to a customer, and reads those of all clients.

The programs in ../registry have two commands. `write PREFIX` registers schemas for the topics PREFIX-avro, PREFIX-json
and PREFIX-protobuf, and prints a line with the topic and the record in hex for each. `read` takes such lines, and
prints the topic, the order's id and the customer's name. The records pass through topics with the contract `record`.
"""
import os
import subprocess
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    AdminClient,
    NewTopic,
    ResourcePatternType,
    ResourceType,
)
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, message_factory, text_format, timestamp_pb2
from registries import ANN
from tap import eventually, expect

SOURCES = Path(__file__).resolve().parent.parent / "registry"
FORMATS = "avro", "json", "protobuf"
ORDER = {"id": 7, "customer": {"name": "Ann"}}
# What protoc makes of customer.proto and order.proto. The order is the second message, so its index is not zero.
FILES = text_format.Parse("""
    file { name: "shop/customer.proto" package: "shop" syntax: "proto3"
           message_type { name: "Customer" field { name: "name" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING } } }
    file { name: "shop/order.proto" package: "shop" syntax: "proto3"
           dependency: ["shop/customer.proto", "google/protobuf/timestamp.proto"]
           message_type { name: "Note" }
           message_type { name: "Order"
             field { name: "id" number: 1 label: LABEL_OPTIONAL type: TYPE_INT32 }
             field { name: "customer" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".shop.Customer" }
             field { name: "placed" number: 3 label: LABEL_OPTIONAL type: TYPE_MESSAGE
                     type_name: ".google.protobuf.Timestamp" } } }
""", descriptor_pb2.FileDescriptorSet())
FILES.file.insert(0, descriptor_pb2.FileDescriptorProto.FromString(timestamp_pb2.DESCRIPTOR.serialized_pb))
Order = message_factory.GetMessages(FILES.file)["shop.Order"]
# no client may send its requests through a proxy of the machine
os.environ["NO_PROXY"] = os.environ["no_proxy"] = "127.0.0.1"


def registry_client(cluster, index):
    secured = {"ssl.ca.location": "ca.crt", "basic.auth.user.info": ANN} if cluster.secured else {}
    return SchemaRegistryClient({"url": cluster.url(index)} | secured)


def value_of(topic, headers=None):
    return SerializationContext(topic, MessageField.VALUE, headers)


class Python:
    name, formats = "python", FORMATS

    def write(self, cluster, index, prefix):
        client = registry_client(cluster, index)

        def order(topic, kind, extension, name):
            customer = Schema((SOURCES / f"customer.{extension}").read_text(), kind)
            client.register_schema(f"{topic}-customer", customer)
            references = [SchemaReference(name, f"{topic}-customer", 1)]
            return Schema((SOURCES / f"order.{extension}").read_text(), kind, references)
        avro, json, protobuf = (f"{prefix}-{name}" for name in FORMATS)
        return {
            avro: AvroSerializer(client, order(avro, "AVRO", "avsc", "shop.Customer"))(ORDER, value_of(avro)),
            json: JSONSerializer(order(json, "JSON", "json", "customer.json"), client)(ORDER, value_of(json)),
            protobuf: ProtobufSerializer(Order, client)(Order(**ORDER), value_of(protobuf)),
        }

    def check_read(self, cluster, index, records):
        client = registry_client(cluster, index)
        readers = {
            "avro": (AvroDeserializer(client), ORDER),
            "json": (JSONDeserializer(None, schema_registry_client=client), ORDER),
            "protobuf": (ProtobufDeserializer(Order, schema_registry_client=client), Order(**ORDER)),
        }
        for topic, record in records.items():
            reader, expected = readers[topic.split("-")[-1]]
            expect(expected, reader(record, value_of(topic)), topic)


class Program:
    def __init__(self, name, formats=FORMATS, decodes=FORMATS):
        self.name, self.formats, self.decodes = name, formats, decodes

    def run(self, cluster, index, *arguments, lines=""):
        Path("order.desc").write_bytes(FILES.SerializeToString())
        variables = {"URL": cluster.url(index), "LOGIN": ANN if cluster.secured else "", "CA": "ca.crt"}
        variables = {f"REGISTRY_{name}": value for name, value in (variables | {"SOURCES": str(SOURCES)}).items()}
        command = [f"{self.name}-serializers", *arguments]
        done = subprocess.run(command, input=lines, env=os.environ | variables, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return dict(line.split(" ", 1) for line in done.stdout.splitlines())

    def write(self, cluster, index, prefix):
        return {topic: bytes.fromhex(text) for topic, text in self.run(cluster, index, "write", prefix).items()}

    def check_read(self, cluster, index, records):
        records = {topic: record for topic, record in records.items() if topic.endswith(self.formats)}
        lines = "".join(f"{topic} {record.hex()}\n" for topic, record in records.items())
        expected = {topic: "7 Ann" if topic.endswith(self.decodes) else "has its schemas" for topic in records}
        expect(expected, self.run(cluster, index, "read", lines=lines))


def create_topics(cluster, names, config):
    admin = AdminClient(cluster.kafka())
    topics = [NewTopic(name, 1, len(cluster.nodes), config=config) for name in names]
    for created in admin.create_topics(topics).values():
        created.result()


def allow(cluster, user, operation, prefix):
    admin = AdminClient(cluster.kafka())
    pattern, allowed = ResourcePatternType.PREFIXED, AclPermissionType.ALLOW
    acl = AclBinding(ResourceType.TOPIC, prefix, pattern, f"User:{user}", "*", AclOperation[operation], allowed)
    admin.create_acls([acl])[acl].result()


def admit_ann(cluster):
    """Lets ann write to the topics that begin with shop."""
    allow(cluster, "ann", "WRITE", "shop")
    for index in range(len(cluster.nodes)):
        eventually("the ACL is in force", lambda i=index: cluster.send(i, "GET /config/shop", login=ANN)[0] == 404)


def produce(cluster, records, **settings):
    """Sends each record, which has the arguments of `produce`. Returns the messages after their delivery."""
    producer, delivered = Producer(cluster.kafka(ANN, **settings)), []
    for record in records:
        producer.produce(**record, on_delivery=lambda error, message: delivered.append((error, message)))
    expect(0, producer.flush(60), "records without an answer")
    return delivered


def first_records(cluster, topics):
    consumer, records = Consumer(cluster.kafka(group_id="unused", enable_auto_commit=False)), {}
    consumer.assign([TopicPartition(topic, 0, 0) for topic in topics])
    while len(records) < len(topics):
        if (message := consumer.poll(1)) and not message.error():
            records.setdefault(message.topic(), message)
    consumer.close()
    return records


def write_through_topics(cluster, index, client):
    prefix = f"shop-{client.name}"
    topics = [f"{prefix}-{name}" for name in client.formats]
    create_topics(cluster, topics, {"klamm.schema.validation": "record"})
    records = client.write(cluster, index, prefix)
    delivered = produce(cluster, [{"topic": topic, "value": records[topic]} for topic in topics])
    expect([None] * len(topics), [error for error, _ in delivered])
    return {topic: message.value() for topic, message in first_records(cluster, topics).items()}

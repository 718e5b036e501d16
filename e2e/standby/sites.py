"""Two secured clusters of Klamm. The plain listener of `bootstrap` is for the test, and `secure` for the users."""

import contextlib

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition
from harness.klamm import Cluster, klamm, write_properties
from harness.processes import ports
from secured_kafka import SCRAM

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
REFUSALS = {KafkaError.TOPIC_AUTHORIZATION_FAILED, KafkaError._AUTHENTICATION}

# The table in docs/guides/standby.md.
STANDBY_RIGHTS = {
    "--topic=*": ["Read", "Describe", "DescribeConfigs"],
    "--group=*": ["Describe", "DescribeConfigs"],
    "--transactional-id=*": ["Describe"],
    "--cluster": ["Describe", "DescribeConfigs", "Read"],
}


def login(user, password="first"):
    jaas = f'{SCRAM} username="{user}" password="{password}";'
    return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512", "sasl.jaas.config": jaas}


class Site(Cluster):
    def __init__(self, folder, source=None, size=1, settings=None, registry=False):
        folder.mkdir()
        own = {
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SECURE:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "authorizer.class.name": AUTHORIZER,
            "super.users": "User:ANONYMOUS",
            "klamm.standby.client.properties.file": write_properties(folder / "dr.properties", login("dr")),
            "klamm.standby.interval.ms": 500,
        }
        own |= {"klamm.registry.security.listener": "PLAINTEXT"} if registry else {}
        own |= {"klamm.standby.bootstrap.servers": source.secure} if source else {}
        super().__init__(folder, size, own | (settings or {}), registry=registry)

        addresses = [f"127.0.0.1:{port}" for port in ports(size)]
        self.secure = ",".join(addresses)
        for node, address in zip(self.nodes, addresses, strict=True):
            node.add_listeners(f"SECURE://{address}")

        self.start()
        if not source:
            self.add_user("dr", STANDBY_RIGHTS)

    def run(self, *words, **options):
        return klamm(*words, "-b", self.bootstrap, "--timeout=120", **options)

    def set_password(self, user, password):
        self.run("users", "set", user, "--password-file", "-", stdin=password)

    def add_user(self, user, rights):
        self.set_password(user, "first")
        for resource, operations in rights.items():
            self.allow(user, resource, *operations)

    def allow(self, user, resource, *operations):
        self.run("acls", "add", "--allow-principal", user, *resource.split(), *(f"--operation={x}" for x in operations))

    def admits(self, user, topic, password="first"):
        """Whether the user can read a record of the topic."""
        errors = []
        settings = {"bootstrap.servers": self.secure, "log_level": 0, "group.id": "none", "error_cb": errors.append}
        settings |= {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512"}
        consumer = Consumer(settings | {"sasl.username": user, "sasl.password": password, "enable.auto.commit": False})
        try:
            consumer.assign([TopicPartition(topic, 0, -2)])
            for _ in range(600):
                record = consumer.poll(0.1)
                if record is not None and not record.error():
                    return True
                if record is not None:
                    errors.append(record.error())
                # librdkafka reports no error for an assigned topic that it may not even describe.
                with contextlib.suppress(KafkaException):
                    errors.append(consumer.list_topics(topic, timeout=0.5).topics[topic].error)
                if {error.code() for error in errors if error} & REFUSALS:
                    return False
            raise TimeoutError(f"{user} gets no answer for {topic}")
        finally:
            consumer.close()

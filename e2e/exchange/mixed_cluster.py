"""A cluster that Apache Kafka has formatted. Either program starts each node, with the same file and folders."""

import json
import os
import re
import subprocess
import time
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from harness import eventually, install, klamm, ports, program, write_properties
from harness.nodes import Member, Node, lines

COMBINED = "broker,controller"
NEWEST = "4.4.0"
JAVA = ["-Xmx384M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]
JAVA += ["-Dorg.slf4j.simpleLogger.showDateTime=true", "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS"]
NOT_REGISTERED = "RegistrationResponseHandler: channel manager timed out"
LOGGER = "org.slf4j:slf4j-simple:1.7.36"
SCRAM = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="{0}" password="{0}-secret";'

# Kafka's snapshots are read-only, which root would not notice.
AS_USER = ["setpriv", "--bounding-set=-dac_override"] if os.getuid() == 0 else []

OPEN_AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": True,
}

SMALL = {
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "share.coordinator.state.topic.num.partitions": 3,
    "group.initial.rebalance.delay.ms": 0,
    "log.cleaner.dedupe.buffer.size": 2 << 20,
    "log.cleaner.backoff.ms": 2000,
    "num.network.threads": 1,
    "num.io.threads": 2,
}


def class_path(artifact):
    jars = install.maven(artifact.replace(":", "-"), LOGGER, f"org.apache.kafka:{artifact}")
    return f"{jars}/slf4j-simple-1.7.36.jar:{jars}/*"


def java(artifact):
    """The command of a JVM with this artifact of Kafka."""
    return ["java", *JAVA, "-cp", class_path(artifact)]


def refusal(file):
    """Returns the reason why Klamm does not start with this file."""
    command = [*AS_USER, program("klamm-broker"), "--config", file]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert result.returncode == 1, result.stderr
    return result.stderr


def stable_offset(consumer, partition):
    """Fails as an assertion while the partition has no leader that answers."""
    try:
        offsets = consumer.get_watermark_offsets(partition, 30)
    except KafkaException as error:
        raise AssertionError(error) from error

    assert offsets, f"no answer for {partition}"
    return offsets[1]


class MixedNode(Node):
    """A broker has two log directories, and each second node has another one for the metadata."""

    def __init__(self, cluster, member, shared):
        super().__init__(cluster.folder / f"node-{member.number}", member.number, env=cluster.environment)
        self.cluster = cluster
        self.starts = 0

        listeners = {"CLIENTS": member.clients, "CONTROLLER": member.controllers}
        own = {"listeners": ",".join(f"{name}://{member.host}:{port}" for name, port in listeners.items() if port)}
        own["log.dirs"] = f"{self.folder}/a,{self.folder}/b" if member.clients else f"{self.folder}/a"
        if self.number % 2 == 0:
            own["metadata.log.dir"] = self.folder / "metadata"
        self.settings = shared | own
        self.write_settings()

    def write_settings(self, overrides=None):
        self.configure(self.cluster.members, lines(self.settings | (overrides or {})), self.cluster.static)

    def prepare(self, kind, overrides=None):
        self.use(kind, [*JAVA, *self.cluster.kafka_opts])
        if kind == "kafka":
            self.env["JARS"] = class_path(self.cluster.artifact)
        else:
            self.command = [*AS_USER, *self.command]
        self.write_settings(overrides)

    def format_as(self, kind, *options):
        self.prepare(kind)
        self.format(*options)

    def start_as(self, kind, overrides=None):
        """`overrides` are settings for this start. Each start has its own log, so `output` has no earlier ones."""
        print(time.strftime("%T"), f"node {self.number} starts {kind}", flush=True)
        self.prepare(kind, overrides)
        if self.cluster.deletes_quorum_state:
            for file in self.folder.glob("*/*/quorum-state"):
                file.unlink()

        self.starts += 1
        self.log = self.folder / f"{self.starts}-{kind}.log"
        (self.folder / "broker.log").unlink(missing_ok=True)
        (self.folder / "broker.log").symlink_to(self.log)
        self.start()

    def wait_for_start(self):
        text = r"Kafka Server started|KafkaServer id=\d+\] started" if self.kind == "kafka" else "listening"
        self.wait_until(f"node {self.number} has started", lambda: re.search(text, self.output()))


class Cluster:
    def __init__(self, folder, version, roles, static, secured=False, settings=None):
        self.folder = folder
        self.version = version
        self.artifact = f"kafka_2.13:{version}"
        self.static = static
        self.options = []
        self.kafka_opts = []
        self.environment = {}
        self.deletes_quorum_state = False
        self.members = [
            Member(number, *(ports(1)[0] if role in own else None for role in ("broker", "controller")))
            for number, own in enumerate(roles, 1)
        ]
        self.client = {"bootstrap.servers": ",".join(f"127.0.0.1:{one.clients}" for one in self.members if one.clients)}
        write_properties(folder / "client.properties", self.client)
        write_properties(folder / "admin.properties", self.client)

        shared = SMALL | {"inter.broker.listener.name": "CLIENTS"}
        shared["listener.security.protocol.map"] = "CLIENTS:PLAINTEXT,CONTROLLER:PLAINTEXT"
        if secured:
            shared |= self.secure()
        self.nodes = [MixedNode(self, member, shared | (settings or {})) for member in self.members]
        self.brokers = [node for node in self.nodes if node.member.clients]

    def secure(self):
        """Returns the settings for mutual TLS at the controllers, SCRAM from a JAAS file at the brokers, and ACLs."""
        script = Path(__file__).parent.parent / "clients/secured/certificates.sh"
        subprocess.run(["bash", script], cwd=self.folder, check=True, capture_output=True)
        (self.folder / "jaas.conf").write_text(f"KafkaServer {{ {SCRAM.format('admin')} }};")
        self.kafka_opts = [f"-Djava.security.auth.login.config={self.folder}/jaas.conf"]
        self.environment = {"KAFKA_OPTS": self.kafka_opts[0]}

        trust = {"ssl.truststore.location": self.folder / "trust.jks", "ssl.truststore.password": "truststore-secret"}
        self.client |= {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512"}
        for user in ("admin", "client"):
            self.options += ["--add-scram", f"SCRAM-SHA-512=[name={user},password={user}-secret]"]
            login = {"sasl.jaas.config": SCRAM.format(user)}
            write_properties(self.folder / f"{user}.properties", self.client | trust | login)
        self.client |= {"sasl.username": "admin", "sasl.password": "admin-secret"}
        self.client["ssl.ca.location"] = f"{self.folder}/ca.crt"
        return trust | {
            "listener.security.protocol.map": "CLIENTS:SASL_SSL,CONTROLLER:SSL",
            "listener.name.controller.ssl.client.auth": "required",
            "ssl.keystore.location": self.folder / "broker.p12",
            "ssl.keystore.password": "keystore-secret",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:admin;User:CN=broker",
        }

    def start(self):
        for node in self.nodes:
            node.format_as("kafka", *self.options)
        for node in self.nodes:
            node.start_as("kafka")
        self.settle()
        return self

    def klamm(self, *arguments, user="admin", **options):
        login = ["--command-config", self.folder / f"{user}.properties"]
        return klamm(*arguments, *login, env=os.environ | self.environment, **options)

    def tool(self, name, *arguments):
        """Returns the output of one of Kafka's tools."""
        command = [*java("kafka-tools:4.3.1"), f"org.apache.kafka.tools.{name}"]
        command += ["--bootstrap-server", self.client["bootstrap.servers"]]
        command += ["--command-config", self.folder / "admin.properties", *arguments]
        return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout

    def elect_preferred_leaders(self):
        """Afterwards each broker leads partitions, and coordinates groups and transactions."""

        def elect():
            output = self.tool("LeaderElectionCommand", "--election-type", "preferred", "--all-topic-partitions")
            topics = AdminClient(self.client).list_topics(timeout=120).topics.values()
            assert all(one.leader == one.replicas[0] for topic in topics for one in topic.partitions.values()), output
            return True

        eventually("the preferred replicas lead", elect)

    def settle(self):
        """Waits until `klamm migrate check` allows the next stop, and returns its report."""
        started = [node for node in self.nodes if node.starts]

        def report():
            for node in started:
                node.wait_for_start()
            time.sleep(0.5)  # each attempt starts a program
            found = json.loads(self.klamm("migrate", "check", "-o", "json").stdout)
            can_tell = any(node.kind == "klamm" for node in started if node in self.brokers)
            expected = {n.number: n.kind.title() if can_tell or n in self.brokers else "unknown" for n in started}
            shown = {one["node"]: one["runs"].split()[0] for one in found["nodes"]}
            for node in started:
                # the guide's remedy for a controller of Kafka that has given up its registration
                if shown.get(node.number) != expected[node.number] and NOT_REGISTERED in node.output():
                    node.stop()
                    node.start_as(node.kind)
            assert shown == expected, found["nodes"]
            return found

        return eventually("a node may stop", report, 240)

    def active_controller(self):
        return next(self.nodes[one["node"] - 1] for one in self.settle()["nodes"] if "active" in one["state"])

    def admin(self, method, *arguments):
        client = AdminClient(self.client)
        return [result.result(120) for result in getattr(client, method)(*arguments).values()]

    def create(self, name, partitions, replicas, settings=None):
        self.admin("create_topics", [NewTopic(name, partitions, replicas, config=settings or {})])

    def read(self, topic, partitions=3):
        """Returns at least the records that were committed at the call.

        librdkafka reports the end of a partition only after an empty response. While a writer commits more often than
        fetch.wait.max.ms there is none, so the first record after the stable offset also ends a partition.
        """
        settings = {"group.id": "reader", "enable.auto.commit": False, "enable.partition.eof": True}
        consumer = Consumer(self.client | settings)
        starts = [TopicPartition(topic, index, 0) for index in range(partitions)]
        stable = eventually("the stable offsets", lambda: [stable_offset(consumer, one) for one in starts])

        consumer.assign(starts)
        records = []
        ended = set()
        while len(ended) < partitions:
            record = consumer.poll(120)
            assert record is not None, f"{topic} has no end"
            if record.error():
                assert record.error().code() == KafkaError._PARTITION_EOF, record.error()
            else:
                records.append(record)
            if record.error() or record.offset() >= stable[record.partition()]:
                ended.add(record.partition())
        consumer.close()
        return records

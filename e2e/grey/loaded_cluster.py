"""Three brokers whose disks and links can fail, and a Java and a librdkafka producer that write to one topic."""

import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections import namedtuple
from contextlib import contextmanager
from pathlib import Path

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic
from harness import Cluster, Process, eventually, http, klamm, ports

IDS = (1, 2, 3)
TOPIC = "events"
PARTITIONS = range(6)
# The delay of a slow disk. Writes have resumed when a record is acknowledged in less time.
SLOW_S = 1

HERE = Path(__file__).parent
JAVA_OPTIONS = ["-Xmx512M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
LISTENER_SETTINGS = {
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,REPLICAS:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "inter.broker.listener.name": "REPLICAS",
}

Ack = namedtuple("Ack", "partition sent acknowledged")


def iptables(rule):
    subprocess.run(["iptables", "-w", *rule.split()], check=True)


class Producer(Process):
    def acks(self):
        return [Ack(*map(int, found)) for found in re.findall(r"ack (\d+) (\d+) (\d+)\n", self.output())]

    def resumed_after(self, began):
        """The seconds until each partition has promptly acknowledged a record that was sent after `began`, or None."""
        first = {}
        for ack in self.acks():
            if ack.sent > began and ack.acknowledged - ack.sent < SLOW_S * 1e9:
                first.setdefault(ack.partition, ack.acknowledged)

        return (max(first.values()) - began) / 1e9 if len(first) == len(PARTITIONS) else None


class LoadedCluster(Cluster):
    """Each of `disks` has one log directory, and the first also has the metadata log. Nodes are named by their ids."""

    def __init__(self, folder, kind="klamm", disks="a"):
        # The launcher runs a broker in its node's directory.
        log_dirs = ",".join(f"{disk}/data" for disk in disks)
        super().__init__(folder, len(IDS), {"min.insync.replicas": 2, "log.dirs": log_dirs}, kind)
        self.disks = disks
        self.internal_ports = {node.number: self.add_listener(node) for node in self.nodes}
        self.producers = {}

        for node, process in zip(IDS, self.nodes, strict=True):
            # All nodes have one address, so a connection is marked with the group id of the node that opens it.
            group = ["setpriv", f"--regid={node}", "--keep-groups", "--pdeathsig=KILL"]
            process.command = [*group, *process.command, "--", *JAVA_OPTIONS]
            iptables(f"-A OUTPUT -p tcp --syn -m owner --gid-owner {node} -j CONNMARK --set-mark {node}")

    def add_listener(self, node):
        [port] = ports(1)
        node.add_settings(LISTENER_SETTINGS)
        node.add_listeners(f"REPLICAS://127.0.0.1:{port}")
        return {"REPLICAS": port, "CONTROLLER": node.member.controllers}

    def disk(self, node, name="a"):
        return self.folder / f"node-{node}" / name

    def mount_disks(self, mount):
        for disk in [self.disk(node, name) for node in IDS for name in self.disks]:
            formatted = disk.rename(disk.with_suffix(".formatted"))
            shutil.move(formatted / "data", mount(disk))
        return self

    @contextmanager
    def cut(self, links, listeners):
        """Drops all packets of the connections that the first node of a link opens to these listeners of the second."""
        for source, target in links:
            numbers = ",".join(str(self.internal_ports[target][name]) for name in listeners)
            iptables(f"-A INPUT -p tcp -m connmark --mark {source} -m multiport --ports {numbers} -j DROP")
        yield
        iptables("-F INPUT")

    def start_producers(self, assignment):
        admin = self.admin()
        admin.create_topics([NewTopic(TOPIC, len(PARTITIONS), replica_assignment=assignment)])[TOPIC].result()

        commands = {
            "Java": ["java", *JAVA_OPTIONS, "-cp", os.environ["JARS"], HERE / "DefaultProducer.java"],
            "librdkafka": [sys.executable, HERE / "default_producer.py"],
        }
        for name, command in commands.items():
            arguments = [self.bootstrap, TOPIC, len(PARTITIONS)]
            self.producers[name] = Producer([*command, *arguments], self.folder / f"{name}.log").start()

        self.wait_for_writes(time.monotonic_ns())
        self.wait_until_in_sync()

    def wait_for_writes(self, began):
        for name, producer in self.producers.items():
            producer.wait_until(f"{name} writes to all partitions", lambda one=producer: one.resumed_after(began), 120)

    def wait_until_in_sync(self):
        def is_in_sync():
            return all(len(one.isrs) == len(IDS) for node in IDS for one in self.partitions(node))

        eventually("all replicas are in sync", is_in_sync, 300)

    def check_acknowledged_records(self):
        for producer in self.producers.values():
            producer.kill()

        stored = {(record.partition(), int(record.value())) for record in self.consume(TOPIC)}
        for name, producer in self.producers.items():
            lost = [ack for ack in producer.acks() if (ack.partition, ack.sent) not in stored]
            assert not lost, f"{len(lost)} acknowledged records of {name} are lost: {lost[:3]}"

    def address(self, node):
        return f"127.0.0.1:{self.ports[node - 1]}"

    def partitions(self, node):
        """The partitions as this node knows them."""
        admin = AdminClient(self.client_settings() | {"bootstrap.servers": self.address(node)})
        try:
            found = admin.list_topics(TOPIC, timeout=60).topics[TOPIC].partitions
        except KafkaException as error:
            raise AssertionError(error) from error

        assert len(found) == len(PARTITIONS), found
        return [found[index] for index in PARTITIONS]

    def command(self, node, *words):
        return klamm(*words, "--bootstrap", self.address(node)).stdout

    def ask(self, node, *words):
        return json.loads(self.command(node, *words, "--output=json"))

    def active_controller(self):
        def leaders():
            return [one["node"] for one in self.ask(1, "cluster", "quorum") if one["role"] == "leader"]

        return eventually("the quorum has a leader", leaders)[0]

    def get(self, node, path):
        status, body = http("GET", self.http[node - 1] + path)
        assert status == 200, f"{path} of node {node}: {status} {body}"
        return body

    def metric(self, node, name):
        values = re.findall(rf"^{name}(?:{{.*}})? (\S+)$", self.get(node, "/metrics"), re.MULTILINE)
        assert values, f"node {node} has no metric {name}"
        return sum(map(float, values))

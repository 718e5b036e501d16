"""A cluster of three brokers on loopback. Each process is a broker and a controller."""
import glob
import os
import re
import subprocess

from machine import Broker, poll  # first, because it finds the harness
from harness.nodes import kill_all, start_all, stop_all
from wire import Client

IDS = (1, 2, 3)
# Records of a fenced broker in the metadata log, as Kafka's dump tool prints them. Klamm writes the same records.
FENCED = re.compile(r'"type":"REGISTRATION_CHANGE[^}]*"fenced":1|"type":"FENCE_BROKER_RECORD"|"type":"BROKER_REGISTRATION_CHANGE_RECORD"[^}]*"fenced":1')
ELECTED = re.compile(r"LeaderChange")


class Cluster:
    """Three brokers. Topics have three replicas and `min.insync.replicas=2`."""

    def __init__(self, name, ports, folder, size=len(IDS)):
        self.name = name
        self.nodes = {node: Broker(name, ports, f"{folder}/{node}", node, size) for node in range(1, size + 1)}

    def version(self):
        return self.nodes[1].version()

    def fresh(self, properties=""):
        """Formats and starts all brokers, with additional settings, and waits until each knows the others."""
        self.kill()
        for node in self.nodes.values():
            node.format(properties)
        self.start()

    def start(self):
        start_all(self.nodes.values())

    def reuse(self) -> None:
        """Deletes the topics of running brokers, which stay warm. Starts new ones unless all run."""
        if len(self.pids()) < len(IDS):
            return self.fresh()
        for topic in self.ask(Client.topics):
            self.delete(topic)

    def kill(self):
        kill_all(self.nodes.values())

    def stop(self):
        """Stops all brokers with SIGTERM. Returns the seconds until all have ended."""
        return stop_all(self.nodes.values())

    def pids(self):
        return [pid for node in self.nodes.values() for pid in node.pids()]

    def cpu_s(self):
        return sum(node.cpu_s() for node in self.nodes.values())

    def bootstrap(self):
        return ",".join(node.bootstrap() for node in self.nodes.values())

    def ask(self, request, timeout=10, without=None):
        """Sends a request to a running broker other than `without`."""
        return next(node for name, node in self.nodes.items() if node.pid and name != without).ask(request, timeout)

    def controller(self):
        """Returns the id of the active controller."""
        return self.quorum()[0]

    def quorum(self) -> tuple[int, int]:
        """Waits for an active controller. Returns its id and its epoch."""
        found = []

        def known(client):
            found[:] = client.quorum()
            return found[0] in IDS
        poll(lambda: self.ask(known, 2))
        return found[0], found[1]

    def create(self, topic, partitions):
        error = self.ask(lambda client: client.create(topic, partitions, len(IDS)), 60)
        assert error == 0, f"creating {topic} failed with error {error}"
        self.wait_in_sync(topic, partitions)

    def wait_in_sync(self, topic, partitions):
        """Waits until all brokers report three brokers, and a leader and three in-sync replicas for each partition."""
        def whole(client):
            brokers, topics = client.metadata([topic])
            error, found = topics[topic]
            healthy = (e == 0 and leader in IDS and len(in_sync) == len(IDS) for e, _, leader, _, in_sync in found)
            return brokers == len(IDS) and error == 0 and len(found) == partitions and all(healthy)
        return poll(lambda: all(node.ask(whole) for node in self.nodes.values()))

    def leaders(self, topic, without=None):
        """Returns {leader: partitions} from the metadata of a running broker."""
        led = {}
        for error, partition, leader, *_ in self.ask(lambda client: client.metadata([topic]), 2, without)[1][topic][1]:
            led.setdefault(-1 if error else leader, []).append(partition)
        return led

    def wait_served(self, topic, partitions, batch, without=None):
        """Waits until a broker other than `without` has acknowledged a batch with acks=all for each partition."""
        left = set(partitions)

        def taken():
            for leader, led in self.leaders(topic, without).items():
                mine = sorted(left.intersection(led))
                if mine and leader in IDS and leader != without:
                    errors = self.nodes[leader].ask(lambda client: client.produce(topic, mine, batch), 30)
                    left.difference_update(partition for partition, error in errors.items() if error == 0)
            return not left
        return poll(taken)

    def delete(self, topic):
        self.ask(lambda client: client.delete(topic), 30)

    def in_metadata_log(self):
        """Returns (fenced brokers, elected leaders) since the cluster was formatted, from the metadata log of the first node."""
        files = ",".join(sorted(glob.glob(f"{self.nodes[1].folder}/data/__cluster_metadata-0/*.log")))
        tool = ["java", "-cp", os.environ["JARS"], "org.apache.kafka.tools.DumpLogSegments", "--cluster-metadata-decoder", "--files", files]
        dumped = subprocess.run(tool, check=True, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True).stdout
        assert "REGISTER_BROKER_RECORD" in dumped, f"Kafka's dump tool found no broker in {files}:\n{dumped[-2000:]}"
        return len(FENCED.findall(dumped)), len(ELECTED.findall(dumped))

"""Follows docs/guides/systemd.md under load, with its configuration file and only Klamm's programs.

The test starts and stops the processes in place of systemd. The cluster begins with the programs in
KLAMM_RELEASED_PROGRAMS, or else with those under test.
"""

import json
import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from threading import Event

from confluent_kafka import Producer
from harness.klamm import Cluster, klamm
from harness.processes import PROGRAMS, Process, eventually, http, ports

GUIDE = (Path(__file__).parents[2] / "docs/guides/systemd.md").read_text()
RELEASED = Path(os.environ.get("KLAMM_RELEASED_PROGRAMS", PROGRAMS))
CLUSTER_ID = "--cluster-id=GEfk8-o2QwAq1L1UCxp6QQ"
NODES = range(1, 6)


class Servers:
    """The machines kafka-1 to kafka-5 of the guide, as ports of loopback."""

    def __init__(self, folder):
        self.folder = folder
        self.ports = {node: dict(zip(("9092", "9090", "9644"), ports(3), strict=True)) for node in NODES}
        self.bootstrap = ",".join(f"127.0.0.1:{self.ports[node]['9092']}" for node in NODES)
        self.services = {}

    def file(self, node):
        return self.folder / f"{node}.properties"

    def disk(self, node):
        return self.folder / f"disk-{node}"

    def configure(self, node, zone, more=""):
        text = re.search(r"```properties\n(.*?)```", GUIDE, re.DOTALL)[1]
        text = text.replace("node.id=1", f"node.id={node}").replace("zone-a", zone)
        text = re.sub(r"(?<=://)(kafka-1)?:|0\.0\.0\.0:", f"kafka-{node}:", text)
        text = re.sub(r"kafka-(\d):(\d+)", lambda at: f"127.0.0.1:{self.ports[int(at[1])][at[2]]}", text)
        self.file(node).write_text(text.replace("/var/lib/klamm", str(self.disk(node))) + more)

    def format(self, node, *options, programs=PROGRAMS):
        command = [programs / "klamm-broker", "format", "--config", self.file(node), CLUSTER_ID, *options]
        return subprocess.check_output(command, text=True)

    def start(self, node, programs=PROGRAMS):
        command = [programs / "klamm-broker", "--config", self.file(node)]
        self.services[node] = Process(command, self.folder / f"{node}.log").start()

    def wait_ready(self, node):
        url = f"http://127.0.0.1:{self.ports[node]['9644']}/readyz"
        self.services[node].wait_until(f"node {node} is ready", lambda: http("GET", url)[0] == 200)

    def add(self, node, zone):
        self.configure(node, zone, "controller.quorum.auto.join.enable=true\n")
        self.format(node, "--no-initial-controllers")
        self.start(node)
        self.wait_ready(node)
        eventually(f"node {node} votes", lambda: node in self.voters())

    def run(self, command, check=True):
        return klamm(*command.split(), "-b", self.bootstrap, check=check, timeout=300)

    def query(self, command):
        return json.loads(self.run(f"{command} -o json").stdout)

    def voters(self):
        return [row["node"] for row in self.query("cluster quorum") if row["role"] != "observer"]

    def wait_for(self, nodes):
        """Waits until exactly these nodes are brokers and voters of a healthy cluster."""
        self.run("cluster health --until-healthy")
        eventually(f"the voters are {nodes}", lambda: self.voters() == nodes)
        eventually(f"the brokers are {nodes}", lambda: [row["broker"] for row in self.query("cluster")] == nodes)

    def redundancy(self, topic):
        """The replicas of a topic, and its min.insync.replicas."""
        [row] = (row for row in self.query("topics") if row["topic"] == topic)
        minimum = re.search(r"min\.insync\.replicas\s+(\d)", self.run(f"topics describe {topic} --all").stdout)
        return row["replicas"], int(minimum[1])


@contextmanager
def load(servers, topic):
    """Each record must be acknowledged, and be in the topic once at the end."""
    done = Event()

    def produce():
        producer = Producer({"bootstrap.servers": servers.bootstrap, "enable.idempotence": True, "log_level": 0})
        results = []
        count = 0
        while not done.wait(0.01):
            producer.produce(topic, str(count), on_delivery=lambda error, _: results.append(error))
            producer.poll(0)
            count += 1
        assert producer.flush(120) == 0 and results == [None] * count
        return count

    with ThreadPoolExecutor(1) as thread:
        producing = thread.submit(produce)
        try:
            yield
        finally:
            done.set()

    stored = servers.run(f"consume {topic} --until end").stdout.split()
    assert stored and sorted(map(int, stored)) == list(range(producing.result()))


def upgrade(servers):
    for node in (1, 2, 3):
        assert f"node {node} can be restarted now" in servers.run(f"cluster can-restart {node} --wait").stdout
        assert servers.services[node].stop() == 0

        refused = servers.run(f"cluster can-restart {node % 3 + 1}", check=False)
        assert refused.returncode == 1 and "cannot be restarted now" in refused.stderr, refused
        servers.start(node)

    servers.wait_for([1, 2, 3])
    servers.run("cluster finalize-upgrade")


def replace_disk(servers, node):
    servers.services[node].kill()
    shutil.rmtree(servers.disk(node))

    # A broker counts while it is down.
    eventually("a topic is created", lambda: servers.run("topics create during-outage --if-not-exists"), 60)
    eventually("it has the defaults", lambda: servers.redundancy("during-outage") == (3, 2))

    servers.format(node, "--no-initial-controllers")
    servers.start(node)
    servers.wait_for([1, 2, 3])


def remove_running_node(servers, node):
    command = [PROGRAMS / "klamm", "cluster", "remove", node, "-b", servers.bootstrap]
    removal = Process(command, servers.folder / "remove.log").start()
    removal.wait_until("it asks for the stop", lambda: f"Stop node {node} now" in removal.output())
    assert node not in servers.voters()

    assert servers.services[node].stop() == 0
    assert removal.wait() == 0 and f"node {node} removed" in removal.output(), removal.output()


def test_a_cluster_is_upgraded_repaired_and_moved_to_other_servers(tmp_path):
    servers = Servers(tmp_path)
    for node, zone in zip((1, 2, 3), ("zone-a", "zone-b", "zone-c"), strict=True):
        servers.configure(node, zone)
        servers.format(node, programs=RELEASED)
        servers.start(node, RELEASED)
    for node in (1, 2, 3):
        servers.wait_ready(node)
    servers.run("topics create orders -p 6 -r 3 -c min.insync.replicas=2")
    servers.run("topics create earlier -r 3")
    earlier = eventually("the topic is known", lambda: servers.redundancy("earlier"))

    with load(servers, "orders"):
        upgrade(servers)
        assert servers.redundancy("earlier") == earlier

        # The second disk can be replaced only if the first one votes.
        replace_disk(servers, 3)
        servers.run("topics delete during-outage")
        replace_disk(servers, 1)

        refused = servers.run("cluster remove 3", check=False)
        assert refused.returncode == 1 and "add a broker" in refused.stderr, refused
        assert "there is no node 9" in servers.run("cluster remove 9", check=False).stderr

        servers.add(4, "zone-c")
        servers.run("cluster reassign --balance --execute")
        remove_running_node(servers, 3)
        servers.wait_for([1, 2, 4])

        servers.services[2].kill()
        servers.add(5, "zone-b")
        servers.run("cluster remove 2")
        servers.wait_for([1, 4, 5])

        # A removed node can return, and one with controller.quorum.auto.join.enable=true can be removed.
        servers.configure(3, "zone-c", "controller.quorum.auto.join.enable=true\n")
        servers.start(3)
        servers.wait_for([1, 3, 4, 5])
        assert servers.query("cluster remove 4 --no-wait") == {"node": 4, "removed": False}
        servers.run("cluster can-restart 4 --wait")
        assert servers.voters() == [1, 3, 5]
        assert servers.services[4].stop() == 0
        assert servers.query("cluster remove 4") == {"node": 4, "removed": True}
        servers.wait_for([1, 3, 5])


def start_voters(servers, nodes):
    for node in nodes:
        servers.configure(node, f"zone-{node}")
        servers.format(node)
        servers.start(node)
    for node in nodes:
        servers.wait_ready(node)


def test_disks_that_are_formatted_like_the_first_ones_are_replaced_one_after_the_other(tmp_path):
    servers = Servers(tmp_path)
    start_voters(servers, (1, 2, 3))
    servers.run("topics create orders")

    for node in (3, 2, 1):
        assert servers.services[node].stop() == 0
        shutil.rmtree(servers.disk(node))
        start_voters(servers, [node])

    servers.wait_for([1, 2, 3])
    assert "orders" in servers.run("topics").stdout


def test_a_node_that_has_joined_can_be_formatted_at_each_start(tmp_path):
    servers = Servers(tmp_path)
    servers.configure(1, "zone-a")
    servers.format(1, "--no-initial-controllers")
    assert "already formatted" in servers.format(1)


def test_a_user_who_cannot_see_all_topics_removes_no_node(tmp_path):
    settings = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": "true",
    }
    cluster = Cluster(tmp_path, 3, settings).start()
    klamm("topics", "create", "pay", "-p", "3", "-r", "1", "-b", cluster.bootstrap)
    klamm("acls", "add", "--allow-principal=owner", "--topic=pay", "--operation=Read", "-b", cluster.bootstrap)
    eventually("the topic is hidden", lambda: "pay" not in klamm("topics", "-b", cluster.bootstrap).stdout)

    cluster.nodes[2].kill()
    for command in ("can-restart", "remove"):
        refused = klamm("cluster", command, "3", "-b", cluster.bootstrap, check=False)
        assert refused.returncode == 1 and "Describe on all topics" in refused.stderr, refused

"""Nodes of Klamm or Apache Kafka with listeners of the checks' own."""
import os
import subprocess
from collections import defaultdict
from pathlib import Path

import tap  # first, because it finds the harness
from harness.nodes import DetachedNode, Member, lines
from harness.processes import DIRECT, ports

SOURCES = Path(__file__).resolve().parent.parent / "secured"
SECURITY = (SOURCES / "server.properties").read_text()
PORTS = ports(30)


def run(*command, **options):
    """Runs a command that must succeed, and returns its output. The search for secrets reads tools.log."""
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)
    with open("tools.log", "a") as log:
        log.write(result.stdout)
    assert result.returncode == 0, f"{command[0]} failed:\n{result.stdout}"
    return result.stdout


def enter_folder(name):
    """Creates the working directory, with certificates."""
    os.mkdir(name)
    os.chdir(name)
    run(SOURCES / "certificates.sh")


class Node(DetachedNode):
    """A broker that is also a controller. It is detached, because each check runs in a thread of its own."""

    def __init__(self, number):
        super().__init__(f"node-{number}", number, tap.TARGET)
        self.ports = defaultdict(PORTS.pop)
        self.listeners = []

    def address(self, listener):
        return f"127.0.0.1:{self.ports[listener]}"

    def configure(self, nodes, brokers, controllers, more):
        """Writes the configuration. The nodes connect to each other with the first listener of `brokers` and of `controllers`."""
        self.listeners = brokers + controllers
        settings = {
            "listeners": ",".join(f"{name}://{self.address(name)}" for name in self.listeners),
            "inter.broker.listener.name": brokers[0],
            "controller.listener.names": ",".join(controllers),
            "klamm.http.listener": self.address("HTTP"),
            "offsets.topic.replication.factor": len(nodes),
            "offsets.topic.num.partitions": 1,
            "group.initial.rebalance.delay.ms": 0,
        }
        members = [Member(node.number, node.ports[brokers[0]], node.ports[controllers[0]]) for node in nodes]
        super().configure(members, lines(settings) + more)

    def start(self, log_level):
        self.env["KLAMM_LOG"] = log_level
        super().start()

    def wait_until_it_listens(self):
        for listener in self.listeners:
            self.wait_for_port(self.ports[listener], tap.LIMIT_S - 5)

    def stop(self):
        """Saves the metrics for the search for secrets, and stops the process cleanly."""
        if self.kind == "klamm":
            with DIRECT.open(f"http://{self.address('HTTP')}/metrics") as metrics, open(self.folder / "metrics.log", "ab") as log:
                log.write(metrics.read())
        super().stop()

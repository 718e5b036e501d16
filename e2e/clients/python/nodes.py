"""Processes of Klamm or Apache Kafka with a configuration of the checks' own. `cargo xtask clients` sets the variables FORMAT and START to
commands that read server.properties, and PORTS to unused ports, all as JSON."""
import base64
import json
import os
import socket
import subprocess
import urllib.request
from pathlib import Path

from tap import TARGET, eventually

SOURCES = Path(__file__).resolve().parent.parent / "secured"
SECURITY = (SOURCES / "server.properties").read_text()
FORMAT, START, PORTS = (json.loads(os.environ[name]) for name in ("FORMAT", "START", "PORTS"))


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


class Node:
    """A broker that is also a controller."""

    def __init__(self, number):
        self.number, self.folder, self.ports, self.listeners, self.process = number, Path(f"node-{number}"), {}, [], None
        self.folder.mkdir()

    def address(self, listener):
        if listener not in self.ports:
            self.ports[listener] = PORTS.pop()
        return f"127.0.0.1:{self.ports[listener]}"

    def configure(self, nodes, brokers, controllers, more):
        """Writes the configuration. The nodes connect to each other with the first listener of `brokers` and of `controllers`."""
        self.listeners = brokers + controllers
        settings = {
            "process.roles": "broker,controller",
            "node.id": self.number,
            "log.dirs": self.folder.resolve() / "data",
            "listeners": ",".join(f"{name}://{self.address(name)}" for name in self.listeners),
            "inter.broker.listener.name": brokers[0],
            "controller.listener.names": ",".join(controllers),
            "controller.quorum.bootstrap.servers": ",".join(node.address(controllers[0]) for node in nodes),
            "klamm.http.listener": self.address("HTTP"),
            "offsets.topic.replication.factor": len(nodes),
            "offsets.topic.num.partitions": 1,
            "group.initial.rebalance.delay.ms": 0,
        }
        (self.folder / "server.properties").write_text("".join(f"{name}={value}\n" for name, value in settings.items()) + more)

    def voter(self, listener):
        """Returns the node's entry in --initial-controllers."""
        directory = base64.urlsafe_b64encode(b"directory-%06d" % self.number).decode().rstrip("=")
        return f"{self.number}@{self.address(listener)}:{directory}"

    def format(self, *options):
        run(*FORMAT, *options, cwd=self.folder)

    def start(self, log_level):
        with open(self.folder / "broker.log", "a") as log:
            self.process = subprocess.Popen(START, cwd=self.folder, stdout=log, stderr=log, env=os.environ | {"KLAMM_LOG": log_level})

    def wait_until_it_listens(self):
        def listens(listener):
            assert self.process.poll() is None, f"the broker has ended; see {self.folder.resolve()}"
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.ports[listener])) == 0
        eventually(f"node {self.number} listens", lambda: all(map(listens, self.listeners)))

    def stop(self):
        """Saves the metrics for the search for secrets, and stops the process cleanly."""
        if TARGET == "klamm":
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with direct.open(f"http://{self.address('HTTP')}/metrics") as metrics, open(self.folder / "metrics.log", "ab") as log:
                log.write(metrics.read())
        self.process.terminate()
        self.process.wait()

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

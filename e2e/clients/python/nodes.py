"""Processes of Klamm or Apache Kafka with listeners of the checks' own. `launch-broker` (e2e/launcher) formats and starts them."""
import os
import socket
import subprocess
import urllib.request
from pathlib import Path

from tap import TARGET, eventually

SOURCES = Path(__file__).resolve().parent.parent / "secured"
SECURITY = (SOURCES / "server.properties").read_text()
PORTS = [int(port) for port in subprocess.check_output(["launch-broker", "ports", "30"]).split()]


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

    def address(self, listener):
        if listener not in self.ports:
            self.ports[listener] = PORTS.pop()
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
        members = [f"{node.number},{node.address(brokers[0])},{node.address(controllers[0])}" for node in nodes]
        more = "".join(f"{name}={value}\n" for name, value in settings.items()) + more
        self.arguments = [TARGET, self.folder, str(self.number), *members, "--more", more]
        run("launch-broker", "configure", *self.arguments)

    def format(self, *options):
        run("launch-broker", "format", *self.arguments, "--", *options)

    def start(self, log_level):
        self.process = subprocess.Popen(["launch-broker", "start", TARGET, self.folder], env=os.environ | {"KLAMM_LOG": log_level})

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

"""Broker processes, and the CPU time and memory that they use."""
import glob
import os
import re
import resource
import shlex
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

from wire import Client

sys.path.append(str(Path(__file__).resolve().parents[1]))  # for e2e/harness
from harness.nodes import DetachedNode, Member, start_all, stop_all
from harness.processes import cpu_seconds as cpu_s
from harness.processes import ports as unused_ports  # noqa: F401 (for the phases)
from harness.processes import resident_mib, stat

TICK = os.sysconf("SC_CLK_TCK")
# Both brokers have the values of Kafka's default server.properties.
SETTINGS = """listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
num.partitions=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
offsets.topic.replication.factor={replicas}
transaction.state.log.replication.factor={replicas}
transaction.state.log.min.isr={least}
default.replication.factor={replicas}
min.insync.replicas={least}
share.coordinator.state.topic.replication.factor={replicas}
share.coordinator.state.topic.min.isr={least}
group.initial.rebalance.delay.ms=0"""
KAFKA_SETTINGS = ["num.network.threads=3", "num.io.threads=8", "socket.send.buffer.bytes=102400", "socket.receive.buffer.bytes=102400"]
# Kafka would otherwise delete the topics of a warm-up a minute later, during the measurement.
KAFKA_SETTINGS += ["log.segment.delete.delay.ms=100"]
# Kafka does not wait for the disk. A phase or a row that does says so in its own settings.
KLAMM_SETTINGS = ["klamm.durability=replicated"]
# Defaults of Kafka's kafka-run-class.sh and kafka-server-start.sh.
JVM = [
    *"-Xmx1G -Xms1G -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35".split(),
    "-XX:+ExplicitGCInvokesConcurrent",
    "-Djava.awt.headless=true",
    f"-Dlog4j2.configurationFile={os.path.dirname(os.path.abspath(__file__))}/log4j2.yaml",
]
# The column of an earlier Klamm, whose program is $KLAMM_BASELINE.
BASELINE = "baseline"


def poll(condition, limit_s=120, step_s=0.003):
    """Polls until a condition holds and returns the seconds. Connection errors and failed assertions count as false."""
    began = time.monotonic()
    while time.monotonic() - began < limit_s:
        try:
            if condition():
                return time.monotonic() - began
        except (OSError, AssertionError, KeyError):
            pass
        time.sleep(step_s)
    raise TimeoutError(f"the condition does not hold after {limit_s} s")


def own_cpu_s():
    """Returns the CPU time of this program and of the load tools that have ended."""
    return sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))


def others_cpu_s(broker_pids):
    """Returns the CPU time of all processes except for the brokers, this program and its children. It includes kernel threads."""
    total, me = 0, os.getpid()
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            fields = stat(pid)
        except OSError:
            continue
        if int(pid) not in (*broker_pids, me, 1) and int(fields[1]) != me:
            total += sum(map(int, fields[11:15])) / TICK
    return total


def stolen_cpu_s():
    """Returns the time for which the cores of a virtual machine have waited for their host."""
    with open("/proc/stat") as file:
        return int(file.readline().split()[8]) / TICK


def wait_until_quiet(limit_s):
    """Waits until other processes have been idle for 2 s. Prints a warning at the limit."""
    end = time.monotonic() + limit_s
    while time.monotonic() < end:
        before = others_cpu_s([])
        time.sleep(2)
        if others_cpu_s([]) - before < 0.3:
            return
    print("   other processes use the CPU: the results are less exact", file=sys.stderr)


def write_key_store(file: Path) -> str:
    """Writes a key and its self-signed certificate for loopback into one file. Returns its path."""
    file.parent.mkdir(parents=True, exist_ok=True)
    key = "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", file
    names = "-subj", "/CN=broker", "-addext", "subjectAltName=IP:127.0.0.1"
    subprocess.run(["openssl", "req", "-x509", *key, *names, "-out", file], check=True, capture_output=True)
    return str(file)


def congestion_control():
    with open("/proc/sys/net/ipv4/tcp_congestion_control") as file:
        return file.read().strip()


class Broker(DetachedNode):
    """A broker in its own folder. `ports` has a port for clients and one for controllers for each node of its cluster."""

    def __init__(self, name, ports, folder, node=1, nodes=1):
        super().__init__(folder, node, "kafka" if name == "Kafka" else "klamm", java_options=JVM)
        self.name, self.ports, self.nodes = name, ports, nodes
        self.port = ports[2 * (node - 1)]
        self.program = os.environ.get("KLAMM_BASELINE" if name == BASELINE else "KLAMM_BROKER")

    def version(self):
        if self.kind == "klamm":
            return subprocess.check_output([self.program, "--version"], text=True).strip()
        return "Apache Kafka " + re.search(r"kafka_2.13-(\S*)\.jar", " ".join(glob.glob(os.environ["JARS"])))[1]

    def format(self, *settings):
        self.kill()
        shutil.rmtree(self.folder, ignore_errors=True)
        members = [Member(at + 1, self.ports[2 * at], self.ports[2 * at + 1]) for at in range(self.nodes)]
        shared = SETTINGS.format(replicas=self.nodes, least=min(self.nodes, 2))
        more = "\n".join([shared, *(KAFKA_SETTINGS if self.name == "Kafka" else KLAMM_SETTINGS), *settings])
        self.configure(members, more, static_quorum=self.nodes == 1)
        super().format(env={"KLAMM_BROKER": self.program})

    def start(self, *wrapper: str) -> None:
        """`wrapper` is a command that runs Klamm's program in its own process."""
        program = self.program
        if wrapper:
            script = Path(self.folder, "wrapper")
            script.write_text(f'#!/bin/sh\nexec {shlex.join([*wrapper, self.program])} "$@"\n')
            script.chmod(0o755)
            program = str(script)

        self.env["KLAMM_BROKER"] = program
        super().start()

    def fresh(self, *settings):
        """Formats and starts the broker with additional lines of settings, and waits until it answers."""
        self.format(*settings)
        start_all([self])

    def reuse(self) -> None:
        """Deletes the topics of a running broker, which stays warm. Starts a new one if none runs."""
        if not self.pid:
            return self.fresh("log.cleaner.backoff.ms=500")  # for the phase compaction
        for topic in self.ask(Client.topics):
            self.delete(topic)

    def stop(self, how=signal.SIGTERM):
        """Stops the process and returns the seconds until it has ended."""
        return stop_all([self], how)

    def pids(self):
        return [self.pid] if self.pid else []

    def cpu_s(self):
        return sum(map(cpu_s, self.pids()))

    def memory_mib(self):
        return resident_mib(self.pid, "VmRSS")

    def segments(self, topic: str) -> list[str]:
        return glob.glob(f"{self.folder}/data/{topic}-*/*.log")

    def bootstrap(self):
        return f"127.0.0.1:{self.port}"

    def ask(self, request, timeout=10):
        with Client(self.port, timeout) as client:
            return request(client)

    def wait_up(self):
        return poll(lambda: self.ask(lambda client: client.metadata([])[0] == self.nodes, 2))

    def wait_leaders(self, topic, partitions):
        """Waits until every partition has a leader."""
        def led(client):
            error, found = client.metadata([topic])[1][topic]
            return error == 0 and len(found) == partitions and all(e == 0 and leader >= 0 for e, _, leader, _, _ in found)
        return poll(lambda: self.ask(led))

    def create(self, topic, partitions, settings=None):
        error = self.ask(lambda client: client.create(topic, partitions, settings=settings), 60)
        assert error == 0, f"creating {topic} failed with error {error}"
        self.wait_leaders(topic, partitions)

    def create_led(self, topic: str, partitions: int, replicas: list[int], settings: dict[str, str] | None = None) -> None:
        """Creates a topic that this broker leads, as the first of `replicas`."""
        error = self.ask(lambda client: client.create_on(topic, partitions, replicas, settings or {}), 60)
        assert error == 0, f"creating {topic} failed with error {error}"
        poll(lambda: self.leads_in_sync(topic, partitions), step_s=0.05)

    def leads_in_sync(self, topic: str, partitions: int) -> bool:
        """Whether this broker serves all partitions, and all their replicas are in sync."""
        with Client(self.port, 30) as client:
            _, states = client.metadata([topic])[1][topic]
            whole = sum(len(replicas) == len(in_sync) for *_, replicas, in_sync in states)
            return whole == partitions and min(client.end_offsets(topic, range(partitions)).values()) >= 0

    def delete(self, topic):
        self.ask(lambda client: client.delete(topic), 30)


class Meter:
    """Measures the CPU time until `stop`."""

    def __init__(self, broker):
        self.broker = broker
        self.before = self._now()

    def _now(self):
        return time.monotonic(), self.broker.cpu_s(), own_cpu_s(), others_cpu_s(self.broker.pids()), stolen_cpu_s()

    def stop(self):
        names = ("wall_s", "broker_s", "client_s", "others_s", "stolen_s")
        return {name: after - before for name, before, after in zip(names, self.before, self._now())}

"""The servers of the capacity benchmark, and their cores. Each offers new topics that one process leads."""

import os
import subprocess
import uuid
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from dataclasses import replace
from pathlib import Path

from cluster import Cluster
from harness.faults import paused
from harness.nodes import in_own_rack, lines
from loads import Target
from machine import Broker, poll, unused_ports
from warm import compiler_cpu_s

CORES = sorted(os.sched_getaffinity(0))
LEADER_CORES = CORES[:1]
LOAD_CORES = CORES[-1:]
FOLLOWER_CORES = CORES[1:-1] or LOAD_CORES

SETTINGS = [
    # The files of one run are gone before the next begins.
    "log.segment.delete.delay.ms=0",
    "log.initial.task.delay.ms=0",
    # The kernel sizes the buffers, as it does for the floor.
    "socket.send.buffer.bytes=-1",
    "socket.receive.buffer.bytes=-1",
    # Nobody is fenced because it was paused.
    "broker.session.timeout.ms=600000",
]


@contextmanager
def on_cores(cores: list[int]) -> Iterator[None]:
    """Processes that start in this context inherit the cores, and size their thread pools by them."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cores)
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


def move(pid: int, cores: list[int]) -> None:
    for thread in os.listdir(f"/proc/{pid}/task"):
        with suppress(ProcessLookupError):
            os.sched_setaffinity(int(thread), cores)


class Brokers(Cluster):
    """A cluster of Kafka, or of a program of Klamm. Its first node leads.

    With a key store it runs as in production: in three racks, with follower fetching and TLS. The CPU time of all nodes
    counts then.
    """

    def __init__(self, name: str, program: str | None, folder: Path, replicas: int, key_store: str | None) -> None:
        super().__init__(name, unused_ports(2 * replicas), folder / uuid.uuid4().hex, replicas)
        self.leader = self.nodes[1]
        self.key_store = key_store
        self.tls_ports = dict(zip(self.nodes, unused_ports(replicas), strict=True))
        for node in self.nodes.values():
            node.program = program

    def cores_of(self, node: Broker) -> list[int]:
        return LEADER_CORES if node is self.leader else FOLLOWER_CORES

    def production_settings(self, node: Broker) -> str:
        listeners = f"PLAINTEXT://{node.bootstrap()},SSL://127.0.0.1:{self.tls_ports[node.number]}"
        settings: dict[str, object] = {
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{node.ports[2 * node.number - 1]}",
            "advertised.listeners": listeners,
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
            "inter.broker.listener.name": "SSL",
        }
        for store in ("keystore", "truststore"):
            settings |= {f"ssl.{store}.type": "PEM", f"ssl.{store}.location": self.key_store}

        return lines(settings | in_own_rack(node.number))

    def start(self) -> None:
        for node in self.nodes.values():
            node.format(*SETTINGS, self.production_settings(node) if self.key_store else "")

        for node in self.nodes.values():
            with on_cores(self.cores_of(node)):
                node.start()

        for node in self.nodes.values():
            node.wait_up()

    def compiler_cpu_s(self) -> float:
        return compiler_cpu_s(self)

    @contextmanager
    def on_all_cores(self) -> Iterator[None]:
        for node in self.nodes.values():
            move(node.pid, CORES)
        try:
            yield
        finally:
            for node in self.nodes.values():
                move(node.pid, self.cores_of(node))

    def paused(self) -> AbstractContextManager[None]:
        return paused(list(self.nodes.values()))

    @contextmanager
    def topic(self, partitions: int, fsync: bool) -> Iterator[Target]:
        name = uuid.uuid4().hex[:16]
        durable = {"flush.messages": "1"} if self.leader.kind == "kafka" else {"klamm.durability": "fsync"}
        self.leader.create_led(name, partitions, list(self.nodes), durable if fsync else {})

        try:
            if self.key_store:
                yield Target(name, self.tls_ports[self.leader.number], self.pids(), tls=True)
            else:
                yield Target(name, self.leader.port, self.leader.pids())
            assert self.leader.leads_in_sync(name, partitions), "a replica has left the ISR during the load"
        finally:
            self.leader.delete(name)
            poll(lambda: not any(self.leader.folder.parent.glob(f"*/data/{name}-*")), step_s=0.05)


class Floor:
    """`load/floor.c`, with new processes for each topic."""

    name = "floor"

    def __init__(self, folder: Path, replicas: int, key_store: str | None) -> None:
        self.folder = folder
        self.key_store = key_store
        self.replicas = replicas

    def compiler_cpu_s(self) -> float:
        return 0

    @contextmanager
    def topic(self, _partitions: int, _fsync: bool) -> Iterator[Target]:
        with ExitStack() as stack:
            followers = [self.spawn(stack, "follower", FOLLOWER_CORES) for _ in range(self.replicas - 1)]
            leader = self.spawn(stack, "leader", LEADER_CORES, *(str(follower.port) for follower in followers))
            counted = [leader, *followers] if self.key_store else [leader]
            yield replace(leader, pids=[pid for process in counted for pid in process.pids])

    def spawn(self, stack: ExitStack, role: str, cores: list[int], *ports: str) -> Target:
        command = [str(self.folder / "floor"), role, str(self.folder), *ports]
        environment = {"KEY_STORE": self.key_store} if self.key_store else {}
        with on_cores(cores):
            process = subprocess.Popen(command, stdout=subprocess.PIPE, env=environment)

        stack.enter_context(process)
        stack.callback(process.kill)

        assert process.stdout
        return Target(self.name, int(process.stdout.readline()), [process.pid], tls=bool(self.key_store))

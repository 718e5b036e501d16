"""The servers of the capacity benchmark, and their cores. Each offers new topics that one process leads."""

import os
import subprocess
import uuid
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from pathlib import Path

from cluster import Cluster
from harness.faults import paused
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
    """A cluster of Kafka, or of a program of Klamm. Its first node leads."""

    def __init__(self, name: str, program: str | None, folder: Path, replicas: int) -> None:
        super().__init__(name, unused_ports(2 * replicas), folder / uuid.uuid4().hex, replicas)
        self.leader = self.nodes[1]
        for node in self.nodes.values():
            node.program = program

    def cores_of(self, node: Broker) -> list[int]:
        return LEADER_CORES if node is self.leader else FOLLOWER_CORES

    def start(self) -> None:
        for node in self.nodes.values():
            node.format(*SETTINGS)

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
    def topic(self, partitions: int) -> Iterator[Target]:
        name = uuid.uuid4().hex[:16]
        self.leader.create_led(name, partitions, list(self.nodes))

        try:
            yield Target(name, self.leader.port, self.leader.pid)
            assert self.leader.leads_in_sync(name, partitions), "a replica has left the ISR during the load"
        finally:
            self.leader.delete(name)
            poll(lambda: not any(self.leader.folder.parent.glob(f"*/data/{name}-*")), step_s=0.05)


class Floor:
    """`load/floor.c`, with new processes for each topic."""

    name = "floor"

    def __init__(self, folder: Path, replicas: int) -> None:
        self.folder = folder
        self.replicas = replicas

    def compiler_cpu_s(self) -> float:
        return 0

    @contextmanager
    def topic(self, _partitions: int) -> Iterator[Target]:
        with ExitStack() as stack:
            followers = [self.spawn(stack, "follower", FOLLOWER_CORES) for _ in range(self.replicas - 1)]
            yield self.spawn(stack, "leader", LEADER_CORES, *(str(follower.port) for follower in followers))

    def spawn(self, stack: ExitStack, role: str, cores: list[int], *ports: str) -> Target:
        with on_cores(cores):
            process = subprocess.Popen([self.folder / "floor", role, self.folder, *ports], stdout=subprocess.PIPE)

        stack.enter_context(process)
        stack.callback(process.kill)

        assert process.stdout
        return Target(self.name, int(process.stdout.readline()), process.pid)

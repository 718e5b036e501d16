"""A cluster of Klamm and one of Kafka, which take each step at the same time, and so under the same load."""

import ctypes
import os
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path
from threading import Barrier
from typing import TypeVar

from everyday.cluster import DefaultCluster
from everyday.run import Run
from everyday.verdict import Outcome

KINDS = ("klamm", "kafka")
CLONE_NEWNET = 0x4000_0000

S = TypeVar("S")
T = TypeVar("T")


def enter_own_network() -> None:
    """It applies to the calling thread, and to the threads and processes that this starts."""
    failed = ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET)
    assert not failed, f"these tests need root, for network namespaces: {os.strerror(ctypes.get_errno())}"

    # Without a second address, getaddrinfo with AI_ADDRCONFIG resolves nothing.
    for command in ("ip link set lo up", "ip address add 127.0.0.2/8 dev lo"):
        subprocess.run(command.split(), check=True)


class Pair:
    """The clusters serve all rows of a shape. They are replaced after a run that has broken off."""

    def __init__(self, shape: str, folder: Path) -> None:
        self.shape = shape
        self.folder = folder
        self.clusters: list[DefaultCluster] = []
        self.threads: list[ThreadPoolExecutor] = []
        self.barrier = Barrier(len(KINDS))

    def both(self, step: Callable[[S], T], subjects: Sequence[S]) -> list[T]:
        futures = [thread.submit(step, subject) for thread, subject in zip(self.threads, subjects, strict=True)]
        errors = []
        for future in as_completed(futures):
            if error := future.exception():
                errors.append(error)
                self.barrier.abort()

        if errors:
            raise errors[0]
        return [future.result() for future in futures]

    def start(self) -> None:
        self.barrier = Barrier(len(KINDS))
        self.threads = [ThreadPoolExecutor(1, kind, enter_own_network) for kind in KINDS]
        for kind in KINDS:
            data = Path(tempfile.mkdtemp(prefix="klamm-everyday-", dir="/dev/shm"))
            self.clusters.append(DefaultCluster(kind, self.shape, self.folder / kind, data))
        self.both(DefaultCluster.create, self.clusters)

    def close(self) -> None:
        self.barrier.abort()
        for cluster in self.clusters:
            cluster.kill()
            shutil.rmtree(cluster.data)
        for thread in self.threads:
            thread.shutdown(wait=False)
        self.clusters = []

    def run(self, name: str, disturb: Callable[[Run], None]) -> list[Outcome]:
        runs: list[Run] = []
        try:
            if not self.clusters:
                self.start()

            runs = self.both(lambda cluster: Run(cluster, name, self.barrier), self.clusters)
            self.both(Run.warm_up, runs)
            self.both(Run.check_placement, runs)
            return self.both(lambda run: run.measure(disturb), runs)
        except BaseException:
            for run in runs:
                run.applications.close()
            self.close()
            print(f"logs: {self.keep_logs(name)}")
            raise

    def keep_logs(self, name: str) -> Path:
        """Copies the logs of the nodes and of one run's clients to a directory that pytest does not delete."""
        kept = Path(tempfile.mkdtemp(prefix=f"klamm-{self.shape}-{name}-"))
        for folder in [*self.folder.glob("*/node-*"), *self.folder.glob(f"*/{name}")]:
            shutil.copytree(folder, kept / folder.relative_to(self.folder))
        return kept

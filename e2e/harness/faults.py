"""Faults of processes, and the launcher's faults of disks and clocks.

A frozen or slow disk also recovers if the test's process is killed.
"""

import os
import signal
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from harness.processes import LAUNCHER, Process, launcher


@contextmanager
def frozen(mount):
    """Blocks all writes to a file system on a loop device.

    Not even SIGKILL ends a process that waits for it. So a shell thaws it when its input closes, and that shell has
    neither the session nor the variables by which the processes of a test are killed.
    """
    options = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "env": {"PATH": os.environ["PATH"]}}
    with subprocess.Popen([LAUNCHER, "freeze-disk", mount], start_new_session=True, **options) as shell:
        assert shell.stdout.readline(), f"cannot freeze {mount}"
        yield


@contextmanager
def delayed_writes(broker, seconds, files=()):
    """Delays each write and sync of a file. Kafka uses one system call for files and sockets, so it needs `files`."""
    log = broker.log.with_name("strace.log")
    log.unlink(missing_ok=True)

    strace = Process([LAUNCHER, "delay-writes", broker.child.pid, seconds, *files], log).start()
    try:
        strace.wait_until("strace is attached", lambda: "attached" in strace.output())
        yield
    finally:
        strace.stop()


@contextmanager
def paused(processes: Sequence[Process]) -> Iterator[None]:
    for process in processes:
        process.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        for process in processes:
            process.signal(signal.SIGCONT)


@contextmanager
def limited_cpu(process: Process, cores: float) -> Iterator[None]:
    """Gives a process a CPU quota for each 100 ms, like the limit of a container. Fails if it is never throttled."""
    pid = process.child.pid
    entries = (line.split(":", 2) for line in Path(f"/proc/{pid}/cgroup").read_text().splitlines())
    paths = {controller: path for _, controllers, path in entries for controller in controllers.split(",")}

    if "cpu" in paths:
        home = Path(f"/sys/fs/cgroup/cpu{paths['cpu']}")
        quota = home / f"klamm-test-{pid}/cpu.cfs_quota_us"
    else:
        # In cgroup v2, only the root can have both processes and children with limits.
        home = Path(f"/sys/fs/cgroup{paths['']}")
        quota = Path(f"/sys/fs/cgroup/klamm-test-{pid}/cpu.max")

    group = quota.parent
    group.mkdir()
    try:
        quota.write_text(str(round(cores * 100_000)))
        (group / "cgroup.procs").write_text(str(pid))
        yield
        assert "nr_throttled 0\n" not in (group / "cpu.stat").read_text(), f"{cores} cores are no tight limit"
    finally:
        if process.is_running():
            (home / "cgroup.procs").write_text(str(pid))
        group.rmdir()


class WallClock:
    """The wall clock of a dynamically linked binary, from its next start on. Its monotonic clock stays right."""

    def __init__(self, process):
        self.folder = process.log.parent
        variables = launcher("set-clock", self.folder, "+0").splitlines()
        process.env = process.env | dict(line.split("=", 1) for line in variables)

    def set_offset(self, offset):
        """Takes effect within two seconds."""
        launcher("set-clock", self.folder, offset)

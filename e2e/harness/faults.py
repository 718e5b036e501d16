"""Faults of disks, processes and clocks. A fault of a disk also ends if the test's process is killed."""

import os
import signal
import subprocess
import sysconfig
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from harness.processes import Process

FAKETIME = Path("/usr/lib", sysconfig.get_config_var("MULTIARCH"), "faketime/libfaketimeMT.so.1")


@contextmanager
def frozen(mount):
    """Blocks all writes to a file system on a loop device.

    Not even SIGKILL ends a process that waits for it. So a shell thaws it when its input closes, and that shell has
    neither the session nor the variables by which the processes of a test are killed.
    """
    device = subprocess.check_output(["findmnt", "--noheadings", "--output=SOURCE", "--mountpoint", mount], text=True)
    assert device.startswith("/dev/loop"), f"{mount} is on {device}"

    script = 'trap "" PIPE; fsfreeze --freeze "$0" || exit; echo frozen; read _; fsfreeze --unfreeze "$0"'
    options = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "env": {"PATH": os.environ["PATH"]}}
    with subprocess.Popen(["sh", "-c", script, mount], start_new_session=True, **options) as shell:
        assert shell.stdout.readline(), f"cannot freeze {mount}"
        yield


@contextmanager
def delayed_writes(broker, seconds, files=()):
    """Delays each write and sync of a file. Kafka uses one system call for files and sockets, so it needs `files`."""
    calls = "pwrite64,pwritev,fsync,fdatasync" + (",write,writev" if files else "")
    command = ["strace", "-f", "-p", broker.child.pid, f"--trace={calls}", f"--inject={calls}:delay_enter={seconds}s"]
    command += [f"--trace-path={file}" for file in files]
    log = broker.log.with_name("strace.log")
    log.unlink(missing_ok=True)

    strace = Process(command, log).start()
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
        assert FAKETIME.exists(), "libfaketime is missing: run `apt-get install libfaketime`"
        self.file = process.log.with_name("clock")
        self.set_offset("+0")

        process.env = process.env | {"LD_PRELOAD": FAKETIME, "FAKETIME_TIMESTAMP_FILE": self.file}
        process.env |= {"FAKETIME_CACHE_DURATION": 1, "FAKETIME_DONT_FAKE_MONOTONIC": 1, "NO_FAKE_STAT": 1}

    def set_offset(self, offset):
        """Takes effect within two seconds."""
        unfinished = self.file.with_suffix(".new")
        unfinished.write_text(offset)
        unfinished.replace(self.file)

"""The model disk of `cargo xtask bench disk`. A busy machine only makes it slower, so most times are lower bounds."""

import mmap
import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest
from harness.klamm import Cluster
from harness.model_disk import MKFS, Limits, ModelDisk, check_machine, on_model_disks
from harness.power_cuts import KINDS, PowerCuts
from harness.processes import Process, eventually

BLOCK = 4096
UNLIMITED = Limits(0, 10**9, 10**12)
# The file system may commit its journal during a test.
JOURNAL_WRITES = 16


def write_synced(path, data):
    with open(path, "wb", buffering=0) as file:
        file.write(data)
        os.fsync(file.fileno())


def write_at_once(disk, count, size):
    """Overwrites parts of a file, with gaps so that the kernel merges none. Checks the counts, returns the seconds."""
    write_synced(disk.path / "file", bytes(count * (size + BLOCK)))
    disk.sync()
    before = disk.counts()

    aligned = mmap.mmap(-1, size)
    with open(os.open(disk.path / "file", os.O_WRONLY | os.O_DIRECT)) as file, ThreadPoolExecutor(count) as pool:
        began = time.monotonic()
        list(pool.map(lambda index: os.pwrite(file.fileno(), aligned, index * (size + BLOCK)), range(count)))
        seconds = time.monotonic() - began

    after = disk.counts()
    assert 0 <= after.writes - before.writes - count <= JOURNAL_WRITES
    assert 0 <= after.written_bytes - before.written_bytes - count * size <= JOURNAL_WRITES * BLOCK
    return seconds


@pytest.mark.parametrize(
    ("limit", "count", "size"), [({"iops": 100}, 100, BLOCK), ({"bytes_per_s": 4 << 20}, 32, 128 << 10)]
)
def test_the_device_keeps_its_rates(tmp_path, limit, count, size):
    with ModelDisk(tmp_path, "ext4", UNLIMITED._replace(**limit)) as disk:
        assert write_at_once(disk, count, size) >= 1


def test_each_write_takes_the_latency_but_not_one_after_the_other(tmp_path):
    with ModelDisk(tmp_path, "ext4", UNLIMITED._replace(latency_s=0.05)) as disk:
        assert write_at_once(disk, 1, BLOCK) >= 0.05
        assert write_at_once(disk, 100, BLOCK) < 100 * 0.05


@pytest.mark.parametrize("file_system", MKFS)
def test_a_cut_drops_exactly_the_later_writes(tmp_path, file_system):
    with ModelDisk(tmp_path, file_system) as disk, ThreadPoolExecutor() as pool:
        for number in range(3):
            synced = os.urandom(100_000)
            write_synced(disk.path / "synced", synced)
            (disk.path / "cached").write_bytes(b"only in the page cache")
            late = open(disk.path / "synced", "r+b", buffering=0)

            def overwrite(file=late):
                with file:
                    file.write(bytes(BLOCK))
                    os.fsync(file.fileno())

            disk.cut()
            try:
                at_cut = disk.counts()
                assert not wait([pool.submit(overwrite)], timeout=0.2).done, f"cut {number} has answered a sync"
                assert disk.counts() == at_cut
            finally:
                disk.power_off()
            disk.power_on()

            assert (disk.path / "synced").read_bytes() == synced
            assert b"page cache" not in b"".join(file.read_bytes() for file in disk.path.glob("cached"))


@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGKILL])
def test_nothing_is_left_of_a_cut_disk_whose_owner_is_ended(tmp_path, ending):
    script = f"""
import pathlib, signal
from harness.model_disk import ModelDisk
with ModelDisk(pathlib.Path({str(tmp_path / "disk")!r}), "ext4") as disk:
    (disk.path / "dirty").write_bytes(bytes(1 << 20))
    disk.cut()
    print(disk.loop.name, flush=True)
    signal.pause()
"""
    owner = Process([sys.executable, "-c", script], tmp_path / "owner.log", cwd=Path(__file__).parents[1]).start()
    owner.wait_until("the disk is cut", owner.output)

    # The kernel gives a loop device a new sequence number when it loses its file.
    sequence = Path("/sys/block", owner.output().strip(), "diskseq")
    attached = sequence.read_text()
    owner.signal(ending)

    eventually("the loop device is free", lambda: sequence.read_text() != attached)
    eventually("the mount points are gone", lambda: not any((tmp_path / "disk").iterdir()))


def test_missing_packages_are_named(monkeypatch):
    monkeypatch.setenv("PATH", "")
    with pytest.raises(RuntimeError, match="libfuse3-dev.*xfsprogs"):
        check_machine(["xfs"])


@pytest.mark.parametrize(("durability", "losing"), [("replicated", KINDS), (None, ())])
def test_a_power_cut_loses_acknowledged_writes_only_with_replicated(tmp_path, durability, losing):
    cluster = Cluster(tmp_path, settings={"klamm.durability": durability} if durability else {})
    with on_model_disks(cluster.nodes, "ext4") as disks:
        cuts = PowerCuts(cluster, disks)
        for _ in range(2):
            cuts.cut_and_check(most_seconds=1)

    assert tuple(kind for kind in KINDS if cuts.lost[kind]) == losing

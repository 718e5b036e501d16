"""The memory of `verify` and of a restore, for a million objects. They are links, so they take no time to write."""

import re
import shutil
import struct
import subprocess
from pathlib import Path

import pytest
from buckets import KEEPS_HISTORY, cluster_with, reader, stop, wait_for_backup
from confluent_kafka import Producer
from harness.klamm import program
from harness.processes import eventually

PARTITIONS = 1000
OBJECTS = 1000
MEMORY_MIB = 256

# The kind, epoch and number of the object, the start and the end, and the other fields.
EXTENT = struct.Struct(">BiQqq36s")


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def split_into_objects(folder):
    """Gives each offset of the only extent an object of its own."""
    [records] = folder.glob("*.records")
    head = (folder / "head").read_bytes()

    # A head ends with its extents, an empty list and its checksum.
    kind, epoch, _, _, end, rest = EXTENT.unpack(head[-8 - EXTENT.size : -8])
    assert end == OBJECTS
    head = head[: -12 - EXTENT.size] + struct.pack(">I", OBJECTS)
    for offset in range(OBJECTS):
        head += EXTENT.pack(kind, epoch, offset, offset, offset + 1, rest)
        (folder / f"{epoch}-{offset:016x}.records").hardlink_to(records)

    head += bytes(4)
    (folder / "head").write_bytes(head + struct.pack(">I", crc32c(head)))


def write_bucket(folder, lake):
    cluster = cluster_with(folder, lake, settings=KEEPS_HISTORY | {"klamm.backup.interval.ms": 3000}).start()
    cluster.create_topic("events", PARTITIONS, {"retention.ms": -1})
    producer = Producer(cluster.client_settings() | {"compression.type": "zstd", "linger.ms": 60_000})
    producer.list_topics("events")
    for partition in range(PARTITIONS):
        for _ in range(OBJECTS):
            producer.produce("events", b"", partition=partition, timestamp=1)
        if partition % 50 == 49:
            assert producer.flush(120) == 0

    eventually("all is uploaded", lambda: len(list(lake.glob("cluster/topics/*/*/*.records"))) >= PARTITIONS, 600)
    wait_for_backup(cluster)
    stop(cluster)

    first, *others = sorted(lake.glob("cluster/topics/*/*"))
    split_into_objects(first)
    for other in others:
        shutil.rmtree(other)
        other.symlink_to(first)


def peak_mib(pid):
    found = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())
    return int(found[1]) >> 10 if found else 0


@pytest.mark.long
def test_a_million_objects_fit_into_256_mib(tmp_path):
    lake = tmp_path / "lake"
    write_bucket(tmp_path / "cluster", lake)

    peaks = []
    with subprocess.Popen([program("klamm"), "backup", "verify", lake]) as verify:
        eventually("verify has ended", lambda: peaks.append(peak_mib(verify.pid)) or verify.poll() is not None, 1200)
    print(f"verify: {max(peaks)} MiB")
    assert verify.returncode == 0 and 0 < max(peaks) < MEMORY_MIB

    restored = cluster_with(tmp_path / "restored", tmp_path / "new", source=lake)
    node = restored.nodes[0]
    node.start()
    eventually("the copy has begun", lambda: len(list(tmp_path.glob("new/cluster/topics/*/*/*.records"))) > 100, 600)
    assert reader(restored, "events").poll(120).offset() == 0
    assert restored.count("events") == PARTITIONS * OBJECTS

    peak = peak_mib(node.child.pid)
    print(f"restore: {peak} MiB")
    assert 0 < peak < MEMORY_MIB

"""The phases `cold` and `scrub`: the latency of producers while the broker reads old segments from the disk."""

import os
import re
import time

from machine import Broker, wait_until_quiet
from phases import Rows, Scale, loaded, read, warm_fixed, write

OLD, OLD_PARTITIONS = "old", 4


def cold(broker: Broker, scale: Scale) -> Rows:
    """A consumer reads a topic that is not in the page cache as fast as it can, beside the fixed load."""
    broker.reuse()
    yield from warm_fixed(broker, scale, "cold consumer")
    count = prepare(broker, scale)
    before = steady_p99(broker, scale)
    evict(broker)
    disk_before, outcomes = disk_bytes(broker), []
    during, _ = loaded(broker, scale, lambda: outcomes.append(read(broker, OLD, OLD_PARTITIONS, count, "-o", 0)))
    records, seconds, _ = outcomes[0]
    yield "cold consumer: MB/s", records * 1024 / 1e6 / seconds
    yield "cold consumer: bytes from the disk per byte of values", (disk_bytes(broker) - disk_before) / (records * 1024)
    yield "cold consumer: ack p99 of producers before it, ms", before
    yield "cold consumer: ack p99 of producers beside it, ms", during
    yield "cold consumer: ack p99 beside it, relative to before", during / before


def scrub(broker: Broker, scale: Scale) -> Rows:
    """Compares the fixed load without Klamm's scrubber and with it, at its default rate. The two alternate."""
    if broker.name != "Klamm":
        return
    rate = "klamm.scrub.bytes.per.second"
    broker.fresh(f"{rate}=0", "klamm.scrub.interval.ms=100")
    prepare(broker, scale)
    p99: dict[bool, list[float]] = {False: [], True: []}
    disk_mb = 0.0
    for is_on in (False, True, True, False):
        broker.stop()
        evict(broker)
        change_setting(broker, rate, None if is_on else "0")
        broker.start()
        broker.wait_leaders("load", 16)
        disk_before = disk_bytes(broker)
        p99[is_on].append(steady_p99(broker, scale))
        disk_mb += (disk_bytes(broker) - disk_before) / 1e6 if is_on else 0
    assert disk_mb > 1, "the scrubber has not read from the disk"
    yield "scrubber: read from the disk, MB", disk_mb
    yield "scrubber: ack p99 of producers without it, ms", sum(p99[False]) / 2
    yield "scrubber: ack p99 of producers beside it, ms", sum(p99[True]) / 2
    yield "scrubber: ack p99 beside it, relative to without", sum(p99[True]) / sum(p99[False])
    broker.stop()


def prepare(broker: Broker, scale: Scale) -> int:
    """Fills the old topic, and creates that of the fixed load. Returns the number of old records."""
    broker.create(OLD, OLD_PARTITIONS, {"segment.bytes": str(100 << 20)})
    count, _, _ = write(broker, OLD, 1024, scale.large_records)
    broker.create("load", 16)
    evict(broker)
    return count


def steady_p99(broker: Broker, scale: Scale) -> float:
    wait_until_quiet(scale.quiet_s)
    return loaded(broker, scale, lambda: time.sleep(scale.fixed_s - scale.fixed_warm_s))[0]


def evict(broker: Broker) -> None:
    """Removes the segments of both topics from the page cache. The kernel drops only pages that are written."""
    for path in broker.segments(OLD) + broker.segments("load"):
        with open(path, "rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def disk_bytes(broker: Broker) -> int:
    with open(f"/proc/{broker.pid}/io") as file:
        return int(re.findall(r"^read_bytes: (\d+)", file.read(), re.MULTILINE)[0])


def change_setting(broker: Broker, name: str, value: str | None) -> None:
    """Sets or removes a setting in the file of a stopped broker."""
    path = f"{broker.folder}/broker.properties"
    with open(path) as file:
        lines = [line for line in file.read().splitlines() if not line.startswith(f"{name}=")]
    with open(path, "w") as file:
        file.writelines(f"{line}\n" for line in lines + ([] if value is None else [f"{name}={value}"]))


ALL = {phase.__name__: phase for phase in (cold, scrub)}

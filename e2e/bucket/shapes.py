"""Backup, restores and a tiered read of one broker with a distant store, beside parallel streams to the same store."""

import bisect
import shutil
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, NamedTuple

from buckets import configure, metric, stop, wait_for_backup
from confluent_kafka import Producer
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource
from harness.klamm import Cluster
from harness.processes import eventually
from mock_s3 import MockS3, Request, Response

MIB = 1 << 20
LATENCY = 0.04
BYTES_PER_SECOND = 90e6
STREAMS = 32
VALUE = bytes(range(256)) * 64
TOPIC = "events"

# Another bucket, so that the store cannot copy the objects itself. The mock tells them apart by the prefix.
FIRST, SECOND = "s3://acme/first", "s3://other/second"

Figures = dict[str, Any]


class Call(NamedTuple):
    began: float
    ended: float
    cost: float
    method: str


class DistantS3(MockS3):
    """Limits the rate of each request, and notes the times of those for partitions and for the journal."""

    def __init__(self, bytes_per_second: float) -> None:
        super().__init__()
        self.env |= {"AWS_ACCESS_KEY_ID": "dummy", "AWS_SECRET_ACCESS_KEY": "dummy", "AWS_REGION": "us-east-1"}
        self.bytes_per_second = bytes_per_second
        self.calls: list[Call] = []
        self.under_way: set[int] = set()

    def respond(self, request: Request, query: dict[str, str], body: bytes) -> Response:
        began = time.monotonic()
        self.under_way.add(id(request))
        response = super().respond(request, query, body)
        cost = LATENCY + (len(body) + len(response[2])) / self.bytes_per_second
        time.sleep(max(0, began + cost - time.monotonic()))

        if "/topics/" in request.key or request.key.endswith(".journal"):
            self.calls.append(Call(began, time.monotonic(), cost, request.method))
        self.under_way.remove(id(request))
        return response

    def stored_bytes(self, url: str) -> int:
        keys = [key for key in self.keys(".records") + self.keys(".journal") if key.startswith(url.split("/")[-1])]
        return sum(len(self.objects[key][0]) for key in keys)


def waits(calls: list[Call]) -> float:
    """The longest chain of calls that did not overlap, in seconds. This is the time if the CPUs are no limit."""
    ends, longest = [0.0], [0.0]
    for call in sorted(calls, key=lambda call: call.ended):
        longest.append(max(longest[-1], call.cost + longest[bisect.bisect(ends, call.began) - 1]))
        ends.append(call.ended)
    return longest[-1]


def timed(s3: DistantS3, size: int, work: Callable[[], object], cluster: Cluster | None = None) -> Figures:
    """The time counts from the first request for a partition to the last, so it leaves out the start of a broker."""
    s3.calls.clear()
    work()
    eventually("the last requests have ended", lambda: not s3.under_way)

    calls = list(s3.calls)
    seconds = max(call.ended for call in calls) - min(call.began for call in calls)
    figures = {"MB/s": round(size / seconds / 1e6), "MB/s by waits": round(size / waits(calls) / 1e6)}
    figures |= Counter(call.method for call in calls)
    return figures | ({"peak memory, MiB": cluster.nodes[0].resident_mib("VmHWM")} if cluster else {})


def floors(s3: DistantS3, size: int, object_bytes: int) -> dict[str, Figures]:
    content = bytes(object_bytes)

    def move(methods: list[str], number: int) -> None:
        with closing(HTTPConnection("127.0.0.1", s3.server_port)) as connection:
            for method in methods:
                connection.request(method, f"/acme/floor/topics/{number}", content if method == "PUT" else None)
                connection.getresponse().read()

    def floor(*methods: str) -> Figures:
        count = -(-size // object_bytes)
        with ThreadPoolExecutor(STREAMS) as pool:
            return timed(s3, size, lambda: list(pool.map(move, [list(methods)] * count, range(count))))

    found = {"put": floor("PUT"), "get": floor("GET"), "copy": floor("GET", "PUT")}
    s3.objects.clear()
    return found


def disk_bytes(cluster: Cluster) -> int:
    return sum(file.stat().st_size for file in cluster.folder.glob(f"node-1/data/{TOPIC}-*/*.log"))


def fill(cluster: Cluster, partitions: int, records: int) -> None:
    """The topic is compacted, so that a restore copies it to the disk. Each record has a key of its own."""
    cluster.create_topic(TOPIC, partitions, {"cleanup.policy": "compact", "min.compaction.lag.ms": 10**9})

    producer = Producer(cluster.client_settings() | {"batch.size": 128 << 10})
    for number in range(records):
        producer.produce(TOPIC, VALUE, str(number), partition=number * partitions // records)
        if number % 4096 == 4095:
            producer.flush(120)
    assert producer.flush(120) == 0 and cluster.count(TOPIC) == records


def alter(cluster: Cluster, config: dict[str, str]) -> None:
    entries = [ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET) for name, value in config.items()]
    admin = cluster.admin()
    [altered] = admin.incremental_alter_configs([ConfigResource("topic", TOPIC, incremental_configs=entries)]).values()
    altered.result()


def read(cluster: Cluster, records: int) -> None:
    kcat = ["kcat", "-C", "-b", cluster.bootstrap, "-t", TOPIC, "-e", "-f", "%k\\n", "-q"]
    kcat += ["-X", "queued.max.messages.kbytes=1000000"]
    keys = subprocess.run(kcat, check=True, capture_output=True).stdout.split()
    assert sorted(map(int, keys)) == list(range(records))


def measure_shape(folder: Path, partitions: int, mib: int, scale: int = 1) -> Iterator[Figures]:
    """With a `scale`, objects and rates are that much smaller. The times then stay, and the CPUs have less to do."""
    records, object_bytes = mib * MIB // len(VALUE), 16 * MIB // scale
    settings = {"klamm.bucket.object.bytes": object_bytes, "klamm.bucket.scrub.interval.ms": 10**12}

    with DistantS3(BYTES_PER_SECOND / scale) as s3:
        source = Cluster(folder / "source", settings=settings, env=s3.env).start()
        fill(source, partitions, records)
        stop(source)
        size = disk_bytes(source)
        floor = floors(s3, size, object_bytes)

        def line(what: str, kind: str, cluster: Cluster, work: Callable[[], object]) -> Figures:
            figures = timed(s3, size, work, cluster)
            beside = {f"{STREAMS} streams, {unit}": floor[kind][unit] for unit in ("MB/s", "MB/s by waits")}
            return {"shape": what, "partitions": partitions, "MiB": mib} | figures | beside

        def back_up() -> None:
            configure(source, {"klamm.bucket.url": FIRST}).start()
            eventually("the bucket has the records", lambda: s3.stored_bytes(FIRST) >= size, 1200)

        def restore(what: str, kind: str, urls: dict[str, str], is_done: Callable[[Cluster], bool]) -> Figures:
            wait_for_backup(source)
            stop(source)
            copy = Cluster(folder / kind, settings=settings | urls | {"klamm.restore.url": FIRST}, env=s3.env)

            def copy_records() -> None:
                copy.start()
                eventually("the records are copied", lambda: is_done(copy), 1200)

            figures = line(what, kind, copy, copy_records)
            if urls:
                eventually("the restore ends", lambda: metric(copy.http[0], "klamm_restoring") == 0)
            read(copy, records)

            copy.kill()
            shutil.rmtree(copy.folder)
            source.start()
            return figures

        yield line("first backup", "put", source, back_up)
        yield restore("restore of a compacted topic", "get", {}, lambda copy: disk_bytes(copy) >= size)

        alter(source, {"cleanup.policy": "delete"})
        urls = {"klamm.bucket.url": SECOND}
        yield restore("restore to another bucket", "copy", urls, lambda _: s3.stored_bytes(SECOND) >= size)
        source.kill()
        shutil.rmtree(source.folder)

        # A restored topic is read from the bucket, as a tiered one is.
        drill = Cluster(folder / "drill", settings=settings | {"klamm.restore.url": FIRST}, env=s3.env).start()
        eventually("the topic is restored", lambda: drill.count(TOPIC) == records)
        yield line("read from the bucket", "get", drill, lambda: read(drill, records))
        drill.kill()
        shutil.rmtree(drill.folder)

"""Measures the aims of the bucket on this machine: `cargo xtask bench bucket`.

The part `shapes` has one broker and a store 40 ms away, and the part `cluster` three brokers and SeaweedFS.
"""

import argparse
import itertools
import json
import resource
import shutil
import statistics
import subprocess
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from buckets import backup_age, kafka_tool, wait_for_backup, wait_until_tiered
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import OffsetSpec
from harness.klamm import Cluster
from harness.processes import RUNNING, eventually, http
from harness.servers import Seaweed
from shapes import measure_shape

VALUE = bytes(range(256)) * 4
MIB = 1 << 20
READ_ROUNDS = 3


@contextmanager
def running(folder: Path, store: Seaweed, **urls: str) -> Iterator[Cluster]:
    settings = {f"klamm.{name}.url": url for name, url in urls.items()} | {"log.retention.check.interval.ms": 2000}
    cluster = Cluster(folder, 3, settings, env=store.variables)
    try:
        yield cluster
    finally:
        cluster.kill()
        shutil.rmtree(folder)


def steady_load(cluster: Cluster, seconds: int, has_bucket: bool) -> tuple[float, float]:
    """Produces 5,000 records of 1 KiB each second. Returns the p99 in ms, and the highest age of the backup."""
    cluster.start().create_topic("steady", 12)
    producer, latencies, ages = Producer(cluster.client_settings() | {"linger.ms": 1}), [], [0.0]
    producer.produce("steady", VALUE)
    producer.flush()
    began = time.monotonic()
    with ThreadPoolExecutor(1) as pool:
        for step in range(seconds * 100):
            for _ in range(50):
                producer.produce("steady", VALUE, on_delivery=lambda _, record: latencies.append(record.latency()))
            while (left := began + step / 100 - time.monotonic()) > 0:
                producer.poll(left)
            if step % 50 == 0:
                pool.submit(lambda: ages.append(backup_age(cluster)))
    producer.flush()
    return statistics.quantiles(latencies, n=100)[98] * 1000, max(ages) if has_bucket else 0


def fill_tiered_topic(cluster: Cluster, mib: int) -> None:
    create = ["--create", "--topic", "large", "--replica-assignment", "1", "--config=remote.storage.enable=true"]
    kafka_tool(
        "TopicCommand", cluster, *create, "--config=local.retention.bytes=1", f"--config=segment.bytes={64 * MIB}"
    )
    for _ in range(mib // 64):
        cluster.produce("large", [VALUE * 16] * 4096)
    wait_for_backup(cluster)
    wait_until_tiered(cluster, "large")
    eventually("the disk is at rest", lambda: len(list(cluster.folder.glob("node-1/data/large-0/*.log"))) <= 2)


def timed_read(command: list[str], cluster: Cluster, store: Seaweed, mib: int) -> dict[str, float]:
    """Client, broker and object storage share the cores, so the sum of their CPU times limits the speed."""

    def cpu_seconds() -> dict[str, float]:
        client = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        return {"client": client, "broker": cluster.nodes[0].cpu_seconds(), "store": store.cpu_seconds()}

    before = cpu_seconds()
    began = time.monotonic()
    subprocess.run(command, check=True)
    speed = mib / (time.monotonic() - began)

    costs = {f"{name}, CPU-s/GiB": (used - before[name]) * 1024 / mib for name, used in cpu_seconds().items()}
    return {"MiB/s": speed} | costs


def cold_reads(cluster: Cluster, store: Seaweed, mib: int) -> dict[str, float]:
    """Reads a partition with kcat, and its objects with as many parallel requests as a broker sends."""
    kcat = ["kcat", "-C", "-b", cluster.bootstrap, "-t", "large", "-c", str(mib * 64), "-f", "", "-q"]
    kcat += ["-X", "queued.max.messages.kbytes=1000000"]

    keys = [key for key in store.keys("aims", "large/cluster/topics/") if key.endswith(".records")]
    client = store.client()
    curl = ["curl", "--noproxy", "*", "-fZ", "--no-progress-meter", "--parallel-max", "16"]
    for key in keys:
        curl += ["-o", "/dev/null", client.generate_presigned_url("get_object", {"Bucket": "aims", "Key": key})]

    samples: dict[str, list[float]] = defaultdict(list)
    for reader, command in [("cold read", kcat), ("the store", curl)] * READ_ROUNDS:
        for unit, value in timed_read(command, cluster, store, mib).items():
            samples[f"{reader}, {unit}"].append(value)

    return {name: statistics.median(values) for name, values in samples.items()}


def new_replica(cluster: Cluster) -> float:
    plan = cluster.folder / "plan.json"
    plan.write_text('{"version": 1, "partitions": [{"topic": "large", "partition": 0, "replicas": [1, 2]}]}')
    admin = cluster.admin()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(
            kafka_tool, "reassign.ReassignPartitionsCommand", cluster, "--execute", f"--reassignment-json-file={plan}"
        )
        eventually("the move begins", lambda: len(admin.list_topics().topics["large"].partitions[0].replicas) == 2)
        began = time.monotonic()
        eventually("it is in sync", lambda: len(admin.list_topics().topics["large"].partitions[0].isrs) == 2)
        return time.monotonic() - began


def restore(folder: Path, store: Seaweed) -> float:
    with running(folder / "many", store, bucket="s3://aims/many") as cluster:
        cluster.start().create_topic("many", 1000)
        cluster.produce("many", [{"value": VALUE, "partition": number % 1000} for number in range(10_000)])
        wait_for_backup(cluster)
    with running(folder / "restored", store, bucket="s3://aims/restored", restore="s3://aims/many") as cluster:
        began = time.monotonic()
        admin, ends = cluster.start().admin(), {TopicPartition("many", n): OffsetSpec.latest() for n in range(1000)}
        eventually(
            "all brokers are ready", lambda: all(http("GET", f"{page}/readyz")[0] == 200 for page in cluster.http)
        )
        assert all(end.result().offset == 10 for end in admin.list_offsets(ends).values())
        assert len(cluster.consume("many")) == 10_000
        return time.monotonic() - began


def measure(folder: Path, seconds: int, mib: int) -> Iterator[dict[str, object]]:
    (folder / "store").mkdir()
    store = Seaweed(folder / "store").start()
    store.create_bucket("aims")
    for turn, urls in enumerate([{}, {"bucket": "s3://aims/a"}, {}, {"bucket": "s3://aims/b"}]):
        with running(folder / f"steady-{turn}", store, **urls) as cluster:
            p99, age = steady_load(cluster, seconds, bool(urls))
            yield {"bucket": bool(urls), "p99, ms": p99, "highest age, s": age}
    with running(folder / "large", store, bucket="s3://aims/large") as cluster:
        fill_tiered_topic(cluster.start(), mib)
        yield {**cold_reads(cluster, store, mib), "peak memory, MiB": cluster.nodes[0].resident_mib("VmHWM")}
        yield {"partition, MiB": mib, "new replica in sync, s": new_replica(cluster)}
    yield {"1,000 restored partitions read, s": restore(folder, store)}


def measure_parts(folder: Path, options: argparse.Namespace) -> Iterator[dict[str, object]]:
    if options.only != "cluster":
        for partitions, mib in itertools.product(options.partitions, options.shape_mib):
            yield from measure_shape(folder, partitions, mib, options.scale)
    if options.only != "shapes":
        yield from measure(folder, options.seconds, options.mib)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--mib", type=int, default=10_240)
    parser.add_argument("--only", choices=["shapes", "cluster"])
    parser.add_argument("--partitions", type=int, nargs="+", default=[1, 32], help="of the shapes")
    parser.add_argument("--shape-mib", type=int, nargs="+", default=[400, 2400], help="the store keeps twice as much")
    parser.add_argument("--scale", type=int, default=1, help="divides the shapes' objects and rates, for slow CPUs")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        try:
            for figures in measure_parts(Path(work), options):
                print(json.dumps(figures), flush=True)
        finally:
            for process in RUNNING:
                process.kill()

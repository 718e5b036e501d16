"""Measures the commits of tables in several shapes, and prints Markdown tables. `cargo xtask bench connect` runs it.

The store is SeaweedFS behind a proxy that delays each request. "Waits" are the longest chain of requests of which no
two overlap, times that delay. A machine that spreads the requests out lengthens it. Each shape runs at two sizes.
"""

import argparse
import itertools
import json
import random
import tempfile
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from bucket.far_store import FarStore, Forwarder, far_store
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic
from harness import Cluster, Worker, eventually, servers
from harness.processes import RUNNING, cpu_seconds
from measure import orders
from sink_helpers import committed

UPDATES = 1000
# The floor sends this many requests at a time, as the worker does.
IN_FLIGHT = 32
# After its files, a commit writes a version and reads whether it has won.
COMMIT_WAITS = 2
INTERVAL_MS = 1000
# A task rests only this long after its last join of the group.
SETTLING_S = 20
PATIENCE_S = 600


@dataclass
class Request:
    began: float
    ended: float
    sent: int
    received: int


class Recorder(Forwarder):
    """Adds each request to the list `requests` of its server, before the client has the answer."""

    def parse_request(self) -> bool:
        self.began = time.monotonic()
        return super().parse_request()

    def send_header(self, keyword: str, value: str) -> None:
        if keyword == "Content-Length":
            sent = int(self.headers.get("Content-Length", 0))
            vars(self.server)["requests"].append(Request(self.began, time.monotonic(), sent, int(value)))
        super().send_header(keyword, value)


def count_waits(requests: list[Request]) -> int:
    waits, free_at = 0, 0.0
    for request in sorted(requests, key=lambda request: request.ended):
        if request.began >= free_at:
            waits, free_at = waits + 1, request.ended
    return waits


@dataclass
class Cost:
    requests: list[Request]
    cpu_s: float


class Lab:
    def __init__(self, folder: Path, cluster: Cluster, store: FarStore, bucket: str) -> None:
        self.folder = folder
        self.cluster = cluster
        self.store = store
        self.bucket = bucket
        self.numbers = itertools.count()
        self.requests: list[Request] = []
        vars(store)["requests"] = self.requests
        store.RequestHandlerClass = Recorder

    def new_name(self) -> str:
        return f"t{next(self.numbers)}"

    @contextmanager
    def worker(self, name: str, settings: dict[str, Any]) -> Iterator[Worker]:
        connector = {"name": name, "connector.class": "klamm.TableSink", "table.bucket.url": self.bucket}
        own = {"offset.flush.interval.ms": 60_000}
        worker = Worker(self.folder / name, self.cluster, [connector | settings], own, self.store.variables).start()
        try:
            yield worker
        finally:
            worker.kill()

    def wait_for(self, name: str, records: int) -> None:
        eventually(f"{name} has {records} records", lambda: committed(self.cluster, name) == records, PATIENCE_S)

    def commit(self, settings: dict[str, Any], rows: int, keys: Iterable[int]) -> Cost:
        """Fills a table, and returns the cost of the commit that gives these keys new values."""
        name = self.new_name()
        self.cluster.create_topic(name)
        self.cluster.produce(name, records(range(rows)))
        updates = list(records(keys))

        with self.worker(name, settings | {"topics": name, "table.commit.interval.ms": INTERVAL_MS}) as worker:
            self.wait_for(name, rows)
            self.requests.clear()
            before = worker.cpu_seconds()
            self.cluster.produce(name, updates)
            self.wait_for(name, rows + len(updates))
            return Cost(list(self.requests), worker.cpu_seconds() - before)


def records(keys: Iterable[int]) -> Iterator[dict[str, str]]:
    keys = list(keys)
    for key, order in zip(keys, orders(len(keys)), strict=True):
        yield {"key": str(key), "value": json.dumps(order | {"id": key})}


def print_head(*columns: str) -> None:
    print(f"\n| {' | '.join(columns)} |\n|---|{'--:|' * (len(columns) - 1)}")


def print_row(*cells: object) -> None:
    print(f"| {' | '.join(map(str, cells))} |", flush=True)


def measure_partitions(lab: Lab, options: argparse.Namespace) -> None:
    """The floor writes one file for each partition."""
    print_head(f"{UPDATES:,} records", "Partitions", "Requests", "Waits, s", "Floor, s", "Elapsed, s", "CPU, s")
    shapes = [*itertools.product(["Iceberg", "Delta"], ["upsert", "append"]), ("Hudi", "append")]
    rows = 5 * UPDATES

    for (format, mode), count in itertools.product(shapes, options.partitions):
        if format in options.formats:
            settings = {"table.format": format, "table.mode": mode, "table.partition.by": f"bucket({count}, id)"}
            cost = lab.commit(settings, rows, random.Random(1).sample(range(rows), UPDATES))

            waits = count_waits(cost.requests) * lab.store.latency
            floor = (-(-count // IN_FLIGHT) + COMMIT_WAITS) * lab.store.latency
            elapsed = max(one.ended for one in cost.requests) - min(one.began for one in cost.requests)
            seconds = (f"{figure:.2f}" for figure in (waits, floor, elapsed, cost.cpu_s))
            print_row(f"{format}, {mode}", count, len(cost.requests), *seconds)


def measure_updates(lab: Lab, options: argparse.Namespace) -> None:
    """The floor is a commit that appends the same rows."""
    print_head(f"{UPDATES:,} updates", "Rows", "Requests", "Read, MB", "Written, MB", "Floor, MB", "CPU, s")
    floor = sum(one.sent for one in lab.commit({"table.mode": "append"}, UPDATES, range(UPDATES)).requests)
    shapes = [("Iceberg", "recent", False), ("Delta", "recent", False), ("Delta", "any", False), ("Delta", "any", True)]

    for (format, which, has_vectors), rows in itertools.product(shapes, options.rows):
        if format in options.formats:
            first = max(0, rows - 5 * UPDATES) if which == "recent" else 0
            settings = {"table.format": format, "table.mode": "upsert", "table.deletion.vectors": has_vectors}
            cost = lab.commit(settings, rows, random.Random(1).sample(range(first, rows), UPDATES))

            moved = [sum(one.received for one in cost.requests), sum(one.sent for one in cost.requests), floor]
            label = f"{format}, {which} rows" + ", deletion vectors" * has_vectors
            print_row(label, f"{rows:,}", len(cost.requests), *(f"{n / 1e6:.2f}" for n in moved), f"{cost.cpu_s:.2f}")


def measure_tables(lab: Lab, options: argparse.Namespace) -> None:
    """The floor of an idle table is nothing."""
    start, idle = ["Start: requests", "CPU, s"], ["Idle: requests", "worker, % of a core", "broker, % of a core"]
    print_head("Tables", *start, "Peak memory, MiB", *idle)

    for count in options.tables:
        name, admin = lab.new_name(), lab.cluster.admin()
        topics = [f"{name}-{number}" for number in range(count)]
        for created in admin.create_topics([NewTopic(topic, 1) for topic in topics]).values():
            created.result()
        producer, rows = Producer(lab.cluster.client_settings()), list(records(range(20)))
        for topic, row in itertools.product(topics, rows):
            producer.produce(topic, **row)
        assert producer.flush(PATIENCE_S) == 0

        lab.requests.clear()
        with lab.worker(name, {"topics.regex": f"{name}-.*", "table.mode": "upsert"}) as worker:
            lab.wait_for(name, 20 * count)
            figures = [len(lab.requests), f"{worker.cpu_seconds():.1f}", f"{worker.resident_mib('VmHWM'):.0f}"]
            time.sleep(SETTLING_S)

            lab.requests.clear()
            pids = [worker.child.pid, lab.cluster.nodes[0].child.pid]
            before = [cpu_seconds(pid) for pid in pids]
            time.sleep(options.idle_seconds)
            shares = [(cpu_seconds(pid) - old) / options.idle_seconds for pid, old in zip(pids, before, strict=True)]
            print_row(count, *figures, len(lab.requests), *(f"{100 * share:.1f}" for share in shares))


def main() -> None:
    shapes = {"partitions": measure_partitions, "updates": measure_updates, "tables": measure_tables}
    formats = ["Iceberg", "Delta", "Hudi"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--shapes", choices=shapes, nargs="+", default=list(shapes))
    parser.add_argument("--formats", choices=formats, nargs="+", default=formats)
    parser.add_argument("--partitions", type=int, nargs="+", default=[10, 100])
    parser.add_argument("--rows", type=int, nargs="+", default=[100_000, 1_000_000], help="of the updated tables")
    parser.add_argument("--tables", type=int, nargs="+", default=[20, 200])
    parser.add_argument("--idle-seconds", type=float, default=20)
    parser.add_argument("--latency-ms", type=float, default=40)
    options = parser.parse_args()

    with tempfile.TemporaryDirectory(prefix="klamm-measure-") as scratch:
        folder = Path(scratch)
        try:
            (folder / "store").mkdir()
            seaweed = servers.Seaweed(folder / "store").start()
            cluster = Cluster(folder / "cluster").start()
            with far_store(seaweed, options.latency_ms / 1000) as store:
                lab = Lab(folder, cluster, store, seaweed.create_bucket("lake"))
                for shape in options.shapes:
                    shapes[shape](lab, options)
        except Exception:
            for process in RUNNING[-1:]:
                print(process.output()[-5000:])
            raise
        finally:
            for process in RUNNING:
                process.kill()


if __name__ == "__main__":
    main()

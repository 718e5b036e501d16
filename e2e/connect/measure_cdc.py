"""Measures a native CDC source beside a warm Debezium or a plain query, and prints Markdown tables.

Each worker runs alone with its default settings, and writes JSON without schemas. In the stream, the best of five loads
counts, so the JVM is warm, and the latency runs from sending a commit until a consumer has its record. cdc/shapes.py
has the snapshots.
"""

import argparse
import json
import statistics
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path

from cdc.connectors import NO_SCHEMAS, connector, file_history, java_worker, qualified, wait_while_running
from cdc.databases import KINDS, numbers, start_database
from cdc.shapes import measure_many_tables, measure_one_table
from cdc.topics import Topics
from confluent_kafka import Consumer, TopicPartition
from harness import Cluster, Worker
from harness.processes import RUNNING, cpu_seconds, resident_mib

SHAPES = ["stream", "tables", "table"]
LOADS = 5
TRANSACTION_ROWS = 100
COMMITS = 1000
COMMITS_PER_SECOND = 200
COLUMNS = {
    "id bigint primary key": "n",
    "customer varchar(40)": "concat('customer-', mod(n * 79, 100003))",
    "product varchar(40)": "concat('product-', mod(n, 9973))",
    "quantity int": "mod(n, 9)",
    "price decimal(10,2)": "n / 100.0",
    "weight double precision": "n / 7.0",
    "status varchar(10)": "'paid'",
    "created timestamp(6) null": "current_timestamp(6)",
    "due date": "current_date",
    "note text": "repeat(concat(n, ' words '), 8)",
}
# The name, the text, and the aim of the native source, given its figure and Debezium's.
ROWS = [
    ("speed", "rows per CPU second", lambda own, java: own >= 3 * java),
    ("peak", "peak memory, MiB", lambda own, java: own <= java / 5),
    ("p50", "commit to topic, median, ms", None),
    ("p99", "commit to topic, p99, ms", lambda own, _: own < 50),
]


class Orders:
    """The row with the key N has the offset N in the topic."""

    def __init__(self, database, table):
        self.database = database
        self.table = table
        self.topic = f"db.{qualified(database, table)}"
        self.count = 0
        self.cursor = database.connect().cursor()
        self.cursor.execute(f"create table {table} ({', '.join(COLUMNS)})")

    def insert(self, rows):
        keys = numbers(self.database, self.count, self.count + rows - 1)
        self.cursor.execute(f"insert into {self.table} select {', '.join(COLUMNS.values())} from {keys}")
        self.count += rows


def measure_latencies(cluster, orders):
    sent = {}

    def commit_steadily():
        start = time.monotonic()
        for n in range(COMMITS):
            time.sleep(max(0, start + n / COMMITS_PER_SECOND - time.monotonic()))
            sent[orders.count] = time.monotonic()
            orders.insert(1)

    settings = cluster.client_settings() | {"group.id": "latency", "enable.auto.commit": False}
    with closing(Consumer(settings)) as consumer, ThreadPoolExecutor() as pool:
        consumer.assign([TopicPartition(orders.topic, 0, orders.count - 1)])
        assert consumer.poll(30), "the consumer is not ready"
        writer = pool.submit(commit_steadily)

        latencies = []
        for _ in range(COMMITS):
            record = consumer.poll(30)
            assert record, f"a record is missing: {writer.exception()}"
            latencies.append(1000 * (time.monotonic() - sent[json.loads(record.key())["id"]]))
    return latencies


def measure(folder, cluster, database, rows, is_java):
    orders = Orders(database, folder.name)
    topics = Topics(cluster)
    cluster.create_topic(orders.topic)
    settings = NO_SCHEMAS | {"offset.flush.interval.ms": 60_000}
    source = connector(database, [orders.table], int(is_java)) | file_history(database, folder / "history")
    worker = (partial(java_worker, options="") if is_java else Worker)(folder, cluster, [source], settings)

    def catch_up():
        wait_while_running(worker, "all rows arrive", lambda: topics.sizes()[orders.topic] >= orders.count)

    def load():
        start = cpu_seconds(pid)
        for _ in range(rows // TRANSACTION_ROWS):
            orders.insert(TRANSACTION_ROWS)
        catch_up()
        return rows / (cpu_seconds(pid) - start)

    orders.insert(1)
    worker.start()
    catch_up()
    [pid] = worker.children() if is_java else [worker.child.pid]

    speeds = [load() for _ in range(LOADS)]
    print(f"{folder.name}: rows per CPU second in each load: {[round(speed) for speed in speeds]}", flush=True)
    percentiles = statistics.quantiles(measure_latencies(cluster, orders), n=100)
    peak = resident_mib(pid, "VmHWM")

    worker.kill()
    return {"speed": max(speeds), "peak": peak, "p50": percentiles[49], "p99": percentiles[98]}


def measure_stream(folder, cluster, database, rows, has_peer):
    own = measure(folder / "native", cluster, database, rows, is_java=False)
    java = has_peer and measure(folder / "debezium", cluster, database, rows, is_java=True)

    print(f"\n| {database.kind} | Native | Debezium | Ratio | Aim |\n|---|---:|---:|---:|---|")
    for name, text, aim in ROWS:
        if not java:
            print(f"| {text} | {own[name]:,.0f} | | | |")
            continue
        verdict = "" if aim is None else "met" if aim(own[name], java[name]) else "missed"
        print(f"| {text} | {own[name]:,.0f} | {java[name]:,.0f} | {own[name] / java[name]:.2f} | {verdict} |")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("database", choices=KINDS)
    parser.add_argument("--shapes", nargs="+", choices=SHAPES, default=SHAPES)
    parser.add_argument("--rows", type=int, default=150_000, help="rows of each load, and of the larger single table")
    parser.add_argument("--tables", type=int, default=400, help="the larger number of tables; a tenth runs too")
    parser.add_argument("--threads", type=int, default=4, help="snapshot.max.threads; 1 runs too")
    parser.add_argument("--no-peer", dest="has_peer", action="store_false", help="leaves Debezium out")
    arguments = parser.parse_args()

    for shape in arguments.shapes:
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            try:
                cluster = Cluster(folder / "cluster").start()
                database = start_database(folder / "database", arguments.database)
                if shape == "stream":
                    measure_stream(folder, cluster, database, arguments.rows, arguments.has_peer)
                elif shape == "tables":
                    measure_many_tables(folder, cluster, database, arguments.tables, arguments.has_peer)
                else:
                    measure_one_table(folder, cluster, database, arguments.rows, arguments.threads)
            finally:
                for process in RUNNING:
                    process.kill()


if __name__ == "__main__":
    main()

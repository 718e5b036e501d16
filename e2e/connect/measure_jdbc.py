"""Measures the JDBC sink with deletes and skewed keys, beside Debezium's, and prints a Markdown table.

The database is 2 ms away. Each table begins with a row for each key. Debezium's sink has its reduction buffer and
batches of 3,000 records, and gets a first load that does not count, so its JVM is warm. The time runs from the first
rows that reach the database until the last record is a row. The exit code is 1 if a copy is wrong.
"""

import argparse
import json
import random
import tarfile
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from itertools import count
from pathlib import Path

from cdc.connectors import failure, java_worker
from cdc.databases import numbers
from harness import Cluster, Worker, eventually, install, servers
from harness.processes import RUNNING
from jdbc.link import Link

DEBEZIUM = "io.debezium:debezium-connector-jdbc:3.5.0.Final:tar.gz:plugin"
BATCH = 3000
# A sink sends less than this before its first rows.
SETUP_BYTES = 100_000
# For 100,000 changes.
AIMED_TRIPS = 1000
AIMED_RATIO = 3
# The type in SQL and in Connect.
COLUMNS = {
    "id": ("bigint primary key", "int64"),
    "version": ("bigint", "int64"),
    "customer": ("varchar(100)", "string"),
    "email": ("varchar(100)", "string"),
    "status": ("varchar(12)", "string"),
    "quantity": ("int", "int32"),
    "weight": ("double precision", "double"),
    "street": ("varchar(200)", "string"),
    "note": ("text", "string"),
}
WORDS = "order parcel Straße größer café доставка 配送 📦 refund gift door leave at the customer's back".split()
# The stream, the mode, and whether the table has a trigger.
SHAPES = {
    "new-keys": ("new", "upsert", False),
    "deletes": ("deletes", "upsert", False),
    "hot-keys": ("hot", "upsert", False),
    "deletes-trigger": ("deletes", "upsert", True),
    "hot-keys-update": ("hot", "update", False),
}
TABLE_NUMBERS = count()


@dataclass
class Result:
    trips: int
    rate: float


def changes(stream: str, size: int) -> Iterator[tuple[int, bool]]:
    """Yields each key, and true for a delete. The last change has the key 0, which no other has."""
    pick = random.Random(3)
    if stream == "hot":
        weights = [1 / rank for rank in range(1, size + 1)]
        yield from ((key, False) for key in pick.choices(range(1, size + 1), weights, k=size - 1))
    else:
        for key in range(1, size):
            is_delete = stream == "deletes" and pick.random() < 0.1
            yield (pick.randint(1, size) if is_delete else key + size * (stream == "new")), is_delete
    yield 0, False


def fill(cluster: Cluster, topic: str, stream: str, size: int) -> dict[int, int]:
    """Writes records of about 0.7 KB. Returns the version of each row that the copy must have then."""
    pick = random.Random(7)
    versions = dict.fromkeys(range(size + 1), -1)
    records = []
    for version, (key, is_delete) in enumerate(changes(stream, size)):
        texts = [" ".join(pick.choices(WORDS, k=length)) for length in (3, 6, pick.randrange(10, 110))]
        values = [key, version, texts[0], f"user{key}@example.com", "paid", version % 9, pick.random(), *texts[1:]]
        value = json.dumps(dict(zip(COLUMNS, values, strict=True)), ensure_ascii=False)
        records.append({"key": json.dumps({"id": key}), "value": None if is_delete else value})

        versions.pop(key, None)
        if not is_delete:
            versions[key] = version

    cluster.create_topic(topic)
    cluster.produce(topic, records)
    return versions


def create_table(database: servers.Database, size: int, has_trigger: bool) -> str:
    table = f"orders{next(TABLE_NUMBERS)}"
    columns = ", ".join(f"{name} {kinds[0]}" for name, kinds in COLUMNS.items())
    database.query(f"create table {table} ({columns}) {'' if database.kind == 'postgres' else 'character set utf8mb4'}")
    database.query(f"insert into {table} (id, version) select n, -1 from {numbers(database, 0, size)}")

    trigger = f"create trigger {table}_seen before update on {table} for each row"
    if has_trigger and database.kind == "postgres":
        database.query(f"create function {table}() returns trigger language plpgsql as 'begin return new; end'")
        database.query(f"{trigger} execute function {table}()")
    elif has_trigger:
        database.query(f"{trigger} set new.quantity = new.quantity")
    return table


def connector(database: servers.Database, url: str, is_peer: bool) -> dict[str, object]:
    own: dict[str, object] = {"connection.url": url, "connection.password": database.password, "delete.enabled": True}
    for part, names in {"key": ["id"], "value": list(COLUMNS)}.items():
        fields = [{"field": name, "type": COLUMNS[name][1], "optional": name != "id"} for name in names]
        own[f"{part}.converter"] = "org.apache.kafka.connect.json.JsonConverter"
        own[f"{part}.converter.schema.content"] = json.dumps({"type": "struct", "name": part, "fields": fields})

    if not is_peer:
        own["connector.class"] = "io.confluent.connect.jdbc.JdbcSinkConnector"
        return own | {"connection.user": database.user, "pk.mode": "record_key"}

    batches = {"postgres": "reWriteBatchedInserts=true", "mysql": "rewriteBatchedStatements=true"}
    own["connection.url"] = f"{url}?{batches.get(database.kind, 'useBulkStmts=true')}"
    own["connector.class"] = "io.debezium.connector.jdbc.JdbcSinkConnector"
    own |= {"connection.username": database.user, "primary.key.mode": "record_key", "use.reduction.buffer": True}
    own["consumer.override.max.partition.fetch.bytes"] = 4 << 20
    return own | {"batch.size": BATCH, "consumer.override.max.poll.records": BATCH}


def start_peer(folder: Path, cluster: Cluster) -> Worker:
    [archive] = install.maven("debezium-jdbc", DEBEZIUM, transitive=False).glob("*.tar.gz")
    with tarfile.open(archive) as plugin:
        plugin.extractall(folder / "plugins", filter="data")
    return java_worker(folder, cluster, [], {"plugin.path": folder / "plugins"}, options="").start()


def load(
    worker: Worker, database: servers.Database, shape: str, size: int, delay: float, expected: dict, is_peer: bool
) -> Result:
    stream, mode, has_trigger = SHAPES[shape]
    table = create_table(database, size, has_trigger)

    with Link(database, delay) as link, closing(database.connect()) as connection:
        cursor = connection.cursor()

        def has_last_row() -> bool:
            if error := failure(worker, table):
                raise RuntimeError(f"the sink has failed: {error[:2000]}")
            cursor.execute(f"select version from {table} where id = 0")
            return cursor.fetchone()[0] >= 0

        settings = connector(database, link.url, is_peer) | {"topics": f"{stream}{size}", "insert.mode": mode}
        settings["collection.name.format" if is_peer else "table.name.format"] = table
        status, body = worker.call("PUT", f"/connectors/{table}/config", settings)
        assert status == 201, body

        eventually("the sink writes", lambda: link.sent_bytes > SETUP_BYTES or has_last_row(), pause=0.005)
        start = time.monotonic()
        eventually("the last record is a row", has_last_row, 3600, 0.05)
        result = Result(link.trips, size / (time.monotonic() - start))

        query = f"select id, version from {table}"
        eventually("the copy is right", lambda: dict(database.query(query)) == expected, 30)
        worker.call("DELETE", f"/connectors/{table}")

    database.query(f"drop table {table}")
    return result


def line(shape: str, size: int, own: Result, peer: Result | None) -> str:
    cells = [shape, f"{size:,}", f"{own.trips:,}", f"{own.rate:,.0f}"]
    cells += [f"{peer.trips:,}", f"{peer.rate:,.0f}", f"{own.rate / peer.rate:.1f}"] if peer else [""] * 3

    is_met = own.trips <= AIMED_TRIPS * size / 100_000 and (not peer or own.rate >= AIMED_RATIO * peer.rate)
    has_aim = shape != "new-keys" and size >= 100_000
    return f"| {' | '.join(cells)} | {('met' if is_met else 'missed') if has_aim else ''} |"


def measure(folder: Path, arguments: argparse.Namespace) -> Iterator[str]:
    cluster = Cluster(folder / "cluster").start()
    (place := folder / "database").mkdir()
    is_postgres = arguments.database == "postgres"
    database = servers.Postgres(place) if is_postgres else servers.MySql(place, arguments.database == "mariadb")
    database.start()

    streams = {SHAPES[shape][0] for shape in arguments.shapes}
    copies = {(one, size): fill(cluster, f"{one}{size}", one, size) for one in streams for size in arguments.sizes}

    def run(worker: Worker, shape: str, size: int, is_peer: bool) -> Result:
        return load(worker, database, shape, size, arguments.delay_ms / 1000, copies[SHAPES[shape][0], size], is_peer)

    native = Worker(folder / "native", cluster).start()
    peer = None if arguments.no_peer else start_peer(folder / "debezium", cluster)
    if peer:
        run(peer, arguments.shapes[0], max(arguments.sizes), is_peer=True)

    yield f"| {arguments.database} | Changes | Round trips | Rows/s | Debezium's trips | Its rows/s | Ratio | Aim |"
    yield "|---|--:|--:|--:|--:|--:|--:|---|"
    for shape in arguments.shapes:
        for size in arguments.sizes:
            own = run(native, shape, size, is_peer=False)
            yield line(shape, size, own, run(peer, shape, size, is_peer=True) if peer else None)
    yield f"\nThe native worker's peak memory: {native.resident_mib('VmHWM'):.0f} MiB"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("database", nargs="?", default="postgres", choices=["postgres", "mysql", "mariadb"])
    parser.add_argument("--sizes", type=int, nargs="+", default=[10_000, 100_000], help="changes of each load")
    parser.add_argument("--shapes", nargs="+", choices=SHAPES, default=list(SHAPES))
    parser.add_argument("--delay-ms", type=float, default=2, help="of each answer of the database")
    parser.add_argument("--no-peer", action="store_true", help="leave Debezium out")
    arguments = parser.parse_args()

    with tempfile.TemporaryDirectory() as name:
        try:
            for text in measure(Path(name), arguments):
                print(text, flush=True)
        finally:
            for process in RUNNING:
                process.kill()


if __name__ == "__main__":
    main()

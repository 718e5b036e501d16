"""Reads each destination with a program of another project, and compares it with the database."""

import io
import os
from collections.abc import Callable
from functools import cache

import compare
import duckdb
import fastavro
from compare import Row
from harness import eventually, klamm
from harness.servers import Postgres
from running_shop import BUCKET, Shop
from table_readers import duckdb_delta, duckdb_iceberg

# The time for one destination to catch up.
CATCH_UP_S = 90


def table(database: Postgres, name: str) -> list[Row]:
    with database.connect() as connection:
        cursor = connection.cursor()
        cursor.execute(f"select * from {name}")
        names = [column[0] for column in cursor.description]
        return [dict(zip(names, row, strict=True)) for row in cursor.fetchall()]


class Destinations:
    def __init__(self, shop: Shop):
        self.shop = shop
        self.decode = cache(shop.codec().decode)

    def ledger(self) -> list[Row]:
        return [self.decode(record.value()) for record in self.shop.brokers.consume("ledger")]

    def orders(self) -> list[Row]:
        return [
            self.decode(record.value()) | {"from_partition": record.partition(), "from_offset": record.offset()}
            for record in self.shop.brokers.consume("orders")
        ]

    def compacted(self, name: str) -> list[Row]:
        last = {record.key(): record.value() for record in self.shop.brokers.consume(name)}
        return [self.decode(value) for value in last.values() if value]

    def shipped(self) -> list[Row]:
        whole = (line for line in self.shop.shipped.read_text().splitlines() if line.endswith("."))
        return [self.decode(bytes.fromhex(line[:-1])) for line in whole]

    def archive(self) -> list[Row]:
        store = self.shop.store
        client = store.client()
        keys = (key for key in store.keys(BUCKET, "archive/") if key.endswith(".avro"))
        objects = (client.get_object(Bucket=BUCKET, Key=key)["Body"].read() for key in keys)
        return [row for content in objects for row in fastavro.reader(io.BytesIO(content))]

    def lake(self, read: Callable[..., list[Row]], name: str) -> list[Row]:
        try:
            return read(f"s3://{BUCKET}/lake/tables/{name}", endpoint=self.shop.store.endpoint)
        except duckdb.Error as error:  # before the first commit
            raise AssertionError(error) from error


def check(shop: Shop, repeats_max: int, log: Callable[[str], None]) -> None:
    """The database gets no more rows. Each check waits until its destination has caught up."""
    found = Destinations(shop)
    database = {row["id"]: row for row in table(shop.database, "orders")}
    restored = shop.restores > 0

    def settled(name: str, read: Callable[[], list[Row]], judge: Callable[[str, list[Row]], None]) -> list[Row]:
        def attempt() -> list[Row]:
            shop.supervise()
            rows = read()
            judge(name, rows)
            return rows

        rows = eventually(f"{name} is right", attempt, CATCH_UP_S)
        log(f"{name} is right, with {len(rows)} rows")
        return rows

    def at_least_once(name: str, rows: list[Row]) -> None:
        compare.check_entries(name, rows, ledger, database, restored)

    def exactly_once(name: str, rows: list[Row]) -> None:
        at_least_once(name, rows)
        compare.check_once(f"{name}, of the entries,", (row["entry"] for row in rows))

    def by_key(name: str, rows: list[Row]) -> None:
        compare.check_open(name, rows, orders, database)

    orders = settled("orders", found.orders, lambda _, rows: compare.check_orders(rows, database, repeats_max))
    ledger = settled("ledger", found.ledger, lambda _, rows: compare.check_ledger(rows, orders, database))

    settled("the share group", found.shipped, at_least_once)
    settled("the bucket sink", found.archive, exactly_once)
    settled("the Iceberg table", lambda: found.lake(duckdb_iceberg, "ledger"), exactly_once)
    settled("the JDBC sink", lambda: table(shop.warehouse, "open_orders"), by_key)
    settled("the Delta table", lambda: found.lake(duckdb_delta, "open"), by_key)

    # Each broker leads once, because only the leader's log can be read.
    for leader in ("1,2,3", "2,3,1", "3,1,2"):
        for topic in ("open", "carts"):
            shop.brokers.insist("cluster", "reassign", topic, "--to", leader, "--execute")
        shop.brokers.insist("cluster", "elect")
        for topic in ("open", "carts"):
            settled(f"{topic} of broker {leader[0]}", lambda topic=topic: found.compacted(topic), by_key)

    shop.brokers.wait_for_backup()
    klamm("backup", "verify", shop.brokers.bucket, env=os.environ | shop.store.variables)
    log("the backup is whole")

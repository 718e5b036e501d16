"""The first snapshot of many small tables and of one large table, for measure_cdc.py.

CPU time is that of the worker and the database together, from the creation of the connector until the topics have all
rows. Each worker has taken a small snapshot before, and a JVM a larger one too. A relay counts the round trips.
"""

import itertools
import os
import resource
import subprocess
import time
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from cdc.connectors import KLAMM_UP, connector, file_history, java_worker, wait_while_running
from cdc.databases import numbers
from cdc.relay import Relay
from cdc.topics import Topics
from harness import Worker, install
from harness.processes import stat

DELAY = 0.002
SMALL_ROWS = 20
# A row has about 1 KB as JSON.
COLUMNS = {
    "id bigint primary key": "n",
    "token char(32)": "lpad(concat(n * 7919), 32, 'f0')",
    "customer varchar(200)": "concat('Zoë Müller ', mod(n * 79, 100003))",
    "email varchar(200)": "concat('customer', n, '@example.com')",
    "country char(2)": "'DE'",
    "status varchar(12)": "'paid'",
    "total decimal(12,2)": "n / 100.0",
    "tax decimal(14,4)": "n / 700.0",
    "quantity int": "mod(n, 9)",
    "shop bigint": "mod(n, 9973)",
    "weight double precision": "n / 7.0",
    "paid int": "1",
    "created timestamp(3) null": "current_timestamp(3)",
    "updated timestamp(3) null": "current_timestamp(3)",
    "street varchar(200)": "concat('Große Straße ', mod(n, 200))",
    "note text": "repeat(concat(n, ' leave at the café, доставка 配送 '), 2 + mod(n, 20))",
}
READERS = itertools.count(1)


@dataclass
class Cost:
    cpu: float
    seconds: float
    trips: int = 0

    def cells(self):
        return f"{self.cpu:.2f} | {self.seconds:.2f} | {self.trips or ''}"


def tree_cpu(pid):
    """The CPU seconds of a process and its descendants, also of those that have ended."""
    seconds = 0
    with suppress(OSError):
        seconds += sum(map(int, stat(pid)[11:15])) / os.sysconf("SC_CLK_TCK")
        for children in Path(f"/proc/{pid}/task").glob("*/children"):
            seconds += sum(tree_cpu(int(child)) for child in children.read_text().split())
    return seconds


def create_tables(database, stem, count, rows):
    """Their names are the stem, `_` and a number."""
    select = f"select {', '.join(COLUMNS.values())} from {numbers(database, 1, rows)}"
    options = "" if database.kind == "postgres" else " charset utf8mb4"
    with closing(database.connect()) as connection:
        cursor = connection.cursor()
        for table in (f"{stem}_{number}" for number in range(count)):
            cursor.execute(f"create table {table} ({', '.join(COLUMNS)}){options}")
            cursor.execute(f"insert into {table} {select}")
        if database.kind == "postgres":
            cursor.execute("vacuum analyze")


def drop_tables(database, stem, count):
    """Each listing would pay for them."""
    database.query(f"drop table {', '.join(f'{stem}_{number}' for number in range(count))}")


def new_source(database, stem, folder):
    """Its name is also the prefix of its topics."""
    reader = next(READERS)
    name = f"db{reader}"
    source = connector(database, [f"{stem}_[0-9]+"], reader) | file_history(database, folder / name)
    if database.kind == "postgres":
        source["publication.autocreate.mode"] = "filtered"
    return source | {"name": name, "topic.prefix": name}


def wait_for_rows(worker, topics, name, rows):
    def has_all_rows():
        return sum(size for topic, size in topics.sizes().items() if topic.startswith(f"{name}.")) >= rows

    wait_while_running(worker, "all rows arrive", has_all_rows, 900, name)


def remove_source(worker, topics, name):
    assert worker.call("DELETE", f"/connectors/{name}")[0] == 204
    for deletion in topics.admin.delete_topics(list(topics.sizes())).values():
        deletion.result()


def start_worker(create_worker, folder, cluster, database):
    """Returns it after a snapshot of the table `warm_0`. A Java worker gets the plug-in of the source that it has."""
    folder /= f"worker{next(READERS)}"
    source = new_source(database, "warm", folder)
    worker = create_worker(folder, cluster, [source], KLAMM_UP).start()

    topics = Topics(cluster)
    wait_for_rows(worker, topics, source["name"], SMALL_ROWS)
    remove_source(worker, topics, source["name"])
    return worker


def take_snapshot(worker, cluster, database, stem, rows, settings=None, delay=0):
    """`rows` is the sum over all tables."""
    source = new_source(database, stem, worker.folder) | (settings or {})
    name = source["name"]
    topics = Topics(cluster)

    def cpu():
        return tree_cpu(worker.child.pid) + tree_cpu(database.child.pid)

    with Relay(database, delay) as relay:
        config = {key: str(value) for key, value in (source | relay.settings).items()}
        before, began = cpu(), time.monotonic()
        status, answer = worker.call("POST", "/connectors", {"name": name, "config": config})
        assert status == 201, answer

        wait_for_rows(worker, topics, name, rows)
        cost = Cost(cpu() - before, time.monotonic() - began, relay.trips)
        remove_source(worker, topics, name)
    return cost


def dump_table(database, table):
    """psql or MariaDB's client reads all rows as text."""
    if database.kind == "postgres":
        command = [install.conda("postgresql") / "bin/psql", "-qX", "-h", "127.0.0.1", "-p", str(database.port)]
        command += ["-U", database.user, "test", "-c", f"copy {table} to stdout"]
    else:
        command = ["mariadb", "--no-defaults", "--skip-ssl"]
        command += ["-h127.0.0.1", f"-P{database.port}", f"-u{database.user}", "--quick", "--raw"]
        command += ["--default-character-set=utf8mb4", "test", "-e", f"select * from {table}"]

    def cpu():
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) + tree_cpu(database.child.pid)

    before, began = cpu(), time.monotonic()
    passwords = {"PGPASSWORD": database.password, "MYSQL_PWD": database.password}
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, env=os.environ | passwords)
    return Cost(max(cpu() - before, 0.01), time.monotonic() - began)


def measure_many_tables(folder, cluster, database, tables, has_peer):
    def snapshot(create_worker, count, delay=0):
        worker = start_worker(create_worker, folder, cluster, database)
        if create_worker is not Worker:
            take_snapshot(worker, cluster, database, "many", count * SMALL_ROWS)

        cost = take_snapshot(worker, cluster, database, "many", count * SMALL_ROWS, delay=delay)
        worker.kill()
        return cost

    print(f"\n| {database.kind}, tables of {SMALL_ROWS} rows | CPU s | Seconds | Round trips | Ratio of CPU | Aim |")
    print("|---|---:|---:|---:|---:|---|")
    create_tables(database, "warm", 1, SMALL_ROWS)
    costs = []

    for count in (tables // 10, tables):
        create_tables(database, "many", count, SMALL_ROWS)
        costs.append(own := snapshot(Worker, count))
        print(f"| {count} tables | {own.cells()} | | |")
        distant = snapshot(Worker, count, DELAY)
        print(f"| {count} tables, {DELAY * 1000:.0f} ms away | {distant.cells()} | | |", flush=True)

        if has_peer:
            java = snapshot(partial(java_worker, options=""), count)
            verdict = "" if count < tables else "met" if own.cpu <= 0.15 * java.cpu else "missed"
            print(f"| {count} tables, Debezium | {java.cells()} | {own.cpu / java.cpu:.2f} | {verdict} |", flush=True)
        drop_tables(database, "many", count)

    few, many = costs
    growth = [many.cpu / few.cpu, many.seconds / few.seconds, many.trips / few.trips]
    verdict = "met" if max(growth) <= 12 else "missed"
    print(f"| growth | {' | '.join(f'{factor:.1f}' for factor in growth)} | | {verdict} |")


def measure_one_table(folder, cluster, database, rows, threads):
    print(f"\n| {database.kind}, one table | CPU s | Seconds | Round trips | Peak MiB | Ratio of CPU | Aim |")
    print("|---|---:|---:|---:|---:|---:|---|")
    create_tables(database, "warm", 1, SMALL_ROWS)

    for count in (rows // 10, rows):
        create_tables(database, "one", 1, count)
        floor = min((dump_table(database, "one_0") for _ in range(3)), key=lambda cost: cost.cpu)
        print(f"| {count:,} rows, {'COPY' if database.kind == 'postgres' else 'SELECT'} | {floor.cells()} | | | |")

        for delay, lanes in itertools.product((0, DELAY), sorted({1, threads})):
            worker = start_worker(Worker, folder, cluster, database)
            own = take_snapshot(worker, cluster, database, "one", count, {"snapshot.max.threads": lanes}, delay)
            peak = worker.resident_mib("VmHWM")
            worker.kill()

            text = f"{count:,} rows, snapshot.max.threads={lanes}" + f", {delay * 1000:.0f} ms away" * bool(delay)
            ratio = own.cpu / floor.cpu
            verdict = "" if count < rows or delay or lanes > 1 else "met" if ratio <= 3 else "missed"
            print(f"| {text} | {own.cells()} | {peak:.0f} | {ratio:.1f} | {verdict} |", flush=True)
        drop_tables(database, "one", 1)

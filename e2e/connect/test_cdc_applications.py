"""Real applications are upgraded under a lake and a JDBC copy: with the guide's settings, and with the fewest."""

import datetime
import json
import re
import subprocess
import uuid
from collections import Counter
from contextlib import closing, suppress
from pathlib import Path

import pytest
import strictyaml
from cdc.connectors import CLASSES, KLAMM_UP, qualified, resync, wait_until_healthy
from cdc.databases import start_database
from harness import Worker, eventually, install, klamm
from replication.sources import polling_connector
from sink_helpers import losses
from table_readers import pyiceberg
from test_jdbc import sink

GUIDE = Path(__file__).parents[2] / "docs/guides/debezium.md"
# conda-forge's build has another default collation than Oracle's, with which a migration of Wagtail fails.
MYSQL_OPTIONS = ["--default-time-zone=+00:00", "--character-set-server=utf8mb4"]
MYSQL_OPTIONS += ["--collation-server=utf8mb4_0900_ai_ci"]
# The settings of the guide that only tune.
OPTIONAL = {"table.exclude.list", "skipped.operations", "transforms.unwrap.delete.tombstone.handling.mode"}
pytestmark = [
    pytest.mark.long,
    pytest.mark.parametrize("kind", ["postgres", "mysql-8.0"]),
    pytest.mark.parametrize("application", ["wagtail", "airflow"]),
]


def start_databases(folder, kind):
    options = ["--timezone=UTC"] if kind == "postgres" else MYSQL_OPTIONS
    return [start_database(folder / name, kind, options) for name in ("database", "target")]


def use(folder, database, application, version, name):
    python = install.venv(f"{application}-{version}", install.conda("python-3.11") / "bin/python") / "bin/python"
    driver = "postgresql+psycopg2" if database.kind == "postgres" else "mysql+pymysql"
    url = f"{driver}://{database.user}:{database.password}@127.0.0.1:{database.port}/test"
    script = Path(__file__).parent / f"applications/use_{application}.py"

    (folder / name).mkdir()
    done = subprocess.run([python, script, url, name], cwd=folder / name, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-4000:]


def connectors_of_guide(folder, database, target):
    """Only names and addresses differ from the guide."""
    text = GUIDE.read_text()
    documents = re.search(r"`lake.yaml`:\n\n```yaml\n(.*?)```", text, re.DOTALL)[1].split("---\n")
    specs = [strictyaml.dirty_load(document, allow_flow_style=True).data["spec"] for document in documents]
    source, lake = (spec["config"] | {"connector.class": spec["class"]} for spec in specs)

    del source["database.include.list"]
    source["database.dbname" if database.kind == "postgres" else "database.include.list"] = "test"
    source |= {"name": "source", "connector.class": CLASSES[database.kind], "database.hostname": "127.0.0.1"}
    source |= {"database.port": database.port, "database.user": database.user, "database.password": database.password}

    topics = {"topics.regex": f"db.{qualified(database, '(.*)')}"}
    lake |= topics | {"name": "lake", "table.bucket.url": folder / "lake"}

    lines = re.search(r"```properties\n(transforms=unwrap.*?)```", text, re.DOTALL)[1].splitlines()
    copy = sink(target, "copy") | dict(line.split("=", 1) for line in lines) | topics
    copy |= {"transforms": "unwrap,name", "transforms.name.type": "org.apache.kafka.connect.transforms.RegexRouter"}
    copy |= {"transforms.name.regex": topics["topics.regex"], "transforms.name.replacement": "$1"}
    return [source, lake, copy]


def shortest_connectors(folder, database, target):
    connectors = connectors_of_guide(folder, database, target)
    return [{name: value for name, value in one.items() if name not in OPTIONAL} for one in connectors]


def polling_connectors(folder, database, target, tables):
    """Only `bulk` sees the updates of tables that have no common column for the time of a change."""
    _, lake, copy = shortest_connectors(folder, database, target)
    copy = {name: value for name, value in copy.items() if "unwrap" not in name and name != "delete.enabled"}
    source = polling_connector(database, tables, {"mode": "bulk"})
    return [source, lake | {"table.mode": "upsert"}, copy | {"transforms": "name"}]


def tables_keyed_by_id(database):
    found = database.query(f"""
        select table_name from information_schema.table_constraints
        join information_schema.key_column_usage using (constraint_name, table_schema, table_name)
        where constraint_type = 'PRIMARY KEY' and table_schema = '{qualified(database, "")[:-1]}'
        group by table_name having count(*) = 1 and min(column_name) = 'id'""")
    return {table for (table,) in found}


def read_tables(database):
    schema, quote = ("public", '"') if database.kind == "postgres" else ("test", "`")
    tables = {}
    with closing(database.connect()) as connection:
        cursor = connection.cursor()
        cursor.execute(f"select table_name from information_schema.tables where table_schema = '{schema}'")
        for (table,) in cursor.fetchall():
            cursor.execute(f"select * from {quote}{table}{quote}")
            names = [column[0] for column in cursor.description]
            tables[table] = [dict(zip(names, row, strict=True)) for row in cursor.fetchall()]
    return tables


def plain(value):
    """The drivers and the lake have different types for JSON, UUIDs and times."""
    if isinstance(value, str):
        with suppress(ValueError):
            return plain(json.loads(value))  # a driver may have decoded a JSON string already
    if isinstance(value, dict | list):
        return json.dumps(value, sort_keys=True)
    if isinstance(value, datetime.datetime) and value.tzinfo:
        return value.astimezone(datetime.UTC).replace(tzinfo=None)
    if isinstance(value, float):
        return float(f"{value:.6g}")  # MySQL prints only these digits of a FLOAT
    return str(value) if isinstance(value, uuid.UUID) else value


def difference(rows, copies):
    """A copy keeps dropped columns."""

    def count(found, names):
        return Counter(tuple(plain(row.get(name)) for name in names) for row in found)

    if len(rows) != len(copies):
        return f"{len(copies)} rows instead of {len(rows)}"

    columns = list(rows[0]) if rows else []
    for names in [*([name] for name in columns), columns]:
        if wrong := count(copies, names) - count(rows, names):
            return f"{names}: {list(wrong)!s:.100} for {list(count(rows, names) - count(copies, names))!s:.100}"
    return None


def wait_until_equal(folder, worker, database, target, only=None):
    def read_lake(table):
        location = folder / f"lake/tables/db.{qualified(database, table)}"
        return pyiceberg(str(location)) if (location / "metadata/version-hint.text").exists() else []

    def are_equal():
        for name in ("source", "lake", "copy"):
            if failed := [task["trace"] for task in worker.tasks(name) if task["state"] == "FAILED"]:
                raise RuntimeError(f"{name}: {failed}")

        copies = read_tables(target)
        for kind, table in list(left):
            left[kind, table] = difference(tables[table], read_lake(table) if kind == "lake" else copies.get(table, []))
            if not left[kind, table]:
                del left[kind, table]
        assert not left, str(left)
        return True

    tables = {table: rows for table, rows in read_tables(database).items() if only is None or table in only}
    assert sum(map(bool, tables.values())) >= 10
    left = {(kind, table): None for kind in ("lake", "copy") for table in tables}
    eventually("the copies are equal", are_equal, 240, pause=2)


def test_copies_follow_an_upgrade(tmp_path, cluster, application, kind):
    """Nobody helps the connectors. MySQL 8.0 does not log the cascades of foreign keys."""
    database, target = start_databases(tmp_path, kind)
    use(tmp_path, database, application, "old", "before")

    worker = Worker(tmp_path / "worker", cluster, connectors_of_guide(tmp_path, database, target)).start()
    wait_until_equal(tmp_path, worker, database, target)

    use(tmp_path, database, application, "new", "after")
    wait_until_equal(tmp_path, worker, database, target)
    wait_until_healthy(worker)

    # A clean result clears notices, so it comes last.
    for name in ("lake", "copy"):
        klamm("connect", "verify", name, "--url", worker.url)
    wait_until_equal(tmp_path, worker, database, target)


def test_the_shortest_capture_needs_only_the_resyncs_that_it_names(tmp_path, cluster, application, kind):
    database, target = start_databases(tmp_path, kind)
    use(tmp_path, database, application, "old", "before")

    worker = Worker(tmp_path / "worker", cluster, shortest_connectors(tmp_path, database, target), KLAMM_UP).start()
    wait_until_equal(tmp_path, worker, database, target)

    use(tmp_path, database, application, "new", "after")
    database.query("create table upgraded (id int primary key)")
    database.query("insert into upgraded values (1)")
    eventually("the source has read the upgrade", lambda: read_tables(target).get("upgraded"), 240, pause=2)

    remedies = str(losses(worker, "source", "notices"))
    named = set(re.findall(r"klamm connect resync source \w+\.(\w+)", remedies)) & set(read_tables(database))
    if named:
        resync(worker, database, sorted(named))
    wait_until_equal(tmp_path, worker, database, target)


def test_the_shortest_polling_needs_a_resync_only_for_deletes(tmp_path, cluster, application, kind):
    def ids():
        return {name: {row["id"] for row in rows} for name, rows in read_tables(database).items() if name in tables}

    database, target = start_databases(tmp_path, kind)
    use(tmp_path, database, application, "old", "before")

    tables = tables_keyed_by_id(database)
    connectors = polling_connectors(tmp_path, database, target, sorted(tables))
    worker = Worker(tmp_path / "worker", cluster, connectors, KLAMM_UP).start()
    wait_until_equal(tmp_path, worker, database, target, tables)

    use(tmp_path, database, application, "new", "after")
    tables &= tables_keyed_by_id(database)

    # A poll can also have read a row that lived only during the upgrade, so the topics show what was deleted.
    def published(table):
        return {json.loads(record.key())["id"] for record in cluster.consume(f"db.{qualified(database, table)}")}

    if shrunk := [table for table, current in ids().items() if published(table) - current]:
        resync(worker, database, shrunk, ["lake", "copy"])
    wait_until_equal(tmp_path, worker, database, target, tables)

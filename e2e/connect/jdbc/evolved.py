"""A polled table and its copy after a column was replaced. With a commit's programs in KLAMM_PROGRAMS,
`evolved.py COMMIT` writes their fixture. That of f4136dd8 has column ids."""

import json
import sys
import tempfile
from pathlib import Path

from harness import Cluster, Worker, servers
from jdbc.common import HERE
from test_jdbc import sink, source, wait_for_rows

CREATE = "create table evolved (id serial primary key, a int, b int); insert into evolved (a, b) values (1, 2), (3, 4)"
REPLACE = "alter table evolved drop b, add b int default 7"
COLUMNS = """select attname || ' ' || atttypid::regtype from pg_attribute
             where attrelid = %s::regclass and attnum > 0 order by attnum"""


def start(folder, cluster, database):
    cluster.create_topic("evolved")
    own = {"insert_mode": "upsert", "pk_mode": "record_value", "pk_fields": "id", "auto_evolve": True}
    # Only the earlier commits need this setting.
    connectors = [source(database, table_whitelist="evolved", klamm_reread_on_alter=True)]
    connectors.append(sink(database, topics="evolved", table_name_format="copy", **own))
    return Worker(folder, cluster, connectors).start()


def restore(folder, database, commit):
    fixture = json.loads((HERE / f"{commit}.json").read_text())
    (folder / "offsets").write_bytes(fixture["offsets"].encode("latin-1"))
    database.query(f"drop table if exists evolved; {CREATE}; {REPLACE}")

    for name, table in fixture["tables"].items():
        key, *others = table["columns"]
        database.query(f"drop table if exists {name}; create table {name} ({key} primary key, {', '.join(others)})")
        for row in table["rows"]:
            database.query(f"insert into {name} values ({', '.join(['%s'] * len(row))})", *row)


def record(folder, cluster, database):
    database.query(CREATE)
    worker = start(folder, cluster, database)
    wait_for_rows(database, "select b from copy order by id", [(2,), (4,)])
    database.query(REPLACE)
    wait_for_rows(database, "select b from copy", [(7,), (7,)])
    assert worker.stop() == 0

    def dump(name):
        return {"columns": [one for (one,) in database.query(COLUMNS, name)], "rows": database.query(f"table {name}")}

    tables = {name: dump(name) for name in ("copy", "klamm_columns")}
    return {"offsets": (folder / "offsets").read_bytes().decode("latin-1"), "tables": tables}


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        server = servers.Postgres(Path(scratch)).start()
        brokers = Cluster(Path(scratch, "cluster")).start()
        try:
            (HERE / f"{sys.argv[1]}.json").write_text(json.dumps(record(Path(scratch), brokers, server)) + "\n")
        finally:
            brokers.kill()
            server.kill()

"""`cdc_fixtures.py N` writes `connect/cdc/core/fixtures/*-N.json` and `connect/worker/fixtures/resync-N.offsets` with
the programs in KLAMM_PROGRAMS. It needs the program `zstd`.

The worker is killed in the middle of a resync. The tests that read the fixtures describe their content.
"""

import base64
import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from cdc.connectors import connector, events, qualified, wait_while_running
from cdc.databases import kill_database, numbers, start_database
from harness import Cluster, Worker
from sink_helpers import DEAD_LETTERS

CONNECT = Path(__file__).parents[2] / "connect"
LARGE_ROWS = 300
MIGRATION = ["rename column price to cost", "drop column note", "add column weight int"]


def sink(database, name):
    own = {"name": name, "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": "db.public.items"}
    own |= {"connection.url": database.url, "connection.user": database.user, "connection.password": database.password}
    own |= {"insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": True, "table.name.format": name}
    own |= {"auto.create": True, "auto.evolve": True, "transforms": "t"}
    return own | {"transforms.t.type": "io.debezium.transforms.ExtractNewRecordState"}


def post(worker, path, body):
    status, answer = worker.call("POST", f"/connectors/source/{path}", body)
    assert status == 202, answer


def wait_for_copies(worker, **states):
    def found():
        [table] = worker.call("GET", "/connectors/source/resync")[1]["tables"]
        assert {copy["sink"]: copy["state"] for copy in table["copies"]} == states, table
        return table

    return wait_while_running(worker, f"the copies are {states}", found)


def migrate(worker, cluster, database):
    """Returns the header of the last record."""
    topic = f"db.{qualified(database, 'items')}"
    wait_while_running(worker, "the snapshot ends", lambda: stored_scan(worker)["done"] == 2)
    for change in MIGRATION:
        database.query(f"alter table items {change}")
    database.query("insert into items values (3, 30, 300)")
    wait_while_running(worker, "it is sent", lambda: any(one["after"]["id"] == 3 for one in events(cluster, topic)))
    return dict(cluster.consume(topic)[-1].headers())["__klamm.columns"].decode()


def stored_scan(worker):
    """The REST API shows an offset before the file has it."""
    offsets = [value for name, _, value in read_offsets(worker.folder / "offsets") if name == "source"]
    assert offsets
    return json.loads(offsets[0]["klamm"])["scan"]


def repair(worker, database):
    """Two copies have a row of an application, and the third rejects a row of the snapshot."""
    strict = sink(database, "strict") | DEAD_LETTERS | {"max.retries": 0}
    sinks = [sink(database, "kept"), sink(database, "waiting"), strict]
    for config in sinks:
        assert worker.call("PUT", f"/connectors/{config['name']}/config", config)[0] == 201
    exist = "select count(*) from pg_tables where tablename in ('kept', 'waiting', 'strict')"
    wait_while_running(worker, "the copies exist", lambda: database.query(exist) == [(3,)])
    count = "select count(*) from (table kept union all table waiting union all table strict) copies"
    wait_while_running(worker, "they have all rows", lambda: database.query(count) == [(9,)])
    database.query("insert into kept (id) values (8); insert into waiting (id) values (9)")

    post(worker, "verify", {"tables": ["items"]})

    def are_verified():
        reports = worker.call("GET", "/connectors/source/verify")[1]["tables"]
        return sorted(report["state"] for report in reports) == ["different", "different", "equal"]

    wait_while_running(worker, "the copies are verified", are_verified)
    database.query("alter table strict add check (id <> 2) not valid")
    post(worker, "resync", {"annotation": "items at=1"})
    resync = wait_for_copies(worker, kept="waiting", waiting="waiting", strict="failed")

    # One sink stops before it can act on the consent.
    assert worker.call("PUT", "/connectors/waiting/stop")[0] == 204
    wait_while_running(worker, "the sink stops", lambda: not worker.tasks("waiting"))
    post(worker, "resync", {"tables": ["items"], "id": resync["id"], "keep": True, "delete_in": ["waiting"]})
    wait_for_copies(worker, kept="kept", waiting="pending", strict="kept")


def interrupt(worker):
    post(worker, "resync", {"tables": ["large"]})
    worker.wait_until("rows are sent", lambda: stored_scan(worker)["rows"] > 0)
    worker.kill()


def read_offsets(file):
    """The format is that of `connect/state/src/offset_file.rs`. Each array is JSON, and follows its length."""
    content, texts = file.read_bytes(), []
    at = content.index(b"ur\0\x02[B")
    while content[at:] != b"x":
        start = at + {b"ur": 23, b"uq": 10}.get(content[at : at + 2], 1)
        at = start if start == at + 1 else start + int.from_bytes(content[start - 4 : start])
        texts.append(json.loads(content[start:at] or "null"))
    return [(*key, value) for key, value in zip(texts[::2], texts[1::2], strict=True)]


def write_checkpoint(kind, file, header):
    entries = read_offsets(file)
    [offset] = (value for name, _, value in entries if name == "source")
    notes = [[key, value] for _, key, value in entries if "cdc" in key]
    checkpoint = json.loads(offset["klamm"])
    assert 0 < checkpoint["scan"]["rows"] < LARGE_ROWS, "the resync has ended before the kill"

    [packed] = (value for key, value in notes if key["state"] == f"database.{checkpoint['database']['slot']}.0")
    definitions = subprocess.check_output(["zstd", "-d"], input=base64.b64decode(packed["zstd"])).decode()
    fixture = {"offset": offset, "notes": notes, "definitions": definitions, "header": header}
    (CONNECT / f"cdc/core/fixtures/{kind}-{sys.argv[1]}.json").write_text(json.dumps(fixture, indent=1) + "\n")


def write(folder, cluster, database):
    database.query("create table items (id int primary key, note text, price int)")
    database.query("insert into items values (1, 'a', 10), (2, 'b', 20)")
    database.query("create table large (id int primary key)")
    database.query(f"insert into large select n from {numbers(database, 1, LARGE_ROWS)}")

    source = connector(database, ["items", "large"]) | {"incremental.snapshot.chunk.size": 1}
    worker = Worker(folder, cluster, [source], {"offset.flush.interval.ms": 50}).start()
    try:
        header = migrate(worker, cluster, database)
        if database.kind == "postgres":
            repair(worker, database)
        interrupt(worker)
    finally:
        worker.kill()

    write_checkpoint(database.kind, folder / "offsets", header)
    if database.kind == "postgres":
        shutil.copyfile(folder / "offsets", CONNECT / f"worker/fixtures/resync-{sys.argv[1]}.offsets")


if __name__ == "__main__":
    for kind in ("mariadb", "postgres"):
        with tempfile.TemporaryDirectory() as scratch:
            server = start_database(Path(scratch, "database"), kind)
            brokers = Cluster(Path(scratch, "cluster")).start()
            try:
                write(Path(scratch, "worker"), brokers, server)
            finally:
                brokers.kill()
                kill_database(server)

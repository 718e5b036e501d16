"""Copies that have more rows than their source on purpose keep them in a repair and in a resync."""

import json
import re

import pytest
from cdc.connectors import connector
from cdc.databases import start_database
from harness import Worker, eventually
from replication.replicas import DatabaseCopy, LakeTable
from replication.sources import Debezium
from sink_helpers import trace
from test_jdbc_copies import connect

pytestmark = pytest.mark.long

TOPIC = "db.public.t"
TABLE = "create table t (id int primary key, n int)"
RESYNCS = {"snapshot.mode": "when_needed"}
CONVERT = "alter table t alter n type bigint using n + 1"


def create(folder, ids, definition=TABLE):
    database = start_database(folder, "postgres")
    database.query(definition)
    for id in ids:
        database.query(f"insert into t values ({id}, 0)")
    return database


class Copies:
    """A JDBC copy and a lakehouse table."""

    def __init__(self, folder, cluster, target):
        target.query("drop schema public cascade; create schema public")
        cluster.create_topic(TOPIC, 2)
        self.folder = folder
        self.cluster = cluster
        self.replicas = [DatabaseCopy(target, TOPIC, Debezium.sink_settings)]
        self.replicas.append(LakeTable(folder, TOPIC, "Iceberg", table_mode="changes"))

    def start(self, *sources):
        connectors = [one | RESYNCS for one in sources] + [replica.connector for replica in self.replicas]
        self.worker = Worker(self.folder / "worker", self.cluster, connectors).start()

    def expect(self, rows, replicas=None):
        for replica in replicas or self.replicas:
            replica.wait_until_equal(self.worker, [{"id": id, "n": n} for id, n in rows.items()])

    def wait_for_resync(self):
        """Returns when each copy has had its chance to delete."""

        def has_ended():
            tables = self.worker.call("GET", "/connectors/source/resync")[1]["tables"]
            states = [copy["state"] for table in tables for copy in table["copies"]]
            assert len(states) == 2 and set(states) <= {"waiting", "kept", "done"}, json.dumps(tables)
            return True

        eventually("the resync has reached the copies", has_ended)

    def wait_for_repair(self):
        """Returns when each copy has had its chance to delete unasked."""

        def has_ended():
            reports = self.worker.call("GET", "/connectors/source/repair")[1]["tables"]
            ended = [report for report in reports if "was converted" in report.get("cause", "")]
            assert len(ended) == 2 and not any(report["deleted"] for report in ended), json.dumps(reports)
            return True

        eventually("the copies are repaired", has_ended)

    def resync(self, names_copies=False, code=0):
        consent = [word for replica in self.replicas for word in ("--delete-in", replica.name) if names_copies]
        return connect(self.worker, "resync", "source", "public.t", "--execute", *consent, code=code)


@pytest.fixture
def copies(tmp_path, cluster, postgres):
    return Copies(tmp_path, cluster, postgres)


def test_an_archive_without_delete_events(tmp_path, copies):
    database = create(tmp_path / "database", [1, 2])
    copies.start(connector(database, ["t"]) | {"skipped.operations": "d"})
    copies.expect({1: 0, 2: 0})

    database.query(f"delete from t where id = 1; {CONVERT}")
    copies.wait_for_repair()
    copies.expect({1: 0, 2: 1})
    assert "skipped.operations" in copies.resync(code=1)
    copies.expect({1: 0, 2: 1})

    copies.resync(names_copies=True)
    copies.expect({2: 1})


def test_an_archive_of_dropped_partitions(tmp_path, copies):
    parts = "create table old partition of t for values in (1); create table new partition of t default"
    database = create(tmp_path / "database", [1, 2], f"{TABLE} partition by list (id); {parts}")
    own = {"klamm.ignore.dropped.partitions": True, "publish.via.partition.root": True}
    copies.start(connector(database, ["t"]) | own)
    copies.expect({1: 0, 2: 0})

    database.query(f"drop table old; {CONVERT}")
    copies.wait_for_repair()
    assert "klamm.ignore.dropped.partitions" in copies.resync(code=1)
    copies.expect({1: 0, 2: 1})


def test_a_sink_without_delete_enabled(tmp_path, copies):
    archive, mirror = copies.replicas
    archive.connector |= {"delete.enabled": False, "transforms.t.delete.tombstone.handling.mode": "drop"}
    database = create(tmp_path / "database", [1, 2])
    copies.start(connector(database, ["t"]))
    copies.expect({1: 0, 2: 0})

    database.query(f"delete from t where id = 1; {CONVERT}")
    copies.wait_for_repair()
    copies.expect({1: 0, 2: 1}, [archive])
    copies.resync(code=1)
    copies.expect({1: 0, 2: 1}, [archive])
    copies.expect({2: 1}, [mirror])


def test_the_rows_of_another_shard(tmp_path, copies):
    first, second = create(tmp_path / "first", [1]), create(tmp_path / "second", [2])
    copies.start(connector(first, ["t"]), connector(second, ["t"]) | {"name": "shard"})
    copies.expect({1: 0, 2: 0})

    first.query(CONVERT)
    copies.wait_for_repair()
    copies.expect({1: 0, 2: 0})
    for replica in copies.replicas:
        eventually("the copy asks", lambda name=replica.name: "other sources write" in trace(copies.worker, name))

    connect(copies.worker, "repair", "source", "--execute")
    copies.expect({1: 1, 2: 0})

    copies.resync(names_copies=True)
    copies.expect({1: 1, 2: 0})


@pytest.mark.parametrize("ids", [[], [3]], ids=["empty", "seeded"])
def test_the_last_copy_of_a_replaced_database(tmp_path, copies, ids):
    copies.start(connector(create(tmp_path / "lost", [1, 2]), ["t"]))
    copies.expect({1: 0, 2: 0})
    assert copies.worker.stop() == 0

    copies.start(connector(create(tmp_path / "new", ids), ["t"]))
    copies.wait_for_resync()
    names = ["source", *(replica.name for replica in copies.replicas)]
    eventually("the user is asked", lambda: any("--delete-in" in trace(copies.worker, name) for name in names))

    for _ in range(2):
        copies.resync(code=1)
        copies.expect(dict.fromkeys([1, 2, *ids], 0))


def test_the_last_copy_of_a_recreated_table(tmp_path, copies):
    database = create(tmp_path / "database", [1, 2])
    copies.start(connector(database, ["t"]) | {"skipped.operations": "none"})
    copies.expect({1: 0, 2: 0})

    database.query(f"drop table t; {TABLE}")
    copies.wait_for_resync()
    copies.expect({1: 0, 2: 0})


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_a_shard_with_its_own_sink(tmp_path, cluster, copies, host):
    [copy] = copies.replicas = copies.replicas[:1]
    database = create(tmp_path / "database", [1], f"{TABLE}; create table u (like t including all)")
    cluster.create_topic("db.public.u")
    url = re.sub(r"//[^:]+", f"//{host}", copy.connector["connection.url"])
    copies.start(connector(database, ["t", "u"]))
    copies.expect({1: 0})

    other = copy.connector | {"name": "other", "topics": "db.public.u", "connection.url": url}
    assert copies.worker.call("PUT", "/connectors/other/config", other)[0] == 201
    database.query("insert into u values (2, 0)")
    copies.expect({1: 0, 2: 0})

    if url == copy.connector["connection.url"]:
        assert "1 row of other writers" in copies.resync(names_copies=True)
    else:
        assert "nothing shows that this source wrote" in copies.resync(code=1)
    copies.expect({1: 0, 2: 0})


@pytest.mark.parametrize("mode", ["drop", "rewrite-with-tombstone"])
def test_rows_that_have_outlived_their_deletes(tmp_path, copies, mode):
    copy = copies.replicas[0]
    setting = "transforms.t.delete.tombstone.handling.mode"
    copy.connector[setting] = mode
    database = create(tmp_path / "database", [1, 2], f"{TABLE}; alter table t replica identity full")
    copies.start(connector(database, ["t"]) | {"tombstones.on.delete": False})
    copies.expect({1: 0, 2: 0})

    database.query("delete from t where id = 1")
    copies.expect({2: 0}, copies.replicas[1:])
    if mode == "drop":
        assert "may be wanted" in connect(copies.worker, "verify", copy.name, code=1)
        copy.configure(copies.worker, {setting: "tombstone"})
    else:
        connect(copies.worker, "verify", copy.name)

    database.query(CONVERT)
    copies.wait_for_repair()
    assert "whose deletes are in the topic" in copies.resync(code=1)
    copies.expect({1: 0, 2: 1}, [copy])


def test_the_rows_of_a_deleted_connector(tmp_path, copies):
    database = create(tmp_path / "database", [1, 2])
    copies.start(connector(database, ["t"], 1) | {"name": "former"})
    copies.expect({1: 0, 2: 0})

    assert copies.worker.call("DELETE", "/connectors/former")[0] == 204
    eventually("the task has ended", lambda: not database.query("select 1 from pg_replication_slots where active"))
    database.query("delete from t where id = 1; update t set n = 1")
    assert copies.worker.call("PUT", "/connectors/source/config", connector(database, ["t"]))[0] == 201
    copies.expect({1: 0, 2: 1})

    assert connect(copies.worker, "verify", "source", code=1).count("id=1 is only in the copy") == 2
    assert "a deleted connector" in copies.resync(code=1)
    copies.expect({1: 0, 2: 1})
    copies.resync(names_copies=True)
    copies.expect({2: 1})

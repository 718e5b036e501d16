"""Tables that are replaced, granted or locked, and causes for which their copies can differ."""

import re
import signal
from contextlib import closing

import pytest
from cdc.capture import ATTENTION, Capture
from cdc.connectors import NO_SCHEMAS, resync, stored_offsets
from cdc.databases import numbers, start_database
from harness import Worker
from replication.replicas import LakeTable
from sink_helpers import trace

pytestmark = pytest.mark.long

OFFSETS = "/connectors/source/offsets"


@pytest.fixture
def capture(tmp_path, cluster, kind):
    return Capture(tmp_path, cluster, start_database(tmp_path / "database", kind))


def create(capture, table, key):
    capture.run(f"create table {table} (id int primary key, note text)")
    capture.insert(key, table=table)


def swap(capture, table, key):
    create(capture, table, key)
    capture.run("alter table items rename to former", f"alter table {table} rename to items", "drop table former")


@pytest.mark.parametrize("kind", ["postgres", "mysql"])
def test_the_lake_follows_a_replaced_table_after_consent(tmp_path, cluster, capture):
    def expect(*ids):
        lake.wait_until_equal(capture.worker, [{"id": id} for id in ids])

    def consent():
        capture.wait("the lake asks", lambda: f"--delete-in {lake.name}" in trace(capture.worker, lake.name))
        assert len(lake.read()) == 2
        resync(capture.worker, capture.database, ["items"], [lake.name])

    cluster.create_topic(capture.topic(), 3)
    lake = LakeTable(tmp_path, capture.topic(), "Iceberg", table_mode="changes", table_commit_interval_ms=500)
    capture.run("create table bare (id int)", "insert into bare values (1)")
    if capture.is_postgres:
        capture.run("alter table bare replica identity full", "create publication publication0 for all tables")

    capture.start({"skipped.operations": "none"} | capture.including("items", "bare"), [lake.connector])
    expect(1)

    capture.run("alter table bare add primary key (id)", "drop table items")
    create(capture, "items", 2)
    expect(1, 2)
    consent()
    expect(2)
    capture.wait("the old row has a key", lambda: any(row.key() for row in cluster.consume(capture.topic("bare"))))

    swap(capture, "fresh", 3)
    capture.worker.kill()
    capture.worker.start()
    expect(2, 3)
    consent()
    expect(3)

    if not capture.is_postgres:
        swap(capture, "_items_gho", 4)
        expect(3, 4)
    assert "replaced" not in trace(capture.worker, "source")
    assert "t" not in [event["op"] for event in capture.events()]


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_a_snapshot_without_a_key_yields_to_ddl(cluster, capture):
    capture.run(f"create table bare as select n as id from {numbers(capture.database, 1, 20_000)}")
    if capture.is_postgres:
        capture.run("alter table bare replica identity full")

    settings = capture.connector | capture.including("bare") | NO_SCHEMAS | {"incremental.snapshot.chunk.size": 1}
    capture.worker = Worker(capture.folder / "worker", cluster, [settings]).start()
    capture.wait("the query is open", lambda: re.search('"rows":[1-9]', str(stored_offsets(capture.worker))))

    cluster.nodes[0].signal(signal.SIGSTOP)
    try:
        with closing(capture.database.connect()) as connection:
            timeout = "lock_timeout = '15s'" if capture.is_postgres else "lock_wait_timeout = 15"
            connection.cursor().execute(f"set {timeout}")
            connection.cursor().execute("alter table bare add late int")
    finally:
        cluster.nodes[0].signal(signal.SIGCONT)

    capture.wait_until_raised(ATTENTION, "blocked DDL")
    capture.wait("the snapshot starts again", lambda: any("late" in event["after"] for event in capture.events("bare")))


@pytest.mark.parametrize("kind", ["mariadb"])
def test_grants_views_and_incidents(capture):
    def restart_with(method, body=None):
        capture.worker.call("PUT", "/connectors/source/stop")
        capture.wait("the offsets change", lambda: capture.worker.call(method, OFFSETS, body)[0] == 200)
        capture.worker.call("PUT", "/connectors/source/resume")

    capture.run("create table child (id int primary key references items (id) on delete cascade, ok boolean)")
    capture.run("insert into child values (1, true)", "create view seen as select 1")
    capture.run("create user few identified by 'sesame'", "grant replication slave, replication client on *.* to few")
    capture.run("grant select on items to few", "grant select on seen to few", "rename table seen to unseen")
    capture.connector |= {"database.user": "few", "database.password": "sesame"}
    capture.connector |= capture.including("items", "child", "seen")
    assert "GRANT SELECT ON `test`.`child`" in str(capture.check())

    capture.start()
    capture.run("rename table unseen to seen", "grant select on child to few")
    capture.wait_for(1, "child")
    capture.run("delete from items")
    capture.wait_until_raised(ATTENTION, "may have cascaded to test.child")

    capture.run("drop table child", "create table child (id int primary key, ok boolean)")
    text = capture.wait_until_raised(ATTENTION, "child was replaced")
    assert "were reset" not in text and "`ok`" not in text

    [(file, position, *_)] = capture.database.query("show master status")
    restart_with("PATCH", {"offsets": [{"partition": {"server": "db"}, "offset": {"file": file, "pos": position}}]})
    capture.wait_until_raised(ATTENTION, "1 and 0 for `ok`")

    restart_with("DELETE")
    capture.wait_until_raised(ATTENTION, "offsets were reset")


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_a_repeated_snapshot_includes_a_table_that_the_stream_has_created(capture):
    capture.start(capture.including("items", "later"))
    create(capture, "later", 5)
    capture.wait_for(5, "later")
    capture.wait_until_healthy()
    capture.worker.stop()

    before = capture.changes("later")
    capture.start({"snapshot.mode": "always"})
    capture.wait("the row is read again", lambda: capture.changes("later")[len(before) :] == [("r", 5)])


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_a_table_that_is_included_again_may_have_missed_deletes(capture):
    def restart(key, *tables):
        capture.worker.stop()
        capture.start(capture.including(*tables))
        capture.insert(key)
        capture.wait_for(key)

    create(capture, "other", 5)
    capture.start(capture.including("items", "other"))
    capture.wait_for(5, "other")

    restart(2, "items")
    capture.wait_until_healthy()
    restart(3, "items", "other")
    assert "items may" not in capture.wait_until_raised(ATTENTION, "other may have lost rows.*not captured")


@pytest.mark.parametrize("kind", ["postgres"])
@pytest.mark.parametrize("away", ["alter publication publication0 drop table items", "alter table items rename to x"])
def test_a_table_that_leaves_the_stream_for_a_moment_may_have_missed_deletes(capture, away):
    capture.start({"publication.autocreate.mode": "filtered"})

    is_renamed = "rename" in away
    capture.run(f"{away}; delete from x; alter table x rename to items" if is_renamed else f"{away}; delete from items")
    capture.wait_until_raised(ATTENTION, "items may have lost rows.*not captured")


@pytest.mark.parametrize("kind", ["mysql", "mariadb"])
def test_a_snapshot_has_all_rows_whose_keys_begin_alike(capture):
    key = "primary key (k(700))" if capture.database.kind == "mysql" else "unique (k)"
    length = 600 if capture.database.kind == "mysql" else 1100
    capture.run(f"create table wide (id int, k text not null, {key})")
    rows = numbers(capture.database, 1, 20)
    capture.run(f"insert into wide select n, concat(repeat('a', {length}), sha2(n, 256)) from {rows}")

    capture.start(capture.including("items", "wide") | {"incremental.snapshot.chunk.size": 3})
    capture.wait("all rows arrive", lambda: sorted(capture.changes("wide")) == [("r", n) for n in range(1, 21)], 30)


@pytest.mark.parametrize("kind", ["mysql", "mariadb"])
@pytest.mark.parametrize("column", ["text", "blob"])
def test_a_snapshot_has_all_rows_whose_keys_differ_beyond_the_sorted_part(capture, column):
    capture.run(f"create table longer (id int, k {column} not null, primary key (k(10), id))")
    rows = numbers(capture.database, 1, 20)
    capture.run(f"insert into longer select n, concat(repeat('a', 20000), sha2(n, 256)) from {rows}")

    capture.start(capture.including("items", "longer") | {"incremental.snapshot.chunk.size": 3})
    capture.wait("all rows arrive", lambda: sorted(capture.changes("longer")) == [("r", n) for n in range(1, 21)], 30)

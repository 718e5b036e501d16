"""Migrations and restores: which of them repeat a table, and which must not."""

import re

import pytest
from cdc.capture import ATTENTION, Capture
from cdc.databases import start_database
from harness import klamm
from replication.replicas import LakeTable
from sink_helpers import trace

pytestmark = pytest.mark.long


@pytest.fixture
def capture(tmp_path, cluster, kind):
    return Capture(tmp_path, cluster, start_database(tmp_path / "database", kind))


def start_with_lake(capture):
    capture.cluster.create_topic(capture.topic(), 3)
    lake = LakeTable(capture.folder, capture.topic(), "Iceberg", table_mode="changes", table_commit_interval_ms=500)
    capture.start(sinks=[lake.connector])

    def wait_until_equal(*names):
        rows = capture.database.query(f"select {', '.join(names)} from items")
        lake.wait_until_equal(capture.worker, [dict(zip(names, row, strict=True)) for row in rows])

    wait_until_equal("id")
    return wait_until_equal


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_renames_in_a_backlog_need_no_snapshot(capture):
    capture.run("alter table items add gone int, add qty int", "update items set gone = 5, qty = 7")
    wait_until_equal = start_with_lake(capture)
    capture.worker.stop()

    capture.run("insert into items values (2, 'b', 6, 8)", "alter table items rename column qty to amount")
    capture.run("alter table items drop gone", "insert into items values (3, 'c', 9)")
    capture.run("alter table items rename column amount to quantity", "insert into items values (4, 'd', 10)")
    capture.worker.start()

    wait_until_equal("id", "note", "quantity")
    capture.wait_until_healthy()
    assert [key for op, key in capture.changes() if op == "r"] == [1]


@pytest.mark.parametrize("kind", ["postgres"])
def test_using_is_reported_and_vacuum_full_is_not(capture):
    capture.run("create type old as enum ('a')", "create type new as enum ('b')")
    capture.run("alter table items add cents int, add state old, add kept int default 3, add label varchar(3)")
    capture.start()

    capture.run("alter table items alter label type text")
    capture.insert(2)
    capture.wait_for(2)
    capture.run("vacuum full items", "alter table items alter cents type int using 1, alter state type new using 'b'")

    text = capture.wait_until_raised(ATTENTION, "(?s)(?=.*`cents` was converted).*`state` was converted")
    assert text.count("was converted") == 2


@pytest.mark.parametrize("kind", ["postgres"])
def test_an_update_keeps_a_large_value_without_a_placeholder(capture):
    capture.run("alter table items add embedding float8[]")
    capture.run("update items set embedding = array(select random() from generate_series(1, 2000))")
    wait_until_equal = start_with_lake(capture)

    capture.run("update items set note = 'final'")
    wait_until_equal("id", "note", "embedding")
    assert capture.events()[-1]["after"]["embedding"] is None
    capture.wait_until_healthy()


@pytest.mark.parametrize("kind", ["postgres"])
@pytest.mark.parametrize("resets", [False, True])
def test_a_recreated_publication_is_a_lost_position(capture, resets):
    capture.start()
    capture.worker.stop()
    capture.run("drop publication publication0")
    capture.insert(2)
    capture.run("create publication publication0 for table items")
    capture.worker.start()
    capture.wait_until_failed("position is lost.*when_needed")

    if resets:
        capture.worker.call("PUT", "/connectors/source/stop")
        capture.worker.wait_until(
            "a reset", lambda: capture.worker.call("DELETE", "/connectors/source/offsets")[0] == 200
        )
        capture.worker.call("PUT", "/connectors/source/resume")
    else:
        capture.worker.stop()
        capture.start({"snapshot.mode": "when_needed"})
    capture.wait_for(2)


@pytest.mark.parametrize("kind", ["mariadb"])
def test_an_online_schema_change_is_its_alter_table(capture):
    wait_until_equal = start_with_lake(capture)
    capture.run("create table _items_new like items", "alter table _items_new change note remark text")
    capture.run("insert into _items_new select * from items", "rename table items to _items_old, _items_new to items")
    capture.run("insert into items values (2, 'b')")

    wait_until_equal("id", "remark")
    capture.wait_until_healthy()
    assert sorted(capture.changes()) == [("c", 2), ("r", 1)]


@pytest.mark.parametrize("kind", ["mariadb"])
def test_a_cascade_through_uncaptured_tables_starts_a_repair(capture):
    capture.insert(2, 3)
    for child, parent in [("items", "orders"), ("orders", "customers")]:
        capture.create(parent, 3)
        capture.run(f"alter table {child} add foreign key (id) references {parent} (id) on delete cascade")
    wait_until_equal = start_with_lake(capture)

    capture.run("delete from customers where id = 2")
    wait_until_equal("id")
    capture.wait_until_healthy()
    assert sorted(capture.changes()) == [("r", 1), ("r", 2), ("r", 3)]


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_a_heartbeat_query_and_zero_dates_fail_no_check(capture):
    table = capture.including("items")["table.include.list"]
    settings = {"heartbeat.interval.ms": 500, "heartbeat.action.query": f"update {table} set note = 'beat'"}
    if not capture.is_postgres:
        capture.run("alter table items add posted datetime not null default '0000-00-00'")

    capture.start(settings)
    capture.wait("the statement runs", lambda: ("u", 1) in capture.changes())
    assert not capture.raised()


def refill(capture, verb):
    """Replaces the five rows of a table that has a lake by one."""
    capture.insert(2, 5)
    wait_until_equal = start_with_lake(capture)

    capture.run(f"{verb} table items", "create table if not exists items (id int primary key, note text)")
    capture.run("alter table items add size int default 7", "insert into items (id) values (9)")
    return wait_until_equal


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_the_rows_of_a_recreated_table_wait_for_consent(capture):
    wait_until_equal = refill(capture, "drop")
    [lake] = set(capture.worker.call("GET", "/connectors")[1]) - {"source"}
    capture.wait("the lake asks", lambda: re.search(r"\b5 rows.*may have been .*replaced", trace(capture.worker, lake)))
    assert "t" not in [event["op"] for event in capture.events()]

    command = "resync" if capture.is_postgres else "repair"
    options = ["--execute", "--delete-in", lake, "--url", capture.worker.url]
    assert "deleted 5" in klamm("connect", command, "source", "items", *options).stdout
    wait_until_equal("id", "size")
    capture.wait_until_healthy()


@pytest.mark.parametrize("kind", ["postgres"])
def test_the_rows_of_a_truncated_table_go_unasked(capture):
    refill(capture, "truncate")("id", "size")
    capture.wait_until_healthy()
    assert sorted(capture.changes()) == [("c", 9), *(("r", id) for id in range(1, 6))]

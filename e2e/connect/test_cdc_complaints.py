"""Ten recurring complaints about change data capture, and what the native sources do instead."""

import re
import time
from contextlib import closing

import pytest
from cdc.capture import ATTENTION, FAILING, Capture
from cdc.connectors import stored_offsets
from cdc.databases import KINDS, kill_database, start_database
from cdc.relay import Relay, tag
from cdc.standby import start_pair
from harness import eventually, klamm
from harness.prometheus import expect_alerts
from replication.replicas import DatabaseCopy, LakeTable
from replication.sources import Debezium

pytestmark = pytest.mark.long
on_all = pytest.mark.parametrize("kind", KINDS)
on_postgres = pytest.mark.parametrize("kind", ["postgres"])
QUICK_STALL = {"klamm.stall.warning.ms": 4000}
MIB = 1024 * 1024


@pytest.fixture
def capture(tmp_path, cluster, kind):
    return Capture(tmp_path, cluster, start_database(tmp_path / "database", kind))


def write_wal(capture, segments):
    """Each segment has 16 MiB, and no captured change."""
    capture.run("create table if not exists noise (id int)")
    for _ in range(segments):
        capture.run("insert into noise values (1)", "select pg_switch_wal()")


def start_copies(capture):
    """Starts the source and its sinks. Only the JDBC sink needs settings to keep NULL."""
    topic = capture.topic()
    capture.cluster.create_topic(topic)
    lake = {"table_mode": "changes", "table_commit_interval_ms": 500}
    copies = [LakeTable(capture.folder, topic, format, **lake) for format in ("Iceberg", "Delta")]
    copies.append(DatabaseCopy(capture.database, topic, Debezium.sink_settings))

    capture.start(sinks=[copy.connector for copy in copies])
    return copies


@on_postgres
def test_1_a_quiet_slot_advances_and_retained_wal_is_reported(capture):
    def has_released(position):
        capture.run("select pg_log_standby_snapshot()")
        return capture.database.query(f"select 1 from pg_replication_slots where restart_lsn >= '{position}'")

    def wait_for_release():
        [(position,)] = capture.database.query("select pg_current_wal_lsn()::text")
        capture.wait("the slot releases the WAL", lambda: has_released(position))
        capture.wait_until_healthy()

    capture.start({"klamm.retained.warning.bytes": 20 * MIB})
    write_wal(capture, 3)
    wait_for_release()

    with closing(capture.database.connect()) as connection:
        connection.cursor().execute("begin")
        connection.cursor().execute("insert into noise values (1)")
        write_wal(capture, 3)

        capture.wait_until_raised(ATTENTION, "retains")
        assert capture.metric("retained_bytes") > 20 * MIB
        doctor = klamm("doctor", "-b", capture.cluster.bootstrap, "--connect", capture.worker.url, "--seconds=1")
        assert re.search(r"retains\s+[\d.]+\s+MiB", doctor.stdout), doctor.stdout

    wait_for_release()
    assert capture.changes() == [("r", 1)]


@on_all
def test_2_the_offsets_are_all_that_a_new_worker_needs(capture):
    group = {"group.id": "workers"}
    for store in ("offset", "config", "status"):
        group |= {f"{store}.storage.topic": f"_{store}", f"{store}.storage.replication.factor": 1}

    capture.start(worker_settings=group)
    capture.worker.stop()
    if not capture.is_postgres:
        # Without its first binlog file, the server no longer knows the table's first definition.
        capture.run("flush binary logs")
        capture.start(worker_settings=group)
        capture.wait_until_healthy()
        capture.worker.stop()
        purge_binlog(capture)

    capture.run("insert into items values (2, 'a')", "alter table items rename column note to text")
    capture.run("insert into items values (3, 'b')", "alter table items drop text", "insert into items values (4)")
    capture.folder /= "another machine"
    capture.start(worker_settings=group)
    capture.wait_for(4)

    rows = [event["after"] for event in capture.events()[1:]]
    assert rows == [{"id": 2, "note": "a"}, {"id": 3, "text": "b"}, {"id": 4}]
    assert [name for name in capture.cluster.admin().list_topics().topics if name[0] != "_"] == [capture.topic()]
    capture.wait_until_healthy()


@on_all
def test_3_a_snapshot_blocks_no_writer_and_resumes_after_a_kill(capture):
    capture.insert(2, 1000)
    with Relay(capture.database) as relay, closing(capture.database.connect()) as connection:
        relay.hold_at(tag("items", 250))
        capture.start(relay.settings | {"incremental.snapshot.chunk.size": 100})
        capture.wait("the snapshot is in a chunk", lambda: relay.is_holding)

        cursor = connection.cursor()
        limits = "lock_timeout = '20s'" if capture.is_postgres else "lock_wait_timeout=20, innodb_lock_wait_timeout=20"
        cursor.execute(f"set {limits}")
        cursor.execute("update items set note = 'changed' where id in (5, 249)")

        relay.hold_at(tag("items", 650))
        capture.wait_for(600)
        capture.wait("the progress is stored", lambda: re.search(r"\b600\b", str(stored_offsets(capture.worker))))
        assert ("u", 5) in capture.changes() and ("r", 1000) not in capture.changes()

        capture.worker.kill()
        relay.cut()
        relay.hold_at(None)
        cursor.execute("alter table items add size int")
        capture.start()
        capture.wait_for(1000)

        assert sorted(key for operation, key in capture.changes() if operation == "r") == list(range(1, 1001))
        capture.wait_until_healthy()


@on_all
def test_3_a_snapshot_that_waits_for_a_lock_says_so(capture):
    capture.insert(2, 300)
    capture.create("locked", 1)
    with Relay(capture.database) as relay, closing(capture.database.connect()) as connection:
        relay.hold_at(tag("items", 250))
        settings = relay.settings | QUICK_STALL | capture.including("items", "locked")
        capture.start(settings | {"incremental.snapshot.chunk.size": 100})

        cursor = connection.cursor()
        cursor.execute("begin")
        cursor.execute("lock table locked" if capture.is_postgres else "lock tables locked write")
        relay.hold_at(None)
        capture.wait_until_raised(ATTENTION, r"\.\W?locked")
        capture.insert(301)
        capture.wait_for(301)

        cursor.execute("commit" if capture.is_postgres else "unlock tables")
        capture.wait_for(1, "locked")
        capture.wait_until_healthy()


def purge_binlog(capture):
    """The server keeps a file until its readers have gone and its transactions are on disk."""

    def is_purged():
        capture.run(f"purge binary logs to '{capture.database.query('show binary logs')[-1][0]}'")
        return len(capture.database.query("show binary logs")) == 1

    eventually("the binlog is purged", is_purged)


@on_all
def test_4_a_purge_is_announced_and_then_stops_the_task(capture):
    with Relay(capture.database) as relay:
        capture.start(relay.settings)
        capture.wait_until_healthy()
        relay.hold_at(tag("items", 2))
        capture.insert(2)

        if capture.is_postgres:
            capture.run("alter system set max_slot_wal_keep_size = '64MB'", "select pg_reload_conf()")
            write_wal(capture, 4)
        else:
            capture.run("flush binary logs", "set global binlog_expire_logs_seconds = 6")
        capture.wait_until_raised(ATTENTION, "max_slot_wal_keep_size|binlog_expire_logs_seconds")

        capture.worker.kill()
        relay.cut()
        relay.hold_at(None)
        if capture.is_postgres:
            write_wal(capture, 3)
            capture.run("checkpoint")
        else:
            purge_binlog(capture)

        check_that_it_stops_until_a_snapshot_is_allowed(capture)


@on_all
def test_4_a_failover_that_loses_the_position_stops_the_task(tmp_path, cluster, kind):
    """PostgreSQL's standby lacks the slot. The other replicas lack a transaction that the source has sent."""
    primary, standby = start_pair(tmp_path, kind)
    capture = Capture(tmp_path, cluster, primary)
    with Relay(primary) as relay:
        capture.start(relay.settings)
        standby.catch_up()
        if not capture.is_postgres:
            standby.server.query("stop replica")
        capture.insert(9)
        capture.wait_for(9)
        capture.worker.stop()

        standby.take_over()
        capture.insert(2)
        check_that_it_stops_until_a_snapshot_is_allowed(capture)


def check_that_it_stops_until_a_snapshot_is_allowed(capture):
    before = capture.changes()
    for key in (3, 4):
        capture.worker.start()
        capture.insert(key)
        capture.wait_until_failed("when_needed")
        capture.worker.stop()
    assert capture.changes() == before

    capture.start({"snapshot.mode": "when_needed"})
    capture.wait_for(4)
    assert capture.changes()[len(before) :][:4] == [("r", key) for key in (1, 2, 3, 4)]
    capture.wait_until_raised(ATTENTION, "delet")


UNRELATED = {
    "postgres": [
        "create table other (id int, area box, exclude using gist (area with &&))",
        "create materialized view counted as select count(*) from items",
        "create function one() returns int language sql return 1",
    ],
    "mysql": [
        "create table other (id int, tags json, index ((cast(tags as unsigned array))))",
        "create procedure reset_items() begin truncate items; alter table items drop note; end",
        "create event never on schedule every 1 day disable do drop table items",
    ],
    "mariadb": [
        "create or replace table other (id int, address inet4, body text compressed) with system versioning",
        "create procedure reset_items() begin truncate items; alter table items drop note; end",
        "create sequence counter",
        "select nextval(counter)",
    ],
}


@on_all
def test_5_ddl_about_other_objects_stops_nothing(capture, kind):
    capture.start({"skipped.operations": "none"})
    capture.run(*UNRELATED[kind], "insert into other (id) values (1)", "drop table other /* items */")
    capture.run("create schema elsewhere", "create table elsewhere.items (a date)", "truncate elsewhere.items")
    capture.run("alter table elsewhere.items add b int", "insert into elsewhere.items (b) values (1)")
    capture.run("create role reader", "grant select on items to reader", "create view seen as select id from items")

    capture.run("insert into items values (2, 'a')")
    capture.wait_for(2)
    assert [event["after"] for event in capture.events()[1:]] == [{"id": 2, "note": "a"}]
    capture.wait_until_healthy()


@on_all
def test_6_an_added_table_gets_its_snapshot(capture):
    capture.create("added", 3)
    capture.create("staged", 2)
    capture.start()
    capture.worker.stop()

    capture.start(capture.including("items", "added", "new_.*"))
    capture.wait_for(3, "added")
    capture.insert(4, table="added")
    capture.create("new_created", 2)
    capture.run("alter table staged rename to new_renamed")

    capture.wait_for(4, "added")
    assert capture.changes("added") == [("r", 1), ("r", 2), ("r", 3), ("c", 4)]
    for table in ("new_created", "new_renamed"):
        capture.wait_for(2, table)
        assert {key for _, key in capture.changes(table)} == {1, 2}
    assert capture.changes() == [("r", 1)]
    capture.wait_until_healthy()


@on_postgres
def test_7_copies_keep_a_toasted_value(capture):
    capture.run("alter table items add n int default 0, add data bytea storage external")
    capture.run("alter table items alter note set storage external")
    capture.run("update items set note = repeat('x', 9000), data = repeat('y', 9000)::bytea")
    row = {"id": 1, "n": 0, "note": "x" * 9000, "data": b"y" * 9000}
    copies = start_copies(capture)
    for copy in copies:
        copy.wait_until_equal(capture.worker, [row])

    capture.run("insert into items select 2, note, n, data from items", "update items set n = 1")
    for copy in copies:
        copy.wait_until_equal(capture.worker, [row | {"n": 1}, row | {"id": 2, "n": 1}])

    assert capture.events()[-1]["after"]["note"] == "__debezium_unavailable_value"
    capture.wait_until_healthy()


@on_all
def test_8_null_stays_null_and_the_check_names_the_zone(capture):
    capture.run("alter table items add size int default 7", "update items set size = null")
    copies = start_copies(capture)
    capture.worker.stop()
    capture.worker.start()
    capture.run("insert into items values (2, '', null), (3, '', default)")
    capture.wait_for(3)

    rows = [{"id": 1, "size": None}, {"id": 2, "size": None}, {"id": 3, "size": 7}]
    assert [event["after"]["size"] for event in capture.events()] == [None, None, 7]
    for copy in copies:
        copy.wait_until_equal(capture.worker, rows)
    capture.wait_until_healthy()

    capture.run(f"alter table items add seen {'timestamp' if capture.is_postgres else 'datetime'}")
    change = "alter database test set timezone = '{}'" if capture.is_postgres else "set global time_zone = '{}'"
    utc, other = ("UTC", "Asia/Kolkata") if capture.is_postgres else ("+00:00", "+05:30")
    capture.run(change.format(utc))
    assert "time zone" not in capture.check()[1]

    capture.run(change.format(other))
    code, report = capture.check()
    assert code == 0 and other in report, report


@on_postgres
def test_9_the_publication_breaks_no_update(capture):
    """PostgreSQL refuses to update a published table that has no replica identity."""
    for table in ("other", "keyless"):
        capture.run(f"create table {table} as select 1 as id")
    capture.start()
    assert capture.database.query("select tablename from pg_publication_tables") == [("items",)]
    capture.run("update other set id = 2")
    capture.wait_until_healthy()
    capture.worker.stop()

    remedy = r"ALTER TABLE \S*keyless\S* REPLICA IDENTITY FULL"
    assert re.search(remedy, capture.check(capture.including("items", "keyless"))[1])
    capture.start(capture.including("items", "keyless"))
    capture.wait_for(1, "keyless")
    capture.run("update keyless set id = 2")
    notice = capture.wait_until_raised(ATTENTION, remedy)

    capture.run(re.search(remedy, notice)[0])
    capture.wait_for(2, "keyless")


@on_all
def test_9_the_sql_that_the_check_prints_is_enough(capture):
    password = capture.database.password
    capture.run(f"create user reader {'password' if capture.is_postgres else 'identified by'} '{password}'")
    if not capture.is_postgres:
        capture.run("set global binlog_row_image = 'MINIMAL'")

    capture.connector["database.user"] = "reader"
    code, report = capture.check()
    assert code != 0 and password not in report
    capture.run(*re.findall(r"\b(?:GRANT|ALTER|CREATE|SET) [A-Z][^;\n]+(?=;)", report))
    assert capture.check()[0] == 0, report

    capture.start()
    capture.insert(2)
    capture.wait_for(2)
    capture.wait_until_healthy()


@on_all
def test_10_a_quiet_table_is_no_stall(capture):
    """The server is idle at first, and then busy with another table. Each phase spans three measurements."""
    capture.create("other", 1)
    capture.start(QUICK_STALL)

    for statement in ("select 1", "update other set id = id + 1"):
        end = time.monotonic() + 16
        while time.monotonic() < end:
            capture.run(statement)
            assert not capture.raised(), capture.worker.tasks("source")
            time.sleep(0.5)
    capture.wait_until_healthy()


@on_all
def test_10_a_stream_that_stops_is_reported(capture):
    with Relay(capture.database) as relay:
        capture.start(relay.settings | QUICK_STALL)
        capture.wait_until_healthy()

        relay.hold_at(tag("items", 2))
        capture.insert(2)
        capture.wait_until_raised(ATTENTION, "stalled")
        assert capture.metric("lag_bytes") > 0 and capture.metric("lag_seconds") >= 4
        expect_alerts([capture.worker.url], "KlammConnectorNeedsAttention")

        kill_database(capture.database)
        relay.cut()
        relay.hold_at(None)
        capture.wait_until_raised(FAILING, "connect")
        expect_alerts([capture.worker.url], "KlammConnectorFailing")

        capture.database.start()
        capture.wait_until_healthy()
        assert capture.changes() == [("r", 1), ("c", 2)]

"""Copies of current rows repair themselves. They delete only what the source's log explains."""

import random
import shutil
import time

import pytest
from cdc.connectors import failure, qualified, shortest_connector, stored_offsets, wait_until_healthy
from cdc.databases import KINDS, kill_database, numbers, start_database
from harness import Cluster, Worker, eventually, klamm
from replication.copies import TABLE, Copies, expire, last_repairs, set_state, writing
from replication.replicas import DatabaseCopy
from replication.sources import Debezium, polling_connector
from sink_helpers import trace
from test_jdbc_copies import connect
from test_table_identity import backed_up, with_backup

long = pytest.mark.long

CONVERT = "alter table t alter n type bigint using n + 1"
PARTITIONED = [f"{TABLE} partition by list (id)", "create table old partition of t for values in (1)"]
PARTITIONED += ["create table new partition of t default"]
VIA_ROOT = {"publish.via.partition.root": True}
DROPS_DELETES = {"transforms.t.delete.tombstone.handling.mode": "drop"}
PREFILLED = {"snapshot.mode": "no_data"}
GAP = ["update t set n = 7 where id = 2", "insert into t values (4, 0)"]
WAITS = "--delete-in"


def test_late_copies_follow_a_truncate_and_a_conversion(tmp_path, cluster):
    copies = Copies(tmp_path, cluster, rows=100)
    copies.start([copies.source])
    copies.wait_for_records(100)
    expire(cluster, copies.topic)
    copies.run("update t set n = 1 where id <= 3")
    copies.wait_for_records(103)

    for replica in copies.replicas:
        replica.configure(copies.worker, {})
    copies.expect()
    wait_until_healthy(copies.worker)

    copies.run("truncate t", "insert into t values (2, 2), (200, 200)")
    copies.expect()
    copies.run(CONVERT)
    copies.expect({2: 3, 200: 201})

    wait_until_healthy(copies.worker)
    assert cluster.count(copies.topic) == 105


@long
@pytest.mark.parametrize("kind", KINDS)
def test_expired_deletes_and_an_emptied_table(tmp_path, cluster, kind):
    copies = Copies(tmp_path, cluster, kind)
    copies.start()
    copies.expect()

    copies.miss("delete from t where id = 1", *GAP)
    copies.expect()
    copies.run("truncate t")
    copies.expect({})
    wait_until_healthy(copies.worker)


# The settings of the source and of the JDBC sink, and the statements that remove the row 1.
DELETE = ["delete from t where id = 1"]
TRUNCATE = ["truncate t", "insert into t values (2, 0), (3, 0)"]
ARCHIVES = {
    "skipped-deletes": ({"skipped.operations": "d"}, {}, DELETE),
    "skipped-truncates": ({"skipped.operations": "t"}, {}, TRUNCATE),
    "ignored-partitions": ({"klamm.ignore.dropped.partitions": True}, {}, ["drop table old"]),
    "no-delete-enabled": ({}, DROPS_DELETES | {"delete.enabled": False}, DELETE + TRUNCATE),
    "dropping-smt": ({}, DROPS_DELETES, DELETE + TRUNCATE),
}


@long
@pytest.mark.parametrize("kind", ARCHIVES)
def test_an_archive_is_repaired_and_keeps_its_rows_also_when_it_is_none_any_more(tmp_path, cluster, kind):
    of_source, of_sink, removal = ARCHIVES[kind]
    copies = Copies(tmp_path, cluster, definition=PARTITIONED)
    copies.source |= VIA_ROOT
    usual = [copies.source.copy(), copies.jdbc.connector.copy(), *[copies.lake.connector] * bool(of_source)]
    copies.replicas = copies.replicas[: len(usual) - 1]
    copies.source |= of_source
    copies.jdbc.connector |= of_sink
    copies.start()
    copies.expect()

    with copies.repaired("converted"):
        copies.run(*removal, CONVERT)
    copies.expect({1: 0, 2: 1, 3: 1})
    with copies.repaired():
        copies.miss(*GAP)
    copies.expect({1: 0, 2: 7, 3: 1, 4: 0})
    wait_until_healthy(copies.worker)

    copies.start(usual)
    with copies.repaired():
        copies.miss("update t set n = 8 where id = 2")
    copies.wait_for_notice(WAITS)
    copies.expect({1: 0, 2: 8, 3: 1, 4: 0})


@long
def test_a_former_archive_that_was_never_repaired(tmp_path, cluster):
    copies = Copies(tmp_path, cluster)
    copies.source["skipped.operations"] = "d"
    copies.start()
    copies.expect()
    copies.run(*DELETE, "update t set n = 1")
    copies.expect({1: 0, 2: 1, 3: 1})

    del copies.source["skipped.operations"]
    copies.start()
    with copies.repaired():
        copies.miss(*GAP)
    copies.wait_for_notice(WAITS)
    copies.expect({1: 0, 2: 7, 3: 1, 4: 0})

    connect(copies.worker, "repair", "source", "--execute", *(f"--delete-in={name}" for name in copies.names()))
    copies.expect()
    wait_until_healthy(copies.worker)


@long
def test_a_polled_copy_is_an_archive(tmp_path, cluster):
    copies = Copies(tmp_path, cluster)
    copies.source = polling_connector(copies.database, ["t"], {"mode": "incrementing", "poll.interval.ms": 100})
    copies.source["incrementing.column.name"] = "id"
    copies.jdbc.connector = {name: value for name, value in copies.jdbc.connector.items() if "transforms" not in name}
    copies.lake.connector["table.mode"] = "upsert"
    copies.start()
    copies.expect()

    with copies.repaired():
        copies.run(*DELETE, GAP[0])
        copies.miss(GAP[1])
    copies.expect({1: 0, 2: 7, 3: 0, 4: 0})
    wait_until_healthy(copies.worker)


@long
@pytest.mark.parametrize("is_first", [False, True], ids=["later", "first"])
@pytest.mark.parametrize("is_twin", [False, True], ids=["same-brokers", "twin"])
def test_the_shard_of_another_worker_keeps_its_rows_after_the_topics_have_expired(tmp_path, cluster, is_twin, is_first):
    """A twin has its own brokers, but the same names and the same cluster id."""
    copies = Copies(tmp_path, cluster)
    brokers, prefix = (Cluster(tmp_path / "twin").start(), "db") if is_twin else (cluster, "shard")
    shard = Copies(tmp_path / "shard", brokers, target=copies.database, prefix=prefix)
    if not is_twin:
        shard.jdbc.connector["consumer.override.group.id"] = "shard"
    shard.run("update t set id = id + 10")
    rows = {}
    for one in (shard, copies) if is_first else (copies, shard):
        one.replicas = [one.jdbc]
        one.start()
        rows |= one.database.query("select id, n from t")
        one.expect(rows)
        expire(one.cluster, one.topic)

    with copies.repaired():
        copies.run("truncate t", "insert into t values (2, 7)")
    copies.wait_for_notice(WAITS)
    connect(copies.worker, "repair", "source", "--execute", code=1)
    copies.expect(rows | {2: 7})


@pytest.mark.parametrize(
    ("kind", "key"), [("postgres", 4), pytest.param("mysql", 1000, marks=long), pytest.param("mariadb", 1, marks=long)]
)
def test_the_row_of_an_application_stays_after_the_topic_has_expired(tmp_path, cluster, kind, key):
    copies = Copies(tmp_path, cluster, kind)
    copies.replicas = [copies.jdbc]
    copies.start()
    copies.expect()
    expire(cluster, copies.topic)
    copies.run(*TRUNCATE)
    copies.expect()

    # The source has had the keys 1 and 4, which a repair and a record have deleted.
    copies.run("insert into t values (4, 0)", "delete from t where id = 4", "update t set n = 1 where id = 2")
    copies.expect()
    expire(cluster, copies.topic)
    copies.run(f"insert into {copies.jdbc.name} (id, n) values ({key}, 1)")
    copies.run("truncate t", "insert into t values (2, 7)")
    copies.wait_for_notice(WAITS)
    copies.expect({2: 7, 3: 0, key: 1})


@long
@pytest.mark.parametrize("has_new_key", [False, True], ids=["truncated", "new-key"])
def test_an_application_can_take_a_key_that_the_source_has_had(tmp_path, cluster, has_new_key):
    """The topic still has the record of the id 3."""
    copies = Copies(tmp_path, cluster)
    copies.replicas = [copies.jdbc]
    copies.run("update t set n = id + 10")
    copies.start()
    copies.expect()
    with copies.repaired():
        copies.run("alter table t drop constraint t_pkey, add primary key (n)" if has_new_key else "truncate t")
    copies.expect()

    copies.run(f"insert into {copies.jdbc.name} (id, n) values (3, 3)", "truncate t", "insert into t values (9, 9)")
    copies.wait_for_notice(WAITS)
    assert {"id": 3, "n": 3} in copies.jdbc.read()


@long
@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
@pytest.mark.parametrize("event", ["truncate", "gap"])
def test_an_application_can_take_the_key_of_a_row_that_was_deleted_by_hand(tmp_path, cluster, kind, event):
    copies = Copies(tmp_path, cluster, kind)
    copies.replicas = [copies.jdbc]
    copies.start()
    copies.expect()

    copies.run(f"delete from {copies.jdbc.name} where id = 1")
    with copies.repaired():
        if event == "truncate":
            copies.run(*TRUNCATE)
        else:
            copies.miss(*DELETE, *GAP)
    copies.expect()

    # The other rows have kept their claims.
    with copies.repaired():
        copies.run("truncate t", "insert into t values (2, 0)")
    copies.expect()

    copies.run(f"insert into {copies.jdbc.name} (id, n) values (1, 5)", "truncate t", "insert into t values (2, 7)")
    copies.wait_for_notice(WAITS)
    copies.expect({1: 5, 2: 7})


def start_with_own_user(tmp_path, cluster):
    copies = Copies(tmp_path, cluster)
    copies.run("create user writer login password 'writer'", "grant create on schema public to writer")
    copies.jdbc.connector |= {"connection.user": "writer", "connection.password": "writer"}
    copies.replicas = [copies.jdbc]
    copies.start()
    copies.expect()
    return copies


@long
def test_a_sink_goes_on_without_its_table_of_keys_and_names_it(tmp_path, cluster):
    copies = start_with_own_user(tmp_path, cluster)
    copies.run("revoke all on klamm_keys from writer", *GAP)
    copies.expect()

    # The topic has the records of these rows, but an application may have taken their keys since.
    copies.run(*TRUNCATE)
    copies.wait_for_notice("klamm_keys")
    copies.expect({1: 0, 2: 0, 3: 0, 4: 0})


@long
@pytest.mark.parametrize("has_stranger", [True, False], ids=["reused", "verified"])
def test_the_keys_prove_nothing_after_a_time_without_their_grant(tmp_path, cluster, has_stranger):
    copies = start_with_own_user(tmp_path, cluster)
    copies.run("revoke all on klamm_keys from writer", *DELETE, *GAP)
    copies.expect()
    copies.run("grant all on klamm_keys to writer")
    copies.start()
    expire(cluster, copies.topic)

    if has_stranger:
        copies.run(f"insert into {copies.jdbc.name} (id, n) values (1, 5)")
        copies.run("truncate t", "insert into t values (2, 7), (3, 0), (4, 0)")
        copies.wait_for_notice(WAITS)
        copies.expect({1: 5, 2: 7, 3: 0, 4: 0})
    else:
        connect(copies.worker, "verify", "source")
        copies.run("truncate t", "insert into t values (2, 7)")
        copies.expect()
        wait_until_healthy(copies.worker)


@long
@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_a_source_does_not_capture_the_tables_of_a_sink(tmp_path, cluster, kind):
    copies = Copies(tmp_path, cluster, kind)
    del copies.source["table.include.list"]
    copies.replicas = [copies.jdbc]
    copies.start()
    copies.expect()
    copies.run(*GAP)

    def topics():
        return cluster.admin().list_topics().topics

    own = f"db.{qualified(copies.database, copies.jdbc.name)}"
    eventually("the copy is captured", lambda: own in topics() and cluster.count(own) >= 4)
    assert not [topic for topic in topics() if ".klamm_" in topic]


# The columns of a key, and their values for the number `n`.
KEYS = {
    "postgres": [("a uuid", "md5(n::text)::uuid"), ("a text, b bigint", "'Ä ' || n, -n"), ("a numeric(9, 2)", "n")],
    "mariadb": [("a binary(16)", "unhex(md5(n))"), ("a varchar(9), b bigint", "concat('Ä ', n), -n")],
}
KEYS["postgres"] += [("a date, b int", "'2026-01-31', n"), ("a timestamp, b int", "'2026-01-31 10:00:00.5', n")]
KEYS["postgres"] += [("a timestamptz, b int", "'2026-01-31 10:00:00+02', n"), ("a bytea", "md5(n::text)::bytea")]
KEYS["postgres"] += [("a boolean, b int", "true, n")]
KEYS["mariadb"] += [("a date, b int", "'2026-01-31', n"), ("a datetime(3), b int", "'2026-01-31 10:00:00.5', n")]


@long
@pytest.mark.parametrize("kind", KEYS)
def test_a_copy_knows_its_rows_by_each_kind_of_key(tmp_path, cluster, kind):
    database = start_database(tmp_path / "database", kind)
    tables = [f"t{number}" for number in range(len(KEYS[kind]))]
    for table, (columns, values) in zip(tables, KEYS[kind], strict=True):
        database.query(f"create table {table} ({columns}, n int, primary key ({'b, a' if ', b' in columns else 'a'}))")
        database.query(f"insert into {table} select {values}, n from {numbers(database, 1, 3)}")
    topics = [f"db.{qualified(database, table)}" for table in tables]
    replicas = [DatabaseCopy(database, topic, Debezium.sink_settings) for topic in topics]
    source = shortest_connector(database, tables) | {"topic.prefix": "db"}
    Worker(tmp_path / "worker", cluster, [source, *(replica.connector for replica in replicas)]).start()

    def have(rows):
        counts = [database.query(f"select count(*) from {replica.name}")[0][0] for replica in replicas]
        assert counts == [rows] * len(tables)
        return True

    eventually("the copies have tables", lambda: all(replica.read() for replica in replicas))
    eventually("the copies have their rows", lambda: have(3))
    for table, topic in zip(tables, topics, strict=True):
        expire(cluster, topic)
        database.query(f"truncate {table}")
    eventually("the copies are empty", lambda: have(0), 60)


@long
@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_the_keys_of_a_copy_take_no_more_room_after_updates(tmp_path, cluster, kind):
    """Each record is a transaction, and a task merges its entries after 1,000 of them."""
    rows = 1500
    copies = Copies(tmp_path, cluster, kind, rows=rows)
    copies.replicas = [copies.jdbc]
    copies.jdbc.connector |= {"tasks.max": 2, "consumer.override.max.poll.records": 1}
    copies.start()
    copies.expect()
    for _ in range(5):
        copies.run("update t set n = n + 1 where id > 500")
        copies.expect()

    [(size,)] = copies.database.query("select sum(length(entries)) from klamm_keys where part > 0")
    assert rows <= size / 12 <= 3 * rows
    expire(cluster, copies.topic)
    copies.run("truncate t")
    copies.expect({})


@long
@pytest.mark.parametrize("is_accepted", [False, True], ids=["at-once", "accepted"])
@pytest.mark.parametrize("event", ["truncate", "gap"])
def test_the_rows_of_a_dropped_partition_outlive_later_repairs(tmp_path, cluster, event, is_accepted):
    copies = Copies(tmp_path, cluster, definition=PARTITIONED)
    copies.source |= VIA_ROOT
    copies.start()
    copies.expect()

    copies.run("drop table old")
    if is_accepted:
        copies.wait_for_notice(WAITS)
        for name in copies.names():
            connect(copies.worker, "accept", name)
        wait_until_healthy(copies.worker)

    with copies.repaired("TRUNCATE" if event == "truncate" else ""):
        if event == "truncate":
            copies.run("truncate t", "insert into t values (2, 7), (4, 0)")
        else:
            copies.miss("delete from t where id = 3", *GAP)
    copies.expect({1: 0, 2: 7, 3: 0, 4: 0})
    copies.wait_for_notice(WAITS)


@long
@pytest.mark.parametrize("kind", KINDS)
def test_a_recreated_table_takes_no_row_from_its_copies(tmp_path, cluster, kind):
    copies = Copies(tmp_path, cluster, kind)
    copies.start()
    copies.expect()

    copies.run("drop table t", TABLE, "insert into t values (4, 0)")
    copies.wait_for_notice(WAITS)
    rows = dict.fromkeys([1, 2, 3, 4], 0)
    copies.expect(rows)

    with copies.repaired("TRUNCATE"):
        copies.run("truncate t", "insert into t values (4, 1)")
    copies.wait_for_notice(WAITS)
    copies.expect(rows | {4: 1})


@long
@pytest.mark.parametrize("mode", ["initial", "when_needed"])
@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_a_restored_database_takes_no_row_from_its_copies(tmp_path, cluster, kind, mode):
    """The sinks have missed records, so they would repair and delete."""
    copies = Copies(tmp_path, cluster, kind, target=start_database(tmp_path / "target", "postgres"))
    copies.source["snapshot.mode"] = mode
    data, backup = tmp_path / "database/data", tmp_path / "backup"
    copies.start()
    copies.expect()

    assert copies.worker.stop() == 0
    assert copies.database.stop() == 0
    shutil.copytree(data, backup)
    copies.database.start()
    copies.start()
    copies.run(*GAP)
    copies.expect()

    set_state(copies.worker, copies.names(), "stop")
    copies.run("insert into t values (5, 0)")
    copies.wait_for_records(6)
    assert copies.worker.stop() == 0
    expire(cluster, copies.topic)
    kill_database(copies.database)
    shutil.rmtree(data)
    backup.rename(data)
    copies.database.start()
    copies.start()

    if mode == "initial":
        eventually("the source fails", lambda: failure(copies.worker))
        eventually("each sink knows of its gap", lambda: all(trace(copies.worker, name) for name in copies.names()))
        assert "source is FAILED" in connect(copies.worker, "repair", "source", "--execute", code=1)
        assert not [report for report in last_repairs(copies.worker).values() if report["state"] == "repaired"]
    else:
        copies.wait_for_notice(WAITS)
        eventually("each sink has had its repair", lambda: len(last_repairs(copies.worker)) == 2)
    copies.expect({1: 0, 2: 7 if mode == "initial" else 0, 3: 0, 4: 0})


@long
def test_copies_get_the_changes_that_a_restored_topic_has_lost(tmp_path):
    cluster = with_backup(tmp_path)
    copies = Copies(tmp_path, cluster)
    copies.start()
    copies.expect()
    moment = backed_up(tmp_path)
    backed_up(tmp_path)

    set_state(copies.worker, copies.names(), "stop")
    copies.run(*GAP)
    copies.wait_for_records(5)
    assert copies.worker.stop() == 0
    klamm("topics", "restore", copies.topic, "--replace", "--time", moment, "-b", cluster.bootstrap)
    assert cluster.count(copies.topic) == 3

    copies.start()
    copies.expect({1: 0, 2: 7, 3: 0, 4: 0})


@long
@pytest.mark.parametrize("place", ["source", "jdbc", "lake"])
def test_a_manual_copy_waits_for_the_command(tmp_path, cluster, place):
    copies = Copies(tmp_path, cluster)
    manual = copies.replicas if place == "source" else [getattr(copies, place)]
    (copies.source if place == "source" else manual[0].connector)["klamm.repair"] = "manual"
    copies.start()
    copies.expect()

    copies.run(*TRUNCATE, CONVERT)
    copies.wait_for_notice("may differ", ["source"])
    copies.start()
    copies.wait_for_notice("may differ", ["source"])
    if automatic := [replica for replica in copies.replicas if replica not in manual]:
        copies.expect(replicas=automatic)

    assert "id=1 is only in the copy" in connect(copies.worker, "repair", "source")
    copies.expect({1: 0, 2: 0, 3: 0}, manual)
    assert "repaired" in connect(copies.worker, "repair", "source", "--execute")
    copies.expect()
    wait_until_healthy(copies.worker)
    assert cluster.count(copies.topic) == 5


@long
def test_a_late_copy_without_a_source_says_so_until_it_is_accepted(tmp_path, cluster):
    copies = Copies(tmp_path, cluster)
    copies.start([copies.source])
    copies.wait_for_records(3)
    expire(cluster, copies.topic)
    copies.run(GAP[0])
    copies.wait_for_records(4)

    def restart(n):
        """The new row proves that the tasks have started."""
        copies.start([copies.source])
        copies.run(f"update t set n = {n} where id = 2")
        copies.wait_for_records(4 + n)
        copies.start([replica.connector for replica in copies.replicas])
        copies.expect({2: n})

    for n in (1, 2):
        restart(n)
        copies.wait_for_notice("klamm connect accept")

    for name in copies.names():
        assert copies.worker.call("POST", f"/connectors/{name}/tasks/0/restart")[0] < 300
        copies.wait_for_notice("klamm connect accept", [name])
        connect(copies.worker, "accept", name)
        eventually(f"{name} is quiet", lambda name=name: not trace(copies.worker, name))

    restart(3)
    for name in copies.names():
        connect(copies.worker, "accept", name, code=1)
        assert not trace(copies.worker, name)


@long
@pytest.mark.parametrize("kind", KINDS)
def test_three_tasks_are_repaired_under_load(tmp_path, cluster, kind):
    """The load changes each row only once, so it hides no write of a repair that came too late."""
    copies = Copies(tmp_path, cluster, kind, rows=4000, partitions=5)
    for replica in copies.replicas:
        replica.connector["tasks.max"] = 3
    copies.lake.connector["table.commit.interval.ms"] = 1000
    copies.start()
    copies.expect()

    ids = random.Random(1).sample(range(1, 4001), 4000)
    changes = (f"update t set n = {id} where id = {id}" if id % 3 else f"delete from t where id = {id}" for id in ids)
    for _ in range(2):
        set_state(copies.worker, copies.names(), "stop")
        count = cluster.count(copies.topic)
        [(rows,)] = copies.database.query("select count(*) from t")
        copies.run("update t set n = n - 1")
        copies.wait_for_records(count + rows)

        with writing(copies.database, changes, 0.02), copies.repaired():
            copies.wait_for_records(count + rows + 50)
            expire(cluster, copies.topic)
            set_state(copies.worker, copies.names(), "resume")
        copies.expect()
        wait_until_healthy(copies.worker)


def prefill(copies, rows, more="0"):
    target, name = copies.jdbc.database, copies.jdbc.name
    target.query(f"create table {name} (id int primary key, n int)")
    target.query(f"insert into {name} select n, {more} from {numbers(target, 1, rows)}")
    copies.replicas = [copies.jdbc]


def count_writes(database, table):
    database.query("create table writes (n int)")
    action = "insert into writes values (1)"
    if database.kind == "postgres":
        database.query(f"create function note() returns trigger language plpgsql as 'begin {action}; return null; end'")
        action = "execute function note()"
    for event in ("insert", "update", "delete"):
        database.query(f"create trigger on_{event} after {event} on {table} for each row {action}")


@long
@pytest.mark.parametrize("kind", KINDS)
def test_three_wrong_rows_in_a_million(tmp_path, cluster, kind):
    target = start_database(tmp_path / "target", kind)
    copies = Copies(tmp_path, cluster, kind, rows=1_000_000, target=target)
    copies.source |= PREFILLED
    prefill(copies, 1_000_000)
    name = copies.jdbc.name
    target.query(f"update {name} set n = 1 where id = 123456")
    target.query(f"delete from {name} where id = 654321")
    copies.run("delete from t where id = 999000")
    count_writes(target, name)
    copies.start()
    wait_until_healthy(copies.worker)

    began = time.monotonic()
    connect(copies.worker, "repair", name, "--execute", "--delete-in", name)
    [(writes,)] = target.query("select count(*) from writes")
    print(f"{writes} writes in {time.monotonic() - began:.1f} s")

    totals = "select count(*), sum(id), max(n) from {}"
    assert target.query(totals.format(name)) == copies.database.query(totals.format("t"))
    assert 3 <= writes < 1000
    assert cluster.count(copies.topic) == 0


@long
@pytest.mark.parametrize("kind", KINDS[1:])
def test_a_cascade_each_second_at_most_doubles_the_load(tmp_path, kind):
    """Both pipelines run at the same time. Each cascade changes 100 rows, which are spread over the table."""
    seconds, rows, shops = 900, 100_000, 1000
    # MySQL 9.6 logs its cascades by default, and then needs no repair.
    options = ["--innodb-native-foreign-keys=ON"] if kind == "mysql" else []
    pipelines = {}
    for mode in ("manual", "auto"):
        cluster = Cluster(tmp_path / f"cluster-{mode}").start()
        target = start_database(tmp_path / f"target-{mode}", kind)
        copies = pipelines[mode] = Copies(tmp_path / mode, cluster, kind, rows=rows, target=target, options=options)
        copies.run(
            "create table shops (id int primary key)",
            f"insert into shops select n from {numbers(target, 1, shops)}",
            f"update t set n = id % {shops} + 1",
            "alter table t add foreign key (n) references shops (id) on update cascade",
        )
        copies.source |= PREFILLED | {"klamm.repair": mode}
        prefill(copies, rows, f"n % {shops} + 1")
        copies.start()
        eventually("the source has a position", lambda copies=copies: stored_offsets(copies.worker))

    sessions = [copies.database.connect() for copies in pipelines.values()]
    before = [copies.database.cpu_seconds() for copies in pipelines.values()]
    for shop in range(1, seconds + 1):
        for session in sessions:
            session.cursor().execute(f"update shops set id = -id where id = {shop}")
        time.sleep(1)
    manual, auto = (copies.database.cpu_seconds() - was for copies, was in zip(pipelines.values(), before, strict=True))
    print(f"CPU time of the source's database: {manual:.2f} s with manual, {auto:.2f} s with auto")

    assert last_repairs(pipelines["auto"].worker), "no repair has run between the cascades"
    assert auto <= 2 * manual

    # The next repair waits for twice the duration of the last one, which is minutes on a busy machine.
    eventually("the copy is equal", lambda: pipelines["auto"].expect() is None, seconds=900)

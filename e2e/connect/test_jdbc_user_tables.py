"""`auto.evolve` alters what a user has defined only when the source's table has changed."""

import datetime
from contextlib import closing
from decimal import Decimal

import pytest
from debezium.events import field, record
from harness import Worker, eventually
from sink_helpers import committed, trace
from test_jdbc import sink, wait_for_rows
from test_schema_evolution import INT, SERVERS, TEXT, decimal, temporal

CDC = "t.Value"


def row(id, schema_name="Event", **columns):
    """Each column is its schema and its value."""
    columns = {"id": (INT, id)} | columns
    fields = [field(name, None) | schema for name, (schema, _) in columns.items()]
    return record(fields, {name: value for name, (_, value) in columns.items()}, name=schema_name)


def prepare(cluster, database, table, columns, records):
    """Returns the connector."""
    database.query(f"create table {table} (id int primary key, {columns})")
    cluster.create_topic(table)
    cluster.produce(table, records)

    own = {"insert_mode": "upsert", "pk_mode": "record_value", "pk_fields": "id", "auto_evolve": True}
    return sink(database, table, topics=table, errors_tolerance="all", errors_log_enable=True, **own)


@pytest.mark.parametrize("server", SERVERS)
def test_rounding_is_counted_unless_it_is_allowed(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    columns = f"price decimal(10, 2), day date, rate {'numeric' if server == 'postgres' else 'double'}(10, 1)"
    fine = row(1, CDC, price=(decimal(12, 4), 1.2345), day=(temporal("Timestamp"), 5), rate=({"type": "double"}, 0.51))
    counted, allowed = (prepare(cluster, database, name, columns, [fine]) for name in ("counted", "allowed"))
    worker = Worker(tmp_path, cluster, [counted, allowed | {"klamm.allow.rounding": True}]).start()

    for name in ("counted", "allowed"):
        wait_for_rows(database, f"select * from {name}", [(1, Decimal("1.23"), datetime.date(1970, 1, 1), 0.5)])
    words = ["counted.price", "counted.day", "counted.rate", "klamm.allow.rounding"]
    eventually("the values are counted", lambda: all(word in trace(worker, "counted") for word in words))
    eventually("the batch has ended", lambda: committed(cluster, "allowed") == 1)
    assert not trace(worker, "allowed")


def test_only_a_change_of_the_source_alters_a_column(tmp_path, cluster, postgres):
    def changes(name):
        return [row(1, name, n=(INT, 1)), row(2, name, n=(TEXT, "n/a")), row(3, name), row(4, name, n=(INT, 4))]

    first, *older, last = changes(CDC)
    kept = [(1, 1), (4, 4)]
    altered = [(1, "1"), (2, "n/a"), (3, None)]
    cases = {
        "stray": (changes("Event"), kept),
        "outdated": ([first, *({"value": one, "timestamp": 1} for one in older), last], kept),
        "unseen": ([row(3, CDC), first, last], kept),
        "captured": (changes(CDC)[:3], altered),
        "polled": (changes("polled")[:3], altered),
    }
    sinks = [prepare(cluster, postgres, name, "n int not null", records) for name, (records, _) in cases.items()]
    Worker(tmp_path, cluster, sinks).start()

    for name, (_, expected) in cases.items():
        wait_for_rows(postgres, f"select * from {name} order by id", expected)


def test_editing_pk_fields_keeps_the_primary_key(tmp_path, cluster, postgres):
    connector = prepare(cluster, postgres, "keyed", "n int unique", [row(1, CDC, n=(INT, 7))])
    worker = Worker(tmp_path, cluster, [connector]).start()
    wait_for_rows(postgres, "select * from keyed", [(1, 7)])
    assert worker.stop() == 0

    Worker(tmp_path / "edited", cluster, [connector | {"pk.fields": "n"}]).start()
    cluster.produce("keyed", [row(2, CDC, n=(INT, 7))])
    wait_for_rows(postgres, "select * from keyed", [(2, 7)])
    key = "select pg_get_constraintdef(oid) from pg_constraint where conname = 'keyed_pkey'"
    assert postgres.query(key) == [("PRIMARY KEY (id)",)]


@pytest.mark.parametrize("server", SERVERS)
def test_a_waiting_alteration_is_shown_and_lets_readers_pass(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    connector = prepare(cluster, database, "busy", "n int", [row(1, more=(INT, 2))])

    with closing(database.connect()) as connection:
        for statement in ("begin", "select * from busy"):
            connection.cursor().execute(statement)
        worker = Worker(tmp_path, cluster, [connector]).start()
        eventually("the status has the cause", lambda: "ADD COLUMN" in trace(worker, "busy"))
        assert not database.query("select * from busy")
    wait_for_rows(database, "select * from busy", [(1, None, 2)])


@pytest.mark.parametrize("server", SERVERS)
def test_a_record_that_misses_the_row_of_its_key_is_reported(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    users = [(1, "a", 1), (1, "a", 500), (1, "a", 500), (2, "a", 0), (3, "c", 7)]
    records = [row(id, email=(TEXT, email), balance=(INT, balance)) for id, email, balance in users]
    upserts, updates, accepted = (
        prepare(cluster, database, name, "email varchar(80) unique, balance int", records)
        for name in ("upserts", "updates", "accepted")
    )
    database.query("insert into updates values (1, 'a', 0)")
    update = {"insert.mode": "update"}
    connectors = [upserts, updates | update, accepted | update | {"klamm.check.keys": False}]
    worker = Worker(tmp_path, cluster, connectors).start()

    balance = 500 if server == "postgres" else 0
    wait_for_rows(database, "select id, balance from upserts order by id", [(1, balance), (3, 7)])
    if server == "postgres":
        eventually("the log has the rejection and its remedy", lambda: "drop that unique index" in worker.output())
    else:
        eventually("the task has a notice", lambda: "overwritten another row" in trace(worker, "upserts"))
    eventually("the updates are counted", lambda: "2 values of updates.id" in trace(worker, "updates"))
    eventually("the batch has ended", lambda: committed(cluster, "accepted") == len(users))
    assert not trace(worker, "accepted")


@pytest.mark.long
def test_a_replay_passes_a_unique_value_that_has_moved(tmp_path, cluster, mysql):
    users = [(1, "a", 1), (1, "b", 2), (2, "a", 3)]
    records = [row(id, email=(TEXT, email), balance=(INT, balance)) for id, email, balance in users]
    connector = prepare(cluster, mysql, "replayed", "email varchar(80) unique, balance int", records)
    mysql.query("insert into replayed values (2, 'a', 3)")

    Worker(tmp_path, cluster, [connector | {"errors.tolerance": "none"}]).start()
    wait_for_rows(mysql, "select * from replayed order by id", users[1:])


@pytest.mark.long
def test_an_upsert_without_a_unique_key_is_named(tmp_path, cluster, mariadb):
    connector = prepare(cluster, mariadb, "loose", "n int", [row(1, n=(INT, 7))])
    worker = Worker(tmp_path, cluster, [connector | {"pk.fields": "n"}]).start()

    eventually("the task has a notice", lambda: "loose has no unique key on (n)" in trace(worker, "loose"))

"""`auto.evolve` alters what a user has defined only when the source's table has changed."""

import datetime
from contextlib import closing
from decimal import Decimal

import pytest
from debezium.events import field, record
from harness import Worker, eventually
from sink_helpers import DEAD_LETTERS, committed, trace
from test_jdbc import sink, wait_for_rows
from test_schema_evolution import INT, SERVERS, TEXT, decimal, temporal
from test_worker import await_states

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
def test_only_a_declared_precision_rounds(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    columns = f"price decimal(10, 2), rate {'numeric' if server == 'postgres' else 'double'}(10, 1), day date, n int"
    usual = {"price": (decimal(12, 4), 1.2345), "rate": ({"type": "double"}, 0.51)}
    usual |= {"day": (temporal("Timestamp"), 0), "n": ({"type": "double"}, 2)}
    changes = {"price": {}, "day": {"day": (temporal("Timestamp"), 5)}, "n": {"n": ({"type": "double"}, 2.25)}}
    sinks = [prepare(cluster, database, f"of_{n}", columns, [row(1, CDC, **usual | changes[n])]) for n in changes]
    accepted = {"name": "accepted", "klamm.accept.changed.values": "rounded", "table.name.format": "accepted"}
    database.query(f"create table accepted (id int primary key, {columns})")
    worker = Worker(tmp_path, cluster, [*sinks, sinks[-1] | accepted]).start()

    for name in ("of_price", "accepted"):
        wait_for_rows(database, f"select * from {name}", [(1, Decimal("1.23"), 0.5, datetime.date(1970, 1, 1), 2)])
        assert not trace(worker, name)
    for name in ("day", "n"):
        await_states(worker, f"of_{name}", "RUNNING", "FAILED")
        assert f"field {name}:" in trace(worker, f"of_{name}") and not database.query(f"select * from of_{name}")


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


@pytest.mark.parametrize("server", ["mariadb", pytest.param("mysql", marks=pytest.mark.long)])
def test_an_upsert_never_takes_the_row_of_another_key(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    users = [(1, "a", 1), (1, "a", 500), (1, "a", 500), (2, "a", 0), (3, "c", 7)]
    records = [row(id, email=(TEXT, email), balance=(INT, balance)) for id, email, balance in users]
    choices = {"logged": {}, "dead": DEAD_LETTERS, "java": {"klamm.accept.changed.values": "other-row"}}
    choices["loose"] = {"pk.fields": "balance"}
    columns = "email varchar(80) unique, balance int"
    sinks = [prepare(cluster, database, f"by_{name}", columns, records) | more for name, more in choices.items()]
    worker = Worker(tmp_path, cluster, sinks).start()

    eventually("both pass the record", lambda: committed(cluster, "by_dead") == committed(cluster, "by_java") == 5)
    for name, balance in {"by_dead": 500, "by_java": 0}.items():
        assert database.query(f"select id, balance from {name} order by id") == [(1, balance), (3, 7)]
    assert cluster.count("dead") == 1

    for name, cause in {"by_logged": "offset 3 of by_logged-0: another row", "by_loose": "no unique key on"}.items():
        await_states(worker, name, "RUNNING", "FAILED")
        assert cause in trace(worker, name) and not database.query(f"select * from {name} where balance = 0")

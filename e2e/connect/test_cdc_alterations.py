"""What a database does without change events: DDL that changes or removes rows, and WAL for an idle slot."""

import re

import pytest
from cdc.capture import ATTENTION, Capture
from cdc.databases import start_database
from replication.replicas import DatabaseCopy, LakeTable
from replication.sources import Debezium
from sink_helpers import trace

pytestmark = pytest.mark.long

PLAIN = ["add plain int", "add constant decimal(6, 2) not null default 1.5", "add flag boolean default true"]
PLAIN += ["add label varchar(9) default 'it''s'", "drop unused"]
HIDDEN = ["drop again", "add again int", "drop taken", "rename column other to taken"]
HIDDEN += ["add django int not null default 7", "alter django drop default", "add computed int default (abs(-3))"]
HIDDEN += ["add late int", "alter late set default 4"]


@pytest.fixture
def capture(tmp_path, cluster, kind):
    capture = Capture(tmp_path, cluster, start_database(tmp_path / "database", kind))
    capture.insert(2, 9)

    names = ["unused", "wide", "taken", "other", "again"]
    alter(capture, ["add price decimal(6, 2)", *(f"add {name} int" for name in names)])
    capture.run("update items set price = 1.26, wide = 1, taken = 2, other = 3, again = 4")
    return capture


def alter(capture, clauses):
    capture.run(*(f"alter table items {clause}" for clause in clauses))


def retype(capture, column, type):
    return f"alter {column} type {type}" if capture.is_postgres else f"modify {column} {type}"


@pytest.mark.parametrize("kind", ["postgres", "mysql"])
def test_an_incident_names_each_changed_column(capture):
    def named():
        return set(re.findall(r"change events: `(\w+)`", trace(capture.worker, "source")))

    padded = "char" if capture.is_postgres else "binary"
    alter(capture, [f"add padded {padded}(2)"])
    capture.start()
    alter(capture, PLAIN + HIDDEN)
    expected = {"again", "taken", "django", "computed"}
    if capture.is_postgres:
        alter(capture, ["add amount numeric default 0", "add code char(4) default 'ab'"])
        expected |= {"amount", "code"}
    capture.wait("the columns are named", lambda: named() >= expected, 40)

    alter(capture, [retype(capture, "wide", "bigint"), retype(capture, "price", "decimal(6, 1)"), "add counter serial"])
    alter(capture, [retype(capture, "padded", f"{padded}(4)")])
    expected |= {"price", "counter", "padded"}
    if capture.is_postgres:
        # Its catalog does not tell a wider type from a conversion with USING.
        expected.add("wide")
    capture.wait("the rewrites are named", lambda: named() >= expected, 40)
    assert named() == expected
    capture.wait_until_raised(ATTENTION, r"copies of \w+\.items may differ")


@pytest.mark.parametrize("kind", ["postgres", "mysql"])
def test_repairs_make_copies_equal_and_publish_nothing(tmp_path, cluster, capture):
    topic = capture.topic()
    cluster.create_topic(topic, 3)
    lake = {"table_mode": "changes", "table_commit_interval_ms": 500}
    replicas = [LakeTable(tmp_path, topic, format, **lake) for format in ("Iceberg", "Delta")]
    replicas.append(DatabaseCopy(capture.database, topic, Debezium.sink_settings))

    def wait_until_equal(*names):
        rows = capture.database.query(f"select {', '.join(names)} from items")
        for replica in replicas:
            replica.wait_until_equal(capture.worker, [dict(zip(names, row, strict=True)) for row in rows])

    capture.start(sinks=[replica.connector for replica in replicas])
    wait_until_equal("id", "again")

    alter(capture, HIDDEN[:2])
    wait_until_equal("id", "again")

    # No row follows that could show these defaults to a sink.
    alter(capture, ["add seven int default 7", "add epoch date default '1970-01-01'"])
    wait_until_equal("id", "seven", "epoch")

    alter(capture, [*HIDDEN[2:], retype(capture, "price", "decimal(6, 1)")])
    capture.worker.kill()
    capture.worker.start()
    wait_until_equal("id", "again", "taken", "django", "computed", "late", "price")
    capture.wait_until_healthy()
    assert sorted(capture.changes()) == [("r", id) for id in range(1, 10)]


@pytest.mark.parametrize("kind", ["postgres"])
def test_a_renamed_enum_value_is_named_and_a_declared_default_is_not(capture):
    capture.run("create type state as enum ('payed')", "create type size as enum ('s')")
    alter(capture, ["add state state", "add states state[]", "add size size"])
    capture.start({"decimal.handling.mode": "string"})

    alter(capture, ["add amount numeric default 0"])
    capture.run("alter type size add value 'm'", "alter type state rename value 'payed' to 'paid'")
    text = capture.wait_until_raised(ATTENTION, "(?s)(?=.*`state` was converted).*`states` was converted")
    assert "`size`" not in text and "`amount`" not in text


@pytest.mark.parametrize("kind", ["postgres"])
@pytest.mark.parametrize(("via_root", "accepts"), [(True, False), (False, False), (True, True)])
def test_lost_partitions(capture, via_root, accepts):
    capture.run("create table days (id int primary key) partition by list (id)")
    capture.run(*(f"create table days{day} partition of days for values in ({day})" for day in (1, 2, 3)))
    settings = {"publish.via.partition.root": via_root, "klamm.ignore.dropped.partitions": accepts}
    capture.start(settings | capture.including("items", "days.*"))

    # The incident about the column proves that the source has looked at the catalog.
    capture.run("drop table days1; alter table days detach partition days2; alter table items add counter serial")
    text = capture.wait_until_raised(ATTENTION, "`counter`")
    assert set(re.findall(r"days\d", text)) == (set() if accepts else {"days1", "days2"})


@pytest.mark.parametrize("kind", ["postgres"])
def test_the_slot_of_an_idle_connector_is_watched(capture):
    def is_reported(state):
        status = capture.worker.call("GET", "/connectors/source/status")[1]["connector"]
        return status["state"] == state and re.search(r"slot retains \d", status.get("trace", ""))

    capture.start({"klamm.retained.warning.bytes": 1})
    for action, state in [("pause", "PAUSED"), ("stop", "STOPPED")]:
        capture.worker.call("PUT", f"/connectors/source/{action}")
        capture.wait("the slot is reported", lambda state=state: is_reported(state), 40)
        assert capture.raised() == {ATTENTION}

    capture.run("select pg_drop_replication_slot('slot0')")
    capture.wait("the check passes", lambda: not capture.raised())

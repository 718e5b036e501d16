"""Changed values and past events stay in the status until a user dismisses them."""

from decimal import Decimal

import pytest
from debezium.events import field, record
from harness import Worker, eventually
from replication.replicas import LakeTable
from replication.sources import reset_offsets
from sink_helpers import accept, committed, trace
from test_accounting import losses
from test_jdbc import payloads, sink, source, wait_for_rows
from test_schema_evolution import PLACEHOLDER, SERVERS, decimal, wait_for_complaint
from test_worker import await_states


def rate(value, scale=4):
    return record([field("rate", None) | decimal(12, scale)], {"rate": value}, name="t.Value")


def crash(worker):
    worker.kill()
    worker.start()


def test_changed_values_outlast_kills_failures_and_fewer_tasks(tmp_path, cluster, postgres):
    def counts():
        found = [task.get("losses", {}).get("misfits", []) for task in worker.tasks("sink")]
        return [sum(one["values"] for one in misfits) for misfits in found]

    def unchanged(id):
        """The update of a row that the copy lacks."""
        fields = [field("id", "int32"), field("body", "string")]
        return record(fields, {"id": id, "body": PLACEHOLDER}, name="t.Value")

    postgres.query("create table cents (id int primary key constraint positive check (id >= 0), body text)")
    own = {"insert_mode": "upsert", "pk_mode": "record_value", "pk_fields": "id"}
    cluster.create_topic("cents", 2)
    worker = Worker(tmp_path, cluster, [sink(postgres, topics="cents", tasks_max=2, **own)]).start()
    eventually("each task has a partition", lambda: worker.output().count("partitions=1") >= 2)
    cluster.produce("cents", [{"partition": index, "value": unchanged(index)} for index in (0, 1)])
    eventually("no record comes again", lambda: committed(cluster, "sink") == 2)

    crash(worker)
    eventually("both tasks remember", lambda: counts() == [1, 1])
    worker.call("PATCH", "/connectors/sink/config", {"tasks.max": 1})
    eventually("one has both counts", lambda: counts() == [2])

    cluster.produce("cents", [record([field("id", "int32")], {"id": -1})])
    await_states(worker, "sink", "RUNNING", "FAILED")
    postgres.query("alter table cents drop constraint positive")
    worker.call("POST", "/connectors/sink/tasks/0/restart")
    await_states(worker, "sink", "RUNNING", "RUNNING")
    assert counts() == [2]

    assert worker.call("POST", "/connectors/sink/tasks/0/restart")[0] < 300
    cluster.produce("cents", [unchanged(2)])
    eventually("a restart of a running task keeps them too", lambda: counts() == [3])

    accept(worker, "sink")
    eventually("they are dismissed", lambda: counts() == [0])
    crash(worker)
    await_states(worker, "sink", "RUNNING", "RUNNING", "RUNNING")
    assert counts() == [0, 0]


def test_misfits_of_a_table_last_until_their_column_is_corrected(tmp_path, cluster):
    cluster.create_topic("plain")
    cluster.produce("plain", ['{"a":0.5,"b":0.5}', '{"a":0.10000000000000000001,"b":0.10000000000000000001}'])
    table = LakeTable(tmp_path, "plain", "Delta")
    worker = Worker(tmp_path, cluster, [table.connector]).start()
    eventually("the rows are committed", lambda: len(table.read()) == 2)

    crash(worker)
    wait_for_complaint(worker, table, "plain.a", "plain.b")
    table.configure(worker, {"table.column.types": "a:string"})
    eventually("one is left", lambda: "attention: 1 value of plain.b did not" in trace(worker, table.name))

    table.configure(worker, {"schema.changes.reviewed": 1})
    eventually("it is dismissed", lambda: table.complaint(worker) == "")


@pytest.mark.parametrize("server", SERVERS)
def test_a_source_names_columns_that_were_altered_while_it_was_down(tmp_path, cluster, server, request):
    def named():
        return [one["problem"].split("column ")[1].split()[0] for one in losses(worker, "source").get("notices", [])]

    database = request.getfixturevalue(server)
    time, retype = ("timestamp", "alter {} type {}") if server == "postgres" else ("datetime", "modify {} {}")
    database.query(f"create table moved (id serial primary key, back int, n int, price decimal(9, 4), seen {time}(6))")
    database.query("insert into moved values (1, 1, 1, 0.0049, '2024-02-29 12:00:00.123456')")
    worker = Worker(tmp_path, cluster, [source(database, table_whitelist="moved")]).start()
    payloads(cluster, "moved", 1)
    database.query("alter table moved drop back")
    database.query("insert into moved (id) values (2)")
    payloads(cluster, "moved", 2)
    assert worker.stop() == 0

    types = {"n": "bigint", "price": "decimal(9, 2)", "seen": f"{time}(3)"}
    changes = ", ".join(retype.format(*column) for column in types.items())
    database.query(f"alter table moved add back int, add blank int, add filled int default 7, {changes}")
    database.query("insert into moved (id) values (3)")
    worker.start()
    payloads(cluster, "moved", 3)

    crash(worker)
    assert eventually("it remembers", named) == ["back", "filled", "price", "seen"]
    reset_offsets(worker, "source")
    eventually("the rows come again", lambda: cluster.count("moved") >= 6)
    assert named() == []


@pytest.mark.parametrize("server", SERVERS)
def test_a_sink_that_may_only_write_rows_runs_while_they_fit(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    database.query("create table locked (rate decimal(10, 2))")
    database.query(f"create user clerk {'password' if server == 'postgres' else 'identified by'} '{database.password}'")
    database.query("grant select, insert on locked to clerk")
    cluster.create_topic("locked")
    cluster.produce("locked", [rate(1.25, 2), rate(2)])

    worker = Worker(tmp_path, cluster, [sink(database, topics="locked", auto_evolve=True, connection_user="clerk")])
    worker.start()
    wait_for_rows(database, "select rate from locked order by 1", [(Decimal("1.25"),), (2,)])
    cluster.produce("locked", [rate(3.0049)])
    await_states(worker, "sink", "RUNNING", "FAILED")
    assert "field rate" in trace(worker, "sink") and database.query("select max(rate) from locked") == [(2,)]

    for notice in losses(worker, "sink")["notices"]:
        for statement in notice["remedy"].removeprefix("Run `").rsplit("`, ", 1)[0].split("; "):
            database.query(statement)
    worker.call("POST", "/connectors/sink/tasks/0/restart")
    eventually("the task has restarted", lambda: not trace(worker, "sink"))
    wait_for_rows(database, "select max(rate) from locked", [(Decimal("3.0049"),)])
    wait_for_rows(database, "select connector from klamm_columns where table_name = 'locked'", [("sink",)])

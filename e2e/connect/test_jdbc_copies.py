"""Column ids, resync and verify in the JDBC sink and the polling source."""

import json
import subprocess

import pytest
from cdc.connectors import connector, qualified
from cdc.databases import KINDS, numbers, start_database
from harness import Worker, eventually, program
from jdbc import evolved
from replication.sources import Debezium, reset_offsets
from sink_helpers import committed, trace
from test_jdbc import TYPES, sink, source, wait_for_rows
from test_schema_evolution import INT, PLACEHOLDER, SERVERS, TEXT, event

UPSERT = {"insert.mode": "upsert", "auto.evolve": True}


def connect(worker, *arguments, code=0):
    command = [program("klamm"), "connect", *arguments, "--url", worker.url]
    result = subprocess.run(command, capture_output=True, text=True, timeout=180, check=False)
    assert result.returncode == code, result.stdout + result.stderr
    return result.stdout + result.stderr


def differences(worker):
    connect(worker, "verify", "sink", code=1)
    [table] = worker.call("GET", "/connectors/sink/verify")[1]["tables"]
    assert table["state"] == "different", json.dumps(table)
    return sorted((one["kind"], one["key"], *one["columns"]) for one in table["differences"])


def poll(folder, cluster, database, table, key="id", **settings):
    cluster.create_topic(table, 2)
    copy = sink(database, topics=table, table_name_format=f"{table}_copy", pk_mode="record_value", pk_fields=key)
    return Worker(folder, cluster, [source(database, table_whitelist=table, **settings), copy | UPSERT]).start()


def wait_until_equal(database, table, columns):
    expected = database.query(f"select {columns} from {table} order by {columns}")
    wait_for_rows(database, f"select {columns} from {table}_copy order by {columns}", expected)


def wait_until_quiet(worker):
    def is_quiet():
        assert trace(worker, "source") + trace(worker, "sink") == ""
        return True

    eventually("no task has a notice", is_quiet, 60)


@pytest.mark.parametrize("server", SERVERS)
def test_verify_finds_what_a_resync_repairs(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    database.query("create table stock (shop varchar(9), id bigint, n int not null, note text, primary key (id, shop))")
    database.query(f"insert into stock select 'a', {2**53} + n, n, 'x' from {numbers(database, 1, 250)}")
    worker = poll(tmp_path, cluster, database, "stock", "shop,id", incrementing_column_name="n")
    wait_until_equal(database, "stock", "id, note")

    database.query("update stock_copy set note = 'X' where n = 1")
    database.query("delete from stock_copy where n = 101")
    database.query("delete from stock where n = 3")
    key = {n: f"shop=a, id={2**53 + n}" for n in (1, 3, 101)}
    assert differences(worker) == [("changed", key[1], "note"), ("extra", key[3]), ("missing", key[101])]

    connect(worker, "resync", "source", qualified(database, "stock"), "--execute", "--delete-in", "sink")
    wait_until_equal(database, "stock", "id, note")
    connect(worker, "verify", "sink")

    database.query("drop table stock_copy")
    assert {kind for kind, *_ in differences(worker)} == {"missing"}


@pytest.mark.long
@pytest.mark.parametrize("server", KINDS)
def test_verify_compares_each_type(tmp_path, cluster, mysql, server, request):
    target = request.getfixturevalue(server)
    table = f"typed_{server}"
    columns = ", ".join(f"c{n} {kind}" for n, (kind, *_) in enumerate(TYPES))
    mysql.query(f"create table {table} (id int auto_increment primary key, {columns})")
    values = [None if "-00" in str(value) else value for _, value, _ in TYPES]
    mysql.query(f"insert into {table} values (1{', %s' * len(TYPES)})", *values)
    mysql.query(f"insert into {table} (id) values (2)")

    copy = sink(target, topics=table, table_name_format="typed", pk_mode="record_value", pk_fields="id") | UPSERT
    cluster.create_topic(table)
    worker = Worker(tmp_path, cluster, [source(mysql, table_whitelist=table), copy]).start()
    wait_for_rows(target, "select count(*) from typed", [(2,)])
    connect(worker, "verify", "sink")

    target.query("delete from typed where id = 2")
    target.query("update typed set id = 2")
    listed = [f"c{n}" for n in range(20)]
    assert differences(worker) == [("changed", "id=2", *listed), ("missing", "id=1")]


@pytest.mark.long
@pytest.mark.parametrize("server", ["postgres", "mariadb"])
def test_a_resync_keeps_rows_that_no_poll_reads(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    database.query("create table dated (id int primary key, seen timestamp null)")
    database.query(f"insert into dated select n, '2020-01-01' from {numbers(database, 1, 4)}")
    own = {"timestamp_column_name": "seen", "timestamp_delay_interval_ms": 3_600_000, "validate_non_null": False}
    worker = poll(tmp_path, cluster, database, "dated", mode="timestamp", **own)
    wait_until_equal(database, "dated", "id, seen")

    database.query("update dated set seen = case id when 1 then now() end where id <= 2")
    database.query("delete from dated where id = 3")
    connect(worker, "resync", "source", qualified(database, "dated"), "--execute", "--delete-in", "sink")
    wait_until_equal(database, "dated", "id, seen")


@pytest.mark.long
def test_a_copy_that_rounds_keys_and_refuses_values_keeps_its_rows(tmp_path, cluster, postgres):
    postgres.query(
        "create table fine (n serial primary key, id timestamp, code text);"
        "create table fine_copy (n int, id timestamp(0) primary key, code int);"
        "insert into fine values (1, '2020-01-01 00:00:00.7', '1'), (2, '2020-01-02', '2'), (3, '2020-01-03', '3')"
    )
    worker = poll(tmp_path, cluster, postgres, "fine")
    wait_until_equal(postgres, "fine", "n")

    postgres.query("delete from fine where n = 3")
    connect(worker, "resync", "source", "public.fine", "--execute", "--delete-in", "sink")
    wait_until_equal(postgres, "fine", "n")

    postgres.query("update fine set code = 'n/a' where n = 2")
    assert [(kind, column) for kind, _, column in differences(worker)] == [("changed", "id"), ("changed", "code")]


@pytest.mark.long
def test_times_and_decimals_are_keys_and_values_in_mysql_8(tmp_path, cluster):
    database = start_database(tmp_path / "database", "mysql-8.0")
    types = ["time(3)", "date", "datetime(6)", "timestamp(3)", "decimal(30,10)"]
    columns = ", ".join(f"{side}{n} {kind}" for side in "kv" for n, kind in enumerate(types))
    database.query(f"create table slots (n int not null, {columns}, primary key (k0, k1, k2, k3, k4))")
    database.query("create table slots_copy like slots")
    for n, time in enumerate(["10:00:00", "00:00:01", "23:59:59.123"], 1):
        values = [time, "2024-02-29", f"9999-12-31 {time}", f"2024-02-29 {time}", "12345678901234567890.0000000001"]
        database.query(f"insert into slots values ({n}{', %s' * 10})", *values, *values)

    worker = poll(tmp_path, cluster, database, "slots", "k0,k1,k2,k3,k4", incrementing_column_name="n")
    wait_until_equal(database, "slots", "n, v0")
    connect(worker, "verify", "sink")

    database.query("delete from slots where n = 1")
    connect(worker, "resync", "source", "test.slots", "--execute", "--delete-in", "sink")
    wait_until_equal(database, "slots", "n, v0")


@pytest.mark.long
def test_a_float_with_places_differs_only_in_a_copy_with_fewer(tmp_path, cluster):
    database = start_database(tmp_path / "database", "mysql")
    database.query("create table prices (id int primary key, same float(10,2), cut float(10,2))")
    database.query("create table prices_copy (id int primary key, same float(10,2), cut float(10,1))")
    database.query("insert into prices values (1, 1.1, 19.99), (2, 1234567.89, 0.1)")
    cluster.create_topic("db.test.prices")

    copy = sink(database, topics="db.test.prices", table_name_format="prices_copy", pk_mode="record_key")
    copy |= {"insert.mode": "upsert"} | Debezium.sink_settings
    worker = Worker(tmp_path, cluster, [connector(database, ["prices"]), copy]).start()
    wait_for_rows(database, "select count(*) from prices_copy", [(2,)])

    assert differences(worker) == [("changed", "id=1", "cut")]


@pytest.mark.parametrize("commit", ["b3454a48", "f4136dd8"])
def test_a_source_and_a_copy_of_an_earlier_version_go_on(tmp_path, cluster, postgres, commit):
    evolved.restore(tmp_path, postgres, commit)
    postgres.query("insert into evolved (a, b) values (5, 6)")
    worker = evolved.start(tmp_path, cluster, postgres)
    wait_for_rows(postgres, "select * from copy order by id", [(1, 1, 2, 7), (2, 3, 4, 7), (3, 5, None, 6)])
    assert cluster.count("evolved") == 1

    postgres.query("alter table evolved drop b; alter table evolved rename a to b")
    wait_for_rows(postgres, "select b, b__old_1, b__old_2 from copy order by id", [(1, 2, 7), (3, 4, 7), (5, None, 6)])
    wait_until_quiet(worker)
    assert cluster.count("evolved") == 1


def test_a_snapshot_fills_the_value_that_an_earlier_update_left_out(tmp_path, cluster, postgres):
    cluster.create_topic("gaps")
    copy = sink(postgres, topics="gaps", pk_mode="record_key") | UPSERT | Debezium.sink_settings
    worker = Worker(tmp_path, cluster, [copy]).start()
    cluster.produce("gaps", [event(1, n=(INT, 1), body=(TEXT, PLACEHOLDER))])
    eventually("the value is counted", lambda: "gaps.body" in trace(worker, "sink"))

    unchanged = event(1, n=(INT, 2), body=(TEXT, None)) | {"headers": {"__klamm.unchanged": "v1;body"}}
    cluster.produce("gaps", [event(1, n=(INT, 1), body=(TEXT, "text")), unchanged])
    wait_for_rows(postgres, "select * from gaps", [(1, 2, "text")])
    wait_until_quiet(worker)


# Each step has its statements, and then the columns and the key of the table.
MIGRATION = [
    (["rename a to x", "rename b to a", "rename x to b"], "id, a, b", "id"),
    (["rename id to code"], "code, a, b", "code"),
    (["drop constraint t_pkey, add n serial primary key"], "n, code, a, b", "n"),
    (["drop n, add n text primary key default gen_random_uuid()"], "n, code, a, b", "n"),
    (["drop constraint t_pkey, add primary key (code)", "alter a type date using '2020-01-01'"], "code, a", "code"),
    (["add m int not null default 0"], "code, m", "code"),
    (["alter m type int using code", "drop constraint t_pkey, add primary key (m)"], "code, m", "m"),
]
PRIMARY_KEY = """select column_name from information_schema.key_column_usage
                 where table_name = 't_copy' and constraint_name in ('PRIMARY', 't_copy_pkey')"""


@pytest.mark.long
@pytest.mark.parametrize("server", KINDS)
def test_several_tasks_follow_renames_and_new_keys(tmp_path, cluster, server, request):
    target = request.getfixturevalue(server)
    database = start_database(tmp_path / "database", "postgres")
    database.query("create table t (id int primary key, a int, b int)")
    database.query("insert into t select n, -n, 100 + n from generate_series(1, 30) n")
    cluster.create_topic("db.public.t", 3)

    copy = sink(target, topics="db.public.t", table_name_format="t_copy", pk_mode="record_key", tasks_max=3)
    changes = connector(database, ["t"])
    worker = Worker(tmp_path, cluster, [changes, copy | UPSERT | Debezium.sink_settings]).start()
    wait_for_rows(target, "select count(*) from t_copy", [(30,)])

    for statements, columns, key in MIGRATION:
        database.query("; ".join(f"alter table t {statement}" for statement in statements))
        database.query("delete from t where b = (select min(b) from t)")
        expected = database.query(f"select {columns} from t order by b")
        wait_for_rows(target, f"select {columns} from t_copy order by b", expected)
        wait_for_rows(target, PRIMARY_KEY, [(key,)])
        wait_until_quiet(worker)

    connect(worker, "verify", "sink")

    reset_offsets(worker, "sink")
    eventually("the sink has read all again", lambda: committed(cluster, "sink") == cluster.count("db.public.t"))
    connect(worker, "resync", "source", "public.t", "--execute")
    connect(worker, "verify", "sink")

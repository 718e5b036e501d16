"""The JDBC connectors when tables, rights and sessions are not as they expect."""

import subprocess

import pytest
from harness import Worker, eventually, program
from jdbc.sink_cases import record
from sink_helpers import committed
from test_jdbc import AVRO, payloads, sink, source, struct, trace, wait_for_rows


def fill(cluster, topic, records):
    cluster.create_topic(topic)
    cluster.produce(topic, records)


def wait_for_failure(worker, name, text):
    eventually(f"{name} fails", lambda: [task["state"] for task in worker.tasks(name)] == ["FAILED"])
    assert text in trace(worker, name)


def test_sink_sees_a_widened_column(tmp_path, cluster, postgres):
    postgres.query("create table widened (c0 int, c1 real)")
    fill(cluster, "widened", [record(["int64 = 1", "double = 1.5"])])
    Worker(tmp_path, cluster, [sink(postgres, topics="widened")]).start()

    rows = [(1, 1.5)]
    for change, row in [("c1 type float8", (2, 1234567.891)), ("c0 type bigint", (3 * 10**9, 1.5))]:
        wait_for_rows(postgres, "select * from widened order by c0", rows)
        postgres.query(f"alter table widened alter {change}")
        cluster.produce("widened", [record([f"int64 = {row[0]}", f"double = {row[1]}"])])
        rows.append(row)
    wait_for_rows(postgres, "select * from widened order by c0", rows)


def test_a_trigger_sees_each_change_and_no_row_vanishes(tmp_path, cluster, postgres):
    postgres.query(
        "create table latest (id int primary key, name text); create table history (n serial, name text);"
        "create function keep() returns trigger language plpgsql as"
        " 'begin insert into history (name) values (new.name); return new; end';"
        "create trigger keep after insert or update on latest for each row execute function keep();"
        'create table narrow (id int); create schema a; create table a.b (id int); create table "a.b" (id int)'
    )
    fill(cluster, "a.b", [struct(id=1, name=name) for name in "xyz"])
    upsert = {"insert_mode": "upsert", "pk_mode": "record_value", "pk_fields": "id"}
    connectors = [
        sink(postgres, topics="a.b", table_name_format="latest", **upsert),
        sink(postgres, "narrow", topics="a.b", table_name_format="narrow", errors_tolerance="all"),
        sink(postgres, "both", topics="a.b"),
    ]
    worker = Worker(tmp_path, cluster, connectors).start()

    wait_for_rows(postgres, "select name from history order by n", [("x",), ("y",), ("z",)])
    wait_for_failure(worker, "narrow", "only with a dead-letter topic")
    assert committed(cluster, "narrow") <= 0
    wait_for_failure(worker, "both", 'both "a"."b" and "public"."a.b" exist')


def test_a_pool_gets_no_named_statement_and_a_lasting_error_fails(tmp_path, cluster, postgres):
    postgres.query("create schema pool; create table pool.one (id int not null); insert into pool.one values (1)")
    query = "select a.id, b.id other, (select count(*) from pg_prepared_statements) named"
    own = {"query": f"{query} from one a left join one b on b.id > a.id", "incrementing_column_name": "id"}
    own["connection_url"] = f"{postgres.url}?prepareThreshold=0&currentSchema=pool"
    worker = Worker(tmp_path, cluster, [source(postgres, topic_prefix="pool", query_retry_attempts=2, **own)]).start()

    assert payloads(cluster, "pool", 1) == [{"id": 1, "other": None, "named": 0}]
    postgres.query("drop table pool.one")
    wait_for_failure(worker, "source", '"one" does not exist')


def test_each_setting_works_or_is_named(tmp_path, cluster, postgres):
    plain = sink(postgres, topics="named")
    for settings, status, text in [
        ({"connection.url": f"{postgres.url}?channelBinding=require"}, 3, "channelBinding needs Kafka's Java worker"),
        ({"connection.url": f"{postgres.url}?curentSchema=a"}, 0, "curentSchema has no effect"),
        ({"consumer.override.auto.offset.reset": "by_duration:PT1H"}, 3, "auto.offset.reset"),
        ({"connector.class": f'"{plain["connector.class"]}"'}, 2, "stands between quotes"),
        ({"db.timezone": "PST"}, 0, "a date keeps its day"),
    ]:
        command = [program("klamm-worker"), "--check", *Worker(tmp_path, cluster, [plain | settings]).files]
        result = subprocess.run(command, capture_output=True, text=True)
        assert result.returncode == status and text in result.stderr, result

    worker = Worker(tmp_path, cluster).start()
    assert worker.call("PUT", "/connectors/sink/config", plain | {"errors.tolerence": "all"})[0] == 201
    eventually("the log has the warning", lambda: "did you mean errors.tolerance?" in worker.output())


@pytest.mark.long
def test_numbers_and_times_survive_avro_and_a_zone(tmp_path, cluster, postgres):
    postgres.query("create table zoned (id serial, a numeric, b time, c timestamp, d date, e money)")
    postgres.query("insert into zoned values (1, 12.5, '23:00:00.000001', '9999-12-31 23:00', '0001-01-01', 1234.5)")
    postgres.query("create table zoned2 (like zoned)")
    zone = {"db_timezone": "America/New_York"}
    connectors = [source(postgres, table_whitelist="zoned", **zone)]
    connectors.append(sink(postgres, topics="zoned", table_name_format="zoned2", **zone))
    settings = {"value.converter": AVRO, "value.converter.schema.registry.url": cluster.registry}

    Worker(tmp_path, cluster, connectors, settings).start()
    wait_for_rows(postgres, "select * from zoned2", postgres.query("select * from zoned"))


@pytest.mark.long
@pytest.mark.parametrize("server", ["postgres", "mariadb"])
def test_bulk_keeps_suffix_and_order(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    database.query("create table sorted (id int primary key)")
    database.query("insert into sorted values (1), (2), (10)")
    cases = {
        "asorted": {"table_whitelist": "sorted", "query_suffix": "WHERE sorted.id > 1 ORDER BY id DESC"},
        "b": {"query": "select id from sorted where id > 1 order by id desc"},
        "c": {"query": "select id from sorted s", "query_suffix": "where s.id > 0 order by id desc limit 2"},
    }

    bulk = {"mode": "bulk", "poll_interval_ms": 10**8}
    Worker(
        tmp_path, cluster, [source(database, n, topic_prefix=n[0], **bulk, **own) for n, own in cases.items()]
    ).start()
    for topic in cases:
        assert [row["id"] for row in payloads(cluster, topic, 2)] == [10, 2], topic


@pytest.mark.long
def test_sink_has_the_session_of_the_driver(tmp_path, cluster, mariadb):
    mariadb.query("create table child (id int auto_increment primary key, parent int references child (id))")
    fill(cluster, "child", [struct(id=0, parent=99)] * 3)
    own = {"insert_mode": "upsert", "pk_mode": "record_value", "pk_fields": "id"}
    own["connection_url"] = f"{mariadb.url}?sessionVariables=foreign_key_checks=0"

    Worker(tmp_path, cluster, [sink(mariadb, topics="child", **own)]).start()
    wait_for_rows(mariadb, "select id from child order by id", [(1,), (2,), (3,)])


@pytest.mark.long
def test_a_table_that_is_hidden_shows_in_the_status(tmp_path, cluster, mariadb):
    def grant(*tables):
        mariadb.query("delete from mysql.tables_priv where user = 'reader'")
        for table in tables:
            values = f"'%', 'test', 'reader', '{table}', 'Select'"
            mariadb.query(f"insert into mysql.tables_priv (host, db, user, table_name, table_priv) values ({values})")
        mariadb.query("flush privileges")

    mariadb.query(f"create user reader identified by '{mariadb.password}'")
    for table in ("kept", "hidden"):
        mariadb.query(f"create table {table} (id serial)")
    grant("kept", "hidden")
    own = {"connection_user": "reader", "table_whitelist": "kept,hidden", "table_poll_interval_ms": 100}
    mariadb.query("insert into hidden values (1)")
    worker = Worker(tmp_path, cluster, [source(mariadb, **own)]).start()
    payloads(cluster, "hidden", 1)

    grant("kept")
    eventually("the task has the cause", lambda: "test.hidden does not exist, or" in trace(worker, "source"))
    for table in ("kept", "hidden"):
        mariadb.query(f"insert into {table} values (2)")
    assert payloads(cluster, "kept", 1) == [{"id": 2}]

    grant("kept", "hidden")
    assert payloads(cluster, "hidden", 2) == [{"id": 1}, {"id": 2}]
    eventually("the cause is gone", lambda: not trace(worker, "source"))

"""The JDBC source and sink, with real MySQL, MariaDB and PostgreSQL."""

import datetime
import json
import signal
import subprocess
from decimal import Decimal

import pytest
from harness import Worker, eventually, ports, program
from harness.prometheus import expect_alerts
from sink_helpers import committed, follow_guide


def login(database):
    return {"connection.url": database.url, "connection.user": database.user, "connection.password": database.password}


def source(database, name="source", **settings):
    own = {"name": name, "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector", "poll.interval.ms": 100}
    return own | login(database) | {"mode": "incrementing", "connection.backoff.ms": 200} | dotted(settings)


def sink(database, name="sink", **settings):
    own = {"name": name, "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "auto.create": True}
    return own | login(database) | dotted(settings)


def dotted(settings):
    return {name.replace("_", "."): value for name, value in settings.items()}


def rows(database, sql):
    try:
        return database.query(sql)
    except Exception as error:
        raise AssertionError(error) from error


def wait_for_rows(database, sql, expected):
    def are_equal():
        assert rows(database, sql) == expected
        return True

    eventually(sql, are_equal)


def payloads(cluster, topic, count):
    """Waits for so many records, and returns all."""
    records = eventually(f"{count} in {topic}", lambda: len(found := cluster.consume(topic)) >= count and found)
    return [json.loads(record.value())["payload"] for record in records]


def struct(**fields):
    kinds = {int: "int32", str: "string", type(None): "string"}
    schema = [{"field": name, "type": kinds[type(value)], "optional": True} for name, value in fields.items()]
    return json.dumps({"schema": {"type": "struct", "fields": schema}, "payload": fields})


def trace(worker, connector):
    return " ".join(task.get("trace", "") for task in worker.tasks(connector))


class Same:
    """The value arrives as it was inserted."""


DIGITS = Decimal("-" + "9" * 35 + "." + "123456789" * 3 + "123")
LAST = datetime.datetime(9999, 12, 31, 23, 59, 59, 999_999)
# The type, what is inserted, and what PostgreSQL then has.
TYPES = [
    ("tinyint", -128, Same),
    ("tinyint(1)", 7, Same),
    ("tinyint unsigned", 255, Same),
    ("smallint", -32768, Same),
    ("smallint unsigned", 65535, Same),
    ("mediumint", -(2**23), Same),
    ("mediumint unsigned", 2**24 - 1, Same),
    ("int", -(2**31), Same),
    ("int(12) unsigned zerofill", 2**32 - 1, Same),
    ("bigint", -(2**63), Same),
    ("bigint unsigned", 2**64 - 1, Same),
    ("decimal(65,30)", DIGITS, Same),
    ("decimal(5,2)", Decimal("0.10"), Same),
    ("float", 16777215.0, Same),
    ("float", 0.1, Same),
    ("double", 0.1 + 0.2, Same),
    ("double", -1.7976931348623157e308, Same),
    ("bit(1)", 1, Same),
    ("bit(12)", 4095, Same),
    ("bit(64)", 2**64 - 2, Same),
    ("date", datetime.date(1000, 1, 1), Same),
    ("date", "0000-00-00", None),
    ("date", "2020-02-00", datetime.date(2020, 1, 31)),
    ("datetime(6)", LAST, Same),
    ("datetime(6)", datetime.datetime(1969, 12, 31, 23, 59, 59, 1), Same),
    ("datetime", "0000-00-00 00:00:00", None),
    ("timestamp(6) null", datetime.datetime(2024, 2, 29, 1, 2, 3, 456_789), Same),
    ("time(6)", "12:34:56.789012", Same),
    ("time(6)", "-838:59:58.999999", Same),
    ("year", 2155, Same),
    ("char(5)", "a b", Same),
    ("varchar(50) collate utf8mb4_bin", "😀 '); drop table x; -- \\ \" {,}", Same),
    ("varchar(5) character set latin1", "äß", Same),
    ("varchar(5)", "", Same),
    ("longtext", "é" * 70_000, Same),
    ("json", '{"a": [1, "😀"]}', Same),
    ("enum('a','b c')", "b c", Same),
    ("set('a','b','c')", "a,c", Same),
    ("binary(3)", b"\0\xff\0", Same),
    ("longblob", bytes(range(256)) * 300, Same),
]
AVRO = "io.confluent.connect.avro.AvroConverter"


def copy_each_type(folder, cluster, origin, postgres, table, settings=None):
    columns = ", ".join(f"c{n} {kind}" for n, (kind, _, _) in enumerate(TYPES))
    origin.query(f"create table {table} (id serial primary key, {columns}, place point) character set utf8mb4")

    def insert(values, place):
        with origin.connect() as connection:
            connection.cursor().execute("set sql_mode = '', time_zone = '+00:00'")
            connection.cursor().execute(f"insert into {table} values (null, {'%s, ' * len(TYPES)} {place})", values)

    insert([value for _, value, _ in TYPES], "point(1, 2)")
    url = f"{origin.url}?zeroDateTimeBehavior=CONVERT_TO_NULL&tinyInt1isBit=false"
    connectors = [source(origin, table_whitelist=table, connection_url=url), sink(postgres, topics=table)]
    worker = Worker(folder, cluster, connectors, settings).start()
    [(place,)] = origin.query(f"select place from {table}")
    first = (1, *(value if expected is Same else expected for _, value, expected in TYPES), place)
    wait_for_rows(postgres, f"select count(*) from {table}", [(1,)])
    assert worker.stop() == 0
    insert([None] * len(TYPES), "null")
    worker.start()
    wait_for_rows(postgres, f"select max(id) from {table}", [(2,)])
    # The driver misreads negative intervals.
    names = ", ".join(f"c{n}::text" if kind == "time(6)" else f"c{n}" for n, (kind, _, _) in enumerate(TYPES))
    [copy, nulls] = postgres.query(f"select id, {names}, place from {table} order by id")
    assert [pair for pair in zip(copy, first, strict=True) if pair[0] != pair[1]] == []
    assert nulls == (2, *[None] * (len(TYPES) + 1))
    assert len(cluster.consume(table)) == 2
    assert worker.stop() == 0


def test_each_type_of_mysql_arrives_once_and_equal_in_postgres(tmp_path, cluster, mysql, postgres):
    copy_each_type(tmp_path, cluster, mysql, postgres, "types")
    record = payloads(cluster, "types", 2)[0]
    assert (record["id"], record["c26"]) == (1, 1709168523456), "the fields have the types of the Java connector"


@pytest.mark.long
def test_each_type_of_mariadb_arrives_through_avro(tmp_path, cluster, mariadb, postgres):
    settings = {"value.converter": AVRO, "value.converter.schema.registry.url": cluster.registry}
    copy_each_type(tmp_path, cluster, mariadb, postgres, "maria", settings)


@pytest.mark.parametrize("server", ["mysql", pytest.param("mariadb", marks=pytest.mark.long)])
def test_types_of_postgres_survive(tmp_path, cluster, postgres, server, request):
    mysql, table = request.getfixturevalue(server), f"pg{server}"
    postgres.query(
        f"create table {table} (id serial primary key, a bool, b numeric(30,10), c numeric, d timestamptz, e time,"
        " f char(3), g bytea, h real, i date, j uuid, k jsonb, l int[], m interval, n inet, o timestamp, p bit(3))"
    )
    postgres.query(
        f"insert into {table} values (1, true, 1.5, 1.230, '2024-01-01 01:00:00.000001+01', '24:00:00', 'a', '\\x00ff',"
        " 0.1, '2024-02-29', gen_random_uuid(), '{\"a\": 1}', '{1,NULL}', '1 mon 2 sec', '10.0.0.1', null, '101')"
    )
    postgres.query(f"create table {table}_copy (like {table})")
    connectors = [source(postgres, table_whitelist=table), sink(mysql, "my", topics=table)]
    connectors.append(sink(postgres, topics=table, table_name_format="public.${topic}_copy"))
    Worker(tmp_path, cluster, connectors).start()
    moment, day = datetime.datetime(2024, 1, 1, microsecond=1), datetime.timedelta(days=1)
    expected = (1, Decimal("1.5"), Decimal("1.23"), moment, day, "a  ", b"\0\xff", "10.0.0.1")
    wait_for_rows(mysql, f"select a, b, c, d, e, f, g, n from {table}", [expected])
    postgres.query(f"insert into {table} (id, h, i, o) values (2, 'NaN', '0044-03-15 BC', '-infinity')")
    postgres.query(f"update {table} set c = round(c, 127)")  # the scale of its field
    original = postgres.query(f"select t::text from {table} t order by id")
    wait_for_rows(postgres, f"select t::text from {table}_copy t order by id", original)


def test_names_are_never_sql(tmp_path, cluster, mysql, postgres):
    table, column = "a`b\"c'; drop table x; -- ?%\\", "d`e\"f'); -- $1 ? ä\\"

    def quoted(name, mark):
        return mark + name.replace(mark, mark * 2) + mark

    mysql.query(f"create table {quoted(table, '`')} (`select` serial primary key, {quoted(column, '`')} text)")
    mysql.query(f"insert into {quoted(table, '`')} values (1, 'x')")
    settings = dotted({"topics_regex": "odd.*", "pk_mode": "record_value", "pk_fields": "select"})
    settings |= {"insert.mode": "upsert", "table.name.format": f"to {table}"}
    cluster.create_topic("odd" + "".join(c if c.isalpha() or c == "-" else "_" for c in table))
    connectors = [sink(postgres) | settings, sink(mysql, "back") | settings]
    Worker(tmp_path, cluster, [source(mysql, table_whitelist=table, topic_prefix="odd"), *connectors]).start()
    wait_for_rows(mysql, f"select {quoted(column, '`')} from {quoted('to ' + table, '`')}", [("x",)])
    mark = '"'
    wait_for_rows(postgres, f"select {quoted(column, mark)} from {quoted('to ' + table, mark)}", [("x",)])


@pytest.mark.parametrize("server", ["mysql", "postgres", pytest.param("mariadb", marks=pytest.mark.long)])
def test_modes_read_each_change_once(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    database.query("create table modes (id int primary key, at timestamp(6) not null, price decimal(6,2))")
    database.query("insert into modes values " + ",".join(f"({n}, '2020-01-01 00:00:00.5', 1.25)" for n in range(25)))
    common = {"incrementing_column_name": "id", "timestamp_column_name": "at", "batch_max_rows": 4}
    tables = common | {"table_include_list": "modes.*", "table_poll_interval_ms": 200, "tasks_max": 2}
    query = {"query": "select m.* from modes m where id >= 0;", "numeric_mapping": "best_fit_eager_double"}
    connectors = [
        source(database, "time", mode="timestamp", topic_prefix="time-", **tables),
        source(database, "limit", mode="timestamp", topic_prefix="limit-", query_suffix="limit 7", **tables),
        source(database, "both", mode="timestamp+incrementing", topic_prefix="both-", **tables),
        source(database, "query", mode="timestamp+incrementing", topic_prefix="query", **query, **common),
        source(database, "bulk", mode="bulk", topic_prefix="bulk-", table_whitelist="modes", poll_interval_ms=10**8),
    ]
    worker = Worker(tmp_path, cluster, connectors).start()
    topics = ["time-modes", "limit-modes", "both-modes", "query"]
    for topic in [*topics, "bulk-modes"]:
        assert [row["id"] for row in payloads(cluster, topic, 25)] == list(range(25)), topic
    assert payloads(cluster, "query", 25)[0]["price"] == (1.25 if server == "postgres" else "fQ==")
    assert worker.stop() == 0
    database.query("update modes set at = '2020-01-01 00:00:00.500001' where id = 3")
    worker.start()
    for topic in topics:
        assert [row["id"] for row in payloads(cluster, topic, 26)] == [*range(25), 3], topic

    database.query("create table modes2 (id int primary key, at timestamp(6) not null default current_timestamp(6))")
    database.query("insert into modes2 (id) values (1)")
    assert payloads(cluster, "both-modes2", 1)[0]["id"] == 1
    eventually("two tasks", lambda: len(worker.tasks("both")) == 2)


@pytest.mark.parametrize("server", ["mysql", "postgres", pytest.param("mariadb", marks=pytest.mark.long)])
def test_sink_changes_rows_and_rejects_bad_ones_alone(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    for table in ("changes", "updates"):
        database.query(f"create table {table} (id int primary key, name varchar(3) not null)")
    database.query("insert into updates values (1, 'old')")
    records = [{"key": struct(id=n), "value": struct(name="long" if n in (5, 77) else "a")} for n in range(100)]
    records += [{"key": struct(id=1), "value": struct(name=name)} for name in ("b", "c", None)]
    records += [{"key": struct(id=n), "value": None} for n in range(2, 100) if n != 6]
    records += [{"key": struct(id=2), "value": struct(name="d", more=7)}, {"value": struct(name="key")}]
    cluster.create_topic("changes")
    cluster.produce("changes", records)
    common = {"topics": "changes", "pk_mode": "record_key", "errors_tolerance": "all"}
    letters = {"errors_deadletterqueue_topic_name": "bad", "errors_deadletterqueue_topic_replication_factor": 1}
    connectors = [
        sink(database, insert_mode="upsert", delete_enabled=True, auto_evolve=True, **common, **letters),
        sink(database, "update", insert_mode="update", table_name_format="updates", errors_log_enable=True, **common),
    ]
    Worker(tmp_path, cluster, connectors).start()
    expected = [(0, "a", None), (1, "c", None), (2, "d", 7), (6, "a", None)]
    wait_for_rows(database, "select * from changes order by id", expected)
    wait_for_rows(database, "select * from updates", [(1, "c")])
    assert [row["name"] for row in payloads(cluster, "bad", 4)] == ["long", "long", None, "key"]


def test_urls_select_tls_and_the_zone(tmp_path, cluster, mysql):
    mysql.query("create table zones (id serial primary key, at datetime not null default now())")
    mysql.query("insert into zones (at) values ('2024-07-01 02:00:00')")
    urls = {
        "tls": f"{mysql.url}?sslMode=VERIFY_CA&sslrootcert={mysql.log.parent}/data/ca.pem",
        "berlin": f"{mysql.url}?useSSL=false&allowPublicKeyRetrieval=true&serverTimezone=Europe/Berlin",
    }
    common = {"table_whitelist": "zones", "mode": "timestamp", "timestamp_column_name": "at"}
    connectors = [source(mysql, name, connection_url=url, topic_prefix=name, **common) for name, url in urls.items()]
    connectors[1]["db.timezone"] = "Europe/Berlin"
    mysql.query("flush privileges")  # The first login, without TLS, then needs the server's RSA key.
    Worker(tmp_path, cluster, connectors[::-1]).start()
    assert payloads(cluster, "tlszones", 1)[0]["at"] == 1719799200000
    assert payloads(cluster, "berlinzones", 1)[0]["at"] == 1719792000000


def test_record_without_a_schema_explains_itself(tmp_path, cluster, postgres):
    cluster.create_topic("plain")
    cluster.produce("plain", ['{"id": 1}'])
    settings = {"value.converter.schemas.enable": False}
    worker = Worker(tmp_path, cluster, [sink(postgres, topics="plain")], settings).start()
    eventually("the task fails", lambda: "offset 0 of plain-0: the value has no schema" in trace(worker, "sink"))


def test_a_column_that_cannot_exist_fails_the_task(tmp_path, cluster, mysql, postgres):
    cluster.create_topic("boxes")
    cluster.produce("boxes", [struct(xmin=1, XMIN=2)])
    worker = Worker(tmp_path, cluster, [sink(mysql, "a", topics="boxes"), sink(postgres, "b", topics="boxes")]).start()
    eventually("both fail", lambda: [task["state"] for name in "ab" for task in worker.tasks(name)] == ["FAILED"] * 2)
    assert "Duplicate column name 'XMIN'" in trace(worker, "a") and '"xmin" conflicts' in trace(worker, "b")


def test_the_guides_work(tmp_path, cluster, mysql, postgres):
    mysql.query("create table orders (id serial primary key, total decimal(6,2))")
    mysql.query("insert into orders values (1, 12.5)")
    changes = {"jdbc:mysql://localhost:3306/shop": mysql.url}
    changes |= {"jdbc:postgresql://localhost:5432/warehouse": postgres.url}
    changes |= {"=reader": f"={mysql.user}", "=writer": f"={postgres.user}", "=secret": f"={mysql.password}"}
    follow_guide(tmp_path, cluster, ["database-to-topic", "topic-to-database"], changes)
    wait_for_rows(postgres, "select * from orders", [(1, Decimal("12.5"))])


def test_a_failed_task_commits_what_it_has_written(tmp_path, cluster, postgres):
    """The settings are Aiven's."""
    cluster.create_topic("Shop.Items")
    cluster.produce("Shop.Items", [struct(Id=1)])
    own = {"insert_mode": "multi", "table_name_normalize": True, "sql_quote_identifiers": False}
    connector = sink(postgres, topics="Shop.Items", **own)
    worker = Worker(tmp_path, cluster, [connector], {"offset.flush.interval.ms": 10**8}).start()
    wait_for_rows(postgres, "select id from shop_items", [(1,)])
    cluster.produce("Shop.Items", [struct(Id="text")])
    eventually("the task fails", lambda: "offset 1 of Shop.Items-0" in trace(worker, "sink"))
    assert committed(cluster, "sink") == 1


def test_a_task_that_loses_its_partitions_in_an_outage_gives_up_its_batch(tmp_path, cluster):
    cluster.create_topic("late")
    cluster.produce("late", [struct(id=1)])
    connector = {"name": "sink", "connector.class": "JdbcSinkConnector", "topics": "late"}
    connector["connection.url"] = f"jdbc:postgresql://127.0.0.1:{ports(1)[0]}/absent"
    settings = {"consumer.max.poll.interval.ms": 1000, "consumer.heartbeat.interval.ms": 200}
    first = Worker(tmp_path / "first", cluster, [connector], settings).start()
    eventually("the task repeats its batch", lambda: "cannot connect" in trace(first, "sink"))
    expect_alerts([first.url], "KlammConnectorFailing")
    Worker(tmp_path / "second", cluster, [connector], settings).start()
    eventually("it gives the batch up", lambda: "the consumer group has removed the task" in first.output())


def test_check_reports_what_the_database_says(tmp_path, cluster, mysql, postgres):
    mysql.query("create table checked (id int, name text)")
    files = [
        source(mysql, "a", connection_password="wrong-secret"),
        source(postgres, "b", connection_url=postgres.url + "x"),
        source(mysql, "c", table_whitelist="checked,chekced", incrementing_column_name="id"),
        source(mysql, "d", table_whitelist="checked", incrementing_column_name="number"),
        source(mysql, "e", query="select nothing from checked", topic_prefix="e"),
        source(mysql, "f", connection_url=mysql.url + "?sslMode=VERIFY_IDENTITY"),
        sink(postgres, topics="absent", auto_create=False, insert_mode="upsert"),
    ]
    command = [program("klamm-worker"), "--check", *Worker(tmp_path, cluster, files).files]
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == 2 and "-secret" not in result.stderr
    for text in [
        "Access denied",
        'database "testx" does not exist',
        "the table chekced does not exist. The user can see these: ",
        "allows NULL in id",
        "has no integer column number. Its integer columns: id",
        "Unknown column 'nothing'",
        "certificate",
        "the table public.absent does not exist",
        "must be record_key, record_value or kafka for upsert",
    ]:
        assert text in result.stderr


@pytest.mark.long
def test_large_table_arrives_once_through_outages_in_little_memory(tmp_path, cluster, mysql, postgres):
    count = 100_000
    mysql.query("create table digits (d int)")
    mysql.query("insert into digits values " + ",".join(f"({n})" for n in range(10)))
    mysql.query("create table large (id serial primary key, at datetime not null, body text)")
    digits = ", ".join(f"digits d{n}" for n in range(5))
    mysql.query(f"insert into large (at, body) select '2020-01-01', repeat('x', 2000) from {digits}")
    reader = source(mysql, table_whitelist="large", mode="timestamp", timestamp_column_name="at")
    worker = Worker(tmp_path, cluster, [reader, sink(postgres, topics="large", pk_mode="kafka", insert_mode="upsert")])
    worker.start()

    def wait_for(least):
        eventually(f"{least} rows", lambda: rows(postgres, "select count(*) from large")[0][0] >= least, 600)

    wait_for(1000)
    assert worker.stop() == 0
    worker.start()
    eventually("the source has its task", lambda: worker.tasks("source"))
    mysql.kill()
    eventually("the source shows the cause", lambda: "cannot connect" in trace(worker, "source"))
    expect_alerts([worker.url], "KlammConnectorFailing")
    mysql.start()
    postgres.signal(signal.SIGINT)
    eventually("PostgreSQL has stopped", lambda: not postgres.is_running())
    mysql.query("insert into large (at) values ('2021-01-01')")
    eventually("the sink shows the cause", lambda: "cannot connect" in trace(worker, "sink"))
    expect_alerts([worker.url], "KlammConnectorFailing")
    postgres.start()
    wait_for_rows(postgres, "select count(*) from large where body is null", [(1,)])
    assert postgres.query("select count(*), count(distinct id) from large") == [(count + 1, count + 1)]
    assert worker.resident_mib("VmHWM") < 150, "the table has 200 MB"

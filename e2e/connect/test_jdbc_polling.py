"""With default settings, a topic has each row of its polled table once, and with the right time."""

import json
from collections import Counter

import pytest
from harness import Worker, eventually
from jdbc.source_cases import KEYED
from test_jdbc import payloads, sink, source, trace, wait_for_rows

SERVERS = ["postgres", "mysql", pytest.param("mariadb", marks=pytest.mark.long)]
MYSQL_SERVERS = SERVERS[1:]
ORDER = {"incrementing_column_name": "id", "timestamp_column_name": "at"}
NOON = 1719835200000
OPEN = []


def close_transactions():
    while OPEN:
        OPEN.pop().close()


@pytest.fixture
def database(server, request):
    """Has no tables, and the user `reader`, which may only select."""
    found = request.getfixturevalue(server)
    request.addfinalizer(close_transactions)
    if server == "postgres":
        found.query("drop schema public cascade; create schema public; grant usage on schema public to public")
        if not found.query("select 1 from pg_roles where rolname = 'reader'"):
            found.query(f"create user reader password '{found.password}'")
        found.query("alter default privileges in schema public grant select on tables to reader")
        return found

    for (table,) in found.query("show tables"):
        found.query(f"drop table {table}")
    found.query(f"create user if not exists reader identified by '{found.password}'")
    found.query("grant select on test.* to reader")
    found.query("set global time_zone = '+02:00'")
    return found


def reader(database, name, **settings):
    """Writes the topic NAME for a query, and NAME-TABLE for a table."""
    own = {"connection_user": "reader", "topic_prefix": name + "-" * ("query" not in settings)}
    return source(database, name, **own | ORDER | settings)


def begin(database, *statements):
    """Returns a function that runs more statements in the transaction."""
    connection = database.connect()
    OPEN.append(connection)

    def run(*more):
        for sql in more:
            connection.cursor().execute(sql)

    run("begin", *statements)
    return run


def create(database, table, key="primary key", time="timestamp(6)"):
    now = "current_timestamp" + time.removeprefix("timestamp")
    number = "serial" if key else "int not null default 0"
    database.query(f"create table {table} (id {number} {key}, at {time} not null default {now}, n int)")


def insert(number, table="orders"):
    return f"insert into {table} (n) values ({number})"


def insert_many(database, first, count):
    database.query("insert into orders (n) values " + ",".join(f"({n})" for n in range(first, first + count)))


def expect(cluster, topics, numbers):
    for topic in topics:
        found = Counter(row["n"] for row in payloads(cluster, topic, len(numbers)))
        assert (found - Counter(numbers), Counter(numbers) - found) == ({}, {}), topic


@pytest.mark.parametrize("server", SERVERS)
def test_a_late_commit_arrives_once_in_each_mode_and_through_a_restart(tmp_path, cluster, database):
    create(database, "orders")
    create(database, "other")
    database.query(insert(1))
    modes = {"ids": "incrementing", "time": "timestamp", "both": "timestamp+incrementing"}
    connectors = [reader(database, name, mode=mode, table_whitelist="orders") for name, mode in modes.items()]
    connectors += [reader(database, f"q{n}", mode=mode, query="select * from orders") for n, mode in modes.items()]
    topics = [f"{name}-orders" for name in modes] + [f"q{name}" for name in modes]

    unrelated = begin(database, insert(0, "other"), "select * from orders")
    worker = Worker(tmp_path, cluster, connectors).start()
    expect(cluster, topics, [1])

    first, second, aborted = (begin(database, insert(number)) for number in (2, 3, 99))
    database.query(insert(4))
    expect(cluster, topics, [1, 4])
    first("commit")
    expect(cluster, topics, [1, 2, 4])

    assert worker.stop() == 0
    second("commit")
    aborted("rollback")
    third = begin(database, insert(5))
    database.query(insert(6))
    worker.start()
    expect(cluster, topics, [1, 2, 3, 4, 6])

    # PostgreSQL gives this row the time at which its transaction began.
    unrelated(insert(7), "commit")
    expect(cluster, topics, [1, 2, 3, 4, 6, 7])

    worker.kill()
    third("commit")
    database.query(insert(8))
    worker.start()
    for topic in topics:
        eventually(topic, lambda topic=topic: {5, 8} <= {row["n"] for row in payloads(cluster, topic, 8)})
        found = Counter(row["n"] for row in payloads(cluster, topic, 8))
        assert set(found - Counter(range(1, 9))) <= {7}, "a kill repeats only the last batch"


@pytest.mark.parametrize("server", SERVERS[:1])
def test_a_row_that_leaves_its_second_hides_no_late_one(tmp_path, cluster, database):
    database.query("create table named (name varchar(9) primary key, at timestamp(0) not null, n int)")
    database.query("insert into named values ('a', '2024-01-01 10:00:00', 1)")
    Worker(tmp_path, cluster, [reader(database, "t", mode="timestamp")]).start()
    expect(cluster, ["t-named"], [1])

    late = "insert into named values ('b', '2024-01-01 10:00:00', 2)"
    begin(database, late, "update named set at = '2024-01-01 10:00:01', n = 3 where name = 'a'", "commit")
    expect(cluster, ["t-named"], [1, 2, 3])


@pytest.mark.parametrize("server", SERVERS)
def test_times_of_the_application_and_of_whole_seconds(tmp_path, cluster, database):
    create(database, "keyed", time="timestamp(0)")
    create(database, "keyless", key="", time="timestamp(0)")
    query = "select at, n, current_timestamp(6) as seen from keyless"
    connectors = [reader(database, "t", mode="timestamp"), reader(database, "q", mode="timestamp", query=query)]

    def write(second, number):
        for table in ("keyed", "keyless"):
            database.query(f"insert into {table} (at, n) values ('2024-01-01 10:00:{second}', {number})")

    write(30, 1)
    worker = Worker(tmp_path, cluster, connectors).start()
    expect(cluster, ["t-keyed", "t-keyless", "q"], [1])
    write(20, 2)
    expect(cluster, ["t-keyed", "t-keyless", "q"], [1, 2])

    assert worker.stop() == 0
    write(30, 1)
    for table in ("keyed", "keyless"):
        database.query(f"update {table} set n = 3, at = at where n = 2")  # its time stays, so it is not sent again
    worker.start()
    expect(cluster, ["t-keyed"], [1, 1, 2])
    expect(cluster, ["t-keyless"], [1, 1, 2])
    # No column tells the two rows of this time apart, so it sends both.
    expect(cluster, ["q"], [1, 1, 1, 2])

    write(40, 4)
    expect(cluster, ["q"], [1, 1, 1, 2, 4])
    expect(cluster, ["t-keyed", "t-keyless"], [1, 1, 2, 4])


@pytest.mark.parametrize("mode", ["incrementing", pytest.param("timestamp+incrementing", marks=pytest.mark.long)])
@pytest.mark.parametrize("server", SERVERS)
def test_a_full_overlap_waits_for_a_writer_and_for_no_other(tmp_path, cluster, database, mode):
    create(database, "orders")
    create(database, "other")
    unrelated = begin(database, insert(0, "other"), "select * from orders")
    begin(database, insert(-1))("rollback")
    insert_many(database, 0, 12_000)
    connector = reader(database, "t", mode=mode, table_whitelist="orders")
    worker = Worker(tmp_path, cluster, [connector]).start()
    eventually("the rows arrive", lambda: cluster.consume("t-orders") and cluster.count("t-orders") == 12_000)

    slow = begin(database, insert(12_000))
    insert_many(database, 12_001, 12_000)
    eventually("rows overtake it", lambda: cluster.count("t-orders") > 12_000)
    assert worker.stop() == 0
    worker.start()
    if mode != "incrementing":
        eventually("the status says so", lambda: "wait for an open transaction" in trace(worker, "t"))

    slow("commit")
    expect(cluster, ["t-orders"], range(24_001))
    eventually("the status is clean", lambda: not trace(worker, "t"))
    unrelated("commit")


@pytest.mark.parametrize("server", SERVERS)
def test_a_transaction_can_outlast_the_overlap(tmp_path, cluster, database):
    create(database, "orders")
    slow = begin(database, insert(0))
    worker = Worker(tmp_path, cluster, [reader(database, "t", klamm_poll_overlap_ms=1)]).start()
    begin(database, insert(-1))("rollback")
    for number in range(1, 9):
        database.query(insert(number))
        payloads(cluster, "t-orders", number)

    slow("commit")
    expect(cluster, ["t-orders"], range(9))
    eventually("the gap is given up", lambda: "overlap" not in str(worker.call("GET", "/connectors/t/offsets")))


@pytest.mark.parametrize("server", SERVERS)
def test_ids_that_start_again_skip_no_row_and_other_changes_repeat_none(tmp_path, cluster, database, server):
    truncate = "truncate {}" + " restart identity" * (server == "postgres")
    rewrite = "vacuum full {}" if server == "postgres" else "optimize table {}"
    # What happens while the worker is down, and how many rows follow.
    changes = {
        "passed": ([truncate], 4),
        "behind": ([truncate], 1),
        "dropped": (["drop table {}", "create table {} (id serial primary key, at timestamp(6) null, n int)"], 5),
        "deleted": (["delete from {} where id <> 2", rewrite], 1),
        "updated": (["update {} set n = 0"], 1),
    }
    for table in changes:
        create(database, table)
        for number in range(3):
            database.query(insert(number, table))
    worker = Worker(tmp_path, cluster, [reader(database, "t")]).start()
    expect(cluster, [f"t-{table}" for table in changes], range(3))

    assert worker.stop() == 0
    for table, (statements, count) in changes.items():
        for sql in [*statements, *(insert(3 + number, "{}") for number in range(count))]:
            database.query(sql.format(table))
    worker.start()
    for table, (_, count) in changes.items():
        expect(cluster, [f"t-{table}"], range(3 + count))

    database.query(truncate.format("passed"))
    database.query(insert(7, "passed"))
    expect(cluster, ["t-passed"], range(8))
    assert not trace(worker, "t")


@pytest.mark.parametrize("server", MYSQL_SERVERS)
def test_a_timestamp_does_not_depend_on_the_zone_of_the_server(tmp_path, cluster, database):
    def write(id):
        database.query(f"insert into orders values ({id}, from_unixtime({NOON // 1000 + id}), 0)")

    create(database, "orders")
    create(database, "copy")
    write(1)
    connector = reader(database, "t", mode="timestamp", table_whitelist="orders")
    worker = Worker(tmp_path, cluster, [connector, sink(database, topics="t-orders", table_name_format="copy")]).start()
    payloads(cluster, "t-orders", 1)

    assert worker.stop() == 0
    database.query("set global time_zone = '-05:00'")
    write(2)
    worker.start()
    assert [row["at"] for row in payloads(cluster, "t-orders", 2)] == [NOON + 1000, NOON + 2000]
    instants = "select id, unix_timestamp(at) from {} order by id"
    wait_for_rows(database, instants.format("copy"), database.query(instants.format("orders")))


@pytest.mark.parametrize("server", ["mysql"])
def test_connectors_that_have_shifted_times_go_on_unless_a_key_has_one(tmp_path, cluster, database):
    """With db.timezone=UTC they write the times and offsets of f4136dd8."""
    create(database, "orders")
    database.query("create table copy (id bigint, at timestamp(6) not null, n int, primary key (id, at))")
    database.query("insert into orders values (1, '2024-07-01 14:00:00', 1)")
    keyed = reader(database, "keyed", table_whitelist="orders") | KEYED
    plain = keyed | {"name": "plain", "topic.prefix": "plain-", "transforms.k.fields": "id"}
    copy = sink(database, topics="keyed-orders", table_name_format="copy")
    former = {"db.timezone": "UTC"}
    worker = Worker(tmp_path, cluster, [one | former for one in (keyed, plain, copy)]).start()
    wait_for_rows(database, "select n from copy", [(1,)])
    payloads(cluster, "plain-orders", 1)
    assert worker.stop() == 0

    database.query("insert into orders values (2, '2024-07-01 14:00:01', 2)")
    worker = Worker(tmp_path, cluster, [keyed, plain, copy]).start()
    assert [row["at"] for row in payloads(cluster, "plain-orders", 2)] == [NOON + 7_200_000, NOON + 1000]
    for name, connector in [("keyed", keyed), ("sink", copy)]:
        eventually(f"{name} stops", lambda name=name: "Set db.timezone=UTC" in trace(worker, name))
        worker.call("PUT", f"/connectors/{name}/config", connector | former)

    wait_for_rows(database, "select * from copy order by id", database.query("select * from orders order by id"))
    keys = [json.loads(record.key())["payload"] for record in cluster.consume("keyed-orders")]
    assert [key["at"] - NOON for key in keys] == [7_200_000, 7_201_000]

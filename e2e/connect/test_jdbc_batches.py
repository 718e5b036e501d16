"""The sink merges changes or sends them together. The result is that of one statement for each record."""

import random
from contextlib import ExitStack, closing

import pytest
from cdc.databases import start_database
from debezium.events import field, record
from harness import Worker, eventually
from jdbc.link import Link
from replication.driver import Replication
from replication.replicas import DatabaseCopy
from replication.sources import ShortestCdc
from sink_helpers import DEAD_LETTERS, SHORT_SESSIONS, committed
from test_jdbc import sink, struct, wait_for_rows

SERVERS = ["postgres", "mariadb", pytest.param("mysql", marks=pytest.mark.long)]
KEYS = 30
UNCHANGED = "__debezium_unavailable_value"
TEXTS = ["a", "", "NULL", "it's", 'a "b", {c}', "\\", "\\'; --", "?`", "😀 é", "a\nb\t", " ", None]
# The column `step` has the name of a variable in the sink's loop.
COLUMNS = "id int primary key, n int, step varchar(20)"


class Case:
    """A table for the sink, and one for single statements. TABLE stands for either in `setup`."""

    def __init__(self, columns=COLUMNS, setup=(), mode="upsert", is_watched=False, is_clean=True, **makers):
        """A clean case has no record that needs a statement of its own. `makers` shape the random changes."""
        self.columns, self.setup, self.mode = columns, setup, mode
        self.is_watched, self.is_clean = is_watched, is_clean
        self.deletes = makers.get("deletes", 0.12)
        self.text = makers.get("text", lambda pick: pick.choice(TEXTS))
        self.n = makers.get("n", lambda pick, offset: offset)
        self.key = makers.get("key", lambda pick, id: id)

    def create(self, database, table):
        options = "" if database.kind == "postgres" else "character set utf8mb4"
        database.query(f"create table {table} ({self.columns}) {options}")
        rows = ", ".join(f"({id}, {-1 - id}, 'old')" for id in range(KEYS))
        database.query(f"insert into {table} (id, n, step) values {rows}")
        for statement in self.setup:
            database.query(statement.replace("TABLE", table))
        watch(database, table, self.is_watched)

    def changes(self, seed, count, first=0):
        """Each is a key and a row, which is None for a delete. Small keys are hot."""
        pick = random.Random(seed)
        for offset in range(first, first + count):
            id = self.key(pick, int((KEYS + 5) * pick.random() ** 2))
            yield id, None if pick.random() < self.deletes else {"n": self.n(pick, offset), "step": self.text(pick)}


def watch(database, table, has_triggers):
    """Each change of the table becomes a row of its log."""
    database.query(f"create table if not exists {table}_log (place serial, what varchar(6), id int, n int)")
    for what, row in {"insert": "new", "update": "new", "delete": "old"}.items() if has_triggers else ():
        body = f"insert into {table}_log (what, id, n) values ('{what}', {row}.id, {row}.n)"
        if database.kind == "postgres":
            function = f"create function {table}_{what}() returns trigger language plpgsql"
            database.query(f"{function} as $$begin {body}; return null; end$$")
            body = f"execute function {table}_{what}()"
        database.query(f"create trigger {table}_{what} after {what} on {table} for each row {body}")


def as_records(changes):
    fields = [field("n", "int32"), field("step", "string")]
    return [{"key": struct(id=id), "value": row and record(fields, row)} for id, row in changes]


def apply_singly(database, table, changes, mode="upsert"):
    """Returns the offsets of the changes that the database refuses."""
    refused = []
    with closing(database.connect()) as connection:
        cursor = connection.cursor()
        for offset, (id, row) in enumerate(changes):
            values = {name: value for name, value in (row or {}).items() if value != UNCHANGED}
            cursor.execute(f"select 1 from {table} where id = {int(id)}")
            if row is None:
                sql = f"delete from {table} where id = {int(id)}"
            elif cursor.fetchall() or mode == "update":
                sql = f"update {table} set {', '.join(f'{name} = %s' for name in values)} where id = {int(id)}"
            else:
                sql = f"insert into {table} (id, {', '.join(values)}) values ({int(id)}{', %s' * len(values)})"

            try:
                cursor.execute(sql, tuple(values.values()))
            except Exception as error:
                assert any(word in str(error).lower() for word in ("constraint", "too long", "duplicate")), error
                refused.append(offset)
    return refused


def copy(database, name, case, **more):
    own = {"insert_mode": case.mode, "pk_mode": "record_key", "delete_enabled": True, "auto_create": False}
    letters = DEAD_LETTERS | {"errors.deadletterqueue.topic.name": f"{name}_dead"}
    letters["errors.deadletterqueue.context.headers.enable"] = True
    return sink(database, name, topics=name, **own, **more) | letters


def dead_offsets(cluster, name):
    return [int(dict(one.headers())["__connect.errors.offset"]) for one in cluster.consume(f"{name}_dead")]


def contents(database, table):
    """The database chooses the order of the different keys in one update or delete."""
    children = database.query(f"select * from {table}_child order by id") if "parent" in table else []
    log = database.query(f"select what, id, n from {table}_log order by id, place")
    return database.query(f"select * from {table} order by id"), log, children


def children(action):
    columns = f"id int primary key, foreign key (id) references TABLE (id) on delete {action}"
    rows = "select id from TABLE where mod(id, 4) = 3"
    return [f"create table TABLE_child ({columns})", f"insert into TABLE_child {rows}"]


def few_numbers(pick, _offset):
    return pick.randrange(300)


def often_unchanged(pick):
    return pick.choice(["a", "b", UNCHANGED])


def rarely(usual, odd):
    return lambda pick, *more: odd if pick.random() < 0.02 else usual(pick, *more)


TRIGGER = Case(is_watched=True)
CASES = {
    "alone": Case(),
    "triggered": TRIGGER,
    "updated": Case(mode="update", is_watched=True),
    "parent": Case(setup=children("cascade")),
    "kept_parent": Case(setup=children("restrict"), is_clean=False),
    "child": Case(
        setup=[
            "create table TABLE_numbers (n int primary key)",
            "insert into TABLE_numbers select n from TABLE union select id from TABLE",
            "alter table TABLE add foreign key (n) references TABLE_numbers (n)",
        ],
        n=rarely(lambda pick, _: pick.randrange(5), 77),
        is_clean=False,
    ),
    "twice_unique": Case(setup=["create unique index TABLE_n on TABLE (n)"]),
    "colliding": Case(setup=["create unique index TABLE_n on TABLE (n)"], n=few_numbers, is_clean=False),
    "reset": Case(f"{COLUMNS}, own int default 1", ["update TABLE set own = 2"]),
    "partial": Case(text=often_unchanged, key=lambda _, id: id % KEYS, deletes=0),
    "orphaned": Case(text=often_unchanged, is_clean=False),
    "too_long": Case(text=rarely(lambda _: "a", "x" * 21), is_clean=False),
    "checked": Case(f"{COLUMNS}, check (n <> -99)", n=rarely(lambda _, n: n, -99), is_clean=False),
    "spelled": Case(key=lambda pick, id: pick.choice([str(id), f"0{id}"]), is_clean=False),
}


@pytest.mark.parametrize("server", SERVERS)
def test_a_batch_has_the_result_of_its_single_records(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    refused, sinks = {}, []
    with ExitStack() as stack:
        links = {name: stack.enter_context(Link(database)) for name in CASES}
        for seed, (name, case) in enumerate(CASES.items()):
            changes = list(case.changes(seed, 400))
            for table in (name, f"{name}_single"):
                case.create(database, table)
            refused[name] = apply_singly(database, f"{name}_single", changes, case.mode)

            cluster.create_topic(name)
            cluster.produce(name, as_records(changes))
            sinks.append(copy(database, name, case, connection_url=links[name].url))
        worker = Worker(tmp_path, cluster, sinks).start()

        for name, case in CASES.items():
            worker.wait_until(f"{name} has all records", lambda name=name: committed(cluster, name) == 400)
            assert contents(database, name) == contents(database, f"{name}_single"), name
            assert dead_offsets(cluster, name) == refused[name], name
            assert not case.is_clean or links[name].trips < 70, name
    writes = "select id, n from {}_log where what <> 'delete' order by place"
    assert database.query(writes.format("triggered")) == database.query(writes.format("triggered_single"))
    assert [name for name in CASES if refused[name]] == ["kept_parent", "child", "colliding", "too_long", "checked"]


def statistic(postgres, worker, table, name):
    """A session reports its counts when it ends."""
    assert worker.stop() == 0
    others = "select from pg_stat_activity where backend_type = 'client backend' and pid <> pg_backend_pid()"
    eventually("the sessions end", lambda: not postgres.query(others))
    return postgres.query(f"select {name} from pg_stat_user_tables where relname = '{table}'")[0][0]


def test_changes_are_merged_only_while_nothing_watches(tmp_path, cluster, postgres):
    names = ["unwatched", "later", "published"]
    changes = list(TRIGGER.changes(1, 600))
    for table in [*names, "later_single"]:
        Case().create(postgres, table)
    postgres.query("create publication watching for table published")
    cluster.create_topic("hot")
    cluster.produce("hot", as_records(changes[:300]))
    sinks = [copy(postgres, name, Case(), table_name_format=name) | {"topics": "hot"} for name in names]
    worker = Worker(tmp_path, cluster, sinks).start()
    eventually("the first half is written", lambda: committed(cluster, "later") == 300)

    apply_singly(postgres, "later_single", changes[:300])
    for table in ("later", "later_single"):
        watch(postgres, table, has_triggers=True)
    apply_singly(postgres, "later_single", changes[300:])
    cluster.produce("hot", as_records(changes[300:]))
    eventually("all is written", lambda: all(committed(cluster, name) == 600 for name in names))

    assert contents(postgres, "later") == contents(postgres, "later_single")
    assert contents(postgres, "unwatched")[0] == contents(postgres, "later_single")[0]
    assert statistic(postgres, worker, "unwatched", "n_tup_upd") < 150
    assert postgres.query("select n_tup_upd > 400 from pg_stat_user_tables where relname = 'published'") == [(True,)]


def test_a_user_without_plpgsql_and_a_pool_get_the_same_rows(tmp_path, cluster, postgres):
    changes = list(TRIGGER.changes(2, 200))
    for table in ("limited", "pooled", "limited_single"):
        TRIGGER.create(postgres, table)
    apply_singly(postgres, "limited_single", changes)
    postgres.query(
        f"create user limited password '{postgres.password}'; revoke usage on language plpgsql from public;"
        "grant all on all tables in schema public to limited; grant all on all sequences in schema public to limited"
    )
    cluster.create_topic("limited")
    cluster.produce("limited", as_records(changes))
    pooled = copy(postgres, "pooled", TRIGGER, connection_url=f"{postgres.url}?prepareThreshold=0")
    pooled |= {"topics": "limited", "table.name.format": "pooled"}
    Worker(tmp_path, cluster, [copy(postgres, "limited", TRIGGER, connection_user="limited"), pooled]).start()

    for name in ("limited", "pooled"):
        eventually(f"{name} has all records", lambda name=name: committed(cluster, name) == 200)
        assert contents(postgres, name) == contents(postgres, "limited_single")


def test_deletes_do_not_go_on_scanning_a_new_table(tmp_path, cluster, postgres):
    postgres.query(f"create table growing ({COLUMNS}) with (autovacuum_enabled = false)")
    changes = [(id - 5, None) if id % 50 == 49 else (id, {"n": id, "step": "a"}) for id in range(40_000)]
    cluster.create_topic("growing")
    cluster.produce("growing", as_records(changes))
    worker = Worker(tmp_path, cluster, [copy(postgres, "growing", Case(), consumer_override_max_poll_records=400)])
    worker.start().wait_until("all is written", lambda: committed(cluster, "growing") == len(changes))

    # A scan in each batch reads 2,000,000 rows.
    assert statistic(postgres, worker, "growing", "seq_tup_read") < 300_000


@pytest.mark.long
@pytest.mark.parametrize("server", SERVERS)
def test_kills_leave_the_result_of_single_records(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    cases = {f"killed_{name}": CASES[name] for name in ("alone", "triggered", "parent", "twice_unique", "reset")}
    changes = list(TRIGGER.changes(5, 3000))
    for name, case in cases.items():
        for table in (name, f"{name}_single"):
            case.create(database, table)
        apply_singly(database, f"{name}_single", changes)

    cluster.create_topic("killed")
    sinks = [copy(database, name, case, table_name_format=name) | {"topics": "killed"} for name, case in cases.items()]
    settings = SHORT_SESSIONS | {"consumer.max.poll.records": 100}
    worker = Worker(tmp_path, cluster, sinks, settings).start()
    for end in range(1000, 3001, 1000):
        cluster.produce("killed", as_records(changes[end - 1000 : end]))
        newest = f"select 1 from killed_triggered where n >= {end - 1000}"
        eventually("the sinks are writing", lambda newest=newest: database.query(newest), pause=0.01)
        worker.kill()
        worker.start()

    for name in cases:
        worker.wait_until(f"{name} has all records", lambda name=name: committed(cluster, name) == len(changes))
        (rows, log, kept), (single_rows, single_log, single_kept) = (
            contents(database, table) for table in (name, f"{name}_single")
        )
        assert (rows, kept) == (single_rows, single_kept) and not dead_offsets(cluster, name), name

        # A repeated record is seen again.
        seen = iter(log)
        assert all(change in seen for change in single_log), name


@pytest.mark.long
@pytest.mark.parametrize("server", ["postgres", "mariadb"])
def test_random_changes_reach_copies_with_triggers_and_constraints(tmp_path, cluster, server):
    database = start_database(tmp_path / "database", server)
    source = ShortestCdc(tmp_path, cluster, database)
    pipeline = Replication(tmp_path, source, database)
    pipeline.replicas = [pair for pair in pipeline.replicas if isinstance(pair[1], DatabaseCopy)]
    pipeline.start()
    pipeline.wait_until_equal()

    # The source can change each of its columns, so the constraints get one of their own.
    database.query("create table owners (id int primary key)")
    database.query("create table seen (place serial)")
    body = "insert into seen values (default)"
    if server == "postgres":
        database.query(f"create function see() returns trigger language plpgsql as 'begin {body}; return null; end'")
        body = "execute function see()"
    for _, replica in pipeline.replicas:
        database.query(f"alter table {replica.name} add owner int unique")
        database.query(f"alter table {replica.name} add foreign key (owner) references owners (id)")
        database.query(f"create trigger {replica.name} after update on {replica.name} for each row {body}")

    pipeline.run([source.crash, source.crash, pipeline.rewind_sinks])
    pipeline.wait_until_repaired()
    wait_for_rows(database, "select distinct 1 from seen", [(1,)])

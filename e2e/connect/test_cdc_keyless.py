"""The rows of a table without a key reach keyed copies once, and never stop the other tables."""

import re
from collections import Counter

import pytest
from cdc.connectors import (
    NO_SCHEMAS,
    failure,
    qualified,
    resync,
    shortest_connector,
    stored_offsets,
    wait_until_healthy,
)
from cdc.databases import numbers, start_database
from cdc.relay import Relay, tag, tag_sql
from debezium.outbox import ROUTER
from harness import Worker, eventually, klamm
from jdbc.common import SINK, login
from sink_helpers import trace
from table_readers import pyiceberg, sink
from test_carried_values import TRANSFORMS, UNWRAP

PARTITIONS = {"topic.creation.default.partitions": 3, "topic.creation.default.replication.factor": 1}


class Replicas:
    """A source without a table list, and a JDBC copy and a lake of all its topics."""

    def __init__(self, folder, cluster, kind="postgres"):
        self.folder, self.cluster = folder, cluster
        self.database = start_database(folder / "database", kind)
        self.target = start_database(folder / "target", kind)
        self.run("create table items (id int primary key)", "insert into items values (1)")

        self.source = shortest_connector(self.database, [])
        del self.source["table.include.list"]
        topics = {"topics.regex": rf"db\.{qualified(self.database, '(.*)')}"}

        self.copy = SINK | login(self.target, self.target.url, "") | topics | UNWRAP | {"name": "copy"}
        self.copy |= {"insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": True}
        self.copy |= {"auto.create": True, "auto.evolve": True}
        self.copy |= {"transforms": "unwrap,name", "transforms.name.type": f"{TRANSFORMS}RegexRouter"}
        self.copy |= {"transforms.name.regex": topics["topics.regex"], "transforms.name.replacement": "$1"}
        self.lake = sink("", folder / "lake", name="lake", table_mode="changes") | topics
        del self.lake["topics"]
        self.sinks = [self.copy, self.lake]

    def run(self, *statements):
        for statement in statements:
            self.database.query(statement)

    def start(self, converters=NO_SCHEMAS, program=None):
        settings = converters | {"consumer.metadata.max.age.ms": 500}
        self.worker = Worker(self.folder / "worker", self.cluster, [self.source, *self.sinks], settings)
        self.worker.command[0] = program or self.worker.command[0]
        self.worker.start()

    def topic(self, table):
        return f"db.{qualified(self.database, table)}"

    def read(self, name, table, columns):
        if name == "copy":
            return self.target.query(f"select {columns} from {table}")
        rows = pyiceberg(str(self.folder / "lake/tables" / self.topic(table)))
        return [tuple(row[column] for column in columns.split(", ")) for row in rows]

    def wait_until_equal(self, table, columns, select=None):
        expected = Counter(self.database.query(f"select {select or columns} from {table}"))

        def are_equal():
            if errors := "".join(failure(self.worker, one["name"]) for one in [self.source, *self.sinks]):
                raise RuntimeError(errors)
            for name in (one["name"] for one in self.sinks):
                try:
                    found = Counter(self.read(name, table, columns))
                except Exception as error:  # before the table or a column exists
                    raise AssertionError(f"{name}: {error}") from error
                assert found == expected, f"{name} has {found - expected} for {expected - found}"[:1000]
            return True

        eventually(f"the copies of {table} are equal", are_equal, 90)

    def wait_for_notice(self, text):
        eventually(f"the source says {text}", lambda: text in trace(self.worker, "source"))

    def expect_refusal(self, table, reason):
        for command, *options in (["resync", "--execute"], ["verify"]):
            result = klamm("connect", command, "source", table, *options, "--url", self.worker.url, check=False)
            assert result.returncode != 0 and reason in " ".join((result.stdout + result.stderr).split()), result

    def name_held_table(self, converters=NO_SCHEMAS):
        """Does what the notice says."""
        names = re.search(r"add (\S+) to table.include.list", trace(self.worker, "source"))[1]
        self.worker.stop()
        self.source["table.include.list"] = f".*,{names}"
        self.start(converters)


@pytest.fixture
def replicas(tmp_path, cluster):
    return Replicas(tmp_path, cluster)


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_keyed_copies_get_each_row_once(tmp_path, cluster, kind):
    replicas = Replicas(tmp_path, cluster, kind)
    replicas.source |= PARTITIONS
    replicas.run("create table log (n int, note text)")
    replicas.run(f"insert into log select n % 1000, 'same' from {numbers(replicas.database, 1, 2500)}")
    replicas.start()
    replicas.wait_until_equal("log", "n, note")

    replicas.run("insert into log values (1, 'same'), (1, 'same'), (null, null)")
    replicas.wait_until_equal("log", "n, note")
    replicas.worker.kill()
    replicas.run("insert into log values (2, 'while it was down')")
    replicas.worker.start()
    replicas.wait_until_equal("log", "n, note")

    resync(replicas.worker, replicas.database, ["log"])
    replicas.run("insert into log values (3, 'after a resync')")
    replicas.wait_until_equal("log", "n, note")
    assert len(cluster.consume(replicas.topic("log"))) > 5000
    wait_until_healthy(replicas.worker)

    replicas.run("truncate log", "insert into log values (4, 'after a truncate')")
    replicas.wait_for_notice("TRUNCATE")
    resync(replicas.worker, replicas.database, ["log"], ["copy", "lake"])
    replicas.wait_until_equal("log", "n, note")


@pytest.mark.parametrize("key", ["primary key (n)", "id bigint generated always as identity primary key"])
def test_a_table_gets_its_key_later_under_avro(replicas, key):
    converters = {}
    for part in ("key", "value"):
        converters[f"{part}.converter"] = "io.confluent.connect.avro.AvroConverter"
        converters[f"{part}.converter.schema.registry.url"] = replicas.cluster.registry
    replicas.lake["schema.registry.url"] = replicas.cluster.registry
    replicas.start(converters)
    replicas.wait_until_equal("items", "id")

    replicas.run("create table moved as select n, 'old' as note from generate_series(1, 5) n")
    replicas.wait_until_equal("moved", "n, note")
    replicas.run(f"alter table moved add {key}", "update moved set note = 'new' where n = 2")
    replicas.wait_until_equal("moved", "n, note")

    replicas.run("delete from moved where n = 3", "insert into moved (n, note) values (6, 'keyed')")
    replicas.wait_until_equal("moved", "n, note")
    wait_until_healthy(replicas.worker)
    klamm("connect", "verify", "source", "--url", replicas.worker.url)


def test_a_table_that_gets_its_key_while_the_source_is_down_keeps_no_older_insert(replicas):
    replicas.run("create table log (n int not null, note text)", "insert into log values (1), (2)")
    replicas.start()
    replicas.wait_until_equal("log", "n, note")
    replicas.worker.stop()

    # The stream has only the inserts.
    replicas.run("alter table log add primary key (n)", "insert into log values (3, 'old'), (4, 'deleted')")
    replicas.run("update log set note = 'new' where n = 3", "delete from log where n in (1, 4)")
    replicas.worker.start()
    replicas.wait_until_equal("log", "n, note")
    wait_until_healthy(replicas.worker)


@pytest.mark.parametrize("cause", ["compacted", "ValueToKey"])
def test_a_table_that_cannot_be_delivered_stops_alone(replicas, cause):
    if cause == "compacted":
        replicas.source |= PARTITIONS | {"topic.creation.default.cleanup.policy": "compact"}
    else:
        replicas.source |= UNWRAP | {"transforms": "unwrap,key", "transforms.key.fields": "id"}
        replicas.source["transforms.key.type"] = f"{TRANSFORMS}ValueToKey"
        replicas.copy["transforms"] = "name"
        replicas.lake["table.mode"] = "upsert"
    replicas.run("create table log (n int)", "insert into log values (1), (2)")
    replicas.start()

    for number in (3, 4):
        replicas.wait_for_notice("public.log, which has no key, has stopped")
        assert cause in trace(replicas.worker, "source")
        replicas.run(f"insert into log values ({number})", f"insert into items values ({number})")
        replicas.wait_until_equal("items", "id")
        replicas.worker.stop()
        replicas.worker.start()

    replicas.wait_for_notice("has stopped")
    replicas.run("alter table log add id serial primary key")
    replicas.wait_until_equal("log", "id, n")
    eventually("the notice ends", lambda: "has stopped" not in trace(replicas.worker, "source"))


def test_a_restart_sends_the_rows_of_a_stopped_table(replicas):
    replicas.source |= PARTITIONS | {"topic.creation.default.cleanup.policy": "compact"}
    replicas.run("create table log (n int)")
    replicas.start()
    replicas.wait_until_equal("items", "id")
    replicas.run("insert into log values (1), (1)")
    replicas.wait_for_notice("has stopped")
    replicas.run("insert into log values (2)", "insert into items values (2)")
    replicas.wait_until_equal("items", "id")

    replicas.worker.stop()
    topic = replicas.topic("log")
    admin = replicas.cluster.admin()
    admin.delete_topics([topic])[topic].result()
    eventually("the topic is gone", lambda: topic not in admin.list_topics().topics)
    replicas.cluster.create_topic(topic)
    replicas.sinks.remove(replicas.lake)
    replicas.worker.start()
    replicas.wait_until_equal("log", "n")


def test_a_table_of_the_user_takes_inserts_and_refuses_to_double_them(replicas):
    for database in (replicas.database, replicas.target):
        database.query("create table log (n int)")
    replicas.run("insert into log values (1), (1)")
    replicas.sinks.remove(replicas.lake)
    replicas.start()
    replicas.wait_until_equal("log", "n")
    replicas.run("insert into log values (2)")
    replicas.wait_until_equal("log", "n")

    replicas.worker.stop()
    replicas.source["snapshot.mode"] = "always"
    replicas.start()
    assert "add the column __klamm_row" in eventually("the copy stops", lambda: failure(replicas.worker, "copy"))
    assert len(replicas.target.query("select * from log")) == 3

    replicas.target.query("truncate log; alter table log add column __klamm_row varchar(64) primary key")
    replicas.worker.call("POST", "/connectors/copy/restart?includeTasks=true")
    eventually("the copy runs", lambda: not failure(replicas.worker, "copy"))
    replicas.wait_until_equal("log", "n")


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_a_restart_behind_a_snapshot_doubles_no_insert(tmp_path, cluster, kind):
    replicas = Replicas(tmp_path, cluster, kind)
    replicas.run("create table log (n int)", "insert into log values (1)")
    replicas.run(f"create table large (id int primary key, note {'text' if kind == 'postgres' else 'longtext'})")
    replicas.start()
    replicas.wait_until_equal("log", "n")
    replicas.wait_until_equal("items", "id")
    replicas.worker.stop()

    # The stream fails at this row, and the inserts behind it are also in the snapshot that comes first.
    replicas.run("insert into large values (1, repeat('x', 2000000))", "insert into log values (2), (2)")
    replicas.source["snapshot.mode"] = "always"
    replicas.start()
    eventually("the source fails", lambda: failure(replicas.worker))
    assert len(cluster.consume(replicas.topic("log"))) == 4
    replicas.worker.stop()

    del replicas.source["snapshot.mode"]
    replicas.source["table.exclude.list"] = qualified(replicas.database, "large")
    replicas.start()
    replicas.run("insert into log values (3)")
    replicas.wait_until_equal("log", "n")


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_a_sink_without_a_key_survives_a_restart_in_the_first_snapshot(tmp_path, cluster, kind):
    replicas = Replicas(tmp_path, cluster, kind)
    replicas.run("create table log (n int, note text)")
    replicas.run(f"insert into log select n, {tag_sql(0, 'n')} from {numbers(replicas.database, 1, 50)}")
    replicas.source["incremental.snapshot.chunk.size"] = 10
    replicas.sinks.remove(replicas.lake)
    for name in ("insert.mode", "pk.mode", "delete.enabled"):
        del replicas.copy[name]

    with Relay(replicas.database) as relay:
        replicas.source |= relay.settings
        relay.hold_at(tag(0, 45))
        replicas.start()
        eventually("a part is sent", lambda: re.search(r'"rows":[1-9]', str(stored_offsets(replicas.worker))))
        replicas.worker.kill()

        relay.cut()
        relay.hold_at(None)
        replicas.worker.start()
        replicas.wait_until_equal("log", "n, note")


def test_a_resync_overwrites_no_row_that_only_the_copy_has(tmp_path, cluster):
    replicas = Replicas(tmp_path, cluster, "mariadb")
    replicas.run("create table log (n int)", "insert into log values (1), (2)")
    replicas.sinks.remove(replicas.lake)
    replicas.copy["transforms.unwrap.delete.tombstone.handling.mode"] = "drop"
    for name in ("insert.mode", "pk.mode", "delete.enabled"):
        del replicas.copy[name]
    replicas.start()
    replicas.wait_until_equal("log", "n")

    def wait_for(*expected):
        def found():
            return failure(replicas.worker, "copy") or sorted(n for (n,) in replicas.read("copy", "log", "n"))

        eventually(f"the copy has {expected}", lambda: found() == list(expected), 60)

    # Such a sink appends each change, and each row of a resync.
    replicas.run("delete from log where n = 1", "update log set n = 3", "update log set n = 4")
    wait_for(1, 2, 3, 4)
    replicas.worker.stop()
    replicas.source["snapshot.mode"] = "always"
    replicas.start()
    wait_for(1, 2, 3, 4, 4)


def test_a_sink_without_a_key_does_not_double_a_table_that_gets_one(replicas):
    replicas.run("create table log (n int)", "insert into log values (1), (2)")
    replicas.sinks.remove(replicas.lake)
    for name in ("insert.mode", "pk.mode", "delete.enabled"):
        del replicas.copy[name]
    replicas.start()
    replicas.wait_until_equal("log", "n")

    replicas.run("alter table log add primary key (n)")
    assert "pk.mode=record_key" in eventually("the sink stops", lambda: failure(replicas.worker, "copy"), 60)
    assert sorted(replicas.read("copy", "log", "n")) == [(1,), (2,)]


MASK_FIELD = {"transforms": "unwrap,mask", "transforms.mask.type": f"{TRANSFORMS}MaskField$Value"}
HIDING = {
    "mask": {"column.mask.with.3.chars": "public.users.ssn"},
    "exclusion": {"column.exclude.list": "public.users.ssn"},
    "truncation": {"column.truncate.to.2.chars": "public.users.ssn"},
    "MaskField": UNWRAP | MASK_FIELD | {"transforms.mask.fields": "ssn"},
}


@pytest.mark.parametrize("way", HIDING)
def test_a_leftover_copy_does_not_reveal_a_hidden_column(replicas, way):
    replicas.run("create table users (id int primary key, ssn text default 'secret')", "insert into users values (1)")
    replicas.run("create table export as select id, ssn || '!' as tax_id from users", "create table log as select 1 id")
    replicas.source |= HIDING[way] | {"table.include.list": ".*,public.log"}
    if "transforms" in replicas.source:
        replicas.copy["transforms"] = "name"
        replicas.sinks.remove(replicas.lake)
    replicas.start()
    replicas.wait_until_equal("log", "id")
    replicas.wait_until_equal("users", "id")

    replicas.run("insert into export values (2, 'secret')", "insert into log values (2)")
    replicas.wait_until_equal("log", "id")
    for table in ("export", "users"):
        records = replicas.cluster.consume(replicas.topic(table))
        assert "secret" not in str([(record.headers(), record.value()) for record in records]), table

    replicas.wait_for_notice("public.export is not captured")
    replicas.expect_refusal("export", "columns that the connector hides")
    replicas.name_held_table()
    replicas.wait_until_equal("export", "id, tax_id")


def test_a_new_copy_is_held_back_while_all_inserts_are_published(replicas):
    replicas.run("create table users (id int primary key, ssn text)", "insert into users values (1, 'secret')")
    replicas.source |= ROUTER | {"transforms.t.predicate": "p", "predicates": "p", "predicates.p.pattern": ".*outbox"}
    replicas.source["predicates.p.type"] = f"{TRANSFORMS}predicates.TopicNameMatches"
    replicas.source["column.mask.with.3.chars"] = "public.users.ssn"
    replicas.start()
    replicas.wait_until_equal("users", "id")
    assert replicas.database.query("select 1 from pg_publication where puballtables")

    replicas.run("create table users_backup as select ssn as tax_id from users", "insert into items values (2)")
    replicas.wait_until_equal("items", "id")
    replicas.wait_for_notice("public.users_backup is not captured")
    assert not replicas.cluster.consume(replicas.topic("users_backup"))


@pytest.mark.parametrize("remedy", ["primary key", "message.key.columns"])
def test_the_remedy_for_a_stopped_table_serves_keyed_copies(replicas, remedy):
    replicas.run("create table log (n int not null, note text)", "insert into log values (1), (2), (3)")
    replicas.start()
    replicas.wait_until_equal("log", "n, note")
    replicas.run("update log set note = 'new' where n = 1", "delete from log where n = 2")
    replicas.wait_for_notice("public.log is not captured")
    notice = trace(replicas.worker, "source")
    assert remedy in notice
    replicas.worker.stop()

    if remedy == "message.key.columns":
        replicas.source[remedy] = "public.log:n"
    replicas.start()
    replicas.expect_refusal("log", "it has no replica identity")
    if remedy == "primary key":
        replicas.run("alter table log add primary key (n)")
    else:
        replicas.run(re.search("ALTER.*?;", notice)[0])
        eventually("the resync waits", lambda: "consent" in trace(replicas.worker, "copy"))
        assert "--delete-in" in notice
        resync(replicas.worker, replicas.database, ["log"], ["copy", "lake"])
    replicas.wait_until_equal("log", "n, note")

    replicas.run("update log set note = 'newer'", "delete from log where n = 3", "insert into log values (4)")
    replicas.wait_until_equal("log", "n, note")
    wait_until_healthy(replicas.worker)

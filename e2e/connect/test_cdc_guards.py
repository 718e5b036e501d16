"""Settings and tables with which a source would leak or lose rows. It stops, or says so."""

import re

import pytest
from cdc.capture import ATTENTION, Capture
from cdc.connectors import qualified, resync
from cdc.databases import start_database
from harness import Cluster, Worker
from sink_helpers import trace

pytestmark = pytest.mark.long

MASK = "column.mask.with.3.chars"
ALL_TABLES = {"table.include.list": ".*"}


@pytest.fixture
def kind():
    return "postgres"


@pytest.fixture
def capture(tmp_path, cluster, kind):
    return Capture(tmp_path, cluster, start_database(tmp_path / "database", kind))


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_typos_renames_and_shared_topics(capture):
    capture.connector |= capture.including("items.*", "ordres")
    capture.connector[MASK] = qualified(capture.database, "items.note")
    capture.connector["column.mask.hash.SHA-256.with.salt.PEPPER"] = "items.ssn"

    typos = r"(?s)(?=.*no column matches items.ssn).*no table matches \w+.ordres"
    assert re.search(typos, capture.check()[1])
    capture.start()
    assert "PEPPER" not in capture.wait_until_raised(ATTENTION, typos)

    capture.run("alter table items rename to hidden", "alter table hidden rename to items_old")
    capture.insert(2, table="items_old")
    capture.wait_until_failed("would publish it as .*items_old.note")
    capture.worker.stop()

    capture.start({MASK: r".*\.note"})
    capture.wait_for(1, "items_old")
    assert {event["after"]["note"] for event in capture.events("items_old")} == {"***"}

    capture.create("items_", 1)
    capture.create("items$", 1)
    assert "would share the topic" in capture.check()[1]
    capture.wait_until_failed("would share the topic")


def test_a_mask_covers_partitions(capture):
    capture.run("create table parts (id int primary key, note text) partition by list (id)")
    capture.run("create table part1 partition of parts default")
    capture.connector |= ALL_TABLES | {MASK: "public.parts.note"}

    leak = "would publish it as public.part1.note"
    assert leak in capture.check()[1]
    capture.start({"publish.via.partition.root": True})
    capture.insert(1, table="parts")
    capture.insert(2)
    capture.wait_for(2)
    assert {event["after"]["note"] for event in capture.events("parts")} == {"***"}

    capture.run("alter table parts detach partition part1")
    capture.wait_until_failed(leak)


def test_a_slot_has_one_owner(capture):
    capture.start()
    capture.worker.stop()
    assert capture.check()[0] == 0

    code, report = capture.check({"name": "second"})
    assert code != 0 and "belongs to the connector source" in report
    capture.run(re.search("COMMENT ON [^;]+", report)[0])
    assert capture.check({"name": "second"})[0] == 0


def test_only_a_new_table_that_missed_changes_is_reported(capture):
    capture.start(ALL_TABLES)
    capture.worker.stop()
    capture.create("calm", 1)
    capture.create("outbox", 1)
    capture.run("update calm set note = 'changed'", "delete from outbox")

    capture.start()
    capture.wait_until_raised(ATTENTION, "outbox may have changed before it was published")
    capture.wait_for(1, "calm")
    assert "calm" not in trace(capture.worker, "source")

    capture.run("insert into items values (2, repeat('x', 2000000))")
    capture.wait_until_failed("max.message.bytes of the topic db.public.items")


def test_missing_and_weak_keys(capture):
    for table, key in [("weak1", "unique"), ("weak2", "primary key deferrable"), ("sound", "primary key")]:
        capture.run(f"create table {table} (id int {key})", f"alter table {table} replica identity full")
    capture.connector |= capture.including("items", "weak.", "sound") | {"publication.autocreate.mode": "all_tables"}
    assert "will refuse updates" in capture.check()[1]

    capture.start()
    capture.run("create table keyless (id int)")
    capture.wait_until_raised(ATTENTION, r"weak1 \(one of 2 such tables\) can lose rows")
    capture.wait_until_raised(ATTENTION, "(?s)keyless refuses updates.*REPLICA IDENTITY FULL")


def test_a_missing_topic_has_a_remedy(tmp_path):
    cluster = Cluster(tmp_path / "cluster", settings={"auto.create.topics.enable": False}).start()
    capture = Capture(tmp_path, cluster, start_database(tmp_path / "database", "postgres"))
    worker = Worker(tmp_path / "worker", cluster, [capture.connector]).start()

    worker.wait_until("the status has the remedy", lambda: "topic.creation.default" in trace(worker, "source"), 60)


def test_a_custom_key_must_be_in_the_replica_identity(capture):
    capture.connector["message.key.columns"] = "public.items:note"
    remedy = "(?s)deletes get a wrong key.*REPLICA IDENTITY FULL"
    assert re.search(remedy, capture.check()[1])
    assert "wrong key" not in capture.check({"skipped.operations": "d"})[1]

    capture.start()
    capture.wait_until_raised(ATTENTION, remedy)
    capture.run("alter table items replica identity full")
    capture.wait_until_healthy()


@pytest.mark.parametrize("kind", ["mariadb"])
def test_a_mask_covers_statements_and_the_copy_of_an_online_schema_change(capture):
    capture.connector |= ALL_TABLES | {MASK: "test.items.note"}
    assert "contain the values of masked" in capture.check({"include.query": True})[1]

    capture.start()
    capture.run("create table _items_gho like items", "insert into _items_gho select * from items")
    capture.wait_until_failed("would publish it as test._items_gho.note")
    assert capture.events("_items_gho") == []


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_a_renamed_column_keeps_its_mask(capture):
    items = qualified(capture.database, "items")
    capture.start({MASK: f"{items}.note"})

    capture.run("alter table items rename column note to memo", "alter table items add n int default 7")
    capture.wait_until_failed("would publish it as .*items.memo")
    capture.worker.stop()

    capture.start({MASK: f"{items}.note,{items}.memo"})
    resync(capture.worker, capture.database, ["items"])
    capture.wait("the snapshot has the new column", lambda: capture.events()[-1]["after"].get("n") == 7)
    assert {event["after"].get("memo", "***") for event in capture.events()} == {"***"}

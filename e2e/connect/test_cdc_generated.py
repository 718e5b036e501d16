"""Generated columns reach copies, although the WAL of PostgreSQL before 18 lacks them."""

import re

import pytest
from cdc.connectors import failure, resync, wait_until_healthy
from harness import eventually, klamm
from sink_helpers import trace
from table_readers import pyiceberg
from test_carried_values import LARGE, TRANSFORMS, UNWRAP
from test_cdc_keyless import PARTITIONS, Replicas


@pytest.fixture
def is_published():
    return False


@pytest.fixture
def replicas(tmp_path, cluster, is_published):
    """The publication can lack generated columns also in PostgreSQL 18, as after an upgrade."""
    replicas = Replicas(tmp_path, cluster)
    if not is_published:
        replicas.run("create publication dbz_publication")
        replicas.run("comment on publication dbz_publication is 'Managed by Klamm for the slot debezium'")
    return replicas


def expect(replicas, table, columns):
    texts = ", ".join(name if name == "id" else f"{name}::text" for name in columns.split(", "))
    replicas.wait_until_equal(table, columns, texts)


def carried(replicas, table):
    return [dict(one.headers()).get("__klamm.values", b"") for one in replicas.cluster.consume(replicas.topic(table))]


def test_generated_columns_arrive(replicas):
    replicas.run(
        """create table posts (
            id int primary key, price numeric, "it's" int, title text collate "C", body text,
            total numeric(8,2) generated always as (price / nullif("it's", 0)) stored,
            loud text generated always as (upper(title)) stored,
            size int generated always as (length(body)) stored,
            digest text generated always as (md5(title || body)) stored,
            one int generated always as (1) stored)""",
        f"insert into posts values (1, 10, 3, 'größe', {LARGE.format(1)}), (2, null, 0, null, '')",
    )
    columns = "id, total, loud, size, digest, one"
    replicas.start()
    expect(replicas, "posts", columns)

    for change in [
        f"insert into posts values (3, 20, 3, 'ä''\\', {LARGE.format(3)}), (4, 1, 0, 'b', null)",
        "update posts set title = 'new', price = price + 1",
        "update posts set id = id + 10, title = 'moved' where id in (1, 3)",
        "delete from posts where id = 2",
    ]:
        replicas.run(change)
        expect(replicas, "posts", columns)
    wait_until_healthy(replicas.worker)
    klamm("connect", "verify", "source", "--url", replicas.worker.url)

    # The stream is behind the catalog, and each event still has the value of its own time.
    replicas.worker.stop()
    replicas.run(*(f"update posts set title = '{title}' where id = 4" for title in ("x", "y")))
    replicas.run("alter table posts drop one", "alter table posts rename price to cost", "update posts set cost = 7")
    replicas.worker.start()
    expect(replicas, "posts", "id, total, loud, size, digest")
    assert any(b"loud=unknown-type+title=X;" in header for header in carried(replicas, "posts"))

    published = replicas.cluster.count(replicas.topic("posts"))
    replicas.run("alter table posts add twice int generated always as (id * 2) stored")
    expect(replicas, "posts", "id, total, twice")
    wait_until_healthy(replicas.worker)
    assert replicas.cluster.count(replicas.topic("posts")) == published


def test_a_copy_that_generates_the_column_keeps_running(replicas):
    for database in (replicas.database, replicas.target):
        database.query("create table sums (id int primary key, twice int generated always as (id * 2) stored)")
    replicas.sinks.remove(replicas.lake)
    replicas.start()
    replicas.wait_until_equal("items", "id")

    replicas.run("insert into sums values (1)")
    replicas.wait_until_equal("sums", "id, twice")


def test_a_function_of_another_role_does_not_run_as_the_connector(replicas):
    replicas.run(
        "create role app",
        """create function stamp(int) returns text immutable language plpgsql
            as $$ begin return current_user || $1; end $$""",
        "alter function stamp owner to app",
        "create table marks (id int primary key, mark text generated always as (stamp(id)) stored)",
        "alter table marks owner to app",
        "insert into marks values (1)",
    )
    replicas.start()
    expect(replicas, "marks", "id, mark")

    replicas.run("set role app; insert into marks values (2); reset role")
    expect(replicas, "marks", "id, mark")
    assert replicas.target.query("select mark from marks where id = 2") == [("app2",)]


@pytest.mark.parametrize("is_published", [False, True])
def test_a_generated_column_does_not_reveal_a_hidden_one(replicas):
    names = ["excluded", "masked", "dropped", "shown"]
    columns = ", ".join(f"{name} text, {name}_copy text generated always as (upper({name})) stored" for name in names)
    insert = f"insert into people (id, {', '.join(names)}) values ({{}}, 'secret', 'secret', 'secret', 'open')"
    replicas.run(f"create table people (id int primary key, {columns})", insert.format(1))
    replicas.run("alter table people alter masked set default 'secret'")

    replicas.source |= {"column.exclude.list": "public.people.excluded"}
    replicas.source |= {"column.mask.with.3.chars": "public.people.masked"}
    replicas.source |= UNWRAP | {"transforms": "unwrap,drop", "transforms.drop.exclude": "dropped"}
    replicas.source["transforms.drop.type"] = f"{TRANSFORMS}ReplaceField$Value"
    replicas.copy["transforms"] = "name"
    replicas.sinks.remove(replicas.lake)
    replicas.start()
    expect(replicas, "people", "id, shown_copy")
    replicas.run(insert.format(2))
    expect(replicas, "people", "id, shown_copy")
    replicas.wait_for_notice("lack these generated columns: excluded_copy, masked_copy, dropped_copy")

    # The stream is behind the catalog.
    replicas.worker.stop()
    replicas.run(insert.format(3), "alter table people drop masked_copy")
    replicas.run("alter table people rename excluded_copy to renamed")
    replicas.worker.start()
    expect(replicas, "people", "id, shown_copy")

    records = replicas.cluster.consume(replicas.topic("people"))
    assert "secret" not in str([(record.headers(), record.value()) for record in records]).lower()


def test_a_sink_that_hides_an_input_does_not_get_its_generated_column(replicas):
    names = ["masked", "dropped", "shown"]
    columns = ", ".join(f"{name} text, {name}_copy text generated always as (upper({name})) stored" for name in names)
    insert = f"insert into people (id, {', '.join(names)}) values ({{}}, 'secret', 'secret', 'open')"
    replicas.run(f"create table people (id int primary key, {columns})", insert.format(1))

    replicas.copy |= {"transforms": "unwrap,mask,drop,name", "transforms.mask.fields": "masked"}
    replicas.copy |= {"transforms.mask.type": f"{TRANSFORMS}MaskField$Value", "transforms.drop.exclude": "dropped"}
    replicas.copy["transforms.drop.type"] = f"{TRANSFORMS}ReplaceField$Value"
    replicas.start()
    expect(replicas, "people", "id, shown_copy")
    replicas.run(insert.format(2))
    expect(replicas, "people", "id, shown_copy")

    assert "secret" not in str(replicas.target.query("select * from people")).lower()
    assert replicas.read("lake", "people", "masked_copy, dropped_copy") == [("SECRET", "SECRET")] * 2


def test_an_input_that_is_hidden_under_another_name_is_not_revealed(replicas):
    columns = "ssn text default 'secret', loud text generated always as (upper(ssn)) stored"
    replicas.run(f"create table people (id int primary key, {columns})", "insert into people values (1)")

    replicas.copy |= {"transforms": "unwrap,tax,mask,name", "transforms.tax.type": f"{TRANSFORMS}ReplaceField$Value"}
    replicas.copy |= {"transforms.tax.renames": "ssn:tax", "transforms.mask.fields": "tax"}
    replicas.copy["transforms.mask.type"] = f"{TRANSFORMS}MaskField$Value"
    replicas.start()
    expect(replicas, "people", "id")

    assert "secret" not in str(replicas.target.query("select * from people")).lower()


@pytest.mark.parametrize("is_published", [True])
def test_the_remedy_for_a_virtual_column_works(replicas):
    replicas.run("create table sums (id int primary key, twice int generated always as (id * 2) virtual)")
    replicas.run("alter table sums replica identity full", "insert into sums values (1), (2)")
    replicas.start()
    replicas.wait_until_equal("sums", "id")
    replicas.run("update sums set id = 3 where id = 1")
    replicas.wait_for_notice("public.sums is not captured")

    replicas.run(re.search("ALTER.*?;", trace(replicas.worker, "source"))[0])
    eventually("the notice ends", lambda: "is not captured" not in trace(replicas.worker, "source"), 40)
    resync(replicas.worker, replicas.database, ["sums"], ["copy", "lake"])
    replicas.run("delete from sums where id = 2")
    expect(replicas, "sums", "id, twice")


@pytest.mark.parametrize("is_published", [True])
def test_a_key_that_is_generated_from_a_hidden_column_needs_consent(replicas):
    replicas.run("create table people (mail text, hash text generated always as (md5(mail)) stored primary key)")
    replicas.run("insert into people values ('secret')")
    replicas.source["column.exclude.list"] = "public.people.mail"
    replicas.start()
    assert "name it in message.key.columns" in eventually("the source stops", lambda: failure(replicas.worker))
    assert not replicas.cluster.consume(replicas.topic("people"))

    replicas.worker.stop()
    replicas.source["message.key.columns"] = "public.people:hash"
    replicas.start()
    replicas.wait_until_equal("people", "hash")


@pytest.mark.parametrize("topic_limit", [None, 200_000])
def test_a_text_that_is_too_large_stops_no_source(replicas, topic_limit):
    size = topic_limit or 1 << 20
    if topic_limit:
        replicas.source |= PARTITIONS | {"topic.creation.default.max.message.bytes": topic_limit}
    replicas.run(
        """create table posts (
            id int primary key, n int, grid text[], wide text generated always as (repeat('x', n)) stored)""",
        "insert into posts values (1, 40), (2, 40)",
    )
    # A log is no consent to drop the record.
    replicas.copy |= {"errors.tolerance": "all", "errors.log.enable": True}
    replicas.start()
    expect(replicas, "posts", "id, wide")

    replicas.run(f"update posts set n = {size} where id = 1", "insert into items values (2)")
    replicas.run(f"insert into posts values (3, 40, array[[repeat('y', {size})]])")
    assert "add too-large to" in eventually("the copy stops", lambda: failure(replicas.worker, "copy"))
    eventually("all are sent", lambda: len(carried(replicas, "posts")) == 4)
    headers = b";".join(carried(replicas, "posts"))
    assert b"wide=too-large+n=unknown-type" in headers and b"grid=too-large=multidimensional-array" in headers
    replicas.wait_for_notice("too large")
    assert not failure(replicas.worker)

    def rejected():
        try:
            return [row["reason"] for row in pyiceberg(str(replicas.folder / "lake/tables/db.public.posts_errors"))]
        except Exception as error:  # before the table exists
            raise AssertionError(error) from error

    eventually("the lake rejects both", lambda: ["too large" in reason for reason in rejected()] == [True, True])
    for name in ("copy", "lake"):
        assert sorted(replicas.read(name, "posts", "id, wide")) == [(1, "x" * 40), (2, "x" * 40)]

    replicas.worker.stop()
    for sink in replicas.sinks:
        sink["klamm.accept.changed.values"] = "too-large"
    replicas.start()
    resync(replicas.worker, replicas.database, ["posts"])
    replicas.wait_until_equal("posts", "id, wide", "id, case n when 40 then wide end")


def test_records_around_the_limit_arrive(replicas):
    replicas.source |= PARTITIONS | {"topic.creation.default.max.message.bytes": 4000}
    replicas.run("create table posts (id int primary key, wide text generated always as (repeat('x', id)) stored)")
    replicas.run("insert into posts select generate_series(2000, 4000, 7)")
    replicas.sinks.clear()
    replicas.start()

    eventually("all are sent", lambda: failure(replicas.worker) or len(carried(replicas, "posts")) == 286)
    assert not failure(replicas.worker)
    assert {b"too-large" in header for header in carried(replicas, "posts")} == {False, True}

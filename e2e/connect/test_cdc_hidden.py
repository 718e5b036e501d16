"""Neither a copy of a table nor a generated column of MySQL publishes a hidden value."""

import json

import pytest
from cdc.connectors import failure, qualified, stored_offsets, wait_until_healthy
from harness import eventually
from test_carried_values import TRANSFORMS, UNWRAP
from test_cdc_keyless import MASK_FIELD, Replicas

USERS = "create table users (id int primary key, ssn varchar(20), a int, b int, c int)"


def published(replicas, *tables):
    records = [record for table in tables for record in replicas.cluster.consume(replicas.topic(table))]
    return str([(record.key(), record.headers(), record.value()) for record in records]).lower()


def pass_by(replicas, number):
    """Waits until the stream has passed all earlier changes."""
    replicas.run(f"insert into items values ({number})")
    replicas.wait_until_equal("items", "id")


def with_users(tmp_path, cluster, kind):
    replicas = Replicas(tmp_path, cluster, kind)
    replicas.sinks.remove(replicas.lake)
    replicas.run(USERS, "insert into users (id, ssn) values (1, 'secret')")
    replicas.source["column.mask.with.3.chars"] = qualified(replicas.database, "users.ssn")
    return replicas


def backup(replicas, name, origin="users"):
    like = f"(like {origin} including all)" if replicas.database.kind == "postgres" else f"like {origin}"
    return f"create table {name} {like}", f"insert into {name} select * from {origin}"


def changes(replicas, table):
    records = replicas.cluster.consume(replicas.topic(table))
    events = [json.loads(record.value()) for record in records if record.value()]
    return [(event["op"], (event["after"] or event["before"])["id"]) for event in events]


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_copies_are_held_back_until_they_are_named(tmp_path, cluster, kind):
    replicas = with_users(tmp_path, cluster, kind)
    if kind == "postgres":
        replicas.run("create publication dbz_publication for all tables")
    replicas.run(*backup(replicas, "old"), "alter table users add d int")
    replicas.start()
    replicas.wait_until_equal("users", "id")

    replicas.run("create table export as select id, concat(ssn, '!') as tax_id from users")
    replicas.run(*backup(replicas, "backup"))
    replicas.run("create table orders (id int primary key, ssn varchar(20))", "insert into orders values (1, 'open')")
    replicas.wait_until_equal("orders", "id, ssn")
    replicas.wait_for_notice("one of 3 such tables")
    replicas.expect_refusal("backup", "looks like a copy")

    # The copies no longer resemble their origin.
    replicas.worker.stop()
    replicas.run(*(f"alter table users add {name} int" for name in "efg"), "insert into export values (2, 'secret')")
    replicas.start()
    pass_by(replicas, 2)
    replicas.wait_for_notice("one of 3 such tables")
    assert "secret" not in published(replicas, "users", "old", "export", "backup")

    replicas.name_held_table()
    for table, columns in [("export", "id, tax_id"), ("backup", "id, ssn"), ("old", "id, ssn")]:
        replicas.wait_until_equal(table, columns)


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_a_new_table_that_gets_its_key_later_arrives_whole(tmp_path, cluster, kind):
    replicas = with_users(tmp_path, cluster, kind)
    replicas.start()
    replicas.wait_until_equal("users", "id")

    replicas.run("create table tags (n int not null)")
    if kind == "postgres":
        replicas.run("alter table tags replica identity full")
    replicas.run("insert into tags values (1), (2)")
    replicas.wait_for_notice("tags is not captured")
    assert not cluster.consume(replicas.topic("tags"))

    replicas.run("alter table tags add primary key (n)", "insert into tags values (3)")
    replicas.wait_until_equal("tags", "n")
    wait_until_healthy(replicas.worker)


@pytest.mark.parametrize(("kind", "mode"), [("postgres", "initial"), ("mariadb", "no_data")])
def test_migrations_while_the_connector_is_down_reveal_nothing_and_lose_nothing(tmp_path, cluster, kind, mode):
    replicas = with_users(tmp_path, cluster, kind)
    replicas.source["snapshot.mode"] = mode
    replicas.sinks.clear()
    if kind == "postgres":
        replicas.run("create publication dbz_publication for all tables")
    replicas.start()
    eventually("it streams", lambda: "INITIAL" not in str(stored_offsets(replicas.worker) or "INITIAL"))
    replicas.worker.stop()

    replicas.run(*backup(replicas, "backup"), *backup(replicas, "cleaned"), "alter table cleaned drop ssn")
    replicas.run("insert into cleaned (id) values (2)", "delete from cleaned where id = 1")
    replicas.run("alter table users drop ssn")
    replicas.run("create table jobs (id int primary key)", "insert into jobs values (1)", "delete from jobs")
    replicas.run("create table tags (id int not null)", "insert into tags values (2)")
    replicas.run("alter table tags add primary key (id)", "insert into items values (2)")
    replicas.start()

    eventually("the stream has passed", lambda: ("c", 2) in changes(replicas, "items"))
    for table in ("tags", "cleaned"):
        eventually(f"{table} arrives", lambda table=table: ("r", 2) in changes(replicas, table))
    assert changes(replicas, "jobs") == [("c", 1), ("d", 1)]
    assert "secret" not in published(replicas, "backup", "cleaned")


@pytest.mark.parametrize("earlier", ["", "route,", "rename,"])
def test_a_copy_escapes_no_smt_that_has_a_predicate(tmp_path, cluster, earlier):
    replicas = with_users(tmp_path, cluster, "postgres")
    del replicas.source["column.mask.with.3.chars"]
    replicas.source |= UNWRAP | MASK_FIELD | {"transforms.mask.predicate": "p"}
    replicas.source["transforms.mask.fields"] = "tax" if earlier == "rename," else "ssn"
    replicas.source |= {"predicates": "p", "predicates.p.type": f"{TRANSFORMS}predicates.TopicNameMatches"}
    replicas.source |= {"transforms": f"unwrap,{earlier}mask", "transforms.route.type": f"{TRANSFORMS}RegexRouter"}
    replicas.source |= {"transforms.route.regex": "(.*)", "transforms.route.replacement": "$1.routed"}
    replicas.source |= {"transforms.rename.type": f"{TRANSFORMS}ReplaceField$Value"}
    replicas.source["transforms.rename.renames"] = "ssn:tax"
    suffix = ".routed" if earlier == "route," else ""
    replicas.source["predicates.p.pattern"] = replicas.topic(f"users{suffix}")
    replicas.sinks.clear()
    replicas.start()
    eventually("the snapshot has ended", lambda: cluster.consume(replicas.topic(f"users{suffix}")))

    replicas.run(*backup(replicas, "backup"))
    replicas.wait_for_notice("looks like a copy of public.users")
    assert "secret" not in published(replicas, f"users{suffix}", f"backup{suffix}")


def test_an_origin_is_known_under_its_new_name(tmp_path, cluster):
    replicas = with_users(tmp_path, cluster, "mariadb")
    replicas.source["column.mask.with.3.chars"] = "test.users.ssn,test.people.ssn"
    replicas.start()
    replicas.wait_until_equal("users", "id")
    replicas.run("rename table users to people")
    replicas.wait_until_equal("people", "id")
    replicas.worker.stop()

    replicas.source["column.mask.with.3.chars"] = "test.people.ssn"
    replicas.start()
    replicas.run(*backup(replicas, "backup", "people"))
    replicas.wait_for_notice("looks like a copy of test.people")
    assert "secret" not in published(replicas, "backup")


def test_new_partitions_without_a_key_are_no_copies(tmp_path, cluster):
    replicas = with_users(tmp_path, cluster, "postgres")
    replicas.run("create publication dbz_publication for all tables", "create table log (n int) partition by list (n)")
    replicas.start()
    replicas.wait_until_equal("users", "id")

    replicas.run("create table log_1 partition of log for values in (1)", "insert into log values (1)")
    replicas.wait_until_equal("log_1", "n")


def test_a_mask_that_is_added_later_holds_a_copy_back(tmp_path, cluster):
    replicas = with_users(tmp_path, cluster, "mariadb")
    mask = replicas.source.pop("column.mask.with.3.chars")
    replicas.run("create table backup like users", "insert into backup (id) values (1), (2)")
    replicas.start()
    replicas.wait_until_equal("backup", "id")
    eventually("it has an offset", lambda: stored_offsets(replicas.worker))

    replicas.worker.stop()
    replicas.source["column.mask.with.3.chars"] = mask
    replicas.start()
    replicas.run("update backup set ssn = 'secret'")
    pass_by(replicas, 2)

    # The other remedy.
    replicas.worker.stop()
    replicas.source["column.mask.with.3.chars"] += ",test.backup.ssn"
    replicas.start()
    replicas.wait_until_equal("backup", "id, ssn", "id, '***'")
    assert "secret" not in published(replicas, "backup")


@pytest.mark.parametrize("kind", ["mariadb", "mysql"])
def test_a_generated_column_of_mysql_does_not_reveal_a_hidden_one(tmp_path, cluster, kind):
    replicas = with_users(tmp_path, cluster, kind)
    replicas.run("alter table users add loud varchar(20) as (upper(SSN)) stored, add twice int as (id * 2)")
    replicas.start()
    replicas.wait_until_equal("users", "id, twice")

    replicas.run("alter table users add indirect varchar(30) generated always as (concat(`loud`, '!')) virtual")
    replicas.run("insert into users (id, ssn) values (2, 'secret')", "update users set a = 1")
    replicas.wait_until_equal("users", "id, a, twice")
    replicas.wait_for_notice("lack these generated columns: loud, indirect")
    assert "secret" not in published(replicas, "users")

    replicas.worker.stop()
    replicas.source["column.exclude.list"] = "test.users.loud,test.users.indirect"
    replicas.start()
    pass_by(replicas, 2)
    wait_until_healthy(replicas.worker)


def test_a_key_of_mysql_that_is_generated_from_a_hidden_column_needs_consent(tmp_path, cluster):
    replicas = Replicas(tmp_path, cluster, "mysql")
    replicas.run("create table people (mail varchar(9), loud varchar(9) as (upper(mail)) stored primary key)")
    replicas.run("insert into people (mail) values ('secret')")
    replicas.source["column.exclude.list"] = "test.people.mail"
    replicas.start()
    assert "name it in message.key.columns" in eventually("the source stops", lambda: failure(replicas.worker))
    assert not cluster.consume(replicas.topic("people"))

    replicas.worker.stop()
    replicas.source["message.key.columns"] = "test.people:loud"
    replicas.start()
    replicas.wait_until_equal("people", "loud")

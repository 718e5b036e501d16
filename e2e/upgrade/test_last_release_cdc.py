"""A pipeline of the last release goes on. KLAMM_RELEASED_PROGRAMS names the folder of its programs."""

import os
from pathlib import Path

from cdc.connectors import stored_offsets
from harness import eventually
from test_cdc_hidden import published, with_users
from test_cdc_keyless import Replicas

RELEASED = Path(os.environ["KLAMM_RELEASED_PROGRAMS"])
SCHEMAS = {"value.converter.schemas.enable": True}


def test_a_table_without_a_key_stays_left_out_until_it_is_named(tmp_path, cluster):
    replicas = Replicas(tmp_path, cluster)
    replicas.run("create table leftover as select 1 as n")
    replicas.target.query("create table items (id int primary key)")
    replicas.copy["auto.create"] = False
    replicas.start(SCHEMAS, RELEASED / "klamm-worker")
    replicas.wait_until_equal("items", "id")
    eventually("it has an offset", lambda: stored_offsets(replicas.worker))

    for number, change in [(2, "select 1"), (3, "drop table leftover; create table leftover as select 1 as n")]:
        replicas.worker.stop()
        replicas.run(change)
        replicas.start(SCHEMAS)
        replicas.wait_for_notice("left it out before its upgrade")
        replicas.run(f"insert into leftover values ({number})", f"insert into items values ({number})")
        replicas.wait_until_equal("items", "id")

    replicas.target.query("create table later (n int)")
    replicas.run("create table later as select 1 as n")
    replicas.wait_until_equal("later", "n")
    assert not cluster.consume(replicas.topic("leftover"))

    replicas.target.query("create table leftover (n int)")
    replicas.name_held_table(SCHEMAS)
    replicas.wait_until_equal("leftover", "n")


def test_tables_go_on_beside_a_mask_and_its_generated_column_ends(tmp_path, cluster):
    replicas = with_users(tmp_path, cluster, "mariadb")
    replicas.run("alter table users add loud varchar(20) as (upper(ssn)) stored", "create table log as select 1 as n")
    replicas.sinks.clear()
    replicas.start(SCHEMAS, RELEASED / "klamm-worker")
    eventually("all is sent", lambda: "secret" in published(replicas, "users"))
    eventually("the snapshot has ended", lambda: "INITIAL" not in str(stored_offsets(replicas.worker) or "INITIAL"))

    for number in (2, 3):
        replicas.worker.stop()
        replicas.run(f"insert into users (id, ssn) values ({number}, 'newer')", f"insert into log values ({number})")
        replicas.start(SCHEMAS)
        eventually("the row arrives", lambda count=number: len(cluster.consume(replicas.topic("log"))) == count)

    assert len(cluster.consume(replicas.topic("users"))) == 3
    assert "newer" not in published(replicas, "users")

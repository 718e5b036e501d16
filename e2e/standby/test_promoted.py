"""A promoted cluster is an ordinary one."""

import pytest
from buckets import KEEPS_HISTORY, cluster_with, wait_for_backup
from cdc.connectors import connector, failure, stored_offsets, wait_until_healthy
from cdc.databases import start_database
from confluent_kafka import Producer
from harness import Cluster, Worker, eventually, http, klamm
from replication.replicas import LakeTable
from standbys import (
    WORKER_GROUP,
    command,
    commit,
    committed,
    following,
    records,
    register,
    standby_of,
    values,
    wait_until_equal,
)


def test_a_backfill_is_retained_from_its_append_in_the_source(tmp_path):
    checks = {"log.retention.check.interval.ms": 200, "log.initial.task.delay.ms": 0}
    west = Cluster(tmp_path / "west", 1, checks).start()
    producer = Producer(west.client_settings())
    for topic in ("history", "witness"):
        west.create_topic(topic)
        producer.produce(topic, b"old", timestamp=1000)
    assert producer.flush(60) == 0

    east = standby_of(west, tmp_path / "east", settings=checks)
    for topic in ("history", "witness"):
        wait_until_equal(west, east, topic)
    west.kill()
    command(east, "failover", "--execute")

    klamm("topics", "alter", "witness", "--set", "klamm.retention.from=timestamp", "-b", east.bootstrap)
    eventually("retention has run", lambda: not values(east, "witness"))
    assert values(east, "history") == [b"old"]


def test_backup_undelete_and_registry_go_on(tmp_path):
    west = Cluster(tmp_path / "west", registry=True).start()
    west.create_topic("orders")
    west.produce("orders", [b"copied"] * 3)
    commit(west, "app", "orders", 2)
    ids = {"copied": register(west, "copied")}

    backup = tmp_path / "backup"
    east = cluster_with(tmp_path / "east", backup, settings=following(west) | KEEPS_HISTORY, registry=True).start()
    wait_until_equal(west, east, "_schemas")
    eventually("the offset is copied", lambda: committed(east, "app"))
    wait_for_backup(east)

    # That is how users rehearse a failover.
    drill = cluster_with(tmp_path / "drill", source=backup).start()
    drill.produce("orders", [b"rehearsed"])
    assert values(drill, "orders") == [b"copied"] * 3 + [b"rehearsed"]
    drill.kill()

    west.kill()
    command(east, "failover", "--execute")
    east.produce("orders", [b"new"])
    ids["new"] = register(east, "new")
    expected = records(east, "orders")
    wait_for_backup(east)

    klamm("topics", "delete", "orders", "-b", east.bootstrap)
    klamm("topics", "restore", "orders", "-b", east.bootstrap)
    assert records(east, "orders") == expected
    east.produce("orders", [b"undeleted"])
    wait_for_backup(east)
    east.kill()
    klamm("backup", "verify", backup)

    restored = cluster_with(tmp_path / "restored", tmp_path / "next", backup, registry=True).start()
    restored.produce("orders", [b"restored"])
    assert values(restored, "orders") == [b"copied"] * 3 + [b"new", b"undeleted", b"restored"]
    assert committed(restored, "app") == {("orders", 0): (2, "")}
    assert register(restored, "later") > max(ids.values())
    for name, number in ids.items():
        assert name in http("GET", f"{restored.registry}/schemas/ids/{number}")[1]["schema"]


@pytest.mark.long
@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
def test_the_table_of_a_cdc_pipeline_equals_its_database_after_a_failover(tmp_path, kind):
    database = start_database(tmp_path / "database", kind)
    database.query("create table items (id int primary key, price int)")
    source = connector(database, ["items"])
    topic = f"db.{source['table.include.list']}"
    lake = LakeTable(tmp_path, topic, "Iceberg", table_mode="changes", table_commit_interval_ms=500)

    def change(first):
        """Inserts ten rows, and changes and deletes some of all earlier ones."""
        database.query(f"insert into items values {', '.join(f'({first + n}, 0)' for n in range(10))}")
        database.query(f"update items set price = {first} where mod(id, 10) = {first // 10}")
        database.query(f"delete from items where mod(id, 10) = {9 - first // 10}")

    def wait_for_table(worker):
        rows = [{"id": key, "price": price} for key, price in database.query("select id, price from items")]
        lake.wait_until_equal(worker, rows)

    west = Cluster(tmp_path / "west").start()
    west.create_topic(topic, 2)
    east = standby_of(west, tmp_path / "east", settings={"klamm.standby.connector.offsets.topics": "workers-offsets"})
    change(0)
    worker = Worker(tmp_path / "west-worker", west, [source, lake.connector], WORKER_GROUP).start()
    wait_for_table(worker)
    change(10)
    wait_for_table(worker)
    eventually("the source has an offset", lambda: stored_offsets(worker))
    for name in (topic, "workers-offsets"):
        wait_until_equal(west, east, name)

    # The table gets changes that the standby lacks, and the source acknowledges them to the database.
    east.nodes[0].stop()
    change(20)
    wait_for_table(worker)
    assert worker.stop() == 0
    west.kill()

    change(30)
    command(east.start(), "failover", "--execute")
    worker = Worker(tmp_path / "east-worker", east, settings=WORKER_GROUP).start()
    change(40)

    # The steps of docs/guides/standby.md. A slot cannot go back, but a binlog can be read again.
    if kind == "postgres":
        assert "snapshot.mode=when_needed" in eventually("the source stops", lambda: failure(worker))
        assert worker.call("PUT", "/connectors/source/config", source | {"snapshot.mode": "when_needed"})[0] == 200
        eventually("the table asks", lambda: "waits for consent" in str(worker.tasks(lake.name)))
        klamm("connect", "resync", "source", "items", "--execute", "--delete-in", lake.name, "--url", worker.url)
    wait_for_table(worker)

    klamm("connect", "verify", lake.name, "--url", worker.url)
    wait_until_healthy(worker)

"""A former primary follows again, and a standby returns after a drill."""

import json

import pytest
from buckets import KEEPS_HISTORY, cluster_with, metric, wait_for_backup
from confluent_kafka import Consumer, KafkaError, TopicPartition
from harness.klamm import Cluster, klamm
from harness.processes import eventually, http
from standbys import (
    begin,
    command,
    commit,
    committed,
    following,
    problems,
    records,
    refusal,
    standby_of,
    transactional,
    values,
    wait_for_problem,
    wait_until_equal,
)

QUICK = {"klamm.standby.interval.ms": 500}


def rejoin(cluster, source):
    """The test has just produced to it. Returns the topics with the records that were cut, by their origin."""
    saved = command(cluster, "rejoin", "--to", source.bootstrap, "--execute", "--force")["cut_topics"]
    return {name.removeprefix("_klamm-cut.").rpartition(".")[0]: name for name in saved}


def wait_until_whole(cluster):
    def is_whole():
        status = command(cluster, "status")
        assert not status["problems"] and not status["notes"], status
        return status["rpo_millis"] is not None

    eventually("the rejoin is done", is_whole)


def failed_over(folder, *topics, size=1, **more):
    west = Cluster(folder / "west", size, QUICK, **more).start()
    for topic in topics:
        west.create_topic(topic, config={"cleanup.policy": "compact"} if topic == "table" else None)
        west.produce(topic, [{"key": b"key", "value": b"common"}])
    commit(west, "app", topics[0], 1)

    east = standby_of(west, folder / "east", size, **more)
    eventually("the offset is copied", lambda: committed(east, "app"))
    command(east, "failover", "--execute", "--force")
    return west, east


def test_a_former_primary_is_cut_at_the_fork_also_on_a_replica_that_was_down(tmp_path):
    west = Cluster(tmp_path / "west", 3, QUICK).start()
    west.create_topic("orders")
    west.produce("orders", [bytes(100_000)] * 30)
    east = standby_of(west, tmp_path / "east")
    wait_until_equal(west, east, "orders")
    command(east, "failover", "--execute", "--force")

    west.produce("orders", [b"lost"])
    producer = transactional(west, "shop")
    begin(producer, "orders", b"committed")
    producer.commit_transaction()
    begin(producer, "orders", b"open")
    commit(west, "late", "orders", 31)
    east.produce("orders", [b"new"] * 6)
    before = records(west, "orders", "read_uncommitted")

    preview = command(west, "rejoin", "--to", east.bootstrap)
    assert preview["cuts"] == [{"topic": "orders", "partition": 0, "from": 30, "end": 34}]
    refused = klamm("standby", "rejoin", "--to", east.bootstrap, "--execute", "-b", west.bootstrap, check=False)
    assert refused.returncode == 1 and "active clients" in refused.stderr
    assert command(west, "status")["role"] == "primary"

    west.nodes[2].stop()
    sent = metric(east.http[0], "klamm_topic_sent_bytes_total")
    saved = rejoin(west, east)["orders"]
    assert records(west, saved, "read_uncommitted") == before[30:]
    assert values(west, saved) == [b"lost", b"committed"]
    assert refusal(west, saved) == KafkaError.POLICY_VIOLATION
    eventually("it has the new records", lambda: values(west, "orders")[-1] == b"new")
    assert metric(east.http[0], "klamm_topic_sent_bytes_total") - sent < 1_500_000, "at most one batch is read again"
    wait_until_equal(east, west, "orders")
    assert committed(west, "late") == {}

    # The address is stored, and the replica leads with the new records.
    west.start()
    eventually("it is in sync", lambda: len(west.admin().list_topics().topics["orders"].partitions[0].isrs) == 3)
    klamm("cluster", "reassign", "orders", "--to", "3", "--execute", "-b", west.bootstrap)
    east.produce("orders", [b"later"])
    wait_until_equal(east, west, "orders")
    assert not list(tmp_path.glob("west/**/*.cut"))

    command(east, "demote")
    command(west, "promote")
    west.produce("orders", [b"back"])
    wait_until_equal(west, east, "orders")
    assert values(west, saved) == [b"lost", b"committed"] and saved not in east.admin().list_topics().topics


def test_a_standby_returns_after_each_drill(source, tmp_path):
    source.create_topic("orders")
    source.produce("orders", [b"common"] * 3)
    commit(source, "app", "orders", 1)
    standby = standby_of(source, tmp_path / "standby")
    eventually("the offset is copied", lambda: committed(standby, "app"))

    for turn in range(2):
        command(standby, "failover", "--execute", "--force")
        standby.create_topic("trial")
        for topic in ("orders", "trial"):
            standby.produce(topic, [b"drill %d" % turn])
        commit(standby, "app", "orders", 4 + turn)
        source.produce("orders", [b"production"])

        saved = rejoin(standby, source)
        assert [values(standby, saved[topic]) for topic in ("orders", "trial")] == [[b"drill %d" % turn]] * 2
        wait_until_equal(source, standby, "orders")
        wait_until_whole(standby)
        assert committed(standby, "app") == {("orders", 0): (1, "")}
        assert "trial" not in standby.admin().list_topics().topics


def test_what_cannot_go_on_from_its_fork_is_copied_again(tmp_path):
    west, east = failed_over(tmp_path, "table", "grown", "purged", "recreated", "quiet")
    west.produce("table", [{"key": b"key", "value": b"lost"}])
    klamm("topics", "alter", "grown", "--partitions", "2", "-b", west.bootstrap)
    eventually("it has grown", lambda: len(west.admin().list_topics().topics["grown"].partitions) == 2)
    west.produce("grown", [{"value": b"lost", "partition": 1}])
    admin = west.admin()
    [deletion] = admin.delete_records([TopicPartition("purged", 0, 1)]).values()
    deletion.result()
    klamm("topics", "delete", "recreated", "-b", east.bootstrap)
    east.create_topic("recreated")
    east.produce("recreated", [b"other"])

    saved = rejoin(west, east)
    expected = {"table": [b"lost"], "grown": [b"lost"], "recreated": [b"common"]}
    assert {origin: values(west, name) for origin, name in saved.items()} == expected
    for topic in ("table", "grown", "purged", "recreated", "quiet"):
        wait_until_equal(east, west, topic)
    wait_until_whole(west)
    assert committed(west, "app") == {("table", 0): (1, "")}


def test_a_rejoin_is_refused_for_production_and_for_strangers(tmp_path):
    west, east = failed_over(tmp_path, "orders")
    stranger = Cluster(tmp_path / "stranger").start()
    stranger.create_topic("orders")

    def refuse(cluster, source, reason, *options):
        result = klamm("standby", "rejoin", "--to", source, "--execute", *options, "-b", cluster.bootstrap, check=False)
        assert result.returncode == 1 and reason in result.stderr, result.stderr
        assert command(cluster, "status")["role"] != "standby"

    refuse(west, stranger.bootstrap, "has a past in common", "--force")
    refuse(west, west.bootstrap, "this cluster itself", "--force")

    consumer = Consumer(east.client_settings() | {"group.id": "live", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    assert consumer.poll(60).value() == b"common"
    refuse(east, west.bootstrap, "the group live has members")
    consumer.close()

    command(east, "demote")
    wait_for_problem(east, "klamm standby rejoin")
    refuse(west, east.bootstrap, "is a standby itself", "--force")


def test_a_failover_needs_force_until_the_rejoin_has_caught_up(tmp_path):
    west, east = failed_over(tmp_path, "orders")
    east.produce("orders", [bytes(500_000)] * 20)
    klamm("cluster", "config", "--set", "klamm.standby.throttled.rate=1000", "-b", west.bootstrap)
    rejoin(west, east)
    east.kill()

    refused = klamm("standby", "failover", "--execute", "-b", west.bootstrap, check=False)
    assert refused.returncode == 1 and "has not caught up" in refused.stderr
    assert command(west, "failover", "--execute", "--force")["role"] == "promoted"


def test_records_that_were_cut_are_decoded_with_the_schemas_that_were_cut(tmp_path):
    west = Cluster(tmp_path / "west", 1, QUICK, registry=True).start()
    west.create_topic("orders")

    def register(cluster, subject, schema, **more):
        body = {"schema": json.dumps(schema)} | more
        return http("POST", f"{cluster.registry}/subjects/{subject}/versions", body)

    def record(name, field, kind):
        return {"type": "record", "name": name, "fields": [{"name": field, "type": kind}]}

    assert register(west, "common", "int")[0] == 200
    east = standby_of(west, tmp_path / "east", registry=True)
    wait_until_equal(west, east, "_schemas")
    status, body = register(east, "early", "long")
    assert status == 422 and "is a standby" in body["message"]
    command(east, "failover", "--execute", "--force")

    ids = {}
    for cluster, field in [(west, "lost"), (east, "new")]:
        assert register(cluster, "part", record("Part", field, "int"))[0] == 200
        references = [{"name": "Part", "subject": "part", "version": 1}]
        ids[field] = register(cluster, "orders-value", record("Order", "part", "Part"), references=references)[1]["id"]
        cluster.produce("orders", [b"\0" + ids[field].to_bytes(4) + b"\x0e"])

    def decoded(topic):
        return json.loads(klamm("consume", topic, "--to-end", "-b", west.bootstrap, "--registry", west.registry).stdout)

    saved = rejoin(west, east)
    wait_until_equal(east, west, "_schemas")
    wait_until_equal(east, west, "orders")
    assert decoded("orders") == {"part": {"new": 7}}
    assert decoded(saved["orders"]) == {"part": {"lost": 7}}
    assert http("GET", f"{west.registry}/schemas/ids/{ids['lost']}")[0] == 404


@pytest.mark.parametrize("is_tiered", [False, pytest.param(True, marks=pytest.mark.long)], ids=["backup", "tiered"])
def test_the_bucket_follows_a_cut(tmp_path, is_tiered):
    backup = tmp_path / "backup"
    west = cluster_with(tmp_path / "west", backup, settings=QUICK | KEEPS_HISTORY).start()
    tiering = {"remote.storage.enable": "true", "local.retention.ms": 1, "segment.bytes": 1 << 20}
    west.create_topic("orders", config=tiering if is_tiered else None)
    west.produce("orders", [b"common"] * 3)
    east = cluster_with(tmp_path / "east", tmp_path / "other", settings=following(west)).start()
    wait_until_equal(west, east, "orders")
    command(east, "failover", "--execute", "--force")

    lost = [bytes(300_000)] * 12
    west.produce("orders", lost)
    wait_for_backup(west)
    if is_tiered:
        eventually("the disk lacks the fork", lambda: not list(tmp_path.glob(f"west/**/orders-0/{0:020}.log")))
    east.produce("orders", [b"new"] * 20)

    saved = rejoin(west, east)["orders"]
    wait_until_equal(east, west, "orders")
    assert problems(west) == ""
    wait_for_backup(west)
    west.kill()

    klamm("backup", "verify", backup)
    restored = cluster_with(tmp_path / "restored", tmp_path / "next", backup).start()
    assert records(restored, "orders") == records(east, "orders")
    assert values(restored, saved) == lost
